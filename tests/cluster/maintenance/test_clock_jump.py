# SPDX-License-Identifier: Apache-2.0
"""Tests that after a wall clock jump nothing is deleted and no key is rotated until an operator confirms the time.

The clusters have one node, so that no second clock protects them.
"""

import json
import os
import time

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.admin import metric
from harness.audit import cluster as audited
from harness.auth.methods import Client
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.encryption.rotation import keys, start
from harness.faults.clock import DAY_S, confirm, wait_rounds
from harness.faults.inject import give_clocks, set_clock
from harness.settings import reload

JUMP_S = 100 * DAY_S  # certificates are still valid


@pytest.fixture
def node(tmp_path):
    cluster = Cluster(tmp_path, 1)
    node = cluster.nodes[0]
    node.cluster_config = lambda plain=node.cluster_config: {**plain(), "consistency_check_interval": "1s"}
    give_clocks(cluster)
    yield node
    cluster.close()


def restart(node):
    node.kill()
    node.start()
    node.cluster.wait_ready()


def test_the_audit_log_and_the_keys_survive_a_jump_and_a_restart(node):
    cluster = node.cluster
    node.encryption = {"data_key.max_age": "30d"}
    audited.configure([node], retention="10d")
    start(cluster)
    cluster.put("person/1", "v")
    wait_for(lambda: keys(cluster, "backup"), "the key that signs prune records")

    def state():
        return audited.status(cluster)["log"]["first"], [key["id"] for key in keys(cluster, "data")]

    before = state()
    set_clock(node, JUMP_S)
    wait_rounds(node)
    assert state() == before and metric(node, "clock_jumped") == 1
    assert any("level=error" in line and "the wall clock jumped" in line for line in node.log().splitlines())
    set_clock(node, 0)
    assert metric(node, "clock_jumped") == 0

    set_clock(node, JUMP_S)
    restart(node)  # the node cannot distinguish a wrong clock from a long downtime
    wait_rounds(node)
    assert state() == before and metric(node, "clock_jumped") == 1

    # Rotation must be off before the time is confirmed. Otherwise the key is due in between, and its rotation restarts
    # the only node during a later command.
    node.encryption = {"data_key.max_age": "0"}
    reload(node, {})
    confirm(node, JUMP_S)
    wait_for(lambda: audited.status(cluster)["log"]["first"] > before[0], "pruning")
    node.write_config()
    restart(node)
    assert metric(node, "clock_jumped") == 0 and state()[1] == before[1]

    node.encryption = {"data_key.max_age": "30d"}
    reload(node, {})
    wait_for(lambda: [key for key in keys(cluster, "data") if key["id"] not in before[1]], "a new data key")


def test_a_jump_back_rotates_no_key(node):
    """A key with a creation time in the future would otherwise be due for rotation."""
    node.encryption = {"data_key.max_age": "300d"}
    set_clock(node, JUMP_S)
    start(node.cluster)
    set_clock(node, 0)
    (key,) = keys(node.cluster, "data")
    assert key["due_ms"] > key["created_ms"] and metric(node, "clock_jumped") == 1


def test_backups_survive_a_jump(node):
    cluster = node.cluster
    target, public = cluster.dir / "target", cluster.dir / "recovery.pub"
    target.mkdir()
    cluster.strongroom("key", "generate", "recovery", "--out", public)
    node.backup = {
        "recovery_keys": [public],
        "jitter": "0",
        "full_interval": "1d",
        "restore_test": {"enabled": "false"},
        "targets": [{"name": "far", "url": f"file://{target}", "region": "elsewhere"}],
        "retention": {"last": 1, "daily": 1, "monthly": 0, "yearly": 0, "incremental_days": 0},
    }
    noon_s = (DAY_S / 2 - time.time()) % DAY_S  # so that the test does not cross midnight
    set_clock(node, noon_s)
    start(cluster)

    def listed():
        return [one["sequence"] for one in json.loads(cluster.strongroom("backup", "list", "--json").stdout)]

    def back_up():
        """Creates two backups, because the pruning after one completes before the next starts."""
        for _ in range(2):
            cluster.strongroom("backup", "create")

    first = wait_for(listed, "the first backup")[-1]
    set_clock(node, noon_s + JUMP_S)
    for path in target.glob("*/full/*"):  # a local target has the same wrong clock
        os.utime(path, (time.time() + noon_s + JUMP_S + 600,) * 2)
    back_up()
    assert first in listed()
    confirm(node, noon_s + JUMP_S)
    back_up()
    assert first not in listed()


def test_sessions_survive_a_login_during_a_jump(node):
    cluster = node.cluster
    start(cluster)
    for user in ("root", "anna"):
        cluster.etcdctl("user", "add", f"{user}:{user}")
    cluster.etcdctl("user", "grant-role", "root", "root")
    cluster.etcdctl("auth", "enable")
    token = Client(node).login("root")
    wait_rounds(node)  # sessions are removed only once the leader has replicated the policy
    set_clock(node, JUMP_S)
    assert Client(node).login("anna")
    set_clock(node, 0)
    with node.channel() as channel:
        rpc_pb2_grpc.KVStub(channel).Range(
            rpc_pb2.RangeRequest(key=b"k"), metadata=[("token", token)], timeout=WAIT_TIMEOUT_S
        )
