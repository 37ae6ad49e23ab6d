# SPDX-License-Identifier: Apache-2.0
"""Tests retained history, legal holds, purges, and `erase due` through the command, also after restores."""

import contextlib
import json
import shutil

import pytest

from harness import messages
from harness.admin import metric
from harness.audit import cluster as audited
from harness.audit.report import Report
from harness.backup.restore import time_between_writes
from harness.backup.takeover import KEYLESS, STALE_KEYS, accept_losses
from harness.backup.witnesses import unwitnessed
from harness.cluster import EXIT_PENDING, wait_for
from harness.erasure.cluster import (
    RETURNS_LEVEL,
    deployment as deployment,
    erase,
    put,
    records,
    rejection,
    restore_new_cluster,
    send,
    start_with_subjects,
)
from harness.faults.clock import DAY_S, confirm, wait_rounds
from harness.faults.inject import give_clocks, set_clock

SUBJECT, KEY = "person/1/", "person/1/plan"
RETENTION = {"storage.retention": [{"keys": "person/*/", "period": "8y"}]}


def start(deployment, is_audited=True):
    """Starts one node with backups, two administrators, and the default grace period."""
    cluster, node = deployment.cluster, deployment.nodes[0]
    cluster.nodes = [node]
    node.grace_period_ms, node.administrators = None, ["root", "app"]
    node.cluster_config = lambda plain=node.cluster_config: {**plain(), "consistency_check_interval": "1s"}
    if is_audited:
        audited.configure([node])
    cluster.pki.client("root")
    give_clocks(cluster)
    start_with_subjects(cluster)
    return cluster, node


def run(cluster, *words):
    done = cluster.strongroom(*words, "--json", check=False)
    assert done.returncode in (0, 3), done.stderr
    return [json.loads(line) for line in done.stdout.splitlines()] if done.returncode == 0 else []


def values(cluster, key=KEY):
    return [one.get("value") for one in run(cluster, "history", key, "--values")]


def compact(node):
    revision = put(node, b"lock", b"")
    send(node, messages.CompactionRequest(revision=revision))
    wait_for(lambda: metric(node, "compaction_progress_revision") >= revision, "the compaction")


def restore(deployment, *options):
    done = restore_new_cluster(deployment, *options)
    assert done.returncode == 0, done.stderr
    compact(deployment.start())


def request_and_confirm(cluster, *words):
    action = run(cluster, *words, "--reason", "case 17")[0]["pending_id"]
    assert words[-1] in cluster.strongroom("pending", "list").stdout
    cluster.strongroom("pending", "confirm", str(action), client="root")


def test_retained_versions_survive_compactions_and_restores(deployment, tmp_path):
    cluster, node = start(deployment)
    cluster.apply_policy(RETENTION)
    (tmp_path / "letter").write_text("dear colleague")
    cluster.strongroom("blob", "put", SUBJECT + "letter", "--file", tmp_path / "letter")
    first = put(node, KEY.encode(), b"bed rest")
    then = time_between_writes()
    cluster.strongroom("del", SUBJECT + "letter")
    put(node, KEY.encode(), b"walk")
    compact(node)
    cluster.strongroom("backup", "create")
    put(node, KEY.encode(), b"run")
    cluster.strongroom("del", KEY)
    listed = run(cluster, "history", KEY, "--values")
    assert [(one.get("value"), one["author"]) for one in listed] == [
        (value, "app") for value in (None, "run", "walk", "bed rest")
    ]
    compact(node)

    def check():
        assert run(cluster, "history", KEY, "--values") == listed and len(values(cluster, "lock")) == 1
        assert cluster.strongroom("get", KEY, "--at", then).stdout == "bed rest"
        assert f"{KEY}\tbed rest" in cluster.strongroom("list", SUBJECT, "--at", then).stdout
        exported = cluster.strongroom("export", "--subject", SUBJECT, "--no-audit").stdout
        assert "bed rest" in exported and "dear colleague" in exported
        assert "compacted" in cluster.strongroom("get", "lock", "--at", then, check=False).stderr
        assert "compacted" in rejection(node, messages.RangeRequest(key=KEY.encode(), revision=first))
        assert "compacted" in cluster.etcdctl("watch", KEY, "--rev", str(first), check=False).stderr

    check()
    cluster.etcdctl("snapshot", "save", tmp_path / "etcd.db")
    assert b"bed rest" not in (tmp_path / "etcd.db").read_bytes()
    before = deployment.revision()
    cluster.apply_policy({"storage.retention": None})
    put(node, b"lock", b"")
    deployment.wait_backed_up()
    restore(deployment, "--at", str(before))
    check()
    request_and_confirm(cluster, "purge", KEY)
    assert values(cluster) == []


