# SPDX-License-Identifier: Apache-2.0
"""npm's etcd3, at the versions that package-lock.json names."""

import pathlib
import shutil
import subprocess

import pytest

from harness.cluster import LONG_TIMEOUT_S, WAIT_TIMEOUT_S
from harness.runner.environment import USER, user_program

SOURCE = pathlib.Path(__file__).parent / "npm"


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    if user_program("npm") is None:
        pytest.skip("npm is not installed")
    directory = tmp_path_factory.mktemp("npm") / "client"
    shutil.copytree(SOURCE, directory, ignore=shutil.ignore_patterns("node_modules"))
    result = subprocess.run(
        ["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"],
        cwd=directory,
        capture_output=True,
        text=True,
        timeout=LONG_TIMEOUT_S,
        env=USER,
    )
    assert result.returncode == 0, result.stderr
    return directory


def test_npm_etcd3(guarded, installed):
    pki = guarded.pki
    for node in guarded.nodes:
        result = subprocess.run(
            [
                user_program("node"),
                "client.js",
                # grpc-js sends the host as the TLS server name, and Node.js rejects an IP address there.
                node.endpoint.replace("127.0.0.1", "localhost"),
                pki.path("ca.crt"),
                pki.path("app.crt"),
                pki.path("app.key"),
            ],
            cwd=installed,
            capture_output=True,
            text=True,
            timeout=WAIT_TIMEOUT_S,
        )
        assert result.returncode == 0, result.stderr
        assert result.stdout == "ok\n"
