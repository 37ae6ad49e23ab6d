# SPDX-License-Identifier: Apache-2.0
"""Runs deploy/quickstart on ports and in a directory of its own."""

import contextlib
import socket

import pytest

from harness.cluster import BUILD, ROOT, is_free
from harness.dev_node import run

QUICKSTART = ROOT / "deploy/quickstart"


def reserve_ports(reservation):
    """Reserves 60 free ports below the range of free_port by binding the socket, and returns the first."""
    for base in range(10500, 11000, 60):
        with contextlib.suppress(OSError):
            if all(map(is_free, range(base, base + 60))):
                reservation.bind(f"\0strongroom-test-ports-{base}")
                return base
    raise AssertionError("no free ports")


@pytest.fixture
def location(tmp_path):
    """The directory, the first port, and the options for both."""
    directory = tmp_path / "it's here"
    with socket.socket(socket.AF_UNIX) as reservation:
        base = reserve_ports(reservation)
        yield directory, base, ["--dir", directory, "--port-base", str(base), "--build", BUILD]
        run(QUICKSTART, "down", "--dir", directory)
