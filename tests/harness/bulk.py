# SPDX-License-Identifier: Apache-2.0
"""A node with many keys, and requests that scan all of them."""

import contextlib

from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import LONG_TIMEOUT_S, WAIT_TIMEOUT_S, Cluster

KEYS = 100000
EVERYTHING = {"key": b"k", "range_end": b"l"}


def put_op(key):
    return rpc_pb2.RequestOp(request_put=rpc_pb2.PutRequest(key=key, value=b"v"))


def count_op():
    return rpc_pb2.RequestOp(request_range=rpc_pb2.RangeRequest(**EVERYTHING, count_only=True))


def first_op(target):
    """Returns a range request for the first key when all keys are sorted by target."""
    return rpc_pb2.RequestOp(
        request_range=rpc_pb2.RangeRequest(
            **EVERYTHING, limit=1, sort_order=rpc_pb2.RangeRequest.ASCEND, sort_target=target
        )
    )


def load(kv):
    """Writes KEYS keys, starting at k000000, in transactions of 128."""
    calls = []
    for first in range(0, KEYS, 128):
        ops = [put_op(b"k%06d" % i) for i in range(first, min(first + 128, KEYS))]
        calls.append(kv.Txn.future(rpc_pb2.TxnRequest(success=ops), timeout=LONG_TIMEOUT_S))
        if len(calls) == 16:
            for call in calls:
                call.result()
            calls = []
    for call in calls:
        call.result()


@contextlib.contextmanager
def full_node(directory):
    """Yields a single node with KEYS keys and one client thread. Its writes may take as long as they need."""
    client = {"request_timeout": f"{WAIT_TIMEOUT_S}s", "threads": 1}
    with contextlib.closing(Cluster(directory, 1, client=client)) as cluster:
        cluster.start()
        with cluster.nodes[0].channel() as channel:
            load(rpc_pb2_grpc.KVStub(channel))
        yield cluster.nodes[0]
