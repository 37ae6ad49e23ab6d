# SPDX-License-Identifier: Apache-2.0
"""Tests `strongroom takeover promote`, the fencing of the old cluster, and the export of its lost writes.
tests/simulation interrupts a promotion at every step."""

import os
import shutil
import signal
import socket
import subprocess
import time

import grpc
import pytest

from harness import messages
from harness.admin import wait_durable
from harness.audit import cluster as audit
from harness.backup.recover import RecoverySource, add, move, recover
from harness.backup.takeover import JUST_STOPPED, UNKNOWN_MEMBER, accept_losses
from harness.backup.witnesses import unwitnessed
from harness.cluster import STRONGROOM, Cluster, wait_for
from harness.command import cli_json
from harness.erasure.cluster import PATTERN, erase, put, records, rejection
from harness.failover import (
    EXIT_SUPERSEDED,
    REVISION_BUMP,
    call,
    export_lost,
    lose,
    new_decision,
    promote,
    rejected_promotion,
    replicate,
    second_certificate,
    step,
    wait_leaderless,
    writes,
)
from harness.process import preload


@pytest.fixture
def make(tmp_path):
    """Returns a function that starts a cluster with two regions, an audit log, and subjects."""
    clusters = []

    def start(voters, standbys, has_faults=False, has_grace_period=False, **options):
        cluster = Cluster(tmp_path, voters, standbys=standbys, **options)
        clusters.append(cluster)
        for node in cluster.nodes:
            node.subjects = [PATTERN]
            node.environment = {"MALLOC_PERTURB_": "165"}  # overwrites freed memory
            if has_grace_period:
                node.grace_period_ms = None
            if has_faults:
                node.environment = {**preload("faults"), "STRONGROOM_FAULTS": str(node.dir / "faults")}
        audit.configure(cluster.nodes)
        cluster.start()
        return cluster

    yield start
    for cluster in clusters:
        print(*(f"--- {node.name}\n{node.log()[-6000:]}" for node in cluster.nodes), sep="\n")
        cluster.close()


def roles(cluster):
    return {name: member["role"] for name, member in cluster.members()["members"].items()}


def wait_role(cluster, role, *names):
    """Any node may respond, and the leader's report reaches some later than others."""
    wait_for(lambda: dict.fromkeys(names, role).items() <= roles(cluster).items(), f"{names} to have the role {role}")


def stop_behind(cluster, standby, key, value):
    """Stops a standby, and replicates a write to the others, so that it is not ahead of any. Equal revisions do not
    ensure that, because the leader can append an entry of its own at any time."""
    replicate(cluster)
    standby.stop()
    put(cluster.wait_leader(), key, value)
    replicate(cluster, [node for node in cluster.secondary if node is not standby])


