# SPDX-License-Identifier: Apache-2.0
"""Every RPC with a sample request and the callers that may use it.

The callers are listed by hand. If they were derived from the flags of the server, a wrong flag would pass the tests.
"""

import grpc
from etcd3 import etcdrpc

from harness.auth.declared import DECLARED
from harness.cluster import WAIT_TIMEOUT_S

SERVED = [method.path for method in DECLARED]

ALL = {"no token", "expired", "inactive", "locked out", "no role", "reader", "writer", "root"}
USERS = {"no role", "reader", "writer", "root"}
READERS = {"reader", "writer", "root"}
WRITERS = {"writer", "root"}
ROOT = {"root"}


def field(number, value):
    """Encodes a protobuf field that holds a small integer or a short string."""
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
# (method, request, allowed callers). An allowed caller gets a response, or an error about the request itself. The
# requests are harmless or name objects that do not exist.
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
    ("strongroom.v1.Blob/Read", KEY, READERS),
    ("strongroom.v1.Blob/Read", field(1, "other"), ROOT),
    ("strongroom.v1.Blob/Create", KEY, WRITERS),
    ("strongroom.v1.Blob/Write", KEY, WRITERS),
    ("strongroom.v1.Blob/Abort", KEY, WRITERS),
    ("etcdserverpb.Watch/Watch", field(1, field(1, "care/a")), READERS),
    ("etcdserverpb.Watch/Watch", field(1, field(1, "care/") + field(2, "care1")), ROOT),
    ("etcdserverpb.Lease/LeaseGrant", field(1, 120) + field(2, 9), USERS),
    ("etcdserverpb.Lease/LeaseKeepAlive", field(1, 9), USERS),
    ("etcdserverpb.Lease/LeaseTimeToLive", field(1, 9), USERS),
    ("etcdserverpb.Lease/LeaseLeases", b"", ROOT),
    ("etcdserverpb.KV/Put", KEY + field(3, 9), WRITERS),
    ("etcdserverpb.Lease/LeaseKeepAlive", field(1, 9), WRITERS),
    ("etcdserverpb.Lease/LeaseTimeToLive", field(1, 9) + field(2, 1), READERS),
    ("v3lockpb.Lock/Lock", field(1, "care/lock") + field(2, 9), WRITERS),
    ("v3lockpb.Lock/Unlock", field(1, "care/lock"), WRITERS),
    ("v3electionpb.Election/Campaign", field(1, "care/vote") + field(2, 9), WRITERS),
    ("v3electionpb.Election/Leader", field(1, "care/vote"), READERS),
    ("v3electionpb.Election/Observe", field(1, "care/vote"), READERS),
    ("v3electionpb.Election/Proclaim", field(1, field(1, "care/vote") + field(2, "care/vote/1")), WRITERS),
    ("v3electionpb.Election/Resign", field(1, field(1, "care/vote") + field(2, "care/vote/1")), WRITERS),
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
    ("etcdserverpb.Auth/UserDelete", field(1, "absent"), ROOT),
    ("etcdserverpb.Auth/UserChangePassword", field(1, "absent") + field(2, "x"), ROOT),
    ("etcdserverpb.Auth/UserGrantRole", field(1, "absent") + field(2, "root"), ROOT),
    ("etcdserverpb.Auth/UserRevokeRole", field(1, "absent") + field(2, "root"), ROOT),
    ("etcdserverpb.Auth/RoleAdd", field(1, "reader"), ROOT),
    ("etcdserverpb.Auth/RoleGet", field(1, "reader"), {"reader", "root"}),
    ("etcdserverpb.Auth/RoleList", b"", ROOT),
    ("etcdserverpb.Auth/RoleDelete", field(1, "absent"), ROOT),
    ("etcdserverpb.Auth/RoleGrantPermission", field(1, "absent") + field(2, field(2, "a")), ROOT),
    ("etcdserverpb.Auth/RoleRevokePermission", field(1, "absent") + field(2, "a"), ROOT),
    ("etcdserverpb.Auth/Authenticate", field(1, "writer") + field(2, "writer"), ALL),
    ("strongroom.v1.Subject/Export", field(1, "care/") + field(2, 1), READERS),
    ("strongroom.v1.Subject/Export", field(1, "other/") + field(2, 1), ROOT),
    ("strongroom.v1.Subject/Export", field(1, "care/"), ROOT),
    ("strongroom.v1.History/RevisionAt", field(1, 1), USERS),
    ("strongroom.v1.History/List", KEY, READERS),
    ("strongroom.v1.History/List", field(1, "care/") + field(2, "care1"), ROOT),
    ("strongroom.v1.History/Export", KEY, READERS),
    ("strongroom.v1.History/Export", field(1, "care/") + field(2, "care1"), ROOT),
    ("strongroom.v1.History/Changes", KEY, READERS),
    ("strongroom.v1.History/Changes", field(1, "care/") + field(2, "care1"), ROOT),
    ("strongroom.v1.Index/Find", field(1, "absent") + field(2, "x"), USERS),
    ("strongroom.v1.Index/Create", b"", ROOT),
    ("strongroom.v1.Index/Drop", field(1, "absent"), ROOT),
    ("strongroom.v1.Index/List", b"", USERS),
    ("strongroom.v1.Audit/Status", b"", ROOT),
    ("strongroom.v1.Audit/Read", b"", ROOT),
    ("strongroom.v1.Policy/Get", b"", ROOT),
    ("strongroom.v1.Policy/Apply", field(1, field(1, "absent")), ROOT),
    ("strongroom.v1.Policy/Confirm", field(1, 99), ROOT),
    ("strongroom.v1.Policy/Cancel", field(1, 99), ROOT),
    ("strongroom.v1.Policy/DescribeAccess", b"", ROOT),
    ("strongroom.v1.Policy/RevokeIdentity", b"", ROOT),
    ("strongroom.v1.Policy/ReinstateIdentity", b"", ROOT),
    ("strongroom.v1.Policy/OpenEmergencyAccess", b"", ROOT),
    ("strongroom.v1.Policy/CloseEmergencyAccess", b"", ROOT),
    ("strongroom.v1.Policy/Hold", b"", ROOT),
    ("strongroom.v1.Policy/ReleaseHold", b"", ROOT),
    ("strongroom.v1.Policy/ListHolds", b"", ROOT),
    ("strongroom.v1.Policy/Purge", b"", ROOT),
    ("strongroom.v1.Policy/SetRetention", field(1, "care/1/"), WRITERS),
    ("strongroom.v1.Policy/SetRetention", field(1, "other/1/"), ROOT),
    ("strongroom.v1.Review/DescribeSubject", field(1, "care/1/"), ROOT),
    ("strongroom.v1.Review/DescribeErasure", field(1, "care/1/"), ROOT),
    ("strongroom.v1.Review/SearchAudit", b"", ROOT),
    ("strongroom.v1.Review/CountAudit", b"", ROOT),
    ("strongroom.v1.Policy/GetRetention", field(1, "care/1/"), READERS),
    ("strongroom.v1.Policy/GetRetention", field(1, "other/1/"), ROOT),
    ("strongroom.v1.Erasure/ListDue", b"", ROOT),
    ("strongroom.v1.Erasure/ListClosed", b"", ROOT),
    ("strongroom.v1.Policy/AddDictionary", b"", ROOT),
    ("strongroom.v1.Review/ListPending", b"", ROOT),
    ("strongroom.v1.Policy/RemoveDictionary", b"", ROOT),
    ("strongroom.v1.Review/ListAccess", b"", ROOT),
    ("strongroom.v1.Review/Report", b"", ROOT),
    ("strongroom.v1.Node/TlsStatus", b"", ROOT),
    ("strongroom.v1.Node/Reload", b"", ROOT),
    ("strongroom.v1.Node/Seal", b"", ALL),  # users are ignored, and this certificate is denied
    *(
        (f"strongroom.v1.Failover/{method}", b"", ALL)  # likewise
        for method in ("Status", "ReadBackups", "Detach", "Decide", "Promote", "Attach")
    ),
    ("strongroom.v1.Cluster/MemberStatus", b"", USERS),
    ("strongroom.v1.Cluster/MemberAdd", b"", ROOT),
    ("strongroom.v1.Cluster/MemberRemove", field(1, 1), ROOT),
    ("strongroom.v1.Cluster/MemberUpdate", field(1, 1), ROOT),
    ("strongroom.v1.Cluster/MemberPromote", field(1, 1), ROOT),
    ("strongroom.v1.Cluster/Switchover", field(1, b"nowhere"), ROOT),
    ("strongroom.v1.Cluster/Drain", field(1, 1), ROOT),
    ("strongroom.v1.Encryption/List", b"", ROOT),
    ("strongroom.v1.Encryption/Rotate", field(1, "none"), ROOT),
    ("strongroom.v1.Encryption/Rewrap", b"", ROOT),
    ("strongroom.v1.Backup/Status", b"", USERS),
    ("strongroom.v1.Backup/Create", b"", ROOT),
    ("strongroom.v1.Backup/RemoveTarget", field(1, "none"), ROOT),
    ("strongroom.v1.Backup/Witnesses", b"", ALL),
    ("strongroom.v1.Backup/RecordMerge", b"", ROOT),
    ("strongroom.v1.Backup/Discard", b"", ROOT),
    ("strongroom.v1.Auth/RoleChangeRule", field(1, "absent"), ROOT),
    ("strongroom.v1.Auth/RoleRules", field(1, "reader"), {"reader", "root"}),
    ("strongroom.v1.Auth/UserClearPassword", field(1, "absent"), ROOT),
    ("strongroom.v1.Auth/UserUnlock", field(1, "absent"), ROOT),
    ("strongroom.v1.Auth/DescribeCaller", b"", USERS),
    ("strongroom.v1.Erasure/Erase", field(1, "none"), ROOT),
    ("strongroom.v1.Erasure/Cancel", field(1, "none"), ROOT),
    ("strongroom.v1.Erasure/Approve", field(1, "none"), ROOT),
    ("strongroom.v1.Erasure/Confirm", field(1, "none"), ROOT),
    ("strongroom.v1.Erasure/Query", field(1, "none"), ROOT),
    ("strongroom.v1.Erasure/Resolve", b"", ROOT),
    ("strongroom.v1.Erasure/RecordWipe", b"", ROOT),
    ("strongroom.v1.Erasure/Status", b"", ROOT),
    ("grpc.health.v1.Health/Check", b"", ALL),
    ("grpc.health.v1.Health/Watch", b"", ALL),
    ("etcdserverpb.Auth/AuthDisable", b"", ROOT),  # must be last: it invalidates all tokens
]


class Client:
    """Makes calls with a certificate and an optional token."""

    def __init__(self, node, token=None, **certificate):
        self.channel = node.cluster.channel(node.client_port, **certificate)
        self.metadata = [("token", token)] if token else []

    def call(self, method, request):
        """Returns the first response, or the error. A watch reports its errors in the response."""
        call = self.channel.unary_stream(f"/{method}", None, None)(
            request, metadata=self.metadata, timeout=WAIT_TIMEOUT_S
        )
        try:
            return next(call, b"")
        except grpc.RpcError as error:
            return error
        finally:
            call.cancel()

    def login(self, name, password=None):
        response = self.call("etcdserverpb.Auth/Authenticate", field(1, name) + field(2, password or name))
        assert isinstance(response, bytes), response
        return etcdrpc.AuthenticateResponse.FromString(response).token
