# SPDX-License-Identifier: Apache-2.0
"""Tests that a repair costs neither a correct copy of the data nor a vote that is needed (decision 0366)."""

import contextlib
import re
import shutil
import subprocess

import pytest

from harness import failover
from harness.audit.cluster import pad
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, Cluster, wait_for
from harness.consistency import lose_entries
from harness.erasure import cluster as erasure
from harness.faults import disk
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
from harness.readiness import call

MIB = 1 << 20
EXIT_FAILED = 1
EXIT_CORRUPT = 4
SHORT_LOG = {"log_retention_bytes": 0, "log_segment_bytes": MIB, "memtable_entries": 32, "index_buffer_entries": 64}


def leader_and_followers(cluster):
    wait_for(lambda: all(map(is_repairable, cluster.nodes)), "the nodes to be repairable")
    return cluster.wait_leader(), *cluster.followers()


def test_a_copy_of_a_diverged_leader_does_not_outvote_the_correct_member(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 3, storage=SHORT_LOG)) as cluster:
        cluster.start()
        cluster.apply_policy({"cluster.consistency_check_interval": "1d"})
        correct, diverged, lost = leader_and_followers(cluster)
        lose_entries(cluster, diverged)
        diverged.start()
        cluster.wait_ready()
        pad(cluster, 24)  # so that a new member needs a snapshot
        cluster.wait_caught_up()
        cluster.strongroom("cluster", "move-leader", diverged.name)
        wipe(lost)
        wait_for(lambda: any("check inconclusive" in node.log() for node in cluster.nodes), "the check")
        assert "node quarantined" not in correct.log()
        assert ("member_repairing", lost.name) in cluster.findings([correct])
        wait_for(lambda: ("check_inconclusive", "") in cluster.findings([diverged]), "the leader's finding")

        # If the correct member gave up its data now, all would agree on the wrong state.
        old_id = stored_id(correct)
        assert correct.stop() == 0
        (correct.data_dir / "log/manifest").write_text("\n")
        correct.start()
        wait_reason(correct, f"the new copy of {lost.name} is not verified")
        assert stored_id(correct) == old_id


def report_without_leading(holder):
    """Starts all nodes, and kills the holder when the others know its log, but have not received it."""
    cluster, starts = holder.cluster, {}
    cluster.raft["rollback_timeout"] = "3s"
    for node in holder, *(each for each in cluster.nodes if each is not holder):
        node.write_config()
        if node is holder:
            text = node.config_path.read_text()
            node.config_path.write_text(re.sub(r"election_timeout: \w+", "election_timeout: 1m", text))
        starts[node] = len(node.log())
        node.start()
    wait_for(lambda: "rollback check finished" in holder.log()[starts[holder] :], "the exchange of the reports")
    holder.kill()


@pytest.mark.parametrize("fault", ["corrupt", "corrupt after its report", "no database", "mounted late"])
def test_data_that_a_rollback_check_has_skipped_is_kept(cluster, fault):
    """Two disks have a write. One is rolled back, and the other has the fault."""
    rolled_back, behind, holder = leader_and_followers(cluster)
    assert behind.stop() == 0
    resume = pause(rolled_back)
    copy = shutil.copytree(rolled_back.data_dir, rolled_back.dir / "copy")
    resume()
    cluster.put("k", "acknowledged", nodes=[holder])
    old_id = stored_id(holder)
    assert holder.stop() == 0
    rolled_back.kill()
    shutil.rmtree(rolled_back.data_dir)
    copy.rename(rolled_back.data_dir)
    if fault == "corrupt after its report":
        report_without_leading(holder)
    else:
        cluster.raft["rollback_timeout"] = "1s"
    if fault == "no database":
        (holder.data_dir / "state/data.mdb").rename(holder.dir / "lost+found")
    elif fault == "mounted late":
        volume = holder.data_dir.rename(holder.dir / "volume")
    else:
        (holder.data_dir / "log/manifest").write_text("\n")
    for node in cluster.nodes:
        if not node.is_running():
            node.write_config()
            node.start()
    wait_repaired(holder, old_id)
    if fault == "mounted late":
        holder.kill()
        shutil.rmtree(holder.data_dir)
        volume.rename(holder.data_dir)
        holder.start()
    wait_for(lambda: "may_be_last_copy=true" in holder.log(), "the end of the repair")
    [kept] = holder.data_dir.glob("previous/*")
    assert f"member={old_id}" in (kept / "format").read_text()
    assert (kept / "keyring").exists() and (kept / "log").exists()
    assert (kept / "state/data.mdb").exists() == (fault != "no database")


