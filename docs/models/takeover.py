#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Checks the rules for restores, recoveries, and promotions by searching their interleavings (README.md, "Takeovers").

    takeover.py weakened   removes each rule in turn; the search must then find a violation
    takeover.py searches   searches small cases exhaustively
    takeover.py walks      takes random walks over everything, with up to five clusters
    takeover.py --soak     does all three, with ten times as many walks

It exits with 1 if any result is not the expected one.

A cluster is one atomic Raft group. There are two targets, A and B, and a standby region S of the first cluster.
Any step may be delayed forever, which models crashes, outages, and partitions. An upload is two steps, and can land after
its sender has stopped. Each write creates a subject with a key of its own. Write 0 is the subject that is held and erased.

Not modeled: signatures and attackers, times, retention, Raft itself, and the standbys' agreement on one promotion.

Terms:
    place      a backup target or the standby region
    witness    a place that a cluster is configured to write to
    row        the state of one user, hold, or subject; its stamp is the generation and the log position of its last change
    order      a generation
    reach      the places that a command or a starting cluster can reach

Invariants:
    KEPT       a new cluster has every deletion, hold, erasure, and cancellation of each source that was reachable
    WITNESSED  a change that all witnesses have stored is in every later cluster that reached one of them
    LOSS       a new cluster lacks no write of a reachable source, unless the operator accepted that loss
    FENCE      a cluster that has read a witness which a later one had reached accepts no write, and starts no upload
    ONE        when all links are back, clusters with a common witness do not both run; a takeover still succeeds
    SAME       the order in which sources are read does not matter
    KEYS       no key that a backup needs is deleted, except by an erasure
    DESTROY    no key is destroyed against a witnessed hold, or behind the back of a later cluster
    ISOLATED   no write after a later cluster is announced at all witnesses; this needs the lease
