# SPDX-License-Identifier: Apache-2.0
"""Checks the audit log against a history from linearizability/recorded.py.

An entry does not identify its call, so they are matched by operation, key, and revision.
"""

import bisect
import collections
import itertools

from harness.linearizability.history import CAS, DELETE, GET, LOCAL_GET, OK, PUT, UNKNOWN

OPERATIONS = {PUT: "put", DELETE: "delete_range", CAS: "txn"}


def uses_of(op):
    if op.kind == CAS:
        return ("compare", "put" if op.succeeded else "read")
    return ("put",) if op.kind == PUT else ("delete",)


def faults_of_writes(ops, entries):
    """Expects one entry for an acknowledged write, even a no-op; at most one if the outcome is unknown; and none if
    it failed."""
    left = collections.Counter(
        (entry["operation"], entry["keys"][0]["key"], entry["revision"], tuple(key["use"] for key in entry["keys"]))
        for entry in entries
        if entry["operation"] not in ("range", "repeated") and entry["outcome"] == "ok"
    )
    changed = {op.revision for op in ops if op.outcome == OK and op.writes}
    unknown = collections.Counter()
    for op in ops:
        if op.kind in OPERATIONS and op.outcome == UNKNOWN:
            unknown[OPERATIONS[op.kind], op.key] += 1
        elif op.kind in OPERATIONS and op.outcome == OK:
            expected = (OPERATIONS[op.kind], op.key, op.revision, uses_of(op))
            left[expected] -= 1
            if left[expected] < 0:
                yield f"no entry: {op.key}: {op}"
    for operation, key, revision, uses in left.elements():
        unknown[operation, key] -= 1
        if unknown[operation, key] < 0 or ("put" in uses and revision in changed):
            yield f"an entry too many: {key}: {operation} at revision {revision}"
        if "put" in uses:
            changed.add(revision)


def faults_of_reads(ops, reads, entries):
    """Expects a distinct entry for each read. Its revision must be at least that of any response before the call,
    and at most the revision that the read returned."""
    free = collections.defaultdict(list)  # key: revisions, in order
    for entry in entries:
        if (entry["operation"], entry["outcome"]) == ("range", "admitted"):
            free[entry["keys"][0]["key"]].append(entry["revision"])
    responses = sorted((op.ret, op.revision) for op in ops if op.outcome == OK)
    newest = [0, *itertools.accumulate((revision for _, revision in responses), max)]
    for op in sorted(reads, key=lambda op: op.revision):
        oldest = newest[bisect.bisect_left(responses, (op.call, 0))]
        revisions = free[op.key]
        at = bisect.bisect_left(revisions, oldest)
        if at < len(revisions) and revisions[at] <= op.revision:
            del revisions[at]
        else:
            yield f"no entry: {op.key}: {op}"


def served_reads(ops, prefix):
    return [op for op in ops if op.kind in (GET, LOCAL_GET) and op.outcome == OK and op.key.startswith(prefix)]


def faults_of(ops, entries, prefix):
    """Returns the discrepancies. entries: all entries for the keys of ops, in order. Reads under prefix are audited."""
    return [*faults_of_writes(ops, entries), *faults_of_reads(ops, served_reads(ops, prefix), entries)]


def summary(ops, entries, prefix):
    outcomes = collections.Counter(op.outcome for op in ops if op.kind in OPERATIONS)
    return (
        f"audit: {len(entries)} entries for {outcomes[OK]} acknowledged writes, {outcomes[UNKNOWN]} unknown ones "
        f"and {len(served_reads(ops, prefix))} audited reads"
    )
