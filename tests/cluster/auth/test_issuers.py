# SPDX-License-Identifier: Apache-2.0
"""Tests certificates and revocation lists as real CAs issue them: intermediates, partial lists, and bad renewals."""

import socket
import ssl
import subprocess
from contextlib import closing

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec

from harness.admin import metric
from harness.auth.tls import connect, is_served
from harness.backup.local import backup_settings
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.encryption.authority import CLIENT, SERVER, Authority, Certificate, install
from harness.faults import inject as faults
from harness.settings import configure, reload

ROOT = Authority("root")
OURS, SIBLING = Authority("ours", ROOT), Authority("sibling", ROOT)
UNKNOWN = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.3.6.1.4.1.32473.1"), b"\5\0")


def context_of(cluster, certificate):
    certificate.write(cluster.dir / "caller")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=ROOT.pem.decode())
    context.load_cert_chain(cluster.dir / "caller.crt", cluster.dir / "caller.key")
    return context


def on_all_ports(node, **more):
    return {f"{port}.tls": {**node.config()["client"]["tls"], **more} for port in ("client", "peer", "admin")}


@pytest.fixture
def node(one_node):
    install(one_node, OURS)
    return one_node.nodes[0]


# ---- Trust anchors ----


def test_an_intermediate_is_an_anchor_and_its_sibling_is_not(tmp_path):
    with closing(Cluster(tmp_path, 2)) as cluster:
        install(cluster, OURS)
        first, second = cluster.nodes
        configure(first, on_all_ports(first))
        assert first.run_once("--check").returncode == 0
        cluster.start()
        cluster.strongroom("put", "k", "v")  # the write needs both members, and the command uses the library
        for port in first.client_port, first.admin_port:
            assert connect(context_of(cluster, OURS.client("app")), port)
            assert not connect(context_of(cluster, SIBLING.client("app")), port)
        second.kill()
        SIBLING.node("n2").write(cluster.pki.path("n2"))
        (tmp_path / "root.crt").write_bytes(ROOT.pem)
        configure(second, on_all_ports(second, ca=tmp_path / "root.crt"))
        second.start()
        wait_for(lambda: "alert unknown ca" in second.log(), "the first member to reject the second")
        assert "issuer" in cluster.strongroom("status", nodes=[second], check=False).stderr


def test_connections_stay_when_the_anchor_moves_down_to_their_intermediate(node):
    cluster = node.cluster
    (node.dir / "root.crt").write_bytes(ROOT.pem)
    configure(node, {"client.tls.ca": node.dir / "root.crt"})
    cluster.start()
    ours, theirs = (connect(context_of(cluster, ca.client("app")), node.client_port) for ca in (OURS, SIBLING))
    reload(node, {})
    wait_for(lambda: not is_served(theirs), "the sibling's connection to close")
    assert is_served(ours)


def test_a_list_revokes_a_ca_above_the_anchor(node):
    cluster, below = node.cluster, Authority("below", SIBLING)
    (cluster.pki.dir / "ca.crt").write_bytes(below.pem + ROOT.pem + SIBLING.pem)
    cluster.start()
    context = context_of(cluster, below.client("app"))
    before = connect(context, node.client_port)
    (node.dir / "crl").write_bytes(ROOT.crl(SIBLING))
    reload(node, {"client.tls.crl": node.dir / "crl"})
    assert not is_served(before) and not connect(context, node.client_port)


def test_an_intermediate_is_an_anchor_for_a_backup_target(node):
    OURS.node("s3").write(node.dir / "s3")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(node.dir / "s3.crt", node.dir / "s3.key")
    (login := node.dir / "login").touch(mode=0o600)
    login.write_text("[default]\naws_access_key_id = a\naws_secret_access_key = b\n")
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(WAIT_TIMEOUT_S)
        configure(
            node,
            {
                **backup_settings(node),
                "backup.targets": [
                    {
                        "name": "s3",
                        "url": "s3://bucket",
                        "endpoint": f"https://127.0.0.1:{server.getsockname()[1]}",
                        "region": "far",
                        "ca_file": node.cluster.pki.path("ca.crt"),
                        "credentials_file": login,
                    }
                ],
            },
        )
        node.start()
        with context.wrap_socket(server.accept()[0], server_side=True) as tls:
            assert b"/bucket" in tls.recv(4096)


