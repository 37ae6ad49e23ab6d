# SPDX-License-Identifier: Apache-2.0
"""Tests the requests that libstrongroom sends for Python and the command: after a cancellation, on its own, and for
large or unreadable records."""

import asyncio
import contextlib
import datetime
import itertools
import json
import threading

import grpc
import pytest

from harness.admin import metric
from harness.audit import cluster as audited
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.library.interceptor import Interceptor

STATED = ("--on-behalf-of", "ann", "--purpose", "care")
CANCEL = "strongroom-request-cancel"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with contextlib.closing(Cluster(tmp_path_factory.mktemp("requests"), 1)) as made:
        made.top_level["memory_limit_bytes"] = 256 << 20
        audited.start_requiring_attribution(made, "care")
        made.strongroom(*"index create n --keys care/*/i --field $.n --allow-empty".split(), client="root")
        yield made


@pytest.fixture
def proxy(cluster):
    with Interceptor(cluster.nodes[0]) as made:
        yield made


@pytest.fixture
def root(cluster, strongroom):
    path = cluster.pki.path
    with strongroom.Client(
        cluster.endpoints(),
        ca=path("ca.crt"),
        certificate=path("root.crt"),
        private_key=path("root.key"),
        timeout=WAIT_TIMEOUT_S,
    ) as client:
        yield client


def test_a_task_that_was_canceled_need_not_be_awaited(strongroom, proxy):
    ended = threading.Event()

    async def main():
        async with strongroom.AsyncClient(proxy.endpoint, only_endpoints=True, timeout=WAIT_TIMEOUT_S) as client:
            put = asyncio.ensure_future(client.put("care/unawaited/k", "canceled"))
            await asyncio.to_thread(wait_for, lambda: sent(b"canceled"), "the first attempt")
            put.cancel()
            later = client.put("care/unawaited/k", "too early", timeout=0.3)
            future = later.send(None)
            client._link().dispatch()  # as if the event loop had found the descriptor readable before the cancellation
            await asyncio.wait([future, put])
            with pytest.raises(strongroom.errors.Timeout):
                later.send(None)
            assert not sent(b"too early")

    def sent(value):
        return any(value in request.message for request in proxy.requests)

    proxy.on_request = lambda request: b"canceled" in request.message and ended.wait(WAIT_TIMEOUT_S)
    try:
        with strongroom.on_behalf_of("ann", purpose="care"):
            asyncio.run(main())
    finally:
        ended.set()


def test_a_write_is_canceled_just_after_its_own_timeout(strongroom, proxy):
    def lose_response(request, _, context):
        if "strongroom-request-id" in request.metadata and CANCEL not in request.metadata:
            context.abort(grpc.StatusCode.UNAVAILABLE, "lost")

    async def main():
        async with strongroom.AsyncClient(proxy.endpoint, only_endpoints=True, timeout=WAIT_TIMEOUT_S) as client:
            while not writes:  # the timeout may expire before the write is sent
                put = client.put("care/tie/k", "v", timeout=0.5)
                await asyncio.wait([put.send(None)])  # the call has its result, and the coroutine has not seen it
                with pytest.raises(asyncio.CancelledError):
                    put.throw(asyncio.CancelledError())
            await asyncio.to_thread(
                wait_for, lambda: any(CANCEL in request.metadata for request in proxy.requests), "the cancellation"
            )

    proxy.on_response = lose_response
    with strongroom.on_behalf_of("ann", purpose="care"), strongroom.interrupted_writes() as writes:
        asyncio.run(main())


def use_records(strongroom, client):
    now = datetime.datetime.now(datetime.UTC) + datetime.timedelta(1)
    with client.watch("care/1/k") as events:
        client.put("care/1/k", "v")
        assert next(events).record == client.get("care/1/k", at=now)
    for part in "ab":
        client.transaction([], [strongroom.txn.put(f"care/1/many/{part}{i}", "") for i in range(100)])
    assert len(list(client.list("care/1/many/"))) == client.count("care/1/many/") == 200
    assert len(list(client.history("care/1/many/", prefix=True))) == 200
    assert client.counter_add("care/1/n") == client.journal_append("care/1/j", "") == client.delete("care/1/k") == 1
    client.put("care/1/i", '{"n": 1}')
    assert list(client.find("n", "1"))
    with client.create_blob("care/1/b") as writer:
        writer.write(bytes(3 << 19))
    with client.open_blob("care/1/b") as reader:
        assert len(reader.read()) == 3 << 19 and client.delete("care/1/b")
    assert client.erase("care/1/", "requested").state == client.erasure("care/1/").state
    client.cancel_erasure("care/1/", "a mistake")


def use_leases(strongroom, client, proxy):
    with client.lease(2):
        wait_for(
            lambda: any(request.path.endswith("KeepAlive") for request in proxy.requests) or not client.grant(2),
            "a renewal",
        )
    client.put("care/2/k", "", lease=(lease := client.grant(600)))
    client.renew(lease)
    client.revoke(lease)
    with (
        pytest.raises(ZeroDivisionError),
        client.lock("care/2/lock", ttl=600),
        client.create_blob("care/2/b") as writer,
    ):
        assert client.leader("care/2/lock")
        for options in ({"wait": False}, {"timeout": 0.3}):
            with (
                pytest.raises((strongroom.errors.Unavailable, TimeoutError)),
                client.lock("care/2/lock", ttl=600, **options),
            ):
                pass
        writer.write(bytes(1 << 20))
        raise ZeroDivisionError


