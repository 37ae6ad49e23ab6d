# SPDX-License-Identifier: Apache-2.0
"""Provokes the common errors on real nodes, and checks that each hint fits its cause (decision 0491)."""

import contextlib
import datetime
import json
import signal
import socket
import ssl
import threading

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key

from harness.cluster import Cluster, Pki, free_port, wait_for
from harness.settings import configure

# Commands on records let the library choose a node. Administrative ones try each endpoint themselves.
BOTH_KINDS = ("get a", "user list")


def hint_of(cluster, line, client="root", **options):
    done = cluster.strongroom(*line.split(), "--json", client=client, check=False, **options)
    assert done.returncode != 0, done.stdout
    return json.loads(done.stderr.splitlines()[-1])["hint"]


def assert_hint(cluster, expected, arguments="", **options):
    for line in BOTH_KINDS:
        assert expected in hint_of(cluster, f"{line} {arguments}", **options), line


def move_validity(pki, name, days):
    """Makes a certificate valid for one day, which begins that many days from now."""
    old = x509.load_pem_x509_certificate(pki.read(f"{name}.crt"))
    start = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days)
    end = start + datetime.timedelta(1)
    new = x509.CertificateBuilder(
        old.issuer, old.subject, old.public_key(), old.serial_number, start, end, list(old.extensions)
    ).sign(load_pem_private_key(pki.read("ca.key"), None), SHA256())
    (pki.dir / f"{name}.crt").write_bytes(new.public_bytes(Encoding.PEM))


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """One node with authentication, and a client certificate for each way of being rejected."""
    with contextlib.closing(Cluster(tmp_path_factory.mktemp("hints"), 1)) as cluster:
        pki = cluster.pki
        for name in "root", "ann", "revoked", "expired", "early":
            pki.client(name)
        pki.make("revoke", pki.path("revoked.crt"))
        move_validity(pki, "expired", -2)
        move_validity(pki, "early", 2)
        cluster.other = Pki(cluster.dir / "other")
        cluster.other.client("root")
        configure(cluster.nodes[0], {"client.tls.crl": pki.path("ca.crl")})
        cluster.start()
        for line in (
            "user add root --no-password",
            "user add ann --no-password",
            "user grant-role root root",
            "access auth enable",
        ):
            cluster.strongroom(*line.split())
        yield cluster


@pytest.mark.parametrize(
    "client, expected",
    [
        ("revoked", "get a new certificate"),
        ("expired", "renew --cert"),
        ("early", "check the clocks"),
        ("ca", "not for clients"),
        ("app", "a --cert whose name is that of a user"),
        ("ann", "strongroom whoami"),
    ],
)
def test_a_rejected_client(site, client, expected):
    assert_hint(site, expected, client=client)


def test_a_reload_that_reaches_no_node_does_not_blame_the_configuration(site):
    assert "get a new certificate" in hint_of(site, "cluster reload", client="revoked")


def test_a_revoked_name(one_node):
    """It gets the same TLS alert as a revoked certificate, but a new certificate would not help."""
    one_node.pki.client("leaver")
    configure(one_node.nodes[0], {"cluster.administrators": ["app"]})
    one_node.start()
    one_node.strongroom("access", "identity", "revoke", "leaver")
    wait_for(lambda: "access identity" in hint_of(one_node, "get a", client="leaver"), "the revocation")
    assert_hint(one_node, "access identity", client="leaver")


@pytest.mark.parametrize("days, expected", [(-2, "renew the node's certificate"), (2, "check this machine's clock")])
def test_a_server_certificate_that_is_not_valid_now(site, days, expected):
    """A plain TLS server stands in for a node whose certificate has expired while it was running."""
    name = f"server{days}"
    site.pki.node(name)
    move_validity(site.pki, name, days)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(site.pki.path(f"{name}.crt"), site.pki.path(f"{name}.key"))

    def serve():
        with contextlib.suppress(OSError):  # the shutdown below
            while True:
                with listener.accept()[0] as connection, contextlib.suppress(OSError):
                    context.wrap_socket(connection, server_side=True).close()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        server = threading.Thread(target=serve)
        server.start()
        try:
            assert_hint(site, expected, f"--endpoints 127.0.0.1:{listener.getsockname()[1]}")
        finally:
            listener.shutdown(socket.SHUT_RDWR)
            server.join()


