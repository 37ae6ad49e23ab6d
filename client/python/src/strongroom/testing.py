# SPDX-License-Identifier: Apache-2.0
"""Provides pytest fixtures that run `strongroom dev`. pytest finds them once the package is installed.

The command must be in PATH, or be named by STRONGROOM_COMMAND.
"""

import json
import os
import subprocess
from collections.abc import Iterator

import pytest

from . import Client


@pytest.fixture
def strongroom_arguments() -> list[str]:
    """The options of `strongroom dev`. Override it to return, for example, ["--audit", "--subjects", "person/*/"]."""
    return []


@pytest.fixture
def strongroom_dev(strongroom_arguments: list[str], monkeypatch: pytest.MonkeyPatch) -> Iterator[dict[str, str]]:
    """Runs an empty node for one test. Sets and yields the variables by which clients and child processes find it."""
    command = [os.environ.get("STRONGROOM_COMMAND", "strongroom"), "dev", "--port", "0", "-o", "json"]
    with subprocess.Popen([*command, *strongroom_arguments], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as node:
        try:
            line = node.stdout.readline() if node.stdout else b""
            environment: dict[str, str] | None = json.loads(line or b"{}").get("environment")
            if environment is None:
                pytest.fail(f"`strongroom dev` did not start: {line.decode()}")
            for name in ("STRONGROOM_USER", "STRONGROOM_PASSWORD", "STRONGROOM_PASSWORD_FILE", "STRONGROOM_TOKEN_FILE"):
                monkeypatch.delenv(name, raising=False)
            for name, value in environment.items():
                monkeypatch.setenv(name, value)
            yield environment
        finally:
            node.terminate()


@pytest.fixture
def strongroom_client(strongroom_dev: dict[str, str]) -> Iterator[Client]:
    """A client of that node."""
    with Client() as client:
        yield client
