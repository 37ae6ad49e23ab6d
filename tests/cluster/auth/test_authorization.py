# SPDX-License-Identifier: Apache-2.0
"""Tests the authorization matrix: every method, over gRPC and on each of its JSON paths, for every kind of client.

The test fails if a node serves a method that is missing from the table.
"""

import http.client
import json
import random

import grpc
import pytest
from etcd3 import etcdrpc
from google.protobuf import json_format

from harness import messages
from harness.auth.declared import DECLARED
from harness.auth.methods import KEY, METHODS, SERVED, Client, field
from harness.cluster import WAIT_TIMEOUT_S, Cluster, Pki, wait_for
from harness.faults.inject import give_clocks, set_clock

# (path, method, request type name)
PATHS = [(method.http_path, method.path[1:], method.request) for method in DECLARED if method.http_path]
PATHS += [
    (f"/kv{path}", *rest) for path, *rest in PATHS if path in ("/lease/revoke", "/lease/timetolive", "/lease/leases")
]
DAY_S = 86400

# ---- Clients ----

# The error that each kind of client gets when it is denied. A client without a certificate from the CA cannot connect
# at all.
DENIALS = {
    "no token": (grpc.StatusCode.INVALID_ARGUMENT, "etcdserver: user name is empty"),
    "locked out": (grpc.StatusCode.INVALID_ARGUMENT, "etcdserver: user name is empty"),
    "expired": (grpc.StatusCode.UNAUTHENTICATED, "etcdserver: invalid auth token"),
    "inactive": (grpc.StatusCode.UNAUTHENTICATED, "etcdserver: invalid auth token"),
    "no role": (grpc.StatusCode.PERMISSION_DENIED, "etcdserver: permission denied"),
    "reader": (grpc.StatusCode.PERMISSION_DENIED, "etcdserver: permission denied"),
    "writer": (grpc.StatusCode.PERMISSION_DENIED, "etcdserver: permission denied"),
}
GO_CODES = {
    grpc.StatusCode.INVALID_ARGUMENT: "InvalidArgument",
    grpc.StatusCode.UNAUTHENTICATED: "Unauthenticated",
    grpc.StatusCode.PERMISSION_DENIED: "PermissionDenied",
}

# ---- Calls ----


def post(cluster, path, body, headers=(), **certificate):
    """Posts `body` and returns the first JSON value of the response."""
    connection = http.client.HTTPSConnection(
        "127.0.0.1",
        cluster.nodes[0].client_port,
        timeout=WAIT_TIMEOUT_S,
        context=cluster.tls_context(alpn=(), **certificate),
    )
    try:
        connection.request("POST", f"/v3{path}", body, dict(headers))
        return json.loads(connection.getresponse().readline())
    finally:
        connection.close()


@pytest.fixture
def with_auth(tmp_path_factory):
    """One node with an adjustable clock, and a client of each kind."""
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
        clients |= {
            "no token": None,
            "locked out": None,
            "no role": login("idle"),
            "reader": login("reader"),
            "writer": login("writer"),
            "root": login("root"),
        }
        yield cluster, {name: Client(node, token) for name, token in clients.items()}
    finally:
        cluster.close()


def test_the_table_has_every_method():
    served = {path[1:] for path in SERVED}
    assert len(served) > 40
    assert served == {method for method, _, _ in METHODS}


def denial_of(method, response):
    if not isinstance(response, bytes):
        known = next((code for code, text in DENIALS.values() if text == response.details()), None)
        # As in etcd, the lock and election services return every error with the code UNKNOWN.
        hides_code = method.startswith(("v3lockpb", "v3electionpb"))
        return known if hides_code and known else response.code(), response.details()
    if method != "etcdserverpb.Watch/Watch":
        return None
    reason = etcdrpc.WatchResponse.FromString(response).cancel_reason
    return next(
        (
            (code, text)
            for code, text in DENIALS.values()
            if reason == f"rpc error: code = {GO_CODES[code]} desc = {text}"
        ),
        reason or None,
    )


