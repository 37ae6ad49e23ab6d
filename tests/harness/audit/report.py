# SPDX-License-Identifier: Apache-2.0
"""The page of `strongroom audit report`, for the tests that bring a cluster into a state that it must tell."""

import json
import struct

from harness.cluster import wait_for
from harness.faults.inject import CLOCK_SHIFT

VERDICTS = ("ok", "unknown", "attention")  # from good to bad


class Report:
    def __init__(self, cluster, *words, **options):
        done = cluster.strongroom("audit", "report", "--json", *words, check=False, **options)
        assert done.stdout, done.stderr
        self.code = done.returncode
        self.report = json.loads(done.stdout)
        self.sections = {answer["id"]: answer for answer in self.report["sections"]}
        self.tables = {table["title"]: table for answer in self.sections.values() for table in answer["tables"]}
        for answer in self.sections.values():  # each is as bad as its worst finding
            assert answer["result"] == max(["ok", *(one["result"] for one in answer["findings"])], key=VERDICTS.index)

    def __getitem__(self, title):
        return self.tables[title]["rows"]

    def results(self, question, text):
        """Of the findings that have this text."""
        return [one["result"] for one in self.sections[question]["findings"] if text in one["text"]]

    def expect(self, question, verdict, text):
        """The answer has this verdict, and so has a finding with this text."""
        answer = self.sections[question]
        assert answer["result"] == verdict and verdict in self.results(question, text), answer["findings"]

    def expect_no(self, question, text):
        assert not self.results(question, text), self.sections[question]["findings"]


def wait_report(cluster, question, text, *words, **options):
    """The first page that has this text."""
    return wait_for(lambda: (page := Report(cluster, *words, **options)).results(question, text) and page,
                    f'the page to say "{text}"')


def report_after_days(days, cluster):
    """The page, so many days on, of a cluster that has done nothing meanwhile."""
    clock = cluster.dir / "clock-of-the-page"
    clock.write_bytes(struct.pack("q", int(days * 86400e9)))
    return Report(cluster, env={"LD_PRELOAD": str(CLOCK_SHIFT), "STRONGROOM_CLOCK_SHIFT": str(clock)})
