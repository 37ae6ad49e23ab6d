# SPDX-License-Identifier: Apache-2.0
"""Tests that a takeover deletes the subject keys of a cluster that it has inherited, and keeps a remainder (decision 0205)."""

import grpc
import pytest

from harness.audit import cluster as audited
from harness.backup.access import back_up_changes, hidden, hide, holds, run
from harness.backup.recover import RecoverySource, copy_disk, move, recover
from harness.backup.remainders import (
    HELD_WITH_RECORDS,
    MAY_LACK_HOLDS,
    UNREAD,
    discard,
    superseded,
    targets,
    wait_inherited,
    wait_remainder,
)
from harness.backup.restore import listing
from harness.backup.site import Site, unreachable
from harness.backup.takeover import (
    JUST_STOPPED,
    LATER_BACKUPS,
    SERVED_SINCE,
    UNREACHABLE_TARGET,
    accept_losses,
    digest_of,
    losses,
    wait_heartbeat,
)
from harness.backup.witnesses import unwitnessed, wait_witnessed
from harness.cluster import wait_for
from harness.command import cli_json
from harness.erasure.cluster import (
    PATTERN,
    erase,
    put,
    record_wipes,
    records,
    restore_new_cluster,
    status,
    wait_complete,
)
from harness.erasure.investigator import Investigator
from harness.settings import reload


@pytest.fixture
def site(tmp_path):
    made = Site(tmp_path)
    made.first.subjects = [PATTERN]
    yield made
    made.close()


def add_people(site, *numbers):
    """Returns the revisions of their records, which are backed up."""
    revisions = [put(site.first, b"person/%d/notes" % number, b"notes of %d" % number) for number in numbers]
    site.back_up(site.cluster)
    wait_witnessed(site.cluster)
    return revisions


def decrypts(site, subject, target=None):
    return Investigator(site.key).read_target(target or site.target).decrypts(subject)


def superseded_backups(node):
    return {
        f"{backup.cluster_id:016x}": backup.expires_ms for backup in status(node).readable_backups if backup.cluster_id
    }


@pytest.mark.parametrize("way", ["restore", "recovery"])
def test_erasures_complete_after_a_takeover_without_a_further_command(site, way):
    cluster, node = site.cluster, site.first
    site.run()
    add_people(site, 1, 2)
    old = node.stored_cluster_id()
    node.kill()
    stored = listing(site.target / old)
    if way == "restore":
        done = restore_new_cluster(site)
    else:
        source = RecoverySource(node)
        move(node, "recovered")
        done = accept_losses(recover(cluster, node, [source], "--takeover-key", site.key), JUST_STOPPED)
    assert done.returncode == 0, done.stdout + done.stderr
    site.start(node.backup)
    site.back_up(cluster)

    assert record_wipes(cluster) == [("cluster", ""), ("member", "n1")]
    erase(cluster, "person/1/", "--wait", "0")
    wait_complete(node, 1)
    assert not decrypts(site, b"person/1/") and decrypts(site, b"person/2/")
    wait_inherited(cluster, old)
    assert listing(site.target / old) == stored
    rejected = cluster.strongroom("backup", "discard", old, check=False)
    assert rejected.returncode == 1 and "no target has a remainder" in rejected.stderr

    site.back_up(cluster)
    assert restore_new_cluster(site).returncode == 0
    assert records(site.start()) == {b"bed/7": b"free", b"person/2/notes": b"notes of 2"}


def test_no_erasure_completes_until_the_records_after_a_restore_point_are_discarded(site):
    cluster, node = site.cluster, site.first
    node.subjects = None
    audited.configure([node])
    site.run()
    put(node, b"person/1/old", b"from before the pattern")
    reload(node, {"erasure.subjects": [PATTERN], "erasure.grace_period": "0"})
    node.subjects = [PATTERN]
    wait_for(lambda: status(node).state.patterns, "the pattern")
    revisions = add_people(site, 1, 2, 3)
    old = node.stored_cluster_id()

    assert restore_new_cluster(site, "--at", str(revisions[1])).returncode == 0
    site.start(node.backup)
    site.back_up(cluster)
    stored = listing(site.target / old)
    assert record_wipes(cluster) == [("cluster", ""), ("member", "n1")]
    remainder = wait_remainder(cluster, old)
    assert (
        remainder.items() >= {"remainder": "records", "has_keys": True}.items()
        and remainder["revision"] >= revisions[2]
    )
    assert not targets(cluster)["far"]["blocks_erasures"]
    erase(cluster, "person/1/", "--wait", "0")
    wait_for(
        lambda: f"the superseded cluster {old} still has keys" in status(node).holders[-1].error,
        "the erasure to be stuck",
    )
    assert superseded_backups(node) == {old: 0}  # they do not expire
    assert decrypts(site, b"person/1/") and decrypts(site, b"person/3/") and status(node).state.completed == 0

    discard(cluster, old)
    wait_inherited(cluster, old)
    wait_complete(node, 1)
    assert not decrypts(site, b"person/1/") and decrypts(site, b"person/2/")
    assert listing(site.target / old) == stored and superseded_backups(node)[old] > 0
    assert any(old in entry["detail"] for entry in audited.search(cluster, "--operation", "policy.discard"))


