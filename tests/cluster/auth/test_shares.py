# SPDX-License-Identifier: Apache-2.0
"""One identity takes all that it can of a resource. It must be limited and named, and its neighbor must not notice.

tests/unit/node/api/core/test_shares.c covers the limits on time, with a clock of its own.
"""

import contextlib
import itertools
import os
import socket
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import http2, messages
from harness.admin import metric
from harness.auth.users import run_confirmed
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.settings import configure, reload

MIB = 1 << 20
SETTINGS = {
    "auth.required": True,
    "audit.enabled": True,
    "audit.read_prefixes": ["care/", "jobs/audited"],
    "memory_limit_bytes": 256 * MIB,
    "erasure.subjects": ["care/*/", "jobs/*/"],
    "erasure.grace_period": "1d",
    "cluster.administrators": ["root", "officer"],
    "access.users": [{"name": "root", "roles": ["compact"]}],
}
TINY = {"client.share_percent": 1}


class User:
    """Has all permissions for its own prefix, or no role."""

    def __init__(self, node, name, has_role=True):
        self.node, self.name, cluster = node, name, node.cluster
        cluster.pki.client(name)
        commands = [
            ("user", "add", name, "--no-password"),
            ("role", "add", name),
            ("user", "grant-role", name, name),
            *(("role", "grant-permission", name, right, f"{name}/", "--prefix") for right in ("readwrite", "erase")),
        ]
        for words in commands if has_role else commands[:1]:
            run_confirmed(cluster, *words)
        self.channel = node.channel(client=name)

    def start(self, method, request, **options):
        path = f"/strongroom.v1.{method}" if method.startswith(("Erasure", "Blob")) else f"/etcdserverpb.{method}"
        return self.channel.unary_unary(path).future(
            request.SerializeToString(), WAIT_TIMEOUT_S, wait_for_ready=True, **options
        )

    def call(self, method, request, **options):
        """Returns the error, or None."""
        future = self.start(method, request, **options)
        return future.exception() and future.details()

    def put(self, key="k", size=1, **options):
        return self.call(
            "KV/Put", messages.PutRequest(key=f"{self.name}/{key}".encode(), value=os.urandom(size)), **options
        )

    def erasure(self, step, subject):
        return self.call(
            f"Erasure/{step}", messages.EraseRequest(subject=f"{self.name}/{subject}/".encode(), reason="test")
        )

    def watch(self, count, key=b""):
        """Returns the open stream, and why it got fewer watchers."""
        request = messages.WatchRequest(create_request={"key": self.name.encode() + b"/" + key}).SerializeToString()
        stream = self.channel.stream_stream("/etcdserverpb.Watch/Watch", None, messages.WatchResponse.FromString)(
            iter([request] * count), WAIT_TIMEOUT_S
        )
        return stream, next((each.cancel_reason for each in itertools.islice(stream, count) if each.canceled), None)

    def is_named(self, resource):
        return metric(
            self.node, f'share_limited_total{{identity="{self.name}",resource="{resource}"}}'
        ) > 0 and f"identity={self.name} resource={resource}" in self.node.log().replace('"', "")

    def exhaust(self, resource, action, count):
        error = next(filter(None, map(action, range(count))), None)
        assert error == f'strongroom: the identity has used up its share: {resource} of "{self.name}"'
        wait_for(lambda: self.is_named(resource), "the metric and the log")

    def is_served(self):
        return not (
            self.put("1/k", metadata=messages.with_id(time.time_ns()))
            or self.call("KV/Range", messages.RangeRequest(key=f"{self.name}/1/k".encode()))
            or self.call("Lease/LeaseGrant", messages.LeaseGrantRequest(TTL=600))
            or self.watch(1)[1]
        )


def start(cluster, settings, names=("care", "jobs")):
    cluster.pki.client("root")
    cluster.pki.client("officer")
    cluster.caller = "root"
    configure(cluster.nodes[0], {**SETTINGS, **settings})
    cluster.start()
    return [User(cluster.nodes[0], name) for name in names]


def delete_nothing(user, number):
    key = f"{user.name}/{number}".encode() + b"x" * 32000
    return user.call("KV/DeleteRange", messages.DeleteRangeRequest(key=key + b"a", range_end=key + b"b"))


