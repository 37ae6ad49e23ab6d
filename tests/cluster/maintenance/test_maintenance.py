# SPDX-License-Identifier: Apache-2.0
"""Tests etcdctl's maintenance commands and automatic compaction."""

import json

import grpc
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for


def test_members_report_the_same_hash(shared):
    """Members with the same history report the same hash."""
    for i in range(50):
        assert shared.etcdctl("put", f"hash/{i % 7}", str(i)).returncode == 0
    shared.etcdctl("del", "hash/3")

    def hashes():
        """Returns the hashes of all members, or False unless they are at the same revision."""
        result = shared.etcdctl("endpoint", "hashkv", "--write-out", "json")
        found = [item["HashKV"] for item in json.loads(result.stdout)]
        same = len({item["header"]["revision"] for item in found}) == 1
        return same and [item["hash"] for item in found]

    found = wait_for(hashes, "all members at one revision")
    assert len(found) == 3 and len(set(found)) == 1 and found[0] != 0


def test_there_is_nothing_to_defragment(shared):
    result = shared.etcdctl("defrag")
    assert result.returncode == 0, result.stderr
    assert result.stdout.count("Finished defragmenting etcd member") == 3
    wait_for(lambda: "nothing to defragment" in shared.nodes[0].log(), "the reason in the log")


def test_history_is_compacted_automatically(tmp_path):
    cluster = Cluster(tmp_path, 3, storage={"history_retention": "1s"})
    try:
        cluster.start()
        with cluster.nodes[0].channel() as channel:
            kv = rpc_pb2_grpc.KVStub(channel)
            old = kv.Put(rpc_pb2.PutRequest(key=b"k", value=b"old"), timeout=WAIT_TIMEOUT_S).header.revision
            kv.Put(rpc_pb2.PutRequest(key=b"k", value=b"new"), timeout=WAIT_TIMEOUT_S)

            def is_gone():
                try:
                    kv.Range(rpc_pb2.RangeRequest(key=b"k", revision=old), timeout=WAIT_TIMEOUT_S)
                    return False
                except grpc.RpcError as error:
                    assert error.details() == ("etcdserver: mvcc: required revision has been compacted")
                    return True

            wait_for(is_gone, "the old revision to be compacted")
            assert kv.Range(rpc_pb2.RangeRequest(key=b"k"), timeout=WAIT_TIMEOUT_S).kvs[0].value == b"new"
    finally:
        cluster.close()
