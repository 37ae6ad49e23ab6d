# SPDX-License-Identifier: Apache-2.0
"""What a cluster ships to a directory, by itself: on a schedule, whoever is killed meanwhile."""

import json
import os
import shutil
import subprocess
import time

from harness.backup.local import backup_cluster  # noqa: F401
from harness.backup.local import DAY_MS
from harness.cluster import STRONGROOM, wait_for
from harness.faults.inject import CLOCK_SHIFT

SLOT_MS = DAY_MS // 5  # by default


def shift_clocks(backup_cluster, shift_ms):
    path = backup_cluster.cluster.dir / "clock"
    path.touch()
    with open(path, "r+b") as file:  # nodes that run have it before their eyes
        file.write((shift_ms * 1000000).to_bytes(8, "little", signed=True))
    for node in backup_cluster.cluster.nodes:
        node.environment = {"LD_PRELOAD": str(CLOCK_SHIFT), "STRONGROOM_CLOCK_SHIFT": str(path)}


def kill_the_shipper(there):
    """As soon as somebody ships; the sequence that it had, or None if it was done by then."""
    ids = {there.member(node): node for node in there.cluster.nodes}
    claim = wait_for(lambda: (status := there.status()["full"]).get("claimed_by") and status,
                     "somebody to ship", timeout=120)
    node, sequence = ids[claim["claimed_by"]], claim["claimed_sequence"]
    before = {one["sequence"] for one in there.list()}
    node.kill()
    found = there.wait_snapshots(len(before) + (sequence not in before))
    node.start()
    there.cluster.wait_ready()
    if any(one["sequence"] == sequence for one in found):
        return None
    assert ids[found[-1]["member"]] is not node  # somebody else made it
    assert found[-1]["sequence"] > sequence
    return sequence


