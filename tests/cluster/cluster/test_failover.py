# SPDX-License-Identifier: Apache-2.0
"""Tests that a closed port starts an election at once, and only if a quorum has lost the leader."""

import contextlib
import random
import time

from harness.cluster import Cluster, wait_for
from harness.faults import inject as faults
from harness.faults.chaos import needs_network
from harness.faults.network import Network

PORT_CLOSED = "leader's port is closed"


def restart_with_long_timeout(cluster, node):
    if node.is_running():
        node.kill()
    node.config_path.write_text(
        node.config_path.read_text().replace("election_timeout: 2000ms", "election_timeout: 1m")
    )
    node.start()
    cluster.wait_ready()


def test_a_killed_leader_is_replaced_before_the_election_timeout(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 3, election_timeout_ms=2000)) as cluster:
        cluster.start()
        for node in cluster.followers():
            restart_with_long_timeout(cluster, node)
        for number in range(3):
            leader, followers = cluster.wait_leader(), cluster.followers()
            leader.kill()
            cluster.etcdctl(
                "put", "key", str(number), nodes=followers[:1], timeout=20
            )  # a third of their election timeout
            assert cluster.get("key", nodes=followers[1:]) == str(number)
            assert all("election_timeout: 1m" in node.config_path.read_text() for node in followers)
            restart_with_long_timeout(cluster, leader)


@needs_network
def test_a_follower_that_alone_loses_the_leader_does_not_depose_it(tmp_path):
    with (
        contextlib.closing(Network("abc")) as network,
        contextlib.closing(Cluster(tmp_path, zones="abc", network=network, election_timeout_ms=2000)) as cluster,
    ):
        cluster.start()
        leader = cluster.wait_leader()
        term = leader.status().raftTerm

        def pre_votes():
            return sum(node.log().count(PORT_CLOSED) for node in cluster.nodes)

        for fault, count in (faults.reject_follower, 1), (faults.flap_link, 2):
            wanted = pre_votes() + count
            _, heal = fault(cluster, random.Random(1))
            try:
                wait_for(lambda: pre_votes() >= wanted, "the follower to find the leader's port closed")
                time.sleep(0.5)
                cluster.put("key", fault.__name__, nodes=[leader])
            finally:
                heal()
            cluster.wait_ready()
            assert [node.status().raftTerm for node in cluster.nodes] == [term] * 3
