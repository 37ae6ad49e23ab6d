# SPDX-License-Identifier: Apache-2.0
"""Tests Debian's python3-etcd3 with token authentication. tests/cluster tests it without."""

import queue

import etcd3
import grpc
import pytest

from harness.cluster import WAIT_TIMEOUT_S


@pytest.fixture(params=range(3))
def client(guarded, request):
    pki = guarded.pki
    with etcd3.client(
        "localhost",
        guarded.nodes[request.param].client_port,
        ca_cert=pki.path("ca.crt"),
        cert_cert=pki.path("app.crt"),
        cert_key=pki.path("app.key"),
        user="service",
        password="only-for-tests",
        timeout=WAIT_TIMEOUT_S,
    ) as client:
        yield client


# The thread of this client's watches ends with an exception when its channel is closed.
@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
def test_a_leased_key_is_watched(client):
    responses = queue.Queue()
    watch = client.add_watch_callback("/service/a", responses.put)
    lease = client.lease(600)
    client.put("/service/a", "1", lease=lease)
    assert responses.get(timeout=WAIT_TIMEOUT_S).events[0].value == b"1"
    assert lease.refresh()[0].TTL == 600 and lease.keys == [b"/service/a"]
    lease.revoke()
    assert isinstance(responses.get(timeout=WAIT_TIMEOUT_S).events[0], etcd3.events.DeleteEvent)
    client.cancel_watch(watch)


def test_a_lock_and_other_keys(client):
    with client.lock("python", ttl=600) as held:
        assert held.is_acquired()
    assert not held.is_acquired()
    with pytest.raises(grpc.RpcError, match="permission denied"):
        client.get("other")
