# SPDX-License-Identifier: Apache-2.0
"""Tests libstrongroom when another cluster takes over its endpoints."""

import contextlib
import shutil

import pytest

from harness.auth.users import setup_users
from harness.cluster import Cluster, wait_for
from harness.library.client import STALE, connect
from harness.library.relay import Relay


@pytest.fixture
def successor(cluster, tmp_path):
    """A cluster with the same name and CA, a lower revision, and authentication."""
    (tmp_path / "successor").mkdir()
    with contextlib.closing(Cluster(tmp_path / "successor", 1)) as made:
        shutil.copytree(cluster.pki.dir, made.pki.dir, dirs_exist_ok=True)
        made.start()
        made.put("care/a", "new")
        setup_users(made)
        yield made


def test_watches_and_leases_of_the_old_cluster_are_invalidated(cluster, successor):
    survivor, *lost = cluster.nodes
    with contextlib.ExitStack() as stack:
        relay = stack.enter_context(Relay(lost[0].client_port))
        config = {
            "endpoints": f"{relay.config['endpoints']},{survivor.endpoint}",
            "only_endpoints": True,
            "user": "writer",
            "password": "www",
        }
        staying, following = clients = [
            stack.enter_context(connect(cluster, **config, follows=follows)) for follows in (False, True)
        ]
        leases = []
        for number, client in enumerate(clients):
            client.watch("care/a")
            client.put("care/a", "old")  # the watch has an unread event
            leases.append(client.acquire(f"care/lock{number}", ttl=600).lease)

        # A wrong endpoint alone changes nothing.
        relay.lead_to(successor.nodes[0].client_port)
        following.lease_wait(id=leases[1], timeout_ms=4500, expect="TIMEOUT")
        assert following.get("care/a").records[0].value == "old" and following.replacements().number == 0

        # The survivor still responds, but has no leader.
        for node in lost:
            node.kill()
        for client, lease in zip(clients, leases):
            assert client.lease_wait(id=lease, expect=None).code in ("REPLACED", "EXPIRED")
            client.next(expect="REPLACED")
        staying.get("care/a", flags=STALE, expect="REPLACED")
        assert "another cluster" in staying.put("care/a", "misrouted", expect="REPLACED").message

        wait_for(lambda: following.replacements().number == 1, "the callback")
        assert following.get("care/a").records[0].value == "new"
        following.next(expect="REPLACED")
        following.watch("care/a")
        following.put("care/a", "newer")
        assert following.values(1) == ["newer"]

        # The old cluster returns after all. Only the client that stayed uses it.
        lost[1].start()
        wait_for(lambda: staying.get("care/a", expect=None).code == "OK", "the old cluster")
        staying.next(expect="REPLACED")
        assert following.get("care/a").records[0].value == "newer" and following.replacements().number == 1
