# SPDX-License-Identifier: Apache-2.0
"""Tests that empty objects with forged names do not hide a later cluster from a restore of its predecessor."""

import shutil

import pytest

from harness.backup.access import back_up_changes, run, users
from harness.backup.site import Site
from harness.backup.takeover import SERVED_SINCE, UNREADABLE_BACKUPS, accept_losses, losses


@pytest.fixture
def site(tmp_path):
    made = Site(tmp_path)
    yield made
    made.close()


def delete_a_user_in_a_successor(site):
    """Returns the IDs of the first cluster, which is also that of the store, and of its successor. Both are down."""
    site.run()
    run(site.cluster, "user add leaver --no-password", "user add stayer --no-password")
    site.first.kill()
    successor = site.restored()
    run(successor, "user delete leaver")
    back_up_changes(successor)
    successor.nodes[0].kill()
    return site.first.stored_cluster_id(), successor.nodes[0].stored_cluster_id()


def announce(target, store, number, cluster):
    (target / "generations" / f"{store}-{number:016x}-{0:016x}-{cluster}").touch()


def assert_restore_finds_the_successor(site, first, *expected_losses):
    spare = site.spare()
    rejected = site.restore_on(spare, "--cluster", first)
    for expected in expected_losses:
        assert any(expected in loss for loss in losses(rejected)), rejected.stdout + rejected.stderr
    done = accept_losses(rejected, *expected_losses)
    assert done.returncode == 0, done.stdout + done.stderr
    spare.start()
    assert users(spare) == ["stayer"]


def test_other_generations_with_the_id_of_a_successor_do_not_hide_it(site):
    first, successor = delete_a_user_in_a_successor(site)
    for number in 1, 2, 500:
        announce(site.target, first, number, successor)
    # No takeover key has signed the forged generations, so the same backups are also listed as unreadable.
    assert_restore_finds_the_successor(site, first, SERVED_SINCE, UNREADABLE_BACKUPS)


def test_the_names_at_several_targets_do_not_displace_a_successor(site):
    targets = [site.target, site.add_target("second")]
    first, _ = delete_a_user_in_a_successor(site)
    for i in range(80):  # fewer than a listing holds at each target
        announce(targets[i % 2], first, 500, f"{i + 1:016x}")
    assert_restore_finds_the_successor(site, first, SERVED_SINCE, "too many later clusters")


def test_the_backups_of_a_successor_show_that_it_has_served(site):
    first, _ = delete_a_user_in_a_successor(site)
    shutil.rmtree(site.target / "heartbeats")
    for i in range(64):  # another store fills the listing in which the current cluster is looked up
        announce(site.target, "f" * 16, 500, f"{i + 1:016x}")
    assert_restore_finds_the_successor(site, first, SERVED_SINCE)
