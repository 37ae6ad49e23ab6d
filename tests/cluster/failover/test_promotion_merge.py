# SPDX-License-Identifier: Apache-2.0
"""Tests that a promotion has the users, holds, and erasures that only the backups have, or lists them as losses
(decision 0203)."""

import json
import shutil

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import failover
from harness.audit import cluster as audited
from harness.backup.access import back_up_changes, erase, hidden, hide, holds, readable, run, users
from harness.backup.purges import KEY, RETENTION, confirm, request_purge, values
from harness.backup.site import unreachable
from harness.backup.standbys import dry_run, promote, promote_without_later_writes, site, start_standbys, stop_standbys
from harness.backup.takeover import (
    LATER_WRITES,
    UNREACHABLE_TARGET,
    UNREADABLE_BACKUPS,
    digest_of,
    losses,
    wait_announced,
)
from harness.backup.witnesses import unwitnessed
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.command import cli_json
from harness.consistency import checks
from harness.erasure.cluster import PATTERN, status

__all__ = ["site"]  # a fixture

NOTES = json.dumps({"ward": "east"}, separators=(",", ":"))
EMPTY = "has none of the backups"


def compare_members(cluster):
    """A check that fails raises an alarm, which stops writes. The first that passes may have begun earlier."""
    passed = checks(cluster)
    wait_for(lambda: checks(cluster) >= passed + 2, "two consistency checks")
    cluster.put("bed/7", "taken")


def merge_entries(cluster):
    return [entry["detail"] for entry in audited.search(cluster) if entry["operation"] == "restore.merge"]


@pytest.mark.parametrize("site", [2], indirect=True)
def test_every_member_has_the_changes_that_were_backed_up_later(site):
    cluster = site.cluster
    audited.configure(site.nodes)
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
    stop_standbys(site)

    unwitnessed(
        cluster,
        "pending cancel person/3/ --reason mistake",
        "hold place person/4/ --case claim --reason case",
        "user delete leaver",
        "index create ward --keys person/*/notes --field $.ward",
    )
    hide(cluster, 1, "--wait 0")
    erase(cluster, 2)
    back_up_changes(cluster)
    old = site.first.stored_cluster_id()
    site.first.kill()
    start_standbys(site)
    plan = dry_run(site)
    assert plan["merged"] == 8 and [LATER_WRITES in loss["text"] for loss in plan["losses"]] == [True]
    assert failover.promote(cluster)["merged"] == 8

    def assert_has_the_changes(new):
        assert (users(new), holds(new), hidden(new), new.get("mark")) == (["stayer"], ["person/4/"], [1], "")
        assert readable(new) == readable(new, revision=before) == [3, 4, 5]
        wait_for(lambda: cli_json(new, "index", "list")[0]["state"] == "ready", "the index")
        assert sorted(one["key"] for one in cli_json(new, "find", "ward", "east")) == [
            f"person/{i}/notes" for i in (3, 4, 5)
        ]
        audited.verify(new)

    assert_has_the_changes(cluster)
    assert sum(old in detail for detail in merge_entries(cluster)) == 8
    compare_members(cluster)

    # Each member applies the entry again, or has flushed it.
    failover.lose(site.standbys)
    cluster.start()
    assert_has_the_changes(cluster)
    compare_members(cluster)

    site.back_up(cluster)
    wait_announced(site.target, f"{site.standbys[0].status().header.cluster_id:016x}")
    failover.lose(site.standbys)
    assert_has_the_changes(site.restored())


def test_a_unique_index_that_was_redefined_still_rejects_duplicates(site):
    cluster, create = site.cluster, "index create badge --keys staff/* --field $.badge --unique"
    site.run()
    run(cluster, 'put staff/1 {"badge":"a"}', create)
    stop_standbys(site)
    unwitnessed(cluster, "index drop badge")
    unwitnessed(cluster, f"pending confirm {cli_json(cluster, 'pending', 'list')[0]['id']}", client="root")
    wait_for(lambda: not cli_json(cluster, "index", "list"), "the drop")
    unwitnessed(cluster, create + " --ignore-case")
    back_up_changes(cluster)
    site.first.kill()
    start_standbys(site)
    done = promote_without_later_writes(site)  # the later definition is omitted
    assert done.returncode == 1 and "unique index badge is not enforced" in done.stderr, done.stderr
    cluster.wait_ready()
    assert cluster.strongroom("put", "staff/2", '{"badge":"a"}', check=False).returncode == 4


