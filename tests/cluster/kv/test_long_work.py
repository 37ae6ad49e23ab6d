# SPDX-License-Identifier: Apache-2.0
"""Tests that expensive requests complete without delaying other clients."""

import socket

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import http2
from harness.bulk import EVERYTHING, KEYS, count_op, first_op, full_node, put_op
from harness.cluster import LONG_TIMEOUT_S, WAIT_TIMEOUT_S
from harness.settings import reload


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with full_node(tmp_path_factory.mktemp("long")) as node:
        yield node


@pytest.fixture
def kv(node):
    with node.channel() as channel:
        yield rpc_pb2_grpc.KVStub(channel)


def test_forty_clients_read_everything_at_once(node):
    """Together, the reads take longer than the request timeout, which does not apply to them."""
    reload(node, {"client.request_timeout": "2s"})
    channels = [node.channel() for _ in range(40)]
    request = rpc_pb2.RangeRequest(**EVERYTHING, keys_only=True)
    calls = [rpc_pb2_grpc.KVStub(channel).Range.future(request, timeout=LONG_TIMEOUT_S) for channel in channels]
    for call in calls:
        assert call.result().count == KEYS
    for channel in channels:
        channel.close()
    reload(node, {})


def test_a_long_read_only_transaction_does_not_block_other_calls(node):
    """The node's only client thread receives the transaction and then a get, and must respond to the get first."""
    count = count_op()
    count.request_range.serializable = True
    calls = {
        1: (b"/etcdserverpb.KV/Txn", rpc_pb2.TxnRequest(success=[count] * 100)),
        3: (b"/etcdserverpb.KV/Range", rpc_pb2.RangeRequest(key=b"k000000", serializable=True)),
    }
    connection = socket.create_connection((node.address, node.client_port), timeout=LONG_TIMEOUT_S)
    with node.cluster.tls_context().wrap_socket(connection, server_hostname="localhost") as stream:
        stream.sendall(
            http2.PREFACE
            + http2.settings()
            + b"".join(
                http2.call(number, path, request.SerializeToString()) for number, (path, request) in calls.items()
            )
        )
        responses = ((number, payload[5:]) for kind, _, number, payload in http2.receive(stream) if kind == http2.DATA)
        (first, _), (second, message) = next(responses), next(responses)
    assert (first, second) == (3, 1)
    assert [each.response_range.count for each in rpc_pb2.TxnResponse.FromString(message).responses] == [KEYS] * 100


def test_large_transactions_of_real_clients_are_accepted(kv):
    """A lock reads all of its waiters, and deleting a tenant deletes all of its keys."""
    waiting = first_op(rpc_pb2.RangeRequest.CREATE)
    response = kv.Txn(rpc_pb2.TxnRequest(success=[put_op(b"lock"), waiting]), timeout=WAIT_TIMEOUT_S)
    assert response.responses[1].response_range.count == KEYS
    delete = rpc_pb2.RequestOp(request_delete_range=rpc_pb2.DeleteRangeRequest(key=b"k00", range_end=b"k01"))
    response = kv.Txn(rpc_pb2.TxnRequest(success=[delete, put_op(b"gone")]), timeout=WAIT_TIMEOUT_S)
    assert response.responses[0].response_delete_range.deleted == 10000
