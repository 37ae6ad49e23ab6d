# SPDX-License-Identifier: Apache-2.0
"""Tests that requests with an ID take effect once, that long ranges are returned completely, and that a full disk
rejects only puts."""

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import ATTEMPT_TIMEOUT_S, WAIT_TIMEOUT_S, Cluster, wait_for
from harness.messages import with_id

# ---- Exactly once ----


def put_until_done(cluster, key, value, number):
    """Retries one put on every running node until it succeeds. Returns the response."""
    request = rpc_pb2.PutRequest(key=key, value=value, prev_kv=True)

    def attempt():
        for node in cluster.nodes:
            if node.is_running():
                with node.channel() as channel:
                    try:
                        return rpc_pb2_grpc.KVStub(channel).Put(
                            request, timeout=ATTEMPT_TIMEOUT_S, metadata=with_id(number)
                        )
                    except grpc.RpcError:
                        pass
        return None

    return wait_for(attempt, "a put to succeed")


def revision_and_version(cluster, key):
    with cluster.wait_leader().channel() as channel:
        response = rpc_pb2_grpc.KVStub(channel).Range(rpc_pb2.RangeRequest(key=key), timeout=WAIT_TIMEOUT_S)
    return response.header.revision, response.kvs[0].version


def test_a_retried_request_takes_effect_once(cluster):
    first = put_until_done(cluster, b"once", b"1", 1)
    assert not first.HasField("prev_kv")
    other = put_until_done(cluster, b"once", b"2", 2)
    assert other.prev_kv.value == b"1"
    for _ in range(3):
        again = put_until_done(cluster, b"once", b"1", 1)
        assert again.header.revision == first.header.revision
        assert not again.HasField("prev_kv")
    assert revision_and_version(cluster, b"once") == (other.header.revision, 2)

    # The deduplication entry survives a leader change and restarts.
    cluster.wait_leader().kill()
    again = put_until_done(cluster, b"once", b"2", 2)
    assert (again.header.revision, again.prev_kv.value) == (other.header.revision, b"1")
    for node in cluster.nodes:
        if node.process is not None:
            node.kill()
    for node in cluster.nodes:
        node.start()
    cluster.wait_ready()
    again = put_until_done(cluster, b"once", b"2", 2)
    assert (again.header.revision, again.prev_kv.value) == (other.header.revision, b"1")
    for node in cluster.nodes:
        for key, value in ((b"once", b"3"), (b"another", b"2")):
            with node.channel() as channel, pytest.raises(grpc.RpcError, match="already used") as failed:
                rpc_pb2_grpc.KVStub(channel).Put(
                    rpc_pb2.PutRequest(key=key, value=value, prev_kv=True), timeout=WAIT_TIMEOUT_S, metadata=with_id(2)
                )
            assert failed.value.code() == grpc.StatusCode.INVALID_ARGUMENT
    assert revision_and_version(cluster, b"once") == (other.header.revision, 2)


def test_retries_across_a_dying_leader_count_once(cluster):
    leader = cluster.wait_leader()
    for number in range(1, 21):
        if number == 10:
            leader.kill()
        put_until_done(cluster, b"counted", str(number).encode(), number)
        put_until_done(cluster, b"counted", str(number).encode(), number)
    _, version = revision_and_version(cluster, b"counted")
    assert version == 20


def test_a_malformed_id_is_rejected(shared):
    with shared.nodes[0].channel() as channel:
        with pytest.raises(grpc.RpcError) as failed:
            rpc_pb2_grpc.KVStub(channel).Put(
                rpc_pb2.PutRequest(key=b"k"), timeout=WAIT_TIMEOUT_S, metadata=[("strongroom-request-id", "xyz")]
            )
    assert failed.value.code() == grpc.StatusCode.INVALID_ARGUMENT
    assert "must be 32 hexadecimal digits" in failed.value.details()


# ---- Long ranges ----


def test_long_ranges_are_returned_completely(shared):
    count = 5000
    with shared.nodes[0].channel() as channel:
        kv = rpc_pb2_grpc.KVStub(channel)
        for start in range(0, count, 100):
            kv.Txn(
                rpc_pb2.TxnRequest(
                    success=[
                        rpc_pb2.RequestOp(request_put=rpc_pb2.PutRequest(key=b"long/%05d" % i, value=b"v" * 1000))
                        for i in range(start, start + 100)
                    ]
                ),
                timeout=WAIT_TIMEOUT_S,
            )
    for node in shared.nodes:
        with node.channel() as channel:
            kv = rpc_pb2_grpc.KVStub(channel)
            everything = rpc_pb2.RangeRequest(key=b"long/", range_end=b"long0")
            response = kv.Range(everything, timeout=WAIT_TIMEOUT_S)
            assert [pair.key for pair in response.kvs] == [b"long/%05d" % i for i in range(count)]
            assert response.count == count and not response.more
            page = kv.Range(
                rpc_pb2.RangeRequest(
                    key=b"long/", range_end=b"long0", limit=10, sort_order="DESCEND", sort_target="MOD"
                )
            )
            assert page.count == count and page.more and len(page.kvs) == 10
            assert page.kvs[0].mod_revision >= page.kvs[9].mod_revision
    assert shared.etcdctl("del", "long/", "--prefix").stdout == f"{count}\n"


# ---- A full disk ----


@pytest.fixture
def full(tmp_path):
    """A cluster whose disk reserve exceeds the free space."""
    cluster = Cluster(tmp_path, 3, storage={"disk_reserve_bytes": 1 << 40})
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


def test_a_full_disk_rejects_only_puts(full):
    def rejected():
        failed = full.etcdctl("put", "k", "v", check=False)
        return failed.returncode != 0 and "database space exceeded" in failed.stderr

    wait_for(rejected, "a put to be rejected")

    def all_have_alarms():
        return full.etcdctl("alarm", "list", nodes=full.nodes[:1]).stdout.count("alarm:NOSPACE") == 3

    wait_for(all_have_alarms, "the alarms")
    assert "alarm:NOSPACE" in full.etcdctl("endpoint", "status", "-w", "fields").stdout
    assert full.etcdctl("get", "k").returncode == 0
    assert full.etcdctl("del", "k").returncode == 0
    full.etcdctl("alarm", "disarm", nodes=full.nodes[:1])
    wait_for(all_have_alarms, "the alarms to return, because the disks are still full")
    # Once there is enough free space, the alarms clear automatically.
    full.storage = {}
    for node in full.nodes:
        node.kill()
        node.write_config()
        node.start()
    full.wait_ready()
    for node in full.nodes:  # each node lists alarms and admits puts by its own state
        wait_for(lambda node=node: full.etcdctl("alarm", "list", nodes=[node]).stdout == "", "the alarms to clear")
    full.put("k", "v")
