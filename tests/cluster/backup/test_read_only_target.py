# SPDX-License-Identifier: Apache-2.0
"""Tests a directory target that the policy adds, and that the sandbox of the systemd unit makes read-only."""

import subprocess

import pytest

from harness.cluster import wait_for


def test_the_finding_names_the_remedy(one_node, tmp_path_factory):
    if subprocess.run(["unshare", "-rm", "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("needs a mount namespace")
    node, target = one_node.nodes[0], tmp_path_factory.mktemp("far")
    node.prefix = [
        "unshare",
        "-rm",
        "sh",
        "-ec",
        'mount --bind -o ro "$0" "$0"; exec "$@"',
        target,
    ]  # as ProtectSystem does
    one_node.start()
    one_node.strongroom("key", "generate", "recovery", "--out", one_node.dir / "recovery.pub")
    one_node.apply_policy(
        {
            "backup": {
                "recovery_keys": [one_node.dir / "recovery.pub"],
                "jitter": "0",
                "targets": [{"name": "far", "url": f"file://{target}"}],
            }
        }
    )
    assert one_node.strongroom("backup", "create", "--wait-timeout", "1", check=False).returncode != 0
    text = wait_for(lambda: one_node.findings().get(("backup_failing", "far")), "the finding")["text"]
    for part in str(target), "read-only", "ReadWritePaths= with `systemctl edit strongroom`, and restart":
        assert part in text

    assert node.stop() == 0
    node.prefix = []
    one_node.start()
    one_node.strongroom("backup", "create")
    wait_for(lambda: ("backup_failing", "far") not in one_node.findings(), "the finding to disappear")
