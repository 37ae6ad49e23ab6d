# SPDX-License-Identifier: Apache-2.0
"""Tests that `access merge` carries over what a takeover has missed at a target, and never widens access
(docs/reference/takeovers.md)."""

import hashlib
import json
import re
import shutil

import pytest

from harness import messages
from harness.auth.pending import pending_effects
from harness.backup.access import back_up_changes, erase, hidden, hide, holds, readable, run, users
from harness.backup.purges import confirm, request_purge
from harness.backup.recover import RecoverySource, backdate, move, recover
from harness.backup.remainders import MAY_LACK_HOLDS, superseded, targets, wait_remainder
from harness.backup.site import Site, unreachable
from harness.backup.takeover import CONFLICT, UNREACHABLE_TARGET, accept_losses, losses
from harness.backup.witnesses import unwitnessed
from harness.cluster import wait_for
from harness.command import cli_json
from harness.erasure.cluster import PATTERN, restore_new_cluster
from harness.settings import reload


@pytest.fixture
def site(tmp_path):
    """One node with two targets, four subjects, the default grace period, and the administrators app and root."""
    made = Site(tmp_path)
    made.first.subjects, made.first.grace_period_ms, made.first.administrators = [PATTERN], None, ["root", "app"]
    made.cluster.pki.client("root")
    made.add_target("second")
    try:
        made.run()
        run(made.cluster, *(f"put person/{i}/notes a" for i in range(1, 5)))
        yield made
    finally:
        made.close()


def merge(site, cluster, *options, key=None):
    return cluster.strongroom(
        "access",
        "merge",
        "--from",
        f"file://{site.path / 'second'}",
        "--recovery-key",
        key or site.key,
        "-o",
        "json",
        *options,
        check=False,
    )


def texts(result, kind="change"):
    return sorted(line["text"] for line in map(json.loads, result.stdout.splitlines()) if line.get("type") == kind)


def accept(site, cluster, rejected, *options):
    digest = re.search(r"--accept ([0-9a-f]+)", rejected.stderr)
    assert rejected.returncode == 1 and digest, rejected.stdout + rejected.stderr
    done = merge(site, cluster, *options, "--accept", digest[1])
    assert done.returncode == 0 and '"merged"' in done.stdout, done.stdout + done.stderr
    return done


def confirm_all(cluster, *kinds):
    for kind in kinds:
        for action in cli_json(cluster, "pending", "list"):
            if action["kind"] == kind:
                cluster.change_access("pending", "confirm", str(action["id"]), client="root")


def trust(cluster, other):
    """Makes the cluster accept the certificates of the other one's CA too."""
    with open(cluster.pki.path("ca.crt"), "ab") as cas:
        cas.write(other.pki.read("ca.crt"))


def miss(site, change, prepare=lambda spare: None):
    """Returns a restored cluster that lacks what change does, because only the second target has it."""
    back_up_changes(site.cluster)
    stale = site.copy_target("stale")
    change(site.cluster)
    back_up_changes(site.cluster)
    site.first.kill()
    shutil.rmtree(site.target)
    stale.rename(site.target)
    new = site.spare()
    new.pki.client("root")
    prepare(new)
    with unreachable(site.path / "second"):
        done = accept_losses(site.restore_on(new), UNREACHABLE_TARGET)
        assert done.returncode == 0, done.stdout + done.stderr
    new.start()
    back_up_changes(new)
    wait_for(lambda: '"nothing"' not in merge(site, new, key=site.path / "absent").stdout, "the remainder to be found")
    return new


def test_a_merge_repeats_holds_erasures_and_deletions_and_adds_no_user(site):
    run(site.cluster, "user add leaver --no-password", "user add stayer --no-password")
    hide(site.cluster, 4)

    def change(old):
        run(
            old,
            "user delete leaver",
            "user add intruder --no-password",
            "hold place person/1/ --case claim --reason case",
            "pending cancel person/4/ --reason mistake",
        )
        hide(old, 2)
        erase(old, 3)

    new = miss(site, change)
    rejected = merge(site, new)
    assert texts(rejected) == [
        "cancel erasure of person/4/",
        "delete user leaver",
        "place hold on person/1/ for case claim",
        "request erasure of person/2/",
        "request erasure of person/3/",
    ]
    # The erasure has its certificate only if it was complete before the last backup, which nothing here waits for.
    not_merged = [text for text in texts(rejected, "not_merged") if text != "new certificate of an erasure"]
    assert not_merged == ["new canceled or expired request for erasure", "new user intruder"]
    wrong = merge(site, new, "--accept", "0" * 12)
    assert wrong.returncode == 1 and "not those that --accept names" in wrong.stderr
    assert (users(new), holds(new), hidden(new)) == (["leaver", "stayer"], [], [4])

    accept(site, new, rejected)
    assert (users(new), holds(new), hidden(new), readable(new)) == (["stayer"], ["person/1/"], [2, 3], [1, 4])

    run(new, "pending cancel person/3/ --reason mistake")
    again = accept(site, new, merge(site, new))
    assert (again.returncode, texts(again), hidden(new)) == (0, [], [2]), again.stdout + again.stderr


