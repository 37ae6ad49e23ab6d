# SPDX-License-Identifier: Apache-2.0
"""Tests that the thief of a retired recovery key, who can add objects to the target, gets no changes into the restore of a backup
that needs that key (decision 0498)."""

import contextlib
import json
import re
import shutil

import pytest

from harness.backup.access import back_up_changes, run, users
from harness.backup.remainders import discard, wait_inherited, wait_remainder
from harness.backup.site import Site, unreachable
from harness.backup.takeover import SERVED_SINCE, UNREADABLE_BACKUPS, accept_losses, losses
from harness.backup.witnesses import wait_witnessed
from harness.erasure.cluster import PATTERN, put, records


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


def forge(site, drops_key=False):
    """Restores the stolen copy, and adds a user there. Returns the ID of that cluster, whose objects are in site.stolen.
    With drops_key, it replaces the stolen key by the new public one, as the genuine cluster does."""
    with unreachable(site.target):
        site.stolen.rename(site.target)
        forged = site.restored()
        if drops_key:
            forged.apply_policy({"backup.recovery_keys": [site.new_public]})
        run(forged, "user add intruder --no-password", "backup create")
        back_up_changes(forged)
        forged.nodes[0].kill()
        site.target.rename(site.stolen)
    return forged.nodes[0].stored_cluster_id()


def upload(site, forged):
    shutil.copytree(site.stolen / forged, site.target / forged)
    for path in site.stolen.rglob(f"*{forged}*"):  # its announcement and its subject keys
        if path.is_file() and "heartbeats" not in path.parts:
            shutil.copy(path, site.target / path.relative_to(site.stolen))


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


@pytest.mark.parametrize(("generation", "drops_key"), [("lower", False), ("lower", True), ("higher", False)])
def test_the_operator_chooses_between_two_successors_that_a_retired_key_has_signed(site, generation, drops_key):
    """Both get the same number, so the one that starts later is higher."""
    site.first.kill()
    forged = forge(site, drops_key) if generation == "lower" else None
    genuine = site.restored()
    retire_key_and_stop(site, genuine)
    forged = forged or forge(site, drops_key)
    upload(site, forged)

    new = site.spare()
    for options in (), ("--rehearsal",):
        stopped = restore_first_backup(site, new, *options)
        assert stopped.returncode == 1 and "--accept" not in stopped.stderr, stopped.stdout + stopped.stderr
        [error] = [line for line in stopped.stderr.splitlines() if "may be forged" in line]
        assert forged in error and genuine.nodes[0].stored_cluster_id() in error and "--distrust" in error
    possible_heir = ["has taken over after a distrusted one"] if generation == "lower" else []
    done = accept_losses(restore_first_backup(site, new, "--distrust", forged), forged, SERVED_SINCE, *possible_heir)
    assert done.returncode == 0, done.stdout + done.stderr
    new.start()
    assert users(new) == ["nurse"]


def test_a_forged_cluster_does_not_become_trusted_when_it_is_discarded(site):
    site.first.kill()
    forged = forge(site)
    genuine = site.restored()
    retire_key_and_stop(site, genuine)
    upload(site, forged)
    genuine.start()  # makes a survey due
    discard(genuine, forged, "unread", "legal holds")
    wait_inherited(genuine, forged)
    run(genuine, "backup create")
    wait_witnessed(genuine)
    genuine.nodes[0].kill()
    shutil.rmtree(site.target / forged, ignore_errors=True)
    upload(site, forged)  # whatever the discard has deleted

    stopped = restore_first_backup(site, site.spare(), "--rehearsal")
    assert stopped.returncode == 1 and "--accept" not in stopped.stderr, stopped.stdout + stopped.stderr
    [error] = [line for line in stopped.stderr.splitlines() if "may be forged" in line]
    assert forged in error and genuine.nodes[0].stored_cluster_id() in error


def test_a_restore_does_not_select_a_cluster_that_a_retired_key_has_signed(site):
    retire_key_and_stop(site, site.cluster)
    forged = forge(site)
    upload(site, forged)

    stopped = site.restore_on(site.spare(), "--recovery-key", site.new_private)
    assert stopped.returncode == 1 and site.first.stored_cluster_id() in stopped.stdout, stopped.stdout + stopped.stderr
    assert any(f"{forged} (generation 100) may be forged" in loss for loss in losses(stopped)), stopped.stdout

    keys = "--recovery-key", site.key, "--recovery-key", site.new_private
    for options in keys, ():  # without a configuration
        looked = site.cluster.strongroom("takeover", "restore", "--dry-run", "--from", site.url, *options)
        assert any(f"{forged} (generation 100) may be forged" in loss for loss in losses(looked)), looked.stdout


def test_the_fingerprint_confirms_a_cluster_that_was_restored_after_a_change_of_the_key(site):
    retire_key_and_stop(site, site.cluster)
    site.key = site.new_private
    genuine = site.restored()
    [fingerprint] = set(re.findall(r"SHA256:[0-9a-f]{64}", genuine.strongroom("backup", "status").stdout))
    genuine.nodes[0].kill()

    new = site.spare()
    assert any("may be forged" in loss for loss in losses(site.restore_on(new, "--dry-run")))
    assert losses(site.restore_on(new, "--dry-run", "--takeover-key", site.key)) == []
    done = site.restore_on(new, "--signed-by", fingerprint, "--rehearsal")
    assert done.returncode == 0 and losses(done) == [], done.stdout + done.stderr


def test_a_merge_does_not_verify_a_cluster_that_a_retired_key_has_signed(site):
    """The key no longer signs takeovers, but still decrypts the backups of both clusters, as a merge requires."""
    site.first.kill()
    forged = forge(site)
    new = site.restored()
    new.apply_policy({"cluster.takeover_keys": [site.new_public]})
    upload(site, forged)
    new.nodes[0].kill()
    new.start()  # makes a survey due
    wait_remainder(new, forged)

    merged = new.strongroom("takeover", "merge", "--from", site.url, "--recovery-key", site.key, "--json", check=False)
    [source] = [line for line in map(json.loads, merged.stdout.splitlines()) if line["type"] == "source"]
    assert source["cluster_id"] == forged and not source["verified"]


@pytest.mark.parametrize("has_keys", [False, True])
def test_a_forged_announcement_does_not_hide_the_subject_keys_of_the_successor(tmp_path, has_keys):
    site = Site(tmp_path, claim_timeout="1s")
    with contextlib.closing(site):
        site.first.subjects = [PATTERN]
        site.run()
        site.point = str(put(site.first, b"person/1/a", b"record"))
        site.back_up(site.cluster)
        site.stolen = site.copy_target("stolen")
        site.new_private, site.new_public = site.new_key("new")
        site.first.kill()
        genuine = site.restored()
        wait_inherited(genuine, site.first.stored_cluster_id())
        retire_key_and_stop(site, genuine)
        forged = forge(site)
        upload(site, forged)
        for path in site.target.rglob(f"{forged}-*.sr[ks]") if not has_keys else ():
            path.unlink()

        new = site.spare()
        done = restore_first_backup(site, new, "--distrust", forged, "--rehearsal")
        assert done.returncode == 0 and "subject keys are" not in done.stdout, done.stdout + done.stderr
        new.start()
        assert records(new.nodes[0]).get(b"person/1/a") == b"record"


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
