# SPDX-License-Identifier: Apache-2.0
"""Tests the table "Threats" of docs/reference/takeovers.md. Other files cover these parts of it:

two targets       test_takeover_merge.py::test_a_restore_from_the_older_of_two_targets_has_the_changes_at_the_other
                  test_takeover_merge.py::test_a_recovery_reads_the_target_that_a_later_policy_names
offline witness   test_witnesses.py::test_a_command_names_the_target_that_lacks_its_change
                  test_witnesses.py::test_a_command_names_the_region_that_lacks_its_change
                  test_witnesses.py::test_a_target_keeps_an_erased_key_until_the_other_has_the_erasure
                  test_takeover_losses.py::test_a_target_that_was_unreachable_gets_the_announcement_later
locked bucket     tests/backup/test_subject_keys.py::test_locked_backups_stay_and_the_key_goes
                  tests/backup/test_locked_takeover.py
                  test_restore_losses.py::test_stale_keys_do_not_revive_an_erased_subject
administrator     ../policy/test_policy.py::test_one_stolen_certificate_weakens_nothing_and_fires_an_alert
                  tests/unit/storage/backup/restore/test_signer.c::test_digests_replace_a_broken_rotation_chain
write access      test_takeover.py::test_a_forged_announcement_raises_an_alert_and_stops_nothing
                  test_takeover.py::test_with_too_many_announcements_nothing_is_witnessed_and_a_takeover_lists_a_loss
                  test_takeover_losses.py::test_forged_heartbeats_do_not_block_two_keys_of_the_policy
                  test_takeover_merge.py::test_the_backups_of_an_unrelated_cluster_add_no_user
forged changes    test_access_merge.py::test_a_restore_that_distrusts_a_cluster_lacks_its_later_changes_until_they_are_reviewed
                  test_access_merge.py::test_a_distrusted_cluster_does_not_decide_who_is_hidden
stolen key        test_takeover.py::test_a_key_that_the_policy_does_not_list_stops_nothing
                  test_takeover_losses.py::test_one_key_cannot_replace_a_running_cluster
                  ../takeover/test_retired_keys.py
failover          tests/unit/node/backup/takeover/test_fence.c::only_a_successor_with_the_clusters_own_key_stops_it
                  ../failover/test_decision.py::test_only_an_operators_signature_stops_the_cluster
replaced CA       test_takeover.py::test_an_old_quorum_that_is_powered_on_accepts_no_write, whose spare machine has another CA
                  test_takeover.py::test_a_restore_supersedes_a_later_promotion_that_has_not_seen_it
"""

import json
import shutil

import pytest

from harness import policy
from harness.auth.tls import connect
from harness.backup.access import back_up_changes, erase, hidden, hide, readable, run, users
from harness.backup.recover import RecoverySource, backdate, recover
from harness.backup.remainders import wait_inherited, wait_remainder
from harness.backup.restore import time_between_writes
from harness.backup.site import Site, unreachable
from harness.backup.takeover import (
    KEYLESS,
    LOST_KEYS,
    SERVED_SINCE,
    UNREADABLE_BACKUPS,
    accept_losses,
    digest_of,
    losses,
)
from harness.backup.witnesses import wait_witnessed
from harness.cluster import wait_for
from harness.command import cli_json
from harness.erasure.cluster import PATTERN, status
from harness.erasure.investigator import Investigator
from harness.failover import EXIT_SUPERSEDED
from harness.settings import reload


@pytest.fixture
def site(tmp_path):
    """One node with subjects, the default grace period, and the administrators app and root."""
    made = Site(tmp_path, claim_timeout="1s")
    made.first.subjects, made.first.grace_period_ms, made.first.administrators = [PATTERN], None, ["root", "app"]
    made.cluster.pki.client("root")
    yield made
    made.close()


def assert_succeeded(result):
    assert result.returncode == 0, result.stdout + result.stderr


