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
import messages
import pytest
from cluster import PATIENCE_S, Cluster, Pki, wait_for
from etcd3 import etcdrpc
from faults import give_clocks, set_clock
from google.protobuf import json_format

API = pathlib.Path(__file__).resolve().parents[2] / "node" / "api" / "methods.c"
# (path, method, the name of its request)
PATHS = re.findall(r'\{"(/[^"]+)",\s+"/([^"]+)",\s+&[a-z0-9]+__(\w+)__descriptor',
                   (API.parents[2] / "proto" / "gateway.c").read_text(encoding="utf-8"))
DAY_S = 86400

# ---- Who ----

ALL = {"no token", "expired", "inactive", "locked out", "no role", "reader", "writer", "root"}
USERS = {"no role", "reader", "writer", "root"}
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
READERS = {"reader", "writer", "root"}
WRITERS = {"writer", "root"}
ROOT = {"root"}

# ---- What ----


def field(number, value):
    """A number or a text, as protobuf has it."""
    if isinstance(value, int):
        assert 0 <= value < 128
        return bytes([number << 3, value])
    value = value if isinstance(value, bytes) else value.encode()
    assert len(value) < 128
    return bytes([number << 3 | 2, len(value)]) + value


KEY = field(1, "care/a")
PUT = etcdrpc.RequestOp(request_put=etcdrpc.PutRequest(key=b"care/a", value=b"1"))
GET = etcdrpc.RequestOp(request_range=etcdrpc.RangeRequest(key=b"care/a"))


def txn(success=(), failure=()):
    return etcdrpc.TxnRequest(success=success, failure=failure).SerializeToString()


NESTED = etcdrpc.RequestOp(request_txn=etcdrpc.TxnRequest(failure=[PUT]))