def test_grpc_authorization_matrix(with_auth):
    _, clients = with_auth
    clients["root"].call("etcdserverpb.Lease/LeaseGrant", field(1, 120) + field(2, 9))  # for any user
    wrong = []
    for method, request, allowed in METHODS:
        for name, client in clients.items():
            response = client.call(method, request)
            denial = denial_of(method, response)
            if denial not in DENIALS.values():
                denial = None  # the request failed for a reason other than authorization
            if denial != (None if name in allowed else DENIALS[name]):
                wrong.append(f"{method} {request} {name}: {response!r:.300}")
    assert wrong == []


def test_json_authorization_matrix(with_auth):
    cluster, clients = with_auth
    clients["root"].call("etcdserverpb.Lease/LeaseGrant", field(1, 120) + field(2, 9))  # for any user
    rows = [
        (path, messages.BY_C_NAME[kind].FromString(request), allowed)
        for method, request, allowed in METHODS
        for path, path_method, kind in PATHS
        if path_method == method
    ]
    assert len({path for path, _, _ in rows}) == len(PATHS) > 45
    wrong = []
    for path, request, allowed in rows:
        if path.endswith("lease/revoke"):  # the previous row may have revoked the lease
            clients["root"].call("etcdserverpb.Lease/LeaseGrant", field(1, 120) + field(2, 9))
            clients["root"].call("etcdserverpb.KV/Put", KEY + field(3, 9))
        for name, client in clients.items():
            response = json.dumps(
                post(
                    cluster,
                    path,
                    json_format.MessageToJson(request),
                    [("Authorization", token) for _, token in client.metadata],
                )
            )
            if path.endswith("lease/keepalive"):  # it has its own error, which Patroni retries
                response = response.replace("no longer valid: log in again", DENIALS["expired"][1])
            denials = {text for _, text in DENIALS.values() if f'{text}"' in response}
            if denials != (set() if name in allowed else {DENIALS[name][1]}):
                wrong.append(f"{path} {request} {name}: {response:.300}")
    assert wrong == []


def test_clients_without_a_trusted_certificate_cannot_connect(with_auth, tmp_path):
    cluster, _ = with_auth
    node = cluster.nodes[0]
    foreign = Pki(tmp_path / "pki")
    foreign.client("app")
    context = grpc.ssl_channel_credentials(cluster.pki.read("ca.crt"))
    anonymous = Client(node)
    anonymous.channel = grpc.secure_channel(f"127.0.0.1:{node.client_port}", context)
    untrusted = Client(node)
    untrusted.channel = grpc.secure_channel(
        f"127.0.0.1:{node.client_port}",
        grpc.ssl_channel_credentials(cluster.pki.read("ca.crt"), foreign.read("app.key"), foreign.read("app.crt")),
    )
    for client in (anonymous, untrusted):
        for method, request, _ in METHODS:
            assert client.call(method, request).code() == grpc.StatusCode.UNAVAILABLE, method
    for certificate in ({"certificate": False}, {"pki": foreign}):
        for path, _, _ in PATHS:
            with pytest.raises(OSError):
                post(cluster, path, "{}", **certificate)


def test_failed_logins_lock_the_user_out(with_auth):
    cluster, _ = with_auth
    node = cluster.nodes[0]
    client = Client(node)

    def is_locked():
        for _ in range(4):
            client.call("etcdserverpb.Auth/Authenticate", field(1, "guessed") + field(2, f"wrong {random.random()}"))
        response = client.call("etcdserverpb.Auth/Authenticate", field(1, "guessed") + field(2, "guessed"))
        return not isinstance(response, bytes) and "authentication failed" in response.details()

    wait_for(is_locked, "the user to be locked out")
    cluster.pki.client("root")
    assert cluster.strongroom("user", "unlock", "guessed", check=False).returncode == 1
    cluster.strongroom("user", "unlock", "guessed", client="root")
    assert client.login("guessed")
