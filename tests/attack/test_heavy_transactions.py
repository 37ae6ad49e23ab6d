# SPDX-License-Identifier: Apache-2.0
"""Tests that a 2.5 KB transaction cannot block all writes by scanning the key space 128 times."""

import threading
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.bulk import EVERYTHING, first_op, full_node, put_op


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with full_node(tmp_path_factory.mktemp("heavy")) as node:
        yield node


def compare_all():
    return rpc_pb2.Compare(**EVERYTHING, target=rpc_pb2.Compare.VERSION,
                           result=rpc_pb2.Compare.GREATER, version=0)


class Writer:
    """Writes on a separate connection and records the highest latency."""

    def __init__(self, node):
        self.node, self.slowest, self.stopping = node, 0, threading.Event()
        self.thread = threading.Thread(target=self._write)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.thread.join()

    def _write(self):
        with self.node.channel() as channel:
            kv = rpc_pb2_grpc.KVStub(channel)
            while not self.stopping.is_set():
                began = time.monotonic()
                kv.Put(rpc_pb2.PutRequest(key=b"x", value=b"v"), timeout=60)
                self.slowest = max(self.slowest, time.monotonic() - began)


@pytest.mark.parametrize("request_of_little", [
    rpc_pb2.TxnRequest(compare=[compare_all()] * 128, success=[put_op(b"x")]),
    rpc_pb2.TxnRequest(success=[first_op(rpc_pb2.RangeRequest.VALUE)] * 127 + [put_op(b"x")])],
    ids=["compares", "sorted"])
def test_a_small_transaction_cannot_hold_up_all_writes(node, request_of_little, record_property):
    assert request_of_little.ByteSize() < 4096
    with node.channel() as channel, Writer(node) as writer:
        with pytest.raises(grpc.RpcError) as failed:
            rpc_pb2_grpc.KVStub(channel).Txn(request_of_little, timeout=300)
    assert failed.value.code() == grpc.StatusCode.INVALID_ARGUMENT
    assert "a writing transaction may examine at most 250000 keys" in failed.value.details()
    record_property("figures", f"the slowest put took {writer.slowest * 1000:.0f} ms")
    assert writer.slowest < 5