def test_failover_fencing_and_rebuilding(make):
    cluster = make(3, 3)
    s1, s2, s3 = cluster.secondary
    old_id = cluster.members()["cluster_id"]
    first = put(cluster.wait_leader(), b"a", b"1")
    put(cluster.wait_leader(), b"person/1/name", b"Ada")
    put(cluster.wait_leader(), b"person/2/name", b"Grace")
    lease = cli_json(cluster, "lease", "grant", "3600")[0]["lease"]
    cluster.strongroom("put", "leased", "1", "--lease", lease)
    replicate(cluster)
    for node in (s2, s3):
        wait_durable(node)
    s1.stop()  # so that s2 is the most advanced
    s3.kill()
    put(cluster.wait_leader(), b"a", b"2")
    last = replicate(cluster, [s2])
    s2.kill()
    put(cluster.wait_leader(), b"a", b"lost")
    seen = put(cluster.wait_leader(), b"person/1/name", b"Ada L.")
    cluster.strongroom("blob", "put", "letter", "--file", __file__)
    cluster.strongroom("del", "leased")
    lose(cluster.primary)
    for node in cluster.secondary:
        node.start()
    wait_for(lambda: all(node.status() for node in cluster.secondary), "the standbys")
    s2.process.send_signal(signal.SIGHUP)  # without a change, it discards the configuration that it has read
    wait_for(lambda: "reloaded" in s2.log(), "the reload")

    assert "failover_operators" in rejected_promotion(cluster, client="app")
    result = promote(cluster)
    assert (result["source"], result["last_revision"], result["voters"]) == ("s2", last, 3)
    assert result["from_cluster"] == old_id and result["revision"] > last + REVISION_BUMP
    assert promote(cluster)["cluster"] == result["cluster"] == cluster.members()["cluster_id"] != old_id
    assert roles(cluster) == {"s1": "voter", "s2": "voter", "s3": "voter"}

    s2.kill()  # it is fault tolerant at once, and everything carries on
    cluster.wait_ready()
    assert records(s1) == {b"a": b"2", b"leased": b"1", b"person/1/name": b"Ada", b"person/2/name": b"Grace"}
    assert records(s1, revision=first) == {b"a": b"1"}
    assert "compacted" in rejection(s1, messages.RangeRequest(key=b"a", revision=seen))
    watch = cluster.strongroom("watch", "a", "--revision", str(seen + 1), check=False)
    assert watch.returncode == 1 and "compacted" in watch.stderr
    cluster.strongroom("lease", "revoke", lease)
    assert b"leased" not in records(s1)
    s2.start()
    cluster.wait_ready()
    erased = erase(cluster, "person/2/")
    assert not erased["complete"] and sorted(one["name"] for one in erased["former_holders"]) == ["", "n1", "n2", "n3"]
    [entry] = audit.search(cluster, "--operation", "cluster.promotion")
    assert entry["certificate"] == "failover" and f"cluster_id={result['cluster']}" in entry["detail"]
    audit.verify(cluster)

    n1, n2, n3 = cluster.primary
    lost = [("put", "a", "lost"), ("put", "person/1/name", "Ada L."), ("delete", "leased", None)]
    exports = [export_lost(cluster, n3)]  # before it has learned of the promotion
    for node in cluster.primary:
        node.start()
    for node in cluster.primary:
        assert node.wait_exit() == EXIT_SUPERSEDED and "takeovers.md to review its last writes" in node.log()
    exports += [export_lost(cluster, node) for node in (n1, n2)]
    assert all(writes(lines) == lost[: len(writes(lines))] for lines in exports)
    complete = max(exports, key=len)
    assert writes(complete) == lost and complete[0]["previous_value"] == "2"
    assert [line["data"][:6] for line in complete if line["type"] == "blob_data"] == ["# SPDX"]
    assert [line["entry"]["operation"] for line in complete if line["type"] == "audit"][-1] == "delete_range"

    lose(cluster.secondary)  # it stays fenced without any contact
    assert n1.run_once().returncode == EXIT_SUPERSEDED
    assert "superseded" in n1.run_once("--check").stderr
    for node in cluster.secondary:
        node.start()
    cluster.wait_ready()

    for node in cluster.primary:
        done = cluster.strongroom("node", "rebuild", "--config", node.config_path, nodes=cluster.secondary)
        assert "export-lost --data-dir" in done.stderr
        node.start()
    [aside] = n1.dir.glob("data.*")
    assert export_lost(cluster, n1, "--data-dir", aside) == exports[1]
    for node in cluster.primary:
        cluster.strongroom("member", "wait", node.name, nodes=cluster.secondary)
    wait_role(cluster, "standby", "n1", "n2", "n3")


def test_a_primary_with_a_quorum_needs_force_and_then_acknowledges_no_write(make):
    cluster = make(3, 1)
    assert "still has a quorum" in rejected_promotion(cluster)
    assert "is the primary" in rejected_promotion(cluster, "--force", nodes=cluster.primary)
    assert "needs a second certificate" in rejected_promotion(cluster, "--force")
    assert "another name" in rejected_promotion(cluster, "--force", *second_certificate(cluster, "failover"))
    assert "the signer is not in" in rejected_promotion(cluster, "--force", *second_certificate(cluster, "app"))
    assert not step(cluster.secondary[0], "Status").detached
    wait_for(lambda: audit.search(cluster, "--operation", "node.promotion_denied"), "the audit entry")
    cluster.still_serves()

    paused = cluster.wait_leader()  # it resumes as a leader that has missed everything
    paused.process.send_signal(signal.SIGSTOP)
    assert promote(cluster, "--force")["voters"] == 1
    assert [node.wait_exit() for node in cluster.primary if node is not paused] == [EXIT_SUPERSEDED] * 2
    paused.process.send_signal(signal.SIGCONT)
    with pytest.raises(grpc.RpcError):
        put(paused, b"late", b"1")
    assert paused.wait_exit() == EXIT_SUPERSEDED
    cluster.still_serves()
    detail = audit.search(cluster, "--operation", "cluster.promotion")[0]["detail"]
    assert all(field in detail for field in ("forced=1", 'decided_by="failover"', 'approved_by="approver"')), detail


