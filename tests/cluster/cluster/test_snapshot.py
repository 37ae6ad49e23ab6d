# SPDX-License-Identifier: Apache-2.0
"""Tests that a member that lags behind the retained log receives a snapshot, even if nodes fail during the transfer."""

import json
import random
import signal
import threading
import time

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.admin import metric, page
from harness.cluster import LONG_TIMEOUT_S, WAIT_TIMEOUT_S, wait_for
from harness.snapshot import lagging as lagging


def read_all(node):
    """Returns the node's local records, with a serializable read."""
    with node.channel() as channel:
        response = rpc_pb2_grpc.KVStub(channel).Range(
            rpc_pb2.RangeRequest(key=b"large/", range_end=b"large0", serializable=True), timeout=WAIT_TIMEOUT_S
        )
    return {pair.key: (pair.value, pair.mod_revision, pair.version) for pair in response.kvs}


def installed(node, times=1):
    return node.log().count('msg="stopped; restarting"') >= times


def check_equal(cluster, node):
    """Checks that the node has the leader's data and serves requests."""
    cluster.wait_ready()
    assert read_all(node) == read_all(cluster.wait_leader())
    cluster.still_serves()
    assert node.status().header.revision == cluster.wait_leader().status().header.revision


def check_pages(cluster, node):
    """Checks that /status and /metrics agree that the transfer is complete."""

    def caught_up():
        return json.loads(page(node, "status"))["zones_survivable"] == 1

    wait_for(caught_up, "all to be caught up")
    status = json.loads(page(node, "status"))
    assert status["node"] == node.name and not status["is_leader"] and status["alarms"] == []
    assert status["receiving_snapshot"] is None
    assert {member["name"]: member["zone"] for member in status["members"]} == {
        node.name: node.zone for node in cluster.nodes
    }
    assert all(
        member["role"] == "voter" and member["up"] and member["snapshot_total_bytes"] == 0
        for member in status["members"]
    )
    assert "\nstrongroom_cluster_zones_survivable 1\n" in page(node, "metrics")
    assert "\nstrongroom_cluster_zone_failure_tolerance 1\n" in page(node, "metrics")
    sent = sum(
        int(page(other, "metrics").split("\nstrongroom_snapshot_sent_bytes_total ")[1].split()[0])
        for other in cluster.nodes
    )
    assert sent > 1_000_000


def test_a_lagging_follower_receives_a_snapshot(lagging):
    cluster, follower = lagging
    follower.start()
    wait_for(lambda: installed(follower), "the follower to install a snapshot", LONG_TIMEOUT_S)
    check_equal(cluster, follower)
    check_pages(cluster, follower)
    assert 'msg="snapshot sent"' in "".join(node.log() for node in cluster.nodes)
    # After a restart, the follower uses its own data and needs no second snapshot.
    assert follower.stop() == 0
    follower.start()
    check_equal(cluster, follower)
    assert not installed(follower, 2)


def stop_before_installation(cluster, follower):
    """Lets the follower receive and verify a snapshot, and exit because it cannot move its old state aside."""
    others = [node for node in cluster.nodes if node is not follower]
    obstacle = follower.data_dir / "replaced" / "obstacle"  # it would fail the start too, so it comes later
    opened = follower.log().count('msg="storage open"')
    try:
        for node in others:
            node.process.send_signal(signal.SIGSTOP)
        follower.start()
        wait_for(lambda: follower.log().count('msg="storage open"') > opened, "the follower to start")
        obstacle.mkdir(parents=True)
    finally:
        for node in others:
            node.process.send_signal(signal.SIGCONT)
    assert follower.wait_exit() != 0 and (follower.data_dir / "incoming" / "complete").exists()
    obstacle.rmdir()


