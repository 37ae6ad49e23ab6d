# SPDX-License-Identifier: Apache-2.0
"""A cluster with a follower that needs a Raft snapshot."""

import random

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import WAIT_TIMEOUT_S, Cluster

VALUE_BYTES = 300_000
# Enough to exceed the roughly 16 MiB that the leader keeps in memory for lagging followers.
VALUES = 110
# The smallest possible log and buffers. Writing a megabyte takes at least a quarter of a second.
STORAGE = {"log_segment_bytes": 65536, "log_retention_bytes": 0, "memtable_entries": 32, "index_buffer_entries": 64}


@pytest.fixture
def lagging(tmp_path):
    """Three nodes with a short log. One follower is down and far behind."""
    cluster = Cluster(tmp_path, 3, storage=STORAGE)
    try:
        cluster.start()
        follower = cluster.followers()[0]
        follower.kill()
        fill(cluster)
        yield cluster, follower
    finally:
        cluster.close()


def value_of(i):
    return random.Random(i).randbytes(VALUE_BYTES)


def fill(cluster, first=0):
    leader = cluster.wait_leader()
    with leader.channel() as channel:
        stub = rpc_pb2_grpc.KVStub(channel)
        for i in range(first, first + VALUES):
            stub.Put(rpc_pb2.PutRequest(key=f"large/{i:04}".encode(), value=value_of(i)), timeout=WAIT_TIMEOUT_S)