def test_dropping_an_offline_target_ends_the_wait_for_it(site):
    cluster, second = site.cluster, site.add_target("second")

    def has_key():
        return Investigator(site.key).read_target(site.target).decrypts(b"person/1/")

    site.run()
    run(cluster, "put person/1/notes a")
    site.back_up(cluster)
    with unreachable(second):
        erase(cluster, 1)
        wait_for(
            lambda: any(
                "until the target second has the erasure" in holder.error for holder in status(site.first).holders
            ),
            "the reason for keeping the key",
        )
        assert has_key()
        cluster.apply_policy({"backup.targets": site.first.backup["targets"][:1]})
        wait_witnessed(cluster)
        wait_for(lambda: not has_key(), "the key to be destroyed at the remaining target")
        assert status(site.first).state.completed == 0  # the offline target still has the key


def test_deleting_the_subject_keys_does_not_undo_a_later_request_or_erasure(site):
    site.first.subjects = None
    site.run()
    run(site.cluster, "put person/1/notes a")  # not encrypted, so that it needs no key
    site.cluster.apply_policy({"erasure.subjects": [PATTERN]})
    run(site.cluster, "put person/2/notes b")
    site.back_up(site.cluster)
    point = site.cluster.revision()
    hide(site.cluster, 1)
    erase(site.cluster, 2)
    back_up_changes(site.cluster)
    site.first.kill()
    shutil.rmtree(site.target / "subjects")
    new = site.spare()
    assert_succeeded(accept_losses(site.restore_on(new, "--at", str(point)), LOST_KEYS, KEYLESS))
    new.start()
    assert (new.get("bed/7"), readable(new), hidden(new)) == ("free", [], [1])


def test_a_restore_to_before_an_attack_undoes_its_writes_but_not_its_changes_of_access(site):
    cluster, node, thief = site.cluster, site.first, {"client": "root"}
    site.run()
    run(cluster, "user add nurse --no-password", "put person/1/notes a", "put person/2/notes b")
    site.back_up(cluster)
    original, weakened = site.path / "original.yaml", site.path / "weakened.yaml"
    original.write_text(cluster.strongroom("policy", "show").stdout)
    wanted = policy.parse(original.read_text())
    wanted["erasure"]["grace_period"] = "0"
    weakened.write_text(json.dumps(wanted))
    before = time_between_writes()

    run(
        cluster,
        "put person/1/notes ransom",
        "del bed/7",
        "erase person/2/ --reason ransom --yes",
        "user delete nurse",
        "user add intruder --no-password",
        f"policy apply {weakened}",
        "key rotate backup",
        "backup create",
        **thief,
    )
    cluster.etcdctl("compact", str(cluster.revision()), "--physical")
    assert sorted(action["kind"] for action in cli_json(cluster, "pending", "list")) == ["erasure", "policy"]
    stolen = cluster.tls_context("root", alpn=())
    assert connect(stolen, node.client_port)
    cluster.pki.make("revoke", cluster.pki.path("root.crt"))
    reload(node, {"client.tls.crl": cluster.pki.path("ca.crl")})
    cluster.wait_revoked()
    wait_witnessed(cluster)
    node.kill()

    shutil.rmtree(node.data_dir)
    node.write_config()  # without the revocation list
    assert_succeeded(site.restore("--at", before))
    cluster.start()
    assert (cluster.get("person/1/notes"), cluster.get("bed/7")) == ("a", "free")
    assert not connect(stolen, node.client_port)
    assert (users(cluster), hidden(cluster)) == (["intruder"], [2])
    # The revocation has canceled the thief's policy, and the restore must not bring it back.
    assert [action["kind"] for action in cli_json(cluster, "pending", "list")] == ["erasure"]

    run(cluster, f"policy apply {original}", "pending cancel person/2/ --reason attack")
    assert cli_json(cluster, "pending", "list") == [] and readable(cluster) == [1, 2]