def test_a_skipped_member_that_has_caught_up_keeps_nothing(cluster):
    leader, restarted, node = leader_and_followers(cluster)
    old_id = stored_id(node)
    node.kill()
    epoch = cluster.members([leader])["epoch"]
    cluster.raft["rollback_timeout"] = "1s"
    restarted.kill()
    restarted.write_config()
    restarted.start()
    wait_for(lambda: cluster.members([leader])["epoch"] > epoch, "the mark")
    node.start()
    wait_for(lambda: cluster.members([leader])["epoch"] > epoch + 1, "the member to clear its mark")
    corrupt(node)
    wait_repaired(node, old_id)
    wait_for(lambda: "destroyed the previous data" in node.log(), "the cleanup")


def test_a_replaced_id_that_reaches_no_member_is_not_taken_for_removed(cluster):
    """A volume returns after a repair. Its node learns that its ID is gone, and then loses contact."""
    _, node, _ = leader_and_followers(cluster)
    allow_repairs(cluster, 1)
    old_id = stored_id(node)
    node.kill()
    volume = node.data_dir.rename(node.dir / "volume")
    node.start()
    wait_repaired(node, old_id)
    node.kill()
    shutil.rmtree(node.data_dir)
    volume.rename(node.data_dir)
    node.start()
    wait_reason(node, "has reached repair.max_per_day")
    rest = others(node)
    for other in rest:
        other.kill()
    wait_reason(node, "Connection refused")
    cluster.raft["rollback_timeout"] = "1s"
    for other in rest:
        other.write_config()
        other.start()
    cluster.apply_policy({"repair.max_per_day": 2}, nodes=rest)
    wait_for(lambda: node.log().count("rejoined the cluster") == 2, "the second repair")


def test_a_standby_that_is_ahead_of_a_promotion_keeps_its_writes(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 1, standbys=3)) as cluster:
        cluster.start()
        voter, *promoted, ahead = cluster.nodes
        wait_for(lambda: is_repairable(ahead), "the standby to be repairable")
        assert [node.stop() for node in promoted] == [0, 0]
        revision = erasure.put(voter, b"k", b"only one standby has this")
        wait_for(lambda: ahead.status().header.revision >= revision, "the standby to have the write")
        assert ahead.stop() == 0
        voter.kill()
        for node in promoted:
            node.start()
        failover.wait_leaderless(promoted)
        failover.promote(cluster, "--i-know-they-are-gone", nodes=promoted)
        (ahead.data_dir / "log/manifest").write_text("\n")
        ahead.start()
        assert ahead.wait_exit() == EXIT_CORRUPT
        assert "belongs to another cluster" in ahead.log()


def replace_directory(node, other):
    """Exchanges the data directory of a running node in one step, as a mount does."""
    resume = pause(node)
    node.data_dir.rename(node.dir / "hidden")
    other.rename(node.data_dir)
    resume()


def test_a_volume_that_is_mounted_during_the_wait_is_not_taken_for_empty(cluster):
    _, node, away = leader_and_followers(cluster)
    old_id = stored_id(node)
    away.kill()
    node.kill()
    volume = node.data_dir.rename(node.dir / "volume")
    node.start()
    wait_reason(node, "the other members have no leader")
    replace_directory(node, volume)
    away.start()
    assert node.wait_exit() == EXIT_FAILED  # so a supervisor starts it again
    node.start()
    cluster.wait_ready()
    assert stored_id(node) == old_id


def test_a_requested_repair_does_not_withhold_a_needed_vote(cluster):
    leader, node, away = leader_and_followers(cluster)
    assert node.stop() == 0
    subprocess.run([STRONGROOM, "node", "rebuild", "--config", node.config_path], check=True, timeout=WAIT_TIMEOUT_S)
    away.kill()
    cluster.raft["rollback_timeout"] = "1s"
    node.write_config()
    node.start()
    wait_for(lambda: cluster.can_read(leader), "the two intact members to serve")
    assert (node.data_dir / "repair-request").exists()


