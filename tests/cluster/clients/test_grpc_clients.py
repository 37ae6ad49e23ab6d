# SPDX-License-Identifier: Apache-2.0
"""Tests optional features of the gRPC libraries that etcd supports."""

import contextlib

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import LONG_TIMEOUT_S, WAIT_TIMEOUT_S, Cluster


@pytest.fixture(scope="module")
def kv(tmp_path_factory):
    """Its requests may wait in the queue for as long as they need."""
    client = {"request_timeout": f"{LONG_TIMEOUT_S}s"}
    with (
        contextlib.closing(Cluster(tmp_path_factory.mktemp("grpc"), 3, client=client)) as cluster,
        cluster.nodes[0].channel() as channel,
    ):
        cluster.start()
        yield rpc_pb2_grpc.KVStub(channel)


@pytest.mark.parametrize("compression", [grpc.Compression.Gzip, grpc.Compression.Deflate])
def test_compressed_requests(kv, compression):
    for value in (b"", b"v", b"v" * 1000000):
        kv.Put(rpc_pb2.PutRequest(key=b"packed", value=value), compression=compression, timeout=WAIT_TIMEOUT_S)
        response = kv.Range(rpc_pb2.RangeRequest(key=b"packed"), compression=compression, timeout=WAIT_TIMEOUT_S)
        assert response.kvs[0].value == value


def test_many_large_puts_at_once_on_one_connection(kv):
    """The puts total 100 MB. They are queued, and none is rejected."""
    value = b"v" * 1000000
    calls = [
        kv.Put.future(rpc_pb2.PutRequest(key=b"large/%d" % (i % 10), value=value), timeout=LONG_TIMEOUT_S)
        for i in range(100)
    ]
    for call in calls:
        call.result()
    kv.DeleteRange(rpc_pb2.DeleteRangeRequest(key=b"large/", range_end=b"large0"), timeout=WAIT_TIMEOUT_S)


def test_a_health_watch_fails_when_the_node_stops(one_node):
    """A health watch fails as soon as the node stops, instead of hanging."""
    one_node.start()
    node = one_node.nodes[0]
    with node.channel() as channel:
        statuses = channel.unary_stream("/grpc.health.v1.Health/Watch")(b"", timeout=WAIT_TIMEOUT_S)
        assert next(statuses) == b"\x08\x01"  # SERVING
        node.stop()
        with pytest.raises(grpc.RpcError) as raised:
            next(statuses)
    assert raised.value.code() == grpc.StatusCode.UNAVAILABLE
    assert raised.value.details() == "etcdserver: server stopped"
