# SPDX-License-Identifier: Apache-2.0
"""client/python, with asyncio. Its blocking client is generated from the same source."""

import sys

from conformance.languages import DRIVERS, Program, built, fetch
from harness.library import python

POSTGRES_DRIVER = "asyncpg"


def driver():
    return Program([sys.executable, DRIVERS / "python" / "driver.py"], {"PYTHONPATH": python.package()})


def postgres_load():
    def install(directory):
        fetch(
            sys.executable, "-m", "pip", "install", "--only-binary", ":all:", "--target", directory, "asyncpg==0.32.0"
        )

    return Program(
        [sys.executable, DRIVERS / "python" / "postgres.py"], {"PYTHONPATH": built("asyncpg-0.32.0", [], install)}
    )