def test_a_hold_at_a_target_that_the_restore_could_not_read_blocks_the_erasure(site):
    site.first.grace_period_ms, site.first.administrators = None, ["root", "app"]
    second = site.add_target("second")
    site.run()
    add_people(site, 1)
    old = site.first.stored_cluster_id()
    with unreachable(site.target):
        unwitnessed(site.cluster, "hold place person/1/ --case claim --reason case")
        back_up_changes(site.cluster, slice(1, None))
        site.first.kill()
    new = site.spare()
    new.pki.client("root")

    def assert_is_blocked():
        rejected = new.strongroom(
            *"pending confirm person/1/ --reason checked --yes --wait 0".split(), client="root", check=False
        )
        assert rejected.returncode != 0 and MAY_LACK_HOLDS in rejected.stderr, rejected.stderr
        assert targets(new)["second"]["blocks_erasures"]
        assert hidden(new) == [1] and status(new.nodes[0]).state.erasures == 0

    with unreachable(second):
        assert accept_losses(site.restore_on(new), UNREACHABLE_TARGET).returncode == 0
        new.start()
        assert holds(new) == []
        hide(new, 1, "--wait 0")
        assert_is_blocked()
    assert wait_remainder(new, old, "second")["remainder"] == "unread"
    assert_is_blocked()
    assert superseded(new, old, "second")["has_keys"] and decrypts(site, b"person/1/", second)


def test_a_discard_needs_consent_for_each_held_subject_that_the_cluster_lacks(site):
    cluster, node = site.cluster, site.first
    site.run()
    point = add_people(site, *range(1000, 1450))[-1]  # more than two pages of Erasure/Resolve
    add_people(site, 2)
    run(cluster, *(f"hold place person/{number}/ --case claim --reason case" for number in (1000, 1199, 1200, 1449, 2)))
    old = node.stored_cluster_id()
    assert restore_new_cluster(site, "--at", str(point)).returncode == 0
    site.start(node.backup)
    back_up_changes(cluster)
    wait_remainder(cluster, old)

    def request(*options):
        return cluster.strongroom("backup", "discard", old, *options, check=False)

    rejected = request()
    assert [loss.split()[0] for loss in losses(rejected)] == ["person/2/", "4"] and "--rehearsal" in rejected.stderr
    stale = digest_of(rejected, "has a legal hold", HELD_WITH_RECORDS)

    run(cluster, *(f"hold place person/{number}/ --case claim --allow-empty --reason case" for number in range(30, 50)))
    rejected = request("--accept", stale)
    assert len(losses(rejected)) == 22 and "21 in total" in losses(rejected)[-2] and "person/49/" not in rejected.stdout
    stale = digest_of(rejected, "has a legal hold", "in total", HELD_WITH_RECORDS)

    run(cluster, "put person/49/notes copied", "hold place person/50/ --allow-empty --case claim --reason case")
    changed = request("--accept", stale)
    assert losses(changed)[:-1] == losses(rejected)[:-1]  # only a subject that is not printed differs
    digest = digest_of(changed, "has a legal hold", "in total", HELD_WITH_RECORDS)
    assert superseded(cluster, old)["remainder"] == "records" and decrypts(site, b"person/2/")

    done = request("--accept", digest)
    assert done.returncode == 0, done.stderr
    wait_inherited(cluster, old)
    assert not decrypts(site, b"person/2/")


