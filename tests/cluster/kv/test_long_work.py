# SPDX-License-Identifier: Apache-2.0
"""Who asks for much gets it, and nobody else waits for it."""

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


def slowest_get(node, begin):
    """Get a key on a connection of its own until the call is done that begin() makes: that call, and
    the longest that a get took."""
    slowest = 0
    with node.channel() as channel:
        kv = rpc_pb2_grpc.KVStub(channel)
        kv.Range(rpc_pb2.RangeRequest(key=b"k000000"), timeout=60)
        call = begin()
        while not call.done():
            began = time.monotonic()
            kv.Range(rpc_pb2.RangeRequest(key=b"k000000"), timeout=60)
            slowest = max(slowest, time.monotonic() - began)
    return call, slowest


def test_forty_clients_read_everything_at_once(node):
    """Together it takes longer than the request timeout, which is not for them."""
    channels = [node.channel() for _ in range(40)]
    request = rpc_pb2.RangeRequest(**EVERYTHING, keys_only=True)
    calls = [rpc_pb2_grpc.KVStub(channel).Range.future(request, timeout=300)
             for channel in channels]
    for call in calls:
        assert call.result().count == KEYS
    for channel in channels:
        channel.close()


def test_a_reading_transaction_of_a_hundred_counts_holds_nobody_up(node, kv, record_property):
    request = rpc_pb2.TxnRequest(success=[count_op()] * 100)
    for _ in range(5):  # a busy machine holds us up, too, but not each time
        began = time.monotonic()
        call, slowest = slowest_get(node, lambda: kv.Txn.future(request, timeout=300))
        took = time.monotonic() - began
        counts = [response.response_range.count for response in call.result().responses]
        assert counts == [KEYS] * 100
        if slowest < took / 2:
            break
    record_property("figures", f"{took:.2f} s, others at most {slowest * 1000:.0f} ms")
    assert slowest < took / 2


def test_what_real_clients_send_is_taken(kv):
    """A lock looks at all who wait for it, a tenant goes with all that it has."""
    waiting = first_op(rpc_pb2.RangeRequest.CREATE)
    answer = kv.Txn(rpc_pb2.TxnRequest(success=[put_op(b"lock"), waiting]), timeout=60)
    assert answer.responses[1].response_range.count == KEYS
    delete = rpc_pb2.RequestOp(request_delete_range=rpc_pb2.DeleteRangeRequest(
        key=b"k00", range_end=b"k01"))
    answer = kv.Txn(rpc_pb2.TxnRequest(success=[delete, put_op(b"gone")]), timeout=60)
    assert answer.responses[0].response_delete_range.deleted == 10000
