# SPDX-License-Identifier: Apache-2.0
"""Tests that a purge waits for its witnesses, and that a restore and a recovery repeat it (decision 0209)."""

import json
import shutil

import pytest

from harness.audit import cluster as audited
from harness.backup.access import back_up_changes, run
from harness.backup.purges import KEY, RETENTION, confirm, request_purge, values
from harness.backup.recover import RecoverySource, backdate, move, recover
from harness.backup.site import Site, unreachable
from harness.backup.takeover import CONFLICT, LATER_BACKUPS, accept_losses
from harness.cluster import EXIT_UNKNOWN, wait_for
from harness.command import cli_json, findings
from harness.erasure.cluster import PATTERN

OTHER = "person/2/letter"


@pytest.fixture
def site(tmp_path):
    """One node with subjects, the default grace period, and the administrators app and root."""
    made = Site(tmp_path)
    made.first.subjects, made.first.grace_period_ms, made.first.administrators = [PATTERN], None, ["root", "app"]
    made.cluster.pki.client("root")
    yield made
    made.close()


def start(site):
    """Leaves KEY with a misfiled value, and OTHER with two versions."""
    site.run()
    site.cluster.apply_policy(RETENTION)
    run(site.cluster, f"put {OTHER} first", f"put {OTHER} second", f"put {KEY} misfiled")


def restore(site, point):
    """Returns the new cluster, and the result of the command."""
    new = site.spare()
    done = site.restore_on(new, "--at", str(point), "-o", "json")
    assert done.returncode == 0, done.stdout + done.stderr
    new.start()
    return new, done


def decide_unwitnessed(cluster, target):
    done = confirm(cluster, request_purge(cluster), check=False)
    assert done.returncode == EXIT_UNKNOWN and f"decided, but not yet at the target {target}" in done.stderr, (
        done.stderr
    )
    assert done.stdout == ""


def wait_purged(cluster):
    wait_for(lambda: not cli_json(cluster, "pending", "list"), "the purge to be carried out")


def test_a_purge_removes_nothing_until_its_target_has_the_decision(site):
    cluster = site.cluster
    audited.configure(site.nodes)
    start(site)
    run(cluster, f"put {KEY} correct")
    with unreachable(site.target):
        decide_unwitnessed(cluster, "far")
        assert site.first.stop() == 0
        cluster.start()
        run(cluster, f"put {KEY} later")
        assert [action["decided"] for action in cli_json(cluster, "pending", "list")] == [True]
        assert values(cluster) == ["later", "correct", "misfiled"]
    wait_purged(cluster)
    assert values(cluster) == ["later", "correct"]
    assert audited.search(cluster, "--key", KEY, "--writes")[-1]["operation"] == "pending.finish"


def test_a_purge_without_a_grace_period_returns_when_it_is_carried_out(site):
    site.first.grace_period_ms = 0
    start(site)
    run(site.cluster, f"put {KEY} correct")
    assert site.cluster.strongroom("purge", KEY, "--reason", "misfiled").stdout == "purged\n"
    assert values(site.cluster) == ["correct"]


@pytest.mark.parametrize("point, kept", [("misfiled", []), ("correct", ["correct"])])
def test_a_restore_to_an_earlier_point_repeats_a_purge(site, point, kept):
    cluster = site.cluster
    start(site)
    points = {"misfiled": cluster.revision()}
    run(cluster, f"put {KEY} correct")
    points["correct"] = cluster.revision()
    confirm(cluster, request_purge(cluster))
    assert values(cluster) == ["correct"]
    site.first.kill()
    new, done = restore(site, points[point])
    assert findings(done)["merged"]["purges"] == 1
    assert (values(new), values(new, OTHER), cli_json(new, "pending", "list")) == (kept, ["second", "first"], [])


