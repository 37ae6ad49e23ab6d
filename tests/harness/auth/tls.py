# SPDX-License-Identifier: Apache-2.0
"""Checks whether a node accepts a client certificate."""

import socket
from contextlib import suppress

import grpc
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import ATTEMPT_TIMEOUT_S, WAIT_TIMEOUT_S


def can_call(node):
    """Returns whether a call succeeds on a new connection."""
    with node.channel() as channel:
        try:
            rpc_pb2_grpc.KVStub(channel).Range(
                rpc_pb2.RangeRequest(key=b"k", serializable=True), timeout=ATTEMPT_TIMEOUT_S
            )
            return True
        except grpc.RpcError:
            return False


def connect(context, port, session=None):
    """Returns a connection on which a request succeeded, or None."""
    with suppress(OSError):
        tls = context.wrap_socket(
            socket.create_connection(("127.0.0.1", port), WAIT_TIMEOUT_S), server_hostname="127.0.0.1", session=session
        )
        if is_served(tls):
            return tls
    return None


def is_served(tls):
    response = b""
    with suppress(OSError):
        tls.sendall(b"GET /livez HTTP/1.1\r\nHost: n1\r\n\r\n")
        while not response.partition(b"\r\n\r\n")[2] and (piece := tls.recv(4096)):
            response += piece
    return response.startswith(b"HTTP/1.1 200")
