# SPDX-License-Identifier: Apache-2.0
"""Tests that the nodes enforce a promotion's decision against reruns, other operators, and forged calls (decisions 0138
to 0140)."""

import concurrent.futures
import socket
import subprocess

import grpc
import pytest

from attack.member import forward, frame, message, rejected_count, speak_as
from harness import members, messages
from harness.admin import wait_durable
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, Cluster, Pki, wait_for
from harness.erasure.cluster import put, records
from harness.failover import (
    DECISION,
    EXIT_SUPERSEDED,
    PROPOSAL,
    call,
    export_lost,
    lose,
    new_decision,
    promote,
    rejected_promotion,
    replicate,
    second_certificate,
    sign_status,
    signed,
    step,
    wait_leaderless,
    writes,
)
from harness.settings import configure

SUPERSEDED = 20  # a field of Envelope


@pytest.fixture
def cluster(tmp_path, request):
    made = Cluster(tmp_path, 1, standbys=getattr(request, "param", 3))
    try:
        made.start()
        yield made
    finally:
        made.close()


def rejects(reason, *arguments, **options):
    with pytest.raises(grpc.RpcError, match=reason):
        call(*arguments, **options)


def test_other_runs_finish_the_decision_while_its_source_restarts(cluster):
    blocked = cluster.dir / "blocked"
    for node in cluster.secondary:
        node.master_key = {"command": f"while test -e {blocked}; do sleep 0.1; done; cat {node.master_key_path}"}
        node.write_config()
        node.stop()
        node.start()
    cluster.wait_ready()
    lose(cluster.primary)
    blocked.touch()
    with subprocess.Popen(
        [STRONGROOM, "cluster", "promote"], env=cluster.environment(cluster.secondary, "failover")
    ) as run:
        try:
            wait_for(lambda: any("stopped; restarting" in node.log() for node in cluster.secondary), "the source")
            run.kill()
            error = rejected_promotion(cluster, "--wait-timeout", "2")
        finally:
            run.kill()
            blocked.unlink()
    assert sum("stopped; restarting" in node.log() for node in cluster.secondary) == 1, error
    with concurrent.futures.ThreadPoolExecutor() as pool:
        [new] = set(pool.map(lambda name: promote(cluster, client=name)["cluster"], ["failover", "approver"]))
    cluster.wait_ready()
    assert {node.status().header.cluster_id for node in cluster.secondary} == {int(new, 16)}


@pytest.mark.parametrize("cluster", [1], indirect=True)
def test_a_run_waits_for_endpoints_that_are_all_restarting(cluster):
    [standby] = cluster.secondary
    wait_durable(standby)
    lose(cluster.nodes)
    host, port = standby.endpoint.removeprefix("https://").split(":")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with socket.create_server((host, int(port))) as listener:
            listener.settimeout(WAIT_TIMEOUT_S)
            run = pool.submit(promote, cluster, "--timeout", "60")
            listener.accept()[0].close()
        standby.start()
        assert int(run.result()["cluster"], 16) == standby.status().header.cluster_id