@pytest.mark.parametrize("point", ["before", "after"])
def test_so_does_a_restore_within_the_backup_that_has_the_purge(site, point):
    cluster = site.cluster
    second = site.add_target("second")
    start(site)
    run(cluster, f"put {KEY} correct")
    site.back_up(cluster)
    away = second.rename(site.path / "away")
    decide_unwitnessed(cluster, "second")
    back_up_changes(cluster, slice(0, 1))
    with unreachable(site.target):  # it has the decision, and gets all that follows in one backup
        cluster.put("bed/7", "taken")
        points = {"before": cluster.revision()}
        away.rename(second)
        wait_purged(cluster)
        cluster.put("bed/7", "cleaned")
        points["after"] = cluster.revision()
        cluster.put("bed/7", "free")
        assert site.first.stop() == 0  # a backup ends at the last flush
    cluster.start()
    site.back_up(cluster)
    site.first.kill()
    new, _ = restore(site, points[point])
    assert (values(new), values(new, OTHER)) == (["correct"], ["second", "first"])


def test_a_restore_that_has_only_the_decision_carries_it_out(site):
    cluster = site.cluster
    second = site.add_target("second")
    start(site)
    point = cluster.revision()
    run(cluster, f"put {KEY} correct")
    site.back_up(cluster)
    with unreachable(second):
        decide_unwitnessed(cluster, "second")
        back_up_changes(cluster, slice(0, 1))
        site.first.kill()
    new, _ = restore(site, point)
    wait_purged(new)
    assert values(new) == []


def test_a_request_fails_after_a_restore_to_before_the_correction(site):
    start(site)
    point = site.cluster.revision()
    run(site.cluster, f"put {KEY} correct")
    request_purge(site.cluster)
    back_up_changes(site.cluster)
    site.first.kill()
    new, _ = restore(site, point)
    new.pki.client("root")
    [action] = cli_json(new, "pending", "list")
    assert "has undone the correction" in confirm(new, action["id"], check=False).stderr
    run(new, f"put {KEY} correct")
    confirm(new, request_purge(new))
    assert values(new) == ["correct"]


def test_a_cancellation_does_not_copy_a_value_out_of_a_decided_purge(site):
    cluster, node = site.cluster, site.first
    second = site.add_target("second")
    start(site)
    run(cluster, "erase person/1/ --reason request --yes", check=False)
    run(cluster, "erase approve person/1/ --reason checked --yes", client="root")
    assert node.stop() == 0
    stale = RecoverySource(node)
    stale.data_dir = shutil.copytree(node.data_dir, site.path / "stale")
    backdate(stale.data_dir)
    cluster.start()
    run(cluster, "pending cancel person/1/ --reason mistake", f"put {KEY} correct")
    with unreachable(second):
        decide_unwitnessed(cluster, "second")
        back_up_changes(cluster, slice(0, 1))
        node.kill()
    move(node, "recovered")
    assert (
        accept_losses(recover(cluster, node, [stale], "--takeover-key", site.key), LATER_BACKUPS, CONFLICT).returncode
        == 0
    )
    cluster.start()
    wait_purged(cluster)
    assert values(cluster) == []


def test_a_recovery_from_a_stale_disk_repeats_a_purge_unless_there_is_a_hold(site):
    cluster, node = site.cluster, site.first
    audited.configure([node])
    start(site)
    run(cluster, f"del {KEY}")
    assert node.stop() == 0
    stale = RecoverySource(node)
    stale.data_dir = shutil.copytree(node.data_dir, site.path / "stale")
    backdate(stale.data_dir)
    cluster.start()
    for key in KEY, OTHER:
        confirm(cluster, request_purge(cluster, key))
    run(cluster, "hold place person/2/ --case claim --reason case")
    back_up_changes(cluster)
    node.kill()

    move(node, "recovered")
    done = accept_losses(recover(cluster, node, [stale], "--takeover-key", site.key, "-o", "json"), LATER_BACKUPS)
    assert done.returncode == 0 and "1 purges are not repeated" in done.stdout + done.stderr, done.stdout + done.stderr
    cluster.start()
    assert (values(cluster), values(cluster, OTHER)) == ([], ["second", "first"])
    assert "not_purged=held" in json.dumps(audited.search(cluster, "--key", OTHER))
    audited.verify(cluster)
