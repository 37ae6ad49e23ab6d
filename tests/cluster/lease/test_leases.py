# SPDX-License-Identifier: Apache-2.0
"""Tests that leases last while they are renewed, across leader changes, and that their keys are deleted on expiry."""

import collections
import os
import queue
import re
import signal
import subprocess
import threading
import time

import etcd3
import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import messages as m
from harness.cluster import ATTEMPT_TIMEOUT_S, WAIT_TIMEOUT_S, Cluster, wait_for
from harness.runner.soak import SOAK

SHORT_TTL = 5  # seconds; it must outlast a delayed put or renewal


def grant(node, ttl, lease=0):
    with node.channel() as channel:
        return (
            rpc_pb2_grpc.LeaseStub(channel)
            .LeaseGrant(rpc_pb2.LeaseGrantRequest(TTL=ttl, ID=lease), timeout=WAIT_TIMEOUT_S)
            .ID
        )


def put(node, key, lease):
    with node.channel() as channel:
        rpc_pb2_grpc.KVStub(channel).Put(
            rpc_pb2.PutRequest(key=key.encode(), value=b"1", lease=lease), timeout=WAIT_TIMEOUT_S
        )


def time_to_live(node, lease, keys=False):
    with node.channel() as channel:
        return rpc_pb2_grpc.LeaseStub(channel).LeaseTimeToLive(
            rpc_pb2.LeaseTimeToLiveRequest(ID=lease, keys=keys), timeout=WAIT_TIMEOUT_S
        )


class Renewals:
    """Renews a lease continuously, at any node that responds, until it is reported as expired. alive_until is the
    earliest time at which the lease may expire."""

    def __init__(self, nodes, lease, ttl):
        self.nodes = nodes
        self.lease = lease
        self.ttl = ttl
        self.alive_until = time.monotonic() + ttl
        self.gone_at = None
        self.responses = 0
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.run)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.thread.join()

    def renew_at(self, node):
        requests = queue.Queue()
        with node.channel() as channel:
            responses = rpc_pb2_grpc.LeaseStub(channel).LeaseKeepAlive(
                iter(requests.get, None), timeout=ATTEMPT_TIMEOUT_S
            )
            while not self.stopping.wait(0.2):
                sent_at = time.monotonic()
                requests.put(rpc_pb2.LeaseKeepAliveRequest(ID=self.lease))
                if next(responses).TTL <= 0:
                    self.gone_at = time.monotonic()
                    return
                self.alive_until = sent_at + self.ttl
                self.responses += 1
            requests.put(None)

    def run(self):
        at = 0
        while not self.stopping.is_set() and self.gone_at is None:
            try:
                self.renew_at(self.nodes[at % len(self.nodes)])
            except (grpc.RpcError, StopIteration):
                at += 1
                self.stopping.wait(0.05)


# ---- Unmodified clients ----


def test_etcdctl(shared):
    granted = shared.etcdctl("lease", "grant", "60").stdout
    lease = re.fullmatch(r"lease (\w+) granted with TTL\(60s\)\n", granted).group(1)
    shared.put("lease/a", "1")
    shared.etcdctl("put", "lease/b", "1", f"--lease={lease}")
    shared.etcdctl("put", "lease/c", "1", f"--lease={lease}")
    for node in shared.nodes:
        result = shared.etcdctl("lease", "timetolive", lease, "--keys", nodes=[node]).stdout
        match = re.fullmatch(
            r"lease \w+ granted with TTL\(60s\), remaining\((\d+)s\), "
            r"attached keys\(\[lease/b lease/c\]\)\n",
            result,
        )
        assert match and 50 <= int(match.group(1)) <= 60, result
        assert lease in shared.etcdctl("lease", "list", nodes=[node]).stdout
        result = shared.etcdctl("lease", "keep-alive", "--once", lease, nodes=[node]).stdout
        assert result == f"lease {lease} keepalived with TTL(60)\n"
    assert shared.etcdctl("lease", "revoke", lease).stdout == f"lease {lease} revoked\n"
    assert shared.etcdctl("get", "lease/", "--prefix", "--keys-only").stdout.split() == ["lease/a"]
    assert "already expired" in shared.etcdctl("lease", "timetolive", lease).stdout
    failed = shared.etcdctl("lease", "revoke", lease, check=False)
    assert "requested lease not found" in failed.stderr
    failed = shared.etcdctl("put", "lease/b", "1", f"--lease={lease}", check=False)
    assert "requested lease not found" in failed.stderr
    shared.etcdctl("del", "lease/a")


