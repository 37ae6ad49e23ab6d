# SPDX-License-Identifier: Apache-2.0
"""The events in which the store becomes large, and the disks fill until an alert fires. Up to that point, a node must be able to
maintain itself."""

import re

from harness.alerts import RULES
from lifetime import seasons

SCAN_BYTES = 128 << 10
STEP_BYTES = 12 << 20  # less than the retention of the Raft log, which is truncated only periodically


def count_as_large(life):
    """From here on, the cluster makes consolidated backups."""
    life.operator.apply_policy({"backup.consolidation.min_bytes": 1})
    life.wait(
        lambda: life.operator.json("backup status", check=False)["targets"][0]["consolidated"]["completed"],
        "a consolidated backup",
    )


def threshold(condition):
    """Returns the number with which this condition of StrongroomSpaceLow compares its ratio."""
    rule = rf"StrongroomSpaceLow\n.* [<>] ([\d.]+)\n.*\n.*condition: {condition}}}"
    return float(re.search(rule, RULES.read_text())[1])


def bytes_until_alert(life):
    """Returns by how much the fullest node can grow before StrongroomSpaceLow fires for its database or its disk."""
    used = threshold("database")
    free = threshold("disk")
    return min(
        min(
            used * one["db_limit_bytes"] - one["db_in_use_bytes"],
            one["disk_free_bytes"] - free * one["disk_size_bytes"],
        )
        for one in map(life.metrics, life.machines)
    )


def fill(life, client, margin_bytes):
    """Stores scans until at most margin_bytes are left before the alert. The Raft log can grow as much as the database,
    so each step takes less than half of what is left."""
    while (left := bytes_until_alert(life)) > margin_bytes:
        for _ in range(max(2, int(min(0.4 * left, STEP_BYTES) / SCAN_BYTES))):
            # The number of scans depends on timing, so they must not draw from life.random.
            client.put(f"scans/{life.next_number('scan')}", life.application.random.randbytes(SCAN_BYTES))
        life.wait_flushed()


def check_restore_test(life):
    def rejections():
        samples = [sample for machine in life.machines for sample in life.metrics(machine).items()]
        return sum(value for name, value in samples if name.startswith("restore_test") and '"disk"' in name)

    before = rejections()
    life.create_backup()
    life.wait(lambda: rejections() > before or life.has_tested_backup(), "a restore test")
    assert rejections() <= before, "no space alert fires, but a restore test was rejected for lack of space"


def check_rotation(life):
    name = life.random.choice(life.machines).name

    def is_rotated():
        listed = life.operator.query(f"key list {name}", check=False)
        rejection = re.search(r".*needs \d+ MiB.*", listed.stdout + listed.stderr)
        assert not rejection, f"no space alert fires, but a key rotation was rejected for lack of space: {rejection[0]}"
        return life.operator.query(f"key wait {name} --wait-timeout 2", check=False).returncode == 0

    life.operator.query(f"key rotate data {name}")
    life.wait(is_rotated, f"the rotation of the data key of {name}")


def fill_disks(life):
    """Lasts a season, after which the deleted scans are compacted."""
    with life.application.connect("scanner") as scanner:
        fill(life, scanner, margin_bytes=12 * SCAN_BYTES)
        check_restore_test(life)
        check_rotation(life)
        fill(life, scanner, margin_bytes=0)
        life.application.wait_progress()
        life.operator.run("del scans/ --prefix --yes", client="scanner")
    seasons.season(life)
    life.wait(lambda: bytes_until_alert(life) > 0, "the space alert to end")
