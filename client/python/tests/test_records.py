# SPDX-License-Identifier: Apache-2.0
"""Tests what only Strongroom supports."""

import asyncio
import contextlib
import datetime
import io
import json
import os
import subprocess
import time

import pytest

from strongroom import AsyncClient, Client, ErasureState, errors, interrupted_writes, on_behalf_of, to_jsonable, txn


@pytest.fixture
def strongroom_arguments():
    return ["--audit", "--subjects", "care/*/", "--retention-years=0"]


def test_an_update_starts_again_after_a_conflict(strongroom_client):
    def increment(record):
        if record is None:
            strongroom_client.put("counter", "10")
        return str((record.json() if record else 0) + 1)

    revision = strongroom_client.update("counter", increment)
    record = strongroom_client.get("counter")
    assert (record.json(), record.mod_revision) == (11, revision)
    with pytest.raises(errors.Invalid) as invalid:
        record._replace(value=b"secret").json()
    assert invalid.value.__context__ is None


def test_results_are_converted_to_json_with_their_origins(strongroom_client):
    origin = {"time": "2019-03-01T10:00:00+00:00", "author": "ames", "on_behalf_of": "", "purpose": ""}
    line = json.dumps({"key": "imported", "value_base64": "/w==", "origin": origin})
    subprocess.run(
        [os.environ["STRONGROOM_COMMAND"], "import", "-", "--keep-origin"], input=line.encode(), check=True, timeout=60
    )
    strongroom_client.put("imported", "ü")
    later, first = json.loads(json.dumps(to_jsonable(list(strongroom_client.history("imported")))))
    assert (first["record"]["value_base64"], first["origin"]) == ("/w==", origin)
    assert (later["record"]["key"], later["record"]["value"], later["origin"]) == ("imported", "ü", None)


def test_on_call_encloses_each_call(strongroom_dev):
    calls = []

    @contextlib.contextmanager
    def observe(name):
        try:
            yield
        except errors.Error as error:
            calls.append((name, error.code))
            raise
        calls.append((name, None))

    async def read():
        async with AsyncClient(timeout=60, on_call=observe) as client:
            await client.get("observed", revision=2**60)

    with Client(timeout=60, on_call=observe) as client:
        client.put("observed", "")
    with pytest.raises(errors.Invalid):
        asyncio.run(read())
    assert calls == [("PUT", None), ("GET", "INVALID")]


def test_history_and_erasure(strongroom_client):
    client = strongroom_client
    with on_behalf_of("dr-jones", purpose="care"):
        client.put("care/1/p", "old")
    time.sleep(0.005)  # commit times are in milliseconds
    client.put("care/1/p", "new")
    new, old = client.history("care/1/p", page_size=1)
    assert (old.record.value, old.size, old.on_behalf_of, old.purpose) == (b"old", 3, "dr-jones", "care")
    assert new.on_behalf_of == ""
    assert list(client.history("care/1/p", oldest_first=True, page_size=1)) == [old, new]
    for bounds, expected in (
        ({"since": new.time}, new),
        ({"until": old.time}, old),
        ({"min_revision": new.record.mod_revision}, new),
        ({"max_revision": old.record.mod_revision}, old),
    ):
        assert list(client.history("care/1/p", **bounds)) == [expected]
    with pytest.raises(errors.Invalid, match="exceeds"):
        list(client.history("care/1/p", since=new.time, until=old.time))
    assert client.get("care/1/p", at=old.time) == old.record
    assert list(client.list("care/")) == [new.record]
    with pytest.raises(ValueError, match="time zone"):
        client.get("care/1/p", at=datetime.datetime.now())

    assert client.erase("care/1/", "requested").due == client.erasure("care/1/").due > new.time
    assert client.get("care/1/p") is None
    client.cancel_erasure("care/1/", "a mistake")
    assert client.erasure("care/1/").state is ErasureState.NONE

    client.put("care/held/note", "{}")
    client.hold("care/held/", "case 17", "a claim")
    assert client.release_hold("care/held/", "case 17", "closed") > 0 and client.erasure("care/held/").held
    with pytest.raises(errors.Rejected, match="legal hold"):
        client.erase("care/held/", "requested")


def test_a_retain_until_date(strongroom_client):
    client, until = strongroom_client, datetime.date(2151, 3, 14)
    client.put("care/dated/note", "{}")
    assert client.retention("care/dated/") == (None, 0)
    assert client.set_retention("care/dated/", until, "a child") == 0
    action = client.remove_retention("care/dated/", "an adult")
    assert action > 0 and client.retention("care/dated/") == (until, action)
    with pytest.raises(errors.Rejected, match="spelling"):
        client.set_retention("care/Dated/", until, "a child")


