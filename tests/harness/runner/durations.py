# SPDX-License-Identifier: Apache-2.0
"""Reads and writes the durations of jobs. They decide only when a job starts, so stale ones cost only time."""

import csv
from typing import NamedTuple

from harness.runner.job import ROOT

RECORDED = ROOT / "tests" / "durations.tsv"


class Duration(NamedTuple):
    wall_s: float
    cpu_s: float  # of the process, and of the descendants that it has waited for


# A new job may be long, so it starts before most others.
UNKNOWN = Duration(wall_s=60, cpu_s=25)


def read(path):
    """Returns a dict from the name of a job to its Duration."""
    with open(path, newline="") as file:
        rows = csv.DictReader(file, delimiter="\t")
        return {row["job"]: Duration(float(row["wall_s"]), float(row["cpu_s"])) for row in rows}


def write(path, durations):
    with open(path, "w", newline="") as file:
        writer = csv.writer(file, delimiter="\t", lineterminator="\n")
        writer.writerow(["job", *Duration._fields])
        writer.writerows([name, f"{one.wall_s:.1f}", f"{one.cpu_s:.1f}"] for name, one in sorted(durations.items()))