def test_a_detached_member_of_the_new_cluster_is_attached(make):
    """A second run of the command detaches a new voter if the election is late."""
    cluster = make(1, 3)
    replicate(cluster)
    lose(cluster.primary)
    assert promote(cluster)["voters"] == 3
    first, *others = cluster.secondary
    cluster_id = step(first, "Status").header.cluster_id
    lose(others)
    wait_leaderless([first])
    assert call(first, "Detach", new_decision([first]), approver="approver", allows_minority=True).detached
    for node in others:
        node.start()
    wait_for(lambda: all(cluster.can_read(node) for node in others), "a leader")
    result = promote(cluster)
    assert (result["voters"], int(result["cluster"], 16)) == (3, cluster_id)


def test_an_unfinished_promotion_survives_a_restart_and_can_be_canceled(make):
    cluster = make(1, 1, has_faults=True)
    [n1], [s1] = cluster.primary, cluster.secondary
    detached = call(s1, "Detach", new_decision([s1]), approver="approver")
    put(n1, b"a", b"1")
    s1.kill()
    s1.start()
    wait_for(lambda: s1.status() and step(s1, "Status").leader, "contact with the leader")
    again = step(s1, "Status")
    assert again.detached and (again.last_index, again.applied_index) == (detached.last_index, detached.applied_index)
    assert "--cancel" in cluster.findings([n1])["detached", "s1"]["remedy"]
    assert promote(cluster, "--cancel") == {"attached": 1}
    replicate(cluster)
    wait_for(lambda: audit.search(cluster, "--operation", "node.attach"), "the audit entry")
    assert "by failover" in audit.search(cluster, "--operation", "node.detach")[0]["detail"]

    (s1.dir / "faults").write_text("sync lineage 0\n")  # it is stopped while it detaches

    def is_detaching():
        with pytest.raises(grpc.RpcError):
            call(s1, "Detach", new_decision([s1]), approver="approver", timeout=0.5, round=100)
        return (s1.data_dir / "lineage.new").exists()

    wait_for(is_detaching, "the write of the file")
    s1.process.terminate()
    time.sleep(1)  # for the shutdown to get as far as it can
    socket.create_connection((s1.address, s1.peer_port)).close()  # consensus is still in use
    (s1.dir / "faults").unlink()
    assert s1.wait_exit() == 0


def test_a_standby_that_cannot_detach_is_left_out(make):
    cluster = make(1, 3, has_faults=True)
    s1 = cluster.secondary[0]
    stop_behind(cluster, s1, b"a", b"1")
    lose(cluster.primary)
    s1.start()
    wait_leaderless(cluster.secondary)
    (s1.dir / "faults").write_text("write lineage 28\n")
    assert promote(cluster)["voters"] == 2
    assert s1.wait_exit() == 5 and "No space left" in s1.log()  # systemd does not restart it
    (s1.dir / "faults").unlink()
    s1.start()
    cluster.strongroom("member", "wait", "s1", nodes=cluster.secondary[1:])