def test_the_share_of_the_audit_log_survives_a_restart_and_grows_with_the_budget(one_node):
    care, jobs = start(one_node, {"audit.budget_bytes": MIB})
    wait_for(lambda: metric(jobs.node, "audit_budget_bytes") == MIB, "the budget")
    jobs.exhaust("audit_bytes", lambda i: delete_nothing(jobs, i), 2000)
    assert "audit_bytes" in jobs.call("KV/Range", messages.RangeRequest(key=b"jobs/audited"))
    assert "audit_bytes" in jobs.watch(1, b"audited")[1]
    assert care.is_served()
    assert jobs.node.stop() == 0
    one_node.start()
    wait_for(
        lambda: metric(jobs.node, 'share_used_ratio{identity="jobs",resource="audit_bytes"}') > 1, "the old account"
    )
    reload(jobs.node, SETTINGS, client="root")
    wait_for(jobs.is_served, "the larger budget")


def test_the_only_application_is_not_limited(one_node):
    [care] = start(one_node, {**TINY, "audit.budget_bytes": MIB // 8, "storage.quota_bytes": 32 * MIB}, ["care"])
    User(care.node, "idle", has_role=False)
    one_node.etcdctl("get", "other")
    assert not any(delete_nothing(care, i) for i in range(20))
    wait_for(lambda: metric(care.node, "audit_bytes") > metric(care.node, "audit_budget_bytes"), "a flush")
    assert not any(care.call("KV/Range", messages.RangeRequest(key=b"care/" + b"x" * 30000)) for _ in range(20))
    assert care.is_served() and "exceeds its share" not in care.node.log()


def test_a_writer_near_the_quota_leaves_readers_their_share_of_the_audit_log(one_node):
    care, jobs = start(one_node, {"storage.quota_bytes": 16 * MIB, "audit.budget_bytes": 64 * MIB})
    jobs.exhaust("database_bytes", lambda i: jobs.put(f"1/{i}", MIB // 8), 1000)

    def entries_pass_the_quota():
        for _ in range(20):
            assert care.call("KV/Range", messages.RangeRequest(key=b"care/" + os.urandom(15000))) is None
        return metric(care.node, "db_in_use_bytes") > 17 * MIB

    wait_for(entries_pass_the_quota, "the audit log to grow")


def test_compaction_returns_a_share_of_the_database(one_node):
    care, jobs = start(one_node, {"storage.quota_bytes": 16 * MIB})
    jobs.exhaust("database_bytes", lambda _: jobs.put(size=MIB // 8), 200)
    wait_for(lambda: metric(jobs.node, "db_in_use_bytes") > 11 * MIB, "a flush")
    assert care.is_served()
    assert not jobs.call("KV/DeleteRange", messages.DeleteRangeRequest(key=b"jobs/k"))
    one_node.etcdctl("compact", str(one_node.revision()))
    wait_for(
        lambda: metric(jobs.node, 'share_used_ratio{identity="jobs",resource="database_bytes"}') < 0.5, "the compaction"
    )
    assert jobs.is_served()


def test_a_deleted_blob_returns_to_the_share_of_its_owner(one_node, tmp_path):
    def used_ratio():
        return metric(care.node, 'share_used_ratio{identity="care",resource="database_bytes"}')

    def is_returned():
        assert not jobs.put()
        one_node.etcdctl("compact", str(one_node.revision()))
        return used_ratio() < 0.2

    care, jobs = start(one_node, {"storage.quota_bytes": 32 * MIB})
    assert not any(jobs.put(i, MIB) for i in range(14))
    (tmp_path / "scan").write_bytes(os.urandom(10 * MIB))
    one_node.strongroom("blob", "put", "care/scan", "--file", tmp_path / "scan", client="care")
    wait_for(lambda: used_ratio() > 0.7, "the blob to be charged")
    create = "Blob/Create", messages.BlobUploadRequest(key=b"care/other", size=9 * MIB // 2)
    wait_for(lambda: "database_bytes" in (care.call(*create) or ""), "the share to reject the size")
    one_node.strongroom("del", "care/scan", client="care")
    wait_for(is_returned, "the share")
    assert not care.call(*create)


def test_compaction_returns_space_to_the_identity_that_freed_it(one_node):
    def used_ratio():
        return metric(care.node, 'share_used_ratio{identity="care",resource="database_bytes"}')

    care, jobs = start(one_node, {"storage.quota_bytes": 16 * MIB})
    assert not any(jobs.put(i, MIB // 2) for i in range(20))
    assert not any(care.put(key, MIB * 3 // 4) for key in ("replaced", "replaced", "deleted"))
    assert not care.call("KV/DeleteRange", messages.DeleteRangeRequest(key=b"care/deleted"))
    assert not care.call("Lease/LeaseGrant", messages.LeaseGrantRequest(ID=1, TTL=600))
    assert not care.call("KV/Put", messages.PutRequest(key=b"care/leased", value=os.urandom(MIB * 3 // 4), lease=1))
    assert not care.call("Lease/LeaseRevoke", messages.LeaseRevokeRequest(ID=1))
    wait_for(lambda: used_ratio() > 0.6, "four values to be charged")
    one_node.etcdctl("compact", str(one_node.revision()))
    wait_for(lambda: used_ratio() < 0.25, "three of them to be returned")


def test_erasures_fill_neither_the_database_nor_the_list_of_hidden_subjects(one_node):
    care, jobs = start(one_node, {"storage.quota_bytes": 32 * MIB})
    jobs.exhaust("hidden_subjects", lambda i: jobs.erasure("Erase", f"{i}{'x' * 30000}"), 20)
    assert not care.erasure("Erase", 2)
    for i in range(2):
        one_node.strongroom("pending", "cancel", f"jobs/{i}{'x' * 30000}/", "--reason", "junk", client="root")
    wait_for(lambda: not jobs.erasure("Erase", 2), "the cancellations")
    jobs.exhaust("database_bytes", lambda i: jobs.put(f"1/{i}", MIB), 40)
    jobs.exhaust("database_bytes", lambda _: jobs.erasure("Erase", 1) or jobs.erasure("Cancel", 1), 20)
    assert care.is_served()


def test_subjects_and_watchers_have_shares(one_node):
    at_once = {"erasure.grace_period": "0"}  # lifting the shares weakens the policy
    care, jobs = start(one_node, {**TINY, **at_once})
    jobs.exhaust(
        "subjects",
        lambda i: jobs.call(
            "KV/Txn",
            messages.TxnRequest(success=[{"request_put": {"key": b"jobs/%d/k" % (100 * i + j)}} for j in range(100)]),
        ),
        200,
    )
    assert jobs.is_served()  # for the subjects that it has
    for resource, count, key in (("watchers", 1000, b""), ("watched_key_bytes", 10, b"x" * 30000)):
        stream, reason = jobs.watch(count, key)
        jobs.exhaust(resource, lambda _, reason=reason: reason, 1)
        assert care.is_served()
        stream.cancel()
        wait_for(jobs.is_served, "the watchers to be freed")
    reload(jobs.node, {**SETTINGS, **at_once, "client.share_percent": 0}, client="root")
    wait_for(lambda: not jobs.put("new/k"), "the limits to end")


def test_a_user_without_a_role_gets_few_leases_and_request_ids(one_node):
    def grant(i):
        return idle.call("Lease/LeaseGrant", messages.LeaseGrantRequest(ID=i + 1, TTL=600))

    [care] = start(one_node, TINY, ["care"])
    idle = User(care.node, "idle", has_role=False)
    idle.exhaust("leases", grant, 30)
    assert care.is_served()
    for i in range(3):
        one_node.etcdctl("lease", "revoke", str(i + 1))
    assert not grant(0)
    idle.exhaust(
        "request_ids",
        lambda i: idle.call(
            "Lease/LeaseRevoke", messages.LeaseRevokeRequest(ID=99), metadata=messages.with_id(i + 1)
        ).replace("etcdserver: requested lease not found", ""),
        200,
    )
    assert care.is_served()


def test_unread_responses_leave_memory_for_the_others(one_node):
    care, jobs = start(one_node, {})
    assert not care.put(size=MIB) and not any(jobs.put(i, MIB // 4) for i in range(60))
    request = messages.RangeRequest(key=b"jobs/0", range_end=b"jobs/:").SerializeToString()
    channels = [jobs.node.channel(client="jobs") for _ in range(30)]
    streams = [channel.unary_stream("/etcdserverpb.KV/RangeStream")(request) for channel in channels * 2]
    wait_for(lambda: jobs.is_named("response_bytes"), "the reader to be paused")
    assert metric(jobs.node, "client_response_bytes") < 32 * MIB
    assert not care.call("KV/Range", messages.RangeRequest(key=b"care/k"))
    for stream in streams:
        stream.cancel()
    wait_for(lambda: not jobs.put(), "the memory to be freed")


def send_frames(stack, node, client, frames):
    """Opens a connection until @stack closes, and waits until the node has read @frames or has closed it."""
    with contextlib.suppress(OSError):
        stream = stack.enter_context(
            node.cluster.tls_context(client).wrap_socket(
                socket.create_connection((node.address, node.client_port), WAIT_TIMEOUT_S), server_hostname=node.address
            )
        )
        stream.sendall(http2.PREFACE + http2.settings() + frames + http2.frame(http2.PING, payload=bytes(8)))
        next(kind for kind, *_ in http2.receive(stream) if kind == http2.PING)


@pytest.mark.parametrize("with_token", [False, True])
def test_leaked_connections_streams_and_requests_have_shares(one_node, with_token):
    care, jobs = start(one_node, {"client.share_percent": 2})
    node, client, token = jobs.node, "jobs", b""
    if with_token:  # with the certificate of its neighbor
        one_node.etcdctl("user", "delete", "jobs")
        run_confirmed(one_node, "user", "add", "jobs", env={"STRONGROOM_NEW_PASSWORD": "a long password"})
        run_confirmed(one_node, "user", "grant-role", "jobs", "jobs")
        login = rpc_pb2_grpc.AuthStub(care.channel).Authenticate(
            rpc_pb2.AuthenticateRequest(name="jobs", password="a long password")
        )
        client, token = "care", http2.field(b"token", login.token.encode())

    def unfinished(method, count, body=b""):
        return b"".join(
            http2.frame(http2.HEADERS, http2.END_HEADERS, 2 * i + 1, http2.request(b"/etcdserverpb." + method) + token)
            + http2.frame(http2.DATA, 0, 2 * i + 1, body)
            for i in range(count)
        )

    for resource, connections, frames, gauge, most in (
        ("connections", 40, unfinished(b"Watch/Watch", 1), "client_connections", 20),
        ("open_calls", 4, unfinished(b"Watch/Watch", 100), "client_open_calls", 250),
        (
            "request_bytes",
            4,
            unfinished(b"KV/Put", 30, (16001).to_bytes(5, "big") + bytes(16000)),
            "client_arriving_bytes",
            MIB,
        ),
    ):
        with contextlib.ExitStack() as stack:
            for _ in range(connections):
                send_frames(stack, node, client, frames)
            wait_for(lambda resource=resource: jobs.is_named(resource), resource)
            wait_for(lambda gauge=gauge, most=most: metric(node, gauge) < most, gauge)
            assert care.is_served() and not care.put(size=30000)
        wait_for(
            lambda resource=resource: not metric(node, f'share_used_ratio{{identity="jobs",resource="{resource}"}}'),
            "the release",
        )


def test_a_burst_on_several_loops_completes(one_node):
    care, jobs = start(one_node, {"client.request_timeout": "2m"})
    request = messages.DeleteRangeRequest(key=b"jobs/a", range_end=b"jobs/b").SerializeToString()
    channels = [jobs.node.channel(client="jobs") for _ in range(4)]

    def burst():
        for future in [
            channel.unary_unary("/etcdserverpb.KV/DeleteRange").future(request) for channel in channels * 50
        ]:
            assert future.code() == grpc.StatusCode.OK
        return jobs.is_named("concurrent_writes")

    wait_for(burst, "calls to wait for each other")
    assert care.is_served()
