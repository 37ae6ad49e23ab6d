# SPDX-License-Identifier: Apache-2.0
"""Runs `strongroom audit report` and checks its findings."""

import json
import struct

from harness.cluster import wait_for
from harness.process import preload

RESULTS = ("ok", "unknown", "attention")  # from best to worst


class Report:
    def __init__(self, cluster, *words, **options):
        done = cluster.strongroom("audit", "report", "--json", *words, check=False, **options)
        assert done.stdout, done.stderr
        self.code = done.returncode
        self.report = json.loads(done.stdout)
        self.sections = {section["id"]: section for section in self.report["sections"]}
        self.tables = {table["title"]: table for section in self.sections.values() for table in section["tables"]}
        for section in self.sections.values():  # a section's result is that of its worst finding
            assert section["result"] == max(["ok", *(one["result"] for one in section["findings"])], key=RESULTS.index)

    def __getitem__(self, title):
        return self.tables[title]["rows"]

    def results(self, section_id, text):
        """Returns the results of the section's findings that contain text."""
        return [one["result"] for one in self.sections[section_id]["findings"] if text in one["text"]]

    def expect(self, section_id, result, text):
        """Asserts that both the section and a finding that contains text have this result."""
        section = self.sections[section_id]
        assert section["result"] == result and result in self.results(section_id, text), section["findings"]

    def expect_no(self, section_id, text):
        assert not self.results(section_id, text), self.sections[section_id]["findings"]


def wait_report(cluster, section_id, text, *words, **options):
    """Returns the first report with a finding that contains text."""
    return wait_for(lambda: (report := Report(cluster, *words, **options)).results(section_id, text) and report,
                    f'the report to contain "{text}"')


def report_after_days(days, cluster):
    """Returns the report with the command's clock advanced by days, as if the cluster had been idle."""
    clock = cluster.dir / "report-clock"
    clock.write_bytes(struct.pack("q", int(days * 86400e9)))
    return Report(cluster, env={**preload("clock_shift"), "STRONGROOM_CLOCK_SHIFT": str(clock)})
