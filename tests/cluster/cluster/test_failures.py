# SPDX-License-Identifier: Apache-2.0
"""Tests that acknowledged writes survive the failure of any node, or of all nodes."""

import os
import random
import signal

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.consistency import everything, wait_equal
from harness.runner.soak import SOAK, seed_of_run
from harness.workload import Workload

pytestmark = pytest.mark.on_disk

KILL_ROUNDS = int(os.environ.get("STRONGROOM_KILL_ROUNDS", "200" if SOAK else "20"))


def test_writes_continue_after_the_leader_dies(cluster):
    for i in range(20):
        cluster.put(f"before/{i}", str(i))
    leader = cluster.wait_leader()
    leader.kill()
    # Like a user's command, this one lists all endpoints, including the dead one.
    cluster.put("after", "1")
    for i in range(20):
        assert cluster.get(f"before/{i}") == str(i)
    leader.start()
    cluster.wait_ready()
    assert cluster.get("after", nodes=[leader]) == "1"
    wait_equal(cluster.nodes)


def test_a_restarted_follower_catches_up(cluster):
    follower = cluster.followers()[0]
    cluster.put("catch-up", "0")
    follower.kill()
    for i in range(1, 30):
        cluster.put("catch-up", str(i))
    follower.start()
    cluster.wait_ready()
    assert cluster.get("catch-up", nodes=[follower]) == "29"
    wait_equal(cluster.nodes)


def test_without_a_quorum_nothing_is_acknowledged(cluster):
    cluster.put("minority", "1")
    survivor, *others = cluster.nodes
    assert cluster.get("minority", nodes=[survivor]) == "1"  # so the survivor has applied it
    for node in others:
        node.kill()
    failed = cluster.etcdctl("put", "minority", "2", nodes=[survivor], check=False, timeout=3)
    assert failed.returncode != 0
    failed = cluster.etcdctl("get", "minority", nodes=[survivor], check=False, timeout=3)
    assert failed.returncode != 0
    stale = cluster.etcdctl("get", "minority", "--consistency=s", "--print-value-only", nodes=[survivor])
    assert stale.stdout == "1\n"
    for node in others:
        node.start()
    cluster.wait_ready()
    assert cluster.get("minority") in ("1", "2")  # the second put was never acknowledged
    cluster.put("minority", "3")
    assert cluster.get("minority") == "3"


def test_restart_of_all_keeps_everything(cluster):
    for i in range(50):
        cluster.put(f"kept/{i}", f"value {i}")
    cluster.etcdctl("del", "kept/7")
    leader = cluster.wait_leader()
    assert (
        cluster.get("kept/7", nodes=[leader]) == ""
    )  # so it has applied the delete, even if a follower acknowledged it
    revision, before = everything(leader)
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start()
    cluster.wait_ready()
    wait_equal(cluster.nodes)
    assert everything(cluster.nodes[0]) == (revision, before)
    for node in cluster.nodes:  # again, with a graceful stop
        assert node.stop() == 0, node.log()
    for node in cluster.nodes:
        node.start()
    cluster.wait_ready()
    wait_equal(cluster.nodes)
    assert everything(cluster.nodes[0]) == (revision, before)
    cluster.still_serves()


def test_a_stopping_leader_transfers_leadership(cluster):
    with Workload(cluster) as workload:
        workload.wait_writes(1)
        leader = cluster.wait_leader()
        assert leader.stop() == 0, leader.log()
        workload.wait_writes(1)
        leader.start()
        cluster.wait_ready()
        workload.wait_writes(1)
    workload.check_end(leader)


def test_a_frozen_leader_serves_nothing_stale(cluster):
    """A paused leader does not know that time has passed and that another leader was elected. When it resumes, it
    must not serve reads from its old state: neither the workload's reads nor those that queued up during the
    pause."""
    with Workload(cluster, readers=4, call_timeout_s=1) as workload:
        for _ in range(4):
            frozen = cluster.wait_leader()
            with frozen.channel() as channel:
                stub = rpc_pb2_grpc.KVStub(channel)
                stub.Range(rpc_pb2.RangeRequest(key=b"health"), timeout=WAIT_TIMEOUT_S)
                frozen.process.send_signal(signal.SIGSTOP)
                try:
                    workload.wait_writes(6)
                    queued = [workload.read_later(stub) for _ in range(100)]
                finally:
                    frozen.process.send_signal(signal.SIGCONT)
                for check in queued:
                    check()
            workload.wait_writes(20)
            assert workload.violations == []
    cluster.wait_ready()
    for node in cluster.nodes:
        workload.check_end(node)
    wait_equal(cluster.nodes)


def kill_round(cluster, workload, chooser, number):
    """Kills and restarts one node, or all nodes in every fifth round. Writes must continue while there is a quorum."""
    victims = list(cluster.nodes) if number % 5 == 4 else [chooser.choice(cluster.nodes)]
    for node in victims:
        node.kill()
    if len(victims) == 1:
        workload.wait_writes(20)
    for node in victims:
        node.start()
    workload.wait_writes(20)
    for node in victims:
        wait_for(lambda node=node: cluster.can_read(node), f"{node.name} to serve")


def test_kill_rounds_lose_nothing_and_read_nothing_stale(cluster):
    chooser = random.Random(seed_of_run())
    with Workload(cluster) as workload:
        workload.wait_writes(1)
        for number in range(KILL_ROUNDS):
            kill_round(cluster, workload, chooser, number)
            assert workload.violations == []
    print(f"{workload.writes} writes, {workload.indeterminate} with unknown outcome, {workload.reads} reads")
    assert workload.writes > 0 and workload.reads > 0
    cluster.wait_ready()
    for node in cluster.nodes:
        workload.check_end(node)
    wait_equal(cluster.nodes)