def test_a_new_hold_cancels_a_pending_discard(site):
    cluster, node = site.cluster, site.first
    node.grace_period_ms = None
    site.run()
    [point, _] = add_people(site, 1, 2)
    old = node.stored_cluster_id()
    assert restore_new_cluster(site, "--at", str(point)).returncode == 0
    site.start(node.backup)
    assert discard(cluster, old)["pending_id"] == cli_json(cluster, "pending", "list")[0]["id"]
    run(cluster, "hold place person/2/ --allow-empty --case claim --reason case")
    assert cli_json(cluster, "pending", "list") == []

    with node.channel() as channel, pytest.raises(grpc.RpcError, match="the legal holds have changed"):
        channel.unary_unary("/strongroom.v1.Backup/Discard")(
            b"\x09" + int(old, 16).to_bytes(8, "little")
        )  # no hold_digest

    digest = digest_of(cluster.strongroom("backup", "discard", old, check=False), "has a legal hold")
    run(cluster, f"backup discard {old} --accept {digest}")
    assert "under a legal hold (holds: 1)" in cluster.strongroom("pending", "list").stdout


def recover_from(site, source, *expected):
    move(site.first, "recovered")
    done = accept_losses(recover(site.cluster, site.first, [source], "--takeover-key", site.key), *expected)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("planted", ["an inherited manifest", "a huge object"])
def test_an_object_with_the_name_of_the_newest_manifest_is_a_remainder(site, planted):
    """It does not hide the backups that it follows, make them seem missing, or block the erasures for good."""
    second = site.add_target("second")
    site.run()
    add_people(site, 1)
    old = site.first.stored_cluster_id()
    with unreachable(site.target):
        put(site.first, b"person/2/notes", b"only at the second target")
        back_up_changes(site.cluster, slice(1, None))
        wait_heartbeat(second, old)  # with which the survey compares the end of the backups
        site.first.kill()
    new = site.spare()
    with unreachable(second):
        assert accept_losses(site.restore_on(new), UNREACHABLE_TARGET).returncode == 0
    inherited = max(site.target.glob(f"{old}/full/*.srm")).read_bytes()
    (second / old / "full" / "0000009999-999999.srm").write_bytes(
        bytes(40 << 20) if planted == "a huge object" else inherited
    )
    new.start()
    back_up_changes(new)
    wait_inherited(new, old)
    assert wait_remainder(new, old, "second")["remainder"] == "unread" and decrypts(site, b"person/2/", second)
    discard(new, old, UNREAD, target="second")
    wait_inherited(new, old, "second")


def test_a_second_takeover_still_waits_for_the_unread_remainder(site):
    site.run()
    add_people(site, 1)
    old, stale = site.first.stored_cluster_id(), copy_disk(site)
    run(site.cluster, "hold place person/1/ --case claim --reason case")
    site.first.kill()
    with unreachable(site.target):
        recover_from(site, stale, UNREACHABLE_TARGET)
    site.start(site.first.backup)
    back_up_changes(site.cluster)
    assert wait_remainder(site.cluster, old)["remainder"] == "unread"
    site.first.kill()

    new = site.spare()
    assert site.restore_on(new).returncode == 0
    with unreachable(site.target):
        new.start()
        rejected = new.strongroom(*"erase person/1/ --reason request --yes --wait 0".split(), check=False)
        assert status(new.nodes[0]).state.erasures == 0, rejected.stderr
    assert wait_remainder(new, old)["remainder"] == "unread"


def test_no_keys_are_deleted_while_another_remainder_may_need_them(site):
    site.run()
    add_people(site, 1)
    first, stale = site.first.stored_cluster_id(), copy_disk(site)
    add_people(site, 2)
    site.first.kill()
    mistake = site.restored()
    wait_inherited(mistake, first)  # so that only its own keys decrypt person 2
    second = mistake.nodes[0].stored_cluster_id()
    mistake.nodes[0].kill()
    recover_from(site, stale, SERVED_SINCE, LATER_BACKUPS)
    site.start(site.first.backup)
    back_up_changes(site.cluster)
    wait_remainder(site.cluster, first)
    discard(site.cluster, second)
    wait_for(
        lambda: f"remainder of cluster {first}" in superseded(site.cluster, second).get("error", ""),
        lambda: f"the reason: {superseded(site.cluster, second)}",
    )
    assert decrypts(site, b"person/2/")
    discard(site.cluster, first)
    wait_inherited(site.cluster, second)
    assert not decrypts(site, b"person/2/")