"""

import functools
import itertools
import random
import sys
from collections import deque, namedtuple

A, B, S = PLACES = range(3)
USER, HOLD, SUBJECT = range(3)
MOVES = {
    (USER, "exists"): ["deleted"],
    (USER, "deleted"): ["exists"],
    (HOLD, "free"): ["held"],
    (HOLD, "held"): ["free"],
    (SUBJECT, "visible"): ["hidden"],
    (SUBJECT, "hidden"): ["visible", "erased"],
    (SUBJECT, "erased"): [],
}
NONE = frozenset()

# Row.past, and a cluster's `must_know` and `accepted`, are the checker's knowledge. `past` also stands for the digest chain.
Row = namedtuple("Row", "stamp value past")
Copy = namedtuple("Copy", "data keys rows")  # one cluster's objects at one place; data is () without a backup
Place = namedtuple("Place", "announced copies")
Cluster = namedtuple(
    "Cluster",
    "order phase up data keys rows first index run witnesses reach sent confirmed late lease must_know "
    "accepted inherited disk ancestors",
    defaults=(None, 0, 0, frozenset({A, B}), NONE, (None,) * 3, NONE, None, False, False, NONE, NONE, None, NONE),
)
World = namedtuple("World", "clusters places acks left")
Budget = namedtuple("Budget", "write change takeover off rollback drop", defaults=(0,) * 6)


class Violation(Exception):
    pass


def put(items, i, value):
    return (*items[:i], value, *items[i + 1 :])


def join(a, b):
    """The one merge function: for each row, the higher stamp."""
    return tuple(max(x, y, key=lambda row: row.stamp) for x, y in zip(a, b))


def is_prefix(a, b):
    return b[: len(a)] == a


def subsets(items):
    return [frozenset(one) for n in range(len(items) + 1) for one in itertools.combinations(items, n)]


class Environment:
    """Clients, power, uploads in flight, and the invariants. A subclass adds the rules of the protocol."""

    def __init__(
        self,
        budget,
        check,
        without=(),
        lease=False,
        places=PLACES,
        rows=(USER, HOLD, SUBJECT),
        sources=("target", "disk", "standby"),
        reaches=None,
        at=False,
        subject="visible",
        uploads=("control",),
        values=None,
    ):
        self.budget, self.check, self.without, self.lease, self.places = (
            budget,
            set(check.split()),
            set(without),
            lease,
            places,
        )
        self.rows, self.sources, self.at, self.subject, self.uploads = rows, sources, at, subject, uploads
        self.values = values
        self.reaches = [frozenset(one) for one in reaches] if reaches else subsets(places)
        self.targets = frozenset(places) - {S}

    def require(self, name, holds, text):
        if not holds and name in self.check:
            raise Violation(f"{name}: {text}")

    def start(self):
        order = (1, 0)
        rows = tuple(Row((order, 0, 0), value, NONE) for value in ("exists", "free", self.subject))
        copy = Copy((0,), frozenset({0}), rows)
        first = Cluster(
            order, "serves", True, *copy, first=copy, witnesses=frozenset(self.places), reach=frozenset(self.places)
        )
        place = Place(frozenset({order}), (copy,) + (None,) * self.budget.takeover)
        return World((first,), (place,) * 3, NONE, self.budget)

    @staticmethod
    def set(w, i, **fields):
        return w._replace(clusters=put(w.clusters, i, w.clusters[i]._replace(**fields)))

    @staticmethod
    def set_place(w, t, **fields):
        return w._replace(places=put(w.places, t, w.places[t]._replace(**fields)))

    @staticmethod
    def spend(w, name):
        return w._replace(left=w.left._replace(**{name: getattr(w.left, name) - 1}))

    def store(self, w, t, i, copy):
        return self.set_place(w, t, copies=put(w.places[t].copies, i, copy))

    def stop(self, w, i):
        return self.set(w, i, phase="stopped", confirmed=NONE, late=None, lease=False, must_know=False)

    def copies(self, w, reach, disk=None):
        found = [(j, copy) for t in sorted(reach) for j, copy in enumerate(w.places[t].copies) if copy]
        return found + ([(disk, Copy(*w.clusters[disk][3:6]))] if disk is not None else [])

    def later(self, w, i):
        return [c for c in w.clusters if c.order > w.clusters[i].order and c.first]

    def actions(self, w):
        for i, c in enumerate(w.clusters):
            yield from (("land", i, t) for t in self.places if c.sent[t])
            if c.phase != "serves":
                continue
            if not c.up:
                is_locked = any(other.phase == "announcing" and other.disk == i for other in w.clusters)
                yield from (("on", i, reach & c.witnesses) for reach in self.reaches if not is_locked)
                continue
            if w.left.rollback:
                yield "rollback", i
            if w.left.off:
                yield "off", i
            if w.left.write and (c.lease or not self.lease):
                yield "write", i
            for k in self.rows if w.left.change else ():
                for value in MOVES[k, c.rows[k].value]:
                    blocked = (value in ("hidden", "erased") and c.rows[HOLD].value == "held") or (
                        value == "held" and c.rows[SUBJECT].value == "erased"
                    )
                    if not blocked and value in (self.values or [value]):
                        yield "change", i, k, value
            for t in sorted(c.witnesses):
                yield "poll", i, t
                if not c.sent[t]:
                    yield from self.sends(i, t)
                if w.left.drop and len(c.witnesses) > 1:
                    yield "drop", i, t
        for reach in self.reaches if w.left.takeover else ():
            choices = [
                ("target", t, j)
                for t in sorted(reach - {S})
                for j, copy in enumerate(w.places[t].copies)
                if copy and copy.data
            ]
            choices += [("standby", S, 0)] * (S in reach)
            choices += [
                ("disk", None, j) for j, c in enumerate(w.clusters) if c.first and (not c.up or c.phase == "stopped")
            ]
            for kind, t, j in choices:
                for at in (False, True)[: 1 + (self.at and kind == "target")] if kind in self.sources else ():
                    yield "takeover", kind, t, j, at, reach
        yield from self.more_actions(w)
        if "ONE" in self.check:
            yield ("heal",)

    def apply(self, w, action):
        w = getattr(self, action[0])(w, *action[1:])
        for k, row, order, witnesses in w.acks if "WITNESSED" in self.check else ():
            for c in w.clusters:
                if c.first and c.order > order and c.reach & witnesses:
                    self.require(
                        "WITNESSED", c.first.rows[k].stamp not in row.past, f"cluster {c.order[1]} lacks '{row.value}'"
                    )
        return w

    def write(self, w, i):
        c = w.clusters[i]
        self.require("FENCE", not c.must_know, f"cluster {i} accepts a write")
        self.require(
            "ISOLATED",
            not any(c.witnesses <= other.reach for other in self.later(w, i)),
            f"cluster {i} accepts a write",
        )
        one = (i, len(c.data), c.run)
        return self.set(self.spend(w, "write"), i, data=(*c.data, one), keys=c.keys | {one})

    def stamp(self, w, i, k, value, also=NONE):
        c = w.clusters[i]
        row = Row((c.order, c.index + 1, c.run), value, c.rows[k].past | {c.rows[k].stamp} | also)
        return self.set(
            w, i, index=c.index + 1, rows=put(c.rows, k, row), confirmed=c.confirmed - {(k, t) for t in PLACES}
        )

    def change(self, w, i, k, value):
        if value == "held" and w.clusters[i].rows[SUBJECT].value == "hidden":
            w = self.stamp(w, i, SUBJECT, "visible")
        return self.stamp(self.spend(w, "change"), i, k, value)

    def off(self, w, i):
        return self.set(self.spend(w, "off"), i, up=False, lease=False)

    def rollback(self, w, i):
        """All voters return to the cluster's first state, and reuse its positions."""
        c = w.clusters[i]
        return self.set(
            self.spend(w, "rollback"),
            i,
            data=c.first.data,
            keys=c.first.keys,
            rows=c.first.rows,
            index=0,
            run=c.run + 1,
            confirmed=NONE,
            late=None,
            up=False,
            lease=False,
        )

    def drop(self, w, i, t):
        return self.set(self.spend(w, "drop"), i, witnesses=w.clusters[i].witnesses - {t}, lease=False)

    def expose(self, w, i, t):
        return self.set(w, i, must_know=True) if any(t in c.reach for c in self.later(w, i)) else w

    def was_rolled_back(self, w, i, t):
        c, own = w.clusters[i], w.places[t].copies[i]
        return own and not (
            is_prefix(own.data, c.data)
            and all(row.stamp == mine.stamp or row.stamp in mine.past for row, mine in zip(own.rows, c.rows))
        )

    def begin_upload(self, w, i, t, backup):
        c = w.clusters[i]
        copy = (
            Copy(c.data, c.keys, c.rows)
            if backup
            else (w.places[t].copies[i] or Copy((), NONE, None))._replace(rows=c.rows)
        )
        return w if copy == w.places[t].copies[i] else self.set(w, i, sent=put(c.sent, t, copy))

    def land(self, w, i, t):
        c = w.clusters[i]
        is_detached = t == S and len(w.places[S].announced) > 1
        return self.set(w if is_detached else self.store(w, t, i, c.sent[t]), i, sent=put(c.sent, t, None))

    def check_new(self, w, c):
        for _, copy in self.copies(w, c.reach, c.disk):
            for k, row in enumerate(copy.rows):
                if row.value not in ("exists", "free"):
                    self.require("KEPT", c.rows[k].stamp not in row.past, f"'{row.value}' is undone")
            self.require("LOSS", set(copy.data) <= set(c.data) | c.accepted, "a reachable source has later writes")

    def delete_keys(self, w, i, t, j):
        def readable(w):
            copies = [copy for _, copy in self.copies(w, {t})]
            return {one for copy in copies for one in copy.data} & {key for copy in copies for key in copy.keys}

        after = self.store(w, t, j, w.places[t].copies[j]._replace(keys=NONE))
        erased = {0} if w.clusters[i].rows[SUBJECT].value == "erased" else set()
        self.require("KEYS", readable(w) - erased <= readable(after), f"a backup of cluster {j} has lost its key")
        return after

    def heal(self, w):
        end = w
        for i in range(len(w.clusters)):
            end = self.set(end, i, up=True)
        for _, i, t in itertools.product(range(2), reversed(range(len(w.clusters))), self.places):
            if end.clusters[i].phase == "serves" and t in end.clusters[i].witnesses:
                end = self.settle(end, i, t)
        running = [c for c in end.clusters if c.phase == "serves"]
        self.require(
            "ONE",
            not any(a.witnesses & b.witnesses for a, b in itertools.combinations(running, 2)),
            "two clusters run for good",
        )
        return w


