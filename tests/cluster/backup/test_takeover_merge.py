# SPDX-License-Identifier: Apache-2.0
"""Tests that a restore and a recovery have the latest users, holds, and erasures of every source that they can trust,
and nothing of any other (docs/reference/takeovers.md)."""

import contextlib
import json
import shutil

import pytest

from harness.audit import cluster as audited
from harness.audit.report import Report
from harness.audit.report_cluster import add_users
from harness.auth.tls import connect
from harness.backup.access import back_up_changes, erase, hidden, hide, holds, readable, run, users
from harness.backup.recover import copy_disk, move, recover
from harness.backup.site import Site, unreachable
from harness.backup.takeover import (
    CONFLICT,
    KEYLESS,
    LATER_BACKUPS,
    LOST_KEYS,
    SERVED_SINCE,
    STALE_KEYS,
    UNREADABLE_BACKUPS,
    accept_losses,
    losses,
    wait_announced,
)
from harness.backup.witnesses import unwitnessed
from harness.cluster import wait_for
from harness.command import cli_json, findings
from harness.erasure.cluster import PATTERN, RETURNS_LEVEL, status
from harness.settings import reload

NOTES = json.dumps({"ward": "east"}, separators=(",", ":"))


@pytest.fixture
def site(tmp_path):
    """One node with subjects, the default grace period, and the administrators app and root."""
    made = Site(tmp_path)
    made.first.subjects, made.first.grace_period_ms, made.first.administrators = [PATTERN], None, ["root", "app"]
    made.cluster.pki.client("root")
    yield made
    made.close()


def merged(result):
    """Returns the counts of newer rows that are not 0."""
    assert result.returncode == 0, result.stdout + result.stderr
    return {kind: count for kind, count in findings(result).get("merged", {}).items() if kind != "type" and count}


# ---- The source's own later changes ----


def test_a_restore_from_the_older_of_two_targets_has_the_changes_at_the_other(site):
    site.add_target("second")
    site.run()
    run(site.cluster, "user add leaver --no-password", "user add stayer --no-password", "put person/1/notes a")
    site.back_up(site.cluster)
    with unreachable(site.target):
        unwitnessed(site.cluster, "user delete leaver", "hold place person/1/ --case claim --reason case")
        site.cluster.put("bed/7", "taken")
        site.back_up(site.cluster, slice(1, None))
        site.first.kill()
    new = site.spare()
    assert merged(accept_losses(site.restore_on(new, "-o", "json"), LATER_BACKUPS)) == {"users": 1, "holds": 1}
    new.start()
    assert (users(new), holds(new), new.get("bed/7")) == (["stayer"], ["person/1/"], "free")


def test_a_restore_within_a_backup_keeps_an_earlier_deletion_of_a_user(site):
    site.run()
    run(site.cluster, "user add leaver --no-password", "user add stayer --no-password")
    back_up_changes(site.cluster)
    with unreachable(site.target):  # so that one backup has all that follows
        unwitnessed(site.cluster, "user delete leaver")
        site.cluster.put("bed/7", "taken")
        point = site.cluster.revision()
        site.cluster.put("bed/7", "cleaned")
        assert site.first.stop() == 0  # a backup ends at the last flush
    site.cluster.start()
    site.back_up(site.cluster)
    site.first.kill()
    new = site.spare()
    done = site.restore_on(new, "--at", str(point))
    assert done.returncode == 0, done.stdout + done.stderr
    new.start()
    assert (users(new), new.get("bed/7")) == (["stayer"], "taken")


