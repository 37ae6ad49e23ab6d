# SPDX-License-Identifier: Apache-2.0
"""libstrongroom and other servers: a real etcd, and some that answer garbage."""

import concurrent.futures
import os
import random
import subprocess

import grpc
import pytest

from harness.cluster import Pki, free_port, wait_for
from harness.etcd import Etcd
from harness.library.client import PREFIX, REPEATABLE, SOAK, TRY, Client, identity, soak_only
from harness.library.relay import Relay


@pytest.fixture(scope="module")
def etcd(tmp_path_factory):
    with Etcd(tmp_path_factory.mktemp("etcd") / "data") as server:
        yield server


def url(port):
    return f"http://127.0.0.1:{port}"


def use_everything(client):
    assert not client.status().exactly_once
    client.delete("j", flags=PREFIX)
    client.watch("j/", flags=PREFIX)
    client.cache_open("j/")
    client.acquire("mutex", ttl=60)
    for value in "abc":
        last = client.journal_append("j", value, fence=True)
    client.release()
    assert client.values(3) == list("abc")
    assert client.cache_get(f"j/{3:020}", revision=last.revision).records[0].value == "c"
    for limit in (0, 2):
        client.range("j/", flags=PREFIX, limit=limit)
        assert client.values(3) == list("abc")
        client.next(expect="END")


def test_etcd_with_and_without_tls_and_users(tmp_path):
    pki = Pki(tmp_path / "pki")
    pki.node("e1")
    pki.client("app")
    secure = f"https://127.0.0.1:{free_port()}"
    with Etcd(tmp_path / "data", "--cert-file", pki.path("e1.crt"), "--key-file", pki.path("e1.key"),
              "--trusted-ca-file", pki.path("ca.crt"), "--bcrypt-cost", "4", also_at=secure) as etcd:
        ways = [{"endpoints": url(etcd.port)}, {"endpoints": secure, **identity(pki)}]
        for way in ways:
            with Client(**way) as client:
                use_everything(client)
        etcd.etcdctl("user", "add", "root:secret")
        etcd.etcdctl("auth", "enable")
        for way in ways:
            with Client(**way, user="root", password="secret") as client:
                use_everything(client)
                for call in (client.put, client.watch):
                    for turn in ("disable", "enable"):  # which ends all tokens
                        etcd.etcdctl("--user", "root:secret", "auth", turn)
                    call("k")


@pytest.mark.parametrize("flags, code, version", [(0, "OUTCOME_UNKNOWN", 1), (REPEATABLE, "OK", 2)])
def test_etcd_gets_a_write_again_only_if_that_is_harmless(etcd, flags, code, version):
    def lose_the_answer(data):
        if etcd.etcdctl("get", code):
            relay.spoil = None
            raise ConnectionResetError
        return data

    with Relay(etcd.port, "http") as relay, Client(**relay.config, silence_ms=30_000) as client:
        client.status()
        relay.spoil = lose_the_answer
        assert not any(client.put(code, flags=flags, expect=code).request_id)
        assert client.get(code).records[0].version == version


def test_etcd_does_not_throw_us_out_for_pings(etcd):
    """It would after the third that comes within five seconds of another."""
    with Relay(etcd.port, "http") as relay, Client(**relay.config) as client:
        answers = []
        relay.spoil = lambda data: answers.append(data) or data
        client.watch("quiet")
        client.next(timeout_ms=25_000 if SOAK else 2000, expect="TIMEOUT")
        assert b"too_many_pings" not in b"".join(answers)


@soak_only
def test_etcd_renews_a_lease(etcd):
    with Client(endpoints=url(etcd.port)) as client:
        lease = client.lease_grant(ttl=3).lease
        client.lease_wait(id=lease, timeout_ms=5000, expect="TIMEOUT")
        client.put("leased", lease=lease)


