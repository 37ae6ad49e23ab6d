# SPDX-License-Identifier: Apache-2.0
"""Enables and queries the audit log, and checks its entries under faults."""

import collections
import concurrent.futures
import datetime
import itertools
import json
import os
import random
import signal
import threading
import time

import grpc
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import messages as m
from harness.cluster import wait_for
from harness.command import cli_json
from harness.erasure.cluster import call

READS = "person/"  # reads of these keys are audited
INCOMPLETE = 5  # the exit code of a search that the log does not cover


def configure(nodes, **section):
    for node in nodes:
        node.audit = {"enabled": True, "read_prefixes": [READS], **section}
        node.write_config()


def start_requiring_attribution(cluster, prefix):
    """Audits all access below the prefix, which the client app may use only for an end user. root is an administrator,
    and has a grant without that rule."""
    cluster.pki.client("root")
    for node in cluster.nodes:
        node.subjects, node.grace_period_ms = ["care/*/"], None
    configure(cluster.nodes, read_prefixes=[prefix])
    cluster.start()
    for line in (
        "role add root",
        "role add care",
        "user add root --no-password",
        "user add app --no-password",
        "user grant-role root root",
        "user grant-role app care",
        f"role grant-permission root readwrite {prefix} --prefix",
        f"role grant-permission care readwrite {prefix} --prefix",
        f"role grant-permission care erase {prefix} --prefix",
        f"role require-attribution care {prefix} --prefix",
        "auth enable",
    ):
        cluster.strongroom(*line.split(), client="root")
    cluster.caller = "root"


def status(cluster, **options):
    return cli_json(cluster, "audit", "status", **options)[0]


def search(cluster, *words, **options):
    """Returns the matching entries, also if the log does not cover the whole search."""
    done = cluster.strongroom("audit", "search", *words, "-o", "json", **{**options, "check": False})
    assert done.returncode in (0, INCOMPLETE), done.stderr
    return list(map(json.loads, done.stdout.splitlines()))


def now():
    """Returns a time for --since or --until that no entry of an earlier or later call has."""
    time.sleep(0.002)
    text = datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds")
    time.sleep(0.002)
    return text


def verify(cluster, *words):
    return cli_json(cluster, "audit", "verify", *words)[0]["copies"]


def pad_through(channel, megabytes, prefix=b"pad/"):
    """Adds entries that no search matches. An index page covers one megabyte."""
    for _ in range(int(35 * megabytes)):
        call(channel, m.DeleteRangeRequest(key=prefix + os.urandom(15000).hex().encode()))


def pad(cluster, megabytes):
    with cluster.nodes[0].channel() as channel:
        pad_through(channel, megabytes)


def flush(cluster):
    for node in cluster.nodes:
        assert node.stop() == 0
    cluster.start()


class Chaos:
    """Writes and reads distinct keys while nodes are killed and paused, and records which calls succeeded."""

    def __init__(self, cluster, rounds):
        self.written = {}  # key: revision
        self.read = set()
        self.stopping = threading.Event()
        channels = [node.channel() for node in cluster.nodes]
        self.stubs = [rpc_pb2_grpc.KVStub(channel) for channel in channels]
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            clients = [pool.submit(self.client, number) for number in range(4)]
            try:
                for number in range(rounds):
                    self.inject_fault(cluster, number)
            finally:
                self.stopping.set()
            for client in clients:
                client.result()
        for channel in channels:
            channel.close()

    def call(self, method, request, **options):
        while not self.stopping.is_set():
            time.sleep(0.01)
            try:
                return getattr(random.choice(self.stubs), method)(request, timeout=1, **options)
            except grpc.RpcError:
                pass
        return None

    def client(self, number):
        for i in itertools.takewhile(lambda _: not self.stopping.is_set(), itertools.count()):
            key = f"person/{number}/{i}"
            metadata = [("strongroom-request-id", os.urandom(16).hex())]
            for _ in range(1 + i % 2):  # retry as if the response were lost
                if response := self.call("Put", rpc_pb2.PutRequest(key=key.encode()), metadata=metadata):
                    self.written[key] = response.header.revision
            if self.call("Range", rpc_pb2.RangeRequest(key=key.encode(), serializable=i % 3 == 0)):
                self.read.add(key)

    def wait_more(self):
        goal = len(self.read) + 10
        wait_for(lambda: len(self.read) >= goal, "calls to succeed")

    def inject_fault(self, cluster, number):
        self.wait_more()
        leader = cluster.wait_leader()
        if number % 4 == 3:
            leader.process.send_signal(signal.SIGSTOP)
            self.wait_more()
            leader.process.send_signal(signal.SIGCONT)
        else:
            victims = ([leader], cluster.nodes, cluster.followers()[:1])[number % 4]
            for node in victims:
                node.kill()
            if len(victims) == 1:
                self.wait_more()
            for node in victims:
                node.start()
        cluster.wait_ready()

    def check(self, cluster, node):
        revisions = collections.defaultdict(list)
        for entry in search(cluster, "--prefix", "person/", nodes=[node]):
            revisions[entry["operation"], entry["keys"][0].get("key")].append(entry["revision"])
        assert all(revisions["put", key] == [revision] for key, revision in self.written.items())
        assert all(revisions["range", key] for key in self.read)
        return f"{len(self.written)} writes, {len(self.read)} reads"