def test_every_request_names_the_end_user_who_caused_it(strongroom, proxy, root):
    def lose_first_response(request, _, context):
        if request.path not in retried and "purpose" in request.metadata:
            retried.add(request.path)
            context.abort(grpc.StatusCode.UNAVAILABLE, "lost")

    retried, proxy.on_response = set(), lose_first_response
    with strongroom.Client(proxy.endpoint, only_endpoints=True, timeout=WAIT_TIMEOUT_S) as client:
        with strongroom.on_behalf_of("ann", purpose="care"):
            use_records(strongroom, client)
            use_leases(strongroom, client, proxy)
            records, changes, lock = (
                client.list("care/1/"),
                client.history("care/1/n"),
                client.lock("care/2/l", ttl=600),
            )
        with strongroom.on_behalf_of("bo", purpose="care"), lock:
            assert list(records) and list(changes)
        wait_for(lambda: root.count("care/2/") == 0 or others(proxy), "the cleanup")
    assert not others(proxy)


def others(proxy):
    """Returns the methods, except for probes, that were not called for ann."""
    return {
        request.path
        for request in proxy.requests
        if request.metadata.get("on-behalf-of") != "ann" and not request.path.endswith(("Status", "MemberList"))
    }


def test_records_that_exceed_the_memory_for_a_response(cluster, root, tmp_path):
    keys = [b"care/large/%02d" % i for i in range(50)]
    for key in keys:
        root.put(key, b"v" * 1_450_000)
    assert [record.key for record in root.list("care/large/")] == keys
    assert [record.key for record in root.list("care/large/", limit=49, descending=True)] == keys[:0:-1]
    assert cluster.strongroom("list", "care/large/", "--limit", "49", *STATED).stdout.count("\n") == 49
    for words in (["care/large/"], ["--subject", "care/large/", "--no-audit"]):
        assert "exported 50 " in cluster.strongroom("export", *words, "--file", tmp_path / "out", *STATED).stdout
        (tmp_path / "out").unlink()


def test_a_paused_list_or_watch_holds_no_memory_of_the_node(cluster, root):
    keys = [b"care/paused/%02d" % i for i in range(32)]
    first = min(root.put(key, b"v" * 500_000) for key in keys)
    with root.watch("care/paused/", prefix=True, revision=first) as events:
        readers = root.list("care/paused/"), (event.record for event in itertools.islice(events, len(keys)))
        for reader in readers:
            assert [next(reader).key for _ in range(4)] == keys[:4]
        wait_for(lambda: metric(cluster.nodes[0], "watch_streams") == 0, "the end of the watch's call")
        wait_for(lambda: metric(cluster.nodes[0], "client_response_bytes") == 0, "the end of the list's call")
        for reader in readers:
            assert [record.key for record in reader] == keys[4:]


@pytest.mark.parametrize("bad", [0, 190])
def test_an_export_continues_after_an_unreadable_record(cluster, strongroom, proxy, root, tmp_path, bad):
    subject = f"care/export-{bad}/"
    keys = [f"{subject}k{i:03}" for i in range(200)]
    for part in (keys[:100], keys[100:]):
        root.transaction([], [strongroom.txn.put(key, "corrupt" if key == keys[bad] else "intact") for key in part])
    with root.create_blob(f"{subject}a-blob") as letter:
        letter.write(b"corrupt")
    proxy.on_response = lambda _, message, context: (
        b"corrupt" in message and context.abort(grpc.StatusCode.DATA_LOSS, "bad")
    )
    done = cluster.strongroom(
        "export", subject, "--file", tmp_path / "out", "--endpoints", proxy.tls_endpoint, *STATED, check=False
    )
    assert done.returncode == 1 and f"cannot read {keys[bad]}" in done.stderr, done.stderr
    lines = list(map(json.loads, (tmp_path / "out").read_text().splitlines()))
    assert [line["key"] for line in lines if line.get("value") == "intact"] == keys[:bad] + keys[bad + 1 :]
    assert [line["key"] for line in lines if line.get("type") == "unreadable"] == [f"{subject}a-blob", keys[bad]]


def test_the_export_of_a_subject_fails_if_its_summary_counts_unreadable_versions(cluster, proxy):
    """tests/unit/storage/state/blob/test_blobs.c covers how a node finds them."""
    forward = proxy.forward

    def count_one(request):
        if request.path.endswith("Subject/Export"):
            proxy.addresses = b'"unreadable":0', b'"unreadable":1'  # the proxy replaces these bytes in responses
        return forward(request)

    proxy.forward = count_one
    done = cluster.strongroom(
        "export", "--subject", "care/none/", "--no-audit", "--endpoints", proxy.tls_endpoint, *STATED, check=False
    )
    assert done.returncode == 1 and "1 could not be read" in done.stderr, done.stderr
