# SPDX-License-Identifier: Apache-2.0
"""Tests what also works with etcd. STRONGROOM_TEST_ETCD names one to use instead of `strongroom dev`."""

import asyncio
import os
import signal
import subprocess
import sys
import threading

import pytest

from strongroom import AsyncClient, Client, errors, txn


@pytest.fixture
def client(request, monkeypatch):
    if "STRONGROOM_TEST_ETCD" in os.environ:
        monkeypatch.setenv("STRONGROOM_ENDPOINTS", os.environ["STRONGROOM_TEST_ETCD"])
    else:
        request.getfixturevalue("strongroom_dev")
    with Client(timeout=60) as client:
        client.delete("", prefix=True)
        yield client


def test_keys_and_transactions(client):
    revision = client.put("a/1", "é")
    assert client.get(b"a/1") == (b"a/1", "é".encode(), revision, revision, 1, 0)
    assert client.get("a/2") is None
    assert client.transaction([txn.version("a/2") == 0, txn.value("a/1") != "x"], [txn.put("a/2", b"\0")])
    result = client.transaction([txn.mod_revision("a/2") < revision], [txn.delete("a/2")], [txn.get("a/", prefix=True)])
    assert not result and [record.key for record in result.responses[0].records] == [b"a/1", b"a/2"]
    assert [record.value for record in client.list("a/")] == ["é".encode(), b"\0"]
    assert len(list(client.list("a/", revision=revision))) == len(list(client.list("a/", end="a/2"))) == 1
    assert (client.count("a/"), client.delete("a/", prefix=True), list(client.list("a/"))) == (2, 2, [])
    assert (client.counter_add("n", 5), client.counter_add("n", -7), client.journal_append("j", "x")) == (5, -2, 1)

    with pytest.raises(errors.NotFound) as raised:
        client.put("k", "v", lease=1)
    assert raised.value.code == "NOT_FOUND" and raised.value.hint and raised.value.endpoint
    for kind, call in ((errors.Invalid, lambda: client.get("")), (TypeError, lambda: client.delete(None, prefix=True)),
                       (TypeError, lambda: client.transaction([True], [])), (errors.Invalid, lambda: Client("ftp://x")),
                       (ValueError, lambda: client.put("k", "v", repeat=b"short"))):
        with pytest.raises(kind):
            call()


def test_watches_leases_and_locks(client):
    with client.watch("w/", prefix=True, previous=True) as events:
        with client.lease(60) as lease:
            client.put("w/1", "v", lease=lease)
            assert client.lease_left(lease) > 0
        put, deleted = next(events), next(events)
        assert (put.record.lease, put.previous, deleted.deleted, deleted.previous) == (lease, None, True, put.record)
        threading.Timer(0.05, events.close).start()  # that thread runs only if the wait releases the GIL
        assert list(events) == []
    with client.watch("w/", idle_timeout=0.01) as events, pytest.raises(TimeoutError):
        next(events)

    with client.lock("lock", value="me") as fence:
        assert client.leader("lock").value == b"me"
        client.put("k", "v", fence=fence)
        with pytest.raises(errors.Unavailable), client.lock("lock", wait=False):
            pass
    with pytest.raises(errors.Expired):
        client.put("k", "v", fence=fence)
    with pytest.raises(errors.Expired), client.lock("lock") as fence:
        client.revoke(fence.lease)


def test_asyncio_and_cancellation(client):
    async def cancel(awaitable):
        task = asyncio.ensure_future(awaitable)
        await asyncio.sleep(0)
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task

    async def main():
        async with AsyncClient(timeout=60) as aio:
            assert len(set(await asyncio.gather(*(aio.put(f"a/{i}", "v") for i in range(50))))) == 50
            assert len([record async for record in aio.list("a/")]) == 50
            await cancel(aio.get("a/1"))
            async with aio.watch("w") as events:
                await cancel(anext(events))
                await aio.put("w", "not lost")
                assert (await anext(events)).record.value == b"not lost"

            async with aio.watch("lock/", prefix=True) as events:
                async with aio.lock("lock"):
                    await cancel(aio.lock("lock").__aenter__())
                    assert not any([(await anext(events)).deleted for _ in range(2)])
                assert all([(await anext(events)).deleted for _ in range(2)])  # the abandoned one was released too

            async with aio.create_blob("blob") as writer:
                await writer.write(b"0123456789")
            with pytest.raises(errors.Invalid):
                async with aio.create_blob("blob") as writer:
                    await cancel(writer.write(b"partial"))
            async with aio.open_blob("blob") as reader:
                await cancel(reader.read())
                reader.seek(3)
                assert await reader.read(4) == b"3456"

            async with aio.watch("w") as events:
                waiting = asyncio.ensure_future(anext(events))
                await asyncio.sleep(0)
                await aio.close()
                for call in (waiting, aio.get("k")):
                    with pytest.raises(errors.Closed):
                        await call

    asyncio.run(asyncio.wait_for(main(), 120))


LIFETIMES = """
import asyncio, gc, os, sys, time, strongroom

def descriptors():
    return len(os.listdir("/proc/self/fd"))

async def forget():
    asyncio.get_running_loop().slow_callback_duration = float("inf")  # or -X dev logs each delay of 100 ms
    await strongroom.AsyncClient().get("k")
    while descriptors() > before + 3:  # those of the event loop
        await asyncio.sleep(0.01)

before = descriptors()
strongroom.Client().get("k")
while descriptors() > before:
    time.sleep(0.01)
asyncio.run(forget())

client = strongroom.Client()
with client.watch("k") as events:
    if os.fork() == 0:
        try:
            client.get("k")
        except RuntimeError:
            strongroom.Client().put("k", "from the child")
        sys.exit()
    assert os.wait()[1] == 0 and next(events).record.value == b"from the child"
    try:
        print("waiting", flush=True)
        next(events)
    except KeyboardInterrupt:
        client.put("k", "after Ctrl-C")
    assert next(events).record.value == b"after Ctrl-C"
unfinished = client.list("k")
next(unfinished)
"""


def test_garbage_collection_fork_ctrl_c_and_exit(client):
    program = "import signal; signal.signal(signal.SIGINT, signal.default_int_handler); signal.alarm(120)" + LIFETIMES
    with subprocess.Popen([sys.executable, "-X", "dev", "-W", "ignore::DeprecationWarning", "-c", program],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        process.stdout.readline()
        process.send_signal(signal.SIGINT)
        assert (process.communicate()[1], process.returncode) == ("", 0)