def test_a_later_policy_takes_effect_and_its_targets_are_read(site):
    cluster = site.cluster
    site.run()
    run(cluster, "user add leaver --no-password", "put staff/1/notes a")
    stop_standbys(site)
    second = site.add_target("second")
    cluster.apply_policy(
        {
            "erasure.subjects": [PATTERN, "staff/*/"],
            "audit.enabled": True,
            "backup.targets": site.first.backup["targets"],
        }
    )
    back_up_changes(cluster)
    with unreachable(site.target):
        unwitnessed(cluster, "user delete leaver")
        run(cluster, "erase staff/1/ --reason request --yes --wait 0")
        run(cluster, "pending confirm staff/1/ --reason checked --yes --wait 0", client="root")
        assert not status(site.first).hidden and cluster.get("staff/1/notes") == ""
        back_up_changes(cluster, slice(1, None))
        site.first.kill()
    start_standbys(site)
    with unreachable(second):
        second.mkdir()  # as if it were not mounted
        assert [EMPTY in loss for loss in losses(promote(site)) if LATER_WRITES not in loss] == [True]
        second.rmdir()
    failover.promote(cluster)
    assert (users(cluster), cluster.get("staff/1/notes")) == ([], "")
    assert any("sets=erasure" in detail for detail in merge_entries(cluster))


def test_a_purge_waits_for_the_standbys_and_a_lagging_one_repeats_it(site):
    cluster, [standby] = site.cluster, site.standbys
    site.run()
    cluster.apply_policy(RETENTION)
    run(cluster, f"put {KEY} misfiled")
    stop_standbys(site)
    stale = shutil.copytree(standby.data_dir, site.path / "stale")
    run(cluster, f"put {KEY} correct")
    assert "decided, but not yet at the region" in confirm(cluster, request_purge(cluster), check=False).stderr
    back_up_changes(cluster)
    assert values(cluster) == ["correct", "misfiled"]

    standby.start()
    wait_for(lambda: values(cluster) == ["correct"], "the purge")
    back_up_changes(cluster)
    site.first.kill()
    standby.kill()
    shutil.rmtree(standby.data_dir)
    stale.rename(standby.data_dir)
    start_standbys(site)
    failover.promote(cluster)
    assert (values(cluster), cluster.get(KEY), cli_json(cluster, "pending", "list")) == ([], "", [])


def test_a_target_that_cannot_be_read_needs_consent(site):
    cluster = site.cluster
    audited.configure(site.nodes)
    site.run()
    stop_standbys(site)
    site.first.kill()
    start_standbys(site)
    with unreachable(site.target):
        assert [UNREACHABLE_TARGET in loss["text"] for loss in dry_run(site)["losses"]][:1] == [True]
        assert "need your consent" in promote(site, "--dry-run").stdout
        rejected = promote(site)
        assert not failover.step(site.standbys[0], "Status").detached
        assert "are not those" in promote(site, "--accept", "0" * 12).stderr

        site.target.mkdir()  # as if it were not mounted, which is another loss
        assert EMPTY in losses(promote(site))[0]
        site.target.rmdir()

        done = promote(site, "--accept", digest_of(rejected, UNREACHABLE_TARGET, LATER_WRITES))
        assert done.returncode == 0, done.stderr
    assert any(UNREACHABLE_TARGET in detail for detail in merge_entries(cluster))


def test_a_corrupt_later_backup_is_a_loss_and_the_others_are_merged(site):
    cluster = site.cluster
    site.run()
    stop_standbys(site)
    unwitnessed(cluster, "hold place person/1/ --allow-empty --case claim --reason case")
    back_up_changes(cluster)
    earlier = set(site.target.glob("*/incremental/*.sra"))
    unwitnessed(cluster, "hold place person/2/ --allow-empty --case claim --reason case")
    back_up_changes(cluster)
    site.first.kill()
    start_standbys(site)
    for archive in set(site.target.glob("*/incremental/*.sra")) - earlier:
        archive.unlink()
    failover.promote(cluster, loss=UNREADABLE_BACKUPS)
    assert holds(cluster) == ["person/1/"]


def test_the_changes_before_an_unreadable_full_backup_are_merged(site):
    cluster = site.cluster
    site.run()
    stop_standbys(site)
    unwitnessed(cluster, "hold place person/1/ --allow-empty --case claim --reason case")
    back_up_changes(cluster)
    earlier = set(site.target.glob("*/full/*.srm"))
    run(cluster, "key rotate backup")
    wait_for(lambda: set(site.target.glob("*/full/*.srm")) - earlier, "a full backup with the new secret")
    site.first.kill()
    start_standbys(site)
    failover.promote(cluster, loss=UNREADABLE_BACKUPS)
    assert holds(cluster) == ["person/1/"]