def test_a_recovery_from_a_stale_disk_has_the_changes_that_were_backed_up_later(site):
    cluster, node = site.cluster, site.first
    audited.configure([node])
    site.run()
    run(
        cluster,
        "user add leaver --no-password",
        "user add stayer --no-password",
        *(f"put person/{i}/notes {NOTES}" for i in range(1, 6)),
    )
    before = cluster.revision()
    hide(cluster, 3)
    hide(cluster, 4)
    stale = copy_disk(site)

    hide(cluster, 1)
    erase(cluster, 2)
    run(
        cluster,
        "pending cancel person/3/ --reason mistake",
        "hold place person/4/ --case claim --reason case",
        "user delete leaver",
        "index create ward --keys person/*/notes --field $.ward",
    )
    cluster.pki.client("stolen")
    stolen = cluster.tls_context("stolen", alpn=())
    assert connect(stolen, node.client_port)
    cluster.pki.make("revoke", cluster.pki.path("stolen.crt"))
    reload(node, {"client.tls.crl": cluster.pki.path("ca.crl")})
    cluster.wait_revoked()
    cluster.put("bed/7", "taken")
    site.back_up(cluster)
    last, old = cluster.revision(), node.stored_cluster_id()
    node.kill()

    def assert_has_the_changes(new):
        assert (users(new), holds(new), hidden(new), new.get("bed/7")) == (["stayer"], ["person/4/"], [1], "free")
        assert readable(new) == readable(new, revision=before) == [3, 4, 5]
        assert NOTES not in new.strongroom("history", "person/2/notes", "--values", check=False).stdout
        assert sorted(one["key"] for one in cli_json(new, "find", "ward", "east")) == [
            f"person/{i}/notes" for i in (3, 4, 5)
        ]
        audited.verify(new)

    move(node, "recovered")  # the new configuration has no revocation list
    rejected = recover(cluster, node, [stale], "--takeover-key", site.key, "-o", "json")
    assert [
        f"{LATER_BACKUPS}, up to revision {last}:" in loss for loss in losses(rejected) if CONFLICT not in loss
    ] == [True]
    assert merged(accept_losses(rejected, LATER_BACKUPS, CONFLICT)) == {
        "users": 1,
        "policy": 1,
        "holds": 1,
        "revocations": 1,
        "erasures": 5,
    }
    cluster.start()
    assert_has_the_changes(cluster)
    assert not connect(stolen, node.client_port)
    entries = [str(entry) for entry in audited.search(cluster) if entry["operation"] == "restore.merge"]
    assert len(entries) == 9 and all(old in entry for entry in entries), entries

    site.back_up(cluster)
    wait_announced(site.target, node.stored_cluster_id())
    node.kill()
    restored = site.restored()
    assert_has_the_changes(restored)
    run(restored, "pending cancel person/1/ --reason mistake")
    assert readable(restored) == [1, 3, 4, 5]


def test_a_new_policy_does_not_skip_an_erasure_below_a_later_pattern(site):
    site.add_target("second")
    site.run()
    run(site.cluster, "put staff/1/notes a")
    site.back_up(site.cluster)
    with unreachable(site.target):
        site.cluster.apply_policy({"erasure.subjects": [PATTERN, "staff/*/"]})
        run(site.cluster, "erase staff/1/ --reason request --yes --wait 0")
        assert site.cluster.strongroom("get", "staff/1/notes", check=False).stdout == ""
        back_up_changes(site.cluster, slice(1, None))
        site.first.kill()
    new = site.spare()
    assert accept_losses(site.restore_on(new, "--new-policy"), LATER_BACKUPS).returncode == 0
    new.start()
    assert [one.subject for one in status(new.nodes[0]).hidden] == [b"staff/1/"]


def test_a_recovery_reads_the_target_that_a_later_policy_names(site):
    site.run()
    run(site.cluster, "user add leaver --no-password")
    stale = copy_disk(site)
    (site.path / "second").mkdir()
    site.cluster.apply_policy(
        {"backup.targets": [*site.first.backup["targets"], {"name": "second", "url": f"file://{site.path}/second"}]}
    )
    wait_for(lambda: any(site.path.glob("second/*/full/*.srm")), "a backup at the second target")
    back_up_changes(site.cluster)
    with unreachable(site.target):
        unwitnessed(site.cluster, "user delete leaver")
        back_up_changes(site.cluster, slice(1, None))
        site.first.kill()
    move(site.first, "recovered")
    with unreachable(site.path / "second"):
        (site.path / "second").mkdir()  # a mount point without its file system
        rejected = recover(site.cluster, site.first, [stale], "--takeover-key", site.key)
        assert any("second has nothing of this store" in loss for loss in losses(rejected)), (
            rejected.stdout + rejected.stderr
        )
        shutil.rmtree(site.path / "second")
    rejected = recover(site.cluster, site.first, [stale], "--takeover-key", site.key)
    assert accept_losses(rejected, LATER_BACKUPS).returncode == 0
    site.cluster.start()
    assert users(site.cluster) == []


