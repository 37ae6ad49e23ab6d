# SPDX-License-Identifier: Apache-2.0
"""Builds requests that are exactly at, or just over, each limit in proto/limits.h."""

import pathlib
import re

from etcd3.etcdrpc import rpc_pb2

from harness.peer.wire import varint

LIMITS_H = pathlib.Path(__file__).resolve().parents[3] / "proto" / "limits.h"


def limits_of_requests():
    """The limits of the section "Client requests", by name."""
    text = LIMITS_H.read_text()
    section = text[text.index("---- Client requests") :].split("/* ----")[0]
    defined = re.findall(r"^#define SR_(\w+) +(.+)$", section, re.M)
    of_c = {"__builtins__": {}, "INT64_C": int, "UINT64_C": int}
    return {name: eval(value, of_c) for name, value in defined}  # pylint: disable=eval-used


LIMITS = limits_of_requests()


def put(key, value, **options):
    return rpc_pb2.PutRequest(key=key, value=value, **options)


def op(request):
    kind = {
        rpc_pb2.PutRequest: "request_put",
        rpc_pb2.RangeRequest: "request_range",
        rpc_pb2.DeleteRangeRequest: "request_delete_range",
        rpc_pb2.TxnRequest: "request_txn",
    }
    return rpc_pb2.RequestOp(**{kind[type(request)]: request})


def puts(count, prefix=b"limits/ops/"):
    """A transaction of count puts."""
    return rpc_pb2.TxnRequest(success=[op(put(prefix + b"%d" % i, b"v")) for i in range(count)])


def nested(depth):
    """A put nested in depth transactions, serialized. The nesting is encoded here, because protobuf's own encoder
    can exceed Python's recursion limit."""
    request = packed(rpc_pb2.TxnRequest(success=[op(put(b"limits/depth", b"%d" % depth))]))
    for _ in range(depth - 1):
        request = b"\x22" + varint(len(request)) + request  # RequestOp.request_txn
        request = b"\x12" + varint(len(request)) + request  # TxnRequest.success
    return request


def packed(request):
    return request if isinstance(request, bytes) else request.SerializeToString()


def empty_transactions(count):
    """A put and about count empty transactions, nested as shallowly as the operation limit allows. Each takes 30
    times as much memory as its encoding."""
    width = 25
    leaf = op(rpc_pb2.TxnRequest(success=[op(rpc_pb2.TxnRequest())] * width))
    leaves, most = count // width, width * width
    groups = [op(rpc_pb2.TxnRequest(success=[op(rpc_pb2.TxnRequest(success=[leaf] * width))] * width))] * (
        leaves // most
    )
    rest = [
        op(rpc_pb2.TxnRequest(success=[leaf] * (leaves % width))),
        op(rpc_pb2.TxnRequest(success=[op(rpc_pb2.TxnRequest(success=[leaf] * width))] * (leaves % most // width))),
    ]
    return rpc_pb2.TxnRequest(success=groups + rest + [op(put(b"limits/memory", b"%d" % count))])


def if_absent(key_size):
    """A serialized compare to append to a transaction. It is true, and uses key_size bytes of memory."""
    return packed(
        rpc_pb2.TxnRequest(compare=[rpc_pb2.Compare(key=b"-" * key_size, target="VERSION", result="EQUAL", version=0)])
    )
