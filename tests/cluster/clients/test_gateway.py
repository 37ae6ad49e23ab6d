# SPDX-License-Identifier: Apache-2.0
"""Tests etcd's JSON gateway over HTTP/1.1 and HTTP/2, with curl and Python."""

import base64
import hashlib
import http.client
import json
import re
import socket
import subprocess
import time
from unittest.mock import ANY

import pytest

from harness.auth.methods import SERVED
from harness.cluster import WAIT_TIMEOUT_S, wait_for


def b64(data):
    return base64.b64encode(data if isinstance(data, bytes) else data.encode()).decode()


@pytest.fixture
def connection(shared):
    connection = connect(shared)
    yield connection
    connection.close()


def connect(cluster, alpn=("http/1.1",), node=0):
    return http.client.HTTPSConnection(
        "127.0.0.1", cluster.nodes[node].client_port, timeout=WAIT_TIMEOUT_S, context=cluster.tls_context(alpn=alpn)
    )


def post(connection, path, body=None, headers=None):
    """Returns the HTTP status and the JSON body of the response."""
    connection.request("POST", path, json.dumps(body or {}), headers or {})
    response = connection.getresponse()
    text = response.read()
    assert response.getheader("content-type") == "application/json", text
    assert response.getheader("content-length") == str(len(text))
    return response.status, json.loads(text)


def test_put_get_delete(connection):
    status, response = post(connection, "/v3/kv/put", {"key": b64("gw/a"), "value": b64("1")})
    assert status == 200 and sorted(response) == ["header"]
    assert int(response["header"]["revision"]) > 1 and int(response["header"]["raft_term"]) > 0
    _, response = post(connection, "/v3beta/kv/range", {"key": b64("gw/a")})
    assert response["count"] == "1"
    kv = response["kvs"][0]
    assert (kv["key"], kv["value"], kv["version"]) == (b64("gw/a"), b64("1"), "1")
    assert "lease" not in kv and "more" not in response
    _, response = post(connection, "/v3/kv/deleterange", {"key": b64("gw/a"), "prevKv": True})
    assert response["deleted"] == "1" and response["prev_kvs"] == [kv]
    _, response = post(connection, "/v3/kv/range", {"key": b64("gw/a")})
    assert sorted(response) == ["header"]


def test_every_method_of_strongroom_has_a_path(connection):
    for method in (path.removeprefix("/strongroom.v1.") for path in SERVED if path.startswith("/strongroom.v1.")):
        path = "/v3/strongroom/" + re.sub("(?<=[a-z])(?=[A-Z])", "-", method).lower()
        assert post(connection, path, [1])[0] == 400, path  # known, but not run
    for path in (
        "audit/status",
        "erasure/status",
        "erasure/list-closed",
        "erasure/list-due",
        "policy/list-holds",
        "backup/status",
        "encryption/list",
        "cluster/member-status",
    ):
        assert post(connection, "/v3/strongroom/" + path)[0] == 200, path
    revision = post(connection, "/v3/kv/put", {"key": b64("gw/h"), "value": b64("1")})[1]["header"]["revision"]
    [version] = post(connection, "/v3/strongroom/history/list", {"key": b64("gw/h")})[1]["versions"]
    bounded = {"key": b64("gw/h"), "oldest_first": True, "min_time_ms": version["time_ms"]}
    assert post(connection, "/v3/strongroom/history/list", bounded)[1]["versions"] == [version]
    assert "versions" not in post(connection, "/v3/strongroom/history/list", {**bounded, "max_revision": 1})[1]
    assert (
        post(connection, "/v3/strongroom/history/revision-at", {"time_ms": version["time_ms"]})[1]["revision"]
        == revision
    )
    status, error = post(connection, "/v3/strongroom/history/revision-at", {"time": version["time_ms"]})[:2]
    assert status == 400 and 'unknown field "time"' in error["message"]
    assert post(connection, "/v3/kv/range", {"key": b64("gw/h")}, {"On-Behalf-Of": "x" * 256})[0] == 400