def test_the_nodes_check_each_step_and_a_lost_source_is_replaced(cluster):
    [n1], (s1, s2, s3) = cluster.primary, cluster.secondary
    rejects("needs a second certificate", s1, "Detach", new_decision([s1]))
    put(n1, b"a", b"1")
    replicate(cluster)
    s2.stop()
    s3.stop()
    put(n1, b"a", b"2")
    replicate(cluster, [s1])
    n1.kill()
    s2.start()
    s3.start()
    wait_leaderless(cluster.secondary)

    alone, own, forged = new_decision([s1]), step(s1, "Status"), step(s2, "Status")
    forged.last_index += 1
    rejects("no majority: 1 of 3", s1, "Detach", alone, [own, own, forged])
    rejects("needs a second certificate", s1, "Detach", alone, [own], allows_minority=True)
    rejects("malformed", s1, "Detach", alone, round=2**64 - 1)
    call(s1, "Detach", alone)
    rejects("no majority: 1 of 3", s1, "Decide", alone)
    rejects("no majority: 0 of 3", s1, "Promote", alone)

    stale = new_decision([s2, s1, s3])
    rejects("another proposal", s1, "Detach", stale)
    for node in cluster.secondary:
        call(node, "Detach", stale, round=2)
    rejects("not the most advanced", s2, "Decide", stale, round=2)

    decision = new_decision([s1, s2, s3])
    for method in ("Detach", "Decide"):
        for node in cluster.secondary:
            call(node, method, decision, round=3)
    old = step(s2, "Status")
    old.time_ms -= 3_600_000
    sign_status(cluster.pki, old, "s2")
    rejects("too old", s1, "Promote", decision, [step(s1, "Status"), old], round=3)
    s1.kill()
    other = new_decision([s2, s3], cluster_id=2)
    for node in (s2, s3):
        call(node, "Detach", other, round=4)
    rejects("already decided", s2, "Decide", other, round=4)
    rejects("later round", s2, "Promote", decision, round=3)
    cancellation = {"cluster_id": decision.from_cluster_id, "round": 5}
    statuses = [step(node, "Status") for node in (s2, s3)]
    statuses = [step(node, "Detach", statuses=statuses, **cancellation) for node in (s2, s3)]
    for method, reason in (("Decide", "only all standbys"), ("Attach", "no majority")):
        with pytest.raises(grpc.RpcError, match=reason):
            step(s2, method, statuses=statuses, **cancellation)

    # While it waits, the source may only be slow. So the command advises --new-source only when it gives up.
    waited = cluster.strongroom(
        "takeover", "promote", "--wait-timeout", "6", nodes=[s2, s3], client="failover", check=False
    )
    warnings, _, error = waited.stderr.partition("strongroom takeover promote: timed out")
    assert "waiting: the promotion is decided, but its source does not respond" in warnings
    assert "--new-source" not in warnings and "--new-source" in error

    assert int(promote(cluster, "--new-source")["from_cluster"], 16) == decision.cluster_id
    assert records(s2) == {b"a": b"1"}
    for node in (s1, n1):
        node.start()
        assert node.wait_exit() == EXIT_SUPERSEDED
        assert writes(export_lost(cluster, node)) == [("put", "a", "2")]


@pytest.mark.parametrize("cluster", [1], indirect=True)
def test_only_an_operators_signature_stops_the_cluster(cluster, tmp_path):
    [n1], [s1] = cluster.primary, cluster.secondary
    decision = new_decision([s1])
    s1.kill()
    other_ca = Pki(tmp_path / "other_ca")
    other_ca.client("failover")
    renamed, altered = signed(cluster.pki, decision, DECISION, "s1"), signed(cluster.pki, decision, DECISION)
    renamed.signature.name = "failover"
    altered.cluster_id += 1
    forged = [
        decision,
        renamed,
        altered,
        signed(cluster.pki, decision, DECISION, "s1"),
        signed(other_ca, decision, DECISION),
        signed(cluster.pki, decision, PROPOSAL),
    ]
    before = rejected_count(n1)
    with speak_as(
        cluster,
        "s1",
        n1,
        *(frame(SUPERSEDED, {1: one.SerializeToString()}) for one in forged),
        forward(n1.status().raftTerm, b"garbage"),
    ) as stream:
        wait_for(lambda: not n1.is_running() or rejected_count(n1) > before, "it to receive all")
        wait_for(lambda: not n1.is_running() or "ignoring a successor" in n1.log(), "the reason in the log")
        assert "ignoring a successor" in n1.log() and "has a successor" not in n1.log()
        stream.sendall(frame(SUPERSEDED, {1: signed(cluster.pki, decision, DECISION).SerializeToString()}))
        assert n1.wait_exit() == EXIT_SUPERSEDED


@pytest.mark.parametrize("cluster", [1], indirect=True)
def test_the_leader_accepts_no_administrative_command_from_a_standby(cluster):
    [n1], [s1] = cluster.primary, cluster.secondary
    wait_for(
        lambda: (
            "no administrative command" in cluster.etcdctl("role", "add", "a", nodes=[s1], check=False).stderr
            or cluster.etcdctl("role", "list").stdout
        ),
        "the standby to forward calls",
    )
    cluster.strongroom("role", "add", "b", nodes=[s1])  # the command finds the voters
    voter, standby = (node.status().header.member_id for node in (n1, s1))
    s1.kill()
    commands = [  # fields of Command
        {9: message({1: 1})},  # compact
        {10: message({5: voter})},  # remove a member
        {10: message({8: message({1: voter})})},  # publish for another member
        {10: message({10: message({1: voter, 2: 2})})},  # raise CORRUPT
        {10: message({13: "secondary"})},  # switch over
        {14: message({8: message({1: "c"})})},  # add a role
        {16: message({3: b""})},  # replace the audit policy
        *({20: message({field: b""})} for field in (2, 3, 7, 8, 11)),
    ]  # erase, report, confirm, destroy, wiped
    own_disk = {10: message({10: message({1: standby, 2: 1})})}  # NOSPACE, which blocks no write
    write = {6: messages.PutRequest(key=b"k", value=b"v").SerializeToString()}
    before = rejected_count(n1)
    with speak_as(
        cluster, "s1", n1, *(forward(n1.status().raftTerm, message(one)) for one in [*commands, own_disk, write])
    ):
        wait_for(lambda: records(n1), "the write")
    assert rejected_count(n1) == before + len(commands)
    assert cluster.etcdctl("role", "list").stdout.split() == ["b"]


