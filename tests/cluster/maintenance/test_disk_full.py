# SPDX-License-Identifier: Apache-2.0
"""Tests that a node with a full disk rejects only puts, with etcd's quota error. No acknowledged write is lost, and
the node recovers automatically when space is freed."""

import os

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.admin import admin
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.consistency import wait_equal
from harness.faults import disk
from harness.faults.disk import MIB, Disk
from harness.faults.space import EXCEEDED, get, put, rejects_puts
from harness.install import bootstrap
from harness.workload import Workload

RESERVE = 12 * MIB

pytestmark = pytest.mark.skipif(disk.missing() is not None, reason=str(disk.missing()))


@pytest.fixture
def disks(tmp_path):
    """Three nodes, each with its own disk."""
    cluster = Cluster(
        tmp_path,
        3,
        storage={
            "memtable_entries": 64,
            "index_buffer_entries": 128,
            "log_segment_bytes": MIB,
            "log_retention_bytes": 2 * MIB,
            "disk_reserve_bytes": RESERVE,
        },
    )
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
        cluster.close()
        for each in made:
            each.close()


def member_id(node):
    return wait_for(node.status, f"{node.name} to respond").header.member_id


def shows_alarm(node, of):
    """Returns whether `node` lists a NOSPACE alarm for the member `of`."""
    return f"memberID:{member_id(of)} alarm:NOSPACE" in node.cluster.etcdctl("alarm", "list", nodes=[node]).stdout


def expect_low_space(node):
    """Checks that the node rejects puts and reports that it is low on space, and that all members list its alarm."""
    # The alarms of the others can make it reject puts before it has measured its own disk.
    wait_for(lambda: "strongroom_has_space 0" in admin(node, "/metrics")[1], f"{node.name} to notice the shortage")
    wait_for(lambda: rejects_puts(node), f"{node.name} to reject puts")
    assert shows_alarm(node, node)
    for other in node.cluster.nodes:
        wait_for(lambda other=other: shows_alarm(other, node), f"{other.name} to list the alarm")
    status = node.cluster.etcdctl_json("endpoint", "status", nodes=[node])
    assert any("alarm:NOSPACE" in error for error in status[0]["Status"]["errors"])
    code, page = admin(node, "/health")
    assert (code, "ALARM NOSPACE" in page) == (503, True)
    assert admin(node, "/livez")[0] == 200


def expect_recovered(node):
    wait_for(lambda: put(node, "probe") is None, f"{node.name} to accept puts again")
    for other in node.cluster.nodes:
        wait_for(lambda other=other: not shows_alarm(other, node), f"{other.name} to clear the alarm")
    # Other nodes that were low on space may recover slightly later. Until then, every node reports unhealthy.
    wait_for(lambda: admin(node, "/health")[0] == 200, f"{node.name} to be healthy")


def expect_cleanup_works(cluster, node):
    """Checks that deletes, compaction, and linearizable reads work through `node`."""
    assert cluster.etcdctl("del", "rubbish/", "--prefix", nodes=[node]).stdout.strip() != "0"
    revision = node.status().header.revision
    assert "compacted" in cluster.etcdctl("compaction", str(revision), nodes=[node]).stdout
    assert get(node, "kept") == b"kept"