def test_a_restore_keeps_retain_until_dates_and_a_merge_adds_the_later_ones(site):
    def dates():
        return [cli_json(new, "retention", "show", f"person/{i}/")[0]["retain_until"] for i in (1, 2, 3, 5)]

    run(
        site.cluster,
        "retention set person/1/ --until 2151-01-01 --reason child",
        "backup create",
        "retention set person/2/ --until 2152-01-01 --reason child",
    )
    new = miss(
        site,
        lambda old: run(
            old,
            "put person/5/notes a",
            *(f"retention set person/{i}/ --until 2153-01-01 --reason child" for i in (2, 3, 5)),
        ),
    )
    new.put("person/5/notes", "entered again, with another key")
    assert dates() == ["2151-01-01", "2152-01-01", None, None]
    done = accept(site, new, merge(site, new))
    assert texts(done) == [f"set retain-until date of person/{i}/" for i in (2, 3, 5)]
    assert dates() == ["2151-01-01", "2153-01-01", "2153-01-01", "9999-12-31"]


def test_a_merge_only_narrows_roles(site):
    run(
        site.cluster,
        "user add ann --no-password",
        "role add care",
        "role add night",
        "user grant-role ann night",
        "role grant-permission care readwrite a",
        "role grant-permission care read b",
        "role grant-permission care read c",
    )
    new = miss(
        site,
        lambda old: run(
            old,
            "user revoke-role ann night",
            "user grant-role ann care",
            "role grant-permission care read a",
            "role grant-permission care readwrite b",
            "role revoke-permission care c",
        ),
    )
    done = accept(site, new, merge(site, new))
    assert texts(done, "not_merged") == [
        "changed permission readwrite of role care on b (key)",
        "new role care of user ann",
    ]
    assert cli_json(new, "user", "get", "ann") == [{"roles": []}]
    assert [(one["key"], one["access"]) for one in cli_json(new, "role", "get", "care")] == [
        ("a", "read"),
        ("b", "read"),
    ]


def test_deletions_that_wait_delay_no_other_removal_of_access(site):
    leavers = [f"web{i}" for i in range(17)]  # one more than can wait
    run(
        site.cluster,
        *(f"role add {name}" for name in ("care", "night", "ward")),
        *(f"role grant-permission {name} read person/ --prefix" for name in ("care", "ward")),
        *(f"role require-attribution {name} person/ --prefix" for name in ("care", "ward")),
        *(f"user add {name} --no-password" for name in ("root", "app", *leavers)),
        *(f"user grant-role {name} root" for name in ("root", "app")),
        *(f"user grant-role {name} care" for name in leavers),
        "user grant-role web0 night",
        "auth enable",
    )

    def change(old):
        run(old, "role revoke-permission care person/ --prefix", "identity revoke leaver")
        for line in *(f"user delete {name}" for name in leavers), "role delete care", "role delete ward":
            run(old, line)
            confirm_all(old, "access")
        run(old, "role add ward", "role grant-permission ward read person/ --prefix")
        confirm_all(old, "access")

    new = miss(site, change)
    done = merge(site, new, "--accept", re.search(r"--accept ([0-9a-f]+)", merge(site, new).stderr)[1])
    assert done.returncode == 1 and "web0" in users(new)
    for role in "care", "ward":
        assert [one["access"] for one in cli_json(new, "role", "get", role)] == ["require-attribution"]
    assert cli_json(new, "user", "get", "web0") == [{"roles": ["care"]}]
    assert [row["identity"] for row in cli_json(new, "identity", "list")] == ["leaver"]

    confirm_all(new, "access")
    merge(site, new, "--accept", re.search(r"--accept ([0-9a-f]+)", merge(site, new).stderr)[1])
    confirm_all(new, "access")
    assert (texts(accept(site, new, merge(site, new))), users(new)) == ([], ["app", "root"])


