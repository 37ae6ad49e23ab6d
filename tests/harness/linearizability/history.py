# SPDX-License-Identifier: Apache-2.0
"""Records the operations of clients and their results.

An operation is on one key. Its outcome is one of:
  ok       it got a response, and took effect between call and return;
  failed   it had no effect and never will;
  unknown  it may take effect at any time after its call, or never.

No two operations of a history write the same value, so a value identifies its write. Times are CLOCK_MONOTONIC
nanoseconds.
"""

import json
import threading
import time

OK, FAILED, UNKNOWN = "ok", "failed", "unknown"

GET = "get"  # linearizable; saw (value, mod, version), or (None, 0, 0)
LOCAL_GET = "sget"  # serializable: may be stale, but must be a state that existed
PUT = "put"  # writes value
DELETE = "delete"  # deleted: how many keys there were, 0 or 1
CAS = "cas"  # writes value if the key is as expected, otherwise reads it

NEVER = 1 << 62  # the return time of an operation with unknown outcome

FIELDS = (
    "client",
    "kind",
    "key",
    "call",
    "ret",
    "outcome",
    "value",
    "expect",
    "succeeded",
    "deleted",
    "seen",
    "mod",
    "version",
    "revision",
    "note",
)


class Op:
    """One call. Which fields are set depends on kind and outcome:

    value      PUT, CAS: the value to write
    expect     CAS: ("mod", revision), with 0 for an absent key, or ("value", value)
    succeeded  CAS, ok: whether the key was as expected
    deleted    DELETE, ok
    seen, mod, version   GET, LOCAL_GET, and unsuccessful CAS, ok: the state that was read
    revision   ok: the revision in the response header, or None if not recorded
    note       for diagnosis: the error and the node
    """

    __slots__ = FIELDS

    def __init__(self, client, kind, key, call=0, ret=NEVER, outcome=UNKNOWN, **fields):
        for name in FIELDS[6:]:
            setattr(self, name, fields.pop(name, None))
        assert not fields, fields
        self.client, self.kind, self.key = client, kind, key
        self.call, self.ret, self.outcome = call, ret, outcome

    @property
    def writes(self):
        """Whether it changed the key, or may have if its outcome is unknown."""
        if self.outcome == FAILED:
            return False
        if self.outcome == UNKNOWN:
            return self.kind in (PUT, DELETE, CAS)
        return (
            self.kind == PUT
            or (self.kind == CAS and bool(self.succeeded))
            or (self.kind == DELETE and self.deleted > 0)
        )

    @property
    def reads(self):
        """Whether it returned the key's state."""
        return self.outcome == OK and (self.kind in (GET, LOCAL_GET) or (self.kind == CAS and not self.succeeded))

    def __str__(self):
        what = self.kind
        if self.kind == CAS:
            what += f" if {self.expect[0]} is {self.expect[1]}:"
        if self.kind in (PUT, CAS):
            what += f" {self.value}"
        if self.outcome != OK:
            what += f" -> {self.outcome}"
        elif self.reads:
            what += f" -> {self.seen} (mod {self.mod}, version {self.version})"
        elif self.kind == DELETE:
            what += f" -> {self.deleted} deleted"
        else:
            what += " -> ok"
        at = f" at revision {self.revision}" if self.revision is not None else ""
        return what + at + (f" [{self.note}]" if self.note else "")


class History:
    """Operations of many threads. Each thread calls begin(), and then ok(), failed(), or unknown()."""

    def __init__(self, ops=()):
        self.ops = list(ops)
        self.lock = threading.Lock()

    def begin(self, client, kind, key, **fields):
        op = Op(client, kind, key, call=time.monotonic_ns(), **fields)
        with self.lock:
            self.ops.append(op)
        return op

    @staticmethod
    def ok(op, **response):
        """Records the response that op has just received."""
        ret = time.monotonic_ns()
        for name, value in response.items():
            setattr(op, name, value)
        # Set the outcome last, so that another thread never sees an incomplete ok operation.
        op.ret, op.outcome = ret, OK

    @staticmethod
    def failed(op, note=None):
        op.note, op.ret, op.outcome = note, time.monotonic_ns(), FAILED

    @staticmethod
    def unknown(op, note=None):
        op.note = note

    def save(self, path):
        with open(path, "w", encoding="utf-8") as file:
            for op in self.ops:
                fields = {name: getattr(op, name) for name in FIELDS}
                file.write(json.dumps({name: value for name, value in fields.items() if value is not None}) + "\n")

    @classmethod
    def load(cls, path):
        ops = []
        with open(path, encoding="utf-8") as file:
            for line in file:
                fields = json.loads(line)
                if "expect" in fields:
                    fields["expect"] = tuple(fields["expect"])
                ops.append(Op(**fields))
        return cls(ops)

    def by_key(self):
        keys = {}
        for op in self.ops:
            keys.setdefault(op.key, []).append(op)
        return keys


def describe(ops):
    """Formats a table with one operation per line, and times in ms since the first call."""
    ops = sorted(ops, key=lambda op: op.call)
    start = ops[0].call if ops else 0
    lines = [f"{'call':>10} {'return':>10}  client"]
    for op in ops:
        ret = f"{(op.ret - start) / 1e6:10.3f}" if op.ret < NEVER else f"{'-':>10}"
        lines.append(f"{(op.call - start) / 1e6:10.3f} {ret}  {op.client}: {op}")
    return "\n".join(lines)
