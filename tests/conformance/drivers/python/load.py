# SPDX-License-Identifier: Apache-2.0
"""The timed loops of the benchmark, for both Strongroom and PostgreSQL."""

import asyncio
import random
import time


async def measure(op, call):
    """Awaits call(number of the loop, key), whose result must not be None."""

    async def repeat(number):
        calls = 0
        while time.monotonic() < until:
            assert await call(number, random.choice(op["keys"])) is not None
            calls += 1
        return calls

    started = time.monotonic()
    until = started + op["seconds"]
    calls = sum(await asyncio.gather(*map(repeat, range(op["in_flight"]))))
    return {"calls": calls, "seconds": time.monotonic() - started}
