# SPDX-License-Identifier: Apache-2.0
"""Recovers a cluster from one surviving data directory."""

import os
import shutil
import subprocess
import time

from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S


def add(cluster, node, *options, nodes):
    cluster.strongroom(
        "member",
        "add",
        node.name,
        "--zone",
        node.zone,
        "--peer-address",
        node.peer_address,
        "--client-url",
        node.endpoint,
        *options,
        nodes=nodes,
    )


def recover(cluster, node, survivors, *options):
    named = [
        word for survivor in survivors for word in ("--from-dir", f"{survivor.data_dir}={survivor.master_key_path}")
    ]
    return subprocess.run(
        [STRONGROOM, "cluster", "recover", "--config", node.config_path, *named, *options],
        capture_output=True,
        text=True,
        timeout=WAIT_TIMEOUT_S,
        check=False,
    )


def backdate(data_dir):
    """Makes a stopped node's files two minutes old. For one minute, a recovery lists recent changes as a loss, so the list
    would otherwise depend on how long the test has taken since the stop."""
    for path in data_dir.rglob("*"):
        os.utime(path, (time.time() - 120,) * 2)


def move(node, name):
    """Configures a new data directory for the node, and returns the old one."""
    old = node.data_dir
    node.data_dir = node.dir / name
    node.write_config()
    return old


class RecoverySource:
    """The data directory and master key of a former member."""

    def __init__(self, node):
        self.data_dir = node.data_dir
        self.master_key_path = node.master_key_path


def copy_disk(site):
    """Returns the disk of a member that misses all later changes."""
    assert site.first.stop() == 0
    stale = RecoverySource(site.first)
    stale.data_dir = shutil.copytree(site.first.data_dir, site.path / "stale")
    backdate(stale.data_dir)
    site.cluster.start()
    return stale
