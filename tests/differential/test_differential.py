# SPDX-License-Identifier: Apache-2.0
"""The same calls to a real etcd and to Strongroom: the answers are the same, field by field.

STRONGROOM_SEED=N begins with that seed; a failure names it. The etcd is Debian's, and where it can be built
(tests/peers) the newest one, too.
"""

import os
import pathlib
import re

import messages as m
import pytest
from calls import Calls, bind
from programs import program
from servers import Etcd, Pair, Strongroom
from shrink import shrink

# (etcd, nodes of ours, sequences). Each row has seeds of its own, and rows may run side by side.
if os.environ.get("STRONGROOM_SOAK"):
    RUNS = [("newest", 1, 5000)] * 16 + [("newest", 3, 5000)] * 4
else:
    RUNS = [("installed", 1, 300), ("installed", 3, 200), ("newest", 1, 100), ("newest", 3, 100)]
CALLS = 12
DOCUMENT = pathlib.Path(__file__).resolve().parents[2] / "docs" / "etcd-compatibility.md"



def parts(message):
    """message, and all messages in it."""
    yield message
    for field, value in message.ListFields():
        if field.message_type is not None:
            for inner in value if field.label == field.LABEL_REPEATED else [value]:
                yield from parts(inner)


DUPLICATE = "etcdserver: duplicate key given in txn request"


def error_of(answer):
    """Its text; None: there was no error."""
    return answer[-1] if isinstance(answer, tuple) else None


def deletes_to_the_end(request, ours, theirs):
    return error_of(ours) == DUPLICATE != error_of(theirs) and any(
        isinstance(part, m.DeleteRangeRequest) and part.range_end == b"\0"
        for part in parts(request))


def deletes_what_a_sibling_put(request, ours, theirs):
    return error_of(ours) == DUPLICATE != error_of(theirs) and any(
        isinstance(part, m.TxnRequest) and
        sum(operation.HasField("request_txn") for operation in branch) > 1
        for part in parts(request) for branch in ([part.success, part.failure]
                                                  if isinstance(part, m.TxnRequest) else []))


def hashes_nothing(request, ours, theirs):
    return isinstance(request, m.HashKVRequest) and request.revision < 0


def remembers_a_hash(request, ours, theirs):
    """etcd says itself that its hash is from before the last compaction."""
    return isinstance(request, m.HashKVRequest) and not isinstance(theirs, tuple) and (
        isinstance(ours, tuple) or theirs.compact_revision < ours.compact_revision)


PUT_FAILS = {"etcdserver: requested lease not found", "etcdserver: key not found"}
RANGE_FAILS = {"etcdserver: mvcc: required revision has been compacted",
               "etcdserver: mvcc: required revision is a future revision"}


def tells_another_error(request, ours, theirs):
    return (isinstance(request, m.TxnRequest) and error_of(ours) in PUT_FAILS and
            error_of(theirs) in RANGE_FAILS)


def without_leases(answer):
    """As text: a message's lines, or a dictionary."""
    return re.sub(r"\n\s*lease: -?\d+|, 'lease': '-?\d+'", "", str(answer))


def loses_leases(request, ours, theirs):
    return without_leases(ours) == without_leases(theirs) and any(
        isinstance(part, m.RangeRequest) and part.keys_only for part in parts(request))


NOT_PERMITTED = {"etcdserver: permission denied", "etcdserver: invalid auth token",
                 "etcdserver: user name is empty"}
NOT_VALID = {DUPLICATE, "etcdserver: key is not provided", "etcdserver: key not found",
             "etcdserver: role name is empty", "etcdserver: permission not given"}


def says_nothing_to_strangers(request, ours, theirs):
    return error_of(ours) in NOT_PERMITTED and error_of(theirs) in NOT_VALID


# What is meant to differ: as the document says it, and how to know it.
MEANT = {
    "A transaction that puts a key and deletes a range around it with `range_end` `\\0`":
        deletes_to_the_end,
    "A transaction with two inner ones, of which the first puts a key and the second deletes it":
        deletes_what_a_sibling_put,
    "A transaction in which both a put and a range fail": tells_another_error,
    "Leases in answers with `keys_only`": loses_leases,
    "A request that is neither valid nor permitted": says_nothing_to_strangers,
    "HashKV with a negative revision": hashes_nothing,
    "HashKV at a revision that history was compacted to": remembers_a_hash,
}


@pytest.fixture
def pair(row, tmp_path):
    release, nodes, _ = RUNS[row]
    etcd = program("etcd") if release == "newest" else "etcd"
    pair = Pair(Strongroom(tmp_path, nodes), Etcd(tmp_path, etcd))
    yield pair
    pair.close()


def comparable(answer):
    """answer without what each server has of its own."""
    if isinstance(answer, (tuple, dict)):
        return answer
    for name in ["cluster_id", "member_id", "raft_term"]:
        answer.header.ClearField(name)
    names = answer.DESCRIPTOR.fields_by_name
    if "TTL" in names and "grantedTTL" in names and answer.TTL > 0:
        answer.TTL = answer.grantedTTL  # time goes on
        answer.keys.sort()
    if "authRevision" in names:
        answer.ClearField("authRevision")  # it goes on from one sequence to the next
    if "perm" in names:  # those of one key are in no order
        answer.perm.sort(key=lambda permission: (permission.key, permission.range_end))
    if "leases" in names:
        answer.leases.sort(key=lambda lease: lease.ID)
    return answer


def difference(pair, calls, as_json):
    """The first call that is answered differently, and both answers. None: there is none, or one that
    is meant, and from there on both have another state."""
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
    if not pair.theirs.ask("Range", m.RangeRequest(key=key)).kvs:
        return False
    put = m.PutRequest(key=key, lease=request.lease, ignore_value=method == "Lock",
                       value=getattr(request, "value", b""))
    assert pair.ours.ask(method, request).header.revision == pair.theirs.ask("Put", put).header.revision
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
        ours, theirs = map(comparable, pair.ask(method, bind(request, base), as_json))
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
def test_same_answers(row, pair, record_property):
    _, nodes, sequences = RUNS[row]
    first = int(os.environ.get("STRONGROOM_SEED", 1 + sum(count for *_, count in RUNS[:row])))
    for seed in range(first, first + sequences):
        calls = Calls(seed).draw(CALLS)
        as_json = seed % 4 == 0
        if found := difference(pair, calls, as_json):
            calls = shrink(calls, lambda some: difference(pair, some, as_json) is not None)
            method, ours, theirs = difference(pair, calls, as_json) or found
            steps = "\n".join(f"{name} {{ {str(request)} }}" for name, request in calls)
            pytest.fail(f"STRONGROOM_SEED={seed}: {method} differs {'in JSON ' if as_json else ''}after\n{steps}\n"
                        f"etcd {pair.theirs.version}:\n{theirs}\nStrongroom:\n{ours}",
                        pytrace=False)
    record_property("figures", f"{sequences} sequences, {nodes} of our nodes, etcd {pair.theirs.version}")


def test_what_is_meant_to_differ_is_documented():
    text = DOCUMENT.read_text()
    assert [what for what in MEANT if what not in text] == []
