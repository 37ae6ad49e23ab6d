# SPDX-License-Identifier: Apache-2.0
"""Tests what only Strongroom supports, and the care example."""

import datetime
import io
import json
import os
import pathlib
import subprocess
import sys
import time
import urllib.error
import urllib.parse
import urllib.request

import pytest

from strongroom import ErasureState, Index, errors, on_behalf_of

CARE = pathlib.Path(__file__).parents[1] / "examples" / "care.py"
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


@pytest.fixture
def care(strongroom_dev):
    with subprocess.Popen([sys.executable, CARE, "0"], stdout=subprocess.PIPE, text=True,
                          env={**os.environ, "CARE_INDEX_SECRET": "s" * 32}) as service:
        url, opener = service.stdout.readline().strip(), urllib.request.build_opener(urllib.request.ProxyHandler({}))
        yield lambda method, path, body=None: opener.open(
            urllib.request.Request(url + path, body, {"X-User": "nurse-1"}, method=method), timeout=60)
        service.kill()


def test_the_care_example(care):
    assert len(CARE.read_text().splitlines()) < 150
    letter = os.urandom(4 << 20)
    with care("GET", "/people/ada/changes") as changes:
        care("PUT", "/people/ada/plan/1", b'{"text": "rest"}')
        assert b'"rest"' in changes.readline()
    time.sleep(0.005)
    care("PUT", "/people/ada/plan/2", b'{"text": "walk"}')
    with pytest.raises(urllib.error.HTTPError, match="409"):
        care("PUT", "/people/ada/plan/2", b'{"text": "run"}')
    care("POST", "/people/ada/notes", b'{"text": "slept well"}')
    care("PUT", "/people/ada/letters/scan", letter)
    care("PUT", "/people/ada/number", b"943")
    assert [entry["text"] for entry in json.load(care("GET", "/people/ada"))] == ["slept well", "walk"]
    _, first = json.load(care("GET", "/people/ada/plan"))
    assert first["by"] == "nurse-1"
    assert json.load(care("GET", f"/people/ada?at={urllib.parse.quote(first['time'])}")) == [{"key": "plan", "text": "rest"}]
    assert care("GET", "/people/ada/letters/scan").read() == letter
    assert json.load(care("POST", "/search", b"943")) == ["ada"]

    assert json.load(care("DELETE", "/people/ada")) == {"state": "HIDDEN"}
    for request in (("POST", "/search", b"943"), ("GET", "/people/ada"), ("GET", "/people/ada/plan")):
        assert json.load(care(*request)) == []
    with pytest.raises(urllib.error.HTTPError, match="404"):
        care("GET", "/people/ada/letters/scan")