def test_a_restore_with_a_retired_signer_lists_the_later_backups_as_a_loss(site):
    cluster = site.cluster
    site.run()
    run(cluster, "user add leaver --no-password")
    back_up_changes(cluster)
    recorded, point = cli_json(cluster, "backup", "status")[0]["fingerprint"], str(cluster.revision())
    run(cluster, "key rotate backup", "backup create", "user delete leaver")
    back_up_changes(cluster)
    present, old = cli_json(cluster, "backup", "status")[0]["fingerprint"], site.first.stored_cluster_id()
    site.first.kill()

    new = site.spare()
    rejected = site.restore_on(new, "--signed-by", recorded)
    assert digest_of(rejected, UNREADABLE_BACKUPS, "by a later signer") and len(losses(rejected)) == 2
    assert f"their signer {present} may succeed" in rejected.stdout
    assert_succeeded(accept_losses(site.restore_on(new, "--signed-by", recorded, "--at", point), UNREADABLE_BACKUPS))
    new.start()
    back_up_changes(new)
    assert wait_remainder(new, old)["remainder"] == "unread"


def test_a_restore_needs_consent_to_a_generation_that_none_of_its_keys_has_signed(site):
    listed_key, (test_key, test_public) = site.key, site.new_key("test")
    site.first.backup["recovery_keys"].append(test_public)
    site.first.takeover_keys = [site.public_key]
    site.run()
    site.first.kill()
    site.key = test_key
    rogue = site.restored("no takeover key")
    rogue.nodes[0].kill()
    site.key = listed_key

    assert digest_of(site.restore_on(site.spare()), "may be forged")
    for options in ("--cluster", rogue.nodes[0].stored_cluster_id()), ("--takeover-key", test_key):
        done = site.restore_on(site.spare(), "--rehearsal", *options)
        assert_succeeded(done)
        assert losses(done) == []


def announce_with_a_copy(site, *expected_losses):
    """Restores from a copy of the target, which shows no running cluster. Then stores only the new announcement at the real target,
    as an attacker with the recovery key could."""
    assert site.first.stop() == 0
    with unreachable(site.target) as real:
        shutil.copytree(real, site.target)
        done = site.restore_on(site.spare())
        assert_succeeded(accept_losses(done, *expected_losses) if expected_losses else done)
        copy = site.target.rename(site.path / "copy")
    site.cluster.start()
    site.cluster.still_serves()
    announcement = max(copy.glob("generations/*"))
    announcement.rename(site.target / "generations" / announcement.name)


def test_one_takeover_key_and_write_access_stop_a_running_cluster(site):
    """Only the command requires a second key for a running cluster."""
    site.run()
    announce_with_a_copy(site)
    assert site.first.wait_exit() == EXIT_SUPERSEDED


def test_a_takeover_key_that_the_policy_has_dropped_stops_nothing(site):
    site.run()
    site.cluster.apply_policy({"cluster.takeover_keys": [site.new_key("safe")[1]]})
    wait_witnessed(site.cluster)
    announce_with_a_copy(site, "no takeover key")
    wait_for(lambda: ("takeover_unverified", "n1") in site.cluster.findings(), "the finding")
    site.cluster.still_serves()


def test_an_old_disk_revives_nothing_after_the_backups_of_the_changes_are_gone(site):
    """The recovery also has another CA than the clusters that it stops."""
    site.run()
    run(
        site.cluster,
        "user add leaver --no-password",
        "user add stayer --no-password",
        "put person/1/notes a",
        "put person/2/notes b",
    )
    assert site.first.stop() == 0
    old, disk = site.first.stored_cluster_id(), RecoverySource(site.first)
    disk.data_dir = shutil.copytree(site.first.data_dir, site.path / "old-disk")
    backdate(disk.data_dir)
    site.cluster.start()
    erase(site.cluster, 1)
    run(site.cluster, "user delete leaver")
    back_up_changes(site.cluster)
    site.first.kill()
    second = site.restored()
    wait_inherited(second, old)
    second.nodes[0].kill()
    shutil.rmtree(site.target / old)  # as when its backups expire

    new = site.spare()
    assert_succeeded(accept_losses(recover(new, new.nodes[0], [disk], "--takeover-key", site.key), SERVED_SINCE))
    new.start()
    assert (users(new), readable(new)) == (["stayer"], [2])
    second.nodes[0].start()
    assert second.nodes[0].wait_exit() == EXIT_SUPERSEDED
