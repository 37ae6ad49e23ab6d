# SPDX-License-Identifier: Apache-2.0
"""File descriptors that are used up, by whomever: a node waits for some, and its disk is not broken."""

import os
import resource

import pytest

from harness.cluster import Cluster, wait_for
from harness.consistency import wait_equal


@pytest.fixture
def segments(tmp_path):
    """Three nodes whose log needs a new segment every few writes."""
    cluster = Cluster(tmp_path, 3, storage={"log_segment_bytes": 256 << 10})
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


def allow(node, descriptors):
    """The soft limit of a process that runs."""
    hard = resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)[1]
    return resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (descriptors or hard, hard))


@pytest.mark.parametrize("who", ["leader", "follower"])
def test_a_node_without_descriptors_waits_for_some(segments, who):
    leader = segments.wait_leader()
    node = leader if who == "leader" else segments.followers()[0]
    others = [other for other in segments.nodes if other is not node]
    allow(node, len(os.listdir(f"/proc/{node.process.pid}/fd")) // 2)
    wait_for(lambda: segments.etcdctl("put", "large", "v" * 100000, nodes=others, check=False) and
             "Raft log out of disk space" in node.log(), "the node to run out of them")
    assert "Too many open files" in node.log()
    for i in range(5):
        wait_for(lambda i=i: segments.etcdctl("put", f"meanwhile/{i}", "v", nodes=others,
                                              check=False).returncode == 0, "the others to go on")
    allow(node, None)
    wait_equal(segments.nodes)
    segments.still_serves()