@pytest.mark.parametrize("options", [(), ("--new-policy",)])
def test_a_restore_to_an_earlier_point_keeps_holds_and_erasures(deployment, options):
    cluster, node = start(deployment, is_audited=False)
    cluster.apply_policy({"storage.retention": [{"keys": "person/2/", "period": "8y"}]})
    for value in b"rest", b"walk":
        put(node, KEY.encode(), value)
        before = put(node, b"person/2/plan", value)
    erase(cluster, "person/2/", code=EXIT_PENDING)
    cluster.strongroom("pending", "confirm", "person/2/", "--yes", "--reason", "checked", client="root")
    compact(node)
    deployment.wait_backed_up()
    run(cluster, "hold", "place", SUBJECT, "--case", "claim", "--reason", "case 17")
    assert values(cluster) == ["walk"]
    deployment.wait_backed_up()
    restore(deployment, "--at", str(before), *options)
    assert values(cluster) == ["walk", "rest"]
    assert "legal hold" in rejection(node, messages.EraseRequest(subject=SUBJECT.encode(), reason="x"))
    assert "not found" in cluster.strongroom("purge", "person/2/plan", "--reason", "x", check=False).stderr


def test_a_hold_stops_an_erasure_and_is_audited_and_reported(deployment):
    cluster, node = start(deployment)
    put(node, KEY.encode(), b"rest")
    erase(cluster, SUBJECT)
    run(cluster, "hold", "place", SUBJECT, "--case", "claim", "--reason", "case 17")
    assert records(node) == {KEY.encode(): b"rest"}
    assert (
        "legal hold"
        in cluster.strongroom(
            "pending", "confirm", SUBJECT, "--yes", "--reason", "x", client="root", check=False
        ).stderr
    )
    assert [(row["subject"], row["reason"]) for row in Report(cluster)["Legal holds"]] == [(SUBJECT, "case 17")]
    request_and_confirm(cluster, "hold", "release", SUBJECT, "--case", "claim")
    assert [entry["operation"] for entry in audited.search(cluster, "--key", KEY) if "case 17" in str(entry)] == [
        "erasure.suspend",
        "policy.hold",
        "policy.release_hold",
        "pending.confirm",
    ]

    subjects = [f"person/{i}/" for i in range(260)]  # two pages
    with node.channel() as channel:
        hold = channel.unary_unary("/strongroom.v1.Policy/Hold", messages.HoldRequest.SerializeToString)
        for subject in subjects:
            hold(messages.HoldRequest(subject=subject.encode(), case_name="inquiry", reason="order", allow_empty=True))
    assert [one["subject"] for one in run(cluster, "hold", "list")] == sorted(subjects)


def test_time_only_makes_subjects_due(deployment):
    cluster, node = start(deployment, is_audited=False)
    cluster.apply_policy({"storage.retention": [{"keys": "person/*/", "period": "1d"}]})
    for number in 1, 1, 2, 3:
        put(node, b"person/%d/plan" % number, b"rest")
    run(cluster, "hold", "place", "person/2/", "--case", "claim", "--reason", "case 17")
    set_clock(node, 8 * DAY_S)
    wait_rounds(node)
    assert run(cluster, "erase", "due") == []
    confirm(node, 8 * DAY_S)
    wait_for(lambda: run(cluster, "erase", "due"), "the confirmed time")
    put(node, b"person/3/notes", b"seen")
    compact(node)
    due = run(cluster, "erase", "due")
    assert [one["subject"] for one in due] == [SUBJECT] and values(cluster) == ["rest", "rest"]
    assert run(cluster, "erase", "due", "--all", "--reason", "schedule", "--yes", "--wait", "0")[-1]["subjects"] == 1
    assert run(cluster, "erase", "due") == values(cluster) == []

    cluster.strongroom("pending", "cancel", SUBJECT, "--reason", "too early")
    assert run(cluster, "erase", "due") == due
    erase(cluster, SUBJECT, "--wait", "0")
    run(cluster, "hold", "place", SUBJECT, "--case", "claim", "--reason", "case 18")
    request_and_confirm(cluster, "hold", "release", SUBJECT, "--case", "claim")
    compact(node)
    assert run(cluster, "erase", "due") == due
    send(node, messages.PutRequest(key=KEY.encode(), ignore_value=True))
    assert run(cluster, "erase", "due") == []


@contextlib.contextmanager
def one_incremental_backup(deployment):
    deployment.wait_backed_up()
    away = deployment.target.rename(deployment.path / "away")
    yield
    assert deployment.nodes[0].stop() == 0  # a backup ends at the last flush
    away.rename(deployment.target)
    deployment.nodes[0].start()
    deployment.wait_backed_up()


def test_a_restore_to_an_earlier_point_has_the_latest_holds_and_no_canceled_purge(deployment):
    cluster, node = start(deployment)
    put(node, KEY.encode(), b"misfiled")
    put(node, KEY.encode(), b"rest")
    purge = run(cluster, "purge", KEY, "--reason", "mistake")[0]["pending_id"]
    run(cluster, "hold", "place", "person/2/", "--allow-empty", "--case", "claim", "--reason", "case 16")
    deployment.wait_backed_up()
    point = put(node, b"lock", b"")
    put(node, b"lock", b"")
    cluster.strongroom("pending", "cancel", str(purge))
    request_and_confirm(cluster, "hold", "release", "person/2/", "--case", "claim")
    run(cluster, "hold", "place", "person/3/", "--allow-empty", "--case", "claim", "--reason", "case 18")
    put(node, b"lock", b"")
    deployment.wait_backed_up()
    deployment.policy_options = []
    restore(deployment, "--at", str(point))
    assert ([one["subject"] for one in run(cluster, "hold", "list")], run(cluster, "pending", "list")) == (
        ["person/3/"],
        [],
    )


