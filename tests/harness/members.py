# SPDX-License-Identifier: Apache-2.0
"""Adds and restarts members, and waits for membership changes."""

import json
import re

from harness.cluster import BUILD, ROOT, wait_for

LEVEL = int(re.search(r"SR_FEATURE_LEVEL (\d+)", (ROOT / "proto/level.h").read_text())[1])
NEXT_LEVEL = LEVEL + 1  # exists only in tests


def set_level(node, level):
    """Makes the node support LEVEL or NEXT_LEVEL from its next start."""
    node.program = {LEVEL: None, NEXT_LEVEL: BUILD / "tests/harness/programs/strongroomd_next"}[level]


def feature_level(cluster, node):
    """Returns the cluster's feature level as the node reports it."""
    return json.loads(cluster.strongroom("member", "list", "--json", nodes=[node]).stdout)["feature_level"]


def wait_level(cluster, nodes, level):
    for node in nodes:
        wait_for(lambda node=node: feature_level(cluster, node) == level, f"{node.name} to report level {level}")


def epoch(cluster):
    return json.loads(cluster.strongroom("member", "list", "--json").stdout)["epoch"]


def add_learner(cluster):
    return cluster.etcdctl("member", "add", "n9", "--peer-urls=https://127.0.0.1:9", "--learner", check=False)


def etcdctl_add(cluster, node, *options):
    """Adds the node as a member with etcdctl, and returns its ID."""
    output = cluster.etcdctl("member", "add", node.name, f"--peer-urls=https://{node.peer_address}", *options).stdout
    return re.search(r"Member +([0-9a-f]+) added to cluster", output).group(1).zfill(16)  # etcdctl omits leading zeros


def add(cluster, node, *options):
    """Adds the node as a member with strongroom."""
    return cluster.strongroom(
        "member",
        "add",
        node.name,
        "--zone",
        node.zone,
        "--peer-address",
        node.peer_address,
        "--client-url",
        node.endpoint,
        *(["--region", node.region] if node.region else []),
        *(["--standby"] if node.standby else []),
        *options,
    )


def join_standby(cluster, name, zone):
    """Adds a standby in the region "secondary", and returns its node when it has caught up."""
    token = cluster.dir / f"{name}.token"
    node = cluster.new_node(name, zone, token, "secondary", standby=True)
    add(cluster, node, "--token-file", token)
    node.start()
    cluster.strongroom("member", "wait", name)
    return node


def restart(cluster, node):
    assert node.stop() == 0, node.log()
    node.start()
    cluster.wait_ready()
