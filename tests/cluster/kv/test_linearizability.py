# SPDX-License-Identifier: Apache-2.0
"""A concurrent workload while everything goes wrong, judged for linearizability.
On three nodes the audit is on, and its log is judged, too.

  STRONGROOM_CHAOS_MINUTES=N   how long, instead of 45 seconds (an hour with --soak)
  STRONGROOM_SEED=N            the same faults in the same order
  STRONGROOM_FAULTS=A,B        only these, functions of inject.py

The history of a run that fails is kept in build/histories.
"""

import json
import os
import random
import time

import pytest

from harness.audit import cluster as audited
from harness.audit import expected as owed
from harness.consistency import wait_equal
from harness.faults import inject as faults
from harness.faults.chaos import make_chaos_cluster  # noqa: F401
from harness.faults.chaos import (ALL_FAULTS, MINUTES, check_run, keep, needs_network, one_fault, seed_of_run,
                                  shuffled_forever)
from harness.linearizability.check import check
from harness.linearizability.recorded import RecordedLoad

ROUND_S = 180  # a history is judged this often

if os.environ.get("STRONGROOM_FAULTS"):
    ALL_FAULTS = [getattr(faults, name) for name in os.environ["STRONGROOM_FAULTS"].split(",")]


def judge_audit(cluster, load, record_property):
    """One node has the entries that the calls are owed, and all nodes have that chain."""
    ops, begun = load.history.ops, time.monotonic()
    entries = [entry for prefix in load.prefixes
               for entry in audited.search(cluster, "--prefix", f"{prefix}{load.name}/")
               if "key" in entry["keys"][0]]  # wait_equal() reads everything, from a key that is no text
    if wrong := owed.faults_of(ops, entries, audited.READS):
        path = keep(load.name, ops)
        path.with_suffix(".audit").write_text("".join(json.dumps(entry) + "\n" for entry in entries))
        pytest.fail("\n".join([f"{len(wrong)} faults in the audit log:", *wrong[:20], f"all of it: {path}"]))
    last = max(entry["entry"] for entry in entries)
    assert [copy["last"] >= last for copy in audited.verify(cluster)] == [True] * len(cluster.nodes)
    figures = f"{owed.summary(ops, entries, audited.READS)}; judged in {time.monotonic() - begun:.1f} s"
    print(figures)
    record_property("figures", figures)


def chaos(cluster, chooser, order, name, seconds, record_property):
    """One round; returns how many faults there were of which kind."""
    counts, begun = {}, time.monotonic()
    audit = cluster.nodes[0].audit is not None
    # An audited read goes through the Raft log. Half of the keys stay for the usual way.
    prefixes = ("", audited.READS) if audit else ("",)
    with RecordedLoad(cluster, name, seed=chooser.random(), prefixes=prefixes) as load:
        load.wait_writes(1)
        while time.monotonic() - begun < seconds:
            fault = next(order)
            one_fault(cluster, load, chooser, fault, begun)
            counts[fault.__name__] = counts.get(fault.__name__, 0) + 1
        cluster.wait_ready()
    for node in cluster.nodes:
        load.read_all(node)
    wait_equal(cluster.nodes)
    check_run(name, load.history.ops, record_property)
    if audit:
        judge_audit(cluster, load, record_property)
    return counts


def forget_the_past(cluster):
    """What an hour writes is more than the disks hold."""
    revision = cluster.etcdctl_json("get", "none")["header"]["revision"]
    cluster.etcdctl("compaction", str(revision))


def run_chaos(cluster, name, seconds, record_property):
    chooser = random.Random(seed_of_run())
    order = shuffled_forever(chooser, cluster.faults)
    counts, begun, number = {}, time.monotonic(), 0
    while time.monotonic() - begun < seconds:
        left = seconds - (time.monotonic() - begun)
        number += 1
        for fault, count in chaos(cluster, chooser, order, f"{name}-{number}",
                                  min(ROUND_S, left), record_property).items():
            counts[fault] = counts.get(fault, 0) + count
        forget_the_past(cluster)
    record_property("figures", f"{sum(counts.values())} faults in {number} rounds: " + ", ".join(
        f"{fault} {count}" for fault, count in sorted(counts.items())))
    cluster.still_serves()


@needs_network
def test_what_is_not_linearizable_is_found(make_chaos_cluster):
    """The same workload, but its reads ask for less than they are judged by."""
    cluster = make_chaos_cluster("abc")
    with RecordedLoad(cluster, "lie", lie=True) as load:
        load.wait_writes(50)
        follower = faults.follower_of(cluster, random.Random(1))
        cluster.network.partition(follower.zone, [zone for zone in "abc" if zone != follower.zone])
        load.wait_writes(200)
        load.read_all(follower)
        cluster.network.heal()
    verdict = check(load.history.ops)
    assert verdict.failing
    print(verdict.text())


@needs_network
def test_three_nodes_in_three_zones(make_chaos_cluster, record_property):
    """Zones of one node: to part the leader's is to part the leader alone."""
    run_chaos(make_chaos_cluster("abc", audit=True), "three", MINUTES * 60 * 2 / 3, record_property)


@needs_network
def test_five_nodes_in_three_zones(make_chaos_cluster, record_property):
    """Zones of two, two and one: to part the leader's is, mostly, to leave it a minority."""
    run_chaos(make_chaos_cluster("aabbc"), "five", MINUTES * 60 / 3, record_property)