# (method, request, who may). Who may call a method gets an answer, or an error that is about the request:
# these ask for what is harmless, or not there.
METHODS = [
    ("etcdserverpb.KV/Range", KEY, READERS),
    ("etcdserverpb.KV/Range", field(1, "care/") + field(2, "care0"), READERS),
    ("etcdserverpb.KV/Range", field(1, "care/") + field(2, "care1"), ROOT),
    ("etcdserverpb.KV/Range", field(1, "care/") + field(2, b"\0"), ROOT),
    ("etcdserverpb.KV/Range", KEY + field(7, 1), READERS),
    ("etcdserverpb.KV/RangeStream", KEY, READERS),
    ("etcdserverpb.KV/RangeStream", field(1, "care/") + field(2, "care1"), ROOT),
    ("etcdserverpb.KV/Put", KEY, WRITERS),
    ("etcdserverpb.KV/Put", field(1, "other"), ROOT),
    ("etcdserverpb.KV/DeleteRange", field(1, "care/") + field(2, "care0"), WRITERS),
    ("etcdserverpb.KV/Txn", txn([GET]), READERS),
    ("etcdserverpb.KV/Txn", txn([GET], [PUT]), WRITERS),
    ("etcdserverpb.KV/Txn", txn([NESTED]), WRITERS),
    ("etcdserverpb.KV/Txn", txn(), USERS),
    ("etcdserverpb.KV/Compact", b"", ROOT),
    ("etcdserverpb.Watch/Watch", field(1, field(1, "care/a")), READERS),
    ("etcdserverpb.Watch/Watch", field(1, field(1, "care/") + field(2, "care1")), ROOT),
    ("etcdserverpb.Lease/LeaseGrant", field(1, 120) + field(2, 9), USERS),
    ("etcdserverpb.Lease/LeaseKeepAlive", field(1, 9), ALL),
    ("etcdserverpb.Lease/LeaseTimeToLive", field(1, 9), USERS),
    ("etcdserverpb.Lease/LeaseLeases", b"", ROOT),
    ("etcdserverpb.KV/Put", KEY + field(3, 9), WRITERS),
    ("etcdserverpb.Lease/LeaseTimeToLive", field(1, 9) + field(2, 1), READERS),
    ("v3lockpb.Lock/Lock", field(1, "care/lock") + field(2, 9), WRITERS),
    ("v3lockpb.Lock/Unlock", field(1, "care/lock"), WRITERS),
    ("v3electionpb.Election/Campaign", field(1, "care/vote") + field(2, 9), WRITERS),
    ("v3electionpb.Election/Leader", field(1, "care/vote"), READERS),
    ("v3electionpb.Election/Observe", field(1, "care/vote"), READERS),
    ("v3electionpb.Election/Proclaim", field(1, field(1, "care/vote") + field(2, "care/vote/1")),
     WRITERS),
    ("v3electionpb.Election/Resign", field(1, field(1, "care/vote") + field(2, "care/vote/1")),
     WRITERS),
    ("etcdserverpb.Lease/LeaseRevoke", field(1, 9), WRITERS),
    ("etcdserverpb.Maintenance/Hash", b"", ROOT),
    ("etcdserverpb.Maintenance/HashKV", b"", ROOT),
    ("etcdserverpb.Maintenance/Defragment", b"", ROOT),
    ("etcdserverpb.Maintenance/Downgrade", b"", ROOT),
    ("etcdserverpb.Cluster/MemberList", b"", ALL),
    ("etcdserverpb.Cluster/MemberAdd", b"", ROOT),
    ("etcdserverpb.Cluster/MemberRemove", field(1, 1), ROOT),
    ("etcdserverpb.Cluster/MemberUpdate", field(1, 1) + field(2, "https://a:1"), ROOT),
    ("etcdserverpb.Cluster/MemberPromote", field(1, 1), ROOT),
    ("etcdserverpb.Maintenance/Status", b"", USERS),
    ("etcdserverpb.Maintenance/Alarm", b"", USERS),
    ("etcdserverpb.Maintenance/Alarm", field(1, 2) + field(2, 1) + field(3, 1), ROOT),
    ("etcdserverpb.Maintenance/MoveLeader", field(1, 1), ROOT),
    ("etcdserverpb.Maintenance/Snapshot", b"", ROOT),
    ("etcdserverpb.Auth/AuthEnable", b"", ROOT),
    ("etcdserverpb.Auth/AuthStatus", b"", ALL - {"expired", "inactive"}),
    ("etcdserverpb.Auth/UserAdd", field(1, "reader") + field(2, "x"), ROOT),
    ("etcdserverpb.Auth/UserGet", field(1, "root"), ROOT),
    ("etcdserverpb.Auth/UserGet", field(1, "reader"), {"reader", "root"}),
    ("etcdserverpb.Auth/UserList", b"", ROOT),
    ("etcdserverpb.Auth/UserDelete", field(1, "nobody"), ROOT),
    ("etcdserverpb.Auth/UserChangePassword", field(1, "nobody") + field(2, "x"), ROOT),
    ("etcdserverpb.Auth/UserGrantRole", field(1, "nobody") + field(2, "root"), ROOT),
    ("etcdserverpb.Auth/UserRevokeRole", field(1, "nobody") + field(2, "root"), ROOT),
    ("etcdserverpb.Auth/RoleAdd", field(1, "reader"), ROOT),
    ("etcdserverpb.Auth/RoleGet", field(1, "reader"), {"reader", "root"}),
    ("etcdserverpb.Auth/RoleList", b"", ROOT),
    ("etcdserverpb.Auth/RoleDelete", field(1, "nobody"), ROOT),
    ("etcdserverpb.Auth/RoleGrantPermission", field(1, "nobody") + field(2, field(2, "a")), ROOT),
    ("etcdserverpb.Auth/RoleRevokePermission", field(1, "nobody") + field(2, "a"), ROOT),
    ("etcdserverpb.Auth/Authenticate", field(1, "writer") + field(2, "writer"), ALL),
    ("strongroom.v1.Audit/Status", b"", ROOT),
    ("strongroom.v1.Audit/Read", b"", ROOT),
    ("strongroom.v1.Audit/ApplyPolicy", b"", ROOT),
    ("strongroom.v1.Node/TlsStatus", b"", ROOT),
    ("strongroom.v1.Node/Reload", b"", ROOT),
    ("strongroom.v1.Node/Seal", b"", ALL),  # users do not count, and this certificate is refused
    ("strongroom.v1.Cluster/MemberStatus", b"", USERS),
    ("strongroom.v1.Cluster/MemberAdd", b"", ROOT),
    ("strongroom.v1.Cluster/MemberRemove", field(1, 1), ROOT),
    ("strongroom.v1.Cluster/MemberUpdate", field(1, 1), ROOT),
    ("strongroom.v1.Cluster/MemberPromote", field(1, 1), ROOT),
    ("strongroom.v1.Cluster/Drain", field(1, 1), ROOT),
    ("strongroom.v1.Encryption/List", b"", ROOT),
    ("strongroom.v1.Encryption/Rotate", field(1, "none"), ROOT),
    ("strongroom.v1.Encryption/Rewrap", b"", ROOT),
    ("strongroom.v1.Cluster/BackupStatus", b"", USERS),
    ("strongroom.v1.Cluster/BackupCreate", b"", ROOT),
    ("strongroom.v1.Cluster/BackupRemoveTarget", field(1, "none"), ROOT),
    ("strongroom.v1.Cluster/UserUnlock", field(1, "nobody"), ROOT),
    ("strongroom.v1.Erasure/Erase", field(1, "none"), ROOT),
    ("strongroom.v1.Erasure/Cancel", field(1, "none"), ROOT),
    ("strongroom.v1.Erasure/Confirm", field(1, "none"), ROOT),
    ("strongroom.v1.Erasure/Status", b"", ROOT),
    ("grpc.health.v1.Health/Check", b"", ALL),
    ("grpc.health.v1.Health/Watch", b"", ALL),
    ("etcdserverpb.Auth/AuthDisable", b"", ROOT),  # the last one: it ends all tokens
]


