# SPDX-License-Identifier: Apache-2.0
"""Tests that a 2.5 KB transaction cannot block all writes by scanning the key space 127 times."""

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.bulk import EVERYTHING, first_op, full_node, put_op
from harness.cluster import LONG_TIMEOUT_S
from harness.process import cpu_seconds


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with full_node(tmp_path_factory.mktemp("heavy")) as node:
        yield node


def compare_all():
    return rpc_pb2.Compare(**EVERYTHING, target=rpc_pb2.Compare.VERSION, result=rpc_pb2.Compare.GREATER, version=0)


def processor_time(node, request):
    """Sends the request. Returns its error or None, and the processor time that the node used, which unlike the
    latency does not depend on the load of the machine."""
    with node.channel() as channel:
        before = cpu_seconds(node)
        error = rpc_pb2_grpc.KVStub(channel).Txn.future(request, timeout=LONG_TIMEOUT_S).exception()
        return error, cpu_seconds(node) - before


@pytest.mark.parametrize(
    "scanning",
    [
        lambda scans: rpc_pb2.TxnRequest(compare=[compare_all()] * scans, success=[put_op(b"x")]),
        lambda scans: rpc_pb2.TxnRequest(success=[first_op(rpc_pb2.RangeRequest.VALUE)] * scans + [put_op(b"x")]),
    ],
    ids=["compares", "sorted"],
)
def test_a_small_transaction_cannot_hold_up_all_writes(node, scanning, record_property):
    assert scanning(127).ByteSize() < 4096
    error, two_scans_s = processor_time(node, scanning(2))
    assert error is None
    error, rejected_s = processor_time(node, scanning(127))
    assert error.code() == grpc.StatusCode.INVALID_ARGUMENT
    assert "a write may examine about 250000 keys" in error.details()
    record_property("figures", f"{rejected_s:.2f} s of processor time, and {two_scans_s:.2f} s for two scans")
    assert rejected_s < 16 * (two_scans_s + 0.01)  # all scans would take 63 times as long; times are rounded to 10 ms
    node.cluster.still_serves()
