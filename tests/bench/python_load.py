# SPDX-License-Identifier: Apache-2.0
"""Makes gets or puts of 256 B from 64 asyncio tasks with one Python client library, and prints the rate as JSON.

Usage: python_load.py LIBRARY get|put SECONDS HOST:PORT DIRECTORY_OF_CERTIFICATES

aetcd and etcetra have no option for client certificates, so their channel is replaced. etcd-client-py has no TLS.
"""

import asyncio
import contextlib
import json
import pathlib
import sys
import time

TASKS = 64
library, op, seconds, address, certificates = sys.argv[1:]
host, port = address.split(":")
ca, key, certificate = (pathlib.Path(certificates, name) for name in ("ca.crt", "root.key", "root.crt"))


def connect():
    """Returns an asynchronous context manager of a client, and the type of its keys and values."""
    if library == "strongroom":
        import strongroom

        return strongroom.AsyncClient(
            f"https://{address}", ca=ca, certificate=certificate, private_key=key, only_endpoints=True
        ), str.encode
    if library == "etcd-client-py":
        import etcd_client

        return etcd_client.Client([f"http://{address}"]).connect(), str.encode
    import grpc

    credentials = grpc.ssl_channel_credentials(*(path.read_bytes() for path in (ca, key, certificate)))
    grpc.aio.insecure_channel = lambda target, **options: grpc.aio.secure_channel(target, credentials, **options)
    if library == "aetcd":
        import aetcd

        return aetcd.Client(host, int(port)), str.encode
    import etcetra

    return etcetra.EtcdClient(etcetra.HostPortPair(host, int(port))).connect(), str


async def repeat(client, name, value, until):
    calls = 0
    while time.monotonic() < until:
        if op == "put":
            await client.put(name, value)
        else:
            assert await client.get(name) is not None
        calls += 1
    return calls


async def main():
    async with contextlib.AsyncExitStack() as stack:
        # A connection of etcd-client-py makes one call at a time, so each task gets its own.
        connections = [connect() for _ in range(TASKS if library == "etcd-client-py" else 1)]
        clients, data = [await stack.enter_async_context(manager) for manager, _ in connections], connections[0][1]
        tasks = [(clients[i % len(clients)], data(f"python/{i}"), data("v" * 256)) for i in range(TASKS)]
        await asyncio.gather(*(client.put(name, value) for client, name, value in tasks))
        started, cpu_s = time.monotonic(), time.process_time()
        calls = sum(await asyncio.gather(*(repeat(*task, started + float(seconds)) for task in tasks)))
        print(
            json.dumps(
                {"rate": calls / (time.monotonic() - started), "cpu_us": (time.process_time() - cpu_s) * 1e6 / calls}
            ),
            flush=True,
        )


asyncio.run(main())