def test_lookups(strongroom_client):
    client, keys = strongroom_client, [b"care/%d/%d" % (i % 2, i) for i in range(1001)]  # more than one batch
    with pytest.raises(errors.NotFound):
        list(client.find("n", "1"))
    subprocess.run(
        [
            os.environ.get("STRONGROOM_COMMAND", "strongroom"),
            *"index create n --keys care/ --field $.n --unique --allow-empty".split(),
        ],
        check=True,
    )
    client.transaction([], [txn.put(key, f'{{"n":{i}}}') for i, key in enumerate(keys)])
    assert [record[:2] for record in client.find("n", all=True, keys_only=True)] == [(key, b"") for key in keys]
    assert list(client.find("n", "7")) == [client.get(keys[7])] and not list(client.find("n", ""))
    with pytest.raises(errors.Duplicate) as raised:
        client.put("care/2/7", '{"n":7}')
    assert (raised.value.reason, raised.value.outcome, raised.value.details) == (
        "INDEX_DUPLICATE",
        "not_applied",
        {"index": "n"},
    )
    query = {"start": "5", "end": "11", "prefix": "care/1/", "descending": True, "limit": 2}
    page = client.find("n", **query)
    assert [record.key for record in page] == [keys[9], keys[7]]
    page = client.find("n", **query, cursor=page.cursor)
    assert [record.key for record in page] == [keys[5]] and page.cursor is None
    for values, options in (
        ([None], {}),
        (["7\0"], {}),
        ([], {}),
        (["7"], {"cursor": "x"}),
        (["7"], {"limit": 0}),
        (["7"], {"end": "8"}),
        (["7"] * 5, {}),
    ):
        with pytest.raises((TypeError, ValueError)):
            list(client.find("n", *values, **options))
    with pytest.raises(ValueError, match="end must not be empty"):
        client.list("care/", end="")


def test_compound_lookups(strongroom_client):
    client = strongroom_client
    subprocess.run(
        [
            os.environ.get("STRONGROOM_COMMAND", "strongroom"),
            *"index create coded --keys coded/ --field $.code --time-field $.at --allow-empty".split(),
        ],
        check=True,
    )
    for i, (code, at) in enumerate([("a", "2026-03"), ("a", "2025"), ("b", "2026"), ("a", "2026")]):
        client.put(f"coded/{i}", f'{{"code":"{code}","at":"{at}"}}')
    assert [record.key for record in client.find("coded", "a", start="2026-01-01", descending=True)] == [
        b"coded/0",
        b"coded/3",
    ]
    assert [record.key for record in client.find("coded", "b", "2026-01-01T01:00:00+01:00")] == [b"coded/2"]
    with pytest.raises(errors.Invalid, match="time"):
        list(client.find("coded", "a", start="yesterday"))


def test_a_callback_that_cannot_be_awaited_is_rejected():
    with pytest.raises(TypeError, match="AsyncClient"):
        Client("127.0.0.1:1", on_promoted=asyncio.sleep)


def test_a_declared_blob_in_the_export_of_its_subject(strongroom_client):
    client, data = strongroom_client, "letter \u2028" * 200_000
    with pytest.raises(errors.Invalid, match="declared"), client.create_blob("exported/a", size=9) as writer:
        writer.write(b"short")
    with client.create_blob("exported/a", size=len(data.encode()), media_type="text/plain") as writer:
        writer.write(data.encode())
    with client.open_blob("exported/a") as reader:
        assert reader.info.media_type == "text/plain"
    blob, *chunks, summary = client.export_subject("exported/", accesses=False)
    assert (blob["media_type"], summary["versions"], summary["audit"]) == ("text/plain", 1, "omitted")
    assert len(chunks) == 2 and "".join(chunk["data"] for chunk in chunks) == data


def test_blobs_are_files(strongroom_client):
    client, data = strongroom_client, b"first line\n" + os.urandom(5 << 19)
    with client.create_blob("blob") as writer:
        writer.write(memoryview(data))
        assert writer.tell() == len(data)  # tarfile needs it
    with pytest.raises(ZeroDivisionError), client.create_blob("blob") as aborted:
        aborted.write(b"partial")
        aborted.close()
        raise ZeroDivisionError
    with client.open_blob("blob") as reader:
        assert isinstance(reader, io.IOBase) and reader.info[:2] == (len(data), writer.revision)
        assert reader.readline() + reader.read() == data and reader.read(1) == b""
        reader.seek((1 << 20) - 5)
        assert reader.read(10) == data[(1 << 20) - 5 : (1 << 20) + 5]
    with pytest.raises(errors.Invalid, match="descriptor"):
        client.put("copy", client.get("blob").value)
    with client.create_blob("new") as writer:
        upload = writer.finish()
    assert client.get("new") is None
    client.transaction(
        [], [txn.publish_blob("new", upload), txn.copy_blob("blob", "copy"), txn.move_blob("blob", "moved")]
    )
    assert [record.key for record in client.list("") if record.is_blob] == [b"copy", b"moved", b"new"]
    with pytest.raises(errors.NotFound), client.open_blob("blob"):
        pass


def test_a_fenced_upload_is_not_handed_to_a_transaction(strongroom_client):
    """The transaction would publish it without the fence."""
    with strongroom_client.lock("lock") as fence, pytest.raises(errors.Invalid, match="fenced"):
        with strongroom_client.create_blob("blob", fence=fence) as writer:
            writer.finish()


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
    with pytest.raises(errors.Invalid, match="control characters"):
        client.with_correlation_id("two\nlines").get("k")
    traced = client.with_correlation_id("request 7")
    traced.put("k", "")
    with on_behalf_of("ann"):
        traced.put("k", "ann")
        client.on_behalf_of("bob").with_correlation_id("request 8").put("k", "bob")
    assert [change.on_behalf_of == change.record.value.decode() for change in client.history("k")] == [True] * 7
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
