# SPDX-License-Identifier: Apache-2.0
"""Tests that keys of up to 32 KiB work with every feature that stores, sends, or records a key."""

import shutil

from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.audit import cluster as audited
from harness.cluster import WAIT_TIMEOUT_S
from harness.erasure.cluster import (
    deployment as deployment,
    erase,
    put,
    records,
    start_with_subjects,
)
from harness.library.client import PREFIX, connect

LONGEST = 32768
STEM = b"ward/".ljust(LONGEST, b"w")
SUBJECT = b"person/" + b"p" * 2000 + b"/"
KEYS = [STEM[: size - 1] + last for size in (465, 466, 900, 901, 5000, LONGEST) for last in (b"a", b"w", b"z")]


def watched(channel, key, end, count):
    """Returns the keys of the first `count` events, starting at revision 1."""
    request = rpc_pb2.WatchRequest(create_request={"key": key, "range_end": end, "start_revision": 1})
    responses = rpc_pb2_grpc.WatchStub(channel).Watch(iter([request]), timeout=WAIT_TIMEOUT_S)
    keys = []
    while len(keys) < count:
        keys += [event.kv.key for event in next(responses).events]
    responses.cancel()
    return keys


def test_long_keys_work_from_the_first_write_to_a_restore(deployment):
    cluster, node = deployment.cluster, deployment.nodes[0]
    audited.configure(cluster.nodes, read_prefixes=["ward/"])
    start_with_subjects(cluster)
    deployment.wait_backed_up()
    state = {key: b"%d" % number for number, key in enumerate(KEYS)}
    with node.channel() as channel:
        rpc_pb2_grpc.LeaseStub(channel).LeaseGrant(rpc_pb2.LeaseGrantRequest(ID=7, TTL=3600))
        for key, value in state.items():
            rpc_pb2_grpc.KVStub(channel).Put(
                rpc_pb2.PutRequest(key=key, value=value, lease=7 if key.endswith(b"a") else 0)
            )
    put(node, SUBJECT + b"notes", b"erased")
    assert erase(cluster, SUBJECT.decode(), "--wait", str(WAIT_TIMEOUT_S))["records"] == 1
    with connect(cluster) as client:
        client.acquire("l" * (LONGEST - 17), ttl=600)
        assert len(client.get("l" * (LONGEST - 17) + "/", flags=PREFIX).records) == 1
        client.release()

    # The audit log distinguishes keys that differ only in their last byte.
    assert cluster.strongroom("get", STEM.decode()).stdout.strip() == state[STEM].decode()
    for key, operations in (STEM, ["put", "range"]), (KEYS[-1], ["put"]):
        entries = audited.search(cluster, "--key", key.decode())
        assert [entry["operation"] for entry in entries if entry["keys"][0].get("key") == key.decode()] == operations

    deployment.wait_backed_up()
    with node.channel() as channel:
        assert watched(channel, KEYS[-3], KEYS[-1], 2) == KEYS[-3:-1]
    cluster.close()
    shutil.rmtree(node.data_dir)
    deployment.restore()  # writes everything to the index
    node = deployment.start()
    assert list(records(node).items()) == sorted(state.items())
    with node.channel() as channel:
        lease = rpc_pb2_grpc.LeaseStub(channel)
        leased = lease.LeaseTimeToLive(rpc_pb2.LeaseTimeToLiveRequest(ID=7, keys=True)).keys
        assert sorted(leased) == sorted(KEYS[::3])
        lease.LeaseRevoke(rpc_pb2.LeaseRevokeRequest(ID=7))
    assert list(records(node)) == sorted(set(KEYS) - set(leased))
