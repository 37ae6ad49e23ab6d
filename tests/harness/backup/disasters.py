# SPDX-License-Identifier: Apache-2.0
"""Destroys a BackedUpCluster, and follows a runbook to create a new cluster on its node first."""

import shutil

from harness.backup import recover as recovering
from harness.backup.takeover import (
    SERVED_SINCE,
    TAKEN_OVER_SINCE,
    UNCONFIRMED_MEMBER,
    UNKNOWN_MEMBER,
    accept_losses,
    losses,
    wait_announced,
)
from harness.cluster import wait_for
from harness.runbook import Runbook


def list_later_members(deployment, first):
    """The configuration of an initial member lacks the nodes that have joined, which a takeover would list as a loss."""
    if not first.join and any(node.join for node in deployment.nodes):
        first.listed = list(deployment.nodes)
        first.write_config()


def restore(deployment, first):
    """The machines come back empty and start by themselves, before the operator follows the runbook."""
    lost = first.stored_cluster_id()
    wait_announced(deployment.target, lost)
    deployment.end()
    for node in deployment.nodes:
        node.start()
    for node in deployment.nodes:
        wait_for(lambda: f'is in use" reason="cluster {lost}' in node.log(), f"{node.name} to reject the bootstrap")
    assert first.stop() == 0
    shutil.rmtree(first.data_dir)
    key = shutil.copy(deployment.key, deployment.path / "copy.key")
    Runbook(
        deployment.cluster,
        "disaster",
        first,
        CONFIG=first.config_path,
        RECOVERY_KEY=key,
        NAME=first.name,
        FROM=deployment.url,
    ).run(lambda number: number == 2 and deployment.cluster.wait_ready())


def recover(deployment, first):
    """Only the disk of first remains."""
    for node in deployment.nodes:
        node.kill()
    old = first.data_dir.rename(first.dir / "old")
    recovering.backdate(old)
    list_later_members(deployment, first)
    Runbook(
        deployment.cluster,
        "lost-quorum",
        first,
        CONFIG=first.config_path,
        DATA_DIR=old,
        MASTER_KEY=first.master_key_path,
        TAKEOVER_KEY=deployment.key,
    ).run()
    rejoin(deployment, first)
    shutil.rmtree(old)


def rejoin(deployment, first):
    """Empties the other nodes, and lets them join the new cluster that runs on first."""
    for node in deployment.nodes:
        if node is not first:
            shutil.rmtree(node.data_dir)
            if node.join:  # it may have no reserved slot
                wait_for(lambda: deployment.cluster.can_read(first), f"{first.name} to serve")
                deployment.cluster.strongroom("node", "rebuild", "--config", node.config_path, nodes=[first])
            node.start()
    deployment.cluster.wait_ready()


def undo_takeover(deployment, old_members):
    """Recovers from the disks of these stopped nodes onto the first of them, which it does not start. The cluster that
    took over from them must be stopped too. Returns the result of the command."""
    first = old_members[0]
    sources = [recovering.RecoverySource(node) for node in old_members]
    sources[0].data_dir = first.data_dir.rename(first.dir / "old")
    for source in sources:
        recovering.backdate(source.data_dir)
    list_later_members(deployment, first)
    rejected = recovering.recover(deployment.cluster, first, sources, "--takeover-key", deployment.key)
    assert any(SERVED_SINCE in loss or TAKEN_OVER_SINCE in loss for loss in losses(rejected)), (
        rejected.stdout + rejected.stderr
    )
    # A promotion has removed the other old voters.
    done = accept_losses(rejected, SERVED_SINCE, TAKEN_OVER_SINCE, UNKNOWN_MEMBER, UNCONFIRMED_MEMBER)
    assert done.returncode == 0, done.stderr
    shutil.rmtree(sources[0].data_dir)
    return done