def test_transaction(connection):
    key = b64("gw/t")
    create = {
        "compare": [{"result": "EQUAL", "target": "CREATE", "key": key, "create_revision": 0}],
        "success": [{"request_put": {"key": key, "value": b64("1")}}],
        "failure": [{"request_txn": {"success": [{"requestRange": {"key": key}}]}}],
    }
    _, response = post(connection, "/v3/kv/txn", create)
    assert response["succeeded"] is True
    revision = response["header"]["revision"]
    assert response["responses"] == [{"response_put": {"header": {"revision": revision}}}]
    _, response = post(connection, "/v3/kv/txn", create)
    assert "succeeded" not in response
    nested = response["responses"][0]["response_txn"]
    assert nested["header"] == {} and nested["succeeded"] is True
    assert nested["responses"][0]["response_range"]["count"] == "1"


# A parser that reads numbers as doubles would round values such as 2^53 + 1.
@pytest.mark.parametrize("revision", [9007199254740993, "9007199254740993", 9223372036854775807])
def test_numbers_keep_their_value(connection, revision):
    status, response = post(connection, "/v3/kv/range", {"key": b64("a"), "revision": revision})
    assert status == 400 and response["message"] == ("etcdserver: mvcc: required revision is a future revision")


@pytest.mark.parametrize(
    "path, body, status, code, message",
    [
        ("kv/put", {}, 400, 3, "etcdserver: key is not provided"),
        ("kv/put", {"key": "?"}, 400, 3, "key: not base64"),
        ("kv/range", {"key": "YQ==", "limit": 1.5}, 400, 3, "limit: not an integer in the field's range"),
        ("kv/range", {"key": "YQ==", "sort_order": "UP"}, 400, 3, "sort_order: unknown enum name"),
        ("kv/put", {"key": "YQ==", "value": "A" * 2200000}, 400, 3, "etcdserver: request is too large"),
        (
            "kv/put",
            {"key": "YQ==", "value": "A" * 2800000},
            429,
            8,
            "grpc: received message larger than max (2100008 vs. 2097152)",
        ),
        (
            "kv/put",
            {"key": "YQ==", "value": "A" * 4000000},
            429,
            8,
            "grpc: received message larger than max (4000028 vs. 2861736)",
        ),
        ("cluster/member/remove", {"ID": 18446744073709551615}, 404, 5, "etcdserver: member not found"),
    ],
)
def test_errors(connection, path, body, status, code, message):
    assert post(connection, f"/v3/{path}", body) == (
        status,
        {"error": message, "code": code, "message": message, "details": ANY},
    )
    assert post(connection, "/v3/kv/range", {"key": b64("gw/none")})[0] == 200


def test_metadata(connection):
    status, response = post(connection, "/v3/kv/range", {"key": "YQ=="}, {"Grpc-Timeout": "0m"})
    assert (status, response["code"], response["error"]) == (504, 4, "context deadline exceeded")
    headers = {"Grpc-Metadata-Hasleader": "true", "Authorization": "a.1", "Grpc-Timeout": "20S"}
    assert post(connection, "/v3/kv/range", {"key": "YQ=="}, headers)[0] == 200


def get(connection, path, method="GET", body=None):
    connection.request(method, path, body)
    response = connection.getresponse()
    return response.status, response.getheader("content-type"), response.read().decode()


