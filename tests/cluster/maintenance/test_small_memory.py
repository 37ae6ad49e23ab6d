# SPDX-License-Identifier: Apache-2.0
"""Tests that a node with 256 MiB of memory delays or rejects requests that do not fit, and stays within its limit."""

import contextlib
import re
import socket
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import http2
from harness.admin import metric
from harness.cluster import LONG_TIMEOUT_S, WAIT_TIMEOUT_S, Cluster, wait_for
from harness.process import peak_mib

pytestmark = pytest.mark.on_disk

MIB = 1 << 20
VALUE = bytes(MIB)


@pytest.fixture
def node(tmp_path, request):
    cluster = Cluster(tmp_path, 1, client={"request_timeout": "1m", **getattr(request, "param", {})})
    try:
        cluster.top_level["memory_limit_bytes"] = 256 * MIB
        cluster.nodes[0].write_config()
        cluster.start()
        yield cluster.nodes[0]
    finally:
        cluster.close()


def test_large_lists_wait_or_are_rejected(node):
    def count(end):
        with node.channel() as channel:
            request = rpc_pb2.RangeRequest(key=b"k", range_end=end)
            return len(rpc_pb2_grpc.KVStub(channel).Range(request, timeout=LONG_TIMEOUT_S).kvs)

    with node.channel() as channel, ThreadPoolExecutor(12) as pool:
        kv = rpc_pb2_grpc.KVStub(channel)
        for put in [
            kv.Put.future(rpc_pb2.PutRequest(key=b"k%02d" % i, value=VALUE), timeout=LONG_TIMEOUT_S) for i in range(66)
        ]:
            put.result()
        assert list(pool.map(count, [b"k30"] * 12)) == [30] * 12
    assert peak_mib(node) < 200
    with pytest.raises(grpc.RpcError) as failure:
        count(b"l")
    assert failure.value.code() == grpc.StatusCode.RESOURCE_EXHAUSTED
    assert "a quarter of the node's memory" in failure.value.details()


def test_one_watch_too_many_fails_and_other_calls_work(node):
    with node.channel() as channel:
        watch = channel.unary_stream("/etcdserverpb.Watch/Watch", rpc_pb2.WatchRequest.SerializeToString)
        request = rpc_pb2.WatchRequest(create_request=rpc_pb2.WatchCreateRequest(key=b"k"))
        calls = []
        with pytest.raises(grpc.RpcError) as failure:
            while len(calls) < 2000:  # large headers fill the budget with few calls
                calls.append(watch(request, metadata=[("padding", "x" * 15000)], timeout=LONG_TIMEOUT_S))
                next(calls[-1])
        assert failure.value.code() == grpc.StatusCode.RESOURCE_EXHAUSTED
        assert "too many open calls" in failure.value.details()
        assert len(calls) > 1000
        assert rpc_pb2_grpc.KVStub(channel).Range(rpc_pb2.RangeRequest(key=b"k"), timeout=WAIT_TIMEOUT_S).count == 0


def connect(node):
    plain = socket.create_connection((node.address, node.client_port), WAIT_TIMEOUT_S)
    stream = node.cluster.tls_context().wrap_socket(plain, server_hostname="localhost")
    stream.sendall(http2.PREFACE + http2.settings())
    return stream


def calls_with_large_headers(count):
    """Returns the start of that many calls. Each refers eight times to one header of 4,000 bytes in the HPACK table."""
    insertion = b"\x40\x01x\x7f\xa1\x1e" + b"a" * 4000  # RFC 7541, 6.2.1
    blocks = [(b"" if i else insertion) + b"\xbe" * 8 + http2.request(b"/etcdserverpb.KV/Range") for i in range(count)]
    return b"".join(http2.frame(http2.HEADERS, http2.END_HEADERS, 2 * i + 1, block) for i, block in enumerate(blocks))


def wait_for_memory_check(node):
    """Waits until the thread that returns freed memory has run. A busy machine could otherwise delay it by several floods."""
    [task] = [
        path.parent for path in Path(f"/proc/{node.process.pid}/task").glob("*/comm") if name_of(path) == "sr-memory"
    ]

    def sleeps():
        return int(re.search(r"^voluntary_ctxt_switches:\s*(\d+)", (task / "status").read_text(), re.M)[1])

    before = sleeps()
    wait_for(lambda: sleeps() >= before + 6, "a check of the memory")  # it sleeps twice between two checks


def name_of(comm):
    with contextlib.suppress(OSError):  # a short thread may have ended
        return comm.read_text().strip()
    return None


