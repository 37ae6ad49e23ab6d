# SPDX-License-Identifier: Apache-2.0
"""Sends random requests at or slightly beyond every limit to three nodes. No node may exit, and their states must
stay equal."""

import os
import random
import threading
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2

from harness.admin import metric
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.consistency import checks, wait_equal
from harness.faults.near_limits import LIMITS, empty_transactions, if_absent, nested, op, packed, put, puts
from harness.messages import with_id
from harness.runner.soak import SOAK, seed_of_run

SECONDS = float(os.environ.get("STRONGROOM_RANDOM_S") or (3600 if SOAK else 8))
CLIENTS = 4
KEYS = 40


class Requests:
    """Generates requests from a seed. There are few keys, so that requests conflict. Values can have the maximum
    size."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.kinds = [
            self.put,
            self.put,
            self.delete,
            self.txn,
            self.txn,
            self.compact,
            self.deep,
            self.wide,
            self.costly,
        ]

    def near(self, limit, slack=3):
        """Returns a number from 0 to slightly above the limit, usually near the limit."""
        return self.random.choice(
            [
                self.random.randrange(slack),
                self.random.randrange(limit + 1),
                limit - self.random.randrange(slack),
                limit + self.random.randrange(slack),
            ]
        )

    def key(self):
        name = b"r/%d" % self.random.randrange(KEYS)
        if self.random.random() < 0.1:
            name = name.ljust(max(1, self.near(LIMITS["KEY_BYTES_MAX"])), b"-")
        return name

    def value(self, most=2000):
        if self.random.random() < 0.02:
            most = LIMITS["REQUEST_BYTES_MAX"]
        return self.random.randbytes(8) * (self.near(most, 200) // 8)

    def end(self):
        return self.random.choice([b"", b"", b"\0", b"r0", self.key()])

    def flag(self, probability=0.2):
        return self.random.random() < probability

    def put(self):
        kept = self.flag(0.1)
        return "Put", put(
            self.key(),
            b"" if kept else self.value(),
            prev_kv=self.flag(),
            ignore_value=kept,
            ignore_lease=self.flag(0.05),
        )

    def delete(self):
        end = self.end() if self.flag(0.1) else b""
        return "DeleteRange", rpc_pb2.DeleteRangeRequest(key=self.key(), range_end=end, prev_kv=self.flag())

    def compact(self):
        return "Compact", rpc_pb2.CompactionRequest(revision=self.random.randrange(1, 5000))

    def range(self):
        return rpc_pb2.RangeRequest(
            key=self.key(),
            range_end=self.end(),
            limit=self.random.randrange(5),
            revision=self.random.choice([0, 0, 0, 1, self.random.randrange(5000)]),
            sort_order=self.random.randrange(3),
            sort_target=self.random.randrange(5),
            keys_only=self.flag(),
            count_only=self.flag(),
        )

    def compare(self):
        target = self.random.randrange(5)
        field = ["version", "create_revision", "mod_revision", "value", "lease"][target]
        expected = self.value(20) if field == "value" else self.random.randrange(4)
        return rpc_pb2.Compare(
            key=self.key(), range_end=self.end(), target=target, result=self.random.randrange(4), **{field: expected}
        )

    def operation(self, depth):
        kind = self.random.randrange(5 if depth else 4)
        return op(
            [
                lambda: self.put()[1],
                lambda: self.put()[1],
                lambda: self.delete()[1],
                self.range,
                lambda: self.transaction(depth - 1),
            ][kind]()
        )

    def transaction(self, depth=3):
        few = self.random.randrange(6)
        return rpc_pb2.TxnRequest(
            compare=[self.compare() for _ in range(self.random.randrange(3))],
            success=[self.operation(depth) for _ in range(few)],
            failure=[self.operation(depth) for _ in range(self.random.randrange(6))],
        )

    def txn(self):
        return "Txn", self.transaction()

    def wide(self):
        return "Txn", puts(self.near(LIMITS["TXN_OPS_MAX"]), b"r/wide/")

    def deep(self):
        return "Txn", nested(max(1, self.near(LIMITS["TXN_OPS_MAX"])))

    def costly(self):
        """Occasionally returns a transaction that takes the maximum allowed memory and time."""
        if not self.flag(0.05):
            return self.txn()
        return "Txn", packed(empty_transactions(271875)) + if_absent(self.random.randrange(110000, 130000))

    def generate(self):
        return self.random.choice(self.kinds)()


class Client:
    """Sends one request after another to random nodes until it is stopped."""

    def __init__(self, nodes, seed, stopping):
        self.requests = Requests(seed)
        self.channels = [node.channel() for node in nodes]
        self.stopping = stopping
        self.accepted, self.rejected, self.codes = 0, 0, set()
        self.unavailable = set()  # error details, for diagnosis
        self.thread = threading.Thread(target=self._run)
        self.thread.start()

    def _run(self):
        number = self.requests.random
        while not self.stopping.is_set():
            method, request = self.requests.generate()
            channel = number.choice(self.channels)
            call = channel.unary_unary(f"/etcdserverpb.KV/{method}", packed, None)
            metadata = with_id(number.randrange(1, 1000)) if number.random() < 0.3 else None
            try:
                call(request, timeout=WAIT_TIMEOUT_S, metadata=metadata)
                self.accepted += 1
            except grpc.RpcError as error:
                self.rejected += 1
                self.codes.add(error.code())
                if error.code() == grpc.StatusCode.UNAVAILABLE:
                    self.unavailable.add(error.details())

    def join(self):
        self.thread.join()
        for channel in self.channels:
            channel.close()


@pytest.fixture
def compared(tmp_path):
    """Three nodes that compare their states every second."""
    cluster = Cluster(
        tmp_path,
        3,
        storage={
            "memtable_entries": 500,
            "index_buffer_entries": 1000,
            "log_segment_bytes": 4 << 20,
            "compression_min_bytes": 1000,
        },
    )
    for node in cluster.nodes:
        config = type(node).config(node)
        config["cluster"]["consistency_check_interval"] = "1s"
        node.config = lambda config=config: config
        node.write_config()
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


def test_random_requests_near_all_limits(compared, record_property):
    seed = seed_of_run()
    stopping = threading.Event()
    clients = [Client(compared.nodes, seed + i, stopping) for i in range(CLIENTS)]
    until = time.monotonic() + SECONDS
    try:
        while time.monotonic() < until:
            compared.check_alive()
            time.sleep(0.5)
    finally:
        stopping.set()
        for client in clients:
            client.join()
    compared.still_serves()
    before = checks(compared)
    wait_for(lambda: checks(compared) >= before + 2, "the states to be compared")
    assert all(metric(node, "consistency_check_mismatches_total") == 0 for node in compared.nodes)
    assert compared.etcdctl("alarm", "list").stdout == ""
    wait_equal(compared.nodes)
    accepted, rejected = (sum(getattr(client, what) for client in clients) for what in ("accepted", "rejected"))
    codes = set().union(*(client.codes for client in clients))
    assert accepted > 0 and rejected > 0
    assert grpc.StatusCode.DATA_LOSS not in codes
    assert set().union(*(client.unavailable for client in clients)) == set()
    record_property("figures", f"{accepted} requests accepted, {rejected} rejected, seed {seed}")
