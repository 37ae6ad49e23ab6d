# SPDX-License-Identifier: Apache-2.0
"""Tests that a change of access succeeds only when every target and every region of standbys has it (decision 0204)."""

import contextlib

import pytest

from harness.backup.access import back_up_changes, run, users
from harness.backup.remainders import wait_remainder
from harness.backup.restore import listing
from harness.backup.site import Site, unreachable
from harness.backup.takeover import wait_announced
from harness.backup.witnesses import unwitnessed, wait_witnessed
from harness.cluster import EXIT_UNKNOWN, Cluster, wait_for
from harness.command import cli_json
from harness.erasure.cluster import PATTERN, erase, put, restore_new_cluster, status, wait_complete
from harness.erasure.investigator import Investigator
from harness.failover import promote, wait_leaderless


@pytest.fixture
def site(tmp_path):
    made = Site(tmp_path)
    made.first.subjects = [PATTERN]
    yield made
    made.close()


def restored_users(site):
    """Kills the cluster, and returns the users of a restore from its first target."""
    site.first.kill()
    new = site.spare()
    done = site.restore_on(new)
    assert done.returncode == 0, done.stdout + done.stderr
    new.start()
    return users(new)


def assert_wait_fails(cluster, witness):
    done = cluster.strongroom("access", "wait", "--wait-timeout", "1s", check=False)
    assert done.returncode == EXIT_UNKNOWN and witness in done.stderr, done.stderr


def test_a_deleted_user_stays_deleted_after_an_immediate_disaster(site):
    site.first.backup["incremental_interval"] = "1h"
    site.first.write_config()
    site.cluster.start()
    run(site.cluster, "user add leaver --no-password", "user add stayer --no-password", "backup create")
    wait_announced(site.target, site.first.stored_cluster_id())
    run(site.cluster, "user add joiner --no-password")  # so that the interval has begun
    run(site.cluster, "user delete leaver")
    assert restored_users(site) == ["joiner", "stayer"]


def test_a_command_names_the_target_that_lacks_its_change(site):
    site.add_target("second")
    site.run()
    run(site.cluster, "user add leaver --no-password", "user add stayer --no-password")
    with unreachable(site.target):
        assert "not yet at the target far" in unwitnessed(site.cluster, "user delete leaver").stderr
        assert users(site.cluster) == ["stayer"]
        assert_wait_fails(site.cluster, "the target far")
        # A command that changes nothing does not fail for the change of another.
        policy = site.target.parent / "unchanged.yaml"
        policy.write_text(site.cluster.strongroom("policy", "show").stdout)
        assert (
            "an earlier change is in effect, but not yet" in site.cluster.strongroom("policy", "apply", policy).stderr
        )
    wait_witnessed(site.cluster)
    assert restored_users(site) == ["stayer"]


def test_a_discard_and_the_changes_of_indexes_wait_for_the_witnesses(site):
    cluster, node = site.cluster, site.first
    node.grace_period_ms = None
    site.run()
    revision = put(node, b"person/1/notes", b"gout")
    back_up_changes(cluster)
    old = node.stored_cluster_id()
    assert restore_new_cluster(site, "--at", str(revision)).returncode == 0
    site.start(node.backup)
    back_up_changes(cluster)
    wait_remainder(cluster, old)
    with unreachable(site.target):
        unwitnessed(
            cluster,
            f"backup discard {old}",
            "index create nhs --keys staff/* --field $.nhs --unique --allow-empty",
            "index drop nhs",
            "index create ward --keys staff/* --field $.ward --allow-empty --no-wait",
            "index drop ward",
        )
    assert len(cli_json(cluster, "pending", "list")) == 2


def test_a_target_without_its_full_backup_witnesses_only_with_a_new_one(site):
    site.run()
    run(site.cluster, "user add leaver --no-password", "user add stayer --no-password")
    for manifest in site.target.glob("*/full/*.srm"):
        manifest.unlink()
    site.cluster.change_access("user", "delete", "leaver")
    wait_witnessed(site.cluster)
    assert list(site.target.glob("*/full/*.srm"))


def test_a_command_names_the_region_that_lacks_its_change(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 1, standbys=1)) as cluster:
        voter, standby = cluster.nodes
        cluster.start()
        run(cluster, "user add leaver --no-password", "user add stayer --no-password")
        assert standby.stop() == 0
        assert "not yet at the region secondary" in unwitnessed(cluster, "user delete leaver").stderr
        assert users(cluster) == ["stayer"]
        assert_wait_fails(cluster, "the region secondary")
        standby.start()
        wait_witnessed(cluster)
        voter.kill()
        wait_leaderless([standby])
        promote(cluster)
        assert users(cluster) == ["stayer"]


def test_a_target_keeps_an_erased_key_until_the_other_has_the_erasure(site):
    cluster, node, second = site.cluster, site.first, site.add_target("second")

    def decrypts(target, subject):
        return Investigator(site.key).read_target(target).decrypts(subject)

    def error_of_second():
        return next(holder.error for holder in status(node).holders if holder.name == "second")

    site.run()
    put(node, b"person/1/notes", b"gout")
    site.back_up(cluster)
    with unreachable(site.target):
        erase(cluster, "person/1/", "--wait", "0")
        put(node, b"person/2/notes", b"flu")
        site.back_up(cluster, slice(1, None))
        wait_for(lambda: decrypts(second, b"person/2/"), "the keys from after the erasure")
        wait_for(lambda: error_of_second() == "it keeps the key until the target far has the erasure", "the reason")
        assert decrypts(second, b"person/1/") and status(node).state.completed == 0
    wait_complete(node, 1)
    assert not decrypts(site.target, b"person/1/") and not decrypts(second, b"person/1/")


def test_the_pages_of_a_hidden_head_stay_until_the_erasure_is_witnessed(site):
    """Deleting a head stands in for a delete marker, behind which a restore would still find it."""
    cluster, node, second = site.cluster, site.first, site.add_target("second")
    site.run()
    put(node, b"person/1/notes", b"gout")
    run(cluster, "backup create")
    pages = set(second.glob("subjects/*/*.srs"))
    assert pages
    with unreachable(site.target):
        for head in list(second.glob("subjects/*/*.srk*")):
            head.unlink()
        erase(cluster, "person/1/", "--wait", "0")
        put(node, b"person/2/notes", b"flu")
        site.back_up(cluster, slice(1, None))
        assert pages < set(second.glob("subjects/*/*.srs"))
    wait_complete(node, 1)
    assert not pages & set(second.glob("subjects/*/*.srs"))


def test_an_idle_cluster_with_a_pending_action_uploads_no_backup(site):
    def archives():
        return set(site.target.glob("*/*/*.sra"))

    def left_ms():
        [action] = cli_json(site.cluster, "pending", "list")
        return action["left_ms"]

    site.first.grace_period_ms = None
    site.run()
    run(site.cluster, "put person/1/notes a", "put person/1/notes b", "purge person/1/notes --reason mistake")
    back_up_changes(site.cluster)
    stored, first_ms = archives(), left_ms()

    def has_advanced():
        """Keeps the last listing before the grace period advanced, so that no backup of the setup counts."""
        nonlocal stored
        latest = archives()
        if left_ms() < first_ms:
            return True
        stored = latest
        return False

    wait_for(has_advanced, "the grace period to advance")
    for _ in range(4):  # several intervals of incremental backups
        known = listing(site.target / "heartbeats").keys()
        wait_for(lambda known=known: listing(site.target / "heartbeats").keys() - known, "a heartbeat")
    assert archives() == stored

    run(site.cluster, "user add joiner --no-password")
    assert archives() - stored
