# SPDX-License-Identifier: Apache-2.0
"""Tests that a node that runs out of file descriptors waits for more, instead of treating that as a disk failure."""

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


def limit_descriptors(node, descriptors):
    """Sets the soft limit on file descriptors of a running node. None restores the hard limit."""
    hard = resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE)[1]
    return resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (descriptors or hard, hard))


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_node_without_descriptors_waits_for_some(segments, role):
    leader = segments.wait_leader()
    node = leader if role == "leader" else segments.followers()[0]
    others = [other for other in segments.nodes if other is not node]
    limit_descriptors(node, len(os.listdir(f"/proc/{node.process.pid}/fd")) // 2)
    wait_for(
        lambda: (
            segments.etcdctl("put", "large", "v" * 100000, nodes=others, check=False)
            and "Raft log out of disk space" in node.log()
        ),
        "the node to run out of file descriptors",
    )
    assert "Too many open files" in node.log()
    for i in range(5):
        wait_for(
            lambda i=i: segments.etcdctl("put", f"meanwhile/{i}", "v", nodes=others, check=False).returncode == 0,
            "the others to accept puts",
        )
    limit_descriptors(node, None)
    wait_equal(segments.nodes)
    segments.still_serves()
