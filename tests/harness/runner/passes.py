# SPDX-License-Identifier: Apache-2.0
"""Records the last commit at which each part outside CI has passed, so that a reader can see how stale it is.

A row claims that the part passed on exactly that commit, and counts the tests that it skipped. So a run with
uncommitted changes or altered tests records nothing, and neither does `--failed`, or a part that has only skipped.
"""

import csv
import datetime
import subprocess

from harness.runner.environment import ALLOWED, USER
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


def are_tests_altered():
    """Whether the user has set a variable that can shorten the tests, or give them another build."""
    harmless = ("STRONGROOM_ROOTS", "STRONGROOM_PICTURES", "STRONGROOM_SEED")
    return any(name.startswith("STRONGROOM_") and name not in harmless and name in USER for name in ALLOWED)


def read(path=RECORDED):
    """Returns the rows by their part. The commit of a part without a recorded pass is "none"."""
    with open(path, newline="") as file:
        return {row["part"]: row for row in csv.DictReader(file, delimiter="\t")}


def record(part, commit, results_by_part, path=RECORDED):
    """Returns whether the results make a pass. They are one list of report.Result for each part that the row covers."""
    for results in results_by_part:
        statuses = {result.status for result in results}
        if "failed" in statuses or "passed" not in statuses:
            return False
    results = [result for results in results_by_part for result in results]
    today = datetime.datetime.now(datetime.UTC).date()
    rows = read(path) | {part: dict(zip(COLUMNS, (part, commit, today, counts(results)), strict=True))}
    with open(path, "w", newline="") as file:
        writer = csv.DictWriter(file, COLUMNS, delimiter="\t", lineterminator="\n")
        writer.writeheader()
        writer.writerows(rows.values())
    return True
