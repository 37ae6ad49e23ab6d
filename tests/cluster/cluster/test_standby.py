# SPDX-License-Identifier: Apache-2.0
"""Tests standbys: their role, their lag, and what an unreachable one means for the cluster."""

import json
import re
import shutil
import signal

import pytest

from harness.admin import admin, metric, page
from harness.audit.report import Report
from harness.cluster import Cluster, nested, wait_for
from harness.consistency import checks, lose_entries, wait_equal
from harness.encryption.rotation import keys
from harness.encryption.seal import wait_sealed
from harness.erasure import cluster as erasure
from harness.faults.repair import turn_off_repairs
from harness.members import add


@pytest.fixture
def regions(tmp_path):
    """One voter and one standby, not started."""
    cluster = Cluster(tmp_path, 1, standbys=1)
    try:
        yield cluster
    finally:
        cluster.close()


def configure(node, settings):
    config = nested(settings, node.config())
    node.config = config.copy
    node.write_config()


def lag_s(node):
    return float(re.search(r'standby_lag_seconds{member="s1",region="secondary"} (.*)', page(node, "metrics"))[1])


def roles(cluster):
    return {name: (member["role"], member["region"]) for name, member in cluster.members()["members"].items()}


def test_standbys_receive_the_log_and_never_vote(regions):
    regions.start()
    added = regions.new_node("s2", "y", regions.dir / "token", "secondary", standby=True)
    add(regions, added, "--token-file", regions.dir / "token")
    added.start()
    regions.strongroom("member", "wait", "s2")
    assert roles(regions) == {
        "n1": ("voter", "primary"),
        "s1": ("standby", "secondary"),
        "s2": ("standby", "secondary"),
    }
    assert "only a switchover or a promotion" in regions.strongroom("member", "promote", "s2", check=False).stderr
    listed = regions.etcdctl_json("member", "list", nodes=[added])["members"]
    assert {member["name"] for member in listed if member.get("isLearner")} == {"s1", "s2"}
    regions.put("k", "v", nodes=regions.primary)
    wait_equal(regions.nodes)
    assert regions.etcdctl("get", "k", "--consistency=s", nodes=[added]).stdout == "k\nv\n"
    wait_for(lambda: regions.can_read(added), "the standby to forward calls")
    regions.put("k", "w", nodes=[added])
    assert [admin(added, path)[0] for path in ("/readyz", "/readyz?voter=true")] == [200, 503]
    assert json.loads(page(added, "status"))["role"] == "standby"
    for node in *regions.secondary, added:
        assert node.stop() == 0
    regions.still_serves()
    regions.primary[0].kill()
    added.start()
    rejected = wait_for(lambda: added.status() and regions.etcdctl("put", "k", "x", nodes=[added], check=False), "s2")
    assert "rpc not supported for learner" in rejected.stderr
    assert len(regions.etcdctl_json("member", "list", nodes=[added])["members"]) >= 2


def test_an_unreachable_standby_delays_only_what_needs_it(regions):
    voter, standby = regions.nodes
    regions.storage.update(log_retention_bytes=0, log_segment_bytes=1 << 20)
    for node in regions.nodes:
        node.subjects = [erasure.PATTERN]
        configure(node, {"cluster.consistency_check_interval": "1s", "cluster.sealers": ["app"]})
    regions.start()
    erasure.put(voter, b"person/1/name", b"secret")
    regions.wait_member("s1", lag_ms=0, caught_up=True)
    report = Report(regions)
    assert (
        "standbys" not in report.not_proved()
        and 'A promotion in region "secondary" would lose' in report.conclusion("standbys")
    )

    standby.process.send_signal(signal.SIGSTOP)
    regions.wait_member("s1", up=False)
    standby.kill()
    passed = checks(regions)
    regions.strongroom("erase", "person/1/", "--reason", "test", "--yes", "--wait", "0", check=False)
    for i in range(24):  # more than the leader keeps in its log
        erasure.put(voter, b"large", bytes([i]) * (1 << 20))
    wait_for(lambda: lag_s(voter) >= 3 and checks(regions) > passed, "the lag to grow, and a check without the standby")
    assert re.search(r"standby lag \(RPO\) [3-9]|\(RPO\) \d\d", regions.status())
    assert re.search(r"secondary/x +standby +down, lag \d", regions.strongroom("member", "list").stdout)
    Report(regions).expect("standbys", "not met", "Standby s1 is down")
    wait_for(lambda: any(one.destroyed for one in erasure.status(voter).state.members), "the voter to destroy the key")
    assert erasure.status(voter).state.completed == 0
    assert "s1: NOT RELOADED" in regions.strongroom("cluster", "reload", check=False).stdout

    standby.start()
    erasure.wait_complete(voter, 1)
    assert metric(voter, "snapshot_sends_total") >= 1
    wait_equal(regions.nodes)
    regions.wait_member("s1", lag_ms=0, caught_up=True)
    before, epoch = {key["id"] for key in keys(regions, "data", standby)}, regions.members()["epoch"]
    regions.strongroom("key", "rotate", "data", "s1")
    regions.strongroom("key", "wait")
    assert before and before.isdisjoint(key["id"] for key in keys(regions, "data", standby))
    assert regions.members()["epoch"] == epoch  # it restarted without the restart lock
    assert "s1: no changes" in regions.strongroom("cluster", "reload").stdout
    regions.strongroom("cluster", "seal", nodes=[voter])
    wait_sealed(standby)