def test_a_day_and_the_shipper_killed_during_three(backup_cluster):
    """Five a day, as they are by default; the wall clocks go from one to the next."""
    # A second or two each, so that there is a time to be killed in.
    there = backup_cluster(target={"bytes_per_second": 400000})
    cluster = there.cluster
    start_ms = (SLOT_MS // 2 - int(time.time() * 1000)) % SLOT_MS  # far from the next one
    shift_clocks(there, start_ms)
    cluster.start()
    for i in range(12):
        cluster.put(f"record-{i}", os.urandom(60000).hex())
    there.wait_snapshots(1)
    killed, slots = [], 0
    while len(killed) < 3 or slots < 5:
        slots += 1
        made = len(there.list())
        shift_clocks(there, start_ms + slots * SLOT_MS)
        if len(killed) < 3:
            sequence = kill_the_shipper(there)
            killed += [sequence] if sequence is not None else []
        found = there.wait_snapshots(made + 1)
        assert len(found) == made + 1  # one for each slot
    assert len({one["started_ms"] // SLOT_MS for one in found}) == slots + 1
    assert len({one["sequence"] for one in found}) == len(found)
    assert [one["revision"] for one in found] == sorted(one["revision"] for one in found)
    listed = {one["sequence"] for one in found}
    assert not listed & set(killed)
    wait_for(lambda: {int(name.split("-")[0]) for name in there.objects("full")[0]} == listed,
             "what the killed ones left to be gone")


def test_missed_ones_are_made_up(backup_cluster):
    there = backup_cluster(full_interval="1d")
    cluster = there.cluster
    shift_clocks(there, 0)
    cluster.start()
    first = there.wait_snapshots(1)
    for node in cluster.nodes:
        node.kill()
    shift_clocks(there, 3 * DAY_MS)  # nobody was there for three days
    for node in cluster.nodes:
        node.start()
    cluster.wait_ready()
    found = there.wait_snapshots(2)
    assert found[-1]["started_ms"] - first[0]["started_ms"] > 2 * DAY_MS
    assert len(there.list()) == 2  # one makes up for all three


def test_changes_follow_and_are_told_of(backup_cluster):
    there = backup_cluster(full_interval="1d")
    cluster = there.cluster
    cluster.start()
    there.wait_snapshots(1)
    for i in range(50):
        cluster.put(f"planted-name-{i}", "planted-value")
    revision = cluster.revision()

    def is_there():
        status = there.status(cluster.nodes[0])
        return status["incremental"].get("revision") == revision and status["lag_revisions"] == 0

    wait_for(is_there, "all changes to be shipped")
    whole, unfinished = there.objects("incremental")
    assert whole and not unfinished
    for path in there.target.rglob("*"):
        if path.is_file():
            data = path.read_bytes()
            assert b"planted" not in data and b"first" not in data
    for node in cluster.nodes:
        def told(node=node):
            return json.loads(there.page(node, "status"))["backup"]["targets"][0]

        assert told()["name"] == "far" and told()["count"] == 1
        wait_for(lambda: told()["untested"] == 0, "a drill to restore it")
        metrics = there.page(node, "metrics")
        assert 'strongroom_backup_full_stored{target="far",type="full"} 1\n' in metrics
        assert 'strongroom_backup_lag_revisions{target="far",type="incremental"} ' in metrics
        assert 'strongroom_backup_failures_total{target="far",type="full",reason="network"} 0' \
            in metrics
    status = cluster.strongroom("backup", "status").stdout
    assert "signed by: SHA256:" in status and "lag: 0 revisions, 0.0 s" in status


def test_now(backup_cluster):
    there = backup_cluster(full_interval="1d")
    cluster = there.cluster
    cluster.start()
    there.wait_snapshots(1)
    for node in cluster.nodes:  # whoever is asked, the leader too
        made = len(there.list())
        said = cluster.strongroom("backup", "create", "--wait-timeout", "120", nodes=[node]).stdout
        found = there.list()
        assert len(found) == made + 1
        assert said == f"far: full backup {found[-1]['sequence']}, " \
                       f"revision {found[-1]['revision']}\n"
    assert "B  " in cluster.strongroom("backup", "list").stdout
    assert there.command("create", "--no-wait") == {"done": "requested", "target": "far"}


def test_a_target_that_fails_is_told_of_and_made_up_for(backup_cluster):
    there = backup_cluster(full_interval="1d")
    cluster = there.cluster
    away = there.target.with_name("away")
    cluster.start()
    there.wait_snapshots(1)
    there.target.rename(away)
    asked = cluster.strongroom("backup", "create", "--wait-timeout", "1", check=False)
    assert asked.returncode == 1
    failure = wait_for(lambda: there.status()["full"].get("failure"), "the failure to be told")
    assert str(there.target) in failure
    assert "warning: far: " in cluster.strongroom("backup", "create", "--wait-timeout", "1", check=False).stderr
    away.rename(there.target)
    there.wait_snapshots(2)
    assert there.status()["full"]["failure"] == ""


def test_what_need_not_be_kept_goes(backup_cluster):
    """Without restore tests: where they lag, the last snapshot that they restored stays, too."""
    there = backup_cluster(full_interval="1d", restore_test={"enabled": False},
                     retention={"last": 2, "daily": 0, "monthly": 0, "yearly": 0, "incremental_days": 0})
    cluster = there.cluster
    cluster.start()
    there.wait_snapshots(1)
    for _ in range(3):
        assert there.command("create")["target"] == "far"
    wait_for(lambda: len(there.list()) == 2, "two snapshots to be left")
    listed = [one["sequence"] for one in there.list()]

    def are_gone():
        whole, unfinished = there.objects("full")
        return [int(name.split("-")[0]) for name in whole] == listed and not unfinished

    wait_for(are_gone, "the others to be gone from the target")


def test_a_target_that_is_no_more_is_forgotten(backup_cluster):
    there = backup_cluster(full_interval="1d")
    cluster = there.cluster

    def forget(target):
        return cluster.strongroom("backup", "remove-target", target, "--json", check=False)

    cluster.start()
    there.wait_snapshots(1)
    assert "not found in the backup catalog" in forget("near").stderr
    assert "far is still in the configuration" in forget("far").stderr
    for node in cluster.nodes:
        assert node.stop() == 0
    there.section["targets"][0]["name"] = "new"
    there.configure()
    cluster.start()
    wait_for(lambda: {one["target"] for one in there.list()} == {"far", "new"}, "both to be known")
    said = wait_for(lambda: forget("far").stdout, "far to be forgotten")
    assert json.loads(said) == {"done": "removed", "name": "far"}
    assert {one["target"] for one in there.list()} == {"new"}
    assert len(there.objects("full")[0]) == 2  # what lies there stays


def wait_metric(there, line):
    wait_for(lambda: any(f"strongroom_backup_{line}\n" in there.page(node, "metrics")
                         for node in there.cluster.nodes), line)


def pictures(there):
    return {path: path.read_bytes() for path in there.target.rglob("*.sr?")}


def test_a_cluster_made_anew_leaves_what_the_lost_one_shipped(backup_cluster):
    """All nodes are lost, and provisioning makes them again from the same configuration. The new
    cluster has another ID. Backups signed by another key are also planted under that ID."""
    there = backup_cluster(full_interval="1d", retention={"last": 1, "daily": 0, "monthly": 0, "yearly": 0,
                                                 "incremental_days": 0})
    cluster = there.cluster
    cluster.start()
    there.wait_snapshots(1)
    cluster.put("key", "value")
    cluster.strongroom("backup", "create")
    for node in cluster.nodes:
        node.kill()
    lost, = {path.relative_to(there.target).parts[0] for path in pictures(there)}
    for node in cluster.nodes:
        shutil.rmtree(node.data_dir)
    cluster.bootstrap()
    shutil.copytree(there.target / lost, there.target / cluster.nodes[0].stored_cluster_id())
    before = pictures(there)
    cluster.start()
    there.wait_snapshots(1)
    for _ in range(3):
        cluster.strongroom("backup", "create")
    after = pictures(there)
    assert all(after.get(path) == data for path, data in before.items())
    status = there.status()
    assert status["prefix_conflict"]
    wait_metric(there, 'prefix_conflict{target="far",type="full"} 1')
    assert any("using a separate prefix" in node.log() for node in cluster.nodes)
    assert "backups signed by another key" in cluster.strongroom("backup", "status").stdout
    for place in lost, status["prefix_id"]:
        subprocess.run([STRONGROOM, "backup", "verify", "--from", f"file://{there.target}", "--cluster", place],
                       check=True, capture_output=True)


def test_what_was_deleted_is_told_and_shipped_again(backup_cluster):
    there = backup_cluster(full_interval="1d")
    there.cluster.start()
    there.wait_snapshots(1)
    for path in there.target.rglob("*.sr?"):
        path.unlink()
    found = there.wait_snapshots(2)
    assert found[0]["missing_ms"] > 0 and found[-1]["missing_ms"] == 0
    assert "MISSING: 1 of them" in there.cluster.strongroom("backup", "status").stdout
    wait_metric(there, 'full_missing{target="far",type="full"} 1')


def test_deleted_changes_are_told(backup_cluster):
    there = backup_cluster(full_interval="1d")
    there.cluster.start()
    there.wait_snapshots(1)
    there.cluster.put("key", "value")
    for path in wait_for(lambda: list(there.target.glob("*/incremental/*.srm")), "changes"):
        path.unlink()
    there.wait_snapshots(2)
    wait_metric(there, 'missing_detected_total{target="far",type="incremental"} 1')


def test_a_target_in_another_region_is_refused(backup_cluster):
    there = backup_cluster(full_interval="1d", allowed_regions=["here"])
    refused = there.cluster.nodes[0].run_once()
    assert refused.returncode == 2
    assert 'backup.targets[0].region: "elsewhere" is not in backup.allowed_regions' \
        in refused.stderr
