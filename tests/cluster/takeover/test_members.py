# SPDX-License-Identifier: Apache-2.0
"""Tests which nodes a restore or a recovery expects after the members have changed (decision 0500)."""

import json
import re
import shutil
import struct

import pytest

from harness import members
from harness.backup.recover import RecoverySource, backdate, recover
from harness.backup.site import Site
from harness.backup.takeover import (
    OMITTED_MEMBER,
    SERVED_SINCE,
    UNCONFIRMED_MEMBER,
    UNKNOWN_MEMBER,
    accept_losses,
    losses,
)
from harness.backup.witnesses import wait_witnessed
from harness.cluster import wait_for
from harness.process import preload

both_commands = pytest.mark.parametrize("command", ["restore", "recover"])


@pytest.fixture
def site(tmp_path):
    made = Site(tmp_path, size=2)
    yield made
    made.close()


def add_n3(site):
    cluster = site.cluster
    n3 = cluster.new_node("n3", "c", cluster.dir / "n3.token")
    n3.backup = site.first.backup
    n3.write_config()
    members.add(cluster, n3, "--token-file", cluster.dir / "n3.token")
    n3.start()
    cluster.strongroom("member", "wait", "n3")
    return n3


def remove_n2(site, n2):
    site.cluster.untrack(n2)
    site.cluster.strongroom("member", "remove", "n2", "--force")
    n2.wait_exit()
    site.cluster.wait_ready()


def replace_n2_and_stop(site):
    """Returns n1, n2, and n3, which has replaced n2 after the only full backup. The file of n1 still lists n2."""
    cluster, (n1, n2) = site.cluster, site.nodes
    site.run()
    members.wait_level(cluster, site.nodes, members.LEVEL)
    n3 = add_n3(site)
    remove_n2(site, n2)
    cluster.put("bed/7", "taken")
    site.back_up(cluster)
    for node in n1, n3:
        wait_for(lambda node=node: cluster.get("bed/7", nodes=[node]) == "taken", f"{node.name} to catch up")
    for node in n1, n3:
        node.kill()
    for node in n1, n3:
        backdate(node.data_dir.rename(node.dir / "old"))
    return n1, n2, n3


def take_over(site, command, node, *options):
    if command == "recover":
        source = RecoverySource(node)
        source.data_dir = node.dir / "old"
        return recover(site.cluster, node, [source], "--takeover-key", site.key, *options)
    words = "--from", site.url, "--recovery-key", site.key, "--config", node.config_path, *options
    return site.cluster.strongroom("takeover", "restore", *words, check=False)


def missing(cluster, node):
    """Returns the findings about nodes that have not joined."""
    wait_for(lambda: cluster.can_read(node), f"{node.name} to serve")
    return {found for found in cluster.findings([node]) if found[0] in ("member_reserved", "member_missing")}


@pytest.mark.parametrize("change", ["add", "remove"])
def test_the_backups_of_an_idle_cluster_follow_its_members(site, change):
    """No record is written, and there is no audit log, so neither causes a backup."""
    cluster, (n1, n2) = site.cluster, site.nodes
    site.run()
    members.wait_level(cluster, site.nodes, members.LEVEL)
    wait_witnessed(cluster)
    if change == "add":
        expected = [n1, n2, add_n3(site)]
    else:
        remove_n2(site, n2)
        expected = [n1]
    wait_witnessed(cluster)
    site.end()
    printed = site.restore_on(site.spare()).stdout
    assert sorted(re.findall(r"(n\d) at (\S+), zone", printed)) == [(one.name, one.peer_address) for one in expected]


@both_commands
def test_an_outdated_list_stops_the_takeover(site, command):
    n1, n2, n3 = replace_n2_and_stop(site)
    announced = sorted(site.target.glob("generations/*"))
    rejected = take_over(site, command, n1)
    assert rejected.returncode == 1
    unknown, omitted = losses(rejected)
    assert unknown.startswith(f"n2 at {n2.peer_address} {UNKNOWN_MEMBER}")
    assert omitted.startswith(f"n3 at {n3.peer_address} {OMITTED_MEMBER}")
    assert not n1.data_dir.exists() and sorted(site.target.glob("generations/*")) == announced

    # The operator deletes n2, and leaves n3 out on purpose.
    n1.write_config()
    done = accept_losses(take_over(site, command, n1), f"n3 at {n3.peer_address} {OMITTED_MEMBER}")
    assert done.returncode == 0, done.stderr
    n1.start()
    assert missing(site.cluster, n1) == set()


