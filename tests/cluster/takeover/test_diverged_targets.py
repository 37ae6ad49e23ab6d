# SPDX-License-Identifier: Apache-2.0
"""Tests takeovers after rolled-back disks have left two histories of one cluster at two targets (decision 0522).

The target `lost` has the history that the rollback has undone. The first target had lagged, and has the one that followed.
"""

import shutil

import pytest

from harness.backup.access import back_up_changes, readable, run
from harness.backup.recover import copy_disk, move, recover
from harness.backup.remainders import wait_remainder
from harness.backup.site import Site, unreachable
from harness.backup.takeover import (
    DIVERGED_BACKUPS,
    LATER_BACKUPS,
    UNREACHABLE_TARGET,
    accept_losses,
    losses,
    wait_announced,
)
from harness.cluster import wait_for
from harness.erasure.cluster import PATTERN, erase, put
from harness.failover import promote, replicate

# Far more log entries than an erasure and its backups take.
MANY = 100


@pytest.fixture
def site(tmp_path, request):
    made = Site(tmp_path, standbys=getattr(request, "param", 0), claim_timeout="1s")
    request.addfinalizer(made.close)
    for node in made.nodes:
        node.subjects = [PATTERN]
    made.lost = made.add_target("lost")
    made.run()
    run(made.cluster, "put person/1/notes gout", "put person/2/notes asthma")
    made.point = made.cluster.revision()
    made.back_up(made.cluster)
    made.old = made.first.stored_cluster_id()
    return made


def write(site, count):
    for bed in range(count):
        put(site.first, b"bed/%d" % bed, b"free")


def place_hold(site):
    site.cluster.change_access("hold", "place", "person/2/", "--case", "claim", "--reason", "litigation")


def erase_person(site):
    erase(site.cluster, "person/2/", "--wait", "0")


def diverge(site, before_rollback, after_rollback):
    """Runs each function in its own history, and stops the cluster."""

    def replace(path, other):
        shutil.rmtree(path)
        other.rename(path)

    def serve(actions):
        site.first.start()
        wait_for(lambda: site.cluster.can_read(site.first), "the voter to serve")
        actions()
        back_up_changes(site.cluster)
        site.first.kill()

    assert site.first.stop() == 0
    copies = {
        path: shutil.copytree(path, site.path / f"{path.name}.copy")
        for path in (site.first.data_dir, site.target, site.lost)
    }
    serve(before_rollback)
    lost = shutil.copytree(site.lost, site.path / "lost.kept")
    for path, copy in copies.items():
        replace(path, copy)
    serve(after_rollback)
    replace(site.lost, lost)


def diverge_with_hold(site, later_writes=0):
    """The hold has a higher log index than the erasure, so it seems to follow that."""
    diverge(
        site,
        lambda: (write(site, MANY), place_hold(site)),
        lambda: (erase_person(site), write(site, later_writes)),
    )


def lists_divergence(rejected):
    return rejected.returncode == 1 and any(DIVERGED_BACKUPS in loss for loss in losses(rejected))


def changes_to_merge(site, cluster, target):
    """Returns what `takeover merge` lists for consent, once the backups at that target are an unread remainder."""
    assert wait_remainder(cluster, site.old, "lost" if target == site.lost else "far")["remainder"] == "unread"
    listed = cluster.strongroom(
        "takeover", "merge", "--from", f"file://{target}", "--recovery-key", site.key, check=False
    )
    return listed.stdout + listed.stderr


@pytest.mark.parametrize("later_writes", [0, 3 * MANY], ids=["shorter", "longer"])
def test_a_recovery_from_before_the_fork_lists_it_and_can_keep_the_held_person(site, later_writes):
    """The ends of the backups contradict each other only if the later history is the shorter one."""
    stale = copy_disk(site)
    diverge_with_hold(site, later_writes)
    move(site.first, "recovered")
    options = [stale], "--takeover-key", site.key
    assert lists_divergence(recover(site.cluster, site.first, *options))

    distrusting = recover(site.cluster, site.first, *options, "--distrust", site.old)
    assert accept_losses(distrusting, LATER_BACKUPS, "is distrusted").returncode == 0
    site.cluster.start()
    assert "place hold on person/2/" in changes_to_merge(site, site.cluster, site.lost)
    assert readable(site.cluster) == [1, 2]


def test_a_restore_of_a_point_before_the_fork_lists_it(site):
    diverge_with_hold(site)
    assert lists_divergence(site.restore_on(site.spare(), "--at", str(site.point)))


def test_a_hold_that_only_a_successor_still_has_shows_the_fork(site):
    stale = copy_disk(site)
    diverge_with_hold(site)
    successor, site.url = site.spare(), f"file://{site.lost}"
    with unreachable(site.target):
        assert accept_losses(site.restore_on(successor), UNREACHABLE_TARGET).returncode == 0
        successor.start()
        successor_id = successor.nodes[0].stored_cluster_id()
        wait_for(lambda: any(site.lost.glob(f"{successor_id}/full/*.srm")), "a full backup")
        wait_announced(site.lost, successor_id)
        successor.nodes[0].kill()
    shutil.rmtree(site.lost / site.old)  # as when these backups expire
    move(site.first, "recovered")
    assert lists_divergence(recover(site.cluster, site.first, [stale], "--takeover-key", site.key))


def test_a_restore_of_the_longer_history_leaves_the_erasure_of_the_other_to_a_merge(site):
    diverge(site, lambda: write(site, MANY), lambda: erase_person(site))
    new, site.url = site.spare(), f"file://{site.lost}"
    assert accept_losses(site.restore_on(new), DIVERGED_BACKUPS).returncode == 0
    new.start()
    assert "request erasure of person/2/" in changes_to_merge(site, new, site.target)


@pytest.mark.parametrize("site", [1], indirect=True)
def test_a_promotion_of_the_longer_history_leaves_the_hold_of_the_other_to_a_merge(site):
    cluster, [standby] = site.cluster, site.cluster.secondary

    def write_and_cut_off():
        write(site, MANY)
        replicate(cluster)
        standby.stop()

    diverge(site, write_and_cut_off, lambda: place_hold(site))
    standby.start()
    wait_for(standby.status, "the standby to start")
    promote(cluster, "--i-know-they-are-gone", loss=DIVERGED_BACKUPS)
    cluster.nodes = [standby]
    assert "place hold on person/2/" in changes_to_merge(site, cluster, site.target)
