# SPDX-License-Identifier: Apache-2.0
"""16 clients of libstrongroom count while everything goes wrong: see library_load.c.
The variables of test_linearizability.py hold here, too. A soak takes five minutes."""

import collections
import contextlib
import os
import random
import subprocess
import threading
import time

from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.faults.chaos import make_chaos_cluster  # noqa: F401
from harness.faults.chaos import needs_network  # noqa: F401
from harness.faults.chaos import one_fault  # noqa: F401
from harness.faults.chaos import seed_of_run  # noqa: F401
from harness.faults.chaos import shuffled_forever  # noqa: F401
from harness.library.client import PROGRAMS, REPEATABLE, SOAK, percentile, soak_only

SECONDS = 60 * float(os.environ.get("STRONGROOM_CHAOS_MINUTES") or (5 if SOAK else 0.1))
PAUSE_MS = 50 if SOAK else 150  # of a client between its writes, on average
KINDS = ("txn", "counter", "journal", "fenced")
WATCHERS = 6


class Load(contextlib.AbstractContextManager):
    def __init__(self, cluster, seed, flags):
        self.said = collections.defaultdict(list)  # the other words of each line, by its first
        self.written_ns = []
        self.process = subprocess.Popen(
            [PROGRAMS / "library_load", str(seed), str(PAUSE_MS), str(flags)], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=cluster.environment())
        self.reader = threading.Thread(target=self._read)
        self.reader.start()

    def _read(self):
        for line in self.process.stdout:
            first, *rest = line.split()
            self.said[first].append(rest)
            if first == "done":
                self.written_ns.append(time.monotonic_ns())

    def __exit__(self, *_):
        self.process.stdin.close()
        try:
            assert self.process.wait(WAIT_TIMEOUT_S) == 0
        finally:
            self.process.kill()
            self.reader.join()

    def wait_writes(self, count):
        count += len(self.written_ns)
        wait_for(lambda: len(self.written_ns) >= count or self.process.poll(), "writes")
        assert self.process.poll() is None

    def longest_gap_s(self, begin_ns, end_ns):
        times = [begin_ns, *(at for at in self.written_ns if at > begin_ns), end_ns]
        return max(b - a for a, b in zip(times, times[1:])) / 1e9

    def done(self, kind):
        """(number, tag) of the writes that were acknowledged."""
        return sorted((int(number), int(tag)) for of, number, tag in self.said["done"] if of == kind)


def run(cluster, seconds, flags=0, unknown_min=1):
    chooser = random.Random(seed_of_run())
    order = shuffled_forever(chooser, cluster.faults)
    with Load(cluster, chooser.randrange(1 << 30), flags) as load:
        wait_for(lambda: all(map(load.done, KINDS)), "writes of each kind")
        begun = time.monotonic()
        while time.monotonic() - begun < seconds or len(load.said["unknown"]) < unknown_min:
            assert time.monotonic() - begun < seconds + WAIT_TIMEOUT_S, "too few outcomes are unknown"
            one_fault(cluster, load, chooser, next(order), begun)
        cluster.wait_ready()
    return load


def stored(cluster, prefix):
    """[key, value], as another client than ours reads them."""
    with cluster.wait_leader().channel() as channel:
        found = rpc_pb2_grpc.KVStub(channel).Range(rpc_pb2.RangeRequest(
            key=prefix.encode(), range_end=prefix.encode() + b"~"), timeout=WAIT_TIMEOUT_S)
    return [[record.key.decode(), record.value.decode()] for record in found.kvs]


def lost_and_doubled(cluster, load):
    """Each number up to the stored one belongs to one acknowledged write. A write without a
    number of its own is lost. A number without a write is one effect too many."""
    lost = doubled = 0
    for kind in KINDS:
        last = (len(stored(cluster, "journal/")) if kind == "journal"
                else int(stored(cluster, kind)[0][1]))
        owned = len({number for number, _ in load.done(kind) if 1 <= number <= last})
        lost += len(load.done(kind)) - owned
        doubled += last - owned
    return lost, doubled


@needs_network
def test_library_writes_once_in_chaos(make_chaos_cluster, record_property):
    cluster = make_chaos_cluster("abc")
    load = run(cluster, SECONDS)
    lost, doubled = lost_and_doubled(cluster, load)
    late = [float(ms) for ms, in load.said["late"]]
    figures = (", ".join(f"{kind} {len(load.done(kind))}" for kind in KINDS) +
               f"; lost {lost}, doubled {doubled}; {len(load.said['unknown'])} unknown, "
               f"{len(load.said['resolved'])} resolved; {len(late)} deadlines passed, overshoot "
               f"p99 {percentile(late, 0.99):.1f} ms, worst {max(late):.1f} ms")
    print(figures)
    record_property("figures", figures)
    assert not collections.Counter(map(" ".join, load.said["wrong"]))
    assert (lost, doubled) == (0, 0)
    assert len(load.said["unknown"]) == len(load.said["resolved"])
    journal = stored(cluster, "journal/")
    assert journal == [[f"journal/{number:020}", str(tag)] for number, tag in load.done("journal")]
    for watcher in map(str, range(WATCHERS)):
        assert [event for who, *event in load.said["event"] if who == watcher] == journal
        assert [watcher, stored(cluster, "counter")[0][1]] in load.said["cached"]
    tokens = [token for _, token in load.done("fenced")]
    assert tokens == sorted(set(tokens))


@soak_only
@needs_network
def test_without_request_ids_writes_are_doubled(make_chaos_cluster, record_property):
    cluster = make_chaos_cluster("abc")
    lost, doubled = lost_and_doubled(cluster, run(cluster, 10, REPEATABLE, unknown_min=100))
    record_property("figures", f"lost {lost}, doubled {doubled}")
    assert doubled > 0
