# SPDX-License-Identifier: Apache-2.0
"""Tests that another local user cannot read a node's files or process memory."""

import os
import pathlib
import shutil
import subprocess
import tempfile

import pytest

from harness.cluster import WAIT_TIMEOUT_S, Cluster

OTHER_UID = 65534


@pytest.fixture
def open_to_all():
    """A node in a world-readable directory, like /var/lib."""
    if os.getuid() != 0:
        pytest.skip("only root can be another user")
    directory = pathlib.Path(tempfile.mkdtemp(prefix="strongroom-local-user-"))
    directory.chmod(0o755)
    cluster = Cluster(directory, 1)
    cluster.nodes[0].dir.chmod(0o755)
    try:
        cluster.start()
        cluster.put("secret", "of-a-patient")
        yield cluster
    finally:
        cluster.close()
        shutil.rmtree(directory)


def as_other_user(*command):
    # Avoid user=: Python would fork, and gRPC's fork handlers can crash this process.
    return subprocess.run(
        ["setpriv", f"--reuid={OTHER_UID}", f"--regid={OTHER_UID}", "--clear-groups", *command],
        check=False,
        capture_output=True,
        timeout=WAIT_TIMEOUT_S,
    )


def test_files_of_a_node_are_its_own(open_to_all):
    node = open_to_all.nodes[0]
    assert as_other_user("ls", node.dir).returncode == 0  # positive control
    files = [node.master_key_path, *node.data_dir.rglob("*")]
    assert len(files) > 8
    for file in files:
        assert as_other_user("cat", file).returncode != 0, file
        assert not as_other_user("sh", "-c", 'echo x >> "$0"', file).returncode == 0, file
    for key in open_to_all.pki.dir.glob("*.key"):
        assert as_other_user("cat", key).returncode != 0, key


def test_nothing_of_its_process_can_be_read(open_to_all):
    """Process memory holds unencrypted keys and records."""
    pid = open_to_all.nodes[0].process.pid
    for file in ("environ", "maps", "mem", "fd/0"):
        assert as_other_user("cat", f"/proc/{pid}/{file}").returncode != 0, file
    command = as_other_user("cat", f"/proc/{pid}/cmdline").stdout
    assert open_to_all.nodes[0].master_key_path.read_bytes().strip() not in command
