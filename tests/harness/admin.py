# SPDX-License-Identifier: Apache-2.0
"""Reads pages and metrics from a node's admin port."""

import urllib.error
import urllib.request

from harness.cluster import WAIT_TIMEOUT_S, wait_for


def metric(node, name):
    return sum(
        float(line.rpartition(" ")[2])
        for line in page(node, "metrics").splitlines()
        if line.startswith(f"strongroom_{name} ")
    )


def wait_durable(node):
    """Waits until the node has flushed what it has applied. After a crash, it has only that until there is a leader."""
    applied = metric(node, "applied_index")
    wait_for(lambda: metric(node, "durable_index") >= applied, f"{node.name} to flush its state")


def wait_unready(node, *texts):
    """Waits until /readyz reports a reason that contains all texts. The node must never become ready."""

    def reports():
        node.cluster.check_alive()
        try:
            code, page = admin(node, "/readyz")
        except OSError:
            return False
        assert code == 503, f"{node.name} is ready"
        return all(text in page for text in texts)

    wait_for(reports, f"{node.name} to report {texts}")
    assert admin(node, "/livez")[0] == 200
    assert "strongroom_bootstrap_pending 1" in admin(node, "/metrics")[1]
    assert not (node.data_dir / "format").exists()


def wait_blocked(node, existing):
    wait_unready(node, f"cluster {existing:016x} exists", "strongroom node rebuild")


def admin(node, path):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{node.admin_port}{path}", timeout=WAIT_TIMEOUT_S) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def page(node, path):
    with urllib.request.urlopen(f"http://127.0.0.1:{node.admin_port}/{path}", timeout=WAIT_TIMEOUT_S) as response:
        return response.read().decode()
