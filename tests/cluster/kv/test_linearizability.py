# SPDX-License-Identifier: Apache-2.0
"""Checks that a concurrent workload is linearizable while faults are injected.

The three-node test also enables auditing and verifies the audit log.

  STRONGROOM_CHAOS_MINUTES=N   duration, instead of 45 seconds (an hour with --soak)
  STRONGROOM_SEED=N            repeats the same faults in the same order
  STRONGROOM_FAULTS=A,B        injects only these faults, which are functions of inject.py

The history of a failed run is saved in build/histories.
"""

import random

from harness.faults import inject as faults
from harness.faults.chaos import MINUTES, make_chaos_cluster as make_chaos_cluster, needs_network, run_chaos
from harness.linearizability.check import check
from harness.linearizability.recorded import RecordedLoad


@needs_network
def test_stale_reads_are_detected(make_chaos_cluster):
    """Runs the same workload with serializable reads, which the checker must find not linearizable."""
    cluster = make_chaos_cluster("abc")
    with RecordedLoad(cluster, "lie", lie=True) as load:
        load.wait_writes(50)
        follower = faults.follower_of(cluster, random.Random(1))
        cluster.network.partition(follower.zone, [zone for zone in "abc" if zone != follower.zone])
        load.wait_writes(200)
        load.read_all(follower)
        cluster.network.heal()
    result = check(load.history.ops)
    assert result.failing
    print(result.text())


@needs_network
def test_three_nodes_in_three_zones(make_chaos_cluster, record_property):
    """Each zone has one node, so partitioning the leader's zone isolates only the leader."""
    run_chaos(make_chaos_cluster("abc", audit=True), "three", MINUTES * 60 * 2 / 3, record_property)


@needs_network
def test_five_nodes_in_three_zones(make_chaos_cluster, record_property):
    """The zones have two, two, and one node, so partitioning the leader's zone usually leaves it with one follower."""
    run_chaos(make_chaos_cluster("aabbc"), "five", MINUTES * 60 / 3, record_property)