def test_a_changed_password_is_cleared_and_its_hash_is_not_printed(site):
    run(site.cluster, "user add ann", env={"STRONGROOM_NEW_PASSWORD": "the leaked password"})
    new = miss(site, lambda old: run(old, "user passwd ann", env={"STRONGROOM_NEW_PASSWORD": "the chosen password"}))
    done = accept(site, new, merge(site, new))
    assert texts(done) == ["clear password of user ann"]
    assert "$" not in done.stdout + done.stderr
    assert texts(merge(site, new)) == []


def test_a_merge_does_not_undo_a_later_change_of_the_running_cluster(site):
    run(site.cluster, "user add ann --no-password")
    new = miss(site, lambda old: run(old, "user delete ann"))
    run(new, "user delete ann", "user add ann --no-password")
    done = accept(site, new, merge(site, new))
    assert (done.returncode, texts(done), users(new)) == (0, [], ["ann"]), done.stdout + done.stderr


def test_a_purge_is_listed_and_a_pending_one_is_canceled_only_if_it_was(site):
    run(site.cluster, "put person/1/notes corrected", "put person/2/notes corrected")
    carried_out, canceled = (request_purge(site.cluster, f"person/{i}/notes") for i in (1, 2))

    def change(old):
        confirm(old, carried_out)
        run(old, f"pending cancel {canceled}")

    new = miss(site, change)
    done = accept(site, new, merge(site, new))
    digest = hashlib.sha256(b"person/1/notes").hexdigest()[:16]
    assert texts(done, "not_merged") == [f"new purge of the key whose SHA-256 starts with {digest}"]
    assert [action["key"] for action in cli_json(new, "pending", "list") if action["kind"] == "purge"] == [
        "person/1/notes"
    ]


def test_holds_are_merged_by_case(site):
    run(site.cluster, "hold place person/1/ --case inquest --reason order")
    new = miss(
        site,
        lambda old: run(
            old,
            "hold place person/1/ --case lawsuit --reason order",
            "put person/new-1/notes a",
            "hold place person/new- --prefix --case inquiry --reason order",
        ),
    )
    accept(site, new, merge(site, new))
    assert [(hold["subject"], hold["covers"], hold["case"]) for hold in cli_json(new, "hold", "list")] == [
        ("person/1/", "subject", "inquest"),
        ("person/1/", "subject", "lawsuit"),
        ("person/new-", "prefix", "inquiry"),
    ]


def test_the_release_of_a_hold_waits_for_the_grace_period(site):
    run(site.cluster, "hold place person/1/ --case claim --reason case")

    def release(old):
        run(old, "hold release person/1/ --case claim --reason closed")
        [action] = cli_json(old, "pending", "list")
        run(old, f"pending confirm {action['id']} --reason checked", client="root")

    new = miss(site, release)
    assert texts(accept(site, new, merge(site, new)), "pending") == ["release hold on person/1/ for case claim"]
    assert (holds(new), [action["kind"] for action in cli_json(new, "pending", "list")]) == (
        ["person/1/"],
        ["merge", "release"],
    )
    assert re.search(
        "no longer wait for the legal holds.*Release the legal hold.*cannot take effect yet", pending_effects(new), re.S
    )
    assert texts(merge(site, new)) == []


def test_erasures_and_revocations_wait_until_a_second_administrator_confirms_the_merge(site):
    site.cluster.pki.client("stolen")

    def revoke(old):
        old.pki.make("revoke", old.pki.path("stolen.crt"))
        reload(site.first, {"client.tls.crl": old.pki.path("ca.crl")})
        old.wait_revoked()

    new = miss(site, revoke, lambda spare: trust(spare, site.cluster))

    def connects():
        return (
            new.strongroom(
                "get",
                "mark",
                "--cert",
                site.cluster.pki.path("stolen.crt"),
                "--key",
                site.cluster.pki.path("stolen.key"),
                check=False,
            ).returncode
            == 0
        )

    done = accept(site, new, merge(site, new))
    [text], [action] = texts(done), cli_json(new, "pending", "list")
    assert (action["kind"], text) == ("merge", f"add certificate revocation {int(action['revocations'][0], 16):016x}")
    assert targets(new)["second"]["blocks_erasures"] and connects()
    accept(site, new, merge(site, new))
    assert [again["id"] for again in cli_json(new, "pending", "list")] == [action["id"]]

    run(new, f"pending confirm {action['id']} --reason checked", client="root")
    wait_for(lambda: not connects(), "the revocation to take effect")
    wait_for(lambda: not targets(new)["second"]["blocks_erasures"], "erasures to continue")
    assert texts(accept(site, new, merge(site, new))) == [] == cli_json(new, "pending", "list")


