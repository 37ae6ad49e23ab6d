# SPDX-License-Identifier: Apache-2.0
"""The authorisation matrix: every method, by gRPC and on each of its JSON paths, for every kind of client.

A method that a node serves and that this table lacks fails the test.
"""

import http.client
import json
import pathlib
import random
import re

import grpc
import pytest
from etcd3 import etcdrpc
from google.protobuf import json_format

from harness import messages
from harness.auth.methods import API, KEY, METHODS, SERVED, Client, field
from harness.cluster import WAIT_TIMEOUT_S, Cluster, Pki, wait_for
from harness.faults.inject import give_clocks, set_clock

# (path, method, the name of its request)
PATHS = re.findall(r'\{"(/[^"]+)",\s+"/([^"]+)",\s+&[a-z0-9]+__(\w+)__descriptor',
                   (API.parents[1] / "proto" / "gateway.c").read_text(encoding="utf-8"))
DAY_S = 86400

# ---- Who ----

# Whoever is refused, by what. Without a certificate of the CA nobody gets that far.
REFUSALS = {
    "no token": (grpc.StatusCode.INVALID_ARGUMENT, "etcdserver: user name is empty"),
    "locked out": (grpc.StatusCode.INVALID_ARGUMENT, "etcdserver: user name is empty"),
    "expired": (grpc.StatusCode.UNAUTHENTICATED, "etcdserver: invalid auth token"),
    "inactive": (grpc.StatusCode.UNAUTHENTICATED, "etcdserver: invalid auth token"),
    "no role": (grpc.StatusCode.PERMISSION_DENIED, "etcdserver: permission denied"),
    "reader": (grpc.StatusCode.PERMISSION_DENIED, "etcdserver: permission denied"),
    "writer": (grpc.StatusCode.PERMISSION_DENIED, "etcdserver: permission denied"),
}
GO_CODES = {grpc.StatusCode.INVALID_ARGUMENT: "InvalidArgument",
            grpc.StatusCode.UNAUTHENTICATED: "Unauthenticated",
            grpc.StatusCode.PERMISSION_DENIED: "PermissionDenied"}

# ---- What ----


def post(cluster, path, body, headers=(), **certificate):
    """The first value of the answer."""
    connection = http.client.HTTPSConnection("127.0.0.1", cluster.nodes[0].client_port, timeout=WAIT_TIMEOUT_S,
                                             context=cluster.tls_context(alpn=(), **certificate))
    try:
        connection.request("POST", f"/v3{path}", body, dict(headers))
        return json.loads(connection.getresponse().readline())
    finally:
        connection.close()


@pytest.fixture
def guarded(tmp_path_factory):
    """One node, whose clock can be set, and a client of each kind."""
    cluster = Cluster(tmp_path_factory.mktemp("matrix"), 1, auth={"max_login_attempts": 3, "lockout_duration": "1d"})
    node = cluster.nodes[0]
    give_clocks(cluster)
    try:
        cluster.start()
        for role, kind in (("reader", "read"), ("writer", "readwrite")):
            cluster.etcdctl("role", "add", role)
            cluster.etcdctl("role", "grant-permission", role, kind, "care/", "--prefix=true")
        for user in ("root", "reader", "writer", "idle", "guessed"):
            cluster.etcdctl("user", "add", f"{user}:{user}")
        for user in ("root", "reader", "writer"):
            cluster.etcdctl("user", "grant-role", user, user)
        cluster.etcdctl("auth", "enable")
        login = Client(node).login
        clients = {"expired": login("root")}
        set_clock(node, 2 * DAY_S - 3600)
        clients["inactive"] = login("root")
        set_clock(node, 2 * DAY_S)
        clients |= {"no token": None, "locked out": None, "no role": login("idle"),
                    "reader": login("reader"), "writer": login("writer"), "root": login("root")}
        yield cluster, {name: Client(node, token) for name, token in clients.items()}
    finally:
        cluster.close()


def test_the_table_has_every_method():
    served = {path[1:] for path in SERVED}
    assert len(served) > 40
    assert served == {method for method, _, _ in METHODS}