def test_etcdctl_lock_and_elect(shared):
    """A waiter acquires the lock when its holder dies."""
    assert shared.etcdctl("lock", "lock/a", "echo", "held").stdout == "held\n"
    holder = subprocess.Popen(shared.etcdctl_command("lock", "lock/a"), stdout=subprocess.PIPE, text=True)
    assert holder.stdout.readline().startswith("lock/a/")
    waiter = subprocess.Popen(
        shared.etcdctl_command("lock", "lock/a", "echo", "mine"), stdout=subprocess.PIPE, text=True
    )
    wait_for(
        lambda: len(shared.etcdctl("get", "lock/a", "--prefix", "--keys-only").stdout.split()) == 2,
        "the second to queue",
    )
    assert waiter.poll() is None
    holder.kill()  # its lease expires
    holder.wait()
    assert waiter.communicate(timeout=WAIT_TIMEOUT_S)[0] == "mine\n"
    leader = subprocess.Popen(shared.etcdctl_command("elect", "election", "first"), stdout=subprocess.PIPE, text=True)
    assert leader.stdout.readline().startswith("election/")
    assert leader.stdout.readline() == "first\n"
    leader.send_signal(signal.SIGINT)
    leader.wait(timeout=WAIT_TIMEOUT_S)


def test_a_leader_with_a_large_value_can_be_read(shared):
    value = os.urandom(1_200_000)
    lease = grant(shared.nodes[0], 60)
    with shared.nodes[0].channel() as channel:

        def call(method, request):
            return channel.unary_unary(f"/v3electionpb.Election/{method}")(
                request.SerializeToString(), timeout=WAIT_TIMEOUT_S
            )

        leader = m.CampaignResponse.FromString(call("Campaign", m.CampaignRequest(name=b"large", lease=lease))).leader
        call("Proclaim", m.ProclaimRequest(leader=leader, value=value))
        assert m.LeaderResponse.FromString(call("Leader", m.LeaderRequest(name=b"large"))).kv.value == value


def test_python_etcd3(shared):
    client = etcd3.client(
        host="127.0.0.1",
        port=shared.nodes[1].client_port,
        ca_cert=shared.pki.path("ca.crt"),
        cert_cert=shared.pki.path("app.crt"),
        cert_key=shared.pki.path("app.key"),
        timeout=WAIT_TIMEOUT_S,
    )
    lease = client.lease(30)
    client.put("py/lease", "1", lease=lease)
    assert lease.granted_ttl == 30 and 20 <= lease.remaining_ttl <= 30
    assert lease.keys == [b"py/lease"]
    assert [response.TTL for response in lease.refresh()] == [30]
    lease.revoke()
    assert client.get("py/lease")[0] is None
    client.close()


# ---- Expiry ----


def test_an_expired_lease_deletes_its_keys(shared):
    revision = shared.revision()  # read first, because a lease may expire before the last put
    granted_at = time.monotonic()
    leases = []
    for node in shared.nodes:
        leases.append(lease := grant(node, SHORT_TTL))
        put(shared.nodes[0], f"ends/{lease}/1", lease)
        put(shared.nodes[0], f"ends/{lease}/2", lease)
    wait_for(lambda: shared.etcdctl("get", "ends/", "--prefix").stdout == "", "all leases to expire")
    assert time.monotonic() - granted_at >= SHORT_TTL
    assert shared.revision() == revision + 3 * len(leases)  # two puts and one expiry for each lease
    for lease in leases:
        assert time_to_live(shared.nodes[0], lease).TTL == -1


def test_a_renewed_lease_does_not_expire(shared):
    node = shared.followers()[0]
    lease = grant(node, SHORT_TTL)
    put(node, "lives", lease)
    with Renewals([node], lease, SHORT_TTL) as renewals:
        time.sleep(2 * SHORT_TTL + 1)
        assert shared.get("lives") == "1"
        assert renewals.responses > 5 and renewals.gone_at is None
    wait_for(lambda: shared.get("lives") is None or shared.get("lives") == "", "the lease to expire")
    assert time.monotonic() >= renewals.alive_until


def assert_alive_for(cluster, key, renewals, seconds):
    """Asserts that the key exists as long as the renewals guarantee its lease."""
    until = time.monotonic() + seconds
    while time.monotonic() < until:
        began_at = time.monotonic()
        try:
            value = cluster.get(key, timeout=ATTEMPT_TIMEOUT_S)
        except Exception:
            continue
        assert value == "1" or began_at >= renewals.alive_until, "the lease expired early"
        assert renewals.gone_at is None