def test_a_merge_revokes_identities_but_no_administrator(site):
    new = miss(site, lambda old: run(old, "identity revoke leaver", "identity revoke root"))
    assert "new revocation of the identity root" in accept(site, new, merge(site, new)).stdout
    assert [row["identity"] for row in cli_json(new, "identity", "list")] == ["leaver"]


@pytest.mark.parametrize("command", ["restore", "recover", "merge"])
def test_a_later_binding_is_carried_over(site, command):
    binding = "ann=sha256:" + "5f" * 32

    def bind(old):
        old.apply_policy({"cluster.public_keys": [binding]})

    if command == "merge":
        new = miss(site, bind)
        accept(site, new, merge(site, new))
        confirm_all(new, "policy")
    else:
        revision, source = site.cluster.revision(), RecoverySource(site.first)
        assert site.first.stop() == 0
        source.data_dir = shutil.copytree(site.first.data_dir, site.path / "old")
        backdate(source.data_dir)
        site.cluster.start()
        bind(site.cluster)
        back_up_changes(site.cluster)
        site.end()
        new = site.spare()
        if command == "restore":
            done = site.restore_on(new, "--at", str(revision))
        else:
            done = recover(new, new.nodes[0], [source], "--takeover-key", site.key)
        done = accept_losses(done, *losses(done)) if losses(done) else done
        assert done.returncode == 0, done.stdout + done.stderr
        new.start()
    assert binding in new.strongroom("policy", "show").stdout


def test_a_merge_from_an_old_disk_has_what_was_never_witnessed(site):
    run(site.cluster, "user add leaver --no-password")
    back_up_changes(site.cluster)
    with unreachable(site.target), unreachable(site.path / "second"):
        unwitnessed(site.cluster, "user delete leaver", "hold place person/1/ --case claim --reason case")
        site.first.kill()
    new = site.restored()
    assert (users(new), holds(new)) == (["leaver"], [])

    disk = ("--data-dir", site.first.data_dir, "--config", site.first.config_path)
    rejected = merge(site, new, *disk)
    assert texts(rejected) == ["delete user leaver", "place hold on person/1/ for case claim"], rejected.stderr
    accept(site, new, rejected, *disk)
    assert (users(new), holds(new), cli_json(new, "pending", "list")) == ([], ["person/1/"], [])

    assert new.nodes[0].stop() == 0
    own = shutil.copytree(new.nodes[0].data_dir, site.path / "own")
    new.start()
    failed = merge(site, new, "--data-dir", own, "--config", new.nodes[0].config_path)
    assert failed.returncode == 1 and "has not superseded" in failed.stderr, failed.stderr


