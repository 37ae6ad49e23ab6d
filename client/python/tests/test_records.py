# SPDX-License-Identifier: Apache-2.0
"""Tests what only Strongroom supports."""

import asyncio
import contextlib
import datetime
import io
import os
import subprocess
import time

import pytest

from strongroom import AsyncClient, ErasureState, Index, errors, interrupted_writes, on_behalf_of, txn

INDEX = Index("index/number", os.urandom(32))


@pytest.fixture
def strongroom_arguments():
    return ["--audit", "--subjects", "care/*/"]


def test_history_indexes_and_erasure(strongroom_client):
    client = strongroom_client
    with on_behalf_of("dr-jones", purpose="care"):
        client.put_indexed("care/1/p", "old", [(INDEX, "1")])
    time.sleep(0.005)  # commit times are in milliseconds
    client.put_indexed("care/1/p", "new", [(INDEX, "2")])
    new, old = client.history("care/1/p", page_size=1)
    assert (old.record.value, old.size, old.on_behalf_of, old.purpose) == (b"old", 3, "dr-jones", "care")
    assert new.on_behalf_of == ""
    assert [client.get("care/1/p", at=old.time)] == list(client.lookup(INDEX, "1", at=old.time)) == [old.record]
    assert list(client.list("care/")) == list(client.lookup(INDEX, "2")) == [new.record]
    with pytest.raises(ValueError, match="time zone"):
        client.get("care/1/p", at=datetime.datetime.now())
    assert repr(INDEX) == "Index(name='index/number')"

    assert client.erase("care/1/", "requested").due == client.erasure("care/1/").due > new.time
    assert not list(client.lookup(INDEX, "1", at=old.time)) and client.get("care/1/p") is None
    client.cancel_erasure("care/1/", "a mistake")
    assert client.erasure("care/1/").state is ErasureState.NONE
    assert client.delete_indexed("care/1/p") and client.count("index/") == 0

    for i in range(65):  # more than one page
        client.put_indexed(f"many/{i}", "", [(INDEX, "3")])
    assert len({record.key for record in client.lookup(INDEX, "3")}) == 65


def test_blobs_are_files(strongroom_client):
    client, data = strongroom_client, b"first line\n" + os.urandom(5 << 19)
    with client.create_blob("blob") as writer:
        writer.write(memoryview(data))
    with pytest.raises(ZeroDivisionError), client.create_blob("blob") as aborted:
        aborted.write(b"partial")
        aborted.close()
        raise ZeroDivisionError
    with client.open_blob("blob") as reader:
        assert isinstance(reader, io.IOBase) and reader.info == writer.info
        assert reader.readline() + reader.read() == data and reader.read(1) == b""
        reader.seek((1 << 20) - 5)
        assert reader.read(10) == data[(1 << 20) - 5:(1 << 20) + 5]
    client.put(next(client.list("blob/", reserved=True, revision=writer.info.mod_revision)).key, "changed")
    with pytest.raises(errors.Corrupt), client.open_blob("blob") as reader:
        reader.read()
    assert client.delete_blob("blob")
    with pytest.raises(errors.NotFound), client.open_blob("blob"):
        pass


def test_a_call_has_the_end_user_for_whom_it_was_made(strongroom_client):
    client = strongroom_client

    async def main():
        async with AsyncClient() as aio:
            with on_behalf_of("ann"):
                put = aio.put("k", "ann")
            anonymous = aio.put("k", "")
            with on_behalf_of("another"):
                await asyncio.gather(put, anonymous, aio.on_behalf_of("Zoë").put("k", "Zoë"))

    asyncio.run(main())
    client.on_behalf_of("李").close()
    client.on_behalf_of("李").put("k", "李")
    assert [change.on_behalf_of == change.record.value.decode() for change in client.history("k")] == [True] * 4
    with pytest.raises(errors.Invalid, match="control characters"):
        client.on_behalf_of("two\nlines").get("k")
    with pytest.raises(TypeError), client.on_behalf_of("ann"):
        pass


@pytest.mark.parametrize("in_another_task", [False, True])
def test_the_outcome_of_each_canceled_write_is_known(strongroom_client, in_another_task):
    async def add(aio, seconds):
        async def write():
            sums.append(await aio.counter_add("n"))

        with interrupted_writes() as writes, contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds), asyncio.TaskGroup() as group:
                if in_another_task:
                    group.create_task(write())
                else:
                    await write()
        for key, request_id in writes:
            with contextlib.suppress(errors.Closed, errors.Timeout):
                sums.append(await aio.counter_add(key, repeat=request_id))

    async def main():
        async with AsyncClient(timeout=60) as aio:
            for seconds in (None, *(i / 20000 for i in range(100)), None):
                await add(aio, seconds)

    sums = []
    asyncio.run(main())
    assert sums == list(range(1, len(sums) + 1))
