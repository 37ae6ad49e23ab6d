# SPDX-License-Identifier: Apache-2.0
"""Behind a load balancer that sends the PROXY protocol, the audit log has the address of the client.

The load balancer connects from one loopback address, and its clients from others.
"""

import base64
import contextlib
import json
import shutil
import socket
import struct
import subprocess
import textwrap

import pytest

from harness.audit import cluster as audited
from harness.cluster import ROOT, WAIT_TIMEOUT_S, Cluster, free_port, wait_for

BALANCER, CLIENT, UNLISTED = "127.0.9.17", "127.0.8.5", "127.0.9.33"
HAPROXY = shutil.which("haproxy", path="/usr/sbin:/usr/local/sbin")
SIGNATURE = b"\r\n\r\n\0\r\nQUIT\n"
IPV4 = b"PROXY TCP4 192.0.2.17 192.0.2.1 60446 2379\r\n"


def version_2(family, source, extensions=b"", command=0x21):
    body = socket.inet_pton(family, source) * 2 + struct.pack(">HH", 60446, 2379) + extensions
    return SIGNATURE + struct.pack(">BBH", command, 0x11 if family == socket.AF_INET else 0x21, len(body)) + body


@contextlib.contextmanager
def running(directory, **client):
    with contextlib.closing(Cluster(directory, 1, client=client)) as cluster:
        cluster.nodes[0].audit = {"enabled": True}
        cluster.nodes[0].write_config()
        cluster.start()
        yield cluster.nodes[0]


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with running(tmp_path_factory.mktemp("proxied"), trusted_proxies=["2001:db8::/32", "127.0.9.16/28"]) as started:
        yield started


def connect(node, source, header=b"", port=None, client="app"):
    plain = socket.create_connection(("127.0.0.1", port or node.client_port), WAIT_TIMEOUT_S, (source, 0))
    plain.sendall(header)
    return node.cluster.tls_context(client, alpn=None).wrap_socket(plain, server_hostname="127.0.0.1")


def put(connection, key):
    body = json.dumps({"key": base64.b64encode(key.encode()).decode()})
    connection.sendall(f"POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    assert connection.recv(4096).startswith(b"HTTP/1.1 200")


def audited_address(node, key, *arguments, **options):
    """Puts @key through a new connection, and returns the address in its audit entry."""
    with connect(node, *arguments, **options) as connection:
        put(connection, key)
    (entry,) = [entry for entry in audited.search(node.cluster) if entry.get("keys") == [{"use": "put", "key": key}]]
    return entry["address"]


@contextlib.contextmanager
def haproxy(node, directory, option):
    """Runs the configuration of the guide, and yields its port."""
    guide = (ROOT / "docs/operations/load-balancer.md").read_text()
    lines = textwrap.dedent(guide.split("```text\n")[1].split("```")[0]).splitlines()
    port = free_port()
    text = "\n".join(line for line in lines if ".example" not in line).replace(":2379", f"127.0.0.1:{port}")
    text = text.replace("send-proxy-v2", option) + f"\n    server n1 127.0.0.1:{node.client_port} source {BALANCER}\n"
    (directory / "haproxy.cfg").write_text(text)
    with subprocess.Popen([HAPROXY, "-db", "-f", directory / "haproxy.cfg"]) as process:
        try:
            wait_for(lambda: is_open(port), "HAProxy")
            yield port
        finally:
            process.kill()


def is_open(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.mark.skipif(HAPROXY is None, reason="needs HAProxy")
@pytest.mark.parametrize("option", ["send-proxy", "send-proxy-v2", "send-proxy-v2 proxy-v2-options crc32c"])
def test_the_client_of_haproxy_is_audited(node, tmp_path, option):
    with haproxy(node, tmp_path, option) as port:
        assert audited_address(node, option, CLIENT, port=port).startswith(f"{CLIENT}:")
        with pytest.raises(OSError):  # a client cannot add a header of its own
            connect(node, CLIENT, IPV4, port)


@pytest.mark.parametrize(
    ("name", "header", "expected"),
    [
        ("line", b"PROXY TCP6 2001:db8::17 ::1 60446 2379\r\n", "[2001:db8::17]:60446"),
        ("binary", version_2(socket.AF_INET6, "2001:db8::17"), "[2001:db8::17]:60446"),
        ("padded", version_2(socket.AF_INET, "192.0.2.17", b"\x04\xfd\xe8" + bytes(65000)), "192.0.2.17:60446"),
        ("unknown", b"PROXY UNKNOWN\r\n", f"{BALANCER}:"),
        ("local", version_2(socket.AF_INET, "192.0.2.17", command=0x20), f"{BALANCER}:"),
    ],
    ids=lambda value: value if isinstance(value, str) and value.isalpha() else "",
)
def test_each_form_of_the_header(node, name, header, expected):
    assert audited_address(node, name, BALANCER, header).startswith(expected)


@pytest.mark.parametrize(
    "header",
    [
        b"",
        IPV4.replace(b"60446", b"70000"),
        IPV4.replace(b"TCP4", b"TCP6"),
        IPV4.replace(b"\r", b" more\r"),
        SIGNATURE + b"\x21\x11\x00\x04" + bytes(4),
    ],
    ids=["none", "port", "family", "trailing", "short"],
)
def test_a_load_balancer_needs_a_valid_header(node, header):
    def is_explained():  # the log has at most one such line each second
        with pytest.raises(OSError):
            connect(node, BALANCER, header)
        return "sent no valid PROXY header" in node.log()

    wait_for(is_explained, "the reason")


def test_another_host_connects_directly_and_cannot_choose_its_address(node):
    def is_explained():
        with pytest.raises(OSError):
            connect(node, UNLISTED, IPV4)
        return "client.trusted_proxies lacks its address" in node.log()

    wait_for(is_explained, "the reason")
    assert audited_address(node, "direct", UNLISTED).startswith(f"{UNLISTED}:")


def test_the_admin_port_skips_a_header(node):
    for header in b"", IPV4, version_2(socket.AF_INET, "192.0.2.17"):
        with socket.create_connection(("127.0.0.1", node.admin_port), WAIT_TIMEOUT_S) as connection:
            connection.sendall(header + b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
            assert connection.recv(4096).startswith(b"HTTP/1.1 200")


def test_a_reload_adds_a_load_balancer_whose_clients_are_separate_hosts(tmp_path):
    with running(tmp_path, max_connections=16) as node, contextlib.ExitStack() as stack:
        node.cluster.client["trusted_proxies"] = [BALANCER]
        node.write_config()
        node.cluster.strongroom("cluster", "reload")
        for i in range(13):  # one host can have 12, and so can one name
            node.cluster.pki.client(f"user{i}")
            header = version_2(socket.AF_INET, f"192.0.2.{i}")
            put(stack.enter_context(connect(node, BALANCER, header, client=f"user{i}")), "key")


@pytest.mark.parametrize(
    ("network", "reason"),
    [("balancer.example", "an IP address"), ("0.0.0.0/0", "prefix length from 1"), ("10.0.4.7/24", "no bits set")],
)
def test_an_ambiguous_network_is_rejected(node, network, reason):
    config = node.config()
    config["client"]["trusted_proxies"] = [network]
    node.write_config(config)
    try:
        result = node.run_once("--check")
    finally:
        node.write_config()
    assert result.returncode == 2 and reason in result.stderr
