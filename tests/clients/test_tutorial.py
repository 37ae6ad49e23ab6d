# SPDX-License-Identifier: Apache-2.0
"""Runs the commands and the service of docs/tutorial.md, with this build in place of the one that the page compiles."""

import os
import socket
import sys

from harness.cluster import BUILD, LONG_TIMEOUT_S, ROOT
from harness.dev_node import run
from harness.library import python
from harness.runbook import blocks_of

PAGE = ROOT / "docs" / "tutorial.md"


def test_the_tutorial(tmp_path):
    run("cmake", "--install", BUILD, "--prefix", tmp_path)
    (tmp_path / "bin" / "python3").symlink_to(sys.executable)
    (tmp_path / "records.py").write_text("\n".join(blocks_of(PAGE, "python")) + "\n")
    env = {
        "PATH": f"{tmp_path}/bin:{os.environ['PATH']}",
        "PYTHONPATH": python.package(),
        "SHELLOPTS": "errexit:pipefail",
    }
    with socket.socket() as reserved:  # it does not listen, so the service can bind the same port
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        typed = "\n".join(blocks_of(PAGE, "sh")).replace("8000", str(reserved.getsockname()[1])) + "\n"
        # The shell of `strongroom dev` reads the remaining commands. `timeout` creates the process group that a failure kills.
        output = run(
            "timeout", str(LONG_TIMEOUT_S), "sh", "-c", "bash || kill 0", input=typed, cwd=tmp_path, env=env
        ).stdout
    expected = "\n".join(blocks_of(PAGE, "text")).splitlines()
    assert [line for line in output.splitlines() if line][-len(expected) :] == expected