def test_a_recovery_keeps_the_time_without_authentication_in_the_report(site):
    audited.configure([site.first])
    site.run()
    stale = copy_disk(site)
    add_users(site.cluster)
    back_up_changes(site.cluster)
    site.first.kill()
    move(site.first, "recovered")
    assert (
        accept_losses(recover(site.cluster, site.first, [stale], "--takeover-key", site.key), LATER_BACKUPS).returncode
        == 0
    )
    site.cluster.start()
    Report(site.cluster).expect("access", "not met", "Authentication was disabled")


# ---- Later clusters ----


def test_a_restore_of_a_predecessor_has_the_changes_of_a_restored_successor(site):
    site.run()
    run(site.cluster, "user add leaver --no-password", *(f"put person/{i}/notes {NOTES}" for i in range(1, 5)))
    site.back_up(site.cluster)
    point, original = site.cluster.revision(), site.first.stored_cluster_id()
    site.first.kill()
    second = site.restored()
    second.pki.client("root")
    hide(second, 2)
    erase(second, 3)
    run(
        second,
        "hold place person/1/ --case claim --reason case",
        "user delete leaver",
        "user add joiner --no-password",
        "put bed/7 taken",
    )
    site.back_up(second)
    second.nodes[0].kill()

    third = site.spare()
    rejected = site.restore_on(third, "--cluster", original, "--at", str(point), "-o", "json")
    assert merged(accept_losses(rejected, SERVED_SINCE)) == {"users": 2, "holds": 1, "erasures": 3}
    third.start()
    assert (users(third), holds(third), hidden(third), third.get("bed/7")) == (["joiner"], ["person/1/"], [2], "free")
    assert readable(third) == readable(third, revision=point) == [1, 4]


def restore_with_keys_of_successor(site, lagging, original, point):
    """Restores a successor from the lagging copy of the target, and then the original cluster, whose own keys are gone.
    Returns the last cluster."""
    complete = site.target.rename(site.path / "complete")
    lagging.rename(site.target)
    site.restored().nodes[0].kill()
    shutil.rmtree(site.target / original)
    (complete / original).rename(site.target / original)
    for keys in list(site.target.glob(f"subjects/*/{original}-*")):
        keys.unlink()
    third = site.spare()
    options = "--cluster", original, "--at", str(point)
    done = accept_losses(site.restore_on(third, *options), SERVED_SINCE, STALE_KEYS)
    assert done.returncode == 0, done.stdout + done.stderr
    third.start()
    return third


def test_the_keys_of_a_successor_that_missed_erasures_revive_no_person(site):
    """Person 1 is erased before the restored point, and person 2 after it, in the same backup. Person 3 has returned."""
    cluster, node = site.cluster, site.first
    node.max_feature_level = RETURNS_LEVEL
    site.run()
    run(cluster, *(f"put person/{i}/notes old" for i in (1, 2, 3)))
    erase(cluster, 3)
    cluster.put("person/3/notes", "returned")
    site.back_up(cluster)
    before, original = cluster.revision(), node.stored_cluster_id()
    assert node.stop() == 0
    lagging = site.copy_target("lagging")
    cluster.start()
    with unreachable(site.target):  # so that one backup has all that follows
        erase(cluster, 1)
        point = cluster.revision()
        erase(cluster, 2)
        assert node.stop() == 0  # a backup ends at the last flush
    cluster.start()
    site.back_up(cluster)
    node.kill()

    third = restore_with_keys_of_successor(site, lagging, original, point)
    assert (readable(third), readable(third, revision=before), third.get("person/3/notes")) == ([3], [3], "returned")


