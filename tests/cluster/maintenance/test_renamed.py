# SPDX-License-Identifier: Apache-2.0
"""A former configuration key is rejected with an error that names the current one."""

import subprocess

import pytest

from harness.cluster import STRONGROOMD, WAIT_TIMEOUT_S
from harness.settings import configure


@pytest.mark.parametrize("old, value, new", [
    ("kek_file", "/k", "encryption.master_key.file"),
    ("offsite", {"every_ms": 1000}, "backup"),
    ("peer.election_timeout_ms", 300, "raft.election_timeout"),
    ("audit.retention_ms", 189388800000, "audit.retention"),
    ("backup.targets", [{"lock_days": 1}], "object_lock_days"),
])
def test_a_former_key_names_its_replacement(one_node, old, value, new):
    node = one_node.nodes[0]
    configure(node, {old: value})
    result = subprocess.run([STRONGROOMD, "--config", node.config_path, "--check"], capture_output=True, text=True,
                            timeout=WAIT_TIMEOUT_S, check=False)
    assert result.returncode == 2 and old in result.stderr and f"renamed to {new}" in result.stderr, result.stderr
