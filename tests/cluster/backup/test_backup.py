# SPDX-License-Identifier: Apache-2.0
"""Tests automatic backups to a directory: the schedule, retention, status, and recovery from failures."""

import json
import os
import shutil
import subprocess
import time

from harness import search
from harness.audit.report import Report
from harness.backup.local import DAY_MS, backup_cluster as backup_cluster
from harness.backup.takeover import wait_announced
from harness.cluster import STRONGROOM, wait_for
from harness.process import preload

SLOT_MS = DAY_MS // 5  # the default interval between full backups


def shift_clocks(backup_cluster, shift_ms):
    path = backup_cluster.cluster.dir / "clock"
    path.touch()
    with open(path, "r+b") as file:  # in place, because running nodes have it mapped
        file.write((shift_ms * 1000000).to_bytes(8, "little", signed=True))
    for node in backup_cluster.cluster.nodes:
        node.environment = {**preload("clock_shift"), "STRONGROOM_CLOCK_SHIFT": str(path)}


def kill_the_uploader(backups, made):
    """Kills the node that claims the next full backup, of which `made` exist. Returns the backup's sequence number, or
    None if it completed before the kill."""
    ids = {backups.member(node): node for node in backups.cluster.nodes}
    claim = wait_for(
        lambda: ((status := backups.status()["full"]).get("claimed_by") or len(backups.list()) > made) and status,
        "a node to claim the backup",
    )
    if not claim.get("claimed_by"):
        return None
    node, sequence = ids[claim["claimed_by"]], claim["claimed_sequence"]
    before = {one["sequence"] for one in backups.list()}
    node.kill()
    found = backups.wait_full_backups(len(before) + (sequence not in before))
    node.start()
    backups.cluster.wait_ready()
    if any(one["sequence"] == sequence for one in found):
        return None
    assert ids[found[-1]["member"]] is not node  # another node made it
    assert found[-1]["sequence"] > sequence
    return sequence


