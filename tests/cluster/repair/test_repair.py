# SPDX-License-Identifier: Apache-2.0
"""Tests that a member whose data is lost or unusable repairs itself (decision 0366)."""

import contextlib
import itertools
import os
import shutil
import subprocess

import pytest

from harness.admin import page, wait_durable
from harness.audit import cluster as audited
from harness.auth.users import setup_users
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, Cluster, wait_for
from harness.consistency import lose_entries, wait_equal
from harness.encryption.rotation import change_master_key
from harness.erasure import cluster as erasure
from harness.faults.repair import (
    allow_repairs,
    corrupt,
    is_repairable,
    others,
    set_alarm,
    stored_id,
    turn_off_repairs,
    wait_reason,
    wait_repaired,
    wipe,
)
from harness.library.client import Repeating, connect
from harness.runbook import Runbook, blocks
from harness.runner.soak import SOAK


@pytest.fixture
def cluster(cluster):
    """The default policy, and one record."""
    cluster.put("k", "v")
    wait_for(lambda: all(map(is_repairable, cluster.nodes)), "the nodes to be repairable")
    return cluster


def diverge(node):
    lose_entries(node.cluster, node)
    node.start()


def kept_copies(node):
    return [path.name for path in node.data_dir.glob("previous/*")]


def test_each_member_is_repaired_in_turn_without_a_failed_call(cluster):
    """A soak has 30 repairs, with each kind of fault on each member."""
    allow_repairs(cluster, 16)
    cluster.apply_policy({"cluster.consistency_check_interval": "1s"})
    faults = [(wipe, "empty"), (corrupt, "corrupt"), (diverge, "diverged")]
    with connect(cluster) as client:
        with Repeating(lambda: client.counter_add("calls")) as load:
            for number, node in zip(range(30 if SOAK else 3), itertools.cycle(cluster.nodes)):
                fault, cause = faults[(number + number // 3) % 3]
                old_id = stored_id(node)
                wait_for(lambda: is_repairable(node), "the node to be repairable")
                expected_copies = [old_id] if cause == "diverged" else kept_copies(node)
                fault(node)
                assert wait_repaired(node, old_id) == cause
                wait_for(lambda: kept_copies(node) == ([] if cause == "empty" else expected_copies), "the cleanup")
                load.wait_more()
        assert cluster.get("calls") == str(len(load.times))
    wait_equal(cluster.nodes)
    assert cluster.etcdctl("alarm", "list").stdout == ""
    assert f'member_recent_repairs{{member="n1"}} {10 if SOAK else 1}' in page(cluster.nodes[0], "metrics")


def test_a_leader_whose_directory_vanishes_needs_no_supervisor(cluster):
    node = cluster.wait_leader()
    old_id = stored_id(node)
    volume = node.data_dir.rename(node.dir / "volume")
    assert wait_repaired(node, old_id) == "empty"
    cluster.put("k", "later")

    # The volume returns, with an ID that the repair has removed.
    old_id = stored_id(node)
    node.kill()
    shutil.rmtree(node.data_dir)
    volume.rename(node.data_dir)
    node.start()
    wait_for(lambda: node.log().count("rejoined the cluster") == 2, "the second repair")
    assert wait_repaired(node, old_id) == "outdated"
    assert cluster.get("k", nodes=[node]) == "later"


def test_a_copy_that_predates_all_other_members(cluster):
    node, *rest = cluster.nodes
    old_id = stored_id(node)
    assert node.stop() == 0
    copy = shutil.copytree(node.data_dir, node.dir / "copy")
    node.start()
    for other in rest:
        cluster.wait_caught_up()
        other_id = stored_id(other)
        wipe(other)
        wait_repaired(other, other_id)
    node.kill()
    shutil.rmtree(node.data_dir)
    copy.rename(node.data_dir)
    node.start()
    assert wait_repaired(node, old_id) == "outdated"


def test_a_corrupt_keyring_after_a_change_of_the_master_key(cluster):
    node = cluster.followers()[0]
    old_id, epoch = stored_id(node), cluster.members()["epoch"]
    change_master_key(node)
    wait_for(lambda: cluster.members()["epoch"] > epoch, "the new repair key")
    node.kill()
    node.master_key_path.chmod(0o600)
    node.master_key_path.write_text(node.master_key_path.read_text().splitlines()[0] + "\n")
    keyring = node.data_dir / "keyring"
    keyring.write_bytes(keyring.read_bytes()[:-8] + bytes(8))
    node.start()
    assert wait_repaired(node, old_id) == "corrupt"


def test_corrupt_data_is_untouched_until_the_others_are_a_quorum(cluster):
    holder, (node, away) = cluster.wait_leader(), cluster.followers()
    old_id = stored_id(node)
    away.kill()
    cluster.put("k", "only on two", nodes=[holder])
    corrupt(node)
    wait_reason(node, "the other members have no leader")
    assert stored_id(node) == old_id and not kept_copies(node)
    away.start()
    assert wait_repaired(node, old_id) == "corrupt"
    assert cluster.get("k", nodes=[node]) == "only on two"


def test_a_quarantined_member_keeps_voting_while_it_is_needed(cluster):
    leader, (node, away) = cluster.wait_leader(), cluster.followers()
    old_id = stored_id(node)
    away.kill()
    wait_for(lambda: not cluster.members([node])["members"][away.name]["up"], "the member to be down")
    set_alarm(leader, old_id)
    for value in "abc":  # each flush takes longer than a round of the repair task
        cluster.put("k", value, nodes=[leader])
        wait_durable(node)
    assert "requesting a repair" not in node.log()
    away.start()
    assert wait_repaired(node, old_id) == "diverged"


def test_two_of_five_are_repaired_one_at_a_time(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 5)) as cluster:
        audited.configure(cluster.nodes)
        cluster.start()
        lost = {node: stored_id(node) for node in (cluster.wait_leader(), cluster.followers()[0])}
        for node in lost:
            wipe(node)
        for node, old_id in lost.items():
            wait_repaired(node, old_id)
        entries = audited.search(cluster, "--operation", "cluster.repair,cluster.repair_verified")
        entries = [entry for entry in entries if entry["outcome"] == "ok"]
        assert [entry["operation"] for entry in entries] == ["cluster.repair", "cluster.repair_verified"] * 2
        for node, old_id in lost.items():
            assert any(all(text in entry["detail"] for text in (node.name, old_id, "EMPTY")) for entry in entries)


def test_a_standby_stays_a_standby(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 1, standbys=2)) as cluster:
        cluster.start()
        node = cluster.secondary[0]
        wait_for(lambda: is_repairable(node), "the standby to be repairable")
        old_id = stored_id(node)
        wipe(node)
        wait_repaired(node, old_id)
        assert cluster.is_standby(node)


