# SPDX-License-Identifier: Apache-2.0
"""Tests revocation lists and separate CAs on every port, and the TLS status that a node reports."""

import datetime
import re
import shutil
import signal
import subprocess
from contextlib import closing, suppress

import grpc
import pytest
from cryptography import x509
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import messages
from harness.audit import cluster as audited
from harness.audit.report import Report
from harness.auth.tls import connect, is_served
from harness.cluster import WAIT_TIMEOUT_S, Pki, wait_for
from harness.command import cli_json
from harness.faults import inject as faults
from harness.runbook import Runbook
from harness.runner.soak import soak_only
from harness.settings import configure, reload
from harness.snapshot import lagging as lagging


def with_lists(node, expired="reject"):
    tls = {**node.config()["client"]["tls"], "crl": node.dir / "crl", "crl_expired": expired}
    return {f"{port}.tls": tls for port in ("client", "peer", "admin")}


@pytest.fixture
def node(one_node):
    [node] = one_node.nodes
    one_node.pki.client("lost")
    one_node.pki.make("crl")
    (node.dir / "crl").write_bytes(one_node.pki.read("ca.crl"))
    configure(node, with_lists(node))
    return node


def revoke(node, name):
    pki = node.cluster.pki
    Runbook(node.cluster, "revoke", node, PKI=pki.dir, LOST=pki.path(f"{name}.crt"), CRL=node.dir / "crl").run()
    node.cluster.wait_revoked()


def test_a_revoked_client_loses_connections_and_sessions(node):
    node.cluster.start()
    lost, good = (node.cluster.tls_context(name, alpn=()) for name in ("lost", "app"))
    ports = (node.client_port, node.admin_port)
    first, page, unaffected = (*(connect(lost, port) for port in ports), connect(good, node.client_port))
    session = first.session
    resumed = connect(lost, node.client_port, session)
    unaffected = connect(good, node.client_port, unaffected.session)
    assert resumed.session_reused and unaffected.session_reused and is_served(page)
    revoke(node, "lost")
    assert not is_served(resumed) and not is_served(page) and is_served(unaffected)
    with suppress(ConnectionError):
        assert first.recv(1) == b""  # an idle connection is closed too
    assert not connect(lost, node.client_port, session)
    assert all(connect(good, port) and not connect(lost, port) for port in ports)
    assert node.stop() == 0


@pytest.mark.parametrize("expired", ["reject", "warn"])
def test_an_expired_revocation_list(node, expired):
    cluster = node.cluster
    faults.give_clocks(cluster)
    configure(node, with_lists(node, expired))
    cluster.start()
    revoke(node, "lost")
    lost, good = (cluster.tls_context(name, alpn=()) for name in ("lost", "app"))
    faults.set_clock(node, 365 * 86400 - 200)
    assert Report(cluster, env=node.environment).sections["tls"]["result"] == "proved"  # by the node's clock
    before = connect(good, node.client_port)
    faults.set_clock(node, 365 * 86400 + 1)  # the session ticket is still valid
    assert bool(connect(good, node.client_port, before.session)) == (expired == "warn")
    for port in (node.client_port, node.admin_port):
        assert bool(connect(good, port)) == (expired == "warn") and not connect(lost, port)
    assert is_served(before)
    if expired == "warn":
        assert "revocation list of the peer port has expired" in cluster.status()
        page = Report(cluster, env=node.environment)
        for port in ("client", "peer", "admin"):
            page.expect("tls", "not met", f"A revocation list of n1 {port} has expired.")


def test_one_voters_list_revokes_on_every_node_for_good(cluster):
    first, outdated, without = cluster.nodes
    lists = {}
    for name in ("lost", "stolen"):
        cluster.pki.client(name)
        cluster.pki.make("revoke", cluster.pki.path(f"{name}.crt"))
        lists[name] = shutil.copy(cluster.pki.path("ca.crl"), cluster.dir / f"{name}.crl")
    stolen, good = (cluster.tls_context(name, alpn=()) for name in ("stolen", "app"))
    session = connect(stolen, without.client_port).session
    connections = [connect(stolen, node.client_port) for node in cluster.nodes]
    assert all(connections)
    reload(first, {"client.tls.crl": lists["stolen"]})
    wait_for(lambda: not any(map(is_served, connections)), "all nodes to close the connections")
    assert not connect(stolen, without.client_port, session)
    cluster.wait_revoked()
    assert Report(cluster).sections["tls"]["result"] == "proved"

    configure(first, {})
    configure(outdated, {"client.tls.crl": lists["lost"]})
    for node in cluster.nodes:
        assert node.stop() == 0
    for node in (outdated, first):  # each starts alone, so it has only its own state
        node.start()
        wait_for(lambda: connect(good, node.client_port), f"{node.name} to start")
        assert not connect(stolen, node.client_port)
        node.kill()


