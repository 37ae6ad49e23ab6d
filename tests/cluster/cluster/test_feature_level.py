# SPDX-License-Identifier: Apache-2.0
"""Tests that the cluster's feature level is the lowest that any member supports."""

import shutil

import pytest

from harness.backup.restore import BackedUpCluster
from harness.backup.takeover import LATER_BACKUPS, SKIPPED_BACKUPS, losses
from harness.cluster import Cluster, wait_for
from harness.members import LEVEL, NEXT_LEVEL, add_learner, set_level, wait_level


@pytest.fixture
def mixed(tmp_path):
    """Three nodes, of which the last lacks the next level."""
    cluster = Cluster(tmp_path, 3)
    for node in cluster.nodes[:2]:
        set_level(node, NEXT_LEVEL)
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


def test_the_oldest_member_determines_the_level(mixed):
    *new, old = mixed.nodes
    mixed.put("k", "1")
    wait_level(mixed, mixed.nodes, LEVEL)

    # A member that is down still counts, even for a node that has not seen it since its own start.
    assert old.stop() == 0
    assert new[0].stop() == 0
    new[0].start()
    mixed.wait_ready()
    wait_level(mixed, new, LEVEL)
    old.start()
    mixed.wait_ready()

    # A member that has never started does not count.
    wait_for(lambda: add_learner(mixed).returncode == 0, "the learner to be added")
    assert old.stop() == 0
    set_level(old, NEXT_LEVEL)
    old.start()
    mixed.wait_ready()
    wait_level(mixed, mixed.nodes, NEXT_LEVEL)
    assert mixed.get("k") == "1"

    # A downgrade is rejected at startup.
    assert old.stop() == 0
    set_level(old, LEVEL)
    result = old.run_once()
    assert result.returncode != 0
    assert f"limited to feature level {LEVEL}, but the cluster's feature level is {NEXT_LEVEL}" in result.stderr


def test_the_previous_command_takes_over_nothing_of_a_later_level(tmp_path):
    """Its cluster would have its own level, and would ignore whatever the later one has added to the state, such as a denied identity."""
    site = BackedUpCluster(tmp_path, 1)
    cluster, node = site.cluster, site.nodes[0]
    try:
        cluster.start()
        cluster.put("k", "1")
        site.wait_backed_up()
        assert node.stop() == 0
        earlier_disk = shutil.copytree(node.data_dir, tmp_path / "earlier")
        set_level(node, NEXT_LEVEL)
        cluster.start()
        wait_level(cluster, [node], NEXT_LEVEL)
        cluster.put("k", "2")
        site.wait_backed_up()
        assert node.stop() == 0

        disk = node.data_dir.rename(tmp_path / "disk")
        recovered = cluster.strongroom(
            "cluster",
            "recover",
            "--report",
            "--config",
            node.config_path,
            "--from-dir",
            f"{disk}={node.master_key_path}",
            check=False,
        )
        restored = site.restore()
        assert (recovered.returncode, restored.returncode) == (1, 1), recovered.stderr + restored.stderr
        assert f"feature level {NEXT_LEVEL}, which needs a later version" in recovered.stderr
        listed = "\n".join(losses(restored))
        assert "need a later version" in listed and SKIPPED_BACKUPS not in listed, restored.stdout + restored.stderr

        # A source of its own level is readable, but the writes in the later backups would be lost.
        stale = cluster.strongroom(
            "cluster",
            "recover",
            "--config",
            node.config_path,
            "--takeover-key",
            site.key,
            "--from-dir",
            f"{earlier_disk}={node.master_key_path}",
            check=False,
        )
        assert LATER_BACKUPS in "\n".join(losses(stale)), stale.stdout + stale.stderr
        assert not node.data_dir.exists()
    finally:
        cluster.close()
