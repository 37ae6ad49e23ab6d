# SPDX-License-Identifier: Apache-2.0
"""Runs random faults against a cluster and checks the recorded history."""

import contextlib
import json
import os
import random
import time

import pytest

from harness.audit import cluster as audited, expected
from harness.cluster import ROOT, Cluster
from harness.consistency import wait_equal
from harness.faults import inject as faults
from harness.faults.network import Network, why_not
from harness.linearizability.check import check
from harness.linearizability.history import History
from harness.linearizability.recorded import RecordedLoad
from harness.runner.soak import SOAK, seed_of_run

MINUTES = float(os.environ.get("STRONGROOM_CHAOS_MINUTES") or (60 if SOAK else 0.75))
LONG_MINUTES = 5  # runs of at least this length include the long faults
ALL_FAULTS = [
    *faults.PROCESS_FAULTS,
    *faults.NETWORK_FAULTS,
    *faults.MEMORY_FAULTS,
    faults.flood_connections,
    faults.jump_clocks,
    *faults.DISK_FAULTS,
    faults.move_leader,
    faults.add_member,
    faults.leave_behind,
    *(faults.LONG_FAULTS if MINUTES >= LONG_MINUTES else []),
]
ROUND_S = float(os.environ.get("STRONGROOM_CHAOS_ROUND_SECONDS", 180))  # the history is checked at this interval
ONLY_FAULTS = [getattr(faults, name) for name in os.environ.get("STRONGROOM_FAULTS", "").split(",") if name]
NEED_DISKS = (*faults.DISK_FAULTS, faults.freeze_all_for_long)
SMALL = {
    "memtable_entries": 2000,
    "index_buffer_entries": 4000,
    "log_segment_bytes": 256 << 10,
    "log_retention_bytes": 0,
    "start_check_bytes": 1,
    "scrub_interval": "10s",
}
no_network = why_not()
needs_network = pytest.mark.skipif(no_network is not None, reason=f"NO NETWORK NAMESPACES HERE: {no_network}")


class ChaosEnvironment:
    """A cluster on its own network, with clocks and disks that faults can manipulate."""

    def __init__(self, directory, zones, audit, create):
        self.network = Network(zones)
        self.disks = None
        try:
            self.cluster = create(directory, zones=zones, network=self.network, storage=SMALL)
            if audit:
                audited.configure(self.cluster.nodes)
            faults.give_clocks(self.cluster)
            self._give_disks()
        except BaseException:
            self.network.close()
            raise

    def _give_disks(self):
        self.cluster.faults = list(ALL_FAULTS)
        try:
            self.disks = faults.SmallDisks(self.cluster, 4 << 30)
        except RuntimeError as error:
            print(f"NO SMALL DISKS HERE, none will be full or frozen: {error}")
            self.cluster.faults = [f for f in ALL_FAULTS if f not in NEED_DISKS]

    def close(self):
        if self.disks is not None:
            self.disks.thaw()
        self.cluster.close()
        if self.disks is not None:
            self.disks.close()
        self.network.close()


@pytest.fixture
def make_chaos_cluster(tmp_path):
    environments = []

    def make(zones, audit=False, create=Cluster):
        environments.append(ChaosEnvironment(tmp_path, zones, audit, create))
        make.nodes += environments[-1].cluster.nodes
        environments[-1].cluster.start()
        return environments[-1].cluster

    make.nodes = []  # their logs are attached to a failure
    yield make
    for environment in environments:
        environment.close()


def keep(name, ops):
    path = ROOT / "build" / "histories" / f"{name}-{int(time.time())}.jsonl"
    path.parent.mkdir(parents=True, exist_ok=True)
    History(ops).save(path)
    return path


def check_run(name, ops, record_property):
    """Fails the test and saves the history if ops are not linearizable."""
    result = check(ops)
    print(result.summary())
    record_property("figures", result.summary())
    if not result.good:
        pytest.fail(f"{result.text()}\nfull history: {keep(name, ops)}")


def shuffled_forever(chooser, items):
    """Yields the items forever, equally often and in random order."""
    while True:
        items = list(items)
        chooser.shuffle(items)
        yield from items


