# SPDX-License-Identifier: Apache-2.0
"""Tests what also works with etcd. STRONGROOM_TEST_ETCD names one to use instead of `strongroom dev`."""

import asyncio
import concurrent.futures
import contextlib
import gc
import itertools
import os
import pathlib
import re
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
        for first_byte in {record.key[:1] for record in client.list("", keys_only=True)}:
            client.delete(first_byte, prefix=True)
        yield client


def test_an_empty_prefix_deletes_nothing(client):
    client.put("kept", "v")
    for delete in client.delete, txn.delete:
        with pytest.raises(errors.Invalid):
            delete("", prefix=True)
    assert client.count("") == 1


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
    for kind, call in (
        (errors.Invalid, lambda: client.get("")),
        (TypeError, lambda: client.delete(None, prefix=True)),
        (TypeError, lambda: client.transaction([True], [])),
        (errors.Invalid, lambda: Client("ftp://x")),
        (ValueError, lambda: client.put("k", "v", repeat=b"short")),
    ):
        with pytest.raises(kind):
            call()


def test_a_condition_is_never_dropped(client):
    first, second = txn.version("a") == 1, txn.version("b") == 0
    for mistake in (
        lambda: first and second,
        lambda: first or second,
        lambda: 0 < txn.version("a") < 2,
        lambda: client.transaction([txn.put("a", "")], [first]),
    ):
        with pytest.raises(TypeError):
            mistake()


@pytest.mark.parametrize("descending", [False, True])
def test_pages(client, descending):
    keys = sorted([b"p/", b"p/\0", b"p/\xff\xff", *(b"p/%d" % i for i in range(147))], reverse=descending)
    for part in (keys[:100], keys[100:], ["p", "p0"]):
        client.transaction([], [txn.put(key, "") for key in part])
    assert [record.key for record in client.list("p/", descending=descending)] == keys
    for limit in (1, 50, 149, 151):
        cursor = None
        for start in range(0, len(keys), limit):
            page = client.list("p/", limit=limit, descending=descending, cursor=cursor)
            assert [record.key for record in page] == keys[start : start + limit]
            cursor = page.cursor
            assert cursor is None or re.fullmatch(r"[\w-]+", cursor)
        assert cursor is None
    outside = client.list("", limit=1, descending=descending)
    assert len(list(outside)) == 1
    for forged in (outside.cursor, "é", "a", "d", "dAA", "a!"):
        with pytest.raises(errors.Invalid):
            client.list("p/", end="p/9", descending=descending, cursor=forged)


def test_an_incomplete_page_does_not_look_like_the_last_one(client):
    client.transaction([], [txn.put(f"p/{i}", "") for i in range(3)])
    page = client.list("p/", limit=2)
    for _ in range(2):
        with pytest.raises(RuntimeError):
            _ = page.cursor
        next(page)
    assert list(page) == list(page) == [] and page.cursor

    async def main():
        async with AsyncClient(timeout=60) as aio:
            page = aio.list("p/")
            with pytest.raises(TimeoutError):
                async with asyncio.timeout(0):
                    await anext(page)
            with pytest.raises(errors.Closed):
                await anext(page)

    asyncio.run(main())


@pytest.mark.parametrize("kind", ["lock", "lease"])
def test_an_interruption_at_any_point_stops_the_renewal(client, kind):
    """Python runs a signal handler when it enters a function, and after a function of an extension has returned."""

    def interrupt(frame, event, _):
        if frame.f_globals["__name__"].startswith("strongroom") and event in ("call", "c_return"):
            if frame.f_code.co_name == "wait" and event == "call":
                calls.append(frame.f_locals["call"])
            if next(points) == point:
                raise KeyboardInterrupt

    for point in itertools.count():
        points, calls = itertools.count(), []
        with contextlib.suppress(KeyboardInterrupt):
            try:
                sys.setprofile(interrupt)
                with client.lock(f"locks/{point}", ttl=600) if kind == "lock" else client.lease(600):
                    pass
            finally:
                sys.setprofile(None)
            break
        gc.collect()
        with contextlib.suppress(errors.Error, IndexError):
            assert client.lease_left(calls[0].result()[kind == "lock"]) == 0, point