def test_a_merge_has_the_changes_of_a_diverged_history(site):
    """Follows docs/operations/diverged.md. Both histories have one cluster ID, and the kept one reuses the log indexes."""
    cluster, node = site.cluster, site.first
    run(cluster, "user add leaver --no-password", "user add ann --no-password")
    hide(cluster, 3)
    back_up_changes(cluster)
    in_both = "user delete ann", "hold place person/4/ --case claim --reason case", "identity revoke laptop"
    assert node.stop() == 0
    # The targets are rolled back too, so that only its disk has the other history.
    folders = node.data_dir, site.target, site.path / "second"
    for folder in folders:
        shutil.copytree(folder, folder.with_suffix(".snapshot"))
    cluster.start()
    run(
        cluster,
        "user delete leaver",
        "hold place person/1/ --case claim --reason case",
        "identity revoke thief",
        *in_both,
        "retention set person/1/ --until 2153-01-01 --reason child",
    )
    run(cluster, "pending confirm person/3/ --reason checked --yes --wait 0", client="root", check=False)
    wait_for(lambda: hidden(cluster) == [], "the erasure")
    last_index = node.status().raftIndex
    node.kill()
    for folder in folders:
        folder.rename(folder.with_suffix(".other"))
        folder.with_suffix(".snapshot").rename(folder)
    other = node.data_dir.with_suffix(".other")
    cluster.start()
    run(cluster, "hold place person/2/ --case claim --reason case")
    # The kept history changes the same rows with higher log indexes, and then undoes that.
    while node.status().raftIndex <= last_index:
        cluster.put("bed/7", "taken")
    run(
        cluster,
        *in_both,
        "user add ann --no-password",
        "hold release person/4/ --case claim --reason closed",
        "identity reinstate laptop",
        "retention set person/1/ --until 2151-01-01 --reason child",
        "pending cancel person/3/ --reason mistake",
    )
    confirm_all(cluster, "release", "reinstate")
    back_up_changes(cluster)  # otherwise the recovery may find the disk in conflict with its own backups
    node.kill()
    kept = RecoverySource(node)
    backdate(kept.data_dir)
    move(node, "recovered")
    done = recover(cluster, node, [kept], "--takeover-key", site.key)
    assert done.returncode == 0, done.stdout + done.stderr
    cluster.start()
    assert (users(cluster), holds(cluster)) == (["ann", "leaver"], ["person/2/"])
    back_up_changes(cluster)

    disk = ("--data-dir", other, "--config", node.config_path)
    rejected = merge(site, cluster, *disk)
    conflicts = [
        "changed retain-until date of person/1/",
        "new hold on person/4/ for case claim",
        "new revocation of the identity laptop",
        "removed user ann",
    ]
    assert texts(rejected, "conflict") == conflicts and "NOT merged" in rejected.stderr, rejected.stdout
    accept(site, cluster, rejected, *disk)
    assert (users(cluster), holds(cluster), hidden(cluster)) == (["ann"], ["person/1/", "person/2/"], [3])
    assert [row["identity"] for row in cli_json(cluster, "identity", "list")] == ["thief"]

    # A conflict needs consent even without changes, until the operator has repeated it.
    run(cluster, *in_both)
    again = merge(site, cluster, *disk)
    assert (again.returncode, texts(again), texts(again, "conflict")) == (1, [], conflicts[:1])


def test_a_recovery_lists_the_restrictions_that_the_backups_of_another_history_would_drop(site):
    """Follows docs/operations/diverged.md, and keeps the history with the lower log indexes."""
    cluster, node = site.cluster, site.first

    def full_backups():
        return {path for target in (site.target, site.path / "second") for path in target.glob("*/full/*.srm")}

    def restrict():
        run(cluster, "user delete ann", "hold place person/1/ --case claim --reason case", "identity revoke laptop")
        hide(cluster, 3, "--wait 0")

    # Both histories have this hold, so its release is no conflict.
    run(cluster, "user add ann --no-password", "hold place person/2/ --case claim --reason case")
    back_up_changes(cluster)
    assert node.stop() == 0
    folders = node.data_dir, site.target, site.path / "second"
    for folder in folders:
        shutil.copytree(folder, folder.with_suffix(".snapshot"))
    cluster.start()
    restrict()
    last_index, old = node.status().raftIndex, node.stored_cluster_id()
    node.kill()
    for folder in folders:
        folder.rename(folder.with_suffix(".kept"))
        folder.with_suffix(".snapshot").rename(folder)
    cluster.start()
    while node.status().raftIndex <= last_index:
        cluster.put("bed/7", "taken")
    restrict()
    before_release = full_backups()
    run(
        cluster,
        "user add ann --no-password",
        "identity reinstate laptop",
        "pending cancel person/3/ --reason mistake",
        *(f"hold release person/{i}/ --case claim --reason closed" for i in (1, 2)),
        "hold place person/4/ --case claim --reason case",
    )
    confirm_all(cluster, "release", "reinstate")
    back_up_changes(cluster)
    node.kill()
    kept = RecoverySource(node)
    kept.data_dir = move(node, "recovered").with_suffix(".kept")
    backdate(kept.data_dir)

    rejected = recover(cluster, node, [kept], "--takeover-key", site.key)
    dropped = [loss.removeprefix(CONFLICT) for loss in losses(rejected) if CONFLICT in loss]
    if full_backups() != before_release:  # as at midnight; the backups may then no longer show the shared hold
        dropped = [text for text in dropped if "person/2/" not in text]
    assert sorted(dropped) == [
        "the erasure of person/3/",
        "the hold on person/1/ for case claim",
        "the removal of the user ann",
        "the revocation of the identity laptop",
    ], rejected.stdout + rejected.stderr
    assert rejected.returncode == 1 and f"--distrust {old}" in rejected.stdout

    done = accept_losses(
        recover(cluster, node, [kept], "--takeover-key", site.key, "--distrust", old),
        "is distrusted",
        "has later backups",
    )
    assert done.returncode == 0, done.stdout + done.stderr
    cluster.start()
    assert (users(cluster), holds(cluster), hidden(cluster)) == ([], ["person/1/", "person/2/"], [3])
    assert [row["identity"] for row in cli_json(cluster, "identity", "list")] == ["laptop"]
    back_up_changes(cluster)
    assert wait_remainder(cluster, old, "second")["remainder"] == "unread"
    assert {
        "place hold on person/4/ for case claim",
        "release hold on person/1/ for case claim",
        "cancel erasure of person/3/",
    } < set(texts(merge(site, cluster)))