def test_an_erasure_waits_only_for_data_that_may_still_exist(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 3)) as cluster:
        erasure.start_with_subjects(cluster)
        leader, (first, second) = cluster.wait_leader(), cluster.followers()
        erasure.put(leader, b"person/1/notes", b"gout")
        wait_for(lambda: is_repairable(first), "the node to be repairable")
        for node, fault in ((first, corrupt), (second, wipe)):
            old_id = stored_id(node)
            fault(node)
            wait_repaired(node, old_id)
            wait_for(lambda: not kept_copies(node), "the old data to be destroyed")
        assert not erasure.erase(cluster, "person/1/")["complete"]
        assert erasure.record_wipes(cluster) == [("member", second.name)]
        erasure.wait_complete(leader, 1)


def test_a_rebuild_needs_no_administrator(cluster):
    cluster.apply_policy({"cluster.administrators": ["app"]})
    node = cluster.followers()[0]
    old_id = stored_id(node)
    block = blocks("repair")[0].replace("strongroom node", "env -u STRONGROOM_CERT -u STRONGROOM_KEY strongroom node")
    Runbook(cluster, "repair", node, CONFIG=node.config_path).run_block(block)
    assert wait_repaired(node, old_id) == "requested"
    wait_for(lambda: not kept_copies(node), "the old data to be destroyed")


def test_a_node_that_may_not_repair_itself_needs_no_administrator_either(tmp_path):
    """The node has lost its master key, and its certificate is that of neither an administrator nor a user."""
    with contextlib.closing(Cluster(tmp_path, 3)) as cluster:
        cluster.start()
        cluster.apply_policy({"cluster.administrators": ["app"]})
        turn_off_repairs(cluster)
        cluster.put("k", "v")
        setup_users(cluster)
        node, path = cluster.followers()[0], tmp_path / "join"
        old_id = stored_id(node)
        assert node.stop() == 0
        node.master_key_path.chmod(0o600)
        node.master_key_path.write_text(os.urandom(32).hex() + "\n")

        def rebuild(*options):
            words = [STRONGROOM, "node", "rebuild", "--config", node.config_path, *options]
            return subprocess.run(words, capture_output=True, text=True, timeout=WAIT_TIMEOUT_S)

        assert "needs --join-file" in rebuild().stderr
        (bare := tmp_path / "token").write_text("secret\n")
        assert f"node rebuild: {bare} is not a join file\n" in rebuild("--join-file", bare).stderr
        assert stored_id(node) == old_id

        cluster.strongroom("member", "replace", node.name, "--join-file", path, nodes=others(node))
        assert path.stat().st_mode & 0o777 == 0o600
        done = rebuild("--join-file", path)
        assert done.returncode == 0, done.stderr
        node.start()
        cluster.strongroom("member", "wait", node.name)
        assert stored_id(node) != old_id
        assert cluster.etcdctl("get", "k", "--user", "root:open sesame", nodes=[node]).stdout == "k\nv\n"

        assert node.stop() == 0
        assert "has already joined" in rebuild("--join-file", path).stderr


@pytest.mark.parametrize("unmoved", [["format", "keyring", "log", "state"], ["state"]])
def test_an_interrupted_switch_is_completed(cluster, unmoved):
    """The node is admitted, but cannot start. Its files are then put back as a crash would have left them."""
    node = cluster.followers()[0]
    old_id = stored_id(node)
    config = node.config_path.read_text()
    node.config_path.write_text("invalid")
    set_alarm(others(node)[0], old_id)
    assert node.wait_exit() == 1
    (node.data_dir / "joined").rename(node.data_dir / "repair-reply")
    for name in unmoved:
        (node.data_dir / "previous" / old_id / name).rename(node.data_dir / name)
    node.config_path.write_text(config)
    node.start()
    assert wait_repaired(node, old_id) == "diverged"
    assert (node.data_dir / "previous" / old_id / "state/data.mdb").exists()
