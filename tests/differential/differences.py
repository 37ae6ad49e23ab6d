# SPDX-License-Identifier: Apache-2.0
"""The intended differences between etcd and Strongroom, and how responses are compared."""

import re

from harness import messages as m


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
    "Leases in responses with `keys_only`": loses_leases,
    "A request that is neither valid nor permitted": says_nothing_to_strangers,
    "HashKV with a negative revision": hashes_nothing,
    "HashKV at a revision that history was compacted to": remembers_a_hash,
}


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
