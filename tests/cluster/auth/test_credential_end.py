# SPDX-License-Identifier: Apache-2.0
"""Tests that leases, lock waiters, and nodes that are cut off stop serving a credential that has ended."""

import queue
from contextlib import closing

import grpc
import pytest

from harness import messages as m
from harness.audit import cluster as audited
from harness.auth.users import setup_users
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.erasure.cluster import call, method, send

STALE_READ = m.RangeRequest(key=b"care/a", serializable=True)


def start_with_users(cluster):
    cluster.start()
    setup_users(cluster)
    for name in ("root", "writer"):
        cluster.pki.client(name)
    cluster.caller = "root"


@pytest.fixture
def writer(one_node):
    """A channel of the user `writer`, who holds a lock with lease 1. Lease 2 has no keys."""
    audited.configure(one_node.nodes)
    start_with_users(one_node)
    with one_node.nodes[0].channel(client="writer") as channel:
        for lease in (1, 2):
            begin(channel, "etcdserverpb.Lease/LeaseGrant", m.LeaseGrantRequest(ID=lease, TTL=600)).result()
        lock(channel, 1).result()
        yield channel


def begin(channel, path, request):
    return method(channel, f"/{path}", request).future(request, timeout=WAIT_TIMEOUT_S)


def lock(channel, lease):
    return begin(channel, "v3lockpb.Lock/Lock", m.LockRequest(name=b"care/lock", lease=lease))


@pytest.mark.parametrize(
    "change, error",
    [
        ("user delete writer", "user name is empty"),
        ("role grant-permission writer read care/ --prefix", "permission denied"),
        ("user passwd writer --interactive=false", "invalid auth token"),
    ],
)
def test_renewals_end_with_the_credential(one_node, writer, change, error):
    login = begin(
        writer, "etcdserverpb.Auth/Authenticate", m.AuthenticateRequest(name="writer", password="www")
    ).result()
    requests = queue.Queue()
    responses = writer.stream_stream("/etcdserverpb.Lease/LeaseKeepAlive", m.LeaseKeepAliveRequest.SerializeToString)(
        iter(requests.get, None), timeout=WAIT_TIMEOUT_S, metadata=[("token", login.token)] if "token" in error else []
    )
    requests.put(m.LeaseKeepAliveRequest(ID=1))
    next(responses)
    one_node.etcdctl(*change.split(), stdin="other\n")
    requests.put(m.LeaseKeepAliveRequest(ID=1))
    requests.put(None)
    with pytest.raises(grpc.RpcError, match=error):
        next(responses)
    wait_for(
        lambda: audited.search(one_node, "--operation", "lease.keep_alive", "--denied", client="root"),
        "the audit entry",
    )


def test_every_key_of_a_large_lease_is_checked(one_node, writer):
    writer.close()
    for i in range(40):
        send(
            one_node.nodes[0],
            m.TxnRequest(success=[{"request_put": {"key": b"care/%d/%d" % (i, k), "lease": 2}} for k in range(128)]),
        )
    for is_foreign in (False, True):
        if is_foreign:
            one_node.etcdctl("put", "other", "v", "--lease=2")
        one_node.nodes[0].stop()  # flushes the keys, which are then read in batches
        one_node.nodes[0].start()
        one_node.wait_ready()
        with one_node.nodes[0].channel(client="writer") as channel:
            renewal = begin(channel, "etcdserverpb.Lease/LeaseKeepAlive", m.LeaseKeepAliveRequest(ID=2))
            assert renewal.code() == (grpc.StatusCode.PERMISSION_DENIED if is_foreign else grpc.StatusCode.OK)


def test_a_waiter_that_may_only_read_does_not_get_the_lock(one_node, writer):
    waiter = lock(writer, 2)
    wait_for(lambda: call(writer, m.RangeRequest(key=b"care/lock/2")).count, "the waiter's key")
    one_node.etcdctl("role", "grant-permission", "writer", "read", "care/", "--prefix")
    one_node.etcdctl("lease", "revoke", "1")
    with pytest.raises(grpc.RpcError, match="permission denied"):
        waiter.result()


def stale_read(node):
    with node.channel(client="writer") as channel:
        try:
            call(channel, STALE_READ)
            return "ok"
        except grpc.RpcError as error:
            return error.details()


def test_a_node_that_is_cut_off_stops_serving_users(tmp_path):
    with closing(Cluster(tmp_path, 3, standbys=1, auth={"max_staleness": "1h"})) as cluster:
        voter, *others, standby = cluster.nodes
        for node in cluster.nodes:
            node.administrators = ["root", "app"]
            node.write_config()
        start_with_users(cluster)
        cluster.wait_ready()
        for node in others:
            node.kill()
        assert stale_read(voter) == stale_read(standby) == "ok"
        voter.stop()
        voter.start()  # it does not know how old its state is
        wait_for(voter.status, "the node to start")
        assert "auth.max_staleness" in stale_read(voter)
        for node in others:
            node.start()
        wait_for(lambda: stale_read(voter) == stale_read(standby) == "ok", "stale reads to resume")

        cluster.apply_policy({"auth.max_staleness": "1s"})
        for node in others:
            node.kill()
        for node in voter, standby:
            wait_for(lambda node=node: "auth.max_staleness" in stale_read(node), "stale reads to fail")
            with node.channel(client="writer") as channel:
                begin(channel, "etcdserverpb.Maintenance/Status", m.StatusRequest()).result()


def test_a_lease_without_keys_belongs_to_its_grantor(one_node, writer):
    def revoke(channel, lease):
        begin(channel, "etcdserverpb.Lease/LeaseRevoke", m.LeaseRevokeRequest(ID=lease)).result()

    [node] = one_node.nodes
    one_node.pki.client("reader")
    one_node.etcdctl("role", "grant-permission", "reader", "write", "jobs/", "--prefix")
    node.stop()
    node.start()
    one_node.wait_ready()
    with node.channel(client="reader") as other, node.channel(client="root") as root:
        with pytest.raises(grpc.RpcError, match="permission denied"):
            call(other, m.PutRequest(key=b"jobs/a", lease=2))
        with pytest.raises(grpc.RpcError, match="permission denied"):
            revoke(other, 2)
        revoke(root, 2)
        begin(root, "etcdserverpb.Lease/LeaseGrant", m.LeaseGrantRequest(ID=3, TTL=600)).result()
        call(other, m.PutRequest(key=b"jobs/a", lease=3))
