# SPDX-License-Identifier: Apache-2.0
"""Tests the rollback check (decision 0025) on real nodes, by restoring an older copy of a data directory."""

import shutil

from harness.admin import metric
from harness.cluster import wait_for
from harness.faults.inject import roll_back

DETECTED = "data directory rollback detected"
TIMED_OUT = "rollback check timed out"
WAITING = "rollback check is waiting for other members"


def copy_of(node):
    """Stops the node briefly to copy its data directory. Returns the path of the copy."""
    assert node.stop() == 0
    copy = node.dir / "copy"
    shutil.copytree(node.data_dir, copy)
    node.start()
    return copy


def write(cluster, nodes, count=20):
    for i in range(count):
        cluster.put(f"acknowledged/{i}", str(i), nodes=nodes)


def check(cluster, nodes, count=20):
    for i in range(count):
        assert cluster.get(f"acknowledged/{i}", nodes=nodes) == str(i)


def test_a_rolled_back_member_is_detected_and_catches_up(cluster):
    node = cluster.followers()[0]
    copy = copy_of(node)
    cluster.wait_ready()
    write(cluster, None)
    node.kill()
    roll_back(node, copy)
    node.start()
    wait_for(lambda: DETECTED in node.log(), "the rollback to be detected")
    wait_for(lambda: "recovered from the data directory rollback" in node.log(), "the node to catch up")
    cluster.wait_ready()
    assert metric(node, "rollbacks_detected_total") == 1
    assert "rolled back" in cluster.findings([node])["past_rollback", node.name]["text"]
    # The node must catch up without any further write.
    cluster.wait_caught_up()
    check(cluster, [node])
    write(cluster, None)


def set_timeout(cluster, ms):
    """Takes effect at each node's next start."""
    cluster.raft["rollback_timeout"] = f"{ms}ms"
    for node in cluster.nodes:
        node.write_config()


def roll_back_while_one_is_away(cluster):
    """Leaves one node running as the only holder of some writes."""
    holder = cluster.wait_leader()
    node, away = cluster.followers()
    copy = copy_of(node)
    cluster.wait_ready()
    wait_for(lambda: metric(node, "startup_unverified") == 0, "the check to finish")
    away.kill()
    write(cluster, [holder, node])
    node.kill()
    roll_back(node, copy)
    return holder, node, away


def test_without_a_timeout_the_others_wait_for_the_only_holder(cluster):
    set_timeout(cluster, 0)
    holder, node, away = roll_back_while_one_is_away(cluster)
    holder.kill()
    node.start()
    away.start()
    wait_for(lambda: WAITING in node.log() and WAITING in away.log(), "both to report the wait")
    assert metric(node, "has_leader") == metric(away, "has_leader") == 0
    holder.start()
    cluster.wait_ready()
    check(cluster, [away])
    check(cluster, [node])


def test_a_detected_rollback_survives_a_restart_and_needs_no_third_member(cluster):
    set_timeout(cluster, 0)
    holder, node, away = roll_back_while_one_is_away(cluster)
    node.start()
    wait_for(lambda: DETECTED in node.log(), "the detection")
    for stopped in (holder, node):
        stopped.kill()
    set_timeout(cluster, 500)
    node.start()
    away.start()
    wait_for(lambda: WAITING in node.log().partition(TIMED_OUT)[2], "the wait to outlast the timeout")
    assert metric(node, "has_leader") == 0
    away.kill()
    holder.start()
    cluster.wait_ready()
    check(cluster, [node])


def test_a_timeout_is_reported_and_so_is_the_return_of_the_only_holder(cluster):
    set_timeout(cluster, 1000)
    holder, node, away = roll_back_while_one_is_away(cluster)
    holder.kill()
    node.start()
    away.start()
    cluster.wait_ready()
    cluster.put("after", "1", nodes=[node])
    wait_for(lambda: TIMED_OUT in node.log(), "the timeout to be logged")
    assert metric(node, "rollback_check_timeouts_total") >= 1
    assert ("past_rollback", node.name) in cluster.findings([node])
    holder.start()
    wait_for(lambda: metric(node, "rollback_check_conflicts_total") == 1, "the conflict to be counted")
    holder.kill()  # it exits with code 6 if it had flushed the writes


def test_a_restart_of_all_takes_no_longer_than_an_election(cluster):
    write(cluster, None, 1)
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start()
    cluster.wait_ready()
    for node in cluster.nodes:
        assert TIMED_OUT not in node.log()