@pytest.mark.parametrize("corruption", ["pages", "value"])
def test_a_snapshot_that_is_corrupted_while_the_node_is_down_is_rejected(lagging, corruption):
    cluster, follower = lagging
    cluster.storage = {**cluster.storage, "start_check_bytes": 1}  # as for a large database
    follower.write_config()
    stop_before_installation(cluster, follower)
    path = follower.data_dir / "incoming" / "state" / "data.mdb"
    data = bytearray(path.read_bytes())
    # A page that is full of ciphertext is a part of a value, which no check of the structure reads.
    of_values = [at for at in range(0, len(data), 4096) if data.count(0, at, at + 4096) < 100]
    at = of_values[len(of_values) // 2]
    if corruption == "pages":
        data[at : at + (1 << 20)] = bytes(1 << 20)
    else:
        data[at + 100] ^= 1
    path.write_bytes(data)
    follower.start()
    wait_for(lambda: 'msg="snapshot installed"' in follower.log(), "an installation", LONG_TIMEOUT_S)
    assert 'msg="received snapshot rejected"' in follower.log()
    check_equal(cluster, follower)


def limit_rate(cluster, bytes_per_second):
    """Slows snapshot transfers, so that a test has time to kill a node during one."""
    cluster.raft["snapshot_bytes_per_second"] = bytes_per_second
    for node in cluster.nodes:
        node.write_config()
    for node in cluster.nodes:
        if node.is_running():
            assert node.stop() == 0
            node.start()
            cluster.wait_leader()


def test_the_receiver_is_killed_at_random_times(lagging):
    """Kills the follower repeatedly during the transfer, and then the leader. The follower must have the old state
    or the new one, never a mixture."""
    cluster, follower = lagging
    limit_rate(cluster, 8 << 20)
    follower.start()
    for _ in range(6):
        wait_for(lambda: "component=snapshot" in follower.log(), "the snapshot transfer to start")
        time.sleep(random.uniform(0, 1.2))
        if installed(follower):
            break
        follower.kill()
        follower.start()
    if not installed(follower):
        leader = wait_for(
            lambda: next(
                (
                    node
                    for node in cluster.nodes
                    if node is not follower and node.status().leader == node.status().header.member_id
                ),
                None,
            ),
            "a leader",
        )
        leader.kill()
        leader.start()
    cluster.wait_leader()
    # If it was killed after the transfer, it installs the snapshot at its next start, without a restart of its own.
    wait_for(
        lambda: installed(follower) or 'msg="snapshot installed"' in follower.log(),
        "the follower to install a snapshot",
        LONG_TIMEOUT_S,
    )
    check_equal(cluster, follower)


def wait_sender(cluster, follower):
    """Starts the follower and waits until it has received part of a snapshot. Returns the sender."""
    follower.start()
    wait_for(lambda: "component=snapshot" in follower.log(), "the snapshot transfer to start")
    wait_for(lambda: 'msg="up"' in follower.log().rpartition('msg="storage open"')[2], "the follower's admin port")
    wait_for(lambda: metric(follower, "snapshot_received_bytes_total") > 4 << 20, "part of the snapshot")
    senders = [
        node for node in cluster.nodes if node is not follower and metric(node, "snapshot_sends_in_progress") == 1
    ]
    assert len(senders) == 1
    return senders[0]


def wait_installed_and_equal(cluster, follower):
    wait_for(lambda: installed(follower), "the follower to install a snapshot", LONG_TIMEOUT_S)
    check_equal(cluster, follower)


def test_the_sender_is_killed(lagging):
    """The sender is killed during the transfer and stays down. The next leader sends a snapshot."""
    cluster, follower = lagging
    limit_rate(cluster, 4 << 20)
    sender = wait_sender(cluster, follower)
    other = next(node for node in cluster.nodes if node not in (sender, follower))
    assert 'msg="sending' not in other.log()  # it may lead and send as soon as the sender is dead
    sender.kill()
    assert not installed(follower)
    wait_installed_and_equal(cluster, follower)
    assert 'msg="snapshot sent"' in other.log() and 'msg="snapshot sent"' not in sender.log()
    sender.start()
    check_equal(cluster, sender)
    check_equal(cluster, follower)


@pytest.mark.parametrize("how", ["kill", "stop"])
def test_the_sender_restarts(lagging, how):
    """The sender is killed or stopped during the transfer, restarts immediately, and may lead again."""
    cluster, follower = lagging
    limit_rate(cluster, 4 << 20)
    sender = wait_sender(cluster, follower)
    if how == "stop":
        assert sender.stop() == 0  # it does not wait for the transfer
    else:
        sender.kill()
    assert not installed(follower) and 'msg="snapshot sent"' not in sender.log()
    sender.start()
    wait_installed_and_equal(cluster, follower)


def test_writes_and_compactions_during_a_transfer(lagging):
    """Puts and compactions continue during the transfer, and also reach the follower."""
    cluster, follower = lagging
    stop = threading.Event()
    failures = []

    def write():
        leader = cluster.wait_leader()
        with leader.channel() as channel:
            stub = rpc_pb2_grpc.KVStub(channel)
            i = 0
            while not stop.is_set():
                try:
                    put = stub.Put(
                        rpc_pb2.PutRequest(key=b"busy/%d" % (i % 50), value=b"%d" % i), timeout=WAIT_TIMEOUT_S
                    )
                    if i % 40 == 39:
                        stub.Compact(
                            rpc_pb2.CompactionRequest(revision=put.header.revision - 5), timeout=WAIT_TIMEOUT_S
                        )
                except Exception as error:
                    failures.append(error)
                    return
                i += 1

    thread = threading.Thread(target=write)
    thread.start()
    try:
        follower.start()
        wait_for(lambda: installed(follower), "the follower to install a snapshot", LONG_TIMEOUT_S)
    finally:
        stop.set()
        thread.join()
    assert not failures, failures
    check_equal(cluster, follower)
