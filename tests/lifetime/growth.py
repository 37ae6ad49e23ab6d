# SPDX-License-Identifier: Apache-2.0
"""Measures each year what must not grow with age alone: memory, descriptors, objects at the target, and requests.

Each periodic task has its own folder at the target, so requests are counted by folder: for a fixed time without any
calls, and for one full backup with its restore test and its pruning. Every member polls the target, so the idle counts
are for one member.
"""

import collections
import os
import pathlib
import re
import time

from lifetime.scale import DAY_S, SEASON_DAYS, YEAR_DAYS
from lifetime.storage import folder_of

IDLE_S = 9  # backup.claim_timeout, in which every task that is not hourly runs
# By the start of a measurement's name: how much events may add to it, such as two more members, or a takeover.
ALLOWANCES = {"memory": 48, "descriptors": 12, "threads": 4, "objects": 10, "requests": 15, "listed": 40}
GROWTH_FACTOR = 1.25
# The check of audit segments lists more names up to this budget, and then pauses longer. No life gets that far, so
# tests/unit/node/backup/test_segment_check.c covers the pauses. The requests for that folder have no such exception.
BUDGETS = {"listed while idle: audit": 5000}
# These follow the retention rules, or the number of calls. check_pruned bounds the backups instead.
RETAINED = {
    "objects: audit",
    "objects: consolidated",
    "objects: full",
    "objects: incremental",
    "objects: restore-tests",
}


def measure_process(machine):
    process = pathlib.Path(f"/proc/{machine.process.pid}")
    status = dict(re.findall(r"(\w+):\s+(\d+)", (process / "status").read_text()))
    return {
        "memory in MiB": int(status["RssAnon"]) // 1024,
        "descriptors": len(os.listdir(process / "fd")),
        "threads": int(status["Threads"]),
    }


def count_while_idle(life):
    """Returns the counters of requests and of listed entries for IDLE_S, right after a tested backup.

    That backup makes each voter verify up to 4 MiB of audit segments, which here are all of them. After a takeover, it
    also makes each survey the objects of the superseded clusters. They are listed by cluster, and so count as "other".
    Neither is idle work, so the measurement is repeated, but only once: tasks that keep running must still show.
    """
    time.sleep(IDLE_S)
    requests, listed = life.storage.take_counts()
    if listed["audit"] == listed["other"] == 0:
        return requests, listed
    time.sleep(IDLE_S)
    return life.storage.take_counts()


def measure(life):
    """The application must be paused."""
    row = collections.Counter()
    life.wait_backed_up()
    life.storage.take_counts()
    life.create_backup()
    life.wait(life.has_tested_backup, "a restore test")
    requests, _ = life.storage.take_counts()
    # The requests for other folders depend on how long the backup and the last season have taken.
    row["requests of a backup"] = requests["full"]
    requests, listed = count_while_idle(life)
    for kind, counts in ("requests", requests), ("listed", listed):
        for folder, count in counts.items():
            row[f"{kind} while idle: {folder}"] = round(count / len(life.machines))
    row.update(f"objects: {folder_of(key)}" for key in life.storage.objects(life.target))
    for machine in life.machines:
        row |= collections.Counter(measure_process(machine))  # keeps the maximum
    life.measurements.append(row)


def overdue_backups(life):
    """Returns the manifests that the retention of scale.py no longer keeps."""
    manifests = {key: at for key, at in life.storage.objects(life.target).items() if key.endswith(".srm")}
    overdue, yearly = [], set()
    for key, stored in manifests.items():
        prefix = key.partition("/")[0]
        age_days = (time.time() - stored) / DAY_S
        # The last 35 days start from the full backup of the previous season, which keeps its neighbors.
        if folder_of(key) in ("incremental", "consolidated") and age_days > 2.5 * SEASON_DAYS:
            overdue.append(key)
        if folder_of(key) == "full" and age_days > YEAR_DAYS:
            year = prefix, time.gmtime(stored).tm_year
            overdue += [key] * (year in yearly)
            yearly.add(year)
    return overdue


def surplus_reports(life):
    """Returns by how many the reports of restore tests outnumber the full backups, with which they must be deleted."""
    keys = life.storage.objects(life.target)
    backups = sum(folder_of(key) == "full" and key.endswith(".srm") for key in keys)
    return sum(folder_of(key) == "restore-tests" for key in keys) - backups


def check_pruned(life):
    life.wait(lambda: surplus_reports(life) <= 0, "the pruning of the reports of restore tests")
    life.wait(lambda: not overdue_backups(life), lambda: f"the pruning of {overdue_backups(life)}")


def check_trends(life):
    """Compares the last two years with the first half of the life. One high year can be the effect of an event."""
    rows = life.measurements
    if len(rows) < 4:
        return
    for name in rows[-1].keys() - RETAINED:
        values = [row[name] for row in rows]
        limit = GROWTH_FACTOR * max(values[: len(rows) // 2]) + ALLOWANCES[re.match(r"\w+", name)[0]]
        assert min(values[-2:]) <= max(limit, BUDGETS.get(name, 0)), f"this grows with age: {name}: {values}"


def print_table(life):
    rows = life.measurements
    if rows:
        print(f"{'year':34}", *(f"{year + 1:5}" for year in range(len(rows))))
    for name in sorted(set().union(*rows)):
        print(f"{name:34}", *(f"{row[name]:5}" for row in rows))
