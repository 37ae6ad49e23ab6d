# SPDX-License-Identifier: Apache-2.0
"""Shrinks a failing history to a small one that still fails.

Each step only removes constraints, so the remainder fails for the same reason as the original, and not because
something that it needs was removed. The steps drop:
  - a suffix: operations that have not returned by then become unknown;
  - a prefix: operations that have returned by then are removed, and the key may be in any state;
  - single reads.
"""

from . import search
from .history import FIELDS, NEVER, OK, UNKNOWN, Op
from .model import ANYTHING, INITIAL


def _fails(ops, initial):
    try:
        return not search.is_linearizable(ops, initial, steps_max=500_000)
    except search.Undecided:
        return False


def _as_unknown(op):
    copy = Op(**{name: getattr(op, name) for name in FIELDS})
    copy.ret, copy.outcome, copy.revision, copy.succeeded, copy.deleted = (NEVER, UNKNOWN, None, None, None)
    return copy


def until(ops, end):
    """Returns the history as it was known at the time `end`."""
    return search.relevant(op if op.outcome != OK or op.ret <= end else _as_unknown(op) for op in ops if op.call <= end)


def since(ops, begin):
    """Drops the operations that returned before `begin`."""
    return [op for op in ops if op.outcome != OK or op.ret >= begin]


def _first(candidates, fails):
    """Finds the first failing candidate by bisection. All later ones must fail too, and the last one does."""
    low, high = 0, len(candidates) - 1
    while low < high:
        middle = (low + high) // 2
        if fails(candidates[middle]):
            high = middle
        else:
            low = middle + 1
    return candidates[low]


def minimize(ops):
    """Returns (initial state, operations) that still fail. ops must fail, and be on one key."""
    ops = search.relevant(ops)
    returns = sorted(op.ret for op in ops if op.outcome == OK)
    ops = until(ops, _first(returns, lambda end: _fails(until(ops, end), INITIAL)))
    initial = INITIAL
    begins = sorted((op.ret + 1 for op in ops if op.outcome == OK), reverse=True) + [0]
    if _fails(ops, ANYTHING):
        initial = ANYTHING
        ops = since(ops, _first(begins, lambda begin: _fails(since(ops, begin), ANYTHING)))
    for op in list(ops):
        # Unknown writes must stay, because removing one could cause a false failure.
        if op.reads:
            rest = [other for other in ops if other is not op]
            if _fails(rest, initial):
                ops = rest
    return initial, ops