def test_each_slot_gets_one_backup_although_uploaders_are_killed(backup_cluster):
    """Advances the wall clocks through at least five slots of the default schedule."""
    # Each backup takes a second or two, which leaves time to kill its node.
    backups = backup_cluster(target={"bytes_per_second": 400000})
    cluster = backups.cluster
    start_ms = (SLOT_MS // 2 - int(time.time() * 1000)) % SLOT_MS  # the middle of a slot
    shift_clocks(backups, start_ms)
    cluster.start()
    for i in range(12):
        cluster.put(f"record-{i}", os.urandom(60000).hex())
    backups.wait_full_backups(1)
    killed, slots = [], 0
    while len(killed) < 3 or slots < 5:
        slots += 1
        made = len(backups.list())
        shift_clocks(backups, start_ms + slots * SLOT_MS)
        if len(killed) < 3:
            sequence = kill_the_uploader(backups, made)
            killed += [sequence] if sequence is not None else []
        found = backups.wait_full_backups(made + 1)
        assert len(found) == made + 1  # one for each slot
    assert len({one["started_ms"] // SLOT_MS for one in found}) == slots + 1
    assert len({one["sequence"] for one in found}) == len(found)
    assert [one["revision"] for one in found] == sorted(one["revision"] for one in found)
    listed = {one["sequence"] for one in found}
    assert not listed & set(killed)
    wait_for(
        lambda: {int(name.split("-")[0]) for name in backups.objects("full")[0]} == listed,
        "the interrupted uploads to be removed",
    )


def test_one_backup_replaces_the_missed_ones(backup_cluster):
    backups = backup_cluster(full_interval="1d")
    cluster = backups.cluster
    shift_clocks(backups, 0)
    cluster.start()
    first = backups.wait_full_backups(1)
    for node in cluster.nodes:
        node.kill()
    shift_clocks(backups, 3 * DAY_MS)  # the cluster was down for three days
    for node in cluster.nodes:
        node.start()
    cluster.wait_ready()
    found = backups.wait_full_backups(2)
    assert found[-1]["started_ms"] - first[0]["started_ms"] > 2 * DAY_MS
    assert len(backups.list()) == 2  # one backup replaces all three


def test_incremental_backups_are_made_and_reported(backup_cluster):
    backups = backup_cluster(full_interval="1d")
    cluster = backups.cluster
    cluster.start()
    backups.wait_full_backups(1)
    for i in range(50):
        cluster.put(f"planted-name-{i}", "planted-value")
    revision = cluster.revision()

    def is_backed_up():
        status = backups.status(cluster.nodes[0])
        return status["incremental"].get("revision") == revision and status["lag_revisions"] == 0

    wait_for(is_backed_up, "all changes to be backed up")
    complete, unfinished = backups.objects("incremental")
    assert complete and not unfinished
    assert not search.in_directory(backups.target, {"value": b"planted", "key": b"first"})
    for node in cluster.nodes:

        def target_status(node=node):
            return json.loads(backups.page(node, "status"))["backup"]["targets"][0]

        assert target_status()["name"] == "far" and target_status()["count"] == 1
        wait_for(lambda: target_status()["untested"] == 0, "a restore test")
        metrics = backups.page(node, "metrics")
        assert 'strongroom_backup_full_untested{target="far",type="full"} 0\n' in metrics
        assert 'strongroom_backup_lag_seconds{target="far",type="incremental"} ' in metrics
        assert 'strongroom_backup_failures_total{target="far",type="full",reason="network"} 0' in metrics
    status = cluster.strongroom("backup", "status").stdout
    assert "signed by: SHA256:" in status and "lag: 0 revisions, 0.0 s" in status


def test_backup_create_works_through_any_node(backup_cluster):
    backups = backup_cluster(full_interval="1d")
    cluster = backups.cluster
    cluster.start()
    backups.wait_full_backups(1)
    for node in cluster.nodes:  # any node accepts the request, including the leader
        made = len(backups.list())
        # Each node responds from its own catalog, which may lag.
        wait_for(lambda: len(backups.command("list", nodes=[node])) == made, f"{node.name} to list the earlier backups")
        output = cluster.strongroom("backup", "create", nodes=[node]).stdout
        found = backups.wait_full_backups(made + 1)
        assert len(found) == made + 1
        assert output == f"far: full backup {found[-1]['sequence']}, revision {found[-1]['revision']}\n"
    assert "B  " in cluster.strongroom("backup", "list").stdout
    assert backups.command("create", "--no-wait") == {"done": "requested", "target": "far"}


def test_a_target_failure_is_reported_and_the_backup_is_retried(backup_cluster):
    backups = backup_cluster(full_interval="1d")
    cluster = backups.cluster
    away = backups.target.with_name("away")
    cluster.start()
    backups.wait_full_backups(1)
    backups.target.rename(away)
    result = cluster.strongroom("backup", "create", "--wait-timeout", "1", check=False)
    assert result.returncode == 1
    failure = wait_for(lambda: backups.status()["full"].get("failure"), "the failure to be reported")
    assert str(backups.target) in failure
    assert "warning: far: " in cluster.strongroom("backup", "create", "--wait-timeout", "1", check=False).stderr
    away.rename(backups.target)
    backups.wait_full_backups(2)
    assert backups.status()["full"]["failure"] == ""


def test_retention_prunes_old_backups(backup_cluster):
    """Restore tests are disabled, because the last tested backup is also retained while they lag."""
    backups = backup_cluster(
        full_interval="1d",
        restore_test={"enabled": False},
        retention={"last": 2, "daily": 0, "monthly": 0, "yearly": 0, "incremental_days": 0},
    )
    cluster = backups.cluster
    cluster.start()
    backups.wait_full_backups(1)
    for _ in range(3):
        assert backups.command("create")["target"] == "far"
    wait_for(lambda: len(backups.list()) == 2, "two full backups to remain")
    listed = [one["sequence"] for one in backups.list()]

    def are_gone():
        complete, unfinished = backups.objects("full")
        return [int(name.split("-")[0]) for name in complete] == listed and not unfinished

    wait_for(are_gone, "the others to be gone from the target")


def test_an_unconfigured_target_can_be_removed_from_the_catalog(backup_cluster):
    backups = backup_cluster(full_interval="1d")
    cluster = backups.cluster

    def remove_target(target):
        return cluster.strongroom("backup", "remove-target", target, "--json", check=False)

    cluster.start()
    backups.wait_full_backups(1)
    assert "not found in the backup catalog" in remove_target("near").stderr
    assert "far is still in the policy" in remove_target("far").stderr
    for node in cluster.nodes:
        assert node.stop() == 0
    backups.section["targets"][0]["name"] = "new"
    backups.configure()
    cluster.start()
    wait_for(lambda: {one["target"] for one in backups.list()} == {"far", "new"}, "backups at both targets")
    output = wait_for(lambda: remove_target("far").stdout, "far to be removed")
    assert json.loads(output) == {"done": "removed", "name": "far"}
    assert {one["target"] for one in backups.list()} == {"new"}
    assert len(backups.objects("full")[0]) == 2  # the stored backups are not deleted


def wait_metric(backups, line):
    wait_for(
        lambda: any(f"strongroom_backup_{line}\n" in backups.page(node, "metrics") for node in backups.cluster.nodes),
        line,
    )


def stored_files(backups):
    return {path: path.read_bytes() for path in backups.target.rglob("*.sr?")}


def test_a_recreated_cluster_preserves_the_backups_of_the_lost_one(backup_cluster):
    """All nodes are lost and provisioned again from the same configuration, so the new cluster has another ID.
    Backups signed by another key are also planted under that ID."""
    backups = backup_cluster(
        full_interval="1d", retention={"last": 1, "daily": 0, "monthly": 0, "yearly": 0, "incremental_days": 0}
    )
    cluster = backups.cluster
    cluster.start()
    backups.wait_full_backups(1)
    cluster.put("key", "value")
    cluster.strongroom("backup", "create")
    wait_announced(backups.target, cluster.nodes[0].stored_cluster_id())
    for node in cluster.nodes:
        node.kill()
    (lost,) = {path.relative_to(backups.target).parts[0] for path in stored_files(backups)}
    for node in cluster.nodes:
        shutil.rmtree(node.data_dir)
    shutil.rmtree(backups.target / "heartbeats")
    cluster.bootstrap()
    shutil.copytree(backups.target / lost, backups.target / cluster.nodes[0].stored_cluster_id())
    before = stored_files(backups)
    cluster.start()
    backups.wait_full_backups(1)
    for _ in range(3):
        cluster.strongroom("backup", "create")
    # Reads only the old files, because the new cluster may be pruning its own.
    assert all(path.read_bytes() == data for path, data in before.items())
    status = backups.status()
    assert status["prefix_conflict"]
    wait_metric(backups, 'prefix_conflict{target="far",type="full"} 1')
    assert any("using a separate prefix" in node.log() for node in cluster.nodes)
    assert "backups signed by another key" in cluster.strongroom("backup", "status").stdout
    for prefix in lost, status["prefix_id"]:
        subprocess.run(
            [STRONGROOM, "backup", "verify", "--from", f"file://{backups.target}", "--cluster", prefix],
            check=True,
            capture_output=True,
        )


def test_a_deleted_full_backup_is_reported_and_replaced(backup_cluster):
    backups = backup_cluster(full_interval="1d")
    backups.cluster.start()
    backups.wait_full_backups(1)
    for path in backups.target.rglob("*.sr?"):
        path.unlink()
    found = backups.wait_full_backups(2)
    assert found[0]["missing_ms"] > 0 and found[-1]["missing_ms"] == 0
    assert "MISSING: 1 of them" in backups.cluster.strongroom("backup", "status").stdout
    wait_metric(backups, 'full_missing{target="far",type="full"} 1')


def test_a_deleted_incremental_backup_is_reported(backup_cluster):
    backups = backup_cluster(full_interval="1d")
    backups.cluster.start()
    backups.wait_full_backups(1)
    backups.cluster.put("key", "value")
    revision = backups.cluster.revision()
    # An earlier incremental backup may have only the initial policy, and no write.
    wait_for(lambda: backups.status()["incremental"].get("revision") == revision, "an incremental backup of the write")
    for path in list(backups.target.glob("*/incremental/*.srm")):
        path.unlink()
    backups.wait_full_backups(2)
    wait_metric(backups, 'missing_detected_total{target="far",type="incremental"} 1')
    Report(backups.cluster).expect("restores", "not met", "The target far has lost incremental backups")
    Report(backups.cluster, "--since", "2201-01-01").expect_no("restores", "has lost")


def test_a_target_in_another_region_is_rejected(backup_cluster):
    backups = backup_cluster(full_interval="1d", allowed_regions=["here"])
    result = backups.cluster.nodes[0].run_once()
    assert result.returncode == 2
    assert 'backup.targets[0].region: "elsewhere" is not in backup.allowed_regions' in result.stderr
