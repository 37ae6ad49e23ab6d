# SPDX-License-Identifier: Apache-2.0
"""Runs `strongroom audit report` and checks its findings."""

import json
import struct

from harness.cluster import wait_for
from harness.process import preload

RESULTS = ("note", "event", "proved", "attested", "not verifiable", "not met")  # from best to worst


class Report:
    def __init__(self, cluster, *words, **options):
        done = cluster.strongroom("audit", "report", "--json", *words, check=False, **options)
        assert done.stdout, done.stderr
        self.code = done.returncode
        self.report = json.loads(done.stdout)
        self.sections = {section["id"]: section for section in self.report["sections"]}
        self.tables = {table["title"]: table for section in self.sections.values() for table in section["tables"]}
        for section in self.sections.values():  # a section's result is that of its worst finding
            assert section["result"] == max((one["result"] for one in section["findings"]), key=RESULTS.index)
            assert section["result"] not in ("note", "event")
            assert all(("remedy" in one) == one["result"].startswith("not ") for one in section["findings"])
            assert section["conclusion"] and (section["conclusion"] != "Unknown." or section["result"] != "proved")

    def __getitem__(self, title):
        return self.tables[title]["rows"]

    def conclusion(self, section_id):
        return self.sections[section_id]["conclusion"]

    def not_proved(self):
        """Returns the result of each section that is not proved."""
        return {
            section_id: section["result"]
            for section_id, section in self.sections.items()
            if section["result"] != "proved"
        }

    def results(self, section_id, text):
        """Returns the results of the section's findings that contain text."""
        return [one["result"] for one in self.sections[section_id]["findings"] if text in one["text"]]

    def expect(self, section_id, result, text):
        """Asserts that both the section and a finding that contains text have this result."""
        section = self.sections[section_id]
        assert section["result"] == result and result in self.results(section_id, text), section["findings"]

    def expect_event(self, section_id, text):
        assert "event" in self.results(section_id, text), self.sections[section_id]["findings"]

    def expect_no(self, section_id, text):
        assert not self.results(section_id, text), self.sections[section_id]["findings"]


def wait_report(cluster, section_id, text, *words, **options):
    """Returns the first report with a finding that contains text."""
    return wait_for(
        lambda: (report := Report(cluster, *words, **options)).results(section_id, text) and report,
        f'the report to contain "{text}"',
    )


def days_later(days, directory):
    """Returns the environment of a command whose clock is advanced by days."""
    clock = directory / "report-clock"
    clock.write_bytes(struct.pack("q", int(days * 86400e9)))
    return {**preload("clock_shift"), "STRONGROOM_CLOCK_SHIFT": str(clock)}


def report_after_days(days, cluster):
    """Returns the report as if the cluster had been idle for days."""
    return Report(cluster, env=days_later(days, cluster.dir))
