# SPDX-License-Identifier: Apache-2.0
"""Tests that names, values, and keys do not leak into data files, logs, core dumps, or unprotected memory."""

import os
import pathlib
import re
import signal
import socket
import subprocess
import sys

import pytest

from harness import search
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, wait_for
from harness.process import is_sanitized
from harness.search import files, found_in

NAME = "customer-4711-passport"
VALUE = "P<D<<MUSTERMANN<<ERIKA"


def test_names_and_values_are_not_on_disk(cluster):
    large = VALUE * 10000  # spans many encrypted chunks
    for i in range(100):
        cluster.put(f"{NAME}-{i}", f"{VALUE}-{i}")
    cluster.etcdctl("put", f"{NAME}-large", stdin=large)
    cluster.etcdctl("get", NAME, "--prefix")
    cluster.etcdctl("txn", stdin=f'value("{NAME}-1") = "{VALUE}"\n\n\nput {NAME}-t {VALUE}-t\n\n')
    cluster.etcdctl("del", f"{NAME}-1")

    wait_for(lambda: all(node.status().dbSize > 200_000 for node in cluster.nodes), "the state to reach the disk")
    for node in cluster.nodes:
        assert node.stop() == 0, node.log()
    for node in cluster.nodes:
        for needle in (NAME, VALUE, NAME[3:11], VALUE[4:12]):
            for directory in (node.data_dir, node.log_path.parent):
                assert found_in(directory, needle.encode()) == []
        # Controls: the search finds a known string, and the searched files are not trivially small.
        assert found_in(node.data_dir, b"strongroom data directory") == [str(node.data_dir / "format")]
        assert sum(os.path.getsize(path) for path in files(node.data_dir / "state")) > 200_000
    for node in cluster.nodes:
        node.start()
    cluster.wait_ready()
    assert cluster.get(f"{NAME}-2") == f"{VALUE}-2"
    assert cluster.get(f"{NAME}-large") == large


def test_data_files_are_accessible_only_to_their_owner(shared):
    for node in shared.nodes:
        for path in [str(node.data_dir), *files(node.data_dir)]:
            assert os.stat(path).st_mode & 0o077 == 0, path


# ---- Core dumps ----

# Runs a command in the given directory with no limit on core dumps.
UNLIMITED = ["bash", "-c", 'ulimit -c unlimited && cd "$0" && exec "$@"']


@pytest.fixture
def core_dir(tmp_path):
    """A directory in which an aborting process leaves a core dump, as verified with Python."""
    path = tmp_path / "cores"
    path.mkdir()
    subprocess.run(
        [*UNLIMITED, path, sys.executable, "-c", "import os; os.abort()"],
        check=False,
        timeout=WAIT_TIMEOUT_S,
        capture_output=True,
    )
    cores = list(path.iterdir())
    if not cores:
        pytest.skip(
            "cores do not go to the working directory here: kernel.core_pattern, or a limit that cannot be raised"
        )
    for core in cores:
        core.unlink()
    return path


def test_a_node_that_aborts_leaves_no_core(one_node, core_dir):
    node = one_node.nodes[0]
    node.prefix = [*UNLIMITED, core_dir]
    one_node.start()
    one_node.put(NAME, VALUE)
    limits = open(f"/proc/{node.process.pid}/limits", encoding="ascii").read()
    assert [line.split()[4:6] for line in limits.splitlines() if line.startswith("Max core")] == [["0", "0"]]
    node.process.send_signal(signal.SIGABRT)
    assert node.wait_exit() == -signal.SIGABRT
    assert list(core_dir.iterdir()) == []


def test_a_command_with_a_recovery_key_leaves_no_core(one_node, core_dir):
    node = one_node.nodes[0]
    made = subprocess.run(
        [STRONGROOM, "key", "generate", "recovery", "--out", one_node.dir / "public"],
        check=True,
        capture_output=True,
        text=True,
    )
    key = one_node.dir / "private"
    key.touch(mode=0o600)
    key.write_text(next(line for line in made.stdout.splitlines() if line.startswith("strongroom-recovery-private-")))
    # A target that never responds.
    with socket.create_server(("127.0.0.1", 0)) as server:
        with subprocess.Popen(
            [
                *UNLIMITED,
                core_dir,
                STRONGROOM,
                "backup",
                "restore",
                "--from",
                "s3://bucket/prefix",
                "--endpoint",
                f"http://127.0.0.1:{server.getsockname()[1]}",
                "--recovery-key",
                key,
                "--config",
                node.config_path,
            ],
            stderr=subprocess.DEVNULL,
            env={**os.environ, "AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b"},
        ) as process:
            server.settimeout(WAIT_TIMEOUT_S)
            server.accept()[0].recv(1)
            process.send_signal(signal.SIGABRT)
            assert process.wait(timeout=WAIT_TIMEOUT_S) == -signal.SIGABRT
    assert list(core_dir.iterdir()) == []


def test_data_keys_are_in_locked_memory_and_the_master_key_is_not_kept(one_node):
    node = one_node.nodes[0]
    one_node.start()
    one_node.put(NAME, VALUE)
    keys = {name: key for name, key in search.node_keys(node).items() if name.startswith(("master", "data"))}
    found = search.in_memory(node.process.pid, keys)
    assert set(found) == {"data 1"}
    smaps = pathlib.Path(f"/proc/{node.process.pid}/smaps").read_text(encoding="utf-8")
    mappings = re.findall(r"^([0-9a-f]+)-([0-9a-f]+) .*?^VmFlags:(.*?)$", smaps, re.M | re.S)
    wanted = {"dd"} if is_sanitized() or "failed to lock" in node.log() else {"dd", "lo"}  # sanitizers ignore mlock
    for location in found["data 1"]:
        address = int(location.split()[0], 16)
        [flags] = [flags for begin, end, flags in mappings if int(begin, 16) <= address < int(end, 16)]
        assert wanted <= set(flags.split())
