# SPDX-License-Identifier: Apache-2.0
"""Tests that the audit log survives crashes, membership changes, recovery, and restore."""

import re
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.audit.cluster import Chaos, configure, now, search, status, verify
from harness.audit.report import Report
from harness.backup.recover import RecoverySource, add, move, recover
from harness.backup.restore import BackedUpCluster
from harness.backup.takeover import JUST_STOPPED, accept_losses, wait_announced
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.command import Command
from harness.runbook import Runbook
from harness.runner.soak import SOAK


@pytest.fixture
def deployment(tmp_path):
    backed_up = BackedUpCluster(tmp_path)
    configure(backed_up.nodes)
    try:
        backed_up.cluster.start()
        yield backed_up
    finally:
        backed_up.cluster.close()


def export_and_wait_anchored(deployment, name):
    """Exports the audit log, and waits until a backup manifest covers all its entries."""
    path = deployment.path / name
    deployment.cluster.strongroom("audit", "export", path)
    last = verify(deployment.cluster, path)[0]["last"]
    deployment.wait_backed_up()

    def anchored():
        time.sleep(0.5)
        return verify(deployment.cluster, "--manifests", deployment.target)[0]["anchored_until"] >= last

    wait_for(anchored, "a manifest with the head")
    return path


def test_the_audit_log_survives_faults_and_a_restore(deployment, record_property):
    cluster, sr = deployment.cluster, Command(deployment.cluster)
    chaos = Chaos(cluster, 40 if SOAK else 2)
    for node in cluster.nodes:
        figures = chaos.check(cluster, node)
    record_property("figures", figures)
    assert len(verify(cluster)) == 3
    deployment.wait_backed_up()
    cluster.get("person/after-the-last-revision")
    export = export_and_wait_anchored(deployment, "export")
    signer = status(cluster)["log"]["signed_by"]
    assert (
        "person/0/0"
        in Runbook(
            cluster,
            "audit",
            None,
            SINCE="7d",
            UNTIL=now(),
            PREFIX="person/0/",
            MANIFESTS=deployment.target,
            EXPORT=deployment.path / "second",
            FINGERPRINT=signer,
        ).run()
    )

    def is_quiet():
        before = set(deployment.target.rglob("*.srm"))
        time.sleep(3)  # long enough for a flush and a backup
        return before == set(deployment.target.rglob("*.srm"))

    wait_for(is_quiet, "backups to stop triggering further backups")
    deployment.end()

    assert "foreign" in sr.fails(1, "audit", "verify", export, "--signed-by", "0" * 64)
    assert "truncated" in sr.fails(1, "audit", "verify", export, "--anchor", "99999999:" + "0" * 64)
    forged = deployment.path / "forged"
    forged.write_bytes(export.read_bytes().replace(b"the-last", b"the-lost"))
    first, last = re.search(r"at entry (\d+): edited.* entry (\d+)", sr.fails(1, "audit", "verify", forged)).groups()
    late_read = next(entry for entry in search(cluster, export) if "the-last" in str(entry))
    assert int(first) <= late_read["entry"] <= int(last)

    cluster.strongroom("backup", "verify", "--from", deployment.url, "--recovery-key", deployment.key)
    restored = deployment.restore()
    assert restored.returncode == 0, restored.stderr
    chaos.check(cluster, deployment.start())
    assert "foreign" in sr.fails(1, "audit", "verify", export, "--nodes")
    assert len(verify(cluster, export, "--nodes", "--signed-by", signer, "--manifests", deployment.target)) == 2
    assert late_read in search(cluster) and len(search(cluster, "--operation", "restore")) == 1
    assert (
        "A restore or promotion may have dropped entries" in cluster.strongroom("audit", "search", check=False).stderr
    )
    Report(cluster).expect("log", "not verifiable", "A restore or promotion")
    assert status(cluster)["policy"]["read_prefixes"] == ["person/"]


def test_the_audit_log_survives_quorum_loss_and_new_members(deployment):
    cluster = deployment.cluster
    survivor, second, third = cluster.nodes
    wait_announced(deployment.target, survivor.stored_cluster_id())  # an empty target would be a loss
    cluster.put("person/1", "x", nodes=[survivor])
    head = status(cluster)["log"]["head"]
    third.kill()
    cluster.wait_ready()
    assert "not verified: n3" in Command(cluster).fails(1, "audit", "verify")
    second.kill()
    with survivor.channel() as channel:
        read = rpc_pb2_grpc.KVStub(channel).Range
        read(rpc_pb2.RangeRequest(key=b"other", serializable=True), timeout=WAIT_TIMEOUT_S)
        with pytest.raises(grpc.RpcError):
            read(rpc_pb2.RangeRequest(key=b"person/1", serializable=True), timeout=1)
    survivor.kill()
    left = RecoverySource(survivor)
    survivor.backup = None
    move(survivor, "recovered")
    recovered = accept_losses(recover(cluster, survivor, [left], "--takeover-key", deployment.key), JUST_STOPPED)
    assert recovered.returncode == 0, recovered.stderr
    deployment.start()
    signer = status(cluster)["log"]["signed_by"]

    new = cluster.new_node("n4", "b", deployment.path / "token")
    add(cluster, new, "--token-file", deployment.path / "token", nodes=[survivor])
    new.start()
    cluster.wait_caught_up()
    cluster.wait_ready()
    assert len(verify(cluster, "--anchor", head)) == 2
    assert {"put", "restore", "cluster.add"} <= {entry["operation"] for entry in search(cluster, nodes=[new])}
    assert search(cluster, "--operation", "restore", nodes=[new])[0]["certificate"].startswith("local:")
    cluster.strongroom("member", "remove", "n4", "--force")
    wait_for(lambda: status(cluster)["log"]["signed_by"] != signer, "another signing key")
    assert len(verify(cluster, "--signed-by", signer)) == 1
