# SPDX-License-Identifier: Apache-2.0
"""Requests that show whether a node is out of space."""

import grpc
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

EXCEEDED = "etcdserver: mvcc: database space exceeded"


def put(node, key, value=b"x" * 1000, timeout=10):
    """Returns the error of a put through the node, or None."""
    with node.channel() as channel:
        try:
            rpc_pb2_grpc.KVStub(channel).Put(rpc_pb2.PutRequest(key=key.encode(), value=value), timeout=timeout)
            return None
        except grpc.RpcError as error:
            return error


def rejects_puts(node):
    error = put(node, "probe")
    if error is None:
        return False
    assert error.code() == grpc.StatusCode.RESOURCE_EXHAUSTED, error
    return error.details() == EXCEEDED


def get(node, key, serializable=False, timeout=10):
    with node.channel() as channel:
        response = rpc_pb2_grpc.KVStub(channel).Range(
            rpc_pb2.RangeRequest(key=key.encode(), serializable=serializable), timeout=timeout
        )
    return response.kvs[0].value if response.kvs else None
