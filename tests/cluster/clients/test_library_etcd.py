# SPDX-License-Identifier: Apache-2.0
"""Tests libstrongroom against other servers: a real etcd, and servers that send malformed responses."""

import concurrent.futures
import random
import subprocess

import grpc
import pytest

from harness.cluster import Pki, free_port, wait_for
from harness.etcd import Etcd
from harness.library.client import PREFIX, REPEATABLE, TRY, Client, identity
from harness.library.relay import Relay
from harness.runner.soak import SOAK, soak_only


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
    client.acquire("mutex", ttl=60)
    for value in "abc":
        client.journal_append("j", value, fence=True)
    client.release()
    assert client.values(3) == list("abc")
    for limit in (0, 2):
        client.range("j/", flags=PREFIX, limit=limit)
        assert client.values(3) == list("abc")
        client.next(expect="END")


def test_etcd_with_and_without_tls_and_users(tmp_path):
    pki = Pki(tmp_path / "pki")
    pki.node("e1")
    pki.client("app")
    secure = f"https://127.0.0.1:{free_port()}"
    with Etcd(
        tmp_path / "data",
        "--cert-file",
        pki.path("e1.crt"),
        "--key-file",
        pki.path("e1.key"),
        "--trusted-ca-file",
        pki.path("ca.crt"),
        "--bcrypt-cost",
        "4",
        also_at=secure,
    ) as etcd:
        configs = [{"endpoints": url(etcd.port)}, {"endpoints": secure, **identity(pki)}]
        for config in configs:
            with Client(**config) as client:
                use_everything(client)
        etcd.etcdctl("user", "add", "root:secret")
        etcd.etcdctl("auth", "enable")
        for config in configs:
            with Client(**config, user="root", password="secret") as client:
                use_everything(client)
                for call in (client.put, client.watch):
                    for action in ("disable", "enable"):  # this invalidates all tokens
                        etcd.etcdctl("--user", "root:secret", "auth", action)
                    call("k")


@pytest.mark.parametrize("flags, code, version", [(0, "OUTCOME_UNKNOWN", 1), (REPEATABLE, "OK", 2)])
def test_a_write_to_etcd_is_retried_only_if_it_is_repeatable(etcd, flags, code, version):
    def drop_response(data):
        if etcd.etcdctl("get", code):
            relay.spoil = None
            raise ConnectionResetError
        return data

    with Relay(etcd.port, "http") as relay, Client(**relay.config, silence_ms=30_000) as client:
        client.status()
        relay.spoil = drop_response
        assert not any(client.put(code, flags=flags, expect=code).request_id)
        assert client.get(code).records[0].version == version


def test_etcd_does_not_disconnect_the_client_for_too_many_pings(etcd):
    """etcd closes a connection after the third ping that comes within five seconds of the previous one."""
    with Relay(etcd.port, "http") as relay, Client(**relay.config) as client:
        responses = []
        relay.spoil = lambda data: responses.append(data) or data
        client.watch("quiet")
        client.next(timeout_ms=25_000 if SOAK else 2000, expect="TIMEOUT")
        assert b"too_many_pings" not in b"".join(responses)


@soak_only
def test_etcd_renews_a_lease(etcd):
    with Client(endpoints=url(etcd.port)) as client:
        lease = client.lease_grant(ttl=3).lease
        client.lease_wait(id=lease, timeout_ms=5000, expect="TIMEOUT")
        client.put("leased", lease=lease)


def test_our_locks_and_those_of_etcdctl_exclude_each_other(etcd, tmp_path):
    output_path = tmp_path / "output"
    with Client(endpoints=url(etcd.port)) as client, output_path.open("w") as output:
        client.acquire("door", ttl=60)
        with subprocess.Popen(["etcdctl", "--endpoints", url(etcd.port), "lock", "door"], stdout=output) as other:
            try:
                wait_for(lambda: len(client.get("door/", flags=PREFIX).records) == 2, "etcdctl to create its lock key")
                client.put("inside", fence=True)
                assert not output_path.read_text()
                client.release()
                wait_for(output_path.read_text, "etcdctl to hold the lock")
                client.acquire("door", ttl=60, flags=TRY, expect="UNAVAILABLE")
            finally:
                other.terminate()
            client.acquire("door", ttl=60)


