# SPDX-License-Identifier: Apache-2.0
"""Checks that a concurrent workload is linearizable while faults are injected.

The three-node test also enables auditing and verifies the audit log.

  STRONGROOM_CHAOS_MINUTES=N   duration, instead of 45 seconds (an hour with --soak)
  STRONGROOM_SEED=N            repeats the same faults in the same order
  STRONGROOM_FAULTS=A,B        injects only these faults, which are functions of inject.py

The history of a failed run is saved in build/histories.
"""

import json
import os
import random
import time

import pytest

from harness.audit import cluster as audited
from harness.audit import expected as expected
from harness.consistency import wait_equal
from harness.faults import inject as faults
from harness.faults.chaos import make_chaos_cluster  # noqa: F401
from harness.faults.chaos import (MINUTES, check_run, keep, needs_network, one_fault, seed_of_run,
                                  shuffled_forever)
from harness.linearizability.check import check
from harness.linearizability.recorded import RecordedLoad

ROUND_S = 180  # the history is checked at this interval
ONLY_FAULTS = [getattr(faults, name) for name in os.environ.get("STRONGROOM_FAULTS", "").split(",") if name]


def check_audit(cluster, load, record_property):
    """Checks that one node has the expected audit entries for the calls, and that all nodes have the same chain."""
    ops, started = load.history.ops, time.monotonic()
    entries = [entry for prefix in load.prefixes
               for entry in audited.search(cluster, "--prefix", f"{prefix}{load.name}/")
               if "key" in entry["keys"][0]]  # skips the full read of wait_equal(), whose start key is not text
    if wrong := expected.faults_of(ops, entries, audited.READS):
        path = keep(load.name, ops)
        path.with_suffix(".audit").write_text("".join(json.dumps(entry) + "\n" for entry in entries))
        pytest.fail("\n".join([f"{len(wrong)} faults in the audit log:", *wrong[:20], f"full log: {path}"]))
    last = max(entry["entry"] for entry in entries)
    assert [copy["last"] >= last for copy in audited.verify(cluster)] == [True] * len(cluster.nodes)
    figures = f"{expected.summary(ops, entries, audited.READS)}; checked in {time.monotonic() - started:.1f} s"
    print(figures)
    record_property("figures", figures)


def chaos(cluster, chooser, order, name, seconds, record_property):
    """Runs one round. Returns the number of injected faults of each kind."""
    counts, started = {}, time.monotonic()
    audit = cluster.nodes[0].audit is not None
    # An audited read goes through the Raft log, so half of the keys stay unaudited to cover the normal read path.
    prefixes = ("", audited.READS) if audit else ("",)
    with RecordedLoad(cluster, name, seed=chooser.random(), prefixes=prefixes) as load:
        load.wait_writes(1)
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


def run_chaos(cluster, name, seconds, record_property):
    chooser = random.Random(seed_of_run())
    order = shuffled_forever(chooser, ONLY_FAULTS or cluster.faults)
    counts, started, number = {}, time.monotonic(), 0
    while time.monotonic() - started < seconds:
        left = seconds - (time.monotonic() - started)
        number += 1
        for fault, count in chaos(cluster, chooser, order, f"{name}-{number}",
                                  min(ROUND_S, left), record_property).items():
            counts[fault] = counts.get(fault, 0) + count
        compact_history(cluster)
    record_property("figures", f"{sum(counts.values())} faults in {number} rounds: " + ", ".join(
        f"{fault} {count}" for fault, count in sorted(counts.items())))
    cluster.still_serves()


@needs_network
def test_stale_reads_are_detected(make_chaos_cluster):
    """Runs the same workload with serializable reads, which the checker must find not linearizable."""
    cluster = make_chaos_cluster("abc")
    with RecordedLoad(cluster, "lie", lie=True) as load:
        load.wait_writes(50)
        follower = faults.follower_of(cluster, random.Random(1))
        cluster.network.partition(follower.zone, [zone for zone in "abc" if zone != follower.zone])
        load.wait_writes(200)
        load.read_all(follower)
        cluster.network.heal()
    result = check(load.history.ops)
    assert result.failing
    print(result.text())


@needs_network
def test_three_nodes_in_three_zones(make_chaos_cluster, record_property):
    """Each zone has one node, so partitioning the leader's zone isolates only the leader."""
    run_chaos(make_chaos_cluster("abc", audit=True), "three", MINUTES * 60 * 2 / 3, record_property)


@needs_network
def test_five_nodes_in_three_zones(make_chaos_cluster, record_property):
    """The zones have two, two, and one node, so partitioning the leader's zone usually leaves it with one follower."""
    run_chaos(make_chaos_cluster("aabbc"), "five", MINUTES * 60 / 3, record_property)
