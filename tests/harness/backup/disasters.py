# SPDX-License-Identifier: Apache-2.0
"""Destroys a BackedUpCluster, and follows a runbook to create a new cluster on its node first."""

import os
import shutil
import time

from harness.cluster import wait_for
from harness.runbook import Runbook, blocks


def restore(deployment, first):
    """The machines come back empty and start by themselves, before the operator follows the runbook."""
    lost = first.stored_cluster_id()
    deployment.end()
    for node in deployment.nodes:
        node.start()
    for node in deployment.nodes:
        wait_for(lambda: f'has an owner" reason="cluster {lost}' in node.log(), f"{node.name} to reject the bootstrap")
    assert first.stop() == 0
    shutil.rmtree(first.data_dir)
    key = shutil.copy(deployment.key, deployment.path / "copy.key")
    Runbook(deployment.cluster, "disaster", first, CONFIG=first.config_path, RECOVERY_KEY=key, NAME=first.name,
            FROM=deployment.url).run(lambda number: number == 2 and deployment.cluster.wait_ready())


def recover(deployment, first):
    """Only the disk of first remains."""
    for node in deployment.nodes:
        node.kill()
    old = first.data_dir.rename(first.dir / "old")
    for path in old.rglob("*"):
        os.utime(path, (time.time() - 120,) * 2)
    book = Runbook(deployment.cluster, "lost-quorum", first, CONFIG=first.config_path, DATA_DIR=old,
                   MASTER_KEY=first.master_key_path)
    *recovery, adoption = blocks("lost-quorum")
    for block in recovery:
        book.run_block(block)
    for node in deployment.nodes:
        if node is not first:
            shutil.rmtree(node.data_dir)
            if node.join:  # it has no reserved slot
                wait_for(lambda: deployment.cluster.can_read(first), f"{first.name} to serve")
                deployment.cluster.strongroom("node", "rebuild", "--config", node.config_path, nodes=[first])
            node.start()
    deployment.cluster.wait_ready()
    shutil.rmtree(old)
    book.run_block(adoption)
