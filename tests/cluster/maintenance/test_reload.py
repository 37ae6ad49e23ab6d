# SPDX-License-Identifier: Apache-2.0
"""Tests configuration reloads on a running node. Each kind of setting takes effect, and an invalid file changes
nothing."""

import shutil
import signal
import time

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.admin import admin
from harness.audit import cluster as audited
from harness.auth.tls import can_call
from harness.backup.local import backup_settings
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.command import Command, cli_json, next_line
from harness.encryption.ca_change import change_ca
from harness.runbook import Runbook
from harness.runner.soak import SOAK, soak_only
from harness.settings import configure, reload
from harness.workload import Workload


@pytest.fixture
def node(one_node):
    one_node.start()
    yield one_node.nodes[0]
    assert one_node.nodes[0].stop() == 0


def test_settings_take_effect(node):
    cluster = node.cluster
    node.master_key_path.unlink()
    assert "no changes" in Runbook(cluster, "reload", node).run()
    node.zone, node.administrators = "moved", ["app"]
    result = reload(node, {"log.format": "json", "client.threads": 1})
    assert result["changed"] == ["cluster.members.zone", "log.format"]
    assert result["needs_restart"] == ["client.threads"]
    assert "cluster.administrators" in cluster.strongroom("cluster", "reload", client="n1", check=False).stdout
    assert cli_json(cluster, "cluster", "reload")[0]["needs_restart"] == ["client.threads"]
    wait_for(lambda: '"msg":"reloaded"' in node.log(), "a line in JSON")
    wait_for(lambda: cluster.members()["members"]["n1"]["zone"] == "moved", "the new zone")
    assert 'zone="moved"' in admin(node, "/metrics")[1]

    with node.channel() as channel:
        rpc_pb2_grpc.KVStub(channel).Put(rpc_pb2.PutRequest(key=b"k"), timeout=WAIT_TIMEOUT_S)
        reload(node, {"client.max_connections": 1, "log.level": "error"})
        assert not can_call(node)
        configure(node, {})
        node.process.send_signal(signal.SIGHUP)
        wait_for(lambda: 'changed="client.max_connections log.level"' in node.log(), "the reload")
        assert can_call(node) and "connections rejected" not in node.log()


def test_a_reload_is_audited(node):
    reload(node, {"audit.enabled": True})
    node.cluster.wait_ready()
    reload(node, {"audit.enabled": True, "client.drain_timeout": "5s"})
    wait_for(
        lambda: any(
            entry["operation"] == "node.reload" and entry["detail"].endswith(": client.drain_timeout")
            for entry in audited.search(node.cluster)
        ),
        "the reload in the audit log",
    )


def test_an_invalid_file_changes_nothing(node):
    for wrong, reason in [
        ({"client.lops": 1}, "client.lops"),
        ({"peer.tls.crl": "/none"}, "/none"),
        ({"encryption.master_key.file": "/none"}, "/none"),
        ({"cluster.name": "other"}, "data_dir"),
        ({"data_dir": node.dir}, "data_dir"),
        (backup_settings(node, "a", recovery_keys=["/none"]), "recovery_keys"),
        (backup_settings(node, "a", allowed_regions=["near"]), "region"),
    ]:
        result = reload(node, {"log.level": "error", **wrong}, check=False)
        assert not result["reloaded"] and reason in result["error"]
    assert "strongroom_reload_rejected 1" in admin(node, "/metrics")[1]
    assert reload(node, {})["changed"] == []
    assert "strongroom_reload_rejected 0" in admin(node, "/metrics")[1]


def test_targets_schedules_and_recovery_keys(node):
    cluster = node.cluster

    def backed_up(name):
        return len(list((node.dir / name).glob("*/full/*.srm")))

    reload(node, backup_settings(node, "a"))
    wait_for(lambda: backed_up("a"), "a first backup")
    reload(node, backup_settings(node, "b"))
    wait_for(lambda: backed_up("b"), "a backup at the new target")
    (node.dir / "recovery").unlink()
    cluster.apply_policy(backup_settings(node, "b"))
    wait_for(lambda: backed_up("b") > 1, "a backup for the new key")
    reload(node, backup_settings(node, "b", full_times=["03:17"]))
    assert "03:17" in cluster.strongroom("backup", "status").stdout
    assert 'target="b"' in admin(node, "/metrics")[1]
    reload(node, {})
    assert 'target="b"' not in admin(node, "/metrics")[1]


@soak_only
def test_reloads_under_load(node):
    """Most useful with a daemon that is built with ThreadSanitizer."""
    with Workload(node.cluster, call_timeout_s=60) as workload:
        for i in range(1, 50):
            node.zone = f"zone-{i}"
            configure(
                node,
                {
                    **backup_settings(node, "ab"[i % 2]),
                    "cluster.administrators": [f"x{i}", "app"],
                    "cluster.preferred_zones": [node.zone],
                    "auth.max_login_attempts": i,
                    "client.request_timeout": f"{50000 + i}ms",
                    "client.max_connections": 100 + i,
                    "storage.history_retention_revisions": 1000 + i,
                    "raft.snapshot_bytes_per_second": i << 20,
                    "storage.scrub_bytes_per_second": i << 20,
                    "log.level": ("info", "warn")[i % 2],
                },
            )
            node.process.send_signal(signal.SIGHUP)
            assert admin(node, "/metrics")[0] == admin(node, "/status")[0] == 200
            node.cluster.strongroom("cluster", "reload")
            workload.wait_writes(20)
    assert not workload.last_errors
    workload.check_end(node)


def test_the_ca_is_replaced_under_load_and_no_call_fails(cluster, record_property):
    old = shutil.copytree(cluster.pki.dir, cluster.dir / "old")
    clients = 32 if SOAK else 1

    def reconnect():
        channels = [node.channel() for node in cluster.nodes]
        workload.channels += channels
        workload.stubs = [rpc_pb2_grpc.KVStub(channel) for channel in channels]
        workload.wait_writes(20)

    def count(text):
        return sum(node.log().count(text) for node in cluster.nodes)

    with (
        Workload(cluster, clients, clients, call_timeout_s=60) as workload,
        Command(cluster).start("watch", "mark", "--revision", "1") as watch,
    ):
        cluster.put("mark", "before")
        assert "before" in next_line(watch)
        for _ in range(5 if SOAK else 1):
            cluster.wait_caught_up()
            before = count("peer link migrated")
            change_ca(cluster, reconnect)
            wait_for(lambda: count("peer link migrated") >= before + 6, "all peer links to migrate")
            time.sleep(5 if SOAK else 0)  # a link that still used an old certificate would be closed
            workload.wait_writes(20)
        cluster.put("mark", "after")
        assert "after" in next_line(watch)
    assert not workload.last_errors
    assert not count("its certificate is no longer trusted")
    workload.check_end(cluster.nodes[0])
    assert (
        cluster.strongroom("status", "--cert", old / "app.crt", "--key", old / "app.key", check=False).returncode == 1
    )
    record_property("figures", f"{workload.writes} writes, {workload.reads} reads, none failed")