def test_leases_survive_leader_changes(cluster):
    """A renewed lease survives two killed leaders and a paused one. An idle lease still expires."""
    cluster.wait_ready()
    lease = grant(cluster.nodes[0], 10)  # long enough to fail over on a slow machine
    idle = grant(cluster.nodes[0], 4)
    put(cluster.nodes[0], "held", lease)
    put(cluster.nodes[0], "idle", idle)
    with Renewals(cluster.nodes, lease, 10) as renewals:
        for _ in range(2):
            leader = cluster.wait_leader()
            leader.kill()
            assert_alive_for(cluster, "held", renewals, 5)
            leader.start()
            cluster.wait_ready()
        wait_for(lambda: not cluster.get("idle"), "the idle lease to expire")
        leader = cluster.wait_leader()
        leader.process.send_signal(signal.SIGSTOP)
        try:
            assert_alive_for(cluster, "held", renewals, 6)
        finally:
            leader.process.send_signal(signal.SIGCONT)
        assert_alive_for(cluster, "held", renewals, 5)
        assert renewals.responses > 10
    wait_for(lambda: not cluster.get("held"), "the lease to expire without renewals")
    assert time.monotonic() >= renewals.alive_until


def test_leases_survive_a_restart_of_all_nodes(cluster):
    cluster.wait_ready()
    lease = grant(cluster.nodes[0], 1000)
    for i in range(100):  # more than a memtable holds
        put(cluster.nodes[0], f"kept/{i:03}", lease)
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start()
    cluster.wait_ready()
    for node in cluster.nodes:
        result = time_to_live(node, lease, keys=True)
        assert result.grantedTTL == 1000 and 990 <= result.TTL <= 1000
        assert sorted(result.keys) == [f"kept/{i:03}".encode() for i in range(100)]
    cluster.etcdctl("lease", "revoke", f"{lease:x}")
    assert cluster.get("kept/000") in (None, "")


# ---- Many leases ----


@pytest.fixture
def default_cluster(tmp_path):
    """A cluster with default settings; the fixture "cluster" has tiny buffers."""
    cluster = Cluster(tmp_path, 3)
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


def test_many_leases(default_cluster, record_property):
    """Each lease has a key, is renewed through a follower, and survives a leader change."""
    cluster = default_cluster
    count = 100000 if SOAK else 5000
    cluster.wait_ready()
    follower = cluster.followers()[0]
    with follower.channel() as channel:
        leases = rpc_pb2_grpc.LeaseStub(channel)
        puts = rpc_pb2_grpc.KVStub(channel)

        def in_flight(calls):
            waiting = collections.deque()
            for call in calls:
                waiting.append(call)
                if len(waiting) > 1000:
                    waiting.popleft().result()
            for call in waiting:
                call.result()

        began_at = time.monotonic()
        in_flight(
            leases.LeaseGrant.future(rpc_pb2.LeaseGrantRequest(TTL=600, ID=i), timeout=WAIT_TIMEOUT_S)
            for i in range(1, count + 1)
        )
        granted_s = time.monotonic() - began_at
        in_flight(
            puts.Put.future(rpc_pb2.PutRequest(key=b"many/%d" % i, lease=i), timeout=WAIT_TIMEOUT_S)
            for i in range(1, count + 1)
        )
        began_at = time.monotonic()
        responses = leases.LeaseKeepAlive(rpc_pb2.LeaseKeepAliveRequest(ID=i) for i in range(1, count + 1))
        assert [response.TTL for response in responses] == [600] * count
        renewed_s = time.monotonic() - began_at
    cluster.wait_leader().kill()
    cluster.wait_leader()
    assert time_to_live(follower, count, keys=True).keys == [b"many/%d" % count]
    began_at = time.monotonic()
    with follower.channel() as channel:
        stub = rpc_pb2_grpc.LeaseStub(channel)
        in_flight(
            stub.LeaseRevoke.future(rpc_pb2.LeaseRevokeRequest(ID=i), timeout=WAIT_TIMEOUT_S)
            for i in range(1, count + 1)
        )
    revoked_s = time.monotonic() - began_at
    assert cluster.etcdctl("get", "many/", "--prefix", "--keys-only", "--limit=1").stdout == ""
    record_property(
        "figures",
        f"{count / granted_s:.0f} grants/s, {count / renewed_s:.0f} renewals/s, {count / revoked_s:.0f} revokes/s",
    )
