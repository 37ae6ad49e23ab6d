# SPDX-License-Identifier: Apache-2.0
"""Rotates the keys of a cluster, for tests and benchmarks."""

import json

from harness.cluster import WAIT_TIMEOUT_S
from harness.runbook import Runbook, blocks


def keys(cluster, kind, *nodes):
    """Returns the keys of this kind from `key list`. Nodes that do not respond are omitted."""
    listed = cluster.strongroom("key", "list", *(node.name for node in nodes), "--json", check=False)
    return [key for key in map(json.loads, listed.stdout.splitlines()) if key["kind"] == kind]


def start(cluster):
    """Writes the configuration of each node, and starts the cluster."""
    for node in cluster.nodes:
        node.write_config()
    cluster.start()


def change_master_key(node):
    """Runs the runbook's command as if on the node's machine."""
    (command,) = blocks("keys")
    Runbook(node.cluster, "keys", node, HOST=node.address).shell(
        f'ssh() {{ "${{@:2}}" --config {node.config_path}; }}\n{command}'
    )


def wait_destroyed(cluster):
    output = cluster.strongroom("key", "wait", "--wait-timeout", str(WAIT_TIMEOUT_S - 5)).stdout
    assert "connection refused" not in output.lower()  # a planned restart is not reported as an error


def change_data_keys(cluster):
    cluster.strongroom("key", "rotate", "data")
    wait_destroyed(cluster)