def test_a_voter_that_missed_a_revocation_serves_no_current_record(cluster):
    down, *up = cluster.nodes
    cluster.pki.client("lost")
    assert down.stop() == 0
    cluster.pki.make("revoke", cluster.pki.path("lost.crt"))
    reload(up[0], {"client.tls.crl": cluster.pki.path("ca.crl")})
    wait_for(lambda: "cluster's revocations" in up[1].log(), "the revocation")
    cluster.put("k", "written after the revocation", nodes=up)
    with down.channel(client="lost") as channel:
        kv = rpc_pb2_grpc.KVStub(channel)
        down.start()
        while "cluster's revocations" not in down.log():  # until then, its port accepts the certificate
            cluster.check_alive()
            for method, request in ((kv.Range, rpc_pb2.RangeRequest(key=b"k")), (kv.Put, rpc_pb2.PutRequest(key=b"k"))):
                with pytest.raises(grpc.RpcError):
                    method(request, timeout=WAIT_TIMEOUT_S)
    assert cluster.get("k") == "written after the revocation"


def test_an_alarm_does_not_block_a_revocation(node):
    node.cluster.start()
    with node.channel() as channel:
        request = rpc_pb2.AlarmRequest(action="ACTIVATE", alarm="CORRUPT")
        rpc_pb2_grpc.MaintenanceStub(channel).Alarm(request, timeout=WAIT_TIMEOUT_S)
    revoke(node, "lost")


def test_a_voter_neither_spreads_its_own_revocation_nor_switches_to_a_revoked_certificate(cluster):
    pki, (first, second, _) = cluster.pki, cluster.nodes
    old = Pki(cluster.dir / "old")
    for name in ("ca.crt", "ca.key"):
        shutil.copy(pki.path(name), old.path(name))
    old.node("n2")
    pki.make("revoke", old.path("n2.crt"))
    reload(first, {"client.tls.crl": shutil.copy(pki.path("ca.crl"), first.dir / "crl")})
    wait_for(lambda: "cluster's revocations" in second.log(), "the revocation")
    rolled_back = {"peer.tls.certificate": old.path("n2.crt"), "peer.tls.private_key": old.path("n2.key")}
    assert "the cluster has revoked it" in reload(second, rolled_back, check=False)["error"]
    reload(second, {})

    for node in cluster.nodes:
        pki.make("revoke", pki.path(f"{node.name}.crt"))
    reload(first, {"client.tls.crl": pki.path("ca.crl")})
    pki.client("lost")  # the other voter's proposal shows that the first has had its turn
    old.make("revoke", pki.path("lost.crt"))
    reload(second, {"client.tls.crl": old.path("ca.crl")})
    wait_for(lambda: """revocations" count=2""" in first.log(), "the second revocation")
    assert {("certificate_revoked", "n1"), ("revocation_local", "n1")} <= cluster.findings().keys()
    cluster.put("k", "v")


