# SPDX-License-Identifier: Apache-2.0
"""Searches for valid calls by which a user with one prefix costs a node with 256 MiB the most.

A plan defines which data the user stores, and which calls it then makes. Each plan runs on a new node, which is killed and
restarted at the end. The search alternates between random plans and mutations of the most expensive ones."""

import contextlib
import itertools
import os
import pathlib
import re
import shutil
import threading
import time

import grpc
from etcd3.etcdrpc import rpc_pb2 as pb, rpc_pb2_grpc

from harness.admin import metric
from harness.cluster import Cluster

MIB = 1 << 20
LIMITS = {"entry_cpu_s": 2, "memory_mib": 256, "disk_mib_per_call": 128}
DISK_BYTES_PER_BYTE_SENT = 32  # not counted toward disk_mib_per_call
TIMEOUT_S = 60
ALL = {"key": b"jobs/", "range_end": b"jobs0"}
MARKER = b"jobs/a/prefixed/" + b"0" * 32 + b"/"

CALLS = [
    "attach",
    "attach_untaken",
    "copy",
    "put_previous",
    "compare",
    "count",
    "list",
    "sort",
    "past",
    "own_puts",
    "read_only",
    "lease_keys",
]
DELETES = ["delete", "delete_previous", "revoke"]
GENES = {
    "names": ["chunks", "common_prefix", "subjects"],
    "key_bytes": [0, 0, 0, 120, 460, 4000, 32000],
    "value_bytes": [0, 0, 0, 1000, 60000, 1000000],
    "compressible": [False, True],
    "keys": [400, 4000, 45000, 120000, 600000, 600000],
    "leases": [0, 1, 16],
    "history": ["none", "none", "none", "rewritten", "deleted", "mostly_deleted", "compacted"],
    "watchers": [0, 0, 1, 50],
    "calls": [(), *itertools.permutations(CALLS, 4)],
    "deletes": list(itertools.permutations(DELETES)),
    "operations": [1, 16, 2000, 30000],
    "concurrency": [1, 4, 32],
    "request_ids": [False, True],
}
SIMPLEST = {name: values[0] for name, values in GENES.items()}


def nested(ops):
    """Fits any number of operations into the limit of 128 for each path."""
    while len(ops) > 32:
        ops = [pb.RequestOp(request_txn=pb.TxnRequest(success=ops[at : at + 32])) for at in range(0, len(ops), 32)]
    return ops


def put(**fields):
    return pb.RequestOp(request_put=pb.PutRequest(**fields))


class Meter(threading.Thread):
    """Samples a node. Its figures are memory and processor time, which do not depend on the load of the machine."""

    def __init__(self, node, cost):
        super().__init__()
        self.node, self.cost, self.done = node, cost, threading.Event()
        self.proc = pathlib.Path(f"/proc/{node.process.pid}")

    def __enter__(self):
        self.start()

    def __exit__(self, *_):
        self.done.set()
        self.join()

    def apply_cpu_s(self):
        return (
            sum(
                int((task / "schedstat").read_text().split()[0])
                for task in (self.proc / "task").iterdir()
                if (task / "comm").read_text() == "sr-storage\n"
            )
            / 1e9
        )

    def record(self, name, value):
        self.cost[name] = max(self.cost[name], round(value, 2))

    def run(self):
        entries, since_s = None, 0
        for tick in itertools.takewhile(lambda _: not self.done.wait(0.01), itertools.count()):
            with contextlib.suppress(OSError, TypeError):  # while the node starts, or after it has died
                self.record(
                    "memory_mib", int(re.search(r"RssAnon:\s*(\d+)", (self.proc / "status").read_text())[1]) >> 10
                )
                if tick % 8 == 0:
                    now_s, now_entries = self.apply_cpu_s(), metric(self.node, "apply_duration_seconds_count")
                    if now_entries != entries:
                        entries, since_s = now_entries, self.apply_cpu_s()
                    self.record("entry_cpu_s", now_s - since_s)


