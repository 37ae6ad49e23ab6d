# SPDX-License-Identifier: Apache-2.0
"""Tests which nodes may not return through a repair (decision 0366)."""

import contextlib
import copy
import os
import shutil
import signal

import pytest

from harness.cluster import Cluster, free_port, wait_for
from harness.encryption.seal import unseal, wait_sealed
from harness.faults.inject import pause
from harness.faults.repair import (
    allow_repairs,
    corrupt,
    is_repairable,
    others,
    set_alarm,
    stored_id,
    wait_reason,
    wait_repaired,
    wipe,
)

EXIT_FAILED = 1
EXIT_CORRUPT = 4


def test_a_certificate_without_the_master_key(cluster):
    node = cluster.followers()[0]
    wait_for(lambda: is_repairable(node), "the node to be repairable")
    node.kill()
    node.master_key_path.chmod(0o600)
    node.master_key_path.write_text(os.urandom(32).hex() + "\n")
    done = node.run_once()
    assert done.returncode == EXIT_FAILED and "wrong master key" in done.stderr.splitlines()[-1]
    shutil.rmtree(node.data_dir)
    node.start()
    wait_reason(node, "does not have the member's master key")


def test_a_clone_displaces_neither_a_running_nor_a_stopped_member(cluster):
    node = cluster.followers()[0]
    old_id = stored_id(node)
    clone = copy.copy(node)
    clone.process, clone.peer_port, clone.admin_port = None, free_port(), free_port()
    clone.data_dir, clone.config_path, clone.log_path = (node.dir / f"clone.{part}" for part in ("data", "yaml", "log"))
    clone.write_config()
    clone.start()
    try:
        wait_reason(clone, "the member is running")
        assert node.stop() == 0
        wait_reason(clone, "does not respond at the member's address")
    finally:
        clone.kill()
    node.start()
    cluster.wait_ready()
    assert stored_id(node) == old_id


def test_a_removed_member(cluster):
    node = cluster.followers()[0]
    node.kill()
    cluster.strongroom("member", "remove", node.name, "--force", nodes=others(node))
    shutil.rmtree(node.data_dir)
    node.start()
    wait_reason(node, "no member slot matches")


@pytest.mark.parametrize("situation", ["no quorum", "stopped", "waiting for a repair"])
def test_a_sealed_member_whose_disk_is_replaced(cluster, situation):
    """The node cannot commit anything when it is sealed, and no other node is ever unsealed."""
    leader, (node, other) = cluster.wait_leader(), cluster.followers()
    wait_for(lambda: is_repairable(node), "the node to be repairable")
    if situation == "stopped":
        assert node.stop() == 0
        (node.data_dir / "sealed").touch()
        node.start()
        wait_sealed(node)
    else:
        resumes = [pause(each) for each in (leader, other)]
        if situation == "waiting for a repair":
            corrupt(node)
            wait_for(lambda: "requesting a repair" in node.log(), "the node to find its fault")
        node.process.send_signal(signal.SIGUSR2)
        wait_sealed(node)
        for resume in resumes:
            resume()
    wait_for(lambda: "will not repair itself" in node.log(), "the node to report its seal")
    wipe(node)
    wait_reason(node, "the member is sealed")
    wait_for(lambda: ("member_waiting", node.name) in cluster.findings([other]), "the finding with the right remedy")


def test_a_member_that_was_stopped_when_the_cluster_was_sealed(cluster):
    """The operator creates its marker by hand, so it never announces its seal."""
    wait_for(lambda: all(map(is_repairable, cluster.nodes)), "the nodes to be repairable")
    stopped, *running = cluster.nodes
    assert stopped.stop() == 0
    (stopped.data_dir / "sealed").touch()
    for node in running:
        node.process.send_signal(signal.SIGUSR2)
        wait_sealed(node)
    wipe(stopped)  # so it requests a repair from the first moment at which the others serve
    cluster.raft["rollback_timeout"] = "1s"
    for node in running:
        node.write_config()
        unseal(node)
    wait_reason(stopped, "the member is sealed, was down at an unseal")
    assert stored_id(stopped) is None

    def holders():
        return {name for name, member in cluster.members(running)["members"].items() if member["has_repair_key"]}

    wait_for(lambda: holders() == {node.name for node in running}, "the others to register their keys again")


def test_a_certificate_that_is_shared_with_another_member(cluster):
    """No member could confirm the repair, so the member must keep its ID."""
    node, other = cluster.followers()
    wait_for(lambda: is_repairable(node), "the node to be repairable")
    node.kill()
    for suffix in "crt", "key":
        os.remove(cluster.pki.path(f"{node.name}.{suffix}"))
    cluster.pki.make("create-node", node.name, "--ip", node.address, "--dns", other.name)
    wipe(node)
    wait_reason(node, f"certificate is also valid for {other.name}")


def test_the_daily_limit_and_the_policy(cluster):
    allow_repairs(cluster, 1)
    node = cluster.followers()[0]
    old_id = stored_id(node)
    corrupt(node)
    wait_repaired(node, old_id)
    assert ("repair_blocked", node.name) in cluster.findings()
    old_id = stored_id(node)
    corrupt(node)
    wait_reason(node, "has reached repair.max_per_day")

    cluster.apply_policy({"repair.max_per_day": 0}, nodes=others(node))
    assert node.wait_exit() == EXIT_CORRUPT
    shutil.rmtree(node.data_dir)
    node.start()
    wait_reason(node, "the policy turns repairs off")
    assert node.stop() == 0
    allow_repairs(cluster, 2)
    node.start()
    wait_repaired(node, old_id)


def test_the_last_copy_of_some_writes_is_not_set_aside(cluster):
    node = cluster.followers()[0]
    wait_for(lambda: is_repairable(node), "the node to be repairable")
    (node.data_dir / "diverged").write_text("the leader's log conflicts with a committed entry")
    corrupt(node)
    assert node.wait_exit() == EXIT_CORRUPT
    assert "may hold the last copy" in node.log()


def test_a_cluster_at_level_1_behaves_like_the_previous_release(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 3)) as cluster:
        cluster.nodes[0].max_feature_level = 1
        cluster.nodes[0].write_config()
        cluster.start()
        leader, node = cluster.wait_leader(), cluster.followers()[0]
        set_alarm(leader, stored_id(node))
        assert "corrupt cluster" in cluster.etcdctl("put", "k", "v", nodes=[leader], check=False).stderr
        wipe(node)
        wait_reason(node, "repairs need feature level 2")
