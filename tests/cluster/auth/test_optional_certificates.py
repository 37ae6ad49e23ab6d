# SPDX-License-Identifier: Apache-2.0
"""Tests `auth.client_certificates: optional`. A client without a certificate can only log in, and then has the
permissions of its user."""

import base64
import http.client
import json
import os
import queue
import socket
import struct
import subprocess

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.audit.report import Report
from harness.auth.methods import SERVED, field
from harness.auth.users import run_confirmed
from harness.cluster import WAIT_TIMEOUT_S, Cluster, Pki, wait_for
from harness.settings import configure, reload

SETTINGS = {
    "auth.client_certificates": "optional",
    "auth.required": True,
    "audit.enabled": True,
    "cluster.administrators": ["root", "officer"],
    "client.max_connections": 20,
    "memory_limit_bytes": 256 << 20,
    "audit.read_prefixes": ["care/"],
    "erasure.subjects": ["person/*/"],
    "erasure.grace_period": "7d",
}
DATA_FRAME, HEADERS_FRAME, SETTINGS_FRAME, PING_FRAME, END_HEADERS = 0, 1, 4, 6, 4


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("optional"), 1)
    for name in ("root", "officer"):
        cluster.pki.client(name)
    cluster.caller = "root"
    try:
        configure(cluster.nodes[0], SETTINGS)
        cluster.start()
        cluster.etcdctl("role", "add", "care")
        run_confirmed(cluster, "role", "grant-permission", "care", "--prefix", "readwrite", "care/")
        cluster.etcdctl("user", "add", "nurse:secret")
        for user in ("nurse", "root"):
            run_confirmed(cluster, "user", "grant-role", user, "care")
        yield cluster.nodes[0]
    finally:
        cluster.close()


def channel(node):
    return grpc.secure_channel(
        f"ipv4:127.0.0.1:{node.client_port}", grpc.ssl_channel_credentials(node.cluster.pki.read("ca.crt"))
    )


def web(node, **options):
    context = node.cluster.tls_context(alpn=None, **(options or {"certificate": False}))
    return http.client.HTTPSConnection("127.0.0.1", node.client_port, context=context, timeout=WAIT_TIMEOUT_S)


def send(connection, path, body=None, token=None):
    connection.request(
        "GET" if body is None else "POST", path, body and json.dumps(body), {"Authorization": token} if token else {}
    )
    response = connection.getresponse()
    return response.status, response.read().decode()


def login(connection, name="nurse", password="secret"):
    return json.loads(send(connection, "/v3/auth/authenticate", {"name": name, "password": password})[1])["token"]


def put(connection, token):
    return send(connection, "/v3/kv/put", {"key": base64.b64encode(b"care/web").decode()}, token)[0]


def is_rejected(connection):
    try:
        send(connection, "/version")
    except (OSError, http.client.HTTPException):
        return True
    return False


@pytest.mark.parametrize("token, reason", [(None, "user name is empty"), ("forged", "auth token")])
def test_without_a_valid_token_no_method_responds(node, token, reason):
    assert len(SERVED) > 70
    with channel(node) as anonymous:
        for method in set(SERVED) - {"/etcdserverpb.Auth/Authenticate"}:
            with pytest.raises(grpc.RpcError) as raised:
                next(anonymous.unary_stream(method)(b"", timeout=WAIT_TIMEOUT_S, metadata=token and [("token", token)]))
            assert reason in raised.value.details(), method


def test_the_only_page_is_the_version(node):
    anonymous = web(node)
    assert send(anonymous, "/version")[0] == 200
    assert [send(anonymous, page)[0] for page in ("/metrics", "/health", "/livez", "/readyz")] == [403] * 4
    assert put(anonymous, None) == 400
    assert send(web(node, client="root"), "/metrics")[0] == 200


