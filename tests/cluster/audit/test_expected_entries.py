# SPDX-License-Identifier: Apache-2.0
"""Tests that harness/audit/expected.py detects missing and extra entries in a real audit log."""

import pytest

from harness.audit.cluster import configure, search
from harness.audit.expected import faults_of
from harness.cluster import WAIT_TIMEOUT_S, Cluster
from harness.linearizability.history import FAILED, PUT, UNKNOWN, Op
from harness.linearizability.recorded import RecordedLoad


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """A history in which every call got a response, and its audit entries."""
    cluster = Cluster(tmp_path_factory.mktemp("expected"), 1)
    configure(cluster.nodes)
    try:
        cluster.start()
        with RecordedLoad(cluster, "person", clients=4, call_timeout_s=WAIT_TIMEOUT_S) as load:
            load.wait_writes(300)
        return load.history.ops, search(cluster, "--prefix", "person/")
    finally:
        cluster.close()


def last_with(entries, *uses):
    return next(entry for entry in reversed(entries) if tuple(key["use"] for key in entry["keys"]) == uses)


@pytest.mark.parametrize("uses", ["put", "delete", "compare put", "compare read", "read"])
def test_a_lost_moved_or_duplicated_entry_is_detected(run, uses):
    ops, entries = run
    assert faults_of(ops, entries, "person/") == []
    entry = last_with(entries, *uses.split())
    others = [other for other in entries if other is not entry]
    for wrong in (others, [{**entry, "revision": 0}, *others], [*others, {**entry, "revision": 1 << 40}]):
        assert faults_of(ops, wrong, "person/")[0].startswith("no entry")
    if uses != "read":
        assert faults_of(ops, [*entries, entry], "person/")[0].startswith("an entry too many")


def test_a_write_with_unknown_outcome_has_at_most_one_entry(run):
    ops, entries = run
    put = last_with(entries, "put")
    first, second = ({**put, "revision": revision} for revision in (1 << 40, 1 << 41))
    for outcome, more, count in (
        (UNKNOWN, [], 0),
        (UNKNOWN, [first], 0),
        (UNKNOWN, [first, second], 1),
        (UNKNOWN, [put], 1),
        (FAILED, [first], 1),
    ):
        op = Op("c", PUT, put["keys"][0]["key"], outcome=outcome)
        assert len(faults_of([*ops, op], entries + more, "person/")) == count
