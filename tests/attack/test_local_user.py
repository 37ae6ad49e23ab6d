# SPDX-License-Identifier: Apache-2.0
"""Another user of the machine: no file of a node, nothing of its process."""

import os
import pathlib
import shutil
import subprocess
import tempfile

import pytest

from harness.cluster import Cluster

NOBODY = 65534


@pytest.fixture
def open_to_all():
    """A node in a directory that everybody may enter, as /var/lib is."""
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


def as_nobody(*command):
    # Not by user=: Python would fork, and the handlers that gRPC has for that can end this process.
    return subprocess.run(["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", *command],
                          check=False, capture_output=True, timeout=20)


def test_files_of_a_node_are_its_own(open_to_all):
    node = open_to_all.nodes[0]
    assert as_nobody("ls", node.dir).returncode == 0  # or the rest would show nothing
    files = [node.master_key_path, *node.data_dir.rglob("*")]
    assert len(files) > 8
    for file in files:
        assert as_nobody("cat", file).returncode != 0, file
        assert not as_nobody("sh", "-c", 'echo x >> "$0"', file).returncode == 0, file
    for key in open_to_all.pki.dir.glob("*.key"):
        assert as_nobody("cat", key).returncode != 0, key


def test_nothing_of_its_process_can_be_read(open_to_all):
    """Not even by its own user: memory has keys and records in the clear."""
    pid = open_to_all.nodes[0].process.pid
    for file in ("environ", "maps", "mem", "fd/0"):
        assert as_nobody("cat", f"/proc/{pid}/{file}").returncode != 0, file
    command = as_nobody("cat", f"/proc/{pid}/cmdline").stdout
    assert open_to_all.nodes[0].master_key_path.read_bytes().strip() not in command
