# SPDX-License-Identifier: Apache-2.0
"""Runs the same random writes and watches on etcd and on Strongroom. Every watcher must get the same events.

The order between watchers may differ, and so may the batching of events while a watcher catches up. Everything
else is compared: each creation and cancellation, and each event with all of its fields. STRONGROOM_SEED runs
one sequence.
"""

import os
import queue
import random
import shutil
import subprocess
import threading

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import ATTEMPT_TIMEOUT_S, WAIT_TIMEOUT_S, free_port, wait_for

KEYS = [b"a", b"ab", b"b", b"ba", b"c", b"d"]
STEPS = 80
SEEDS = range(4)
if "STRONGROOM_SEED" in os.environ:
    SEEDS = [int(os.environ["STRONGROOM_SEED"])]


class Side:
    """One of the two servers, with one Watch stream."""

    def __init__(self, channel):
        self.kv = rpc_pb2_grpc.KVStub(channel)
        self.requests = queue.Queue()
        self.call = rpc_pb2_grpc.WatchStub(channel).Watch(iter(self.requests.get, None))
        self.control = {}
        self.events = {}
        self.changed = threading.Condition()
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self):
        try:
            for response in self.call:
                with self.changed:
                    self._take(response)
                    self.changed.notify_all()
        except grpc.RpcError:
            pass

    def _take(self, response):
        if response.created or response.canceled:
            self.control.setdefault(response.watch_id, []).append(
                (
                    response.created,
                    response.canceled,
                    response.compact_revision,
                    response.cancel_reason,
                    response.header.revision,
                )
            )
        self.events.setdefault(response.watch_id, []).extend(response.events)
        assert not response.events or response.header.revision >= response.events[-1].kv.mod_revision

    def create(self, request):
        """Creates a watcher and waits for the response. Returns the watch ID, or -1."""
        with self.changed:
            before = {number: len(received) for number, received in self.control.items()}
            self.requests.put(rpc_pb2.WatchRequest(create_request=request))

            def responded():
                return [number for number, received in self.control.items() if len(received) > before.get(number, 0)]

            return self.changed.wait_for(responded, WAIT_TIMEOUT_S)[0]

    def wait_canceled(self, watcher):
        with self.changed:
            assert self.changed.wait_for(lambda: self.control[watcher][-1][1], WAIT_TIMEOUT_S)

    def counts(self):
        with self.changed:
            return {watcher: len(events) for watcher, events in self.events.items()}

    def wait_event(self, watcher, revision):
        with self.changed:
            assert self.changed.wait_for(
                lambda: self.events[watcher] and self.events[watcher][-1].kv.mod_revision >= revision, WAIT_TIMEOUT_S
            ), f"watcher {watcher} did not get revision {revision}"