def test_pages(connection):
    version = {"etcdserver": "3.7.0", "etcdcluster": "3.7.0", "storage": "3.7.0"}
    for _ in range(2):  # Patroni sends a body, which must not be parsed as the next request
        status, kind, text = get(connection, "/version", body="{}")
        assert (status, kind, json.loads(text)) == (200, "application/json", version)
    assert get(connection, "/health?serializable=true&exclude=NOSPACE") == (
        200,
        "text/plain; charset=utf-8",
        '{"health":"true","reason":""}',
    )
    assert get(connection, "/livez")[2] == "ok\n"
    assert get(connection, "/readyz/linearizable_read")[0] == 200
    assert get(connection, "/livez?verbose")[2] == "[+]serializable_read ok\nok\n"
    assert get(connection, "/readyz/data_corruption?verbose")[2] == "[+]data_corruption ok\nok\n"
    assert get(connection, "/readyz?verbose&exclude=data_corruption&exclude=serializable_read")[2] == (
        "[+]linearizable_read ok\n[+]non_learner ok\nok\n"
    )
    status, _, text = get(connection, "/metrics")
    assert status == 200 and "\netcd_server_has_leader 1\n" in text
    assert "\nstrongroom_has_leader 1\n" in text
    for name in [line.split()[2] for line in text.splitlines() if line.startswith("# TYPE")]:
        assert text.count(f"# TYPE {name} ") == 1


def test_a_learner_is_not_ready(one_node):
    one_node.start()
    learner = one_node.new_node("n2", "b")
    one_node.etcdctl(
        "member", "add", "n2", "--learner", f"--peer-urls=https://{learner.peer_address}", nodes=one_node.nodes[:1]
    )
    learner.start()

    def fetch(path):
        try:
            return get(connect(one_node, node=1), path)[::2]
        except OSError:
            return None

    not_ready = (503, "[-]non_learner failed: not supported for learner\n")
    wait_for(
        lambda: (
            fetch("/readyz") == fetch("/readyz/non_learner") == not_ready
            and fetch("/readyz?exclude=non_learner") == (200, "ok\n")
        ),
        "the learner's pages",
    )


def test_unknown_paths_and_methods(connection):
    plain = "text/plain; charset=utf-8"
    assert get(connection, "/v3/kv/nothing", "POST") == (404, plain, "Not Found\n")
    assert get(connection, "/v3/kv/range/", "POST") == (404, plain, "Not Found\n")
    assert get(connection, "/v3/kv/range") == (405, plain, "Method Not Allowed\n")
    assert get(connection, "/v3alpha/kv/range", "POST") == (404, plain, "404 page not found\n")
    assert get(connection, "/v2/keys/") == (404, plain, "404 page not found\n")
    assert get(connection, "/version", "POST") == (405, plain, "Method Not Allowed\n")
    assert get(connection, "/version", "HEAD") == (200, "application/json", "")
    assert get(connection, "/v3/kv/range", "OPTIONS") == (405, plain, "Method Not Allowed\n")


@pytest.mark.parametrize("content_type", ["text/plain", "application/grpc"])
def test_a_web_page_cannot_write(shared, connection, content_type):
    """A browser sends text/plain to another site without a preflight request, and with its client certificate."""
    connection.request(
        "POST",
        "/v3/kv/put",
        '{"key": "d2Vi", "value": "d2Vi"}',
        {"Origin": "https://site.example", "Content-Type": content_type},
    )
    response = connection.getresponse()
    assert (response.status, response.read()) == (403, b"requests from web pages are not allowed\n")
    assert response.getheader("access-control-allow-origin") is None and shared.get("web") == ""


def curl(cluster, *arguments, **options):
    pki = cluster.pki
    return subprocess.run(
        [
            "curl",
            "-sS",
            "--cacert",
            pki.path("ca.crt"),
            "--cert",
            pki.path("app.crt"),
            "--key",
            pki.path("app.key"),
            *arguments,
        ],
        capture_output=True,
        text=True,
        timeout=WAIT_TIMEOUT_S,
        **options,
    )


