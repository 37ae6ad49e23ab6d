# SPDX-License-Identifier: Apache-2.0
"""Tests that the memory one client can consume is bounded across all its connections, and that other clients are
unaffected."""

import re
import time

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from attack.stalling_client import StallingClient
from attack.tools import tls_connect
from harness.cluster import LONG_TIMEOUT_S, WAIT_TIMEOUT_S, Cluster

MIB = 1 << 20


@pytest.fixture
def node(tmp_path):
    cluster = Cluster(tmp_path, 1)
    try:
        cluster.start()
        yield cluster.nodes[0]
    finally:
        cluster.close()


def most_mib(node):
    """Returns the node's peak memory once it has stopped growing."""
    most = -1
    while (now := peak_mib(node)) > most:
        most = now
        time.sleep(1)
    return most


def peak_mib(node):
    status = open(f"/proc/{node.process.pid}/status").read()
    return int(re.search(r"VmHWM:\s+(\d+)", status)[1]) // 1024


def connect(node):
    pki = node.cluster.pki
    return StallingClient(tls_connect(node.cluster, "client", (pki.path("app.crt"), pki.path("app.key"))))


def check_others(node):
    """Small and large requests of others, on a connection of their own."""
    with node.channel() as channel:
        kv = rpc_pb2_grpc.KVStub(channel)
        value = b"v" * MIB
        kv.Put(rpc_pb2.PutRequest(key=b"other", value=value), timeout=WAIT_TIMEOUT_S)
        assert kv.Range(rpc_pb2.RangeRequest(key=b"other"), timeout=WAIT_TIMEOUT_S).kvs[0].value == value


def test_bodies_that_never_end(node, record_property):
    """24 MiB on each of 24 connections, as far as the node takes it."""
    before = most_mib(node)
    connections = []
    for _ in range(24):
        connection = connect(node)
        connection.stream.settimeout(1)
        connections.append(connection)
        try:
            for _ in range(16):
                connection.request("/etcdserverpb.KV/Put", 2 * MIB, 3 * MIB // 2)
        except (TimeoutError, ConnectionError):
            pass  # it has to wait for its windows, or was cut off
    held = most_mib(node) - before
    record_property("figures", f"{held} MiB for 576 MiB that never end")
    check_others(node)
    assert held < 280


def test_unread_responses(node, record_property):
    """30 MiB, requested on each of 60 connections."""
    with node.channel() as channel:
        kv = rpc_pb2_grpc.KVStub(channel)
        for i in range(20):
            kv.Put(rpc_pb2.PutRequest(key=b"k%02d" % i, value=b"v" * (3 * MIB // 2 - 1000)), timeout=WAIT_TIMEOUT_S)
    before = most_mib(node)
    everything = rpc_pb2.RangeRequest(key=b"k", range_end=b"l", serializable=True).SerializeToString()
    connections = [connect(node) for _ in range(60)]
    for connection in connections:
        connection.request("/etcdserverpb.KV/Range", len(everything), everything)
    most_mib(node)  # wait until the node has buffered all the responses that it will
    check_others(node)
    with node.channel() as channel:  # a client that reads its responses is served once memory is available
        response = rpc_pb2_grpc.KVStub(channel).Range(
            rpc_pb2.RangeRequest(key=b"k", range_end=b"l"), timeout=LONG_TIMEOUT_S
        )
        assert response.count == 20
    held = most_mib(node) - before
    record_property("figures", f"{held} MiB for 1800 MiB of responses")
    assert held < 700