class Sequence:
    """Makes the same random calls to both servers."""

    def __init__(self, seed, sides):
        self.random = random.Random(seed)
        self.sides = sides
        self.revision = 1
        self.compacted = 0
        self.watchers = {}  # active watch ID: (first key, whether it sees puts, start revision)

    def write(self, method, request):
        revisions = [getattr(side.kv, method)(request, timeout=WAIT_TIMEOUT_S).header.revision for side in self.sides]
        assert revisions[0] == revisions[1]
        self.revision = revisions[0]

    def put(self, key):
        self.write("Put", rpc_pb2.PutRequest(key=key, value=b"%d" % self.random.randrange(1000)))

    def delete(self, key, end=b""):
        self.write("DeleteRange", rpc_pb2.DeleteRangeRequest(key=key, range_end=end))

    def txn(self):
        keys = self.random.sample(KEYS, 3)
        self.write(
            "Txn",
            rpc_pb2.TxnRequest(
                success=[rpc_pb2.RequestOp(request_put=rpc_pb2.PutRequest(key=key, value=key)) for key in keys]
            ),
        )

    def create(self):
        key = self.random.choice(KEYS)
        end = self.random.choice([b"", b"", b"\0", self.random.choice(KEYS)])
        start = self.random.choice([0, 0, self.random.randint(1, self.revision + 3)])
        if start == self.compacted:
            start += 1  # etcd 3.4 loses a deletion at the compact revision
        filters = self.random.choice([[], [], [0], [1]])
        request = rpc_pb2.WatchCreateRequest(
            key=key, range_end=end, start_revision=start, filters=filters, prev_kv=self.random.random() < 0.5
        )
        if self.random.random() < 0.2:
            number = self.random.randint(50, 60)
            request.MergeFromString(bytes([7 << 3, number]))  # watch_id, which these stubs lack
        numbers = [side.create(request) for side in self.sides]
        assert numbers[0] == numbers[1]
        if 0 < start < self.compacted:
            for side in self.sides:
                side.wait_canceled(numbers[0])
        elif numbers[0] != -1:
            self.watchers[numbers[0]] = (key, 0 not in filters, start)
        self.sync()

    def cancel(self):
        if self.watchers:
            number = self.random.choice(sorted(self.watchers))
            self.sync([number])  # a cancellation may drop events that are not sent yet
            del self.watchers[number]
            for side in self.sides:
                side.requests.put(rpc_pb2.WatchRequest(cancel_request=rpc_pb2.WatchCancelRequest(watch_id=number)))
                side.wait_canceled(number)

    def sync(self, numbers=None):
        """Waits until these watchers, or all, have received their events."""
        for number in numbers or self.watchers:
            key, sees_puts, start = self.watchers[number]
            while self.revision < start:
                self.put(b"other")
            self.put(key)
            if not sees_puts:
                self.delete(key)
            for side in self.sides:
                side.wait_event(number, self.revision)

    def compact(self):
        self.sync()
        if self.revision > self.compacted + 1:
            self.compacted = self.random.randint(self.compacted + 1, self.revision)
            for side in self.sides:
                side.kv.Compact(
                    rpc_pb2.CompactionRequest(revision=self.compacted, physical=True), timeout=WAIT_TIMEOUT_S
                )

    def step(self):
        roll = self.random.randrange(20)
        if roll < 9:
            self.put(self.random.choice(KEYS))
        elif roll < 12:
            self.delete(self.random.choice(KEYS))
        elif roll < 13:
            self.delete(b"a", self.random.choice(KEYS))
        elif roll < 15:
            self.txn()
        elif roll < 18:
            self.create()
        elif roll < 19:
            self.cancel()
        else:
            self.compact()


@pytest.fixture
def etcd(tmp_path):
    """A channel to a fresh etcd."""
    if shutil.which("etcd") is None:
        pytest.skip("etcd is not installed")
    client, peer = free_port(), free_port()
    with open(tmp_path / "etcd.log", "wb") as log:
        process = subprocess.Popen(
            [
                "etcd",
                "--data-dir",
                tmp_path / "etcd",
                "--unsafe-no-fsync",
                "--listen-client-urls",
                f"http://127.0.0.1:{client}",
                "--advertise-client-urls",
                f"http://127.0.0.1:{client}",
                "--listen-peer-urls",
                f"http://127.0.0.1:{peer}",
                "--initial-advertise-peer-urls",
                f"http://127.0.0.1:{peer}",
                "--initial-cluster",
                f"default=http://127.0.0.1:{peer}",
            ],
            stdout=log,
            stderr=log,
        )
    channel = grpc.insecure_channel(f"127.0.0.1:{client}")

    def serves():
        try:
            return rpc_pb2_grpc.KVStub(channel).Range(rpc_pb2.RangeRequest(key=b"a"), timeout=ATTEMPT_TIMEOUT_S)
        except grpc.RpcError:
            return None

    wait_for(serves, "etcd to serve")
    yield channel
    channel.close()
    process.kill()
    process.wait()


@pytest.mark.parametrize("seed", SEEDS)
def test_watchers_get_what_etcd_sends(seed, etcd, one_node):
    one_node.start()
    with one_node.nodes[0].channel() as channel:
        sides = [Side(etcd), Side(channel)]
        sequence = Sequence(seed, sides)
        for _ in range(STEPS):
            sequence.step()
        sequence.sync()
        wait_for(lambda: sides[0].counts() == sides[1].counts(), "the last events")
        assert sides[0].control == sides[1].control
        for watcher, events in sides[0].events.items():
            assert events == sides[1].events[watcher], f"watcher {watcher}"
        for side in sides:
            side.call.cancel()
