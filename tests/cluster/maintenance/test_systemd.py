# SPDX-License-Identifier: Apache-2.0
"""Tests a node's systemd notifications with a fake service manager. tests/systems uses the real systemd."""

import ctypes
import os
import socket
import subprocess
from contextlib import closing, suppress
from pathlib import Path

import pytest

from harness.cluster import Cluster, wait_for
from harness.process import start_managed, wait_notification

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207


@pytest.fixture
def ready(tmp_path):
    """One node of three, and so without a quorum, that has sent READY=1."""
    with closing(Cluster(tmp_path, 3)) as cluster, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        cluster.bootstrap()
        node = cluster.nodes[0]
        start_managed(node, manager)
        wait_notification(manager, "READY=1")
        wait_notification(manager, "WATCHDOG=1")
        yield node, manager


def test_a_waiting_startup_keeps_extending_its_timeout(one_node):
    node = one_node.nodes[0]
    with socket.create_server(("127.0.0.1", 0)) as silent, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        node.join = {"peers": [f"127.0.0.1:{silent.getsockname()[1]}"]}
        start_managed(node, manager)
        for _ in range(3):
            wait_notification(manager, "EXTEND_TIMEOUT_USEC=")


def test_a_node_that_waits_for_initial_members_lets_the_next_one_be_started(tmp_path):
    with closing(Cluster(tmp_path, 3)) as cluster, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        start_managed(cluster.nodes[0], manager)
        for word in "STATUS=waiting for all initial members", "READY=1", "WATCHDOG=1":
            wait_notification(manager, word)


def test_every_thread_has_a_name(ready):
    def names():
        return subprocess.check_output(["ps", "-L", "-o", "comm=", str(ready[0].process.pid)], text=True).split()

    wait_for(
        lambda: [name for name in names() if not name.startswith("sr-")] == ["strongroomd"], lambda: f"names: {names()}"
    )


def test_a_stop_is_announced(ready):
    node, manager = ready
    node.process.terminate()
    wait_notification(manager, "STOPPING=1\nSTATUS=stopping\nEXTEND_TIMEOUT_USEC=70000000")


def test_a_stuck_loop_stops_the_watchdog_notifications(ready):
    node, manager = ready
    (thread,) = (
        int(comm.parent.name)
        for comm in Path(f"/proc/{node.process.pid}/task").glob("*/comm")
        if comm.read_text() == "sr-consensus\n"
    )
    ptrace = ctypes.CDLL(None).ptrace
    if ptrace(PTRACE_SEIZE, thread, None, None) != 0:
        pytest.skip("stopping one thread needs CAP_SYS_PTRACE")

    def is_silent():
        with suppress(TimeoutError):
            return not manager.recv(999)
        return "stuck" in node.log()

    try:
        ptrace(PTRACE_INTERRUPT, thread, None, None)
        os.waitpid(thread, 0)
        manager.settimeout(0.8)
        wait_for(is_silent, "the watchdog notifications to stop")
    finally:
        ptrace(PTRACE_DETACH, thread, None, None)
    wait_notification(manager, "WATCHDOG=1")