# GCC 12's AddressSanitizer does not lock its allocator for a fork. The child hangs if a thread was allocating.
FORK_WHEN_IDLE = """
import os, pathlib, time

def wait_for_idle_threads():
    others = [task for task in pathlib.Path("/proc/self/task").iterdir() if task.name != str(os.getpid())]
    idle_checks = 0
    while idle_checks < 10:
        time.sleep(0.01)
        is_idle = all("(sleeping)" in (task / "status").read_text() for task in others if task.exists())
        idle_checks = idle_checks + 1 if is_idle else 0

if "libasan" in pathlib.Path("/proc/self/maps").read_text():
    os.register_at_fork(before=wait_for_idle_threads)
"""


def test_the_child_of_a_fork_has_the_settings_of_its_parent(client):
    if "libtsan" in pathlib.Path("/proc/self/maps").read_text():
        pytest.skip("ThreadSanitizer allows no thread after a fork")
    subprocess.run(
        [
            sys.executable,
            "-W",
            "ignore::DeprecationWarning",
            "-c",
            FORK_WHEN_IDLE
            + """if True:
        import os, strongroom
        if "STRONGROOM_CACERT" in os.environ:
            directory, os.environ["STRONGROOM_CACERT"] = os.path.split(os.environ["STRONGROOM_CACERT"])
            os.chdir(directory)
        client = strongroom.Client(timeout=60)
        os.environ.clear()
        os.chdir("/")
        if os.fork() == 0:
            client.put("k", "from the child")
        else:
            os.wait()""",
        ],
        check=True,
    )
    assert client.get("k").value == b"from the child"


def test_finalizers_run_only_on_the_threads_of_the_application(client):
    threads = set()

    def download(number):
        with client.lock(f"locks/{number}"):
            yield

    client.transaction([], [txn.put(f"p/{i}", "") for i in range(100)])
    thresholds = gc.get_threshold()
    gc.callbacks.append(lambda *_: threads.add(threading.get_ident()))
    gc.set_threshold(20)
    try:
        for number in range(10):
            assert len(list(client.list("p/"))) == 100 and threads <= {threading.get_ident()}
            cycle = [download(number)]
            cycle.extend((next(cycle[0]), cycle))
            del cycle
    finally:
        gc.callbacks.pop()
        gc.set_threshold(*thresholds)
    gc.collect()
    assert client.count("locks/") == 0


def test_threads_share_a_client_until_it_is_closed(client):
    started = threading.Semaphore(0)

    def work(key):
        with pytest.raises((errors.Closed, errors.OutcomeUnknown)):
            while True:
                revision = client.put(key, "")
                assert [record.mod_revision for record in client.list(key)] == [revision]
                started.release()

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        results = pool.map(work, "abcdefgh")
        with client:
            assert all(started.acquire(timeout=60) for _ in range(200))
        list(results)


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
                    waiting = asyncio.ensure_future(aio.lock("lock", ttl=600).__aenter__())
                    assert not any([(await anext(events)).deleted for _ in range(2)])
                    await cancel(waiting)
                    assert (await anext(events)).deleted  # it has left the queue

            if "STRONGROOM_TEST_ETCD" not in os.environ:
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


LIFETIMES = (
    FORK_WHEN_IDLE
    + """
import asyncio, contextlib, os, pathlib, sys, time, strongroom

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

can_reconnect = "libtsan" not in pathlib.Path("/proc/self/maps").read_text()  # it allows no thread after a fork
client, aio = strongroom.Client(), strongroom.AsyncClient()
asyncio.run(aio.get("k"), debug=False)
with client.watch("k") as events, client.lock("lock") as fence:
    if os.fork() == 0:
        if can_reconnect:
            asyncio.run(aio.put("k", "from the child"), debug=False)
            assert client.get("k").value == b"from the child"
            with contextlib.suppress(strongroom.errors.Closed):
                sys.exit(f"the parent's watch has returned {next(events)}")
        sys.exit()
    assert os.wait()[1] == 0 and (not can_reconnect or next(events).record.value == b"from the child")
    client.put("the child has not released the lock", "", fence=fence)
    try:
        print("waiting", flush=True)
        next(events)
    except KeyboardInterrupt:
        client.put("k", "after Ctrl-C")
    assert next(events).record.value == b"after Ctrl-C"
unfinished = client.list("k")
next(unfinished)
"""
)


def test_garbage_collection_fork_ctrl_c_and_exit(client):
    program = "import signal; signal.signal(signal.SIGINT, signal.default_int_handler); signal.alarm(120)" + LIFETIMES
    with subprocess.Popen(
        [sys.executable, "-X", "dev", "-W", "ignore::DeprecationWarning", "-c", program],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as process:
        process.stdout.readline()
        process.send_signal(signal.SIGINT)
        assert (process.communicate()[1], process.returncode) == ("", 0)