def write_deletable_keys(node, count=40):
    for i in range(count):
        assert put(node, f"rubbish/{i}", b"r" * 10000) is None


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_one_node_is_low_on_space(disks, role):
    """Free space is below the reserve. The node rejects puts and serves all other requests."""
    leader = disks.wait_leader()
    node = leader if role == "leader" else disks.followers()[0]
    assert put(leader, "kept", b"kept") is None
    write_deletable_keys(leader)
    with Workload(disks) as workload:
        workload.wait_writes(5)
        node.disk.fill(leave=RESERVE // 2)
        expect_low_space(node)
        expect_cleanup_works(disks, node)
        for other in disks.nodes:
            if other is not node:
                assert put(other, f"through/{other.name}") is None
        workload.wait_writes(20)
        node.disk.empty()
        expect_recovered(node)
        assert workload.violations == []
    disks.wait_ready()
    workload.check_end(node)
    wait_equal(disks.nodes)


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_one_node_has_no_space_at_all(disks, role):
    """Neither the node's log nor its database can grow. The others keep serving without it."""
    leader = disks.wait_leader()
    node = leader if role == "leader" else disks.followers()[0]
    others = [other for other in disks.nodes if other is not node]
    assert put(leader, "kept", b"kept") is None
    with Workload(disks) as workload:
        workload.wait_writes(5)
        node.disk.fill()

        def log_is_full():
            for other in others:
                put(other, "filler", b"f" * 200000)
            return "Raft log out of disk space" in node.log()

        wait_for(log_is_full, f"the log of {node.name} to be full")
        wait_for(lambda: all(put(other, "more") is None for other in others), "the others to accept puts")
        assert disks.wait_leader() is not node
        wait_for(lambda: rejects_puts(node), f"{node.name} to reject puts")
        assert get(node, "kept", serializable=True) == b"kept"
        code, page = admin(node, "/readyz")
        assert (code, "disk" in page) == (503, True), page
        workload.wait_writes(20)
        assert node.is_running()
        node.disk.empty()
        expect_recovered(node)
        assert admin(node, "/readyz")[0] == 200
        assert workload.violations == []
    disks.wait_ready()
    for each in disks.nodes:
        workload.check_end(each)
    wait_equal(disks.nodes)


def test_puts_through_a_large_disk_leave_the_reserve_of_the_small_ones(disks):
    """The member that receives the puts has space, and learns of the shortage only from the others' alarms."""
    large, *small = disks.nodes
    assert put(large, "kept", b"kept") is None
    for node in disks.nodes:
        assert node.stop() == 0
        # The larger reserve leaves only a few MiB of the disk for puts.
        reserve = 44 * MIB if node in small else MIB
        disks.storage = {**disks.storage, "memtable_bytes": MIB, "disk_reserve_bytes": reserve}
        node.write_config()
    disks.start()
    value = os.urandom(MIB // 2)
    with large.channel() as channel, pytest.raises(grpc.RpcError) as rejected:
        for i in range(1000):
            request = rpc_pb2.PutRequest(key=b"rubbish/%d" % i, value=value)
            rpc_pb2_grpc.KVStub(channel).Put(request, timeout=WAIT_TIMEOUT_S)
    assert rejected.value.details() == EXCEEDED
    assert "strongroom_has_space 1" in admin(large, "/metrics")[1]
    assert min(node.disk.free() for node in small) > 16 * MIB
    expect_cleanup_works(disks, small[0])


def test_a_voter_that_is_down_does_not_count_as_having_space(disks):
    leader, (full, down) = disks.wait_leader(), disks.followers()
    assert put(leader, "kept", b"kept") is None
    write_deletable_keys(leader)
    full.disk.fill(leave=RESERVE // 2)
    expect_low_space(full)
    assert put(leader, "probe") is None
    drain = disks.strongroom("member", "drain", down.name, check=False)
    assert drain.returncode != 0 and "another voter is out of space" in drain.stderr, drain.stderr
    assert down.stop() == 0
    wait_for(lambda: rejects_puts(leader), "the leader to reject puts")
    expect_cleanup_works(disks, leader)
    down.start()
    wait_for(lambda: put(leader, "probe") is None, "the leader to accept puts again")


def test_a_voter_with_a_stalled_disk_does_not_count_as_having_space(disks):
    leader, (full, stalled) = disks.wait_leader(), disks.followers()
    assert put(leader, "kept", b"kept") is None
    write_deletable_keys(leader)
    full.disk.fill(leave=RESERVE // 2)
    expect_low_space(full)
    stalled.disk.freeze()
    try:
        wait_for(lambda: rejects_puts(leader), "the leader to reject puts")
        expect_cleanup_works(disks, leader)
    finally:
        stalled.disk.thaw()
    wait_for(lambda: put(leader, "probe") is None, "the leader to accept puts again")
    # The full voter itself may be drained, as to enlarge its disk.
    wait_for(lambda: disks.strongroom("member", "drain", full.name, check=False).returncode == 0, "the drain")
    assert full.wait_exit() == 0


def test_a_start_on_a_full_disk_waits_for_space(one_node):
    """The node logs the cause and the directory, and starts normally once there is space."""
    node = one_node.nodes[0]
    waits = 'msg="startup is waiting for disk space"'
    node.disk = Disk(node.dir / "disk")
    try:
        node.data_dir = node.disk.mountpoint / "data"
        node.write_config()
        bootstrap.permit(node.data_dir)
        one_node.permits_bootstrap = False  # a full disk has no space for another permission
        node.disk.fill()
        node.start()
        wait_for(lambda: waits in node.log(), "the node to log that it is waiting")
        line = next(line for line in node.log().splitlines() if waits in line)
        for words in (str(node.data_dir), "No space left on device", "free up"):
            assert words in line, line
        assert node.stop() == 0
        node.start()
        wait_for(lambda: node.log().count(waits) == 2, "the node to wait again")
        node.disk.empty()
        one_node.wait_ready()
        one_node.put("k", "v")
    finally:
        one_node.close()
        node.disk.close()


def test_all_nodes_have_no_space(disks):
    """No write is acknowledged unless it is durable. Nodes that are killed while their disks are full start again."""
    leader = disks.wait_leader()
    assert put(leader, "kept", b"kept") is None
    write_deletable_keys(leader)
    with Workload(disks) as workload:
        workload.wait_writes(5)
        for node in disks.nodes:
            node.disk.fill(leave=RESERVE // 2)
        for node in disks.nodes:
            expect_low_space(node)
        expect_cleanup_works(disks, disks.nodes[0])
        for node in disks.nodes:
            node.disk.fill()
        for node in disks.nodes:
            wait_for(lambda node=node: rejects_puts(node), f"{node.name} to reject puts")
            assert get(node, "kept") == b"kept"
        for node in disks.nodes:
            node.kill()
        for node in disks.nodes:
            node.start()
        for node in disks.nodes:
            wait_for(lambda node=node: node.status() or "startup is waiting" in node.log(), f"{node.name} to start")
            node.disk.empty()
        disks.wait_ready()
        for node in disks.nodes:
            expect_recovered(node)
        workload.wait_writes(10)
        assert workload.violations == []
    for node in disks.nodes:
        workload.check_end(node)
    wait_equal(disks.nodes)
