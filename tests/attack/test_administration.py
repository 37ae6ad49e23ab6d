# SPDX-License-Identifier: Apache-2.0
"""Tests that neither an application nor a mistyped address can break the membership or stop members."""

import pytest

from harness.cluster import free_port, wait_for

NOWHERE = "127.0.0.1:1"


def test_member_update_rejects_unreachable_addresses(cluster):
    """Two such updates would cost a three-node cluster its quorum permanently."""
    ids = {member["name"]: f"{member['ID']:x}" for member in cluster.etcdctl_json("member", "list")["members"]}
    for name in ("n1", "n2"):
        result = cluster.etcdctl("member", "update", ids[name], f"--peer-urls=https://{NOWHERE}", check=False)
        assert result.returncode != 0 and "is unreachable" in result.stderr
        result = cluster.strongroom("member", "update", name, "--peer-address", NOWHERE, "--force", check=False)
        assert result.returncode != 0 and "is unreachable" in result.stderr
    # Another member's address is rejected too.
    result = cluster.strongroom(
        "member", "update", "n1", "--peer-address", f"localhost:{cluster.nodes[1].peer_port}", check=False
    )
    assert result.returncode != 0
    cluster.still_serves()


def test_address_overrides_recover_a_cluster_whose_addresses_changed(cluster):
    """All addresses change at once, so there is no quorum to update the membership."""
    cluster.wait_ready()
    cluster.put("k", "v")
    for node in cluster.nodes:
        assert node.stop() == 0
        node.peer_port = free_port()
    for node in cluster.nodes:
        node.address_overrides = [
            {"name": other.name, "peer_address": other.peer_address} for other in cluster.nodes if other is not node
        ]
        node.write_config()
        node.start()
    cluster.wait_ready()
    cluster.wait_caught_up()
    assert cluster.get("k") == "v"
    for node in cluster.nodes:
        cluster.strongroom("member", "update", node.name, "--peer-address", node.peer_address)
    for node in cluster.nodes:
        assert node.stop() == 0
        node.address_overrides = None
        node.write_config()
        node.start()
        cluster.wait_ready()
        cluster.wait_caught_up()
    cluster.still_serves()


@pytest.fixture
def restricted(cluster):
    """The client "app" is an application, "admin" an administrator."""
    cluster.pki.client("admin")
    for node in cluster.nodes:
        node.kill()
        node.administrators = ["operator", "admin"]
        node.write_config()
        node.start()
    cluster.wait_ready()
    cluster.wait_caught_up()
    return cluster


ADMIN_COMMANDS = (
    ("member", "drain", "n1"),
    ("member", "remove", "n1", "--force"),
    ("member", "update", "n1", "--peer-address", NOWHERE, "--force"),
    ("member", "add", "n9", "--zone", "a", "--peer-address", "127.0.0.1:2"),
    ("member", "promote", "n1"),
    ("backup", "create"),
)
ETCD_ADMIN_COMMANDS = (
    ("member", "remove", "1"),
    ("member", "add", "x", "--peer-urls=https://127.0.0.1:3"),
    ("member", "update", "1", f"--peer-urls=https://{NOWHERE}"),
    ("member", "promote", "1"),
    ("move-leader", "1"),
    ("compaction", "1"),
    ("alarm", "disarm"),
)


def test_an_application_cannot_stop_or_change_the_cluster(restricted):
    cluster = restricted
    for command in ADMIN_COMMANDS:
        result = cluster.strongroom(*command, check=False)
        assert result.returncode != 0 and "administrators" in result.stderr, (command, result)
    cluster.put("k", "v")
    for command in ETCD_ADMIN_COMMANDS:
        nodes = [cluster.wait_leader()] if command[0] == "move-leader" else None
        result = cluster.etcdctl(*command, check=False, nodes=nodes)
        if command != ("alarm", "disarm"):  # etcdctl lists the alarms first and finds none to disarm
            assert result.returncode != 0 and "administrators" in result.stderr, (command, result)
    # Read-only calls are allowed.
    cluster.status()
    cluster.etcdctl("alarm", "list")
    cluster.etcdctl("member", "list")
    cluster.still_serves()
    # An administrator may do it.
    follower = cluster.followers()[0]
    cluster.strongroom("member", "drain", follower.name, client="admin")
    assert follower.wait_exit() == 0
    wait_for(
        lambda: any("call denied: the client is not an administrator" in node.log() for node in cluster.nodes),
        "the audit event",
    )
