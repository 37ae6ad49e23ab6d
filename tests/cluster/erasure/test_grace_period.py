# SPDX-License-Identifier: Apache-2.0
"""Tests that an erasure hides its subject immediately, and can be canceled until the key is destroyed."""

import shutil
import time

import pytest

from harness import messages
from harness.admin import metric
from harness.audit import cluster as audited
from harness.audit.report import Report
from harness.cluster import wait_for
from harness.erasure.cluster import (
    cancel_erasure,
    deployment as deployment,
    erase,
    history,
    put,
    record_wipes,
    records,
    rejection,
    restore_new_cluster,
    send,
    start_with_subjects,
    status,
    wait_complete,
)
from harness.erasure.investigator import Investigator
from harness.faults.clock import DAY_S, confirm, wait_rounds
from harness.faults.inject import give_clocks, set_clock

SUBJECT = "person/1/"
ALL_RECORDS = {b"person/1/notes": b"gout", b"person/2/notes": b"flu"}
OTHERS = {b"person/2/notes": b"flu"}


@pytest.fixture
def node(deployment):
    """One node with backups and the default grace period. The default client, app, is an administrator."""
    node = deployment.nodes[0]
    deployment.cluster.nodes = [node]
    node.grace_period_ms, node.administrators = None, ["root", "app"]
    node.cluster_config = lambda plain=node.cluster_config: {**plain(), "consistency_check_interval": "1s"}
    audited.configure([node])
    deployment.cluster.pki.client("root")
    give_clocks(deployment.cluster)
    start_with_subjects(deployment.cluster)
    for key, value in ALL_RECORDS.items():
        put(node, key, value)
    deployment.wait_backed_up()
    return node


def as_client(cluster, name, command="erase --yes", subject=SUBJECT):
    return cluster.strongroom(*command.split(), subject, "--reason", "checked", client=name, check=False)


def steps(cluster):
    return [
        (entry["operation"], entry["outcome"])
        for entry in audited.search(cluster, "--key", SUBJECT + "notes")
        if entry["operation"].startswith("erasure")
    ]


def test_a_subject_is_hidden_until_the_erasure_is_canceled(deployment, node, tmp_path):
    cluster = deployment.cluster
    repeat = {
        "request": messages.PutRequest(key=b"person/1/notes", value=b"gout", prev_kv=True),
        "metadata": [("strongroom-request-id", "1" * 32)],
    }
    before = send(node, **repeat).header.revision
    result = erase(cluster, SUBJECT)
    assert result["hidden"] and result["witnessed"] and result["records"] == 1
    assert result["due_ms"] - result["time_ms"] == pytest.approx(7 * DAY_S * 1000, abs=5000)
    assert metric(node, "erasure_requests_total") == metric(node, 'pending_actions{kind="erasure"}') == 1
    node.kill()
    cluster.start()

    assert records(node) == records(node, revision=before) == OTHERS
    assert [(event.type, event.kv.key, event.kv.value, event.prev_kv.value) for event in history(node, 2)] == [
        (0, b"person/2/notes", b"flu", b""),
        (1, b"person/1/notes", b"", b""),
    ]
    assert "response" in rejection(node, **repeat)
    assert "being erased" in cluster.strongroom("put", SUBJECT + "new", "v", check=False).stderr
    cluster.etcdctl("snapshot", "save", tmp_path / "etcd.db")
    exported = (tmp_path / "etcd.db").read_bytes()
    assert b"person/2/notes" in exported and b"person/1/" not in exported
    assert "hidden person/1/: 1 records" in cluster.strongroom("erase", "status").stdout
    assert Report(cluster).results("erasure", "grace period: 1.") == ["event"]

    assert not cancel_erasure(cluster, SUBJECT)["hidden"]
    assert records(node) == records(node, revision=before) == ALL_RECORDS
    assert send(node, **repeat).prev_kv.value == b"gout"
    assert "no erasure in its grace period" in as_client(cluster, "root", "pending cancel").stderr
    assert steps(cluster) == [
        ("erasure.erase", "ok"),
        ("erasure.cancel", "ok"),
        ("erasure.cancel", "SUBJECT_NOT_HIDDEN"),
    ]
    assert restore_new_cluster(deployment).returncode == 0 and records(deployment.start()) == ALL_RECORDS