@pytest.mark.parametrize("version, negotiated", [("1.0", "1.1"), ("1.1", "1.1"), ("2", "2")])
def test_curl(shared, version, negotiated):
    url = f"https://127.0.0.1:{shared.nodes[0].client_port}/v3/kv/"
    key = b64(f"gw/{version}")
    version = f"--http{version}"
    value = "A" * 1400000
    put = curl(shared, version, "-d", "@-", url + "put", input=json.dumps({"key": key, "value": value}))
    assert "revision" in json.loads(put.stdout)["header"], put
    put = curl(
        shared,
        version,
        "-d",
        "@-",
        "-H",
        "Transfer-Encoding: chunked",
        url + "put",
        input=json.dumps({"key": key, "value": value}),
    )
    assert "revision" in json.loads(put.stdout)["header"], put
    found = curl(shared, version, "-w", "%{http_version}", "-d", json.dumps({"key": key}), url + "range")
    assert found.stdout.endswith(negotiated)
    response, _ = json.JSONDecoder().raw_decode(found.stdout)
    assert response["kvs"][0]["value"] == value and response["kvs"][0]["version"] == "2"


def test_pipelined_requests(shared):
    """Sends all requests before it reads the first response, and the last one in fragments."""
    context = shared.tls_context(alpn=())
    body = json.dumps({"key": b64("gw/none")}).encode()
    request = b"POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n" % len(body) + body
    with context.wrap_socket(
        socket.create_connection(("127.0.0.1", shared.nodes[0].client_port)), server_hostname="127.0.0.1"
    ) as client:
        client.settimeout(WAIT_TIMEOUT_S)
        client.sendall(request * 3 + request[:60])
        time.sleep(0.05)
        client.sendall(request[60:-5])
        time.sleep(0.05)
        client.sendall(request[-5:] + b"GET /version HTTP/1.1\r\nConnection: close\r\n\r\n")
        text = b""
        while more := client.recv(65536):
            text += more
    assert text.count(b"HTTP/1.1 200 OK\r\n") == 5
    assert text.endswith(b'"storage":"3.7.0"}')


class Stream:
    """Reads a streaming response chunk by chunk, as Patroni and etcd3gw do."""

    def __init__(self, cluster, path, *messages):
        body = "".join(json.dumps(message) for message in messages).encode()
        context = cluster.tls_context(alpn=())
        self.socket = context.wrap_socket(
            socket.create_connection(("127.0.0.1", cluster.nodes[0].client_port), timeout=WAIT_TIMEOUT_S),
            server_hostname="127.0.0.1",
        )
        self.socket.sendall(b"POST %s HTTP/1.1\r\nContent-Length: %d\r\n\r\n" % (path.encode(), len(body)) + body)
        self.file = self.socket.makefile("rb")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        self.socket.close()

    def head(self):
        lines = list(iter(self.file.readline, b"\r\n"))
        assert b"transfer-encoding: chunked\r\n" in lines
        return lines[0].split()[1]

    def next(self):
        """Returns the message in the next chunk, or None at the end of the stream."""
        size = int(self.file.readline(), 16)
        text = self.file.read(size)
        assert self.file.read(2) == b"\r\n"
        if size == 0:
            return None
        assert text.endswith(b"\n") and text.count(b"\n") == 1
        return json.loads(text)["result"]


def test_watch(shared, connection):
    with Stream(shared, "/v3/watch", {"create_request": {"key": b64("gw/w")}}) as stream:
        assert stream.head() == b"200"
        assert stream.next()["created"] is True
        for size in (1, 3000, 1000000):
            value = b64(b"x" * size)
            _, put = post(connection, "/v3/kv/put", {"key": b64("gw/w"), "value": value})
            message = stream.next()
            event = message["events"][0]
            assert event["kv"]["value"] == value and "type" not in event
            assert message["header"]["revision"] == put["header"]["revision"]
        _, deleted = post(connection, "/v3/kv/deleterange", {"key": b64("gw/w")})
        assert stream.next()["events"] == [
            {"type": "DELETE", "kv": {"key": b64("gw/w"), "mod_revision": deleted["header"]["revision"]}}
        ]


def test_a_watch_stream_without_watchers_is_closed(shared):
    """Patroni would treat an open stream as a working watch. It reconnects immediately, so the close is delayed by a
    second."""
    create = {"create_request": {"key": b64("b"), "range_end": b64("a")}}
    started = time.monotonic()  # before the request, because the rejection may be read late
    with Stream(shared, "/v3/watch", create) as stream:
        assert stream.head() == b"200"
        rejected = stream.next()
        assert rejected["canceled"] and rejected["watch_id"] == "-1"
        assert stream.next() is None
        assert time.monotonic() - started > 0.8


