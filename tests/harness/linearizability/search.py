# SPDX-License-Identifier: Apache-2.0
"""Wing & Gong's search for a linearization of one key's operations, with Lowe's memoization.

An operation may come next if no remaining operation returned before its call. The search picks one, applies it to
the model, and backtracks when none fits. Each pair (operations taken, state) is visited only once.

Two optimizations do not change the result:
  - lower revisions are tried first, which is nearly always right;
  - unknown puts whose value was never observed differ only in their call time, as do unknown
    deletes, so only the earliest of each sort may come next.
"""

from .history import CAS, DELETE, LOCAL_GET, NEVER, OK, PUT, UNKNOWN
from .model import INITIAL, step

STEPS_MAX = 5_000_000

UNOBSERVED = "(an unobserved value)"


class Undecided(Exception):
    """The search exceeded its step limit without a result."""


def relevant(ops):
    """Returns the operations that the search needs, in call order. Failed writes and reads without a response are
    irrelevant."""
    return sorted(
        (op for op in ops if (op.outcome == OK and op.kind != LOCAL_GET) or (op.outcome == UNKNOWN and op.writes)),
        key=lambda op: op.call,
    )


def _observed(ops):
    """Returns the values that any operation read or expected, with the revision at which they were read."""
    values = {}
    for op in ops:
        if op.reads and op.seen is not None:
            values[op.seen] = op.mod
        if op.kind == CAS and op.expect[0] == "value":
            values.setdefault(op.expect[1], None)
    return values


class _Search:
    def __init__(self, ops, initial):
        self.ops = ops
        self.state = initial
        self.calls = [op.call for op in ops]
        self.rets = [op.ret if op.outcome == OK else NEVER for op in ops]
        observed = _observed(ops)
        self.order = [self._order_of(op, observed) for op in ops]
        self.sorts = [self._sort_of(op, observed) for op in ops]
        # The remaining operations, as a list linked by index; count is its sentinel.
        count = len(ops)
        self.next = list(range(1, count + 1)) + [0]
        self.previous = [count] + list(range(count))
        self.to_explain = sum(op.outcome == OK for op in ops)
        self.deepest = 0

    @staticmethod
    def _order_of(op, observed):
        """Orders by revision, with reads after the write that they see. Operations without one come last."""
        revision = op.revision
        if op.outcome == UNKNOWN:
            revision = observed.get(op.value)
        return (revision if revision is not None else NEVER, 0 if op.writes else 1, op.call)

    @staticmethod
    def _sort_of(op, observed):
        if op.outcome != UNKNOWN:
            return None
        if op.kind == PUT and op.value not in observed:
            return PUT
        return DELETE if op.kind == DELETE else None

    def _choices(self):
        """Returns the operations that may come next, the likeliest last."""
        end = len(self.ops)
        choices, sorts, first_return = [], set(), NEVER
        i = self.next[end]
        while i != end and self.calls[i] <= first_return:
            sort = self.sorts[i]
            if sort is None or sort not in sorts:
                choices.append(i)
                sorts.add(sort)
            first_return = min(first_return, self.rets[i])
            i = self.next[i]
        choices.sort(key=self.order.__getitem__, reverse=True)
        return choices

    def _take(self, i):
        self.next[self.previous[i]] = self.next[i]
        self.previous[self.next[i]] = self.previous[i]
        self.to_explain -= self.ops[i].outcome == OK

    def _put_back(self, i):
        self.next[self.previous[i]] = i
        self.previous[self.next[i]] = i
        self.to_explain += self.ops[i].outcome == OK

    def _step(self, i):
        state = step(self.state, self.ops[i])
        if state is not None and self.sorts[i] == PUT:
            state = (UNOBSERVED, *state[1:])
        return state

    def run(self, steps_max):
        """Returns the indexes in a valid order, or None if there is none."""
        taken, path, seen = 0, [], set()
        levels = [self._choices()]
        steps = 0
        while self.to_explain > 0:
            if not levels[-1]:
                levels.pop()
                if not path:
                    return None
                i, self.state = path.pop()
                taken &= ~(1 << i)
                self._put_back(i)
                continue
            i = levels[-1].pop()
            steps += 1
            if steps > steps_max:
                raise Undecided(f"gave up after {steps_max} steps over {len(self.ops)} operations")
            state = self._step(i)
            if state is None:
                continue
            now = (taken | 1 << i, state)
            if now in seen:
                continue
            seen.add(now)
            path.append((i, self.state))
            taken, self.state = now
            self._take(i)
            levels.append(self._choices())
        return [i for i, _ in path]


def explain(ops, initial=INITIAL, steps_max=STEPS_MAX):
    """Returns a linearization of ops, which are all on one key, or None if there is none. Raises Undecided."""
    ops = relevant(ops)
    order = _Search(ops, initial).run(steps_max)
    return None if order is None else [ops[i] for i in order]


def is_linearizable(ops, initial=INITIAL, steps_max=STEPS_MAX):
    return explain(ops, initial, steps_max) is not None
