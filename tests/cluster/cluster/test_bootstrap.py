# SPDX-License-Identifier: Apache-2.0
"""Tests that a cluster is bootstrapped only by all of its initial members, with permission, and never next to an existing one."""

import contextlib
import os
import shutil
import signal
import subprocess
import time

import pytest

from harness.admin import wait_blocked, wait_unready
from harness.backup.restore import BackedUpCluster
from harness.backup.takeover import wait_announced
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, Cluster, Node, wait_for
from harness.faults.repair import turn_off_repairs
from harness.install.bootstrap import PERMISSION


@pytest.fixture
def new(tmp_path):
    """Three nodes that have never been started."""
    cluster = Cluster(tmp_path, 3)
    try:
        yield cluster
    finally:
        cluster.close()


def cluster_id(node):
    return wait_for(node.status, f"{node.name} to respond").header.cluster_id


def wipe(*nodes):
    for node in nodes:
        node.kill()
        shutil.rmtree(node.data_dir)


def test_a_quorum_of_empty_members_waits_for_the_last_one(new):
    first, second, last = new.nodes
    first.start()
    wait_unready(first, "missing", "n2 (", "n3 (")
    assert first.stop() == 0
    first.start()
    second.start()
    wait_unready(second, "missing: n3 (")
    wipe(second)  # a volume that is lost before the bootstrap does no harm
    second.start()
    first.process.send_signal(signal.SIGHUP)
    last.start()
    new.wait_ready()
    new.still_serves()
    assert len({cluster_id(node) for node in new.nodes}) == 1
    assert "waiting for all initial members" in first.log()
    assert not any((node.data_dir / "bootstrap").exists() for node in new.nodes)


def test_members_with_different_lists_do_not_bootstrap(new):
    first, second, last = new.nodes
    new.nodes.remove(last)
    first.write_config()
    first.start()
    second.start()
    wait_unready(first, "n2 (its cluster.name or the names or roles in its cluster.members differ")
    assert second.stop() == 0
    second.write_config()
    second.start()
    new.wait_ready()


def test_a_member_that_crashed_during_the_bootstrap_completes_it(new):
    late, *others = new.nodes
    late.start()
    wait_unready(late, "missing")
    before = shutil.copytree(late.data_dir, late.dir / "before")
    late.master_key_path.rename(late.dir / "away")  # it takes part, but then cannot start
    for node in others:
        node.start()
    assert late.wait_exit() == 1
    # The others may have missed its second response. A restart repeats the bootstrap for them.
    (late.dir / "away").rename(late.master_key_path)
    late.start()
    new.wait_ready()
    new.put("k", "v")
    # As after a power failure just before it stored the result, with one other member left.
    wipe(late)
    shutil.copytree(before, late.data_dir)
    others[0].kill()
    late.start()
    assert cluster_id(late) == cluster_id(others[1])
    others[0].start()
    new.wait_ready()
    assert new.get("k", nodes=[late]) == "v"


def test_empty_members_do_not_bootstrap_next_to_a_survivor(cluster):
    cluster.put("k", "v")
    survivor, *lost = cluster.nodes
    existing = cluster_id(survivor)
    for node in lost:
        node.kill()
        node.data_dir.rename(node.dir / "unmounted")
    for node in lost:
        node.start()
    for node in lost:
        wait_blocked(node, existing)
    assert cluster.members()["members"][survivor.name]["up"] is not False
    wait_for(lambda: "its data directory is empty" in survivor.log(), "the survivor to log why")

    # The evidence outlasts a restart, even if all members are empty by then.
    survivor.kill()
    survivor.data_dir.rename(survivor.dir / "unmounted")
    for node in lost:
        node.kill()
        checked = node.run_once("--check")
        assert checked.returncode == 2 and f"{existing:016x} exists" in checked.stderr
    for node in cluster.nodes:
        node.start()
    for node in cluster.nodes:
        wait_blocked(node, existing)

    for node in cluster.nodes:
        assert node.stop() == 0
        shutil.rmtree(node.data_dir)
        (node.dir / "unmounted").rename(node.data_dir)
    cluster.start()
    assert cluster.get("k") == "v"


def test_editing_the_member_list_does_not_grow_a_cluster(one_node):
    first = one_node.nodes[0]
    one_node.start()
    one_node.put("k", "v")
    added = [Node(one_node, "n2", "b"), Node(one_node, "n3", "c")]
    one_node.nodes += added
    for node in added:
        node.write_config()
        node.start()
    for node in added:
        wait_blocked(node, cluster_id(first))

    # The command that the hint recommends works in this state.
    assert added[0].stop() == 0
    one_node.strongroom("node", "rebuild", "--config", added[0].config_path, "--force", nodes=[first])
    assert added[0].run_once("--check").returncode == 0
    added[0].start()
    one_node.strongroom("member", "wait", "n2", nodes=[first])
    assert one_node.get("k", nodes=[added[0]]) == "v"


