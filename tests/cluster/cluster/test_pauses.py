# SPDX-License-Identifier: Apache-2.0
"""Machines that stand still for a while, and disks that do not answer: a virtual machine is moved or
snapshotted, a storage array fails over. Nodes go on where they were."""

import signal
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.admin import admin
from harness.cluster import Cluster, wait_for
from harness.consistency import wait_equal
from harness.faults import disk
from harness.faults.disk import Disk
from harness.workload import Workload

PAUSE_S = 32  # after 30 s a node once took its disk for a broken one, and ended


@pytest.fixture
def disks(tmp_path):
    """Three nodes, each with a disk of its own that can be frozen."""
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
            each.thaw()  # nobody who waits for it can be killed
        cluster.close()
        for each in made:
            each.close()


def signal_all(nodes, number):
    for node in nodes:
        node.process.send_signal(number)


def check_all(cluster, workload):
    """Nobody has ended, nothing is lost, and all hold the same."""
    cluster.wait_ready()
    cluster.check_alive()
    for node in cluster.nodes:
        workload.check_end(node)
    wait_equal(cluster.nodes)


def test_nodes_that_stood_still_go_on(cluster):
    """All at once, under writes."""
    with Workload(cluster) as workload:
        workload.wait_writes(20)
        leader = cluster.wait_leader()
        signal_all(cluster.nodes, signal.SIGSTOP)
        time.sleep(PAUSE_S)
        signal_all(cluster.nodes, signal.SIGCONT)
        workload.wait_writes(20)
    check_all(cluster, workload)
    assert "process pause detected" in leader.log()


def test_disks_that_did_not_answer_for_a_while_cost_no_node(disks):
    """All at once, under writes: as when what is behind them fails over."""
    with Workload(disks) as workload:
        workload.wait_writes(20)
        for node in disks.nodes:
            node.disk.freeze()
        time.sleep(PAUSE_S)
        for node in disks.nodes:
            node.disk.thaw()
        workload.wait_writes(20)
    check_all(disks, workload)


def write_is_refused(node):
    with node.channel() as channel:
        try:
            rpc_pb2_grpc.KVStub(channel).Put(rpc_pb2.PutRequest(key=b"w", value=b"0"), timeout=10)
        except grpc.RpcError as error:
            return error.code() == grpc.StatusCode.UNAVAILABLE and "no leader" in error.details()
    return False


def test_a_leader_whose_disk_does_not_answer_makes_way(disks):
    """The others go on; it says why it does not, still reads what it has, and comes back."""
    leader = disks.wait_leader()
    disks.put("read", "locally")
    with Workload(disks) as workload:
        workload.wait_writes(20)
        leader.disk.freeze()
        wait_for(lambda: any(node.status().leader == node.status().header.member_id
                             for node in disks.nodes if node is not leader), "another leader")
        wait_for(lambda: admin(leader, "/readyz")[0] == 503, "it to say that it is not ready")
        wait_for(lambda: "disk write stalled" in admin(leader, "/readyz")[1], "the reason")
        assert admin(leader, "/livez")[0] == 200
        workload.wait_writes(100)
        assert write_is_refused(leader)  # at once: the client asks another
        local = disks.etcdctl("get", "read", "--consistency=s", "--print-value-only",
                              nodes=[leader])
        assert local.stdout == "locally\n"
        leader.disk.thaw()
        wait_for(lambda: admin(leader, "/readyz")[0] == 200, "it to be ready again")
        workload.wait_writes(20)
    check_all(disks, workload)
