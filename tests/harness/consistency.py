# SPDX-License-Identifier: Apache-2.0
"""Compares the state of the members, and makes it diverge."""

import re
import subprocess

import grpc
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.admin import metric
from harness.cluster import BUILD, WAIT_TIMEOUT_S, wait_for
from harness.workload import Workload


def checks(cluster):
    return sum(metric(node, "consistency_check_passed_total") for node in cluster.nodes if node.process)


def unflushed_entries(node):
    """Returns the number of entries that a stopped node has in its log, but not in its database."""
    report = node.cluster.strongroom(
        "cluster",
        "recover",
        "--report",
        "--config",
        node.config_path,
        "--from-dir",
        f"{node.data_dir}={node.master_key_path}",
    ).stdout
    log, state = (int(re.search(rf"{part} +up to entry (\d+)", report)[1]) for part in ("log", "state"))
    return log - state


def kill_with_unflushed_entries(cluster, node, count):
    """A kill just after a flush leaves too few such entries, so it is repeated."""
    for _ in range(10):
        with Workload(cluster) as workload:
            workload.wait_writes(200)
            node.kill()
        if unflushed_entries(node) >= count:
            return
        node.start()
        wait_for(lambda: cluster.can_read(node), "the node to catch up")
    raise AssertionError(f"{node.name} never had {count} unflushed entries")


def lose_entries(checked, node):
    """Makes the node skip two log entries. It is killed during writes, so that its log has entries that its database
    lacks. At least one of two consecutive entries is a write."""
    term = str(node.status().raftTerm)
    checked.wait_caught_up()
    for number in range(10):
        checked.put("k", str(number))
    wait_for(lambda: metric(node, "durable_index") >= 10, "the initial entries to be durable")
    kill_with_unflushed_entries(checked, node, 2)
    for _ in range(2):
        subprocess.run(
            [BUILD / "tests" / "harness" / "programs" / "lose_entry", node.config_path, term],
            check=True,
            capture_output=True,
        )


def everything(node):
    """Returns the node's revision and all its records, from a serializable read."""
    with node.channel() as channel:
        response = rpc_pb2_grpc.KVStub(channel).Range(
            rpc_pb2.RangeRequest(key=b"\0", range_end=b"\0", serializable=True), timeout=WAIT_TIMEOUT_S
        )
    return response.header.revision, [
        (kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version) for kv in response.kvs
    ]


def wait_everything(node):
    """Like everything(), but waits for a node that is restarting, as it does to install a snapshot."""

    def read():
        try:
            return everything(node)
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.UNAVAILABLE:
                raise
            return None

    return wait_for(read, f"{node.name} to serve a read")


def wait_equal(nodes):
    """Waits until all nodes have the same records, including revisions and versions."""

    def equal():
        states = [wait_everything(node) for node in nodes]
        return all(state == states[0] for state in states)

    wait_for(equal, "all nodes to have the same records")