def test_a_restore_that_distrusts_a_cluster_lacks_its_later_changes_until_they_are_reviewed(site):
    run(site.cluster, "user add leaver --no-password", "hold place person/1/ --case claim --reason case")
    back_up_changes(site.cluster)
    point, old = str(site.cluster.revision()), site.first.stored_cluster_id()
    site.cluster.put("bed/7", "taken")
    run(
        site.cluster,
        "user add intruder --no-password",
        "user delete leaver",
        "hold release person/1/ --case claim --reason forged",
    )
    run(
        site.cluster,
        f"pending confirm {cli_json(site.cluster, 'pending', 'list')[0]['id']} --reason forged",
        client="root",
    )
    back_up_changes(site.cluster)
    site.first.kill()

    new = site.spare()
    assert "select a point before the compromise" in site.restore_on(new, "--distrust", old).stderr
    assert "reads no such cluster" in site.restore_on(new, "--at", point, "--distrust", "1234").stderr
    done = accept_losses(site.restore_on(new, "--at", point, "--distrust", old), "is distrusted")
    assert done.returncode == 0, done.stdout + done.stderr
    assert "the holds are those of a backup from 2" in done.stderr
    new.start()
    assert (users(new), holds(new)) == (["leaver"], ["person/1/"])
    back_up_changes(new)
    assert wait_remainder(new, old, "second")["remainder"] == "unread"
    rejected = merge(site, new)
    assert (texts(rejected), texts(rejected, "not_merged")) == (
        ["delete user leaver", "release hold on person/1/ for case claim"],
        ["new user intruder"],
    )


def test_a_distrusted_cluster_does_not_decide_who_is_hidden(site):
    """Its subject keys are later than the restored point, and also show that."""
    run(site.cluster, "hold place person/3/ --case claim --reason case")
    hide(site.cluster, 1)
    back_up_changes(site.cluster)
    point, old = str(site.cluster.revision()), site.first.stored_cluster_id()
    run(
        site.cluster,
        "put bed/7 taken",
        "pending cancel person/1/ --reason forged",
        "hold release person/3/ --case claim --reason forged",
    )
    confirm_all(site.cluster, "release")
    hide(site.cluster, 2)
    hide(site.cluster, 3)
    back_up_changes(site.cluster)
    site.first.kill()
    new = site.spare()
    assert accept_losses(site.restore_on(new, "--at", point, "--distrust", old), "is distrusted").returncode == 0
    new.start()
    assert (hidden(new), readable(new)) == ([1], [2, 3, 4])
    back_up_changes(new)
    wait_remainder(new, old, "second")
    assert {"cancel erasure of person/1/", "request erasure of person/2/"} < set(texts(merge(site, new)))


