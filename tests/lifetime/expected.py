# SPDX-License-Identifier: Apache-2.0
"""The known faults of the product, past which a life continues.

A fault is tolerated only in the check that names it, and only with its symptom. When you fix one, delete its row, and
the `with` statement that names it. Without the row, the check fails like any other.
"""

import contextlib
import re
import types

# name: a regular expression for the message of the failed assertion
FAULTS = {
    # The nodes cannot search entries that have moved to a target, so a search needs the recovery key.
    "moved-audit-entries": r"the audit log lacks calls.*were moved to the backup targets",
}


@contextlib.contextmanager
def fault(life, name):
    """Ends the block without an error if it shows this fault. Yields an object whose has_occurred then is true."""
    outcome = types.SimpleNamespace(has_occurred=False)
    try:
        yield outcome
    except AssertionError as error:
        if life.is_strict or name not in FAULTS or not re.search(FAULTS[name], str(error), re.S):
            raise
        outcome.has_occurred = True
        life.faults[name] += 1
        with open(life.dir / "faults.log", "a") as log:
            print(f"day {life.day}: {name}: {error}", file=log)


def print_summary(life):
    print("expected faults:", ", ".join(f"{name} {life.faults[name]}" for name in FAULTS))