def test_snapshot(shared):
    with Stream(shared, "/v3/maintenance/snapshot", {}) as stream:
        assert stream.head() == b"200"
        blobs = [base64.b64decode(message["blob"]) for message in iter(stream.next, None)]
        assert hashlib.sha256(b"".join(blobs)[:-32]).digest() == b"".join(blobs)[-32:]


def test_leases(shared, connection):
    lease = 3614880349289148761  # a double would round this to 3614880349289148928
    _, response = post(connection, "/v3/lease/grant", {"TTL": 60, "ID": lease, "ttl": 1, "id": 2})
    assert (response["ID"], response["TTL"]) == (str(lease), "60")
    post(connection, "/v3/kv/put", {"key": b64("gw/l"), "lease": lease})
    _, response = post(connection, "/v3/kv/lease/timetolive", {"ID": str(lease), "keys": True})
    assert response["grantedTTL"] == "60" and response["keys"] == [b64("gw/l")]
    for connected in (connection, connection):  # the response completes, and the connection stays open
        connected.request("POST", "/v3/lease/keepalive", json.dumps({"ID": lease}))
        line = connected.getresponse().read()
        assert line.endswith(b"\n") and json.loads(line)["result"]["TTL"] == "60"
    with Stream(shared, "/v3/lease/keepalive", {"ID": 5}, {"ID": lease}) as stream:
        assert stream.head() == b"200"
        unknown = stream.next()
        assert unknown["ID"] == "5" and "TTL" not in unknown
        assert stream.next()["TTL"] == "60"
        assert stream.next() is None
    assert post(connection, "/v3/lease/revoke", {"ID": lease})[0] == 200
    message = "etcdserver: requested lease not found"
    assert post(connection, "/v3/lease/revoke", {"ID": lease}) == (
        404,
        {"error": message, "code": 5, "message": message, "details": ANY},
    )


def test_users(shared, connection):
    def call(path, body=None, token=None):
        status, response = post(connection, f"/v3/{path}", body, {} if token is None else {"Authorization": token})
        return status, response.get("message", response)

    root = {"name": "root", "password": "only-for-tests"}
    assert call("auth/authenticate", root) == (400, "etcdserver: authentication is not enabled")
    assert call("auth/user/add", root)[0] == 200
    assert call("auth/user/grant", {"user": "root", "role": "root"})[0] == 200
    assert call("auth/enable")[0] == 200
    try:
        wrong = root | {"password": "wrong"}
        assert call("auth/authenticate", wrong) == (
            400,
            "etcdserver: authentication failed, invalid user ID or password",
        )
        token = call("auth/authenticate", root)[1]["token"]
        assert call("kv/range", {"key": "YQ=="}, token)[0] == 200
        assert call("kv/range", {"key": "YQ=="}, "x.1") == (401, "etcdserver: invalid auth token")
        assert call("kv/range", {"key": "YQ=="}) == (400, "etcdserver: user name is empty")
        assert call("cluster/member/list")[0] == 200  # Patroni calls this before it logs in
    finally:
        token = call("auth/authenticate", root)[1]["token"]
        assert call("auth/disable", token=token)[0] == 200


def test_streams_over_http2(shared):
    url = f"https://127.0.0.1:{shared.nodes[0].client_port}/v3/"
    rejected = curl(shared, "--http2", "-d", '{"create_request":{"key":"Yg==","range_end":"YQ=="}}', url + "watch")
    lines = rejected.stdout.splitlines()
    assert len(lines) == 1 and json.loads(lines[0])["result"]["canceled"] is True
    renewed = curl(shared, "--http2", "-d", '{"ID":5}{"ID":6}', url + "lease/keepalive")
    assert [json.loads(line)["result"]["ID"] for line in renewed.stdout.splitlines()] == ["5", "6"]