def test_revocations_that_are_not_replicated_are_reported(node):
    cluster, pki = node.cluster, node.cluster.pki
    cluster.start()
    lost = cluster.tls_context("lost", alpn=())
    serial = x509.load_pem_x509_certificate(pki.read("lost.crt")).serial_number

    def install(serials, reason):
        now = datetime.datetime.utcnow()
        entries = [
            x509.RevokedCertificateBuilder(number, now).add_extension(x509.CRLReason(reason), False).build()
            for number in serials
        ]
        crl = x509.CertificateRevocationListBuilder(
            x509.load_pem_x509_certificate(pki.read("ca.crt")).subject,
            now,
            now + datetime.timedelta(days=30),
            [],
            entries,
        )
        reload(node, {})
        (node.dir / "crl").write_bytes(
            crl.sign(load_pem_private_key(pki.read("ca.key"), None), SHA256()).public_bytes(Encoding.PEM)
        )
        reload(node, with_lists(node))
        assert not connect(lost, node.client_port)

    install([serial], x509.ReasonFlags.certificate_hold)
    assert ("revocation_local", "n1") not in cluster.findings()
    install([serial, *range(1, 5001)], x509.ReasonFlags.key_compromise)
    assert ("revocation_local", "n1") in cluster.findings()
    Report(cluster).expect("tls", "not met", "The cluster has not recorded all revocations of n1 client")
    install([serial, *range(1, 1500)], x509.ReasonFlags.key_compromise)  # two commands
    cluster.wait_revoked()
    assert re.findall(r"cluster's revocations\" count=(\d+)", node.log()) == ["1024", "1500"]


def test_a_revoked_member_has_no_link_in_either_direction(cluster):
    checking, other, revoked = cluster.nodes
    cluster.pki.make("revoke", cluster.pki.path("n3.crt"))
    reload(checking, {"peer.tls.crl": cluster.pki.path("ca.crl")})
    for node, text in ((checking, "peer's certificate: certificate revoked"), (revoked, "alert certificate revoked")):
        wait_for(lambda: any(text in line and "direction=out" in line for line in node.log().splitlines()), text)
    cluster.put("k", "v", nodes=[other])
    cluster.wait_revoked()
    finding = wait_for(lambda: cluster.findings([checking]).get(("member_rejected", revoked.name)), "the finding")
    assert "revoked" in finding["text"]


@soak_only
def test_a_snapshot_to_a_revoked_member_is_aborted(lagging):
    cluster, follower = lagging
    others = [node for node in cluster.nodes if node is not follower]
    slow = {"raft.snapshot_bytes_per_second": 1 << 20}
    for node in others:
        reload(node, slow)
    follower.start()
    wait_for(lambda: list(follower.data_dir.glob("incoming/**/data.mdb")), "the transfer")
    reload(follower, {"cluster.sealers": ["app"], "client.threads": 1})
    cluster.pki.make("revoke", cluster.pki.path(f"{follower.name}.crt"))
    for node in others:
        reload(node, {**slow, "peer.tls.crl": cluster.pki.path("ca.crl")})
    wait_for(
        lambda: any("the peer's certificate is no longer trusted" in node.log() for node in others),
        "the transfer to be aborted",
    )
    for suffix in ("crt", "key"):
        cluster.pki.path(f"{follower.name}.{suffix}").unlink()
    cluster.pki.node(follower.name)
    for node in others:
        reload(node, {})
    wait_for(lambda: cluster.can_read(follower), "the snapshot")
    [result] = cli_json(
        cluster, "cluster", "reload", "--endpoints-only", nodes=[follower]
    )  # it has restarted to install the snapshot
    assert (result["changed"], result["needs_restart"]) == ([], ["client.threads"])


def test_the_client_port_can_use_a_separate_ca(one_node):
    [node] = one_node.nodes
    one_node.start()
    theirs = Pki(one_node.dir / "clients")
    theirs.client("app")
    member, client = one_node.tls_context("n1", alpn=()), one_node.tls_context(pki=theirs, alpn=())
    with closing(connect(member, node.client_port)) as before:
        assert not connect(client, node.client_port)
        reload(node, {"client.tls.ca": theirs.path("ca.crt")})
        assert connect(client, node.client_port) and not connect(member, node.client_port)
        wait_for(lambda: not is_served(before), "the connection of the removed CA to close")
    connect(one_node.tls_context(pki=theirs, alpn=["strongroom-peer"]), node.peer_port)
    wait_for(
        lambda: any("component=peer" in line and "issuer" in line for line in node.log().splitlines()),
        "the peer port to reject the client",
    )


def test_invalid_revocation_lists_are_rejected(node):
    pki, foreign = node.cluster.pki, Pki(node.dir / "foreign")
    foreign.make("crl")
    good = pki.read("ca.crl")
    for content in (b"", good[:200], good + good[:200], foreign.read("ca.crl")):
        (node.dir / "crl").write_bytes(content)
        assert "revocation list" in node.run_once("--check").stderr
    with pytest.raises(subprocess.CalledProcessError):
        foreign.make("revoke", pki.path("app.crt"))


