# SPDX-License-Identifier: Apache-2.0
"""Generates random call sequences from a seed, with few keys and values so that calls collide.

A positive revision in a request is relative to the start of the sequence; bind() makes it absolute.
"""

import random

from harness import messages as m

KEYS = [b"a", b"a\0", b"ab", b"b", b"b1", b"c", b"d", b"\xff"]
ENDS = [b"\0", b"b", b"c", b"b\0", b"\xff", b"a"]
VALUES = [b"", b"1", b"2", b"10", b"\0", b"1" * 100, b"1" * 99 + b"0"]  # the last two are compressed
LEASES = [7, 1 << 62, -3]
REVISIONS = {
    "revision",
    "min_mod_revision",
    "max_mod_revision",
    "min_create_revision",
    "max_create_revision",
    "create_revision",
    "mod_revision",
    "start_revision",
    "rev",
}


class Calls:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.written = 0  # about how many revisions there are by now

    def rarely(self, odds=10):
        return self.random.randrange(odds) == 0

    def of(self, *choices):
        return self.random.choice(choices)

    def key(self):
        return b"" if self.rarely(60) else self.random.choice(KEYS)

    def end(self):
        return b"" if self.rarely(3) else self.random.choice(ENDS)

    def revision(self):
        """Usually an existing revision; sometimes a compacted, future, or invalid one."""
        if self.rarely(12):
            return self.of(-1, self.written + 3)
        return self.random.randrange(1, self.written + 2)

    def lease(self):
        return self.random.choice(LEASES) if self.rarely(4) else 0

    # ---- Requests ----

    def put(self):
        self.written += 1
        return m.PutRequest(
            key=self.key(), value=self.random.choice(VALUES), lease=self.lease(), prev_kv=self.rarely(2)
        )

    def put_alone(self):
        """Returns a put for a transaction, which may keep the key's value or lease."""
        request = self.put()
        request.ignore_value, request.ignore_lease = self.rarely(), self.rarely()
        if request.ignore_value and not self.rarely(5):
            request.value = b""
        if request.ignore_lease and not self.rarely(5):
            request.lease = 0
        return request

    def delete(self):
        self.written += 1
        return m.DeleteRangeRequest(key=self.key(), range_end=self.end(), prev_kv=self.rarely(2))

    def plain_range(self):
        request = m.RangeRequest(
            key=self.key(),
            range_end=self.end(),
            keys_only=self.rarely(5),
            count_only=self.rarely(8),
            serializable=self.rarely(3),
        )
        if self.rarely(3):
            request.limit = self.random.randrange(-1, 6)
        if self.rarely(3):
            request.revision = self.revision()
        return request

    def range(self):
        request = self.plain_range()
        if self.rarely(3):
            request.sort_order = self.random.randrange(3)
            request.sort_target = self.random.randrange(5)
        for name in ["min_mod_revision", "max_mod_revision", "min_create_revision", "max_create_revision"]:
            if self.rarely():
                setattr(request, name, self.revision())
        return request

    def compare(self):
        target = self.random.randrange(5)
        field = ["version", "create_revision", "mod_revision", "value", "lease"][
            self.random.randrange(5) if self.rarely(20) else target
        ]
        expected = {
            "value": self.random.choice(VALUES),
            "version": self.random.randrange(4),
            "lease": self.lease(),
        }.get(field, self.of(0, self.revision()))
        return m.Compare(
            key=self.key(),
            range_end=self.end() if self.rarely(5) else b"",
            target=target,
            result=self.random.randrange(4),
            **{field: expected},
        )

    def operation(self, depth):
        kind = self.random.randrange(12)
        if kind == 0 and self.rarely(5):
            return m.RequestOp()
        if kind < 5:
            return m.RequestOp(request_put=self.put())
        if kind < 7:
            return m.RequestOp(request_delete_range=self.delete())
        if kind < 10 or depth == 0:
            return m.RequestOp(request_range=self.range())
        return m.RequestOp(request_txn=self.txn(depth - 1))

    def txn(self, depth=2):
        def operations():
            return [self.operation(depth) for _ in range(self.random.randrange(4))]

        return m.TxnRequest(
            compare=[self.compare() for _ in range(self.random.randrange(3))],
            success=operations(),
            failure=operations(),
        )

    def compaction(self):
        return m.CompactionRequest(revision=self.revision(), physical=self.rarely(2))

    def watch(self):
        request = m.WatchCreateRequest(key=self.key(), range_end=self.end(), prev_kv=self.rarely(2))
        if self.rarely(2):
            request.start_revision = self.random.randrange(1, self.written + 4)
        if self.rarely(4):
            request.filters.append(self.random.randrange(2))
        return request

    # ---- Leases ----

    def grant(self):
        return m.LeaseGrantRequest(ID=self.random.choice(LEASES), TTL=self.of(1000, 5000, 9000000001))

    def revoke(self):
        return m.LeaseRevokeRequest(ID=self.random.choice(LEASES))

    def time_to_live(self):
        return m.LeaseTimeToLiveRequest(ID=self.random.choice(LEASES), keys=self.rarely(2))

    # ---- Locks and elections: each uses one lease, so that no call blocks ----

    def lock(self):
        self.written += 1
        lease = self.random.choice(LEASES)
        return m.LockRequest(name=b"lock%d" % lease, lease=lease)

    def unlock(self):
        lease = self.random.choice(LEASES)
        return m.UnlockRequest(key=b"lock%d/%x" % (lease, lease))

    def campaign(self):
        self.written += 1
        return m.CampaignRequest(name=b"vote", lease=7, value=self.random.choice(VALUES))

    def leader_key(self):
        if self.rarely():
            return None
        return m.LeaderKey(name=b"vote", key=b"vote/7", rev=self.revision(), lease=7)

    def proclaim(self):
        return m.ProclaimRequest(leader=self.leader_key(), value=self.random.choice(VALUES))

    def resign(self):
        return m.ResignRequest(leader=self.leader_key())

    # ---- Sequences ----

    def draw(self, length):
        kinds = [
            ("Put", self.put_alone, 8),
            ("Range", self.range, 8),
            ("Txn", self.txn, 8),
            ("DeleteRange", self.delete, 3),
            ("RangeStream", self.plain_range, 3),
            ("Compact", self.compaction, 2),
            ("Watch", self.watch, 2),
            ("HashKV", lambda: m.HashKVRequest(revision=self.of(0, self.revision())), 2),
        ]
        kinds += [
            ("LeaseGrant", self.grant, 4),
            ("LeaseRevoke", self.revoke, 2),
            ("LeaseTimeToLive", self.time_to_live, 2),
            ("LeaseLeases", m.LeaseLeasesRequest, 1),
            ("Lock", self.lock, 2),
            ("Unlock", self.unlock, 1),
            ("Campaign", self.campaign, 2),
            ("Proclaim", self.proclaim, 1),
            ("Resign", self.resign, 1),
            ("Leader", lambda: m.LeaderRequest(name=b"vote"), 1),
        ]
        chosen = self.random.choices(kinds, [weight for _, _, weight in kinds], k=length)
        return [(method, make()) for method, make, _ in chosen]


def bind(message, base):
    """A copy of message with absolute revisions."""
    bound = type(message)()
    bound.CopyFrom(message)
    _bind(bound, base)
    return bound


def _bind(message, base):
    for field, value in message.ListFields():
        if field.message_type is not None:
            for inner in value if field.label == field.LABEL_REPEATED else [value]:
                _bind(inner, base)
        elif field.name in REVISIONS and value > 0:
            setattr(message, field.name, value + base)