def test_a_diverged_standby_does_not_stop_writes(tmp_path, request):
    cluster = Cluster(tmp_path, 1, standbys=2)
    request.addfinalizer(cluster.close)
    voter, _, diverged = cluster.nodes
    for node in cluster.nodes:
        configure(node, {"cluster.consistency_check_interval": "1s"})
    cluster.start()
    wait_for(lambda: all(map(cluster.can_read, cluster.nodes)), "the standbys to forward calls")
    turn_off_repairs(cluster)
    lose_entries(cluster, diverged)
    diverged.start()
    wait_for(lambda: "node quarantined" in diverged.log(), "the standby to be quarantined")
    cluster.put("k", "written", nodes=[voter])
    assert [admin(node, "/health")[0] for node in (voter, diverged)] == [200, 503]
    assert "has an alarm" in cluster.strongroom("cluster", "switchover", "--region", "secondary", check=False).stderr


def test_a_switchover_compares_the_state_hashes(regions):
    voter, standby = regions.nodes
    regions.start()
    wait_for(lambda: regions.can_read(standby), "the standby to forward calls")
    turn_off_repairs(regions)
    lose_entries(regions, standby)
    standby.start()
    wait_for(lambda: regions.can_read(standby), "the standby to catch up")
    regions.wait_caught_up()
    for node, options in (voter, []), (standby, ["--force"]):
        result = regions.strongroom(
            "cluster", "switchover", "--region", "secondary", *options, nodes=[node], check=False
        )
        assert "differs from the voters'" in result.stderr


@pytest.mark.parametrize("restarts", [0, 1])
def test_a_standby_exits_if_the_voters_were_rolled_back_and_reused_a_term(regions, restarts):
    voter, standby = regions.nodes
    regions.start()
    regions.wait_caught_up()
    voter.kill()
    shutil.copytree(voter.data_dir, regions.dir / "copy")

    def start_and_write(count):
        voter.start()
        wait_for(lambda: regions.can_read(voter), "the voter to serve")
        for number in range(count):
            regions.put(f"{count}/{number}", "1", nodes=[voter])
        return voter.status().raftTerm

    term = start_and_write(3)
    wait_equal(regions.nodes)
    standby.kill()
    voter.kill()
    shutil.rmtree(voter.data_dir)
    (regions.dir / "copy").rename(voter.data_dir)
    assert start_and_write(20) == term
    for _ in range(restarts):
        voter.kill()
        start_and_write(1)
    standby.start()
    wait_for(lambda: standby.process.poll() is not None, "the standby to exit")
    assert standby.process.returncode == 6
    assert (standby.data_dir / "diverged").exists()


def test_standbys_must_be_in_allowed_regions(regions):
    voter, standby = regions.nodes
    key = regions.dir / "recovery.pub"
    regions.strongroom("key", "generate", "recovery", "--out", key)
    (regions.dir / "target").mkdir()
    voter.backup = {
        "recovery_keys": [key],
        "allowed_regions": ["home", "primary"],
        "targets": [{"name": "t", "url": f"file://{regions.dir}/target", "region": "home"}],
    }
    voter.write_config()
    assert 'members[1].region: "secondary" is not in backup.allowed_regions' in voter.run_once("--check").stderr
    voter.backup["allowed_regions"].append("secondary")
    standby.backup = voter.backup
    for node in regions.nodes:
        node.write_config()
    regions.start()
    with pytest.raises(AssertionError, match="a member is in another region"):
        regions.apply_policy({"backup.allowed_regions": ["home", "primary"]})
    abroad = regions.new_node("s2", "y", regions.dir / "token", "abroad", standby=True)
    words = "member", "add", "s2", "--zone", "y", "--peer-address", abroad.peer_address, "--standby", "--region"
    assert "not an allowed region" in regions.strongroom(*words, "abroad", "--force", check=False).stderr
    regions.strongroom(*words, "secondary", "--token-file", regions.dir / "token")
    abroad.start()
    assert abroad.wait_exit() != 0 and "region mismatch" in abroad.log()
