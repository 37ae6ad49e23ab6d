# SPDX-License-Identifier: Apache-2.0
"""Causes the changes that a change feed must report or survive."""

from harness import messages
from harness.admin import metric
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.command import cli_json
from harness.erasure.cluster import PATTERN, send, start_with_subjects


def start(cluster, retained=PATTERN):
    """Starts a cluster with subjects, a retention, two administrators, and the default grace period."""
    cluster.pki.client("root")
    for node in cluster.nodes:
        node.grace_period_ms, node.administrators = None, ["root", "app"]
    start_with_subjects(cluster)
    cluster.apply_policy({"storage.retention": [{"keys": retained, "period": "8y"}]})


def settings(cluster):
    """Returns the arguments of a Python client."""
    return {"endpoints": cluster.endpoints(), "ca": cluster.pki.path("ca.crt"), "certificate": cluster.pki.path("app.crt"),
            "private_key": cluster.pki.path("app.key"), "timeout": WAIT_TIMEOUT_S}


def confirm_erasure(cluster, subject, wait_s=WAIT_TIMEOUT_S):
    cluster.strongroom("pending", "confirm", subject, "--yes", "--reason", "checked", "--wait", str(wait_s), client="root")


def purge(cluster, key):
    [requested] = cli_json(cluster, "purge", key, "--reason", "misfiled")
    cluster.strongroom("pending", "confirm", str(requested["pending_id"]), client="root")


def compact(cluster, client):
    """Compacts past every position, and waits until the running nodes have removed the versions."""
    client.put("other", "")
    revision = client.put("other", "")
    send(cluster.wait_leader(), messages.CompactionRequest(revision=revision))
    wait_for(lambda: all(metric(node, "compaction_progress_revision") >= revision for node in cluster.nodes if node.is_running()),
             "the compaction")
    return revision