def test_only_a_second_listed_administrator_confirms(deployment, node):
    cluster = deployment.cluster
    assert as_client(cluster, "root").returncode == 0
    assert as_client(cluster, "app").returncode == 0  # does not change the requester
    assert "other than its requester" in as_client(cluster, "root", "pending confirm --yes").stderr
    assert status(node).state.erasures == 0 and Investigator(deployment.key).read_target(deployment.target).decrypts(
        SUBJECT.encode()
    )

    assert "complete." in as_client(cluster, "app", "pending confirm --yes").stdout
    assert records(node) == OTHERS and not Investigator(deployment.key).read_target(deployment.target).decrypts(
        SUBJECT.encode()
    )
    assert steps(cluster)[-2:] == [("erasure.confirm", "ok"), ("erasure.complete", "ok")]
    put(node, b"person/new/notes", b"a new record")

    assert as_client(cluster, "root", subject="person/new/").returncode == 0
    cluster.apply_policy({"cluster.administrators": None})  # now the root role defines them, and root can grant it
    for user in ("root", "app"):
        cluster.strongroom("user", "add", user, "--no-password")
        cluster.strongroom("user", "grant-role", user, "root")
    cluster.strongroom("auth", "enable")
    assert "other than its requester" in as_client(cluster, "app", "pending confirm --yes", "person/new/").stderr
    assert status(node).state.erasures == 1


def test_a_full_disk_blocks_neither_a_request_nor_a_cancellation(deployment, node):
    cluster = deployment.cluster
    assert node.stop() == 0
    cluster.storage["disk_reserve_bytes"] = 1 << 40
    node.write_config()
    node.start()
    wait_for(lambda: "NOSPACE" in cluster.etcdctl("alarm", "list", check=False).stdout, "the alarm")
    send(node, messages.EraseRequest(subject=SUBJECT.encode(), reason="article 17"))
    assert [hidden.subject for hidden in status(node).hidden] == [SUBJECT.encode()]
    assert "visible again" in as_client(cluster, "app", "pending cancel --wait 0").stdout
    assert not status(node).hidden


def test_a_new_leader_ends_the_grace_period(deployment):
    cluster = deployment.cluster
    for node in cluster.nodes:
        node.grace_period_ms = 2000
    start_with_subjects(cluster)
    leader = cluster.wait_leader()
    put(leader, b"person/1/notes", b"gout")
    assert send(leader, messages.EraseRequest(subject=SUBJECT.encode(), reason="x")).hidden.records == 1
    leader.kill()
    successor = cluster.wait_leader()
    wait_for(lambda: status(successor).state.erasures == 1, "the grace period to expire")
    leader.start()
    wait_complete(successor, 1)
    cluster.wait_ready()
    assert all(records(node) == {} for node in cluster.nodes)


def test_a_clock_jump_does_not_end_the_grace_period(deployment, node):
    erase(deployment.cluster, SUBJECT)
    set_clock(node, 8 * DAY_S)
    wait_rounds(node)
    confirm(node, 8 * DAY_S)
    wait_rounds(node)
    cancel_erasure(deployment.cluster, SUBJECT)
    assert records(node) == ALL_RECORDS


def test_a_restored_cluster_hides_the_subject_and_restarts_the_grace_period(deployment, node):
    cluster, early = deployment.cluster, deployment.revision()
    erase(cluster, SUBJECT)
    erase(cluster, "person/2/")
    assert restore_new_cluster(deployment, "--at", str(early)).returncode == 0
    set_clock(node, 30 * DAY_S)  # long after the due date, and a new data directory trusts its clock
    deployment.start()
    earliest_ms = (time.time() + 36 * DAY_S) * 1000
    wait_for(lambda: [one.due_ms > earliest_ms for one in status(node).hidden] == [True, True], "new due dates")
    assert records(node) == {}
    cancel_erasure(cluster, "person/2/")
    assert records(node) == OTHERS
    record_wipes(cluster)
    assert "complete." in as_client(cluster, "root", "pending confirm --yes").stdout
    assert records(node) == OTHERS