def test_no_hold_is_released_beside_an_unread_remainder_even_at_a_dropped_target(site):
    run(
        site.cluster,
        "hold place person/1/ --case claim --reason case-1",
        "hold release person/1/ --case claim --reason closed",
    )
    new = miss(site, lambda old: run(old, "hold place person/1/ --case claim --reason case-2", client="root"))
    [release] = cli_json(new, "pending", "list")
    confirmation = ("pending", "confirm", str(release["id"]))
    assert MAY_LACK_HOLDS in new.strongroom(*confirmation, client="root", check=False).stderr
    new.apply_policy({"backup.targets": site.first.backup["targets"][:1]})
    confirm_all(new, "policy")
    assert MAY_LACK_HOLDS in new.strongroom(*confirmation, client="root", check=False).stderr
    assert MAY_LACK_HOLDS in new.strongroom("backup", "remove-target", "second", check=False).stderr
    assert holds(new) == ["person/1/"]


def test_a_merge_fails_until_it_has_carried_over_what_waits_for_a_pattern_or_a_release(site):
    run(
        site.cluster,
        "user add leaver --no-password",
        "put staff/1/notes a",
        "put staff/2/notes b",
        "hold place person/1/ --case claim --reason case",
    )

    def change(old):
        old.apply_policy({"erasure.subjects": [PATTERN, "staff/*/"]})
        run(old, "hold release person/1/ --case claim --reason closed", "user delete leaver")
        confirm_all(old, "policy", "release")
        erase(old, 1)
        run(old, "hold place staff/1/ --case claim --reason case", "erase staff/2/ --reason request --yes")

    new = miss(site, change)

    def merge_and_fail(text):
        failed = merge(site, new, "--accept", re.search(r"--accept ([0-9a-f]+)", merge(site, new).stderr)[1])
        assert failed.returncode == 1 and text in failed.stderr, failed.stdout + failed.stderr

    merge_and_fail("2 holds and erasures need a subject pattern")
    assert (users(new), [action["kind"] for action in cli_json(new, "pending", "list")]) == ([], ["policy"])
    confirm_all(new, "policy")
    merge_and_fail("has rejected 1 of the changes")
    confirm_all(new, "merge")
    wait_for(lambda: not any(target["blocks_erasures"] for target in targets(new).values()), "the final surveys")
    confirm_all(new, "release")
    accept(site, new, merge(site, new))
    run(new, "erase approve person/1/ --reason merged --yes", client="root")  # the hold has suspended that request
    assert (holds(new), hidden(new), readable(new)) == (["staff/1/"], [1, 2], [2, 3, 4])


def test_a_restore_keeps_a_pending_merge(site):
    new = miss(site, lambda old: run(old, "hold place person/1/ --case claim --reason case"))
    point = str(new.revision())
    new.put("bed/7", "taken")
    accept(site, new, merge(site, new))
    back_up_changes(new)
    new.nodes[0].kill()
    third = site.spare()
    assert site.restore_on(third, "--at", point).returncode == 0
    third.start()
    assert [action["kind"] for action in cli_json(third, "pending", "list")] == ["merge"]


def test_another_recovery_key_merges_nothing(site):
    new = miss(site, lambda old: run(old, "hold place person/1/ --case claim --reason case"))
    failed = merge(site, new, key=site.new_key("other")[0])
    assert failed.returncode == 1 and "read the backups of" in failed.stderr, failed.stdout + failed.stderr
    assert holds(new) == []


def test_a_merge_needs_a_target_with_a_remainder(site):
    done = merge(site, site.cluster)
    assert (done.returncode, json.loads(done.stdout)) == (0, {"type": "nothing"})
    failed = site.cluster.strongroom(
        "access", "merge", "--from", f"file://{site.path}/other", "--recovery-key", site.key, check=False
    )
    assert failed.returncode == 1 and "not a backup target" in failed.stderr


def test_planted_backups_need_consent_to_their_signer_even_without_changes(site):
    (site.path / "attacker").mkdir()
    attacker = Site(site.path / "attacker")
    try:
        attacker.first.subjects, attacker.first.grace_period_ms = [PATTERN], None
        attacker.first.backup["recovery_keys"] = [site.public_key]
        attacker.run()
        back_up_changes(attacker.cluster)
        planted = attacker.first.stored_cluster_id()
        [fingerprint] = set(re.findall(r"SHA256:[0-9a-f]{64}", attacker.cluster.strongroom("backup", "status").stdout))
    finally:
        attacker.close()
    back_up_changes(site.cluster)
    site.first.kill()
    new, second = site.restored(), site.path / "second"
    # Otherwise both policies are of a first generation, and the random cluster IDs would decide which is later.
    new.apply_policy({"auth.password_min_length": 20})
    shutil.copytree(attacker.target / planted, second / planted)
    store = site.first.stored_cluster_id()
    (second / "generations" / f"{store}-{1:016x}-{1:016x}-{planted}").touch()
    run(new, "backup create")
    wait_remainder(new, planted, "second")

    rejected = merge(site, new)
    assert texts(rejected, "unverified") == [f"the signer of cluster {planted} cannot be verified: {fingerprint}"]
    assert rejected.returncode == 1 and "COULD HAVE FORGED" in rejected.stderr and texts(rejected) == []
    assert superseded(new, planted, "second")["remainder"] == "unread"


