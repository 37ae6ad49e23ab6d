# SPDX-License-Identifier: Apache-2.0
"""Records the last commit at which each part outside CI has passed, so that a reader can see how stale it is.

A row claims that the entire part passed on exactly that commit. So a run with uncommitted changes records nothing, and
neither does `--failed`, or a part that has only skipped its tests.
"""

import csv
import datetime
import subprocess

from harness.runner.job import ROOT
from harness.runner.report import counts

RECORDED = ROOT / "tests" / "last-passed.tsv"
COLUMNS = ["part", "commit", "date", "result"]


def git(*words):
    """Returns the output, or None if git fails, as it does in a source archive."""
    done = subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True)
    return done.stdout.strip() if done.returncode == 0 else None


def clean_commit():
    """Returns the commit of the checkout, or None if any file but the record differs from it."""
    changes = git("status", "--porcelain", "--", ".", f":!{RECORDED.relative_to(ROOT)}")
    return git("rev-parse", "--short=12", "HEAD") if changes == "" else None


def read(path=RECORDED):
    """Returns the rows by their part. The commit of a part without a recorded pass is "none"."""
    with open(path, newline="") as file:
        return {row["part"]: row for row in csv.DictReader(file, delimiter="\t")}


def record(part, commit, results, path=RECORDED):
    """results has the report.Result of each of the part's tests. Returns whether they make a pass."""
    statuses = {result.status for result in results}
    if "failed" in statuses or "passed" not in statuses:
        return False
    today = datetime.datetime.now(datetime.UTC).date()
    rows = read(path) | {part: dict(zip(COLUMNS, (part, commit, today, counts(results)), strict=True))}
    with open(path, "w", newline="") as file:
        writer = csv.DictWriter(file, COLUMNS, delimiter="\t", lineterminator="\n")
        writer.writeheader()
        writer.writerows(rows.values())
    return True
