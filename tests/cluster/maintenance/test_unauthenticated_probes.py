# SPDX-License-Identifier: Apache-2.0
"""Tests health probes without a client certificate, as a kubelet sends them."""

import contextlib
import socket
import ssl
import subprocess

import pytest

from harness.cluster import WAIT_TIMEOUT_S, Cluster, free_port, wait_for


def get(node, path, *options, scheme="https"):
    """Returns the body, followed by the status code."""
    return subprocess.run(
        ["curl", "-sk", "-w", "%{http_code}", *options, f"{scheme}://127.0.0.1:{node.admin_port}{path}"],
        capture_output=True,
        text=True,
    ).stdout


def first_response(port, alpn=None):
    """Requests /livez without a certificate: over TLS if there is a protocol for ALPN, else in plaintext."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_alpn_protocols([alpn or "none"])
    plain = socket.create_connection(("127.0.0.1", port), timeout=WAIT_TIMEOUT_S)
    with context.wrap_socket(plain) if alpn else plain as connection:
        connection.sendall(b"GET /livez HTTP/1.1\r\nHost: 10.1.2.3:2381\r\n\r\n")
        return connection.recv(4096)


def test_unauthenticated_clients_get_status_codes_and_a_learner_is_no_voter(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 1)) as cluster:
        (node,) = cluster.nodes
        config = node.config()
        config["admin"].update(tls=config["client"]["tls"], unauthenticated_probes=True)
        node.config = config.copy
        node.write_config()
        cluster.start()
        wait_for(lambda: get(node, "/readyz?voter=true&verbose") == "200", "a voter")
        assert get(node, "/livez?verbose") == "200"
        for path in "/", "/metrics", "/status", "/history", "/health":
            assert get(node, path).endswith("required\n403")
        assert (
            get(node, "/livez", "--cert", cluster.pki.path("app.crt"), "--key", cluster.pki.path("app.key"))
            == "ok\n200"
        )

        learner = cluster.new_node("n2", "b", str(tmp_path / "token"))
        cluster.strongroom(
            "member",
            "add",
            "n2",
            "--zone=b",
            "--learner",
            "--peer-address",
            learner.peer_address,
            "--token-file",
            str(tmp_path / "token"),
            nodes=[node],
        )
        learner.start()
        cluster.strongroom("member", "wait", "n2")
        assert get(learner, "/readyz", scheme="http").endswith("serves no clients until it is promoted\n503")
        assert get(learner, "/readyz?voter=true", scheme="http").endswith("not caught up\n503")


def test_client_and_peer_ports_require_tls_and_a_certificate(tmp_path):
    """The admin port shares their code and their TLS files, but not its relaxations."""
    with contextlib.closing(Cluster(tmp_path, 1)) as cluster:
        (node,) = cluster.nodes
        config = node.config()
        loopback = free_port()
        config["admin"].update(
            tls=config["client"]["tls"], unauthenticated_probes=True, loopback_listen=f"127.0.0.1:{loopback}"
        )
        node.config = config.copy
        node.write_config()
        cluster.start()
        assert first_response(loopback).startswith(b"HTTP/1.1 200")
        assert first_response(node.admin_port, "http/1.1").startswith(b"HTTP/1.1 200")
        for port in node.admin_port, node.client_port, node.peer_port:
            assert b"HTTP" not in first_response(port)
        for port, protocol in (
            (node.client_port, "http/1.1"),
            (node.client_port, "h2"),
            (node.peer_port, "strongroom-peer"),
        ):
            with pytest.raises(ssl.SSLError, match="CERTIFICATE_REQUIRED"):
                first_response(port, protocol)