def test_a_lone_certificate_is_sent_with_its_intermediate_but_without_the_root(node):
    cluster = node.cluster
    (cluster.pki.dir / "ca.crt").write_bytes(ROOT.pem + OURS.pem)
    for name in "n1", "app":
        path = cluster.pki.dir / f"{name}.crt"
        path.write_bytes(path.read_bytes().replace(OURS.pem, b""))
    (node.dir / "root.crt").write_bytes(ROOT.pem)
    cluster.start()
    shown = subprocess.run(
        ["openssl", "s_client", "-showcerts", "-connect", f"127.0.0.1:{node.client_port}"],
        input=b"",
        capture_output=True,
        timeout=WAIT_TIMEOUT_S,
        check=False,
    ).stdout
    assert OURS.pem in shown and ROOT.pem not in shown
    (cluster.pki.dir / "n1.crt").write_bytes(cluster.pki.read("n1.crt") + OURS.pem)
    reload(node, {"client.tls.ca": node.dir / "root.crt"})
    cluster.strongroom("put", "k", "v")  # the library must supply the intermediate


@pytest.mark.parametrize("expiring", ["certificate", "CA"])
def test_a_session_is_not_resumed_after_an_expiry(node, expiring):
    cluster = node.cluster
    ca = Authority("clients", days=10 if expiring == "CA" else 90)
    (cluster.pki.dir / "ca.crt").write_bytes(OURS.pem + ca.pem)
    leaf = Certificate(["app"], ca, [x509.ExtendedKeyUsage([CLIENT])], days=90 if expiring == "CA" else 10)
    faults.give_clocks(cluster)
    configure(node, {})
    cluster.start()
    context = context_of(cluster, leaf)
    assert connect(context, node.client_port, connect(context, node.client_port).session).session_reused
    faults.set_clock(node, 10 * 86400 - 200)
    resumed = connect(context, node.client_port, connect(context, node.client_port).session)
    assert not resumed.session_reused  # the certificate is due, so the client must show its current one
    faults.set_clock(node, 10 * 86400 + 1)  # the session ticket is still valid
    assert not connect(context, node.client_port, resumed.session)


# ---- Revocation lists ----


def scope(**limits):
    return x509.IssuingDistributionPoint(
        **{
            "full_name": [x509.UniformResourceIdentifier("https://ca.example/1.0/crl")],
            "relative_name": None,
            "only_contains_user_certs": False,
            "only_contains_ca_certs": False,
            "only_some_reasons": None,
            "indirect_crl": False,
            "only_contains_attribute_certs": False,
            **limits,
        }
    )


def test_only_complete_lists_are_accepted(node):
    configure(node, {"client.tls.crl": node.dir / "crl"})
    lost = OURS.client("lost")
    for options, reason in [
        ({"extension": x509.DeltaCRLIndicator(1)}, "delta"),
        ({"extension": x509.DeltaCRLIndicator(1), "critical": False}, "delta"),
        ({"extension": UNKNOWN}, "critical extension"),
        ({"entry_extension": x509.CertificateIssuer([x509.DirectoryName(ROOT.subject)])}, "critical extension"),
        ({"extension": scope(indirect_crl=True)}, "partial or indirect"),
        ({"extension": scope(only_contains_ca_certs=True)}, "partial or indirect"),
        ({"extension": scope(only_some_reasons=frozenset([x509.ReasonFlags.key_compromise]))}, "partial"),
        ({"extension": UNKNOWN, "entry_extension": UNKNOWN, "critical": False}, None),
        ({"extension": scope(only_contains_user_certs=True)}, None),
    ]:  # as step-ca writes it
        (node.dir / "crl").write_bytes(OURS.crl(lost, **options))
        checked = node.run_once("--check")
        assert reason in checked.stderr if reason else checked.returncode == 0, options
    node.cluster.start()
    assert not connect(context_of(node.cluster, lost), node.client_port)


# ---- Validation of new files ----


def serves(node, certificate):
    with closing(connect(context_of(node.cluster, OURS.client("app")), node.client_port)) as tls:
        return x509.load_der_x509_certificate(tls.getpeercert(True)) == certificate.x509


