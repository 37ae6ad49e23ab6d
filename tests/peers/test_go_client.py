# SPDX-License-Identifier: Apache-2.0
"""Tests etcd's Go client and the recipes built on it against Strongroom."""

import subprocess

import pytest

from harness.cluster import LONG_TIMEOUT_S
from harness.external.go import program


@pytest.mark.parametrize("check", ["ranges", "mutex", "lost-session", "election", "transactions"])
def test_go_client(shared, check):
    pki = shared.pki
    result = subprocess.run(
        [
            program("client"),
            "-endpoints",
            shared.nodes[0].endpoint,
            "-ca",
            pki.path("ca.crt"),
            "-cert",
            pki.path("app.crt"),
            "-key",
            pki.path("app.key"),
            check,
        ],
        capture_output=True,
        text=True,
        timeout=LONG_TIMEOUT_S,
        check=False,
    )
    assert (result.stdout, result.returncode) == ("ok\n", 0), result.stderr