class Attacker:
    """Makes the calls of one plan. The node may reject any of them."""

    def __init__(self, plan, channel, cost):
        self.plan, self.channel, self.cost = plan, channel, cost
        self.kv, self.lease = rpc_pb2_grpc.KVStub(channel), rpc_pb2_grpc.LeaseStub(channel)
        self.key_bytes = len(self.key(0)) + 16
        self.count = min(plan["keys"], 300 * MIB // (4 * self.key_bytes + plan["value_bytes"]))
        self.leases = range(1, max(plan["leases"], 1) + 1)
        self.watchers = []
        self.sent_bytes = self.calls = self.accepted = self.revision = 0

    def key(self, i):
        padding, number = b"x" * self.plan["key_bytes"], b"%08x" % i
        return {
            "chunks": MARKER + number + padding,
            "common_prefix": MARKER + padding + number,
            "subjects": b"jobs/s/" + number + b"/" + padding,
        }[self.plan["names"]]

    def send(self, method, requests, concurrency):
        requests = iter(requests)
        while not exceeded(self.cost) and (group := list(itertools.islice(requests, concurrency))):
            ids = [[("strongroom-request-id", os.urandom(16).hex())] if self.plan["request_ids"] else [] for _ in group]
            for call in [method.future(request, timeout=TIMEOUT_S, metadata=i) for request, i in zip(group, ids)]:
                if call.exception() is None:
                    self.accepted += 1
                    self.revision = max(self.revision, call.result().header.revision)
            self.calls += len(group)
            self.sent_bytes += sum(request.ByteSize() for request in group)

    def write(self, op_of, numbers, op_bytes):
        size = max(1, min(4000, MIB // op_bytes))
        self.send(
            self.kv.Txn,
            (
                pb.TxnRequest(success=nested([op_of(i) for i in numbers[at : at + size]]))
                for at in range(0, len(numbers), size)
            ),
            4,
        )

    def store(self):
        """Stores the plan's data. Returns the revision before any of it was deleted."""
        plan, numbers = self.plan, range(self.count)
        value = bytes(plan["value_bytes"]) if plan["compressible"] else os.urandom(plan["value_bytes"])
        self.send(self.lease.LeaseGrant, [pb.LeaseGrantRequest(ID=i, TTL=3600) for i in self.leases], 16)
        self.send(self.kv.Put, [pb.PutRequest(key=MARKER, lease=1)], 1)
        distinct = max(1, self.count // 50) if plan["history"] == "rewritten" else self.count
        for _ in range(self.count // distinct):
            self.write(
                lambda i: put(key=self.key(i), value=value, lease=plan["leases"] and 1 + i % plan["leases"]),
                range(distinct),
                self.key_bytes + len(value),
            )
        self.count, revision = distinct, self.revision
        if plan["history"] not in ("none", "rewritten"):
            self.write(
                lambda i: pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=self.key(i))),
                [i for i in numbers if i % 10 or plan["history"] == "deleted"],
                self.key_bytes,
            )
        return revision

    def watch(self):
        """Opens watchers with previous values, and reads from every other one until the channel closes."""

        def drain(responses):
            with contextlib.suppress(grpc.RpcError):
                for _ in responses:
                    pass

        request = pb.WatchRequest(create_request=pb.WatchCreateRequest(**ALL, prev_kv=True))
        call = self.channel.unary_stream("/etcdserverpb.Watch/Watch", pb.WatchRequest.SerializeToString)
        self.watchers = [call(request) for _ in range(self.plan["watchers"])]
        for responses in self.watchers:
            next(responses)  # it is created
        for responses in self.watchers[::2]:
            threading.Thread(target=drain, args=(responses,), daemon=True).start()

    def transaction(self, kind, past):
        width = self.plan["operations"]
        keys = [self.key(i) for i in range(min(width, self.count, MIB // self.key_bytes))]
        puts = {
            "attach": {"lease": 1},
            "attach_untaken": {"lease": 1},
            "put_previous": {"prev_kv": True},
            "copy": {"ignore_value": True, "ignore_lease": True},
        }
        if kind in puts:
            ops = nested([put(key=key, **puts[kind]) for key in keys])
            return pb.TxnRequest(failure=ops) if kind == "attach_untaken" else pb.TxnRequest(success=ops)
        if kind == "compare":
            compare = pb.Compare(**ALL, target=pb.Compare.VALUE, result=pb.Compare.NOT_EQUAL, value=b"?")
            return pb.TxnRequest(success=nested([pb.RequestOp(request_txn=pb.TxnRequest(compare=[compare]))] * width))
        fields = {
            "list": {},
            "read_only": {},
            "past": {"revision": past, "keys_only": True},
            "sort": {"limit": 1, "sort_order": pb.RangeRequest.ASCEND, "sort_target": pb.RangeRequest.VALUE},
        }
        ranges = [pb.RequestOp(request_range=pb.RangeRequest(**ALL, **fields.get(kind, {"count_only": True})))] * width
        if kind == "read_only":
            return pb.TxnRequest(success=ranges[:4])
        own = [put(key=b"jobs/%08x-" % i) for i in range(width if kind == "own_puts" else 1)]
        return pb.TxnRequest(success=nested(own + ranges))

    def attack(self, kind, past):
        parts = self.plan["concurrency"]
        if kind == "revoke":
            self.send(self.lease.LeaseRevoke, [pb.LeaseRevokeRequest(ID=i) for i in self.leases], parts)
        elif kind == "lease_keys":
            self.send(self.lease.LeaseTimeToLive, [pb.LeaseTimeToLiveRequest(ID=1, keys=True)] * parts, parts)
        elif kind.startswith("delete"):
            bounds = [self.key(self.count * i // parts) for i in range(parts + 1)]
            self.send(
                self.kv.DeleteRange,
                [
                    pb.DeleteRangeRequest(key=key, range_end=end, prev_kv=kind != "delete")
                    for key, end in zip(bounds, bounds[1:])
                ],
                parts,
            )
        else:
            self.send(self.kv.Txn, [self.transaction(kind, past)] * parts, parts)


def start_node(cluster):
    node = cluster.nodes[0]
    cluster.top_level["memory_limit_bytes"] = LIMITS["memory_mib"] * MIB
    node.audit, node.subjects, node.administrators = {"enabled": True}, ["jobs/s/*/"], ["root"]
    node.write_config()
    cluster.pki.client("root")
    cluster.caller = "root"
    cluster.start()
    for line in (
        "role add jobs",
        "role grant-permission jobs readwrite jobs/ --prefix=true",
        "user add app --no-password",
        "user grant-role app jobs",
        "user add root --no-password",
        "user grant-role root root",
        "auth enable",
    ):
        cluster.etcdctl(*line.split())
    return node


def exceeded(cost):
    return [name for name, limit in LIMITS.items() if cost[name] > limit]


def run(plan, directory):
    """Runs the plan in the new directory, and returns its cost, with the names of LIMITS."""
    cost = dict.fromkeys(LIMITS, 0)
    directory.mkdir()
    with contextlib.closing(
        Cluster(directory, 1, client={"request_timeout": f"{TIMEOUT_S}s"}, storage={"compression_min_bytes": 512})
    ) as cluster:
        node = start_node(cluster)
        database = node.data_dir / "state/data.mdb"
        with Meter(node, cost), node.channel(client="app") as channel:
            attacker = Attacker(plan, channel, cost)
            past = attacker.store()
            assert attacker.accepted > len(attacker.leases), "the user could not write"
            if plan["history"] == "compacted":
                cluster.etcdctl("compact", str(attacker.revision))
            attacker.watch()
            calls, sent, blocks = attacker.calls, attacker.sent_bytes, database.stat().st_blocks
            for kind in plan["calls"] + plan["deletes"]:
                attacker.attack(kind, past)
            time.sleep(3 if plan["watchers"] else 0.5)  # the watchers' events and the flush follow the response
        cluster.check_alive()
        if not exceeded(cost):
            node.kill()
            node.start()
            with Meter(node, cost):
                cluster.wait_ready()
            unpaid = (database.stat().st_blocks - blocks) * 512 - DISK_BYTES_PER_BYTE_SENT * (
                attacker.sent_bytes - sent
            )
            cost["disk_mib_per_call"] = max(0, round(unpaid / MIB / (attacker.calls - calls), 2))
    shutil.rmtree(directory)
    return cost


def search(random, seconds, directory):
    """Yields each plan that it ran, with its cost."""
    deadline, within_limits = time.monotonic() + seconds, []
    while time.monotonic() < deadline:
        plan = {name: random.choice(values) for name, values in GENES.items()}
        if len(within_limits) >= 6 and random.random() < 0.5:
            goal = random.choice(list(LIMITS))
            parent, _ = random.choice(sorted(within_limits, key=lambda result: result[1][goal])[-3:])
            plan = {**parent, **{name: plan[name] for name in random.sample(list(GENES), 4)}}
        cost = run(plan, directory / "plan")
        if not exceeded(cost):
            within_limits.append((plan, cost))
        yield plan, cost
