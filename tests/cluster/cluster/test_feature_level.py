# SPDX-License-Identifier: Apache-2.0
"""Tests that the cluster's feature level is the lowest that any member supports. Level 2 exists only in tests."""

import shutil

import pytest

from harness.backup.restore import BackedUpCluster
from harness.backup.takeover import LATER_BACKUPS, SKIPPED_BACKUPS, losses
from harness.cluster import Cluster, wait_for
from harness.members import add_learner, feature_level, set_level


@pytest.fixture
def mixed(tmp_path):
    """Three nodes, of which the last supports only level 1."""
    cluster = Cluster(tmp_path, 3)
    for node in cluster.nodes[:2]:
        set_level(node, 2)
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


def wait_level(cluster, nodes, level):
    for node in nodes:
        wait_for(lambda node=node: feature_level(cluster, node) == level, f"{node.name} to report level {level}")


def test_the_oldest_member_determines_the_level(mixed):
    *new, old = mixed.nodes
    mixed.put("k", "1")
    wait_level(mixed, mixed.nodes, 1)

    # A member that is down still counts, even for a node that has not seen it since its own start.
    assert old.stop() == 0
    assert new[0].stop() == 0
    new[0].start()
    mixed.wait_ready()
    wait_level(mixed, new, 1)
    old.start()
    mixed.wait_ready()

    # A member that has never started does not count.
    wait_for(lambda: add_learner(mixed).returncode == 0, "the learner to be added")
    assert old.stop() == 0
    set_level(old, 2)
    old.start()
    mixed.wait_ready()
    wait_level(mixed, mixed.nodes, 2)
    assert mixed.get("k") == "1"

    # A downgrade is rejected at startup.
    assert old.stop() == 0
    set_level(old, 1)
    result = old.run_once()
    assert result.returncode != 0
    assert "limited to feature level 1, but the cluster's feature level is 2" in result.stderr


def test_the_previous_command_takes_over_nothing_of_a_later_level(tmp_path):
    """Its cluster would have level 1, and would ignore whatever level 2 has added to the state, such as a denied identity."""
    site = BackedUpCluster(tmp_path, 1)
    cluster, node = site.cluster, site.nodes[0]
    try:
        cluster.start()
        cluster.put("k", "1")
        site.wait_backed_up()
        assert node.stop() == 0
        earlier_disk = shutil.copytree(node.data_dir, tmp_path / "earlier")
        set_level(node, 2)
        cluster.start()
        wait_level(cluster, [node], 2)
        cluster.put("k", "2")
        site.wait_backed_up()
        assert node.stop() == 0

        disk = node.data_dir.rename(tmp_path / "disk")
        recovered = cluster.strongroom("cluster", "recover", "--report", "--config", node.config_path,
                                       "--from-dir", f"{disk}={node.master_key_path}", check=False)
        restored = site.restore()
        assert (recovered.returncode, restored.returncode) == (1, 1), recovered.stderr + restored.stderr
        assert "feature level 2, which needs a later version" in recovered.stderr
        listed = "\n".join(losses(restored))
        assert "need a later version" in listed and SKIPPED_BACKUPS not in listed, restored.stdout + restored.stderr

        # A source of level 1 is readable, but the writes in the later backups would be lost.
        stale = cluster.strongroom("cluster", "recover", "--config", node.config_path, "--takeover-key", site.key,
                                   "--from-dir", f"{earlier_disk}={node.master_key_path}", check=False)
        assert LATER_BACKUPS in "\n".join(losses(stale)), stale.stdout + stale.stderr
        assert not node.data_dir.exists()
    finally:
        cluster.close()
