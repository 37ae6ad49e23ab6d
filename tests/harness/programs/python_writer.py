# SPDX-License-Identifier: Apache-2.0
"""Writes with both Python clients until its input ends, for test_library_chaos.py.

Each transaction puts one key and reads its version back, so each acknowledged write owns one number. The deadlines are
often too short.
"""

import asyncio
import itertools
import os
import random
import sys

import strongroom
from strongroom import errors, txn


async def write(kind, transaction):
    repeat = None
    for doublings in itertools.count(random.randrange(11)):
        try:
            result = await transaction(
                [], [txn.put(kind, ""), txn.get(kind)], repeat=repeat, timeout=2 ** min(doublings, 11) / 1000
            )
            os.write(1, f"done {kind} {result.responses[1].records[0].version} 0\n".encode())
            return
        except errors.OutcomeUnknown as unknown:
            assert unknown.request_id is not None
            repeat = unknown.request_id
            os.write(1, f"repeated {kind}\n".encode())
        except (errors.Timeout, errors.Rejected, errors.Unavailable):
            assert repeat is None, "a repeat that has started either resolves the outcome or leaves it unknown"
            return


async def keep_writing(stopped, kind, transaction):
    while not stopped.done():
        await write(kind, transaction)
        await asyncio.sleep(random.uniform(0, 0.1))


async def main():
    stopped = asyncio.create_task(asyncio.to_thread(sys.stdin.read))
    async with strongroom.AsyncClient() as client:
        with strongroom.Client() as blocking:

            def in_thread(*arguments, **options):
                return asyncio.to_thread(blocking.transaction, *arguments, **options)

            writers = [("asyncio", client.transaction), ("python", in_thread)] * 2
            await asyncio.gather(*(keep_writing(stopped, *writer) for writer in writers))


asyncio.run(main())
