# SPDX-License-Identifier: Apache-2.0
"""Tests erasures and pending actions when a cluster continues without the last changes of another."""

import json
import shutil
from contextlib import closing

import pytest

from harness.backup.disasters import undo_takeover
from harness.backup.restore import BackedUpCluster
from harness.backup.takeover import LATER_BACKUPS, losses, wait_announced
from harness.backup.witnesses import unwitnessed
from harness.cluster import wait_for
from harness.erasure.cluster import (
    cancel_erasure,
    erase,
    put,
    record_wipes,
    records,
    restore_new_cluster,
    start_with_subjects,
    status,
)
from harness.failover import promote, replicate, wait_leaderless

FIRST, SECOND = {b"person/1/notes": b"1"}, {b"person/2/notes": b"2"}


@pytest.fixture
def regions(tmp_path):
    """A voter and a standby with two subjects, of which the first is hidden."""
    made = BackedUpCluster(tmp_path, size=1, standbys=1)
    nodes = list(made.nodes)
    for node in nodes:
        node.grace_period_ms, node.backup["claim_timeout"] = None, "2s"
    try:
        start_with_subjects(made.cluster)
        made.wait_backed_up()
        for key, value in (FIRST | SECOND).items():
            put(nodes[0], key, value)
        erase(made.cluster, "person/1/")
        made.before = made.wait_backed_up()
        for value in b"misfiled", b"":
            put(nodes[0], b"later", value)
        replicate(made.cluster)
        yield made
    finally:
        made.cluster.nodes = nodes
        made.cluster.close()


def fail_over(regions):
    primary, standby = regions.nodes
    primary.kill()
    if not standby.is_running():
        standby.start()
        wait_leaderless([standby])
    promoted = promote(regions.cluster)["cluster"]
    regions.cluster.nodes = [standby]
    regions.cluster.strongroom("backup", "create")
    wait_announced(regions.target, promoted)


def undo_promotion(regions, primary, standby):
    standby.kill()
    regions.cluster.nodes = [primary]
    undo_takeover(regions, [primary])
    primary.start()
    regions.cluster.wait_ready()


def test_a_promotion_and_its_undoing_restart_the_grace_periods_and_list_the_other_cluster(regions):
    cluster, (primary, standby) = regions.cluster, regions.nodes
    clock = status(primary).state.clock_id
    fail_over(regions)
    holders = record_wipes(cluster)
    purge = "purge", "later", "--reason", "misfiled", "--json"
    inherited = json.loads(cluster.strongroom(*purge).stdout)["pending_id"]
    undo_promotion(regions, primary, standby)
    wait_for(lambda: status(primary).state.clock_id > clock, "the new leader to adopt the erasure state")
    assert json.loads(cluster.strongroom(*purge).stdout)["pending_id"] == inherited
    for value in b"misfiled", b"":
        put(primary, b"other", value)
    assert json.loads(cluster.strongroom("purge", "other", *purge[2:]).stdout)["pending_id"] > inherited
    assert holders == [("cluster", ""), ("member", primary.name)]
    assert record_wipes(cluster) == [
        ("cluster", ""),
        ("cluster", ""),
        ("member", primary.name),
        ("member", standby.name),
    ]


def test_verify_and_restore_do_not_select_an_undone_promotion(regions):
    cluster, (primary, standby) = regions.cluster, regions.nodes
    fail_over(regions)
    undo_promotion(regions, primary, standby)
    put(primary, b"after", b"")
    regions.wait_backed_up()
    primary.kill()
    tested = cluster.strongroom(
        "backup", "test", "--from", regions.url, "--recovery-key", regions.key, "--work", regions.path
    )
    assert f"of cluster {primary.stored_cluster_id()}" in tested.stdout
    max((regions.target / primary.stored_cluster_id()).glob("full/*.sra")).write_bytes(b"corrupt")
    verified = cluster.strongroom("backup", "verify", "--from", regions.url, check=False)
    assert verified.returncode == 1 and "VERIFICATION FAILED" in verified.stderr
    shutil.rmtree(regions.target / "generations")
    shutil.rmtree(primary.data_dir)
    assert "--cluster ID is required" in regions.restore().stderr


@pytest.mark.parametrize("loses_erasure", [False, True])
def test_a_restore_of_a_predecessor_uses_the_keys_that_have_the_last_erasure(regions, loses_erasure):
    cluster, (primary, standby) = regions.cluster, regions.nodes
    if loses_erasure:
        assert standby.stop() == 0
        unwitnessed(cluster, "erase person/2/ --reason request --yes")
        regions.wait_backed_up()
    fail_over(regions)
    if not loses_erasure:
        cancel_erasure(cluster, "person/1/")
        erase(cluster, "person/2/")
    standby.kill()
    cluster.nodes = [primary]
    restored = restore_new_cluster(
        regions, "--rehearsal", "--cluster", primary.stored_cluster_id(), "--at", regions.before
    )
    assert restored.returncode == 0, restored.stderr
    assert records(regions.start()) == ({} if loses_erasure else FIRST)


def test_a_restore_stops_if_its_target_missed_a_hold(tmp_path):
    deployment = BackedUpCluster(tmp_path, size=1)
    [node] = deployment.nodes
    second = tmp_path / "second"
    second.mkdir()
    node.backup["targets"].append({"name": "second", "url": f"file://{second}"})
    with closing(deployment.cluster) as cluster:
        start_with_subjects(cluster)
        cluster.strongroom("backup", "create")
        away = deployment.target.rename(tmp_path / "away")
        unwitnessed(cluster, "hold place person/1/ --allow-empty --case claim --reason case")
        cluster.put("mark", "x")  # a hold has no revision, but the backup of a later write includes it
        held = cluster.revision()

        def has_hold():
            target = json.loads(cluster.strongroom("backup", "status", "--json", check=False).stdout)["targets"][1]
            return any(target[kind].get("revision", 0) >= held for kind in ("full", "incremental"))

        wait_for(has_hold, "the backup of the hold")
    away.rename(deployment.target)

    def restore(*options):
        shutil.rmtree(node.data_dir, ignore_errors=True)
        return cluster.strongroom(
            "backup", "restore", "--config", node.config_path, "--recovery-key", deployment.key, *options, check=False
        )

    behind = restore("--from", deployment.url)
    [loss] = losses(behind)
    assert behind.returncode == 1 and f"file://{second} {LATER_BACKUPS}" in loss
    assert restore("--target", "second").returncode == 0
    shutil.rmtree(second)
    unchecked = restore("--target", "far")
    [loss] = losses(unchecked)
    assert unchecked.returncode == 1 and f"file://{second} cannot be read" in loss