# ---- Malformed responses ----


@pytest.mark.parametrize(
    "garbage",
    [b"", b"HTTP/1.1 400 Bad Request\r\n\r\n", b"\0\0\0\4\0\0\0\0\0" + b"\xff" * 100],
    ids=["silence", "http1", "frames"],
)
def test_a_server_that_speaks_no_http2(etcd, garbage):
    with Relay(None, "http") as relay, Client(**relay.config) as client:
        relay.spoil = lambda _: garbage
        relay.lead_to(etcd.port)
        client.put("k", timeout_ms=300, expect="TIMEOUT")
        relay.spoil = None
        relay.lead_to(etcd.port)
        client.put("k", flags=REPEATABLE)


class CorruptingProxy(grpc.GenericRpcHandler):
    """Forwards calls to etcd, and passes each response through `spoil`."""

    def __init__(self, etcd):
        self.channel = etcd.channel
        self.spoil = lambda method, response: [response]

    def service(self, details):
        def handle(requests, context):
            responses = self.channel.stream_stream(details.method)(requests)
            context.add_callback(responses.cancel)
            try:
                for response in responses:
                    yield from self.spoil(details.method, response)
            except grpc.RpcError as error:
                context.set_trailing_metadata(error.trailing_metadata() or ())
                context.abort(error.code(), error.details())

        return grpc.stream_stream_rpc_method_handler(handle)


@pytest.fixture
def proxy(etcd):
    made = CorruptingProxy(etcd)
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(32), [made])
    made.config = {"endpoints": url(server.add_insecure_port("127.0.0.1:0")), "only_endpoints": True}
    server.start()
    yield made
    server.stop(0).wait()


@pytest.mark.parametrize("garbage", [[b"\xff" * 20], []], ids=["no protobuf", "no message"])
def test_a_write_with_a_malformed_response_is_not_reported_as_failed(proxy, garbage):
    proxy.spoil = lambda method, response: garbage if ".KV/" in method else [response]
    with Client(**proxy.config) as client:
        client.get("k", expect="PROTOCOL")
        assert client.put("k", expect=None).code in ("OUTCOME_UNKNOWN", "RESPONSE_LOST")


def test_a_login_that_is_rejected_without_a_message_is_not_repeated(proxy):
    """Each repeat would count as a wrong password, and so lock the user out."""
    logins = []

    def reject(_, context):
        logins.append(context)
        context.abort(grpc.StatusCode.UNAUTHENTICATED, "\0")  # gRPC would omit an empty message

    forward = proxy.service
    proxy.service = lambda details: (
        grpc.unary_unary_rpc_method_handler(reject) if details.method.endswith("/Authenticate") else forward(details)
    )
    with Client(**proxy.config, user="u", password="p", timeout_ms=10000) as client:
        for _ in range(2):
            assert "gRPC status 16" in client.get("k", expect="UNAUTHENTICATED").message
    assert len(logins) == 1


def test_corrupt_responses_cause_no_crash_or_hang(proxy):
    chooser = random.Random(1)

    def spoil(_, response):
        at = chooser.randrange(len(response))
        header = response[: 2 + response[1]]
        return chooser.choice(
            [[response]] * 8
            + [
                [b""],
                [header],
                [header + b"\x10\1"],
                [response[len(header) :]],
                [response, response],
                [response * 2],
                [response[:at]],
                [response[:at] + chooser.randbytes(1) + response[at + 1 :]],
            ]
        )

    proxy.spoil = spoil
    codes = set()
    for number in range(100 if SOAK else 4):
        with Client(**proxy.config, timeout_ms=100) as client:
            for call in (
                "status",
                "members",
                "watch",
                "counter_add",
                "next",
                "get",
                "journal_append",
                "range",
                "next",
                "delete",
                "lease_grant",
            ):
                codes.add(getattr(client, call)(f"mangle{number}", ttl=2, expect=None).code)
            client.acquire(f"lock{number}", ttl=2, expect=None)
    assert codes - {"OK"}