def test_standbys_that_missed_the_promotion_follow_it_unless_they_are_ahead(make):
    cluster = make(1, 3, storage={"history_retention_revisions": 1000})
    [n1], (s1, s2, s3) = cluster.primary, cluster.secondary
    first = put(n1, b"a", b"0")
    stop_behind(cluster, s2, b"a", b"1")
    s1.stop()
    put(n1, b"a", b"only s3 has this")
    replicate(cluster, [s3])
    lose([n1, s3])
    s1.start()
    wait_for(s1.status, "s1")
    assert "majority" in rejected_promotion(cluster, nodes=[s1])
    assert promote(cluster, "--i-know-they-are-gone", nodes=[s1])["voters"] == 1
    owner = os.geteuid() or 1234  # the export must leave the files to the service's user
    for path in (s2.data_dir, *s2.data_dir.rglob("*")):
        shutil.chown(path, owner)
    assert export_lost(cluster, s2) == []
    assert {path.stat().st_uid for path in s2.data_dir.rglob("*")} == {owner}
    (s1.data_dir / "lineage").unlink()  # the state has a copy
    s1.stop()
    for node in cluster.secondary:
        node.start()
    assert s3.wait_exit() == EXIT_SUPERSEDED
    assert writes(export_lost(cluster, s3)) == [("put", "a", "only s3 has this")]
    cluster.strongroom("member", "wait", "s2", nodes=[s1])
    cluster.wait_ready()
    assert roles(cluster)["s2"] == "voter" and records(s2) == {b"a": b"1"}
    cluster.strongroom("node", "rebuild", "--config", s3.config_path, nodes=[s1])
    s3.start()
    cluster.strongroom("member", "wait", "s3", nodes=[s1])
    wait_role(cluster, "voter", "s3")
    assert records(s1, revision=first) == {b"a": b"0"}  # the skipped revisions do not count as retained ones


def test_standbys_that_the_first_endpoint_does_not_know_are_surveyed(make):
    cluster = make(1, 1)
    [n1], [s1] = cluster.primary, cluster.secondary
    replicate(cluster)
    s1.stop()
    added = []
    for name, zone in ("s2", "y"), ("s3", "z"):
        token = cluster.dir / f"{name}.token"
        added.append(cluster.new_node(name, zone, token, "secondary", True))
        add(cluster, added[-1], "--region", "secondary", "--standby", "--token-file", token, nodes=[n1])
        added[-1].start()
        cluster.strongroom("member", "wait", name, nodes=[n1])
    put(n1, b"a", b"not on s1")
    replicate(cluster, added)
    lose([n1])
    s1.start()
    wait_leaderless([s1, *added])
    # The command keeps waiting for s1, which knows no other member and must be rebuilt.
    with subprocess.Popen(
        [STRONGROOM, "cluster", "promote"], env=cluster.environment([s1, *added], "failover")
    ) as command:
        try:
            wait_for(lambda: all(map(cluster.can_read, added)), "both members of the new cluster")
        finally:
            command.kill()
    assert cluster.get("a", nodes=added) == "not on s1"


def test_lost_writes_include_those_of_a_hidden_subject(make):
    cluster = make(1, 1, has_grace_period=True)
    [old], [new] = cluster.primary, cluster.secondary
    put(old, b"person/1/name", b"replicated")
    replicate(cluster)
    new.kill()
    cluster.strongroom("blob", "put", "person/1/scan", "--file", __file__)
    unwitnessed(cluster, "erase person/1/ --reason mistake --yes")
    old.kill()
    new.start()
    wait_leaderless([new])
    promote(cluster)
    lines = export_lost(cluster, old)
    assert [write[:2] for write in writes(lines)] == [
        ("put", "person/1/scan"),
        ("blob_data", "person/1/scan"),
        ("hide", "person/1/name"),
        ("hide", "person/1/scan"),
    ]
    assert not any("replicated" in line.values() for line in lines)


def test_recovery_does_not_choose_between_a_cluster_and_its_successor(make):
    """The successor has the higher term, even if the promotion was undone long ago."""
    cluster = make(1, 1)
    [old], [new] = cluster.primary, cluster.secondary
    put(old, b"a", b"1")
    replicate(cluster)
    old.kill()
    wait_leaderless([new])
    result = promote(cluster)
    new.kill()
    sources = [RecoverySource(old), RecoverySource(new)]
    move(new, "recovered")
    done = recover(cluster, new, sources)
    assert done.returncode == 1 and "belongs to another cluster" in done.stderr
    assert result["cluster"] in done.stdout and result["from_cluster"] in done.stdout
    assert accept_losses(recover(cluster, new, sources[1:]), JUST_STOPPED, UNKNOWN_MEMBER).returncode == 0