def test_the_command_that_a_denied_client_is_advised_works_for_it(site):
    assert "ann" in site.strongroom("whoami", client="ann").stdout


@pytest.mark.parametrize(
    "arguments, expected",
    [
        ("--cert {other}/root.crt --key {other}/root.key", "does not trust the issuer of --cert"),
        ("--cacert {other}/ca.crt", "--cacert must be the CA of this cluster"),
        ("--key {other}/root.key", "check the files"),
        ("--cert= --key= --user ann", "requires --cert and --key"),
        ("--user ann", "check --user and the password"),
        # Both reach the node, but are not what its certificate has.
        ("--endpoints 127.1:{node.client_port}", "reissue it with this name"),
        ("--endpoints [::ffff:127.0.0.1]:{node.client_port}", "reissue it with this address"),
        ("--endpoints 127.0.0.1:{node.peer_port}", "the client port"),
        ("--endpoints 127.0.0.1:{node.admin_port}", "the client port"),
        ("--endpoints 127.0.0.1:{closed}", "nodes are running"),
        # No DNS query can hold a label this long, so the lookup fails without a server.
        (f"--endpoints {'a' * 64}.invalid", "DNS"),
    ],
)
def test_a_wrong_setting(site, arguments, expected):
    arguments = arguments.format(other=site.other.dir, node=site.nodes[0], closed=free_port())
    assert_hint(site, expected, arguments, env={"STRONGROOM_PASSWORD": "wrong"})


def test_a_silent_endpoint(site):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        assert_hint(site, "firewalls", f"--timeout 1 --endpoints 127.0.0.1:{silent.getsockname()[1]}")


def test_a_rejection_outranks_a_node_that_is_down(site):
    endpoints = [site.endpoints(), f"https://127.0.0.1:{free_port()}"]
    for ordered in endpoints, reversed(endpoints):
        assert_hint(site, "get a new certificate", f"--endpoints {','.join(ordered)}", client="revoked")


@pytest.mark.parametrize(
    "line, expected",
    [
        ("user get none", "strongroom user list"),
        ("role get none", "strongroom role list"),
        ("user revoke-role ann root", "strongroom user get"),
        ("put a b --lease 5", "strongroom lease list"),
        ("blob get none", "strongroom list"),
        ("get a --revision 999", "current revision"),
        ("index drop none", "strongroom index list"),
        ("member promote n1", "strongroom member list"),
        ("access identity reinstate ann", "strongroom access identity list"),
        ("takeover discard 00000000000000aa", "strongroom takeover status"),
        ("takeover promote", "failover operator"),
    ],
)
def test_a_rejected_request(site, line, expected):
    assert expected in hint_of(site, line)


def test_a_sealed_node(one_node):
    one_node.start()
    [node] = one_node.nodes
    node.process.send_signal(signal.SIGUSR2)
    wait_for(lambda: "not sealed" in hint_of(one_node, "get a", client="app"), "the port to close")
    assert_hint(one_node, "not sealed", client="app")


def test_a_lost_quorum(cluster):
    """The survivor is the first endpoint, so the last error is only that of a node that is down."""
    survivor, *others = cluster.nodes
    for node in others:
        node.kill()
    wait_for(lambda: survivor.status().leader == 0, "the loss of the leader")
    assert_hint(cluster, "start a majority", "--timeout 2", client="app")
    # The client cannot distinguish this from a slow call while one follower is cut off.
    assert "increase --timeout" in hint_of(cluster, "get a --timeout 2", client="app")
