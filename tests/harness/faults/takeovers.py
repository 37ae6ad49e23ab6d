# SPDX-License-Identifier: Apache-2.0
"""Replaces a cluster of three voters and a standby between two rounds of chaos, as the runbooks describe.

Each takeover is a function of a BackedUpCluster. It kills the old cluster once its source has every record, so that the
clients' models stay exact; tests/simulation/takeovers covers the takeovers that lose records. Afterward, the same machines
have the same roles in a new cluster, and the next round injects its faults into that one.
"""

import shutil

from harness import failover
from harness.backup import remainders
from harness.backup.takeover import CONFLICT, JUST_STOPPED, accept_losses
from harness.cluster import LONG_TIMEOUT_S, wait_for
from harness.consistency import wait_equal, wait_everything
from harness.erasure.cluster import record_wipes


def join(cluster, nodes, member):
    """Starts the nodes, and waits until member, which is already in the new cluster, reports that they have caught up."""
    for node in nodes:
        node.start()
    for node in nodes:

        def has_joined(name=node.name):
            cluster.check_alive()
            return (
                cluster.strongroom(
                    "member", "wait", name, "--wait-timeout", "10", nodes=[member], check=False
                ).returncode
                == 0
            )

        wait_for(has_joined, f"{node.name} to join", LONG_TIMEOUT_S)


def check_fenced(old_nodes):
    """Powers an old quorum on again. It must stop by itself."""
    for node in old_nodes:
        node.start()
    for node in old_nodes:
        assert node.wait_exit() == failover.EXIT_SUPERSEDED


def promote_and_return(deployment):
    cluster = deployment.cluster
    [standby] = cluster.secondary
    failover.lose(cluster.primary)
    failover.promote(cluster, "--i-know-they-are-gone")
    check_fenced(cluster.primary)
    for node in cluster.primary:
        cluster.strongroom("node", "rebuild", "--config", node.config_path, "--force", nodes=[standby])
        join(cluster, [node], standby)
    cluster.strongroom("cluster", "switchover", "--region", "primary", "--force", nodes=[standby])


def start_from_first_voter(cluster):
    first = cluster.primary[0]
    others = [node for node in cluster.nodes if node is not first]
    check_fenced(others)
    for node in others:
        shutil.rmtree(node.data_dir)
    first.start()
    join(cluster, others, first)


def restore(deployment):
    cluster, first = deployment.cluster, deployment.cluster.primary[0]
    failover.lose(cluster.nodes)
    shutil.rmtree(first.data_dir)
    cluster.strongroom(
        "backup", "restore", "--from", deployment.url, "--recovery-key", deployment.key, "--config", first.config_path
    )
    start_from_first_voter(cluster)


def recover(deployment):
    cluster, first = deployment.cluster, deployment.cluster.primary[0]
    failover.lose([*cluster.primary[1:], *cluster.secondary, first])
    old = first.data_dir.rename(first.data_dir.with_suffix(".old"))
    done = cluster.strongroom(
        "cluster",
        "recover",
        "--config",
        first.config_path,
        "--from-dir",
        f"{old}={first.master_key_path}",
        "--takeover-key",
        deployment.key,
        check=False,
    )
    if done.returncode != 0:
        done = accept_losses(done, JUST_STOPPED, CONFLICT)
    assert done.returncode == 0, done.stderr
    start_from_first_voter(cluster)


TAKEOVERS = [promote_and_return, restore, recover]


def take_over(deployment, takeover):
    """Runs one of TAKEOVERS, and disposes of the old cluster, so that erasures can complete again."""
    cluster = deployment.cluster
    old = cluster.primary[0].stored_cluster_id()
    cluster.put("before-the-takeover", old)  # changes of access have no revision to wait for, but its backup has them
    deployment.wait_backed_up()
    wait_equal(cluster.nodes)
    _, records = wait_everything(cluster.primary[0])
    takeover(deployment)
    cluster.wait_ready()
    for node in cluster.nodes:
        assert wait_everything(node)[1] == records
    assert int(old, 16) not in {
        wait_for(node.status, f"{node.name} to respond").header.cluster_id for node in cluster.nodes
    }
    shutil.rmtree(cluster.dir / "copy", ignore_errors=True)  # of the fault put_old_copy_back
    for node in cluster.nodes:
        for moved_aside in node.data_dir.parent.glob(f"{node.data_dir.name}.*"):
            shutil.rmtree(moved_aside)
    record_wipes(cluster)
    remainders.wait_inherited(cluster, old)
