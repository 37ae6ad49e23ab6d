# SPDX-License-Identifier: Apache-2.0
"""The alert rules in deploy/alerts.yaml, and promtool."""

import re
import subprocess

from harness.cluster import LONG_TIMEOUT_S, ROOT


def promtool(*words):
    done = subprocess.run(["promtool", *words], capture_output=True, text=True, timeout=LONG_TIMEOUT_S,
                          check=False)
    assert done.returncode == 0, done.stdout + done.stderr


RULES = ROOT / "deploy" / "alerts.yaml"
ALERTS = re.findall(r"alert: Strongroom(\w+)", RULES.read_text())
