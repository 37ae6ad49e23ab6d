# SPDX-License-Identifier: Apache-2.0
"""Tests that libstrongroom discovers the members, routes each call to the best one, and fails over."""

import contextlib
import random

import pytest

from harness.auth.users import setup_users
from harness.cluster import Cluster, wait_for
from harness.faults import inject as faults
from harness.faults.chaos import (
    make_chaos_cluster as make_chaos_cluster,
    needs_network,
)
from harness.faults.network import Network
from harness.library.client import PREFIX, Repeating, connect, is_from
from harness.library.faults import inject_fault, kill, part, pause
from harness.members import etcdctl_add, restart
from harness.runner.soak import SOAK, soak_only


@pytest.fixture(scope="module")
def zoned(tmp_path_factory):
    with (
        contextlib.closing(Network("abc")) as network,
        contextlib.closing(Cluster(tmp_path_factory.mktemp("zoned"), zones="abc", network=network)) as cluster,
    ):
        cluster.start()
        yield cluster


def cut(node):
    node.cluster.network.cut(node.zone)
    return node.cluster.network.heal


def test_one_endpoint_is_enough_to_find_the_leader_and_the_local_zone(shared):
    first, near = shared.followers()
    with connect(shared, [first], zone=near.zone) as client:
        for _ in range(2):
            wait_for(lambda: is_from(client.put("k"), shared.wait_leader()), "writes at the leader")
            client.wait_reads_at(near)
            faults.move_leader(shared, random.Random(1))
        assert client.status().exactly_once


@needs_network
@pytest.mark.parametrize(
    "fault, leads",
    [
        (fault, leads)
        for fault in (pause, part, cut, kill)
        for leads in (True, False)
        if SOAK or (fault, leads) in ((pause, True), (part, False))
    ],
)
def test_calls_and_watches_fail_over_and_back(zoned, fault, leads):
    node = zoned.wait_ready() if leads else zoned.followers()[0]
    with connect(zoned, [node], zone=node.zone) as client, connect(zoned, [node], zone=node.zone) as watcher:
        client.delete("n")
        watcher.wait_reads_at(node)
        watcher.watch("n")  # this client makes no other call that could reveal the fault
        client.counter_add("n")
        with inject_fault(node, fault):
            assert client.counter_add("n").number == 2
            assert not is_from(client.get("n"), node)
            assert watcher.values(2) == ["1", "2"]
        client.wait_reads_at(node)
        client.counter_add("n")
        assert watcher.values(1) == ["3"]


@soak_only
@needs_network
def test_a_watch_leaves_a_node_whose_disk_hangs(make_chaos_cluster):
    cluster = make_chaos_cluster("abc")
    if faults.freeze_follower not in cluster.faults:
        pytest.skip("no disk can be frozen here")
    node = faults.follower_of(cluster, random.Random(1))
    with connect(cluster) as writer, connect(cluster, zone=node.zone) as watcher:
        watcher.wait_reads_at(node)
        watcher.watch("n")
        with inject_fault(node, lambda _: faults.freeze_follower(cluster, random.Random(1))[1]):
            for _ in range(20):
                number = writer.counter_add("n").number
                assert watcher.values(1) == [str(number)]


@soak_only
def test_an_unprivileged_user_discovers_the_members(cluster):
    leader, (first, near) = cluster.wait_leader(), cluster.followers()
    setup_users(cluster)
    with connect(cluster, [first], zone=near.zone, user="writer", password="www") as client:
        wait_for(lambda: is_from(client.put("care/k"), leader), "writes at the leader")
        wait_for(lambda: is_from(client.get("care/k"), near), "reads in the client's zone")
        leader.kill()
        assert client.counter_add("care/n").number == 1


def test_no_call_fails_in_a_rolling_restart(shared):
    with connect(shared) as client:
        client.watch("rolling")
        with Repeating(lambda: client.counter_add("rolling")) as load:
            for node in shared.nodes:
                restart(shared, node)
                load.wait_more()
        count = len(load.times)
        assert shared.get("rolling") == str(count)
        assert client.values(count) == [str(i + 1) for i in range(count)]


def test_the_client_follows_added_removed_and_drained_members(cluster):
    first, *others = cluster.nodes
    with connect(cluster, [first], zone="d") as client:
        client.put("k")
        node = cluster.new_node("n4", "d")
        etcdctl_add(cluster, node)
        node.start()
        cluster.strongroom("member", "wait", node.name)
        cluster.strongroom("member", "remove", first.name, "--force", nodes=others)
        first.wait_exit()
        cluster.untrack(first)
        client.wait_reads_at(node)
        client.watch("k")
        with Repeating(lambda: client.get("k")):
            cluster.strongroom("member", "drain", node.name, "--force")
        wait_for(lambda: not is_from(client.get("k"), node), "reads to move to another node")
        client.put("k", "after")
        assert client.values(1) == ["after"]


@pytest.mark.parametrize("limit", [0, 7] if SOAK else [0])
def test_a_range_resumes_on_another_node_at_the_same_revision(shared, limit):
    node = shared.followers()[0]
    values = [f"{i:03}" * 7000 for i in range(400)]  # more than a stream buffers
    with connect(shared, zone=node.zone) as client:
        for value in values:
            client.put(f"range/{value[:3]}", value)
        client.wait_reads_at(node)
        client.range("range/", flags=PREFIX, limit=limit)
        read = client.values(130)  # past the first page
        assert len(read) < 300
        client.delete("range/", flags=PREFIX)
        with inject_fault(node, kill):
            assert read + client.values(len(values) - len(read)) == values
            client.next(expect="END")


@soak_only
@pytest.mark.parametrize("fault", [kill, pause])
def test_a_lease_outlives_the_leader(shared, fault):
    with connect(shared) as client:
        lease = client.lease_grant(ttl=5).lease
        client.put("leased", lease=lease)
        with inject_fault(shared.wait_leader(), fault):
            client.lease_wait(id=lease, timeout_ms=8000, expect="TIMEOUT")
            client.get("leased")