def test_a_signer_that_a_takeover_key_has_signed_is_verified(site):
    back_up_changes(site.cluster)
    assert restore_new_cluster(site).returncode == 0
    site.start(site.first.backup)
    new = miss(site, lambda old: run(old, "hold place person/1/ --case claim --reason case"))
    done = accept(site, new, merge(site, new))
    assert (texts(done), texts(done, "unverified")) == (
        ["place hold on person/1/ for case claim"],
        [],
    ) and "FORGED" not in done.stderr
    assert merge(site, new).returncode == 0


def erase_with_reference(cluster, number):
    cluster.strongroom(
        *f"erase person/{number}/ --reason r --reference case-{number} --yes --wait 0".split(), check=False
    )
    run(cluster, f"pending confirm person/{number}/ --reason checked --yes", client="root")
    run(cluster, f"erase certificate person/{number}/")


def test_the_id_of_an_erased_person_whom_the_cluster_never_had_stays_unusable(site):
    def change(old):
        run(old, "put person/8/notes secret", "put person/9/notes secret")
        erase_with_reference(old, 8)
        erase_with_reference(old, 9)

    new = miss(site, change)
    listed = merge(site, new)
    assert ["record erasure of the unknown subject" in text for text in texts(listed)] == [True, True]
    accept(site, new, listed)
    run(new, "put person/8/notes redelivered")  # before the second administrator has confirmed
    confirm_all(new, "merge")
    assert "erased" in new.strongroom("put", "person/9/notes", "redelivered", check=False).stderr
    assert texts(merge(site, new)) == ["request erasure of person/8/"]


def test_a_false_claim_of_an_erased_id_neither_blocks_nor_destroys_records(site):
    cluster = site.cluster
    run(cluster, "put patient/7/notes older-than-its-pattern")
    cluster.apply_policy({"erasure.subjects": [PATTERN, "patient/*/"]})
    back_up_changes(cluster)
    revision = cluster.revision()
    ids = [hashlib.sha256(subject).digest()[:16] for subject in (b"patient/7/", b"person/1/", b"person/9/")]
    request = messages.BackupRecordMergeRequest(merge={"cluster_id": 1, "retired_ids": ids})
    with site.first.channel() as channel:
        channel.unary_unary("/strongroom.v1.Backup/RecordMerge", type(request).SerializeToString)(request, timeout=30)
    confirm_all(cluster, "merge")
    run(cluster, "put patient/7/more a", "put person/1/more a")
    back_up_changes(cluster)
    site.first.kill()
    new = site.spare()
    done = site.restore_on(new, "--at", str(revision))
    assert (accept_losses(done, "") if done.returncode else done).returncode == 0
    new.start()
    assert (new.get("patient/7/notes"), new.get("person/1/notes")) == ("older-than-its-pattern", "a")
    assert "erased" in new.strongroom("put", "person/9/notes", "a", check=False).stderr


def test_a_merged_erasure_keeps_its_reference_and_its_evidence_is_listed(site):
    run(site.cluster, "retention set person/3/ --until 2099-01-01 --reason child")

    def change(old):
        erase_with_reference(old, 3)
        run(old, "erase person/4/ --reason request --reference case-4 --yes --wait 0")
        run(old, "pending cancel person/4/ --reason mistake")

    new = miss(site, change)
    assert texts(accept(site, new, merge(site, new)), "not_merged") == [
        "new canceled or expired request for erasure with the reference case-4",
        "new certificate of an erasure with the reference case-3",
    ]
    # An attacker may have controlled the old cluster, so a retained person still needs an approver here.
    record = cli_json(new, "erase", "status", "person/3/")[0]["record"]
    assert (record["state"], record["reference"]) == ("awaiting_approval", "case-3")
    assert "has already erased" in str(record)