def one_fault(cluster, load, chooser, fault, begun):
    """Injects a fault, waits, heals it, and waits until writes succeed again."""
    injected_ns = time.monotonic_ns()
    what, heal = fault(cluster, chooser)
    print(f"{time.monotonic() - begun:7.1f} s  {what}: ", end="", flush=True)
    try:
        time.sleep(faults.LASTS_S.get(fault) or chooser.uniform(0.5, 4))
    finally:
        heal()
    load.wait_writes(1)
    time.sleep(chooser.uniform(0, 1.5))
    print(f"no write for {load.longest_gap_s(injected_ns, time.monotonic_ns()):.2f} s", flush=True)
    cluster.check_alive()


def check_audit(cluster, load, record_property):
    """Checks that one node has the expected audit entries for the calls, and that all nodes have the same chain."""
    ops, started = load.history.ops, time.monotonic()
    entries = [
        entry
        for prefix in load.prefixes
        for entry in audited.search(cluster, "--prefix", f"{prefix}{load.name}/", *cluster.moved_audit_options)
        # This skips the entries for all keys: those of takeovers, and of wait_equal(), whose start key is not text.
        if entry["keys"][0].get("key")
    ]
    if wrong := expected.faults_of(ops, entries, audited.READS):
        path = keep(load.name, ops)
        path.with_suffix(".audit").write_text("".join(json.dumps(entry) + "\n" for entry in entries))
        pytest.fail("\n".join([f"{len(wrong)} faults in the audit log:", *wrong[:20], f"full log: {path}"]))
    last = max(entry["entry"] for entry in entries)
    copies = audited.verify(cluster, *cluster.moved_audit_options)
    assert [copy["last"] >= last for copy in copies] == [True] * len(cluster.nodes)
    figures = f"{expected.summary(ops, entries, audited.READS)}; checked in {time.monotonic() - started:.1f} s"
    print(figures)
    record_property("figures", figures)


def chaos(cluster, chooser, order, name, seconds, record_property, beside, **load_options):
    """Runs one round. Returns the number of injected faults of each kind."""
    counts, started = {}, time.monotonic()
    audit = cluster.nodes[0].audit is not None
    # An audited read goes through the Raft log, so half of the keys stay unaudited to cover the normal read path.
    prefixes = ("", audited.READS) if audit else ("",)
    with RecordedLoad(cluster, name, seed=chooser.random(), prefixes=prefixes, **load_options) as load:
        load.wait_writes(1)
        with beside(name):
            while time.monotonic() - started < seconds:
                fault = next(order)
                one_fault(cluster, load, chooser, fault, started)
                counts[fault.__name__] = counts.get(fault.__name__, 0) + 1
        cluster.wait_ready()
    for node in cluster.nodes:
        load.read_all(node)
    wait_equal(cluster.nodes)
    check_run(name, load.history.ops, record_property)
    if audit:
        check_audit(cluster, load, record_property)
    return counts


def compact_history(cluster):
    """Compacts the history, because an hour of writes would not fit on the disks."""
    revision = cluster.etcdctl_json("get", "none")["header"]["revision"]
    cluster.etcdctl("compaction", str(revision))


def run_chaos(cluster, name, seconds, record_property, beside=contextlib.nullcontext, between=None, **load_options):
    """Injects faults in rounds, and checks each round. beside(name of the round) returns a context manager that is
    active during the faults of a round. between() is called before each round but the first, and its time does not count.
    load_options are those of RecordedLoad."""
    chooser = random.Random(seed_of_run())
    order = shuffled_forever(chooser, ONLY_FAULTS or cluster.faults)
    counts, started, number = {}, time.monotonic(), 0
    while time.monotonic() - started < seconds:
        if between and number > 0:
            paused = time.monotonic()
            between()
            started += time.monotonic() - paused
        left = seconds - (time.monotonic() - started)
        number += 1
        for fault, count in chaos(
            cluster, chooser, order, f"{name}-{number}", min(ROUND_S, left), record_property, beside, **load_options
        ).items():
            counts[fault] = counts.get(fault, 0) + count
        compact_history(cluster)
    record_property(
        "figures",
        f"{sum(counts.values())} faults in {number} rounds: "
        + ", ".join(f"{fault} {count}" for fault, count in sorted(counts.items())),
    )
    cluster.still_serves()
