# SPDX-License-Identifier: Apache-2.0
"""Tests a rolling upgrade under load. The cluster's feature level rises when its last member is upgraded."""

import pytest

from harness.cluster import Cluster, wait_for
from harness.consistency import wait_equal
from harness.members import LEVEL, NEXT_LEVEL, feature_level, set_level
from harness.workload import Workload


@pytest.fixture
def old(tmp_path):
    """Three nodes that run the previous version."""
    cluster = Cluster(tmp_path, 3, storage={"memtable_entries": 32, "index_buffer_entries": 64})
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


def replace(cluster, node, to):
    assert node.stop() == 0, node.log()
    set_level(node, to)
    node.start()
    cluster.wait_ready()


def test_a_rolling_upgrade_under_load(old):
    with Workload(old) as workload:
        workload.wait_writes(10)
        for number, node in enumerate(old.nodes):
            for each in old.nodes:
                wait_for(lambda each=each: feature_level(old, each) == LEVEL, f"{each.name} to report level {LEVEL}")
            replace(old, node, NEXT_LEVEL)
            if number == 0:  # a downgrade is possible until the last member is upgraded
                replace(old, node, LEVEL)
                workload.wait_writes(5)
                replace(old, node, NEXT_LEVEL)
            workload.wait_writes(10)
        for each in old.nodes:
            wait_for(
                lambda each=each: feature_level(old, each) == NEXT_LEVEL, f"{each.name} to report level {NEXT_LEVEL}"
            )
        workload.wait_writes(10)
        assert workload.violations == []
    for each in old.nodes:
        workload.check_end(each)
    wait_equal(old.nodes)

    # The previous version can no longer start, and the other members keep serving.
    node = old.followers()[0]
    assert node.stop() == 0
    set_level(node, LEVEL)
    result = node.run_once()
    assert result.returncode == 1
    assert f"limited to feature level {LEVEL}, but the cluster's feature level is {NEXT_LEVEL}" in result.stderr
    old.put("goes-on", "1")
