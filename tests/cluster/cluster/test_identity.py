# SPDX-License-Identifier: Apache-2.0
"""Tests that a member that has lost its data cannot rejoin under its old ID."""

import shutil
import time

import pytest

from harness.admin import wait_durable
from harness.cluster import wait_for
from harness.command import cli_json
from harness.faults.inject import pause
from harness.faults.repair import stored_id, turn_off_repairs, wait_repaired


def test_a_member_without_its_data_is_rejected(cluster):
    turn_off_repairs(cluster)
    cluster.put("k", "v")
    node = cluster.followers()[0]
    others = [other for other in cluster.nodes if other is not node]
    node.kill()
    shutil.rmtree(node.data_dir)
    node.start()
    reason = "its data directory is empty"
    wait_for(lambda: "data_dir is empty, but a cluster exists" in node.log(), "the node to log why")
    for other in others:
        wait_for(lambda other=other: reason in other.log(), "the others to log why")
    assert cluster.get("k", nodes=others) == "v"
    cluster.put("k", "w", nodes=others)
    assert not cluster.can_read(node)

    # A rebuild returns the member to the cluster.
    assert node.stop() == 0
    steps = cli_json(cluster, "node", "rebuild", "--config", node.config_path, nodes=others)
    assert [step["done"] for step in steps] == ["removed", "added", "moved"]
    node.start()
    cluster.strongroom("member", "wait", node.name, nodes=others)
    assert cluster.get("k", nodes=[node]) == "w"


@pytest.mark.parametrize("holder_restarts", [False, True])
def test_a_member_without_its_data_cannot_help_elect_a_leader(cluster, holder_restarts):
    """n3 is down while n1 and n2 acknowledge writes. Then n2 loses its disk, and its supervisor starts it on an
    empty directory. n3 returns while n1 is paused."""
    cluster.put("before", "1")
    cluster.wait_caught_up()
    for node in cluster.nodes:
        wait_durable(node)
    holder = cluster.wait_leader()
    lost, away = cluster.followers()
    lost_id = stored_id(lost)
    away.kill()
    for i in range(20):
        cluster.put(f"acknowledged/{i}", str(i), nodes=[holder, lost])
    lost.kill()
    shutil.rmtree(lost.data_dir)
    if holder_restarts:
        holder.kill()
        holder.start()
    resume = pause(holder)
    lost.start()
    away.start()
    wait_for(
        lambda: "data_dir is empty, but a cluster exists" in lost.log(),
        "the empty node to learn of the cluster from the member that was down",
    )
    time.sleep(3)  # long enough for many elections
    for node in (lost, away):
        assert not cluster.can_read(node)
    resume()
    rest = [holder, away]
    wait_for(lambda: all(cluster.can_read(node) for node in rest), "both intact members to serve")
    for i in range(20):
        assert cluster.get(f"acknowledged/{i}", nodes=rest) == str(i)

    wait_repaired(lost, lost_id)
    assert cluster.get("acknowledged/19", nodes=[lost]) == "19"
