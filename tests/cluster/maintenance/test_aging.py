# SPDX-License-Identifier: Apache-2.0
"""Tests that a node with a 512 MiB disk and 256 MiB of memory keeps serving without an operator, however much is
written.

Retention and token lifetimes are seconds instead of days. Clients overwrite objects as Kubernetes does, watch
them, take locks, and read audited records, through restarts and a password change. A soak run writes 20 times the
disk's size.
"""

import collections
import concurrent.futures
import os
import random
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.admin import admin, metric
from harness.audit import cluster as audited
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.faults import disk
from harness.faults.disk import MIB, Disk
from harness.library.client import connect
from harness.process import peak_mib
from harness.runner.soak import SOAK

DISK_BYTES = 512 * MIB
TOTAL_BYTES = DISK_BYTES * (20 if SOAK else 1)
OBJECTS = {"key": b"/registry/", "range_end": b"/registry0"}
WRONG_PASSWORD = "etcdserver: authentication failed, invalid user ID or password"
TEMPORARY = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED, grpc.StatusCode.RESOURCE_EXHAUSTED)


class Application:
    """Clients that share one user. Each step runs in a loop on its own thread. It fails by raising or returning False."""

    def __init__(self, node, channel):
        self.node = node
        self.kv = rpc_pb2_grpc.KVStub(channel)
        self.auth = rpc_pb2_grpc.AuthStub(channel)
        self.watch = channel.unary_stream(
            "/etcdserverpb.Watch/Watch", rpc_pb2.WatchRequest.SerializeToString, rpc_pb2.WatchResponse.FromString
        )
        self.password = "First-password-1"
        self.token = "none"
        self.is_stopping = False
        self.written_bytes = 0
        self.objects = {}  # key: the last acknowledged revision and value
        self.steps = collections.Counter()
        self.errors = collections.Counter()

    def options(self):
        return {"metadata": [("token", self.token)], "timeout": 10}

    def log_in(self):
        self.token = self.auth.Authenticate(
            rpc_pb2.AuthenticateRequest(name="care", password=self.password), timeout=WAIT_TIMEOUT_S
        ).token

    def run(self, step):
        needs_login = False
        while not self.is_stopping:
            try:
                if needs_login:
                    self.log_in()
                    needs_login = False
                self.steps[step.__name__] += step() is not False
            except grpc.RpcError as error:
                self.errors[error.details()] += 1
                needs_login = needs_login or "auth" in error.details()
                assert "auth" in error.details() or error.code() in TEMPORARY, error
                time.sleep(0.05)

    def update_objects(self):
        keys = [b"/registry/pods/%d" % number for number in random.sample(range(200), 8)]
        values = [os.urandom(random.choice((2 << 10, 16 << 10, 180 << 10))) for _ in keys]
        puts = [
            rpc_pb2.RequestOp(request_put=rpc_pb2.PutRequest(key=key, value=value)) for key, value in zip(keys, values)
        ]
        revision = self.kv.Txn(rpc_pb2.TxnRequest(success=puts), **self.options()).header.revision
        self.objects.update({key: (revision, value) for key, value in zip(keys, values)})
        self.written_bytes += sum(map(len, values))

    def list_and_watch(self):
        revision = self.kv.Range(rpc_pb2.RangeRequest(**OBJECTS, limit=20), **self.options()).header.revision
        create = rpc_pb2.WatchCreateRequest(**OBJECTS, start_revision=revision + 1)
        responses = self.watch(rpc_pb2.WatchRequest(create_request=create), **self.options())
        next((response for response in responses if response.events or response.canceled), None)
        responses.cancel()
        time.sleep(0.2)

    def read_audited_record(self):
        self.kv.Range(rpc_pb2.RangeRequest(key=b"person/%d" % random.randrange(1000)), **self.options())
        time.sleep(0.01)

    def take_lock(self):
        """Uses the client library, which must log in and retry by itself."""
        with connect(self.node.cluster, user="care", password=self.password) as client:
            result = client.acquire("/locks/job", ttl=5, expect=None)
            if result.code == "OK":
                result = client.release(expect=None)
        if result.code != "OK":
            self.errors[f"lock: {result.message}"] += 1
        time.sleep(0.3)
        return result.code == "OK"

    def list_objects(self):
        try:
            self.log_in()
            return {kv.key: kv for kv in self.kv.Range(rpc_pb2.RangeRequest(**OBJECTS), **self.options()).kvs}
        except grpc.RpcError:  # the last writes may have filled the database until the next compaction
            return None

    def check_objects(self):
        """An update whose response was lost may be newer than the last acknowledged one."""
        stored = wait_for(self.list_objects, "the list of all objects")
        for key, (revision, value) in self.objects.items():
            assert stored[key].mod_revision > revision or stored[key].value == value