def test_a_restore_repeats_a_second_erasure_that_the_keys_lack(site):
    """Neither person has a version left. Both have returned after an erasure, but only person 1 was erased again."""
    cluster, node = site.cluster, site.first
    node.max_feature_level = RETURNS_LEVEL
    site.run()
    for i in (1, 2):
        cluster.put(f"person/{i}/notes", "old")
        erase(cluster, i)
        run(cluster, f"put person/{i}/notes returned", f"retention set person/{i}/ --until 2151-03-14 --reason child")
    site.back_up(cluster)
    original = node.stored_cluster_id()
    assert node.stop() == 0
    lagging = site.copy_target("lagging")
    cluster.start()
    erase(cluster, 1)
    cluster.etcdctl("del", "person/2/notes")
    back_up_changes(cluster)
    cluster.etcdctl("compact", "--physical", str(cluster.revision()))
    run(cluster, "backup create")
    back_up_changes(cluster)
    point = cluster.revision()
    node.kill()
    third = restore_with_keys_of_successor(site, lagging, original, point)
    assert ["2151" in third.strongroom("retention", "show", f"person/{i}/", check=False).stdout for i in (1, 2)] == [
        False,
        True,
    ]


def test_a_restore_without_the_backups_of_a_successor_keeps_the_keys_of_people_who_return_later(site):
    """Person 1 is erased before the earlier point, and person 2 after it. Each restore has only the keys of the cluster before it."""
    cluster = site.cluster
    site.first.max_feature_level = RETURNS_LEVEL
    site.run()
    run(cluster, "put person/1/notes old", "put person/2/notes old")
    erase(cluster, 1)
    back_up_changes(cluster)
    earlier, original = cluster.revision(), site.first.stored_cluster_id()
    erase(cluster, 2)
    run(
        cluster,
        "put person/1/notes returned",
        "put person/2/notes returned",
        "retention set person/2/ --until 2151-03-14 --reason child",
    )
    back_up_changes(cluster)
    later = cluster.revision()
    site.first.kill()
    successor = site.restored().nodes[0]
    successor.kill()
    for keys in list(site.target.glob(f"subjects/*/{original}-*")):
        keys.unlink()
    for archive in list((site.target / successor.stored_cluster_id()).rglob("*.sra")):
        archive.unlink()

    def restore(point):
        new = site.spare()
        done = accept_losses(
            site.restore_on(new, "--cluster", original, "--at", str(point)), SERVED_SINCE, UNREADABLE_BACKUPS
        )
        assert done.returncode == 0, done.stdout + done.stderr
        new.start()
        return new, done.stderr

    third, warnings = restore(earlier)
    assert readable(third) == readable(third, revision=earlier) == []
    site.back_up(third)
    wait_announced(site.target, third.nodes[0].stored_cluster_id())
    third.nodes[0].kill()
    fourth, _ = restore(later)
    assert (readable(fourth), readable(fourth, revision=earlier)) == ([1, 2], [])
    assert "2151-03-14" in fourth.strongroom("retention", "show", "person/2/").stdout
    assert "may lack a second erasure" in warnings


def test_a_restore_to_before_a_subject_had_a_key_has_its_date(site):
    cluster = site.cluster
    site.first.subjects = ["staff/*/"]
    site.run()
    cluster.put("person/1/notes", "older than its pattern")
    point = cluster.revision()
    cluster.apply_policy({"erasure.subjects": ["staff/*/", PATTERN]})
    run(cluster, "put person/1/letter new", "retention set person/1/ --until 2151-03-14 --reason child")
    back_up_changes(cluster)
    site.first.kill()
    spare = site.spare()
    done = site.restore_on(spare, "--at", str(point))
    assert done.returncode == 0, done.stdout + done.stderr
    spare.start()
    assert "2151-03-14" in spare.strongroom("retention", "show", "person/1/").stdout


def test_a_restore_without_subject_keys_marks_the_date_of_the_remaining_records_as_lost(site):
    site.first.subjects = ["staff/*/"]
    site.run()
    site.cluster.put("person/1/notes", "older than its pattern")
    site.cluster.apply_policy({"erasure.subjects": ["staff/*/", PATTERN]})
    run(
        site.cluster,
        "put person/1/letter new",
        "retention set person/1/ --until 2151-03-14 --reason child",
        "backup create",
    )
    back_up_changes(site.cluster)
    site.first.kill()
    shutil.rmtree(site.target / "subjects")
    spare = site.spare()
    done = accept_losses(site.restore_on(spare), LOST_KEYS, KEYLESS)
    assert done.returncode == 0, done.stdout + done.stderr
    spare.start()
    assert "a takeover lost its date" in spare.strongroom("retention", "show", "person/1/").stdout


