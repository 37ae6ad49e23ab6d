# SPDX-License-Identifier: Apache-2.0
"""Tests Debian's python3-etcd3gw, which OpenStack uses for locks and groups. It cannot log in, so it authenticates
by certificate."""

import time

import pytest

from harness.cluster import WAIT_TIMEOUT_S, wait_for

etcd3gw = pytest.importorskip("etcd3gw.client")


@pytest.fixture(scope="module")
def client(guarded):
    pki = guarded.pki
    client = etcd3gw.Etcd3Client(
        host="127.0.0.1",
        port=guarded.nodes[0].client_port,
        protocol="https",
        ca_cert=pki.path("ca.crt"),
        cert_cert=pki.path("named.crt"),
        cert_key=pki.path("named.key"),
        timeout=WAIT_TIMEOUT_S,
        api_path="/v3/",
    )
    client.session.trust_env = False  # otherwise REQUESTS_CA_BUNDLE overrides the test CA
    return client


def test_put_get_delete(client):
    assert client.put("/service/a", "1")
    assert client.get("/service/a") == [b"1"]
    assert client.create("/service/a", "2") is False
    assert client.replace("/service/a", "1", "3") is True
    client.put("/service/b", "4")
    assert [value for value, _ in client.get_prefix("/service/")] == [b"3", b"4"]
    assert client.delete("/service/a") is True
    assert client.delete("/service/a") is False
    assert client.get("/service/a") == []


def test_other_keys_are_denied(client):
    with pytest.raises(etcd3gw.exceptions.Etcd3Exception) as rejection:
        client.get("other")
    assert "permission denied" in rejection.value.detail_text


def test_lease(client):
    lease = client.lease(ttl=3)
    client.put("/service/l", "1", lease=lease)
    assert lease.keys() == [b"/service/l"]
    until = time.monotonic() + 6
    while time.monotonic() < until:  # twice the lease's TTL
        assert lease.refresh() == 3
        time.sleep(0.5)
    assert client.get("/service/l") == [b"1"]
    wait_for(lambda: client.get("/service/l") == [], "the lease to end")


def test_lock(client):
    with client.lock("/service/lock", ttl=30) as held:
        assert held.is_acquired()
        assert not client.lock("/service/lock", ttl=30).acquire()
    other = client.lock("/service/lock", ttl=30)
    assert other.acquire() and other.release()


def test_watch(client):
    events, cancel = client.watch_prefix("/service/w/")
    for size in (1, 3000, 100000):  # this client needs each message in a chunk of its own
        client.put("/service/w/a", "x" * size)
        assert next(events)["kv"]["value"] == b"x" * size
    client.delete("/service/w/a")
    assert next(events)["type"] == "DELETE"
    cancel()