@both_commands
def test_a_later_member_expects_the_members_of_the_source(site, command):
    cluster = site.cluster
    n1, _, n3 = replace_n2_and_stop(site)
    done = take_over(site, command, n3, "--json")
    assert done.returncode == 0, done.stdout + done.stderr
    lines = map(json.loads, done.stdout.splitlines())
    assert [line["name"] for line in lines if line["type"] == "member"] == ["n3", "n1"]
    n3.start()
    assert missing(cluster, n3) == {("member_reserved", "n1")}

    assert f"can do at {n3.peer_address}" in cluster.strongroom("status", nodes=[n3], check=False).stdout

    n3.join = None  # n1 must list a node that runs
    n1.write_config()
    n1.start()
    cluster.strongroom("member", "wait", "n1", nodes=[n3])
    assert missing(cluster, n3) == set()
    assert cluster.get("bed/7", nodes=[n1]) == "taken"


@both_commands
def test_a_node_that_a_later_cluster_has_removed_gets_no_slot(site, command):
    cluster = site.cluster
    n1, _, n3 = replace_n2_and_stop(site)
    original = next(site.target.glob("generations/*")).name.rpartition("-")[2]
    assert take_over(site, "restore", n3).returncode == 0
    n3.start()
    assert missing(cluster, n3) == {("member_reserved", "n1")}
    cluster.untrack(n1)
    members.add(cluster, n1, "--force")
    cluster.strongroom("member", "remove", "n1", "--force")
    assert missing(cluster, n3) == set()
    cluster.put("bed/8", "taken")
    cluster.strongroom("backup", "create")
    site.back_up(cluster)
    n3.kill()
    later = n3.stored_cluster_id()
    shutil.rmtree(n3.data_dir)
    options = ("--cluster", original) if command == "restore" else ()

    # The members of a distrusted cluster do not count, so nothing shows whether n1 is retired.
    doubted = losses(take_over(site, command, n3, *options, "--distrust", later))
    assert any(loss.startswith(f"n1 at {n1.peer_address} {UNCONFIRMED_MEMBER}") for loss in doubted), doubted

    done = accept_losses(take_over(site, command, n3, *options), SERVED_SINCE)
    assert done.returncode == 0, done.stderr
    n3.start()
    assert missing(cluster, n3) == set()


def test_a_removal_in_backups_that_cannot_be_read_is_a_loss(site):
    """The removal rotates the backup secret, so an older disk cannot decrypt the backups that show it."""
    cluster, (n1, n2) = site.cluster, site.nodes
    site.run()
    members.wait_level(cluster, site.nodes, members.LEVEL)
    assert n1.stop() == 0
    source = RecoverySource(n1)
    source.data_dir = shutil.copytree(n1.data_dir, n1.dir / "old")
    backdate(source.data_dir)
    n1.start()
    cluster.wait_ready()
    earlier = set(site.target.glob("*/full/*.srm"))
    cluster.untrack(n2)
    cluster.strongroom("member", "remove", "n2", "--force")
    wait_for(lambda: set(site.target.glob("*/full/*.srm")) - earlier, "a full backup with the new secret")
    n1.kill()
    shutil.rmtree(n1.data_dir)
    n1.join = {"peers": ["127.0.0.1:9"]}
    n1.write_config()
    doubted = losses(recover(cluster, n1, [source]))
    assert any(loss.startswith(f"n2 at {n2.peer_address} {UNCONFIRMED_MEMBER}") for loss in doubted), doubted


@both_commands
def test_a_rehearsal_expects_no_member_of_the_source(site, command):
    _, _, n3 = replace_n2_and_stop(site)
    done = take_over(site, command, n3, "--rehearsal")
    assert done.returncode == 0, done.stdout + done.stderr
    n3.start()
    assert missing(site.cluster, n3) == set()


def test_a_backup_of_level_1_needs_a_list(site):
    cluster, (n1, _) = site.cluster, site.nodes
    for node in site.nodes:
        node.max_feature_level = 1
    site.run()
    site.end()
    n1.join = {"peers": ["127.0.0.1:9"]}
    n1.write_config()
    rejected = take_over(site, "restore", n1)
    assert rejected.returncode == 1 and "delete cluster.join" in rejected.stderr and not n1.data_dir.exists()
    n1.join = None
    n1.write_config()
    assert "old members  unknown" in (printed := take_over(site, "restore", n1).stdout)
    assert f"have {n1.peer_address} in their cluster.members" in printed
    n1.start()
    assert missing(cluster, n1) == {("member_reserved", "n2")}


def test_a_node_is_still_missing_when_its_slot_has_expired(site):
    cluster, (n1, n2) = site.cluster, site.nodes
    site.run()
    site.end()
    assert take_over(site, "restore", n1).returncode == 0
    shift = site.path / "clock-shift"
    shift.write_bytes(struct.pack("q", 25 * 3600 * 10**9))
    n1.environment = {**preload("clock_shift"), "STRONGROOM_CLOCK_SHIFT": str(shift)}
    n1.start()
    cluster.untrack(n2)
    assert missing(cluster, n1) == {("member_missing", "n2")}
    assert cluster.strongroom("status", check=False).returncode == 8

    # The remedy for a machine that will not return.
    members.add(cluster, n2, "--force")
    cluster.strongroom("member", "remove", "n2", "--force")
    assert missing(cluster, n1) == set()