def test_a_recovery_from_before_the_first_pattern_keeps_a_person_whose_date_is_lost(site):
    audited.configure([site.first])
    site.first.subjects = []
    site.run()
    site.cluster.put("person/1/notes", "older than its pattern")
    stale = copy_disk(site)
    site.cluster.apply_policy({"erasure.subjects": [PATTERN]})
    run(site.cluster, "put person/1/letter new", "retention set person/1/ --until 2151-03-14 --reason child")
    back_up_changes(site.cluster)
    site.first.kill()
    move(site.first, "recovered")
    done = accept_losses(recover(site.cluster, site.first, [stale], "--takeover-key", site.key), LATER_BACKUPS)
    assert done.returncode == 0 and "retain-until dates cannot be decrypted" in done.stderr, done.stdout + done.stderr
    cluster = site.cluster
    cluster.start()
    cluster.apply_policy({"storage.retention": [{"keys": PATTERN, "period": "1s"}]})
    cluster.put("person/2/notes", "has no date")
    wait_for(lambda: "person/2/" in cluster.strongroom("erase", "due").stdout, "the period to expire")
    assert "person/1/" not in cluster.strongroom("erase", "due").stdout
    assert "a takeover lost its date" in cluster.strongroom("retention", "show", "person/1/").stdout
    requested = cluster.strongroom(*"erase person/1/ --reason request --yes --wait 0".split(), check=False)
    assert "retention: UNKNOWN" in requested.stdout, requested.stdout
    assert hidden(cluster) == []
    run(cluster, "erase approve person/1/ --reason checked --yes", client="root")
    assert [one.retention_unknown for one in status(site.first).hidden] == [True]
    assert "retention_unknown=1" in str(audited.search(cluster, "--key", "person/1/notes"))
    run(cluster, "pending cancel person/1/ --reason mistake", "put person/1/letter again")
    [request] = cli_json(cluster, "retention", "set", "person/1/", "--until", "2151-03-14", "--reason", "child")
    run(cluster, f"pending confirm {request['pending_id']}", client="root")
    assert "2151-03-14" in cluster.strongroom("retention", "show", "person/1/").stdout


def test_overlapping_patterns_of_two_histories_are_a_loss(site):
    site.first.grace_period_ms = 0
    site.run()
    back_up_changes(site.cluster)
    with unreachable(site.target):
        site.cluster.apply_policy({"erasure.subjects": [PATTERN, "staff/*/"]})
        site.cluster.put("staff/1/pay/a", "1")
        stale = copy_disk(site)
        site.first.kill()
    second = site.restored()
    second.apply_policy({"erasure.subjects": [PATTERN, "staff/*/*/"]})
    back_up_changes(second)
    second.nodes[0].kill()

    move(site.first, "recovered")
    rejected = recover(site.cluster, site.first, [stale], "--takeover-key", site.key)
    assert any("the subject pattern staff/*/*/, which overlaps staff/*/" in loss for loss in losses(rejected)), (
        rejected.stdout
    )
    assert accept_losses(rejected, "which overlaps", SERVED_SINCE, LATER_BACKUPS).returncode == 0
    site.cluster.start()
    site.cluster.put("staff/1/pay/b", "2")
    assert site.cluster.get("staff/1/pay/a") == "1"


def assert_adds_no_user(site, untrusted, *other_losses):
    """Restores the first cluster, although the target has backups of the cluster with the ID untrusted."""
    new = site.spare()
    rejected = site.restore_on(new, "--cluster", site.first.stored_cluster_id())
    assert any(f"has backups of cluster {untrusted} {UNREADABLE_BACKUPS}" in loss for loss in losses(rejected)), (
        rejected.stdout
    )
    assert "nothing shows that their signer" in rejected.stdout
    done = accept_losses(rejected, UNREADABLE_BACKUPS, *other_losses)
    assert done.returncode == 0 and "merged" not in done.stdout, done.stdout + done.stderr
    new.start()
    assert users(new) == []