def refusal_of(method, answer):
    if not isinstance(answer, bytes):
        known = next((code for code, text in REFUSALS.values() if text == answer.details()), None)
        # As in etcd, whatever these refuse has the code UNKNOWN.
        hides_code = method.startswith(("v3lockpb", "v3electionpb"))
        return known if hides_code and known else answer.code(), answer.details()
    if method != "etcdserverpb.Watch/Watch":
        return None
    reason = etcdrpc.WatchResponse.FromString(answer).cancel_reason
    return next(((code, text) for code, text in REFUSALS.values()
                 if reason == f"rpc error: code = {GO_CODES[code]} desc = {text}"), reason or None)


def test_who_may_call_what(guarded):
    _, clients = guarded
    wrong = []
    for method, request, who in METHODS:
        for name, client in clients.items():
            answer = client.call(method, request)
            refusal = refusal_of(method, answer)
            if refusal not in REFUSALS.values():
                refusal = None  # about the request
            if refusal != (None if name in who else REFUSALS[name]):
                wrong.append(f"{method} {request} {name}: {answer!r:.300}")
    assert wrong == []


def test_who_may_post_what(guarded):
    cluster, clients = guarded
    types = {name.lower(): kind for name, kind in vars(messages).items()}
    rows = [(path, types[kind.replace("_", "")].FromString(request), who)
            for method, request, who in METHODS for path, its, kind in PATHS if its == method]
    assert len({path for path, _, _ in rows}) == len(PATHS) > 45
    wrong = []
    for path, request, who in rows:
        if path.endswith("lease/revoke"):  # the row before may have ended it
            clients["root"].call("etcdserverpb.Lease/LeaseGrant", field(1, 120) + field(2, 9))
            clients["root"].call("etcdserverpb.KV/Put", KEY + field(3, 9))
        for name, client in clients.items():
            answer = json.dumps(post(cluster, path, json_format.MessageToJson(request),
                                     [("Authorization", token) for _, token in client.metadata]))
            refusals = {text for _, text in REFUSALS.values() if f'{text}"' in answer}
            if refusals != (set() if name in who else {REFUSALS[name][1]}):
                wrong.append(f"{path} {request} {name}: {answer:.300}")
    assert wrong == []


def test_strangers_get_no_connection(guarded, tmp_path):
    cluster, _ = guarded
    node = cluster.nodes[0]
    foreign = Pki(tmp_path / "pki")
    foreign.client("app")
    context = grpc.ssl_channel_credentials(cluster.pki.read("ca.crt"))
    nobody = Client(node)
    nobody.channel = grpc.secure_channel(f"127.0.0.1:{node.client_port}", context)
    stranger = Client(node)
    stranger.channel = grpc.secure_channel(
        f"127.0.0.1:{node.client_port}", grpc.ssl_channel_credentials(
            cluster.pki.read("ca.crt"), foreign.read("app.key"), foreign.read("app.crt")))
    for client in (nobody, stranger):
        for method, request, _ in METHODS:
            assert client.call(method, request).code() == grpc.StatusCode.UNAVAILABLE, method
    for certificate in ({"certificate": False}, {"pki": foreign}):
        for path, _, _ in PATHS:
            with pytest.raises(OSError):
                post(cluster, path, "{}", **certificate)


def test_guessing_locks_out(guarded):
    cluster, _ = guarded
    node = cluster.nodes[0]
    client = Client(node)

    def is_locked():
        for _ in range(4):
            client.call("etcdserverpb.Auth/Authenticate", field(1, "guessed") + field(2, f"wrong {random.random()}"))
        answer = client.call("etcdserverpb.Auth/Authenticate",
                             field(1, "guessed") + field(2, "guessed"))
        return not isinstance(answer, bytes) and "authentication failed" in answer.details()

    wait_for(is_locked, "the user to be locked out")
    cluster.pki.client("root")
    assert cluster.strongroom("user", "unlock", "guessed", check=False).returncode == 1
    cluster.strongroom("user", "unlock", "guessed", client="root")
    assert client.login("guessed")