def test_our_locks_and_those_of_etcdctl_exclude_each_other(etcd, tmp_path):
    said = tmp_path / "said"
    with Client(endpoints=url(etcd.port)) as client, said.open("w") as output:
        client.acquire("door", ttl=60)
        with subprocess.Popen(["etcdctl", "--endpoints", url(etcd.port), "lock", "door"],
                              stdout=output, env={**os.environ, "ETCDCTL_API": "3"}) as other:
            try:
                wait_for(lambda: len(client.get("door/", flags=PREFIX).records) == 2, "its key")
                client.put("inside", fence=True)
                assert not said.read_text()
                client.release()
                wait_for(said.read_text, "etcdctl to hold the lock")
                client.acquire("door", ttl=60, flags=TRY, expect="UNAVAILABLE")
            finally:
                other.terminate()
            client.acquire("door", ttl=60)


# ---- Garbage ----

@pytest.mark.parametrize("garbage", [
    b"", b"HTTP/1.1 400 Bad Request\r\n\r\n", b"\0\0\0\4\0\0\0\0\0" + b"\xff" * 100],
    ids=["silence", "http1", "frames"])
def test_a_server_that_speaks_no_http2(etcd, garbage):
    with Relay(None, "http") as relay, Client(**relay.config) as client:
        relay.spoil = lambda _: garbage
        relay.lead_to(etcd.port)
        client.put("k", timeout_ms=300, expect="TIMEOUT")
        relay.spoil = None
        relay.lead_to(etcd.port)
        client.put("k", flags=REPEATABLE)


class Liar(grpc.GenericRpcHandler):
    """Gives the answers of an etcd, after `spoil` has had them."""

    def __init__(self, etcd):
        self.channel = etcd.channel
        self.spoil = lambda method, answer: [answer]

    def service(self, details):
        def handle(requests, context):
            answers = self.channel.stream_stream(details.method)(requests)
            context.add_callback(answers.cancel)
            try:
                for answer in answers:
                    yield from self.spoil(details.method, answer)
            except grpc.RpcError as error:
                context.abort(error.code(), error.details())
        return grpc.stream_stream_rpc_method_handler(handle)


@pytest.fixture
def liar(etcd):
    made = Liar(etcd)
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(32), [made])
    made.config = {"endpoints": url(server.add_insecure_port("127.0.0.1:0")), "only_endpoints": True}
    server.start()
    yield made
    server.stop(0).wait()


@pytest.mark.parametrize("garbage", [[b"\xff" * 20], []], ids=["no protobuf", "no message"])
def test_a_write_with_a_senseless_answer_is_not_said_to_have_failed(liar, garbage):
    liar.spoil = lambda method, answer: garbage if ".KV/" in method else [answer]
    with Client(**liar.config) as client:
        client.get("k", expect="PROTOCOL")
        assert client.put("k", expect=None).code in ("OUTCOME_UNKNOWN", "RESPONSE_LOST")


def test_spoilt_answers_neither_crash_nor_hang(liar):
    chooser = random.Random(1)

    def spoil(_, answer):
        at = chooser.randrange(len(answer))
        header = answer[:2 + answer[1]]
        return chooser.choice([[answer]] * 8 + [
            [b""], [header], [header + b"\x10\1"], [answer[len(header):]], [answer, answer],
            [answer * 2], [answer[:at]], [answer[:at] + chooser.randbytes(1) + answer[at + 1:]]])

    liar.spoil = spoil
    codes = set()
    for number in range(100 if SOAK else 4):
        with Client(**liar.config, timeout_ms=100) as client:
            for call in ("status", "members", "watch", "cache_open", "counter_add", "next", "get",
                         "journal_append", "cache_get", "range", "next", "delete", "lease_grant"):
                codes.add(getattr(client, call)(f"spoilt{number}", ttl=2, expect=None).code)
            client.acquire(f"lock{number}", ttl=2, expect=None)
    assert codes - {"OK"}