@pytest.mark.parametrize("node", [{"threads": 8}], indirect=True)
def test_floods_of_each_thread_in_turn_stay_within_the_limit(node):
    """Each thread has its own arena of malloc, which keeps what the thread has freed."""
    flood = calls_with_large_headers(3000)
    streams = [connect(node) for _ in range(8 * 12)]  # the node assigns them to its threads in turn
    for thread in range(8):
        for stream in streams[thread::8]:
            with contextlib.suppress(OSError):  # the node may abort it
                stream.sendall(flood)
        for stream in streams[thread::8]:
            with contextlib.suppress(OSError), stream:
                stream.sendall(http2.frame(http2.PING, payload=bytes(8)))
                next(found for found in http2.receive(stream) if found[0] == http2.PING)
        wait_for(lambda: metric(node, "client_open_calls") == 0, "the calls to end")
        wait_for_memory_check(node)
    assert peak_mib(node) < 256
    node.cluster.still_serves()


@pytest.mark.parametrize("in_txn, count", [(False, 200), (True, 120)])
def test_a_delete_whose_response_does_not_fit_is_rejected(node, in_txn, count):
    delete = rpc_pb2.DeleteRangeRequest(key=b"k", range_end=b"l", prev_kv=True)
    halves = [
        rpc_pb2.RequestOp(request_delete_range=rpc_pb2.DeleteRangeRequest(key=key, range_end=end, prev_kv=True))
        for key, end in [(b"k", b"k060"), (b"k060", b"l")]
    ]
    with node.channel() as channel:
        kv = rpc_pb2_grpc.KVStub(channel)
        for i in range(count):
            kv.Put(rpc_pb2.PutRequest(key=b"k%03d" % i, value=VALUE), timeout=LONG_TIMEOUT_S)
        call = (
            kv.Txn.future(rpc_pb2.TxnRequest(success=halves), timeout=LONG_TIMEOUT_S)
            if in_txn
            else kv.DeleteRange.future(delete, timeout=LONG_TIMEOUT_S)
        )
        failure = call.exception()
        assert peak_mib(node) < 200
        assert failure is not None and "nothing was written" in failure.details()
        assert (
            kv.Range(rpc_pb2.RangeRequest(key=b"k", range_end=b"l", count_only=True), timeout=WAIT_TIMEOUT_S).count
            == count
        )


def test_a_write_that_members_could_not_apply_is_rejected(node):
    def puts(first):
        return rpc_pb2.TxnRequest(
            success=[
                rpc_pb2.RequestOp(request_put=rpc_pb2.PutRequest(key=b"k%06d" % i)) for i in range(first, first + 100)
            ]
        )

    delete = rpc_pb2.DeleteRangeRequest(key=b"k", range_end=b"l")
    with node.channel() as channel:
        kv = rpc_pb2_grpc.KVStub(channel)
        for call in [kv.Txn.future(puts(first), timeout=LONG_TIMEOUT_S) for first in range(0, 130000, 100)]:
            call.result()
        by_value = rpc_pb2.RangeRequest(key=b"k", range_end=b"l", limit=1, sort_target=rpc_pb2.RangeRequest.VALUE)
        sort = rpc_pb2.TxnRequest(success=[rpc_pb2.RequestOp(request_range=by_value)] * 2 + [puts(0).success[0]])
        in_txn = rpc_pb2.TxnRequest(success=[rpc_pb2.RequestOp(request_delete_range=delete)])
        for method, request in [(kv.DeleteRange, delete), (kv.Txn, in_txn), (kv.Txn, sort)]:
            with pytest.raises(grpc.RpcError, match="(?s)INVALID_ARGUMENT.*use smaller ranges"):
                method(request, timeout=LONG_TIMEOUT_S)
        part = rpc_pb2.DeleteRangeRequest(key=b"k", range_end=b"k100000")
        assert kv.DeleteRange(part, timeout=LONG_TIMEOUT_S).deleted == 100000
        assert node.cluster.strongroom("del", "k10", "--prefix", "--yes", "--in-batches").stdout.startswith(
            "deleted 10000 "
        )
        assert kv.DeleteRange(delete, timeout=LONG_TIMEOUT_S).deleted == 20000  # despite the deleted keys
    assert peak_mib(node) < 200


def test_a_delete_in_batches_passes_any_history(node):
    keys = [b"k%03d" % i + b"x" * 32000 for i in range(240)]
    with node.channel() as channel:
        kv = rpc_pb2_grpc.KVStub(channel)
        for key in [b"k", *keys, b"kz"]:
            kv.Put(rpc_pb2.PutRequest(key=key), timeout=LONG_TIMEOUT_S)
        for key in keys:
            kv.DeleteRange(rpc_pb2.DeleteRangeRequest(key=key), timeout=LONG_TIMEOUT_S)
    assert "--in-batches" in node.cluster.strongroom("del", "k", "--prefix", check=False).stderr
    assert node.cluster.strongroom("del", "k", "--prefix", "--in-batches").stdout.startswith("deleted 2 ")


def test_a_small_address_space_limits_only_the_size_of_the_database(one_node):
    """39 bits, as on some arm64 kernels, cannot hold the default map of 8 TiB."""
    node = one_node.nodes[0]
    node.prefix = ["prlimit", f"--as={1 << 39}"]
    one_node.start()
    one_node.still_serves()
    assert f"max_db_bytes={1 << 37}" in node.log()