def test_the_backups_of_an_unrelated_cluster_add_no_user(site):
    """An attacker needs only write access to the target, and the public recovery key, to store these."""
    site.run()
    site.first.kill()
    (site.path / "unrelated").mkdir()
    unrelated = Site(site.path / "unrelated")
    with contextlib.closing(unrelated):
        unrelated.first.backup["recovery_keys"] = [site.public_key]
        unrelated.run()
        run(unrelated.cluster, "user add intruder --no-password")
        back_up_changes(unrelated.cluster)
    forged = unrelated.first.stored_cluster_id()
    shutil.copytree(unrelated.target / forged, site.target / forged)
    [genuine] = site.target.glob(f"generations/*-{site.first.stored_cluster_id()}")
    [own] = unrelated.target.glob(f"generations/*-{forged}")
    shutil.copy(own, genuine.with_name(f"{genuine.name.split('-')[0]}-{2:016x}-{0:016x}-{forged}"))
    assert_adds_no_user(site, forged)


def test_a_successor_that_no_takeover_key_has_signed_adds_no_user(site):
    listed_key, (other_key, other_public) = site.key, site.new_key("other")
    site.first.backup["recovery_keys"].append(other_public)
    site.first.takeover_keys = [site.public_key]
    site.run()
    site.first.kill()
    site.key = other_key
    second = site.restored("no takeover key")
    run(second, "user add intruder --no-password")
    back_up_changes(second)
    second.nodes[0].kill()
    site.key = listed_key
    assert_adds_no_user(
        site, second.nodes[0].stored_cluster_id(), SERVED_SINCE, "which no known takeover key has signed"
    )


def test_a_recovery_has_later_revocations_and_reinstatements_of_identities(site):
    cluster, node = site.cluster, site.first
    site.run()
    cluster.pki.client("leaver")
    run(cluster, "identity revoke returner", "identity revoke waiter")
    stale = copy_disk(site)
    [request] = cli_json(cluster, "identity", "reinstate", "returner")
    run(
        cluster,
        f"pending confirm {request['pending_id']}",
        "identity revoke leaver",
        "identity reinstate waiter",
        client="root",
    )
    cluster.put("bed/7", "taken")
    site.back_up(cluster)
    node.kill()
    move(node, "recovered")
    accept_losses(recover(cluster, node, [stale], "--takeover-key", site.key, "-o", "json"), LATER_BACKUPS, CONFLICT)
    cluster.start()
    assert {row["identity"]: row["by"] for row in cli_json(cluster, "identity", "list")} == {
        "waiter": "app",
        "leaver": "root",
    }
    assert [action["identity"] for action in cli_json(cluster, "pending", "list")] == ["waiter"]
    assert not connect(cluster.tls_context("leaver", alpn=()), node.client_port)


def test_a_restore_names_the_subjects_and_the_author_of_merged_dates(site):
    audited.configure([site.first])
    site.run()
    run(site.cluster, *(f"put person/{i}/notes a" for i in (1, 2, 3)))
    site.back_up(site.cluster)
    revision = site.cluster.revision()
    run(site.cluster, "put bed/7 taken", "backup create")
    run(site.cluster, *(f"retention set person/{i}/ --until 2151-03-14 --reason child" for i in (1, 3)), client="root")
    back_up_changes(site.cluster)
    site.first.kill()
    new = site.spare()
    counts = merged(site.restore_on(new, "--at", str(revision), "-o", "json"))
    new.start()
    found = [audited.search(new, "--operation", "restore.merge", "--key", f"person/{i}/notes") for i in (1, 2, 3)]
    assert (counts, [len(entries) for entries in found]) == ({"dates": 2}, [1, 0, 1])
    assert (
        "sets=retain_until" in found[0][0]["detail"] and "root" in found[0][0]["detail"] and "2151-03" not in str(found)
    )
