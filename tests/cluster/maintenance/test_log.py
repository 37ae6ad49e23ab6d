# SPDX-License-Identifier: Apache-2.0
"""Tests that a blocked log reader does not block a node, and that a fatal log line can be parsed."""

import fcntl
import json
import os
import subprocess

import pytest

from harness.admin import admin
from harness.cluster import STRONGROOMD
from harness.install import bootstrap


@pytest.fixture
def full_pipe():
    """The write end and the read end of a full pipe."""
    reader, writer = os.pipe()
    fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
    os.set_blocking(writer, False)
    while True:
        try:
            os.write(writer, b".")
        except BlockingIOError:
            break
    os.set_blocking(writer, True)
    yield writer, reader
    os.close(writer)
    os.close(reader)


def start(node, log):
    node.process = subprocess.Popen([STRONGROOMD, "--config", node.config_path], stderr=log, stdin=subprocess.DEVNULL)


def test_a_node_with_a_blocked_log_serves_and_stops(one_node, full_pipe):
    """As with `2> >(sleep)`. Calls, health checks, and shutdown must not block."""
    writer, _ = full_pipe
    node = one_node.nodes[0]
    bootstrap.permit(node.data_dir)
    start(node, writer)
    one_node.wait_ready()
    one_node.put("colour", "blue")
    assert one_node.get("colour") == "blue"
    assert admin(node, "/readyz")[0] == 200
    assert os.get_blocking(writer)  # other processes share the pipe's flags
    assert node.stop() == 0


def test_a_failed_start_exits_with_a_blocked_log(one_node, full_pipe):
    writer, _ = full_pipe
    node = one_node.nodes[0]
    node.data_dir.mkdir()
    (node.data_dir / "format").write_text("nonsense")
    start(node, writer)
    assert node.wait_exit() != 0


def test_the_reason_of_a_failed_start_can_be_parsed(one_node):
    """Quotes in the reason are escaped."""
    node = one_node.nodes[0]
    config = node.config()
    node.data_dir = node.dir / 'quo"ted'
    node.config_path.write_text(
        node.config_path.read_text()
        .replace(f"data_dir: {config['data_dir']}", f"data_dir: '{node.data_dir}'")
        .replace("level: info", "level: info\n  format: json")
    )
    node.data_dir.mkdir()
    (node.data_dir / "format").write_text("nonsense")
    result = node.run_once()
    lines = [json.loads(line) for line in result.stderr.splitlines()]
    assert result.returncode != 0
    assert lines[-1]["level"] == "fatal" and 'quo"ted' in lines[-1]["reason"], lines[-1]
    assert lines[-1]["exit_code"]