def test_a_password_gives_the_permissions_of_its_user(node):
    def etcdctl(*words, user="nurse:secret"):
        done = subprocess.run(
            [
                "etcdctl",
                "--endpoints",
                node.endpoint,
                "--cacert",
                node.cluster.pki.path("ca.crt"),
                f"--command-timeout={WAIT_TIMEOUT_S}s",
                f"--dial-timeout={WAIT_TIMEOUT_S}s",
                "--user",
                user,
                *words,
            ],
            capture_output=True,
            text=True,
            timeout=WAIT_TIMEOUT_S,
            check=False,
        )
        return done.stdout + done.stderr

    assert etcdctl("put", "care/1", "x") == "OK\n"
    assert "permission denied" in etcdctl("put", "billing/1", "x")
    assert "keepalived" in etcdctl("lease", "keep-alive", "--once", etcdctl("lease", "grant", "600").split()[1])
    assert "nurse" in node.cluster.strongroom("audit", "search", "--operation", "put", client="root").stdout
    Report(node.cluster, client="root").expect("tls", "not met", "a password and no certificate")
    with channel(node) as client:
        request = rpc_pb2.WatchRequest(create_request=rpc_pb2.WatchCreateRequest(key=b"care/1", start_revision=1))
        watch = rpc_pb2_grpc.WatchStub(client).Watch(
            iter([request]), timeout=WAIT_TIMEOUT_S, metadata=[("token", login(web(node)))]
        )
        assert next(watch).created and next(watch).events[0].kv.value == b"x"
    run_confirmed(node.cluster, "user", "passwd", "root", env={"STRONGROOM_NEW_PASSWORD": "secret"})
    assert "administrator" in etcdctl("compact", "1", user="root:secret")


def test_an_administrator_cannot_confirm_the_erasure_request_of_a_password_user(node):
    """The administrator can create that user, and would otherwise skip the grace period alone."""

    def as_root(line):
        return node.cluster.strongroom(*line.split(), client="root", check=False)

    run_confirmed(node.cluster, *"role grant-permission care erase person/ --prefix".split())
    with channel(node) as client:
        client.unary_unary("/strongroom.v1.Erasure/Erase")(
            field(1, "person/1/") + field(2, "article 17"),
            timeout=WAIT_TIMEOUT_S,
            metadata=[("token", login(web(node)))],
        )
    assert "other than its requester" in as_root("pending confirm person/1/ --reason checked --yes").stderr
    assert "user:nurse" in as_root("erase status").stdout
    assert as_root("pending cancel person/1/ --reason checked").returncode == 0


def test_a_health_watch_ends_with_its_token(node):
    node.cluster.etcdctl("user", "add", "monitor:secret")
    with channel(node) as client:
        call = client.unary_stream("/grpc.health.v1.Health/Watch")(
            b"", timeout=WAIT_TIMEOUT_S, metadata=[("token", login(web(node), "monitor"))]
        )
        next(call)
        node.cluster.etcdctl("user", "delete", "monitor")
        with pytest.raises(grpc.RpcError, match="invalid auth token"):
            next(call)


def test_lease_renewals_fail_once_the_token_is_invalid(node):
    node.cluster.etcdctl("user", "add", "leaver:secret")
    requests = queue.Queue()
    with channel(node) as client:
        call = rpc_pb2_grpc.LeaseStub(client).LeaseKeepAlive(
            iter(requests.get, None), timeout=WAIT_TIMEOUT_S, metadata=[("token", login(web(node), "leaver"))]
        )
        requests.put(rpc_pb2.LeaseKeepAliveRequest(ID=1))
        next(call)
        node.cluster.etcdctl("user", "delete", "leaver")
        requests.put(rpc_pb2.LeaseKeepAliveRequest(ID=1))
        requests.put(None)
        with pytest.raises(grpc.RpcError, match="invalid auth token"):
            next(call)


def test_unauthenticated_connections_take_no_slot_from_clients(node):
    client = web(node)
    token = login(client)
    context = node.cluster.tls_context(alpn=None, certificate=False)
    unauthenticated = [
        http.client.HTTPSConnection("127.0.0.1", node.client_port, context=context, timeout=WAIT_TIMEOUT_S)
        for _ in range(300)
    ]  # more than max_connections and SR_PENDING_HANDSHAKES_MAX
    assert not any(is_rejected(anonymous) for anonymous in unauthenticated)
    assert is_rejected(unauthenticated[0])
    assert put(client, token) == put(web(node), token) == put(web(node, client="root"), None) == 200
    for anonymous in unauthenticated:
        anonymous.close()