def test_destroying_a_copy_is_not_recorded_as_the_wipe_of_the_member(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 3)) as cluster:
        erasure.start_with_subjects(cluster)
        _, node, _ = leader_and_followers(cluster)
        old_id = stored_id(node)
        assert node.stop() == 0
        copy = shutil.copytree(node.data_dir, node.dir / "copy")
        node.start()
        cluster.wait_ready()
        replace_directory(node, copy)
        assert wait_repaired(node, old_id) == "outdated"
        wait_for(lambda: "destroyed the previous data" in node.log(), "the copy to be destroyed")
        assert erasure.record_wipes(cluster) == [("member", node.name)]


@pytest.mark.skipif(disk.missing() is not None, reason=str(disk.missing()))
def test_a_node_waits_for_the_space_for_a_second_copy(tmp_path):
    cluster = Cluster(tmp_path, 3, storage=SHORT_LOG)
    node = cluster.nodes[2]
    with contextlib.closing(disk.Disk(node.dir / "disk", 128 * MIB)) as small, contextlib.closing(cluster):
        node.data_dir = small.mountpoint / "data"
        node.write_config()
        cluster.start()
        for number in range(17):
            erasure.put(node, b"large/%d" % number, bytes(MIB))
        wait_for(lambda: (node.data_dir / "state/data.mdb").stat().st_blocks * 512 > 16 * MIB, "the flush")
        wait_for(lambda: is_repairable(node), "the node to be repairable")
        old_id = stored_id(node)
        small.fill(leave=8 * MIB)
        (node.data_dir / "repair-request").touch()
        wait_for(lambda: ("repair_waiting", node.name) in cluster.findings([node]), "the finding of a running node")
        (node.data_dir / "repair-request").unlink()
        corrupt(node)
        wait_reason(node, "free space for a second copy")
        # An abandoned copy does not count, because the repair deletes it.
        (node.data_dir / "reencrypt").mkdir()
        small.ballast.rename(node.data_dir / "reencrypt/data.mdb")
        wait_repaired(node, old_id)


@pytest.mark.skipif(disk.missing() is not None, reason=str(disk.missing()))
def test_a_member_that_waits_for_a_snapshot_is_not_ready(tmp_path):
    """The snapshot does not fit on its disk, so the wait lasts until the test ends it."""
    cluster = Cluster(tmp_path, 3, storage=SHORT_LOG)
    node = cluster.nodes[2]
    with contextlib.closing(disk.Disk(node.dir / "disk", 128 * MIB)) as small, contextlib.closing(cluster):
        node.data_dir = small.mountpoint / "data"
        node.write_config()
        cluster.start()
        assert node.stop() == 0
        for number in range(24):
            erasure.put(cluster.nodes[0], b"large/%d" % number, bytes(MIB))
        small.fill(leave=12 * MIB)
        node.start()
        wait_reason(node, "catching up with the leader")

        # Without any state, it must not make clients believe that the cluster has no other members.
        old_id = stored_id(node)
        node.kill()
        shutil.rmtree(node.data_dir)
        small.fill(leave=12 * MIB)
        starts = len(node.log())
        node.start()
        wait_for(lambda: "following new leader" in node.log()[starts:], "the new member to find the leader")
        with node.channel() as channel:
            assert call(channel, "/strongroom.v1.Cluster/MemberStatus", "MemberStatus", WAIT_TIMEOUT_S).leader == 0
        small.empty()
        wait_repaired(node, old_id)


def test_a_crash_before_the_reply_is_stored_keeps_the_diverged_copy(cluster):
    leader, node, _ = leader_and_followers(cluster)
    old_id, config = stored_id(node), node.config_path.read_text()
    node.config_path.write_text("invalid")  # so that it exits right after its admission
    set_alarm(leader, old_id)
    assert node.wait_exit() == EXIT_FAILED
    (node.data_dir / "joined").unlink()
    for path in list((node.data_dir / "previous" / old_id).iterdir()):
        path.rename(node.data_dir / path.name)
    shutil.rmtree(node.data_dir / "previous")
    node.config_path.write_text(config)
    node.start()
    wait_for(lambda: "keeping previous data" in node.log(), "the end of the second repair")
    assert list(node.data_dir.glob("previous/*/state/data.mdb"))