def test_check_and_reload_reject_what_members_or_clients_would(node):
    good, revoked = OURS.node("n1"), OURS.node("n1")
    good.write(node.cluster.pki.path("n1"))
    (node.dir / "crl").write_bytes(OURS.crl(revoked))
    node.cluster.start()
    for port, certificate, reason in [
        ("peer", OURS.node("n1", [SERVER]), "clientAuth"),
        ("peer", Authority("servers", OURS, [SERVER]).node("n1"), "clientAuth"),
        ("peer", SIBLING.node("n1"), "fails verification against the CA"),
        ("peer", revoked, "is revoked"),
        ("client", OURS.node("n1", [CLIENT]), "serverAuth"),
        ("client", OURS.node("n1", key_use="key_agreement"), "digitalSignature"),
        ("client", OURS.node("n1", address="127.0.0.2"), "is not valid for 127.0.0.1"),
        ("client", OURS.node("n1", curve=ec.SECP256K1), "TLS 1.3 handshake"),
        ("client", Authority("expired", OURS, days=-1).node("n1"), "expired or not yet valid"),
    ]:
        certificate.write(node.dir / "new")
        settings = {
            f"{port}.tls.certificate": node.dir / "new.crt",
            f"{port}.tls.private_key": node.dir / "new.key",
            f"{port}.tls.crl": node.dir / "crl",
        }
        assert reason in reload(node, settings, check=False)["error"]
        assert reason in node.run_once("--check").stderr
    assert serves(node, good)
    (for_clients := OURS.node("n1", [SERVER])).write(node.dir / "new")  # the client port needs no clientAuth
    reload(node, settings)
    assert serves(node, for_clients)


def test_a_renewal_without_client_auth_is_reported_before_and_after_a_restart(node):
    node.cluster.start()
    assert metric(node, "certificate_check_failed") == 0
    OURS.node("n1", [SERVER]).write(node.cluster.pki.path("n1"))
    wait_for(
        lambda: any("keeping the previous ones" in line and "clientAuth" in line for line in node.log().splitlines()),
        "the new files to be rejected",
    )
    assert metric(node, "certificate_check_failed") == 1
    assert not any("reloaded TLS files" in line and "port=peer" in line for line in node.log().splitlines())
    node.kill()
    node.cluster.start()
    wait_for(lambda: metric(node, "certificate_check_failed") == 1, "the check of the files in use to fail")
    assert "will reject the TLS files in use" in node.log()
    OURS.node("n1").write(node.cluster.pki.path("n1"))
    reload(node, {})
    wait_for(lambda: metric(node, "certificate_check_failed") == 0, "the check to pass")


def test_a_ca_key_change_does_not_isolate_a_node(node):
    """cert-manager replaces the certificate, key, and CA of one member at a time, in one step."""
    pki, secret, rekeyed = node.cluster.pki, node.dir / "secret", Authority("ours", ROOT)
    old, new = OURS.node("n1"), rekeyed.node("n1")

    def publish(version, certificate, *cas):
        (directory := node.dir / version).mkdir()
        certificate.write(directory / "tls")
        (directory / "ca.crt").write_bytes(b"".join(ca.pem for ca in cas))
        (node.dir / "link").symlink_to(directory)
        (node.dir / "link").replace(secret)

    settings = {
        f"{port}.tls": {"certificate": secret / "tls.crt", "private_key": secret / "tls.key", "ca": secret / "ca.crt"}
        for port in ("client", "peer")
    }
    publish("1", old, OURS)
    configure(node, settings)
    node.cluster.start()
    (pki.dir / "ca.crt").write_bytes(OURS.pem + rekeyed.pem)  # the CAs that the command trusts
    for version, cas, reason in ("2", [rekeyed], "change together"), ("3", [OURS, rekeyed], "its CA is new"):
        publish(version, new, *cas)
        wait_for(lambda reason=reason: node.log().count(reason) >= 2, "both ports to reject the files")
        assert serves(node, old) and metric(node, "certificate_check_failed") == 1
        assert reload(node, settings, check=False)["reloaded"] == (len(cas) == 2)
    assert serves(node, new) and metric(node, "certificate_check_failed") == 0
