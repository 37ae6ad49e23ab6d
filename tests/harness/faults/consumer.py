# SPDX-License-Identifier: Apache-2.0
"""A consumer of the change feed that keeps a copy of the charts (charts.py) during faults.

It reads each page from a random node, and the pages are short, so positions move between nodes and end within transactions.
The charts are retained, and the takeovers lose no write, so nothing may invalidate a position.
"""

import collections

from harness import messages as m
from harness.faults.charts import CHARTS, call

PREFIX = b"chart/"
PAGE_CHANGES = 3


class Consumer:
    def __init__(self, charts):
        self.charts = charts
        self.counts = collections.Counter()
        self.position = b""
        self.copy = {}  # by key: (mod_revision, value)
        self.received = set()  # (key, mod_revision) of each put and delete
        self.revision = 0  # of the last change
        self.start_revision = self.charts.revision  # every later version must arrive
        self.catch_up()

    def request_page(self, channel):
        request = m.ChangesRequest(
            key=PREFIX, range_end=b"chart0", pattern=CHARTS, position=self.position, limit=PAGE_CHANGES
        )
        return call(channel, "History/Changes", request, m.ChangesResponse)

    def apply(self, change):
        assert change.revision >= self.revision, f"a change is out of order: {change}"
        self.revision = change.revision
        self.counts[m.Change.Type.Name(change.type).lower()] += 1
        if change.subject:
            self.copy = {
                key: record for key, record in self.copy.items() if not key.startswith(change.subject.decode())
            }
            return
        key, record = change.key.decode(), change.version.kv
        assert (key, record.mod_revision) not in self.received, f"a change is repeated: {change}"
        self.received.add((key, record.mod_revision))
        if change.type == m.Change.PUT:
            self.copy[key] = (record.mod_revision, record.value)
        else:
            self.copy.pop(key, None)

    def catch_up(self):
        while True:
            page = self.charts.retry(self.request_page)
            for change in page.changes:
                self.apply(change)
            self.position = page.position
            if not page.more:
                return

    def work(self, stopping):
        while not stopping.wait(1):
            self.catch_up()

    def check(self):
        """Compares the copy with the model of the charts. Their client must be idle, and their erasures complete."""
        self.catch_up()
        model = {key: versions for key, versions in self.charts.versions.items() if key.encode().startswith(PREFIX)}
        current = {key: (last.revision, last.value) for key, (*_, last) in model.items() if last.value}
        assert self.copy == current, f"the copy differs in {self.copy.items() ^ current.items()}"
        written = {
            (key, one.revision)
            for key, versions in model.items()
            for one in versions
            if one.revision > self.start_revision
        }
        assert written <= self.received, f"the feed has omitted {written - self.received}"