class Protocol(Environment):
    """The rules of a takeover. `without` names those that are removed."""

    def sends(self, i, t):
        yield from (("send", i, t, kind == "backup" or t == S) for kind in self.uploads)

    def more_actions(self, w):
        for i, c in enumerate(w.clusters):
            if c.phase == "announcing":
                missing = [t for t in sorted(c.reach) if c.order not in w.places[t].announced]
                yield from (("announce", i, t) for t in missing)
                if not missing or "announce first" in self.without:
                    yield "read", i
            elif c.phase == "read":
                yield "serve", i
            elif c.phase == "serves" and c.up:
                if c.late:
                    yield from (("decide", i, take) for take in (True, False))
                if (
                    c.rows[SUBJECT].value == "erased"
                    and 0 in c.keys
                    and c.rows[HOLD].value == "free"
                    and (self.is_witnessed(c, SUBJECT) or "witness before destroying" in self.without)
                    and (not c.late or "decide before destroying" in self.without)
                ):
                    yield "destroy", i
                for t in sorted(c.witnesses - {S}):
                    own = w.places[t].copies[i]
                    for j, copy in enumerate(w.places[t].copies) if own and own.data else ():
                        if copy and copy.keys and (j, copy.data) in c.inherited:
                            yield "clean", i, t, j

    @staticmethod
    def is_witnessed(c, k):
        return all((k, t) in c.confirmed for t in c.witnesses)

    def confirm(self, w, i, t):
        c, own = w.clusters[i], w.places[t].copies[i]
        stored = {(k, t) for k, row in enumerate(c.rows) if row.past and own and own.rows[k] == row}
        w = self.set(w, i, confirmed=c.confirmed | stored)
        return w._replace(
            acks=w.acks
            | {(k, c.rows[k], c.order, c.witnesses) for k, _ in stored if self.is_witnessed(w.clusters[i], k)}
        )

    def poll(self, w, i, t):
        """Stores the cluster's announcement, and then reads the witness."""
        c = w.clusters[i]
        w = self.set_place(self.expose(w, i, t), t, announced=w.places[t].announced | {c.order})
        higher = [order for order in w.places[t].announced if order > c.order]
        if "total order" in self.without:
            higher = [order for order in higher if i in w.clusters[order[1]].ancestors]
        if higher or self.was_rolled_back(w, i, t):
            return self.stop(w, i)
        seen = functools.reduce(join, [copy.rows for _, copy in self.copies(w, {t})], join(c.rows, c.late or c.rows))
        w = self.set(w, i, late=seen if seen != c.rows else None, lease=self.lease and (c.lease or t in c.witnesses))
        return self.confirm(w, i, t)

    settle = poll

    def on(self, w, i, reach):
        w = self.set(w, i, up=True)
        for t in sorted(reach):
            w = (
                w
                if w.clusters[i].phase != "serves"
                else (self.expose if "read at start" in self.without else self.poll)(w, i, t)
            )
        return w

    def send(self, w, i, t, backup):
        w = self.poll(w, i, t)
        if w.clusters[i].phase != "serves":
            return w
        self.require("FENCE", not w.clusters[i].must_know, f"cluster {i} starts an upload")
        return self.begin_upload(w, i, t, backup)

    def land(self, w, i, t):
        w = super().land(w, i, t)
        return (
            self.confirm(w, i, t)
            if "read after writing" in self.without and t != S and w.clusters[i].phase == "serves"
            else w
        )

    def takeover(self, w, kind, t, j, at, reach):
        disk = j if kind == "disk" else None
        data = (w.clusters[j] if kind == "disk" else w.places[t].copies[j]).data
        highest = max([w.clusters[j].order[0]] + [order[0] for p in reach for order in w.places[p].announced])
        number = highest + 1 if kind == "standby" else (highest // 100 + 1) * 100  # decision 0212
        source = Copy(*w.clusters[j][3:6]) if kind == "disk" else w.places[t].copies[j]
        c = Cluster(
            (number, len(w.clusters)),
            "announcing",
            True,
            data[:1] if at else data,
            source.keys,
            source.rows,
            witnesses=self.targets,
            reach=reach,
            disk=disk,
            ancestors=w.clusters[j].ancestors | {j},
        )
        return self.spend(w._replace(clusters=(*w.clusters, c)), "takeover")

    def announce(self, w, i, t):
        return self.set_place(w, t, announced=w.places[t].announced | {w.clusters[i].order})

    def read(self, w, i):
        """Waits for the leases to end, reads every source, and has the operator accept the plan."""
        c = w.clusters[i]
        if any(order > c.order for t in c.reach for order in w.places[t].announced):
            return self.stop(w, i)
        w = w._replace(clusters=tuple(one._replace(lease=False) for one in w.clusters))
        copies = self.copies(w, c.reach, c.disk)
        states = [c.rows] + [copy.rows for _, copy in copies if "read every source" not in self.without]
        rows = functools.reduce(join, states)
        if "join rows" in self.without:
            rows = max(states, key=lambda one: max(row.stamp for row in one))
        self.require("SAME", rows == functools.reduce(join, states[::-1] + states), "the order of the sources matters")
        keys = c.keys.union(*(copy.keys for _, copy in copies)) & set(c.data)

        def is_inherited(copy):
            if "compare digests" in self.without:
                return len(copy.data) <= len(c.data)
            return is_prefix(copy.data, c.data) and copy.keys <= keys

        c = c._replace(
            phase="read",
            rows=rows,
            keys=keys,
            accepted=frozenset(one for _, copy in copies if not is_inherited(copy) for one in copy.data),
            inherited=frozenset((j, copy.data) for j, copy in copies if is_inherited(copy)),
        )
        self.check_new(w, c)
        return w._replace(clusters=put(w.clusters, i, c._replace(accepted=NONE, disk=None)))

    def serve(self, w, i):
        c = w.clusters[i]
        for t in sorted(c.reach - {S}):
            w = self.store(w, t, i, Copy((), NONE, c.rows))
        w = self.set(w, i, phase="serves", first=Copy(c.data, c.keys, c.rows))
        return w if "announce first" in self.without else self.on(w, i, c.reach)

    def decide(self, w, i, take):
        """An operator takes or rejects the rows that arrived after the takeover. Either way, this cluster writes those rows itself."""
        c = w.clusters[i]
        for k, (mine, late) in enumerate(zip(c.rows, join(c.rows, c.late))):
            if late != mine:
                w = self.stamp(w, i, k, late.value if take else mine.value, late.past | {late.stamp})
        return self.set(w, i, late=None)

    def destroy(self, w, i):
        c = w.clusters[i]
        for _, row, order, witnesses in w.acks:
            if row.value == "held" and order <= c.order and witnesses & c.witnesses:
                self.require("DESTROY", c.rows[HOLD].stamp not in row.past, "a confirmed hold is ignored")
        for other in self.later(w, i):
            self.require(
                "DESTROY",
                not other.reach & c.witnesses or other.first.rows[SUBJECT].stamp not in c.rows[SUBJECT].past,
                "a later cluster does not know of the erasure",
            )
        return self.set(w, i, keys=c.keys - {0})

    def clean(self, w, i, t, j):
        w = self.poll(w, i, t)
        return self.delete_keys(w, i, t, j) if w.clusters[i].phase == "serves" else w

    def heal(self, w):
        super().heal(w)
        n = len(w.clusters)
        end = w._replace(places=tuple(place._replace(copies=(*place.copies, None)) for place in w.places))
        end = self.takeover(end, "target", A, 0, False, frozenset(self.places))
        end = self.serve(self.read(functools.reduce(lambda w, t: self.announce(w, n, t), self.places, end), n), n)
        self.require("ONE", end.clusters[n].phase == "serves", "a takeover is stuck")
        return w


def describe(action):
    name, *words = action

    def places(reach):
        return "".join("ABS"[t] for t in sorted(reach)) or "nothing"

    if name == "takeover":
        kind, t, j, at, reach = words
        verb = {"target": f"restore({j} from {'ABS'[t or 0]}", "disk": f"recover(disk of {j}", "standby": "promote(S"}[
            kind
        ]
        return f"{verb}{', --at' * at}; {places(reach)} reachable)"
    if name in ("poll", "send", "land", "announce", "clean", "drop"):
        return f"{name}({words[0]}, {'ABS'[words[1]]})"
    if name == "on":
        return f"on({words[0]}; {places(words[1])} reachable)"
    return f"{name}({words[0]}, {words[-1]})" if len(words) > 1 else f"{name}({''.join(map(str, words))})"


def exhaust(rules):
    """Searches breadth first, over 64-bit hashes of states. Returns the number of states, and a shortest violation."""
    start = rules.start()
    seen, queue = {hash(start)}, deque([(start, None)])
    while queue:
        w, path = queue.popleft()
        for action in rules.actions(w):
            try:
                after = rules.apply(w, action)
            except Violation as violation:
                trace = [action]
                while path:
                    path, last = path
                    trace.append(last)
                return len(seen), f"{violation}\n      " + ", ".join(map(describe, reversed(trace)))
            digest = hash(after)
            if digest not in seen:
                seen.add(digest)
                queue.append((after, (path, action)))
    return len(seen), None


def walk(rules, walks, steps=80):
    """Each walk has its own weights for the kinds of actions, so that rare orders occur. Returns counts, and a violation."""
    counts = dict.fromkeys(("steps", "serve", "decide", "destroy", "clean", "rollback"), 0)
    for seed in range(walks):
        rng, weights, w, trace = random.Random(seed), {}, rules.start(), []
        for _ in range(steps):
            kinds = {}
            for action in rules.actions(w):
                kinds.setdefault(action[0], []).append(action)
            for kind in kinds:
                usual = {"takeover": 0.15, "heal": 0.05, "off": 0.2, "drop": 0.05, "poll": 2, "send": 2}.get(kind, 1)
                weights[kind] = weights.get(kind) or usual * rng.choice((0.2, 1, 3))
            if not kinds:
                break
            action = rng.choice(kinds[rng.choices(list(kinds), [weights[kind] for kind in kinds])[0]])
            trace.append(action)
            counts["steps"] += 1
            counts[action[0]] = counts.get(action[0], 0) + 1
            try:
                w = rules.apply(w, action)
            except Violation:
                return counts, shrink(rules, trace)
    return {name: counts[name] for name in list(counts)[:6]}, None


def shrink(rules, trace):
    def replay(trace):
        w = rules.start()
        for action in trace:
            try:
                w = rules.apply(w, action) if action in set(rules.actions(w)) else w
            except Violation as violation:
                return violation

    for _ in range(3):
        for at in reversed(range(len(trace))):
            trace = trace[:at] + trace[at + 1 :] if replay(trace[:at] + trace[at + 1 :]) else trace
    return f"{replay(trace)}\n      " + ", ".join(map(describe, trace))


ALL = "KEPT WITNESSED LOSS FENCE ONE SAME KEYS DESTROY"
SAFETY = ALL.replace(" ONE", "")
ONE_TARGET = {"places": (A,), "reaches": [{A}]}
# The cases that are searched exhaustively: name, budget, and options.
CASES = [
    ("an old quorum returns", Budget(write=1, takeover=1, off=1), {"places": (A, B), "uploads": ()}),
    ("two restores of one cluster", Budget(takeover=2), {"places": (A, B), "uploads": ()}),
    (
        "a restore of a predecessor",
        Budget(change=1, takeover=2, off=1),
        {**ONE_TARGET, "rows": (HOLD,), "sources": ["target"]},
    ),
    (
        "the older of two targets",
        Budget(change=1, takeover=1),
        {"places": (A, B), "rows": (USER,), "sources": ["target"]},
    ),
    (
        "reused revisions",
        Budget(write=2, takeover=1, off=1, rollback=1),
        {"places": (A,), "sources": ["disk"], "uploads": ["backup"]},
    ),
    (
        "a standby behind the target",
        Budget(change=2, takeover=1),
        {"places": (A, S), "rows": (HOLD, SUBJECT), "sources": ["standby"]},
    ),
    (
        "a disk behind the target",
        Budget(write=1, change=1, takeover=1, rollback=1),
        {**ONE_TARGET, "rows": (USER,), "sources": ["disk"], "uploads": ["backup"]},
    ),
]
ERASURE = (
    Budget(change=2, takeover=1),
    {"places": (A, B), "sources": ["target"], "subject": "hidden", "values": ("held", "erased")},
)
FORMER = Budget(change=2, takeover=1, drop=1), {**ERASURE[1], "reaches": [{A}]}
UNDO = Budget(change=2, takeover=2), {**ONE_TARGET, "values": ("deleted", "held")}
ISOLATION = Budget(write=1, takeover=1, off=1, drop=1), {"places": (A, B), "uploads": ()}
EVERYTHING = (
    Budget(write=5, change=8, takeover=4, off=4, rollback=1, drop=1),
    {"at": True, "uploads": ["control", "backup"]},
)


def report(name, result, is_expected):
    size, violation = result
    is_right = bool(violation) == is_expected
    print(f"  {'' if is_right else 'UNEXPECTED: '}{name} [{size}]: {violation or 'no violation'}", flush=True)
    return is_right


def searches():
    cases = CASES + [
        ("a hold races an erasure", *ERASURE),
        ("an undone takeover", *UNDO),
        ("a restore from a former target", *FORMER),
    ]
    results = [
        report(name, exhaust(Protocol(budget, ALL if "restores" in name else SAFETY, **options)), False)
        for name, budget, options in cases
    ]
    return results + [
        report(
            "isolation, with the lease",
            exhaust(Protocol(ISOLATION[0], ALL + " ISOLATED", lease=True, **ISOLATION[1])),
            False,
        ),
        report(
            "isolation, without it: the stated limit", exhaust(Protocol(ISOLATION[0], "ISOLATED", **ISOLATION[1])), True
        ),
    ]


def walks():
    count = 4000 if "--soak" in sys.argv else 400
    budget, options = EVERYTHING
    return [
        report(f"{count} random walks", walk(Protocol(budget, ALL, **options), count), False),
        report(
            f"{count // 4} with the lease",
            walk(Protocol(budget, ALL + " ISOLATED", lease=True, **options), count // 4),
            False,
        ),
    ]


def weakened():
    cases = [
        ("total order", "ONE", CASES[1][1:]),
        ("read at start", "FENCE", CASES[0][1:]),
        ("announce first", "WITNESSED", CASES[3][1:]),
        ("read after writing", "WITNESSED", CASES[3][1:]),
        ("read every source", "KEPT", CASES[3][1:]),
        ("join rows", "KEPT", UNDO),
        ("compare digests", "KEYS", CASES[4][1:]),
        ("witness before destroying", "DESTROY", ERASURE),
        ("decide before destroying", "DESTROY", FORMER),
    ]
    return [
        report(f"without '{rule}'", exhaust(Protocol(budget, broken, without=[rule], **options)), True)
        for rule, broken, (budget, options) in cases
    ]


if __name__ == "__main__":
    parts = {"weakened": weakened, "searches": searches, "walks": walks}
    chosen = [name for name in sys.argv[1:] if name != "--soak"] or parts
    sys.exit(not all([outcome for name in chosen for outcome in parts[name]()]))
