# SPDX-License-Identifier: Apache-2.0
"""Causes the changes that a change feed must report or survive."""

import contextlib

import pytest

from harness import failover, messages
from harness.admin import metric
from harness.backup.restore import BackedUpCluster
from harness.backup.takeover import wait_announced
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.command import cli_json
from harness.erasure.cluster import PATTERN, send, start_with_subjects


@contextlib.contextmanager
def two_regions(directory, voters):
    """Yields a BackedUpCluster with one standby, not yet started."""
    deployment = BackedUpCluster(directory, size=voters, standbys=1)
    cluster = deployment.cluster
    try:
        yield deployment
    finally:
        cluster.nodes = cluster.primary + cluster.secondary
        cluster.close()


def start(cluster, retained=PATTERN):
    """Starts a cluster with subjects, a retention, two administrators, and the default grace period."""
    cluster.pki.client("root")
    for node in cluster.nodes:
        node.grace_period_ms, node.administrators = None, ["root", "app"]
    start_with_subjects(cluster)
    cluster.apply_policy({"storage.retention": [{"keys": retained, "period": "8y"}]})


def settings(cluster):
    """Returns the arguments of a Python client."""
    return {
        "endpoints": cluster.endpoints(),
        "ca": cluster.pki.path("ca.crt"),
        "certificate": cluster.pki.path("app.crt"),
        "private_key": cluster.pki.path("app.key"),
        "timeout": WAIT_TIMEOUT_S,
    }


def hide(cluster, client, subject):
    """A retention covers the subject, so the library's request needs an approval."""
    with pytest.raises(Exception, match="until a second person approves"):
        client.erase(subject, "requested")
    cluster.strongroom("erase", "approve", subject, "--yes", "--reason", "checked", "--wait", "0", client="root")


def confirm_erasure(cluster, subject, wait_s=WAIT_TIMEOUT_S):
    cluster.strongroom(
        "pending", "confirm", subject, "--yes", "--reason", "checked", "--wait", str(wait_s), client="root"
    )


def purge(cluster, key):
    """The record must have been corrected or deleted, so that it has an earlier version to remove."""
    [requested] = cli_json(cluster, "purge", key, "--reason", "misfiled")
    cluster.strongroom("pending", "confirm", str(requested["pending_id"]), client="root")


def compact(cluster, client):
    """Compacts past every position, and waits until the running nodes have removed the versions."""
    client.put("other", "")
    revision = client.put("other", "")
    send(cluster.wait_leader(), messages.CompactionRequest(revision=revision))
    wait_for(
        lambda: all(
            metric(node, "compaction_progress_revision") >= revision for node in cluster.nodes if node.is_running()
        ),
        "the compaction",
    )
    return revision


def stop_standby(cluster):
    """The standby will have all earlier writes, and no later one."""
    failover.replicate(cluster)
    assert cluster.secondary[0].stop() == 0


def fail_over(deployment):
    """Loses the primary region, and promotes the stopped standby. It takes later changes of access from the backups."""
    cluster = deployment.cluster
    deployment.wait_backed_up()
    failover.lose(cluster.primary)
    cluster.nodes = list(cluster.secondary)
    cluster.secondary[0].start()
    failover.wait_leaderless(cluster.secondary)
    promoted = failover.promote(cluster)["cluster"]
    cluster.wait_ready()
    cluster.strongroom("backup", "create")
    wait_announced(deployment.target, promoted)