def hold_calls(node, count, body):
    """Returns an unauthenticated connection that has started `count` calls with `body` and completes none of them."""

    def frame(kind, flags, stream, payload):
        return struct.pack(">IBBI", len(payload), kind, flags, stream)[1:] + payload

    fields = {
        b":method": b"POST",
        b":scheme": b"https",
        b":path": b"/etcdserverpb.KV/Put",
        b"content-type": b"application/grpc",
    }
    headers = b"".join(bytes([0, len(name)]) + name + bytes([len(value)]) + value for name, value in fields.items())
    ping = b"all sent"
    anonymous = node.cluster.tls_context(certificate=False).wrap_socket(
        socket.create_connection(("127.0.0.1", node.client_port), WAIT_TIMEOUT_S), server_hostname="127.0.0.1"
    )
    anonymous.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS_FRAME, 0, 0, b""))
    for first in range(0, count, 100):
        anonymous.sendall(
            b"".join(
                frame(HEADERS_FRAME, END_HEADERS, 2 * i + 1, headers) + frame(DATA_FRAME, 0, 2 * i + 1, body)
                for i in range(first, first + 100)
            )
            + frame(PING_FRAME, 0, 0, ping)
        )
        received = b""
        while ping not in received:
            received += anonymous.recv(65536) or pytest.fail("the connection was closed")
    return anonymous


@pytest.mark.parametrize(
    "count, body",
    [(8000, b""), (900, struct.pack(">BI", 0, 60000) + bytes(16000))],
    ids=["open calls", "request buffers"],
)
def test_clients_without_a_login_leave_memory_for_the_others(node, count, body):
    with hold_calls(node, count, body), hold_calls(node, count, body):
        with node.cluster.channel(node.client_port, "root") as client:
            rpc_pb2_grpc.KVStub(client).Put(
                rpc_pb2.PutRequest(key=b"large", value=bytes(100000)), timeout=WAIT_TIMEOUT_S
            )
            watch = client.unary_stream("/etcdserverpb.Watch/Watch", rpc_pb2.WatchRequest.SerializeToString)
            request = rpc_pb2.WatchRequest(create_request=rpc_pb2.WatchCreateRequest(key=b"k"))
            watches = [watch(request, timeout=WAIT_TIMEOUT_S) for _ in range(50)]
            assert all(next(call) for call in watches)
        client = web(node)
        value = base64.b64encode(bytes(100000)).decode()
        assert (
            send(client, "/v3/kv/put", {"key": base64.b64encode(b"care/2").decode(), "value": value}, login(client))[0]
            == 200
        )


def test_the_audit_budget_throttles_each_user_separately(node):
    def read(token, size):
        key = base64.b64encode(b"care/" + os.urandom(size)).decode()
        return send(client, "/v3/kv/range", {"key": key}, token)[1]

    node.cluster.etcdctl("user", "add", "flood:secret")
    run_confirmed(node.cluster, "user", "grant-role", "flood", "care")
    client = web(node)
    flood, nurse = login(client, "flood"), login(client)
    reload(node, {**SETTINGS, "audit.budget_bytes": 1 << 20}, client="root")
    wait_for(
        lambda: any("used up its share: audit_bytes" in read(flood, 30000) for _ in range(50)),
        "the reader to be throttled",
    )
    assert "header" in read(nurse, 30000)
    reload(node, SETTINGS, client="root")


def test_a_bad_certificate_and_plaintext_are_still_rejected(node, tmp_path):
    other = Pki(tmp_path / "pki")
    other.client("root")
    assert is_rejected(web(node, client="root", pki=other))
    assert is_rejected(http.client.HTTPConnection("127.0.0.1", node.client_port, timeout=WAIT_TIMEOUT_S))


def test_a_new_policy_requires_certificates_again(node):
    client = web(node)
    login(client)
    reload(node, {**SETTINGS, "auth.client_certificates": "required"}, client="root")
    assert is_rejected(web(node))
    wait_for(lambda: is_rejected(client), "the open connection to be closed")
    reload(node, SETTINGS, client="root")
    assert put(web(node), login(web(node))) == 200


def test_optional_certificates_need_authentication(one_node):
    configure(one_node.nodes[0], {"auth.client_certificates": "optional"})
    assert "only with auth.required" in one_node.nodes[0].run_once("--check").stderr
