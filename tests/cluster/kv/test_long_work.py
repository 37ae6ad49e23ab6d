# SPDX-License-Identifier: Apache-2.0
"""Tests that expensive requests complete without delaying other clients."""

import time

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.bulk import EVERYTHING, KEYS, count_op, first_op, full_node, put_op


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with full_node(tmp_path_factory.mktemp("long")) as node:
        yield node


@pytest.fixture
def kv(node):
    with node.channel() as channel:
        yield rpc_pb2_grpc.KVStub(channel)


def slowest_get(node, start):
    """Repeats a get on a separate connection until the call that start() returns is done. Returns that call and the
    longest latency of a get."""
    slowest = 0
    with node.channel() as channel:
        kv = rpc_pb2_grpc.KVStub(channel)
        kv.Range(rpc_pb2.RangeRequest(key=b"k000000"), timeout=60)
        call = start()
        while not call.done():
            started = time.monotonic()
            kv.Range(rpc_pb2.RangeRequest(key=b"k000000"), timeout=60)
            slowest = max(slowest, time.monotonic() - started)
    return call, slowest


def test_forty_clients_read_everything_at_once(node):
    """Together, the reads take longer than the request timeout, which does not apply to them."""
    channels = [node.channel() for _ in range(40)]
    request = rpc_pb2.RangeRequest(**EVERYTHING, keys_only=True)
    calls = [rpc_pb2_grpc.KVStub(channel).Range.future(request, timeout=300)
             for channel in channels]
    for call in calls:
        assert call.result().count == KEYS
    for channel in channels:
        channel.close()


def test_a_long_read_only_transaction_does_not_block_other_clients(node, kv, record_property):
    request = rpc_pb2.TxnRequest(success=[count_op()] * 100)
    for _ in range(5):  # a busy machine can also cause a delay, but not every time
        started = time.monotonic()
        call, slowest = slowest_get(node, lambda: kv.Txn.future(request, timeout=300))
        took = time.monotonic() - started
        counts = [response.response_range.count for response in call.result().responses]
        assert counts == [KEYS] * 100
        if slowest < took / 2:
            break
    record_property("figures", f"{took:.2f} s, others at most {slowest * 1000:.0f} ms")
    assert slowest < took / 2


def test_large_transactions_of_real_clients_are_accepted(kv):
    """A lock reads all of its waiters, and deleting a tenant deletes all of its keys."""
    waiting = first_op(rpc_pb2.RangeRequest.CREATE)
    response = kv.Txn(rpc_pb2.TxnRequest(success=[put_op(b"lock"), waiting]), timeout=60)
    assert response.responses[1].response_range.count == KEYS
    delete = rpc_pb2.RequestOp(request_delete_range=rpc_pb2.DeleteRangeRequest(
        key=b"k00", range_end=b"k01"))
    response = kv.Txn(rpc_pb2.TxnRequest(success=[delete, put_op(b"gone")]), timeout=60)
    assert response.responses[0].response_delete_range.deleted == 10000
