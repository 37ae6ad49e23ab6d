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


def error_of(response):
    """Returns the error text, or None if there was no error."""
    return response[-1] if isinstance(response, tuple) else None


def deletes_to_the_end(request, ours, theirs):
    return error_of(ours) == DUPLICATE != error_of(theirs) and any(
        isinstance(part, m.DeleteRangeRequest) and part.range_end == b"\0" for part in parts(request)
    )


def deletes_what_a_sibling_put(request, ours, theirs):
    return error_of(ours) == DUPLICATE != error_of(theirs) and any(
        isinstance(part, m.TxnRequest) and sum(operation.HasField("request_txn") for operation in branch) > 1
        for part in parts(request)
        for branch in ([part.success, part.failure] if isinstance(part, m.TxnRequest) else [])
    )


def hashes_nothing(request, ours, theirs):
    return isinstance(request, m.HashKVRequest) and request.revision < 0


def remembers_a_hash(request, ours, theirs):
    """etcd reports that its hash predates the last compaction."""
    return (
        isinstance(request, m.HashKVRequest)
        and not isinstance(theirs, tuple)
        and (isinstance(ours, tuple) or theirs.compact_revision < ours.compact_revision)
    )


PUT_FAILS = {"etcdserver: requested lease not found", "etcdserver: key not found"}
RANGE_FAILS = {
    "etcdserver: mvcc: required revision has been compacted",
    "etcdserver: mvcc: required revision is a future revision",
}


def returns_another_error(request, ours, theirs):
    return isinstance(request, m.TxnRequest) and error_of(ours) in PUT_FAILS and error_of(theirs) in RANGE_FAILS


def without_leases(response):
    """As text: a message's lines, or a dictionary."""
    return re.sub(r"\n\s*lease: -?\d+|, 'lease': '-?\d+'", "", str(response))


def loses_leases(request, ours, theirs):
    return without_leases(ours) == without_leases(theirs) and any(
        isinstance(part, m.RangeRequest) and part.keys_only for part in parts(request)
    )


NOT_PERMITTED = {"etcdserver: permission denied", "etcdserver: invalid auth token", "etcdserver: user name is empty"}
NOT_VALID = {
    DUPLICATE,
    "etcdserver: key is not provided",
    "etcdserver: key not found",
    "etcdserver: role name is empty",
    "etcdserver: permission not given",
}


def checks_permission_first(request, ours, theirs):
    return error_of(ours) in NOT_PERMITTED and error_of(theirs) in NOT_VALID


# Intended differences: the wording in the document, and a predicate that recognizes each.
MEANT = {
    "A transaction that puts a key and deletes a range around it with `range_end` `\\0`": deletes_to_the_end,
    "A transaction with two inner ones, of which the first puts a key and the second deletes it": deletes_what_a_sibling_put,
    "A transaction in which both a put and a range fail": returns_another_error,
    "Leases in responses with `keys_only`": loses_leases,
    "A request that is neither valid nor permitted": checks_permission_first,
    "HashKV with a negative revision": hashes_nothing,
    "HashKV at a revision that history was compacted to": remembers_a_hash,
}


def comparable(response):
    """Returns the response without server-specific fields."""
    if isinstance(response, (tuple, dict)):
        return response
    for name in ["cluster_id", "member_id", "raft_term"]:
        response.header.ClearField(name)
    names = response.DESCRIPTOR.fields_by_name
    if "TTL" in names and "grantedTTL" in names and response.TTL > 0:
        response.TTL = response.grantedTTL  # depends on elapsed time
        response.keys.sort()
    if "authRevision" in names:
        response.ClearField("authRevision")  # carries over between sequences
    if "perm" in names:  # unordered within one key
        response.perm.sort(key=lambda permission: (permission.key, permission.range_end))
    if "leases" in names:
        response.leases.sort(key=lambda lease: lease.ID)
    return response
