# SPDX-License-Identifier: Apache-2.0
"""Tests that every node can apply any request that one node accepts. The largest request of each kind is applied on
all nodes, and a slightly larger one is rejected with an error."""

import contextlib

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import WAIT_TIMEOUT_S, Cluster
from harness.consistency import wait_equal
from harness.faults.near_limits import LIMITS, empty_transactions, if_absent, nested, packed, put, puts
from harness.messages import with_id

REJECTED = (grpc.StatusCode.INVALID_ARGUMENT, grpc.StatusCode.RESOURCE_EXHAUSTED, grpc.StatusCode.INTERNAL)


class Caller:
    def __init__(self, cluster, client="app"):
        node = cluster.followers()[0]  # so that the request is forwarded to the leader
        self.channel = node.channel(client=client)
        self.kv = rpc_pb2_grpc.KVStub(self.channel)

    def accepts(self, request, **options):
        """Sends a request or a serialized transaction. The response is not parsed, because it may be nested too
        deeply for Python."""
        method = "Put" if isinstance(request, rpc_pb2.PutRequest) else "Txn"
        call = self.channel.unary_unary(f"/etcdserverpb.KV/{method}", packed, None)
        try:
            call(request, timeout=WAIT_TIMEOUT_S, **options)
            return True
        except grpc.RpcError as error:
            assert error.code() in REJECTED, error
            return False

    def largest(self, make, accepted, rejected):
        """Returns the largest number for which make(number) is accepted."""
        assert self.accepts(make(accepted))
        assert not self.accepts(make(rejected))
        while rejected - accepted > 1:
            middle = (accepted + rejected) // 2
            if self.accepts(make(middle)):
                accepted = middle
            else:
                rejected = middle
        return accepted


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    """On a busy machine, the largest requests take longer than the default timeout."""
    with contextlib.closing(
        Cluster(tmp_path_factory.mktemp("shared"), 3, client={"request_timeout": "50s"})
    ) as cluster:
        cluster.start()
        yield cluster


@pytest.fixture
def caller(shared):
    """A client. After the test, all nodes must still serve and have the same state."""
    caller = Caller(shared)
    yield caller
    caller.channel.close()
    shared.still_serves()
    wait_equal(shared.nodes)
    shared.etcdctl("del", "limits/", "--prefix")


def key_bytes(caller):
    assert caller.largest(lambda n: put(b"limits/" + b"k" * (n - 7), b"v"), 400, 40000) == 32768


def request_bytes(caller):
    size = caller.largest(lambda n: put(b"limits/large", b"v" * n), 1500000, 1600000)
    assert size == pytest.approx(LIMITS["REQUEST_BYTES_MAX"], abs=200)


def message_bytes(caller):
    """Only a read-only request may be larger than the limit for Raft log entries."""

    def compare(size):
        return rpc_pb2.TxnRequest(
            compare=[rpc_pb2.Compare(key=b"limits/none", target="VALUE", result="EQUAL", value=b"v" * size)]
        )

    size = caller.largest(compare, 1600000, 2200000)
    assert size == pytest.approx(LIMITS["MESSAGE_BYTES_MAX"], abs=200)


def txn_ops(caller):
    assert caller.largest(puts, 100, 200) == LIMITS["TXN_OPS_MAX"]


def message_depth(caller):
    """The limit on operations stops nesting before the limit on message depth does."""
    deepest = caller.largest(nested, 100, 300)
    assert deepest == LIMITS["TXN_OPS_MAX"]
    assert 2 * deepest < LIMITS["MESSAGE_DEPTH_MAX"]


def unpack_bytes(caller):
    """The request has only 1.2 MB, but unpacking it takes the maximum allowed memory."""
    most = empty_transactions(EMPTY_TRANSACTIONS).SerializeToString()
    caller.largest(lambda size: most + if_absent(size), 100000, 160000)


def dedup_result_bytes(caller):
    """For a larger response, the deduplication entry records only that the request was applied."""
    numbers = iter(range(1, 100))

    def is_stored(size):
        number = next(numbers)
        key = b"limits/id/%d" % number
        caller.kv.Put(put(key, b"v" * size), timeout=WAIT_TIMEOUT_S)
        again = put(key, b"w", prev_kv=True)
        assert caller.accepts(again, metadata=with_id(number))
        try:
            return caller.kv.Put(again, timeout=WAIT_TIMEOUT_S, metadata=with_id(number)).prev_kv.value == (b"v" * size)
        except grpc.RpcError as error:
            assert error.code() == grpc.StatusCode.ALREADY_EXISTS
            return False

    assert is_stored(LIMITS["DEDUP_RESULT_BYTES_MAX"] - 100)
    assert not is_stored(LIMITS["DEDUP_RESULT_BYTES_MAX"])


# Unpacking this many takes slightly less memory than SR_UNPACK_BYTES_MAX.
EMPTY_TRANSACTIONS = 271875

CASES = {
    "KEY_BYTES_MAX": key_bytes,
    "REQUEST_BYTES_MAX": request_bytes,
    "MESSAGE_BYTES_MAX": message_bytes,
    "TXN_OPS_MAX": txn_ops,
    "MESSAGE_DEPTH_MAX": message_depth,
    "UNPACK_BYTES_MAX": unpack_bytes,
    "DEDUP_RESULT_BYTES_MAX": dedup_result_bytes,
}
ELSEWHERE = {
    "APPLY_UNPACK_BYTES_MAX": "tests/unit/proto/test_command.c",
    "REQUEST_BYTES_CEILING": "tests/cluster/kv/test_request_size.py",
    "TXN_OPS_CEILING": "test_the_highest_limit_on_operations",
    "RESPONSE_BYTES_MAX": "tests/unit/storage/state/kv/test_txn.c",
    **dict.fromkeys(
        [
            "COMMAND_COST_MAX",
            "COST_UNIT_BYTES",
            "ENTRY_FILL_COST",
            "SMALL_COMMAND_COST",
            "SCAN_COST",
            "TOMBSTONE_RUN_COST",
        ],
        "tests/unit/storage/state/kv/test_cost.c",
    ),
    "DEDUP_TIMED_ENTRIES_MAX": "tests/unit/storage/mvcc/dedup/test_request_ids.c",
    "ACTOR_BYTES_MAX": "tests/cluster/auth/test_spiffe.py",
    "SPIFFE_PREFIX": "not a limit",
}


@pytest.mark.parametrize("limit", CASES)
def test_the_largest_accepted_request_is_applied(caller, limit):
    CASES[limit](caller)


def test_the_highest_limit_on_operations(shared, caller):
    """Now the limit on message depth stops nesting first."""
    shared.apply_policy({"client.max_txn_ops": LIMITS["TXN_OPS_CEILING"]})
    try:
        assert caller.largest(puts, 4090, 4100) == LIMITS["TXN_OPS_CEILING"]
        assert LIMITS["TXN_OPS_MAX"] < caller.largest(nested, 100, 300) <= LIMITS["MESSAGE_DEPTH_MAX"] // 2
    finally:
        shared.apply_policy({"client.max_txn_ops": None})


def test_every_request_limit_is_tested():
    assert set(LIMITS) == set(CASES) | set(ELSEWHERE)


def test_the_longest_common_name_of_a_caller(shared):
    name = "a" * 64  # X.520
    shared.pki.client(name)
    caller = Caller(shared, client=name)
    assert caller.accepts(put(b"limits/actor", b"v"))
    caller.channel.close()
    shared.still_serves()
