# SPDX-License-Identifier: Apache-2.0
"""Tests standbys: their role, their lag, and what an unreachable one means for the cluster."""

import pytest

from harness.cluster import Cluster
from harness.members import add
from harness.members import wait_settled


@pytest.fixture
def regions(tmp_path):
    """One voter and one standby, not started."""
    cluster = Cluster(tmp_path, 1, standbys=1)
    try:
        yield cluster
    finally:
        cluster.close()


def roles(cluster):
    return {name: (member["role"], member["region"]) for name, member in cluster.members()["members"].items()}


def test_standbys_receive_the_log_and_never_vote(regions):
    regions.start()
    wait_settled(regions)
    added = regions.new_node("s2", "y", regions.dir / "token", "secondary", standby=True)
    add(regions, added, "--token-file", regions.dir / "token")
    added.start()
    regions.strongroom("member", "wait", "s2")
    assert roles(regions) == {"n1": ("voter", "primary"), "s1": ("standby", "secondary"),
                              "s2": ("standby", "secondary")}
    assert "only a switchover or a promotion" in regions.strongroom("member", "promote", "s2", check=False).stderr
    listed = regions.etcdctl_json("member", "list")["members"]
    assert {member["name"] for member in listed if member.get("isLearner")} == {"s1", "s2"}
    regions.still_serves()
    for node in *regions.secondary, added:
        node.kill()
    regions.still_serves()
