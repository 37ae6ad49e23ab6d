# SPDX-License-Identifier: Apache-2.0
"""Checks that each write of 16 libstrongroom clients (library_load.c) is applied exactly once while faults are
injected, and likewise each write of the Python and Go clients.

The environment variables of test_linearizability.py also apply here. A soak run takes five minutes.
"""

import collections
import contextlib
import os
import random
import subprocess
import sys
import threading
import time
import warnings

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import ROOT, WAIT_TIMEOUT_S, wait_for
from harness.external import go
from harness.faults.chaos import (
    make_chaos_cluster as make_chaos_cluster,
    needs_network,
    one_fault,
    shuffled_forever,
)
from harness.library import python
from harness.library.client import PROGRAMS, REPEATABLE, percentile
from harness.runner.soak import SOAK, seed_of_run, soak_only

SECONDS = 60 * float(os.environ.get("STRONGROOM_CHAOS_MINUTES") or (5 if SOAK else 0.1))
PAUSE_MS = 50 if SOAK else 150  # average pause between the writes of one client
KINDS = ("txn", "counter", "journal", "fenced")
WATCHERS = 6


class Load(contextlib.AbstractContextManager):
    def __init__(self, cluster, command):
        self.output = collections.defaultdict(list)  # first word of an output line: the remaining words
        self.written_ns = []
        self.process = subprocess.Popen(
            command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=cluster.environment()
        )
        self.reader = threading.Thread(target=self._read)
        self.reader.start()

    def _read(self):
        for line in self.process.stdout:
            first, *rest = line.split()
            self.output[first].append(rest)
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

    def longest_gap_s(self, start_ns, end_ns):
        times = [start_ns, *(at for at in self.written_ns if at > start_ns), end_ns]
        return max(b - a for a, b in zip(times, times[1:])) / 1e9

    def done(self, kind):
        """Returns (number, tag) for each acknowledged write."""
        return sorted((int(number), int(tag)) for its_kind, number, tag in self.output["done"] if its_kind == kind)


def run(cluster, seconds, flags=0, unknown_min=1):
    chooser = random.Random(seed_of_run())
    order = shuffled_forever(chooser, cluster.faults)
    with Load(cluster, [PROGRAMS / "library_load", *map(str, (chooser.randrange(1 << 30), PAUSE_MS, flags))]) as load:
        wait_for(lambda: all(map(load.done, KINDS)), "writes of each kind")
        started = time.monotonic()
        while time.monotonic() - started < seconds or len(load.output["unknown"]) < unknown_min:
            assert time.monotonic() - started < seconds + WAIT_TIMEOUT_S, "too few outcomes are unknown"
            one_fault(cluster, load, chooser, next(order), started)
        cluster.wait_ready()
    return load


def stored(cluster, prefix):
    """Returns [key, value] pairs, read with a client other than libstrongroom."""
    with cluster.wait_leader().channel() as channel:
        found = rpc_pb2_grpc.KVStub(channel).Range(
            rpc_pb2.RangeRequest(key=prefix.encode(), range_end=prefix.encode() + b"~"), timeout=WAIT_TIMEOUT_S
        )
    return [[record.key.decode(), record.value.decode()] for record in found.kvs]


def version_of(cluster, key):
    with cluster.wait_leader().channel() as channel:
        return (
            rpc_pb2_grpc.KVStub(channel)
            .Range(rpc_pb2.RangeRequest(key=key.encode()), timeout=WAIT_TIMEOUT_S)
            .kvs[0]
            .version
        )


def lost_and_duplicated(cluster, load, kinds=KINDS):
    """Counts lost and duplicated writes. Each number up to the stored one must belong to exactly one acknowledged
    write. A write without its own number was lost, and a number without a write is a duplicate."""
    lost = duplicated = 0
    for kind in kinds:
        last = (
            len(stored(cluster, "journal/"))
            if kind == "journal"
            else version_of(cluster, kind)
            if kind not in KINDS
            else int(stored(cluster, kind)[0][1])
        )
        owned = len({number for number, _ in load.done(kind) if 1 <= number <= last})
        lost += len(load.done(kind)) - owned
        duplicated += last - owned
    return lost, duplicated


@pytest.fixture(scope="module")
def other_writers():
    """Maps the kinds of writes of the other languages to their commands."""
    writers = {
        ("python", "asyncio"): [
            "env",
            f"PYTHONPATH={python.package()}",
            sys.executable,
            "-u",
            ROOT / "tests" / "harness" / "programs" / "python_writer.py",
        ]
    }
    try:
        writers["go",] = [go.program("writer")]
    except pytest.skip.Exception as skipped:
        warnings.warn(f"NO GO CLIENT IN THE CHAOS TEST: {skipped}", stacklevel=1)
    return writers


@needs_network
def test_library_writes_are_applied_once_under_faults(other_writers, make_chaos_cluster, record_property):
    cluster = make_chaos_cluster("abc")
    with contextlib.ExitStack() as stack:
        others = {}
        for kinds, command in other_writers.items():
            others |= dict.fromkeys(kinds, stack.enter_context(Load(cluster, command)))
        load = run(cluster, SECONDS)
        wait_for(lambda: all([kind] in other.output["repeated"] for kind, other in others.items()), "repeats")
    for kind, other in others.items():
        record_property("figures", f"{kind} {len(other.done(kind))}, {other.output['repeated'].count([kind])} repeats")
        assert lost_and_duplicated(cluster, other, [kind]) == (0, 0), kind
    lost, duplicated = lost_and_duplicated(cluster, load)
    late = [float(ms) for (ms,) in load.output["late"]]
    figures = (
        ", ".join(f"{kind} {len(load.done(kind))}" for kind in KINDS)
        + f"; lost {lost}, duplicated {duplicated}; {len(load.output['unknown'])} unknown, "
        f"{len(load.output['resolved'])} resolved; {len(late)} deadlines passed, overshoot "
        f"p99 {percentile(late, 0.99):.1f} ms, worst {max(late):.1f} ms"
    )
    print(figures)
    record_property("figures", figures)
    assert not collections.Counter(map(" ".join, load.output["wrong"]))
    assert (lost, duplicated) == (0, 0)
    assert len(load.output["unknown"]) == len(load.output["resolved"])
    journal = stored(cluster, "journal/")
    assert journal == [[f"journal/{number:020}", str(tag)] for number, tag in load.done("journal")]
    for watcher in map(str, range(WATCHERS)):
        assert [event for receiver, *event in load.output["event"] if receiver == watcher] == journal
    tokens = [token for _, token in load.done("fenced")]
    assert tokens == sorted(set(tokens))


@soak_only
@needs_network
def test_without_request_ids_writes_are_duplicated(make_chaos_cluster, record_property):
    cluster = make_chaos_cluster("abc")
    lost, duplicated = lost_and_duplicated(cluster, run(cluster, 10, REPEATABLE, unknown_min=100))
    record_property("figures", f"lost {lost}, duplicated {duplicated}")
    assert duplicated > 0