class Client:
    """Calls with a certificate, and perhaps with a token."""

    def __init__(self, node, token=None, **certificate):
        self.channel = node.cluster.channel(node.client_port, **certificate)
        self.metadata = [("token", token)] if token else []

    def call(self, method, request):
        """The first answer, or the error. A watch has its errors in the answer."""
        call = self.channel.unary_stream(f"/{method}", None, None)(
            request, metadata=self.metadata, timeout=PATIENCE_S)
        try:
            return next(call, b"")
        except grpc.RpcError as error:
            return error
        finally:
            call.cancel()

    def login(self, name, password=None):
        answer = self.call("etcdserverpb.Auth/Authenticate",
                           field(1, name) + field(2, password or name))
        assert isinstance(answer, bytes), answer
        return etcdrpc.AuthenticateResponse.FromString(answer).token


def post(cluster, path, body, headers=(), **certificate):
    """The first value of the answer."""
    connection = http.client.HTTPSConnection("127.0.0.1", cluster.nodes[0].client_port, timeout=PATIENCE_S,
                                             context=cluster.tls_context(alpn=(), **certificate))
    try:
        connection.request("POST", f"/v3{path}", body, dict(headers))
        return json.loads(connection.getresponse().readline())
    finally:
        connection.close()


@pytest.fixture
def guarded(tmp_path_factory):
    """One node, whose clock can be set, and a client of each kind."""
    cluster = Cluster(tmp_path_factory.mktemp("matrix"), 1, login={"attempts_max": 3, "lockout_ms": DAY_S * 1000})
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
    served = set(re.findall(r'^    \{"/([^"]+)"', API.read_text(encoding="utf-8"), re.M))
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
