# SPDX-License-Identifier: Apache-2.0
"""Runs the benchmark's load with asyncpg."""

import asyncio
import json
import ssl
import sys

import asyncpg

from load import measure


async def run(op):
    tls = ssl.create_default_context(cafile=op["ca"])
    tls.load_cert_chain(op["certificate"], op["private_key"])
    address = {name: op[name] for name in ("host", "port", "user", "database")}
    connections = await asyncio.gather(*(asyncpg.connect(**address, ssl=tls) for _ in range(op["in_flight"])))
    statements = [await connection.prepare(op["sql"]) for connection in connections]
    result = await measure(op, lambda number, key: statements[number].fetchval(key, op["text"]))
    await asyncio.gather(*(connection.close() for connection in connections))
    return result


for operation in map(json.loads, sys.stdin):
    print(json.dumps({"id": operation["id"], "result": asyncio.run(run(operation))}), flush=True)
