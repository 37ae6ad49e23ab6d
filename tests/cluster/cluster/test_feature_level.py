# SPDX-License-Identifier: Apache-2.0
"""Tests that the cluster's feature level is the lowest that any member supports. Level 2 exists only in tests."""

import pytest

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
