#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Checks a history for linearizability: tests/harness/linearizability/check.py HISTORY.jsonl

Prints a summary, the violations, and the smallest failing history of any key. Exits with 0 if the history is
linearizable, and with 1 if it is not or the search is undecided.
"""

import collections
import pathlib
import sys
import time

if __package__ in (None, ""):
    sys.dont_write_bytecode = True
    sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2]))
    __package__ = "linearizability"  # pylint: disable=redefined-builtin
    from harness import linearizability  # noqa: F401

from harness.linearizability import revisions, search
from harness.linearizability.history import FAILED, OK, UNKNOWN, History, describe
from harness.linearizability.minimize import minimize
from harness.linearizability.model import ANYTHING

SHOWN_MAX = 10


class Result:
    """The outcome of a check, with a readable explanation."""

    def __init__(self, ops):
        self.counts = collections.Counter(op.outcome for op in ops)
        self.failing = {}  # by key: its operations
        self.undecided = {}  # by key: why
        self.revisions = []
        self.keys = 0
        self.seconds = 0.0

    @property
    def good(self):
        return not self.failing and not self.undecided and not self.revisions

    def summary(self):
        return (
            f"{sum(self.counts.values())} operations on {self.keys} keys "
            f"({self.counts[OK]} ok, {self.counts[FAILED]} failed, "
            f"{self.counts[UNKNOWN]} unknown) checked in {self.seconds:.1f} s: "
            + (
                "linearizable"
                if self.good
                else f"{len(self.failing)} keys not linearizable, {len(self.undecided)} undecided, "
                f"{len(self.revisions)} revisions wrong"
            )
        )

    def text(self):
        parts = [self.summary()]
        smallest = None
        for key, ops in self.failing.items():
            initial, least = minimize(ops)
            if smallest is None or len(least) < len(smallest[2]):
                smallest = key, initial, least
        if smallest is not None:
            key, initial, least = smallest
            parts.append(
                f"no order explains this of {key}, whatever it held before:"
                if initial is ANYTHING
                else f"no order explains this of {key}:"
            )
            parts.append(describe(least))
        parts += [f"{key}: {why}" for key, why in list(self.undecided.items())[:SHOWN_MAX]]
        parts += self.revisions[:SHOWN_MAX]
        return "\n".join(parts)


def check(ops, steps_max=search.STEPS_MAX):
    """Checks operations on any number of keys, and returns a Result."""
    ops = list(ops)
    result = Result(ops)
    begun = time.monotonic()
    keys = History(ops).by_key()
    result.keys = len(keys)
    for key, own in keys.items():
        try:
            if not search.is_linearizable(own, steps_max=steps_max):
                result.failing[key] = own
        except search.Undecided as why:
            result.undecided[key] = why
    result.revisions = revisions.violations(ops)
    result.seconds = time.monotonic() - begun
    return result


def main():
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        print(__doc__.strip(), file=sys.stderr)
        return 2
    result = check(History.load(sys.argv[1]).ops)
    print(result.text())
    return 0 if result.good else 1


if __name__ == "__main__":
    sys.exit(main())