def test_values_older_than_their_pattern_are_removed_and_their_backups_named(deployment):
    cluster, node = deployment.cluster, deployment.nodes[0]
    cluster.nodes = [node]
    node.backup["retention"] = {"last": 1, "daily": 0, "monthly": 0, "yearly": 0, "incremental_days": 0}
    node.subjects = ["staff/*/"]  # the first erasure of a cluster truncates the log for another reason
    node.write_config()
    cluster.start()
    erase(cluster, "staff/1/", "--wait", "0")
    wait_for(lambda: status(node).holders[0].destroyed == 1, "the first erasure")
    put(node, b"person/1/old", b"legacy value")
    old = put(node, b"person/1/old", b"legacy value, too")
    cluster.strongroom("backup", "create")
    assert node.stop() == 0
    needles = {"value": b"legacy value"}
    assert Investigator(deployment.key).read_node(node).finds(needles)
    start_with_subjects(cluster)
    assert not status(node).readable_backups and records(node, revision=old)

    result = erase(cluster, SUBJECT)
    assert result["complete"] and result["compacted"]
    assert "compacted" in rejection(node, messages.RangeRequest(key=b"person/1/old", revision=old))
    full = [one for one in result["readable_backups"] if one["type"] == "full"]
    assert full and all(one["target"] == "far" and one["expires_ms"] > time.time() * 1000 for one in full)
    assert Report(cluster).results("erasure", "The last backup with such values expires by 2") == ["not met"]
    assert "MAY HOLD READABLE VALUES" in cluster.strongroom("erase", "status").stdout
    assert "MAY HOLD READABLE VALUES" in cluster.strongroom("erase", "status", SUBJECT).stdout
    assert node.stop() == 0
    assert not Investigator(deployment.key).read_node(node).finds(needles)

    node.data_dir.rename(node.dir / "original")
    section = node.backup
    assert deployment.restore("--rehearsal", "--at", str(old)).returncode == 0
    assert "compacted" in rejection(deployment.start(), messages.RangeRequest(key=b"person/1/old", revision=old))
    node.kill()
    shutil.rmtree(node.data_dir)
    (node.dir / "original").rename(node.data_dir)
    deployment.start(section)

    def have_expired():
        put(node, b"ward/1", b"v")
        cluster.strongroom("backup", "create")
        return not status(node).readable_backups

    wait_for(have_expired, "the old backups to expire")
    Report(cluster).expect_no("erasure", "recovery key")
    wait_for(lambda: not list(deployment.target.glob(f"*/full/*-{old}.sra")), "their removal")
    assert not Investigator(deployment.key).read_target(deployment.target).finds(needles)


def test_values_that_were_put_again_and_compacted_leave_the_log_too(deployment):
    cluster, node = deployment.cluster, deployment.nodes[0]
    cluster.nodes = [node]
    node.subjects = ["staff/*/"]  # the first erasure of a cluster truncates the log for another reason
    node.write_config()
    cluster.start()
    erase(cluster, "staff/1/", "--wait", "0")
    wait_for(lambda: status(node).holders[0].destroyed == 1, "the first erasure")
    put(node, b"person/1/old", b"legacy value")
    assert node.stop() == 0
    start_with_subjects(cluster)
    cluster.etcdctl("compact", str(put(node, b"person/1/old", b"encrypted by subject")))
    cluster.strongroom("backup", "create")

    result = erase(cluster, SUBJECT)
    assert result["complete"] and not result["compacted"]
    assert node.stop() == 0
    assert not Investigator(deployment.key).read_node(node).finds({"value": b"legacy value"})


def test_a_restore_to_before_the_pattern_keeps_track_of_older_values(deployment):
    cluster, node = deployment.cluster, deployment.nodes[0]
    cluster.nodes = [node]
    node.write_config()
    cluster.start()
    old = put(node, b"person/1/old", b"legacy value")
    cluster.strongroom("backup", "create")
    for _ in range(3):
        put(node, b"ward/1", b"v")
    assert node.stop() == 0
    start_with_subjects(cluster)
    cluster.strongroom("backup", "create")
    wait_for(lambda: list(deployment.target.glob("subjects/*/*.srk")), "the upload of the keys")

    assert restore_new_cluster(deployment, "--at", str(old)).returncode == 0
    put(deployment.start(), b"person/1/old", b"encrypted by subject")
    cluster.strongroom("erase", SUBJECT, "--reason", "article 17", "--yes", "--wait", "0")
    assert "compacted" in rejection(node, messages.RangeRequest(key=b"person/1/old", revision=old))
    assert Report(cluster).results("erasure", "This report cannot inspect them") == ["not verifiable"]
