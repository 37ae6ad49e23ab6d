# SPDX-License-Identifier: Apache-2.0
"""Tests a backup catalog that is full of former targets."""

from harness.backup.local import backup_settings
from harness.cluster import wait_for


def test_status_reports_a_full_catalog(one_node):
    node = one_node.nodes[0]
    node.backup = backup_settings(node, *"abcdefgh")["backup"]
    node.write_config()
    one_node.start()
    one_node.strongroom("backup", "create")
    assert "remove-target" not in one_node.status()
    one_node.apply_policy(backup_settings(node, "ninth"))
    wait_for(lambda: "remove-target" in one_node.status(), "the finding")
    assert "\na " in one_node.strongroom("backup", "list").stdout
    wait_for(lambda: one_node.strongroom("backup", "remove-target", "a", check=False).returncode == 0, "the removal")
    assert "remove-target" not in one_node.status()
