# SPDX-License-Identifier: Apache-2.0
"""The alert rules in deploy/alerts.yaml, and promtool."""

import re
import subprocess

from harness.cluster import LONG_TIMEOUT_S, ROOT


def promtool(*words):
    done = subprocess.run(["promtool", *words], capture_output=True, text=True, timeout=LONG_TIMEOUT_S, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def rule_name(alert, condition):
    """Returns a name such as "NoLeader" or "SpaceLow:disk"."""
    return alert.removeprefix("Strongroom") + (f":{condition}" if condition else "")


RULES = ROOT / "deploy" / "alerts.yaml"
# (alert, condition or "") of each rule
ALERT_RULES = re.findall(r"alert: (\w+).*?labels: \{severity: \w+(?:, condition: (\w+))?\}", RULES.read_text(), re.S)
