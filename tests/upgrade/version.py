# SPDX-License-Identifier: Apache-2.0
"""Names the previous release. The runner needs this too, so it does not import pytest."""

import re

from harness.runner.job import ROOT

PREVIOUS = "0.9.0"


def previous_commit():
    return re.search(rf"^\| {re.escape(PREVIOUS)} \| `(\w+)`", (ROOT / "docs/compatibility.md").read_text(), re.M)[1]