@pytest.fixture
def node(tmp_path):
    if disk.missing():
        pytest.skip(disk.missing())
    cluster = Cluster(
        tmp_path,
        1,
        storage={"disk_reserve_bytes": 256 * MIB, "history_retention": "1s"},
        auth={"token_idle_timeout": "5s", "token_max_age": "5s"},
    )
    cluster.top_level["memory_limit_bytes"] = 256 * MIB
    only = cluster.nodes[0]
    small_disk = Disk(only.dir / "disk", DISK_BYTES)
    try:
        only.data_dir = small_disk.mountpoint / "data"
        audited.configure([only], retention="2s")
        cluster.start()
        yield only
    finally:
        cluster.close()
        small_disk.close()


def set_password(cluster, command, password):
    cluster.etcdctl("user", command, "care", "--interactive=false", stdin=password + "\n")


def enable_authentication(cluster, password):
    set_password(cluster, "add", password)
    for line in (
        "user add root --no-password",
        "user grant-role root root",
        "user add app --no-password",
        "user grant-role app root",
        "role add care",
        "role grant-permission care readwrite / --prefix",
        "role grant-permission care read person/ --prefix",
        "user grant-role care care",
        "role add root",
        "role grant-permission root readwrite person/ --prefix",
        "auth enable",
    ):
        cluster.strongroom(*line.split())


def test_no_operator_is_needed_and_no_client_is_stuck(node):
    def restart(stop):
        print(f"peak memory: {peak_mib(node)} MiB")
        assert peak_mib(node) < 220
        stop()
        node.start()

    def change_password():
        set_password(node.cluster, "passwd", "Second-password-2")
        wait_for(
            lambda: application.errors[WRONG_PASSWORD] > 20, "more attempts with the old password than a lockout needs"
        )
        application.password = "Second-password-2"

    def wait_for_progress(written_bytes):
        def has_passed(steps):
            for client in clients:
                assert not client.done(), client.result()
            return all(application.steps[name] > count for name, count in steps.items())

        before = {step.__name__: application.steps[step.__name__] for step in steps}
        wait_for(lambda: has_passed(before), "every client to make progress")
        while application.written_bytes < written_bytes:
            before = {"update_objects": application.steps["update_objects"]}
            wait_for(lambda: has_passed(before), "a write")

    with node.channel() as channel, concurrent.futures.ThreadPoolExecutor(4) as pool:
        application = Application(node, channel)
        enable_authentication(node.cluster, application.password)
        steps = (
            application.update_objects,
            application.list_and_watch,
            application.read_audited_record,
            application.take_lock,
        )
        clients = [pool.submit(application.run, step) for step in steps]
        events = (lambda: restart(node.kill), change_password, lambda: restart(node.stop))
        try:
            for number, event in enumerate(events, 1):
                wait_for_progress(TOTAL_BYTES * number // 4)
                event()
            wait_for_progress(TOTAL_BYTES)
        finally:
            application.is_stopping = True
            print(dict(application.steps), dict(application.errors))
        for client in clients:
            client.result(WAIT_TIMEOUT_S)
        application.check_objects()
    assert peak_mib(node) < 220
    wait_for(lambda: admin(node, "/health")[0] == 200, "the node to be healthy")
    wait_for(lambda: audited.status(node.cluster)["log"]["first"] > 1, "old audit entries to be pruned")
    assert metric(node, "compact_revision") > 0
