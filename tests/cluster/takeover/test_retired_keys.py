# SPDX-License-Identifier: Apache-2.0
"""Tests that the thief of a retired recovery key, who can add objects to the target, gets no changes into the restore of a backup
that needs that key (decision 0498)."""

import shutil

import pytest

from harness.backup.access import back_up_changes, run, users
from harness.backup.remainders import wait_remainder
from harness.backup.site import Site, unreachable
from harness.backup.takeover import SERVED_SINCE, UNREADABLE_BACKUPS, accept_losses, losses
from harness.backup.witnesses import wait_witnessed


@pytest.fixture
def site(tmp_path):
    """A running cluster, whose first backup is at site.point. site.stolen is a copy of the target at that time."""
    made = Site(tmp_path, claim_timeout="1s")
    try:
        made.run()
        made.point, made.stolen = str(made.cluster.revision()), made.copy_target("stolen")
        made.new_private, made.new_public = made.new_key("new")
        yield made
    finally:
        made.close()


def forge(site):
    """Restores the stolen copy, and adds a user there. Returns the ID of that cluster, whose objects are in site.stolen."""
    with unreachable(site.target):
        site.stolen.rename(site.target)
        forged = site.restored()
        run(forged, "user add intruder --no-password")
        back_up_changes(forged)
        forged.nodes[0].kill()
        site.target.rename(site.stolen)
    return forged.nodes[0].stored_cluster_id()


def upload(site, forged):
    shutil.copytree(site.stolen / forged, site.target / forged)
    [announcement] = site.stolen.glob(f"generations/*-{forged}")
    shutil.copy(announcement, site.target / "generations")


def retire_key_and_stop(site, cluster):
    cluster.put("bed/8", "free")
    cluster.apply_policy({"backup.recovery_keys": [site.new_public]})
    run(cluster, "user add nurse --no-password", "backup create")
    wait_witnessed(cluster)
    cluster.nodes[0].kill()


def restore_first_backup(site, new, *options):
    keys = "--recovery-key", site.new_private, "--takeover-key", site.new_private
    return site.restore_on(new, "--cluster", site.first.stored_cluster_id(), "--at", site.point, *keys, *options)


def assert_only_forgery_is_lost(site, forged):
    new = site.spare()
    rejected = restore_first_backup(site, new)
    unread = [loss for loss in losses(rejected) if UNREADABLE_BACKUPS in loss]
    assert len(unread) == 1 and forged in unread[0], rejected.stdout + rejected.stderr
    assert "a key that is retired" in rejected.stdout
    done = accept_losses(rejected, UNREADABLE_BACKUPS, SERVED_SINCE)
    assert done.returncode == 0, done.stdout + done.stderr
    new.start()
    assert users(new) == ["nurse"]
    assert wait_remainder(new, forged)["remainder"] == "unread"


def test_a_key_that_the_restored_cluster_has_retired_vouches_only_if_it_is_named(site):
    retire_key_and_stop(site, site.cluster)
    forged = forge(site)
    upload(site, forged)

    named = site.spare()
    done = restore_first_backup(site, named, "--rehearsal", "--takeover-key", site.key)
    assert done.returncode == 0, done.stdout + done.stderr
    named.start()
    assert users(named) == ["intruder", "nurse"]

    assert_only_forgery_is_lost(site, forged)


@pytest.mark.parametrize("generation", ["lower", "higher"])
def test_a_key_that_a_successor_has_retired_vouches_for_no_other_cluster(site, generation):
    """The same key has signed the genuine successor. Both get the same number, so the one that starts later is higher."""
    site.first.kill()
    forged = forge(site) if generation == "lower" else None
    retire_key_and_stop(site, site.restored())
    forged = forged or forge(site)
    upload(site, forged)
    assert_only_forgery_is_lost(site, forged)


def test_a_successor_stays_trusted_if_the_cluster_that_has_retired_its_key_has_inherited_it(site):
    site.first.kill()
    second = site.restored()
    run(second, "user add doctor --no-password")
    back_up_changes(second)
    second.nodes[0].kill()
    retire_key_and_stop(site, site.restored())

    new = site.spare()
    done = restore_first_backup(site, new, "--rehearsal")
    assert done.returncode == 0 and losses(done) == [], done.stdout + done.stderr
    new.start()
    assert users(new) == ["doctor", "nurse"]
