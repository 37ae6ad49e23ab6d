# SPDX-License-Identifier: Apache-2.0
"""Tests that an operator can transfer leadership without failing any client request."""

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.workload import Workload


def member_id(node):
    return wait_for(node.status, f"{node.name} to report its status").header.member_id


def move(node, target, timeout=WAIT_TIMEOUT_S):
    with node.channel() as channel:
        return rpc_pb2_grpc.MaintenanceStub(channel).MoveLeader(
            rpc_pb2.MoveLeaderRequest(targetID=target), timeout=timeout
        )


def failure(node, target):
    with pytest.raises(grpc.RpcError) as info:
        move(node, target)
    return info.value.code(), info.value.details()


def test_with_etcdctl_under_load(cluster):
    with Workload(cluster) as workload:
        workload.wait_writes(1)
        for _ in range(4):
            leader = cluster.wait_leader()
            target = cluster.followers()[0]
            output = cluster.etcdctl("move-leader", f"{member_id(target):x}").stdout
            assert "Leadership transferred from" in output
            assert wait_for(cluster.leader, "all nodes to agree") is target
            assert target is not leader
            workload.wait_writes(10)
        assert workload.indeterminate == 0, workload.last_errors
    workload.check_end(cluster.nodes[0])


def test_invalid_transfers_are_rejected(shared):
    leader = shared.wait_leader()
    follower = shared.followers()[0]
    assert failure(follower, member_id(follower)) == (grpc.StatusCode.FAILED_PRECONDITION, "etcdserver: not leader")
    assert failure(leader, 1234) == (grpc.StatusCode.FAILED_PRECONDITION, "etcdserver: bad leader transferee")
    assert failure(leader, 0) == (grpc.StatusCode.FAILED_PRECONDITION, "etcdserver: bad leader transferee")
    assert shared.wait_leader() is leader
    assert not move(leader, member_id(leader)).HasField("header")  # it is already the leader


def test_a_member_that_is_down_does_not_stop_the_leader(cluster):
    leader = cluster.wait_leader()
    target = cluster.followers()[0]
    target_id = member_id(target)
    target.kill()
    assert failure(leader, target_id) == (
        grpc.StatusCode.UNKNOWN,
        "etcdserver: request timed out, leader transfer took too long",
    )
    assert cluster.wait_leader() is leader
    cluster.still_serves()
