# SPDX-License-Identifier: Apache-2.0
"""Tests a node that was down while all members that it knew were replaced. It does not recognize the new members,
logs that, and can be rebuilt."""

from harness.cluster import ATTEMPT_TIMEOUT_S, wait_for
from harness.faults.repair import turn_off_repairs
from harness.members import add


def replace_all_but(cluster, away):
    """Replaces the other members with two new ones while `away` is down."""
    old = [node for node in cluster.nodes if node is not away]
    for name, zone in (("n4", "a"), ("n5", "b")):
        node = cluster.new_node(name, zone, cluster.dir / f"{name}.token")
        add(cluster, node, "--token-file", cluster.dir / f"{name}.token")
        node.start()
        cluster.strongroom("member", "wait", name)
    for node in old:
        cluster.strongroom("member", "remove", node.name, "--force")
        node.wait_exit()
        cluster.untrack(node)


def test_a_stranded_node_is_rebuilt(cluster):
    turn_off_repairs(cluster)
    away = cluster.followers()[0]
    cluster.put("key", "before")
    away.kill()
    replace_all_but(cluster, away)
    present = [node for node in cluster.nodes if node is not away]
    cluster.put("key", "after", nodes=present)

    away.start()
    wait_for(lambda: "is not a known peer" in away.log(), "the stranded node to log the unknown peers")
    wait_for(
        lambda: "is not a known peer" in present[0].log() + present[1].log(), "the new members to log the rejection"
    )
    assert cluster.etcdctl("get", "key", nodes=[away], check=False, timeout=ATTEMPT_TIMEOUT_S).returncode != 0
    assert away.stop() == 0

    endpoints = ",".join(node.endpoint for node in present)
    cluster.strongroom("node", "rebuild", "--config", away.config_path, "--endpoints", endpoints, nodes=present)
    away.start()
    cluster.strongroom("member", "wait", away.name, nodes=present)
    assert cluster.get("key", nodes=[away]) == "after"