@pytest.mark.parametrize("compacts_again", [False, True])
def test_a_restore_within_a_backup_retains_no_blob_without_its_chunks(deployment, tmp_path, compacts_again):
    cluster, node = start(deployment)
    (tmp_path / "letter").write_text("dear colleague")
    cluster.strongroom("blob", "put", KEY, "--file", tmp_path / "letter")
    replaced = put(node, KEY.encode(), b"walk")
    with one_incremental_backup(deployment):
        send(node, messages.CompactionRequest(revision=replaced))
        wait_for(lambda: deployment.revision() > replaced, "the deletion of the chunks")
        point = put(node, b"lock", b"")
        if compacts_again:
            send(node, messages.CompactionRequest(revision=point))
        unwitnessed(cluster, f"hold place {SUBJECT} --case claim --reason case")
    restore(deployment, "--at", str(point))
    assert "walk" in cluster.strongroom("export", "--subject", SUBJECT, "--no-audit").stdout


@pytest.mark.parametrize("is_held", [False, True])
def test_a_time_before_the_first_retained_write_can_be_read(deployment, is_held):
    cluster, node = start(deployment)
    put(node, KEY.encode(), b"rest")
    compact(node)
    if is_held:
        run(cluster, "hold", "place", SUBJECT, "--case", "claim", "--reason", "case 17")
    else:
        cluster.apply_policy(RETENTION)
    then = time_between_writes()
    put(node, KEY.encode(), b"walk")
    compact(node)
    assert cluster.strongroom("get", KEY, "--at", then).stdout == "rest"


def test_a_restore_removes_the_erased_version_that_a_purge_had_left(deployment):
    cluster, node = start(deployment)
    put(node, b"old/1/plan", b"misfiled")
    put(node, b"old/1/plan", b"older than its subject's key")
    cluster.apply_policy(
        {"erasure.subjects": ["person/*/", "old/*/"], "storage.retention": [{"keys": "old/*/", "period": "8y"}]}
    )
    request_and_confirm(cluster, "purge", "old/1/plan")
    cluster.strongroom("del", "old/1/plan")
    point = deployment.wait_backed_up()
    erase(cluster, "old/1/", code=EXIT_PENDING)
    cluster.strongroom(
        "pending", "confirm", "old/1/", "--yes", "--reason", "checked", "--wait", "0", client="root", check=False
    )
    put(node, b"lock", b"")
    deployment.wait_backed_up()
    deployment.policy_options = []
    restore(deployment, "--at", str(point))
    assert values(cluster, "old/1/plan") == []


def test_a_restore_keeps_the_history_that_follows_an_erased_version(deployment):
    deployment.nodes[0].max_feature_level = RETURNS_LEVEL
    cluster, node = start(deployment)
    deployment.policy_options = []
    put(node, KEY.encode(), b"erased")
    put(node, KEY.encode(), b"erased too")
    point = deployment.wait_backed_up()
    erase(cluster, SUBJECT)
    cluster.strongroom("pending", "confirm", SUBJECT, "--yes", "--reason", "checked", client="root")
    assert restore_new_cluster(deployment, "--at", str(point)).returncode == 0
    deployment.start(node.backup)
    for value in b"rest", b"walk":
        put(node, KEY.encode(), value)
    run(cluster, "hold", "place", SUBJECT, "--case", "claim", "--reason", "case 17")
    deployment.wait_backed_up()
    restore(deployment)
    assert values(cluster) == ["walk", "rest"]


def test_a_restore_drops_retained_versions_without_a_key_only_with_consent(deployment, tmp_path):
    cluster, node = start(deployment)
    put(node, b"person/2/plan", b"rest")
    deployment.wait_backed_up()
    assert node.stop() == 0
    shutil.copytree(deployment.target, tmp_path / "stale")
    cluster.start()
    erase(cluster, "person/2/")
    cluster.strongroom("pending", "confirm", "person/2/", "--yes", "--reason", "checked", client="root")
    put(node, KEY.encode(), b"evidence")
    cluster.strongroom("del", KEY)
    run(cluster, "hold", "place", SUBJECT, "--case", "claim", "--reason", "case 17")
    deployment.wait_backed_up()
    node.kill()
    shutil.rmtree(deployment.target / "subjects")
    shutil.copytree(tmp_path / "stale/subjects", deployment.target / "subjects")
    assert "1 whose keys are lost" in accept_losses(restore_new_cluster(deployment), STALE_KEYS, KEYLESS).stdout