def test_rejected_files_never_take_effect(node):
    cluster, pki = node.cluster, node.cluster.pki
    settings = {**with_lists(node), "audit.enabled": True}
    configure(node, settings)
    cluster.start()
    older = pki.read("ca.crl")
    revoke(node, "lost")
    fingerprint = x509.load_pem_x509_crl(pki.read("ca.crl")).fingerprint(SHA256()).hex()
    wait_for(lambda: fingerprint in str(audited.search(cluster)), "the revocation list in the audit log")
    (node.dir / "crl").write_bytes(older)
    assert "older than the one in use" in reload(node, settings, check=False)["error"]
    cluster.strongroom("key", "rotate", "data")
    wait_for(
        lambda: "keeping the previous ones" in node.log().partition("stopped; restarting")[2],
        "the node to reject the list after its restart",
    )
    lost, good = (cluster.tls_context(name, alpn=()) for name in ("lost", "app"))
    assert connect(good, node.client_port) and not connect(lost, node.client_port)
    pki.node("n2")
    for source, to in (("ca.crl", node.dir / "crl"), ("n2.crt", pki.path("n1.crt")), ("n2.key", pki.path("n1.key"))):
        shutil.copy(pki.path(source), to)
    wait_for(lambda: "not valid for this node's name" in node.log(), "another node's certificate to be rejected")


def test_a_sealed_node_loads_a_list_that_revokes_its_own_certificate(node):
    configure(node, {**with_lists(node), "admin.tls.crl": node.cluster.pki.path("ca.crl")})
    node.cluster.start()
    node.process.send_signal(signal.SIGUSR2)
    wait_for(lambda: 'msg="sealed"' in node.log(), "the node to be sealed")
    own, good = (node.cluster.tls_context(name, alpn=()) for name in ("n1", "app"))
    wait_for(lambda: connect(own, node.admin_port), "the admin port to accept connections")
    node.cluster.pki.make("revoke", node.cluster.pki.path("n1.crt"))
    wait_for(lambda: "reloaded TLS files" in node.log(), "the revocation list to be loaded")
    assert connect(good, node.admin_port) and not connect(own, node.admin_port)
    assert node.stop() == 0


def test_tls_status_reports_the_loaded_files(node):
    pki = node.cluster.pki
    node.cluster.start()
    pki.client("third")
    for name in ("lost", "third", "lost"):
        revoke(node, name)
    (node.dir / "crl").write_text("not loaded")
    with node.channel() as channel:
        response = channel.unary_unary("/strongroom.v1.Node/TlsStatus")(b"", timeout=WAIT_TIMEOUT_S)
    ports = messages.TlsStatusResponse.FromString(response).ports
    own, ca = (x509.load_pem_x509_certificate(pki.read(name)) for name in ("n1.crt", "ca.crt"))
    crl = x509.load_pem_x509_crl(pki.read("ca.crl"))
    assert crl.is_signature_valid(ca.public_key())
    assert [port.name for port in ports] == ["client", "peer", "admin"]
    for port in ports:
        assert port.versions == ["TLSv1.3"] and port.suites == ["TLS_AES_256_GCM_SHA384"]
        assert [(one.subject, int(one.serial, 16), one.sha256) for one in (*port.chain, *port.cas)] == [
            (one.subject.rfc4514_string(), one.serial_number, one.fingerprint(SHA256()).hex()) for one in (own, ca)
        ]
        assert [(one.number, one.revoked, one.sha256) for one in port.revocation_lists] == [
            ("04", 2, crl.fingerprint(SHA256()).hex())
        ]
    for suite in (
        *ports[2].suites,
        "TLS_AES_128_GCM_SHA256",
        "TLS_CHACHA20_POLY1305_SHA256",
    ):  # only those are accepted
        shown = subprocess.run(
            ["openssl", "s_client", "-connect", ports[2].listen, "-ciphersuites", suite],
            input="",
            capture_output=True,
            text=True,
            check=False,
        ).stdout
        assert (f"Cipher is {suite}" in shown) == (suite in ports[2].suites)
