# SPDX-License-Identifier: Apache-2.0
"""Sends the same calls to a real etcd and to Strongroom, and compares the responses field by field.

STRONGROOM_SEED=N starts with that seed; a failure prints its seed. Uses Debian's etcd and, where it can be built
(tests/peers), the newest release.
"""

import os
import pathlib

import pytest

from differential.calls import Calls, bind
from differential.differences import MEANT, comparable
from differential.servers import Etcd, Pair, Strongroom
from differential.shrink import shrink
from harness import messages as m
from harness.external.go import program
from harness.runner.soak import SOAK

# (etcd, nodes of ours, sequences). Each row has seeds of its own, and rows may run side by side.
if SOAK:
    RUNS = [("newest", 1, 5000)] * 16 + [("newest", 3, 5000)] * 4
else:
    RUNS = [("installed", 1, 300), ("installed", 3, 200), ("newest", 1, 100), ("newest", 3, 100)]
CALLS = 12
DOCUMENT = pathlib.Path(__file__).resolve().parents[2] / "docs" / "etcd-compatibility.md"


@pytest.fixture
def pair(row, tmp_path):
    release, nodes, _ = RUNS[row]
    etcd = program("etcd") if release == "newest" else "etcd"
    pair = Pair(Strongroom(tmp_path, nodes), Etcd(tmp_path, etcd))
    yield pair
    pair.close()


def difference(pair, calls, as_json):
    """Returns the first call whose responses differ, and both responses. Returns None if there is none, or if an
    intended difference makes the states diverge."""
    watches = []
    try:
        return compare(pair, calls, as_json, watches)
    finally:
        for _, both in watches:
            for watch in both:
                watch.close()


def repeats_as_a_put(pair, method, request):
    """A Lock or Campaign whose key exists always writes it, unlike in etcd: there, a Put stands in for it."""
    key = b"%s/%x" % (request.name, request.lease)
    if not pair.theirs.send("Range", m.RangeRequest(key=key)).kvs:
        return False
    put = m.PutRequest(
        key=key, lease=request.lease, ignore_value=method == "Lock", value=getattr(request, "value", b"")
    )
    assert pair.ours.send(method, request).header.revision == pair.theirs.send("Put", put).header.revision
    return True


def compare(pair, calls, as_json, watches):
    base = pair.begin()
    compacts = any(method == "Compact" for method, _ in calls)
    for method, request in calls:
        lease = {"LeaseGrant": "ID", "Lock": "lease", "Campaign": "lease"}.get(method)
        draws_lease = lease is not None and getattr(request, lease) == 0  # a random one
        if draws_lease or not pair.theirs.knows(method):
            continue
        if method == "Watch":
            request = bind(request, base)
            request.prev_kv = request.prev_kv and not compacts  # it may come before or after that
            watches.append((request, pair.watch(request)))
            continue
        if method == "Compact":  # it would race with watchers that still read the history
            if found := compare_events(pair, [watch for watch in watches if watch[0].start_revision]):
                return found
        if method in ("Lock", "Campaign") and repeats_as_a_put(pair, method, request):
            continue
        ours, theirs = map(comparable, pair.send(method, bind(request, base), as_json))
        if ours != theirs:
            if not any(knows(request, ours, theirs) for knows in MEANT.values()):
                return method, ours, theirs
            if method != "HashKV":
                return None
    return compare_events(pair, watches)


def compare_events(pair, watches):
    for request, both in watches:
        ours, theirs = pair.events(request, both)
        if ours != theirs:
            return "Watch", ours, theirs
    return None


@pytest.mark.parametrize("row", range(len(RUNS)))
def test_same_responses(row, pair, record_property):
    _, nodes, sequences = RUNS[row]
    first = int(os.environ.get("STRONGROOM_SEED", 1 + sum(count for *_, count in RUNS[:row])))
    for seed in range(first, first + sequences):
        calls = Calls(seed).draw(CALLS)
        as_json = seed % 4 == 0
        if found := difference(pair, calls, as_json):
            calls = shrink(calls, lambda some: difference(pair, some, as_json) is not None)
            method, ours, theirs = difference(pair, calls, as_json) or found
            steps = "\n".join(f"{name} {{ {str(request)} }}" for name, request in calls)
            pytest.fail(
                f"STRONGROOM_SEED={seed}: {method} differs {'in JSON ' if as_json else ''}after\n{steps}\n"
                f"etcd {pair.theirs.version}:\n{theirs}\nStrongroom:\n{ours}",
                pytrace=False,
            )
    record_property("figures", f"{sequences} sequences, {nodes} of our nodes, etcd {pair.theirs.version}")


def test_intended_differences_are_documented():
    text = DOCUMENT.read_text()
    assert [what for what in MEANT if what not in text] == []