def test_a_member_that_joined_later_is_evidence_too(one_node):
    """The configuration of the only initial member names no other node that it could query."""
    first = one_node.nodes[0]
    one_node.start()
    existing = cluster_id(first)
    later = one_node.new_node("n2", "b", one_node.dir / "token")
    one_node.strongroom(
        "member",
        "add",
        "n2",
        "--zone",
        "b",
        "--peer-address",
        later.peer_address,
        "--token-file",
        one_node.dir / "token",
        "--force",
        nodes=[first],
    )
    later.start()
    one_node.strongroom("member", "wait", "n2", nodes=[first])
    wipe(first)
    first.bootstrap_delay_ms = 600000
    first.write_config()
    first.start()
    wait_blocked(first, existing)


def test_two_clusters_from_one_configuration_have_different_ids(one_node):
    node = one_node.nodes[0]
    one_node.start()
    before = cluster_id(node)
    assert node.stop() == 0
    node.start()
    assert cluster_id(node) == before
    wipe(node)
    node.start()
    assert cluster_id(node) != before


def test_a_node_that_waits_can_be_sealed_and_unsealed(new):
    node = new.nodes[0]
    node.start()
    wait_unready(node, "missing")
    node.process.send_signal(signal.SIGUSR2)
    wait_for((node.data_dir / "unseal").exists, "the node to be sealed")
    subprocess.run([STRONGROOM, "node", "unseal", "--config", node.config_path], check=True, timeout=WAIT_TIMEOUT_S)
    wait_unready(node, "missing")
    for other in new.nodes[1:]:
        other.start()
    new.wait_ready()


# ---- The permission ----


def permit(node, *options, check=True):
    return node.cluster.strongroom("node", "permit-bootstrap", "--config", node.config_path, *options, check=check)


def test_machines_that_boot_before_their_volumes_form_no_cluster(cluster):
    """There is no backup target, so nothing shows that a cluster has existed."""
    cluster.permits_bootstrap = False
    cluster.put("k", "v")
    for node in cluster.nodes:
        node.kill()
        node.data_dir.rename(node.dir / "volume")
    for node in cluster.nodes:
        node.start()
    for node in cluster.nodes:
        wait_unready(node, "no permission to bootstrap", "mount its storage")

    # Each node notices its volume, and exits with a code after which its supervisor restarts it.
    for node in cluster.nodes:
        node.data_dir.rename(node.dir / "hidden")
        (node.dir / "volume").rename(node.data_dir)
        assert node.wait_exit() == 1 and "now has data" in node.log()
    cluster.start()
    assert cluster.get("k") == "v"


def test_every_member_needs_a_current_permission_and_consumes_it(new):
    new.permits_bootstrap = False
    first, _, last = new.nodes
    for node in new.nodes:
        permit(node)
    os.utime(last.data_dir / PERMISSION, (time.time() - 25 * 3600,) * 2)
    for node in new.nodes:
        node.start()
    wait_unready(last, "permission to bootstrap has expired")
    wait_unready(first, "missing: n3 (it may not bootstrap yet")
    # A boot without the volume can uncover a permission that was given before the volume was mounted.
    assert last.stop() == 0
    os.utime(last.data_dir / PERMISSION, (time.time() - time.clock_gettime(time.CLOCK_BOOTTIME) - 5,) * 2)
    last.start()
    wait_unready(last, "permission to bootstrap has expired")
    permit(last)
    new.wait_ready()
    assert "already belongs to a cluster" in permit(first, check=False).stderr
    assert not any((node.data_dir / PERMISSION).exists() for node in new.nodes)

    # A node without the permission still finds its cluster.
    turn_off_repairs(new)
    wipe(last)
    last.start()
    wait_blocked(last, cluster_id(first))
    assert f"cluster {cluster_id(first):016x} exists" in permit(last, check=False).stderr


def test_an_unmounted_target_does_not_count_as_unused(tmp_path):
    site = BackedUpCluster(tmp_path, size=1)
    with contextlib.closing(site.cluster) as cluster:
        [node] = cluster.nodes
        cluster.start()
        cluster.permits_bootstrap = False
        wait_announced(site.target, node.stored_cluster_id())
        wipe(node)
        share = site.target.rename(tmp_path / "share")
        site.target.mkdir()
        node.start()
        wait_unready(node, "no permission to bootstrap")

        # An operator who permits a bootstrap by mistake is still protected.
        node.kill()
        site.target.rmdir()
        permit(node)
        node.start()
        wait_unready(node, "cannot determine whether a cluster uses the backup target")

        # The option overrides only a target that cannot be read.
        node.kill()
        share.rename(site.target)
        permit(node, "--ignore-unreadable-targets")
        node.start()
        wait_unready(node, "has used the backup target")
        node.kill()
        site.target.rename(share)
        node.start()
        assert cluster_id(node)
