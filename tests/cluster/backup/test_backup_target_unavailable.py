# SPDX-License-Identifier: Apache-2.0
"""Tests that nodes start, serve, and stop while the backup target is missing or hangs."""

import time

import pytest

from harness.backup.local import backup_cluster, backup_settings
from harness.cluster import BUILD, wait_for
from harness.process import preload

__all__ = ["backup_cluster"]  # a fixture


def test_nodes_start_before_the_target_exists(backup_cluster):
    backups = backup_cluster(full_interval="1d")
    cluster = backups.cluster
    backups.target.rmdir()
    cluster.start()
    cluster.put("a", "1")
    failure = wait_for(lambda: backups.status()["full"].get("failure"), "the failure to be reported")
    assert "No such file" in failure
    backups.target.mkdir()
    backups.wait_full_backups(1)


def test_an_idle_cluster_reports_a_missing_mount(one_node):
    node = one_node.nodes[0]
    one_node.start()
    one_node.apply_policy(backup_settings(node, "far", full_interval="1d"))
    one_node.strongroom("backup", "create")
    (node.dir / "far").rename(node.dir / "away")
    finding = wait_for(lambda: one_node.findings().get(("backup_failing", "far")), "the finding")
    assert "No such file" in finding["text"]
    (node.dir / "away").rename(node.dir / "far")
    wait_for(lambda: ("backup_failing", "far") not in one_node.findings(), "the finding to disappear")


@pytest.mark.skipif("asan" in BUILD.name or "tsan" in BUILD.name, reason="a sanitizer intercepts the calls first")
def test_a_node_stops_although_a_mount_hangs(backup_cluster):
    backups = backup_cluster(full_interval="1d")
    cluster = backups.cluster
    for node in cluster.nodes:
        node.environment = {**preload("faults"), "STRONGROOM_FAULTS": str(node.dir / "faults")}
        (node.dir / "faults").write_text("sync /target/ 0\n")
    cluster.start()
    wait_for(lambda: backups.status()["full"].get("claimed_by"), "a node to claim the backup")
    time.sleep(1)  # until the first upload, a probe, reaches its sync
    for node in cluster.nodes:
        assert node.stop() == 0  # the sync never returns
    for node in cluster.nodes:
        (node.dir / "faults").unlink()
        node.start()
    cluster.wait_ready()
    backups.wait_full_backups(1)
