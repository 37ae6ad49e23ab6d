# SPDX-License-Identifier: Apache-2.0
"""Tests that nodes recover from process pauses and disk stalls, which happen when a virtual machine is migrated or
snapshotted, or when a storage array fails over."""

import signal
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.admin import admin
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.consistency import wait_equal
from harness.faults import disk
from harness.faults.disk import Disk
from harness.workload import Workload

PAUSE_S = 32  # a node must not treat its disk as failed after 30 s


@pytest.fixture
def disks(tmp_path):
    """Three nodes, each with its own disk that can be frozen."""
    if disk.missing() is not None:
        pytest.skip(disk.missing())
    cluster = Cluster(tmp_path, 3)
    made = []
    try:
        for node in cluster.nodes:
            node.disk = Disk(node.dir / "disk")
            made.append(node.disk)
            node.data_dir = node.disk.mountpoint / "data"
            node.write_config()
        cluster.start()
        yield cluster
    finally:
        for each in made:
            each.thaw()  # a process that is blocked on a frozen disk cannot be killed
        cluster.close()
        for each in made:
            each.close()


def signal_all(nodes, number):
    for node in nodes:
        node.process.send_signal(number)


def check_all(cluster, workload):
    """Checks that no node has exited, no write is lost, and all nodes have the same state."""
    cluster.wait_ready()
    cluster.check_alive()
    for node in cluster.nodes:
        workload.check_end(node)
    wait_equal(cluster.nodes)


def test_paused_nodes_resume(cluster):
    """Pauses all nodes at once, under write load."""
    with Workload(cluster) as workload:
        workload.wait_writes(20)
        leader = cluster.wait_leader()
        signal_all(cluster.nodes, signal.SIGSTOP)
        time.sleep(PAUSE_S)
        signal_all(cluster.nodes, signal.SIGCONT)
        workload.wait_writes(20)
    check_all(cluster, workload)
    assert "process pause detected" in leader.log()


def test_all_nodes_survive_a_disk_stall(disks):
    """Freezes all disks at once, under write load, as when shared storage fails over."""
    with Workload(disks) as workload:
        workload.wait_writes(20)
        for node in disks.nodes:
            node.disk.freeze()
        time.sleep(PAUSE_S)
        for node in disks.nodes:
            node.disk.thaw()
        workload.wait_writes(20)
    check_all(disks, workload)


def write_is_rejected(node):
    with node.channel() as channel:
        try:
            rpc_pb2_grpc.KVStub(channel).Put(rpc_pb2.PutRequest(key=b"w", value=b"0"), timeout=WAIT_TIMEOUT_S)
        except grpc.RpcError as error:
            return error.code() == grpc.StatusCode.UNAVAILABLE and "no leader" in error.details()
    return False


def test_a_leader_with_a_stalled_disk_steps_down(disks):
    """The others keep serving. The old leader reports why it is not ready, still serves serializable reads, and
    recovers."""
    leader = disks.wait_leader()
    disks.put("read", "locally")
    with Workload(disks) as workload:
        workload.wait_writes(20)
        leader.disk.freeze()
        wait_for(
            lambda: any(
                node.status().leader == node.status().header.member_id for node in disks.nodes if node is not leader
            ),
            "another leader",
        )
        wait_for(lambda: admin(leader, "/readyz")[0] == 503, "the old leader to report that it is not ready")
        wait_for(lambda: "disk write stalled" in admin(leader, "/readyz")[1], "the reason")
        assert admin(leader, "/livez")[0] == 200
        workload.wait_writes(100)
        assert write_is_rejected(leader)  # immediately, so that the client can try another node
        local = disks.etcdctl("get", "read", "--consistency=s", "--print-value-only", nodes=[leader])
        assert local.stdout == "locally\n"
        leader.disk.thaw()
        wait_for(lambda: admin(leader, "/readyz")[0] == 200, "the old leader to be ready again")
        workload.wait_writes(20)
    check_all(disks, workload)