def log_in(node, name, password):
    with node.channel() as channel:
        request = rpc_pb2.AuthenticateRequest(name=name, password=password)
        return rpc_pb2_grpc.AuthStub(channel).Authenticate(request, timeout=WAIT_TIMEOUT_S).token


def is_valid(node, token):
    with node.channel() as channel:
        try:
            rpc_pb2_grpc.KVStub(channel).Range(
                rpc_pb2.RangeRequest(key=b"bed/7"), metadata=[("token", token)], timeout=WAIT_TIMEOUT_S
            )
        except grpc.RpcError as error:
            assert error.code() == grpc.StatusCode.UNAUTHENTICATED
            return False
        return True


def test_a_later_password_or_deletion_ends_the_sessions_of_that_user(site):
    cluster, names, password = site.cluster, ("changed", "deleted", "unchanged"), "old-password-123456"
    site.run()
    run(
        cluster,
        "role add root",
        "user add root --no-password",
        "user add app --no-password",
        "user grant-role root root",
        "user grant-role app root",
        "role add beds",
        "role grant-permission beds read bed/ --prefix",
    )
    for name in names:
        cluster.etcdctl("user", "add", f"{name}:{password}")
        run(cluster, f"user grant-role {name} beds")
    run(cluster, "auth enable")
    tokens = [log_in(site.first, name, password) for name in names]
    stop_standbys(site)
    cluster.etcdctl("user", "passwd", "changed", "--interactive=false", stdin="new-password-654321\n")
    unwitnessed(cluster, "user delete deleted")
    back_up_changes(cluster)
    site.first.kill()
    start_standbys(site)
    failover.promote(cluster)
    run(cluster, "user add deleted --no-password", "user grant-role deleted beds")
    assert [is_valid(site.standbys[0], token) for token in tokens] == [False, False, True]


def test_a_loss_after_the_consent_is_reported(site):
    [standby] = site.standbys
    site.run()
    stop_standbys(site)
    site.first.kill()
    start_standbys(site)
    decision = failover.new_decision([standby])
    failover.call(standby, "Detach", decision)
    failover.call(standby, "Decide", decision)
    shutil.rmtree(site.target)
    failover.execute(standby, decision)
    done = promote(site)
    assert done.returncode == 0 and UNREACHABLE_TARGET in done.stderr


def test_a_promotion_names_the_subject_of_a_merged_date(site):
    audited.configure(site.cluster.nodes)
    site.run()
    run(site.cluster, "put person/1/notes a")
    stop_standbys(site)
    unwitnessed(site.cluster, "retention set person/1/ --until 2151-03-14 --reason child")
    back_up_changes(site.cluster)
    site.first.kill()
    start_standbys(site)
    failover.promote(site.cluster)
    [entry] = audited.search(site.cluster, "--operation", "restore.merge", "--key", "person/1/notes")
    assert "sets=retain_until" in entry["detail"] and "app" in entry["detail"]


def test_a_promotion_keeps_the_date_of_a_subject_without_a_key_or_warns(site):
    """The standby can derive the key of staff/1/. An erasure replaces the epoch key before staff/2/ gets its key."""
    cluster = site.cluster
    audited.configure(cluster.nodes)
    site.run()
    run(cluster, "put staff/1/notes legacy", "put staff/2/notes legacy")
    cluster.apply_policy({"erasure.subjects": [PATTERN, "staff/*/"]})
    stop_standbys(site)
    run(cluster, "put staff/1/letter new", "put person/1/notes a")
    erase(cluster, 1)
    cluster.put("staff/2/letter", "new")
    unwitnessed(cluster, *(f"retention set staff/{i}/ --until 2151-03-14 --reason claim" for i in (1, 2)))
    back_up_changes(cluster)
    site.first.kill()
    start_standbys(site)
    done = promote_without_later_writes(site)
    assert done.returncode == 1 and "1 later changes from the backups had no effect" in done.stderr, done.stderr
    assert sum("not_set=other_key" in detail for detail in merge_entries(cluster)) == 1
    assert site.standbys[0].stop() == 0
    cluster.start()
    assert "2151-03-14" in cluster.strongroom("retention", "show", "staff/1/").stdout
    assert "a takeover lost its date" in cluster.strongroom("retention", "show", "staff/2/").stdout


def test_a_dry_run_counts_the_backups_that_no_heartbeat_shows(site):
    site.run()
    stop_standbys(site)
    run(site.cluster, "put bed/1 free", "put bed/2 free")
    site.back_up(site.cluster)
    revision = site.cluster.revision()
    site.first.kill()
    shutil.rmtree(site.target / "heartbeats")
    start_standbys(site)
    plan = dry_run(site)
    assert plan["backup_revision"] == revision and plan["lost_revisions"] >= 2