@pytest.mark.parametrize("cluster", [2], indirect=True)
def test_a_standby_that_the_endpoint_does_not_know_can_be_the_source(cluster):
    [n1], (s1, s2) = cluster.primary, cluster.secondary
    s1.stop()
    s3 = members.join_standby(cluster, "s3", "z")
    put(n1, b"a", b"1")
    replicate(cluster, [s2, s3])
    s2.stop()
    last = put(n1, b"a", b"2")
    replicate(cluster, [s3])
    n1.kill()
    s1.start()
    s2.start()
    wait_leaderless([s1, s2, s3])
    result = promote(cluster, nodes=[s1])
    assert (result["source"], result["last_revision"]) == ("s3", last)
    cluster.wait_ready()
    assert records(s1) == {b"a": b"2"}


@pytest.mark.parametrize("cluster", [1], indirect=True)
def test_an_administrator_approves_and_any_type_of_key_signs(cluster):
    [n1], pki = cluster.primary, cluster.pki
    for name, kind in (("failover", "rsa:2048"), ("root", "ed25519")):
        subprocess.run(
            [
                "openssl",
                "req",
                "-x509",
                "-newkey",
                kind,
                "-nodes",
                "-subj",
                f"/CN={name}",
                "-config",
                "/dev/null",
                "-addext",
                "extendedKeyUsage=clientAuth",
                "-CA",
                "ca.crt",
                "-CAkey",
                "ca.key",
                "-keyout",
                f"{name}.key",
                "-out",
                f"{name}.crt",
            ],
            cwd=pki.dir,
            check=True,
            capture_output=True,
        )
    (pki.dir / "failover.key").chmod(0o644)  # as in a mounted secret
    cluster.apply_policy({"cluster.administrators": ["app", "root"]})
    promote(cluster, "--force", *second_certificate(cluster, "root"))
    assert n1.wait_exit() == EXIT_SUPERSEDED


def test_a_decision_cannot_skip_a_standby_or_invent_its_source(cluster):
    [n1], (s1, s2, s3) = cluster.primary, cluster.secondary
    replicate(cluster)
    s3.stop()
    put(n1, b"a", b"1")
    replicate(cluster, [s1, s2])
    n1.kill()
    s3.start()
    wait_leaderless(cluster.secondary)
    stale = new_decision([s3])
    for node in cluster.secondary:
        call(node, "Detach", stale)
    rejects("omits a standby", s3, "Decide", stale)
    rejects("omits a standby", s1, "Decide", stale, [step(s3, "Status")], "approver", allows_minority=True)

    invented = new_decision([s1, s2, s3])
    invented.voters.insert(0, 7)
    invented.term, invented.committed_revision = 2**60 - 1, 2**59
    statuses = [call(node, "Detach", invented, round=2) for node in cluster.secondary]
    forged = step(s1, "Status")
    forged.header.member_id, forged.term, forged.revision = 7, invented.term - 1_000_000, 2**59
    sign_status(cluster.pki, forged, "failover")
    rejects("not the most advanced", s1, "Decide", invented, [forged, *statuses], round=2)
    promote(cluster)
    assert records(s3) == {b"a": b"1"}


@pytest.mark.parametrize("change", ["revoked", "another CA"])
def test_a_revoked_signer_fences_only_with_a_majority_of_the_standbys(cluster, change):
    n1, _, s2, s3 = cluster.nodes
    replicate(cluster)
    lose([n1])
    promote(cluster)
    cluster.wait_ready()
    for node in (s2, s3):
        node.stop()
    cluster.pki.make("revoke", cluster.pki.path("failover.crt"))
    configure(
        n1,
        {"client.tls.crl": cluster.pki.path("ca.crl")}
        if change == "revoked"
        else {"client.tls.ca": Pki(cluster.dir / "new").path("ca.crt")},
    )
    n1.start()
    wait_for(lambda: "ignoring a successor" in n1.log(), "the report of one standby")
    if change == "revoked":
        wait_for(n1.status, "n1 to serve")
        assert cluster.findings([n1])["takeover_unverified", "n1"]["severity"] == "critical"
    s2.start()
    assert n1.wait_exit() == EXIT_SUPERSEDED
