# SPDX-License-Identifier: Apache-2.0
"""Tests takeovers after rolled-back disks have left two histories of one cluster at two targets (decision 0522).

The target `lost` has the history that the rollback has undone. The first target had lagged, and has the one that followed.
"""

import shutil

import pytest

from harness.backup.access import back_up_changes, hidden, hide, holds, readable, run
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
from harness.backup.witnesses import wait_witnessed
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
        node.subjects, node.administrators = [PATTERN], ["root", "app"]
    made.cluster.pki.client("root")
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


def replace(path, other):
    shutil.rmtree(path)
    other.rename(path)


def diverge(site, before_rollback, after_rollback, marks_end=True):
    """Runs each function in its own history, and stops the cluster. With marks_end, the later one ends with a write."""

    def serve(actions):
        site.first.start()
        wait_for(lambda: site.cluster.can_read(site.first), "the voter to serve")
        actions()

    assert site.first.stop() == 0
    copies = {
        path: shutil.copytree(path, site.path / f"{path.name}.copy")
        for path in (site.first.data_dir, site.target, site.lost)
    }
    serve(before_rollback)
    back_up_changes(site.cluster)
    site.first.kill()
    lost = shutil.copytree(site.lost, site.path / "lost.kept")
    for path, copy in copies.items():
        replace(path, copy)
    serve(after_rollback)
    if marks_end:
        back_up_changes(site.cluster)
    site.first.kill()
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
    assert wait_remainder(site.cluster, site.old, "lost")["remainder"] == "unread"
    merge = "takeover", "merge", "--from", f"file://{site.lost}", "--recovery-key", site.key
    assert "place hold on person/2/" in site.cluster.strongroom(*merge, check=False).stdout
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


def test_a_restore_of_the_longer_history_lists_the_other_and_repeats_its_erasure(site):
    diverge(site, lambda: write(site, MANY), lambda: erase_person(site))
    new, site.url = site.spare(), f"file://{site.lost}"
    assert accept_losses(site.restore_on(new), DIVERGED_BACKUPS).returncode == 0
    new.start()
    assert readable(new) == [1]
    assert wait_remainder(new, site.old)["remainder"] == "unread"


def hold_and_outgrow(site):
    """Backs up a hold at a log index that the other history has passed, and then gets ahead of that."""
    place_hold(site)
    back_up_changes(site.cluster)
    write(site, 3 * MANY)


@pytest.mark.parametrize("case", ["longer", "no write"])
def test_a_restore_of_the_undone_history_lists_the_other_and_keeps_its_hold(site, case):
    """The ends of the backups do not contradict each other in these cases, so only the rows show the fork."""
    if case == "longer":
        diverge(site, lambda: write(site, MANY), lambda: hold_and_outgrow(site))
    else:
        diverge(
            site, lambda: write(site, MANY), lambda: (place_hold(site), wait_witnessed(site.cluster)), marks_end=False
        )
    new, site.url = site.spare(), f"file://{site.lost}"
    rejected = site.restore_on(new)
    assert lists_divergence(rejected) and accept_losses(rejected, LATER_BACKUPS, DIVERGED_BACKUPS).returncode == 0
    new.start()
    assert holds(new) == ["person/2/"]


def test_a_restore_compares_the_rows_from_before_its_full_backup(site):
    """The other history's erasure has a lower log index than that backup, and the hold follows the restored point."""

    def back_up_and_hold():
        write(site, MANY)
        site.cluster.strongroom("backup", "create")
        write(site, 1)
        site.point = site.cluster.revision()
        back_up_changes(site.cluster)
        place_hold(site)

    diverge(site, back_up_and_hold, lambda: (erase_person(site), write(site, 3 * MANY)))
    site.url = f"file://{site.lost}"
    assert lists_divergence(site.restore_on(site.spare(), "--at", str(site.point)))


@pytest.mark.parametrize("site", [1], indirect=True)
@pytest.mark.parametrize("is_outgrown", [False, True], ids=["shorter", "longer"])
def test_a_promotion_of_the_undone_history_keeps_the_hold_of_the_other(site, is_outgrown):
    cluster, [standby] = site.cluster, site.cluster.secondary

    def write_and_cut_off():
        with unreachable(site.target):  # so the standby's catalog has no later backup there
            write(site, MANY)
            replicate(cluster)
            standby.stop()

    diverge(site, write_and_cut_off, lambda: hold_and_outgrow(site) if is_outgrown else place_hold(site))
    standby.start()
    wait_for(standby.status, "the standby to start")
    promote(cluster, "--i-know-they-are-gone", loss=None if is_outgrown else DIVERGED_BACKUPS)
    cluster.nodes = [standby]
    assert holds(cluster) == ["person/2/"]


def test_an_erasure_that_a_successor_has_derived_from_keys_is_no_other_history(site):
    """The successor stamps it just after the request, at a log index that the old backups have passed."""
    cluster = site.cluster
    cluster.apply_policy({"erasure.grace_period": "24h"})
    stale = copy_disk(site)
    hide(cluster, 2, "--wait 0")
    write(site, 5)
    back_up_changes(cluster)
    assert site.first.stop() == 0
    folders = [target / name for target in (site.target, site.lost) for name in (site.old, "heartbeats")]
    copies = [shutil.copytree(folder, site.path / f"copy-{i}") for i, folder in enumerate(folders)]
    cluster.start()
    run(cluster, "pending confirm person/2/ --reason checked --yes --wait 0", client="root", check=False)
    cluster.strongroom("backup", "create")
    site.first.kill()
    for folder, copy in zip(folders, copies, strict=True):
        replace(folder, copy)

    successor = site.restored()
    assert (readable(successor), hidden(successor)) == ([1], [])
    successor.strongroom("backup", "create")
    successor.nodes[0].kill()
    move(site.first, "recovered")
    rejected = recover(cluster, site.first, [stale], "--takeover-key", site.key)
    assert losses(rejected) and not lists_divergence(rejected)
