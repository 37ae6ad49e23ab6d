# SPDX-License-Identifier: Apache-2.0
"""Tests that no subject is erased after a takeover has found the last backups missing, until those are discarded
(decision 0398)."""

import re
import shutil

import pytest

from harness import failover
from harness.admin import metric
from harness.backup.access import back_up_changes, hidden, hide, holds, run
from harness.backup.recover import backdate, recover
from harness.backup.site import Site, unreachable
from harness.backup.takeover import MISSING_BACKUPS, SERVED_SINCE, accept_losses, losses, wait_heartbeat
from harness.cluster import wait_for
from harness.command import cli_json
from harness.erasure.cluster import PATTERN

HOLD = "hold place person/1/ --case claim --reason lawsuit"


@pytest.fixture
def running(tmp_path, request):
    """A voter and a standby, optionally with a second target."""
    made = Site(tmp_path, standbys=1, claim_timeout="1s")
    nodes = list(made.nodes)
    made.second = made.add_target("second") if getattr(request, "param", False) else None
    for node in nodes:
        node.subjects, node.grace_period_ms, node.administrators = [PATTERN], None, ["root", "app"]
    made.cluster.pki.client("root")
    try:
        made.run()
        run(made.cluster, "put person/1/notes a", "put person/2/notes b")
        back_up_changes(made.cluster)
        made.old, made.standby = made.first.stored_cluster_id(), nodes[-1]
        made.earlier = set(made.target.glob("*/*/*.srm"))
        yield made
    finally:
        made.cluster.nodes = nodes
        made.close()


def stop_standby(site):
    index = failover.step(site.first, "Status").applied_index
    wait_for(lambda: failover.step(site.standby, "Status").applied_index >= index, "the standby to catch up")
    assert site.standby.stop() == 0
    site.cluster.nodes = [site.first]


def place_hold(site):
    run(site.cluster, f"{HOLD} --timeout 3", check=False)  # the stopped standby cannot witness it
    back_up_changes(site.cluster, slice(0, 1))


def lose_last_backups(site):
    wait_heartbeat(site.target, site.old)
    site.first.kill()
    site.deleted = {path: path.read_bytes() for path in set(site.target.glob("*/*/*.srm")) - site.earlier}
    for path in site.deleted:
        path.unlink()


@pytest.fixture
def site(running):
    """A lost voter, whose last backups are gone. They had a legal hold, which its stopped standby lacks too."""
    stop_standby(running)
    place_hold(running)
    lose_last_backups(running)
    return running


def spare(site):
    new = site.spare()
    new.pki.client("root")
    return new


def promote(site, loss=MISSING_BACKUPS):
    site.cluster.nodes = [site.standby]
    site.standby.start()
    failover.wait_leaderless([site.standby])
    failover.promote(site.cluster, "--i-know-they-are-gone", "--force", loss=loss)
    return site.cluster


def promote_during_an_outage(site):
    with unreachable(site.target):
        return promote(site, "cannot be read")


def restore(site):
    return site.restored(MISSING_BACKUPS, spare=spare(site))


def restore_twice(site):
    """Only the manifests of the first new cluster show the second one what is missing."""
    first = restore(site)
    first.nodes[0].kill()
    return site.restored(spare=spare(site))


def confirm_erasure(cluster, number):
    confirm = f"pending confirm person/{number}/ --reason checked --yes --wait 0"
    return cluster.strongroom(*confirm.split(), client="root", check=False)


def leftovers(cluster):
    return {item["type"]: item for item in cli_json(cluster, "takeover", "status")}


def surveyed(cluster):
    wait_for(lambda: "unchecked_target" not in leftovers(cluster), "the survey")
    return leftovers(cluster)


@pytest.mark.parametrize("take_over", [promote, promote_during_an_outage, restore, restore_twice])
def test_erasures_wait_for_a_discard(site, take_over):
    new = take_over(site)
    assert holds(new) == []
    assert "missing_backups" in surveyed(new)
    for number in 1, 2:
        hide(new, number, "--wait 0")
    assert "may have legal holds that this cluster lacks" in confirm_erasure(new, 1).stderr
    assert hidden(new) == [1, 2]
    assert metric(new.nodes[0], 'backup_remainder_unread{target="far"}') == 1
    assert f"cluster {site.old} are MISSING" in new.strongroom("backup", "status", check=False).stdout
    assert "are missing" in new.strongroom("takeover", "finish", "--reason", "done", check=False).stderr

    run(new, HOLD)
    discard = leftovers(new)["missing_backups"]["command"].split()[1:]
    listed = new.strongroom(*discard, check=False)
    assert any("erasures continue without any legal holds" in loss for loss in losses(listed))
    new.strongroom(*discard, "--accept", re.search(r"--accept (\w+)", listed.stderr)[1])
    assert "the missing last backups" in new.strongroom("pending", "list").stdout
    assert confirm_erasure(new, 2).returncode != 0 and 2 in hidden(new)
    new.strongroom(*leftovers(new)["missing_backups"]["command"].split()[1:], client="root")
    assert "missing_backups" not in leftovers(new)
    confirm_erasure(new, 2)
    assert 2 not in hidden(new) and holds(new) == ["person/1/"]

    back_up_changes(new)
    new.nodes[0].kill()
    assert "missing_backups" not in leftovers(site.restored())


def test_a_target_that_returns_with_all_backups_needs_no_discard_of_missing_ones(site):
    for path, content in site.deleted.items():
        path.write_bytes(content)
    found = surveyed(promote_during_an_outage(site))
    assert "unread_remainder" in found and "missing_backups" not in found


def test_backups_whose_changes_the_standby_has_are_not_missed(running):
    back_up_changes(running.cluster)
    stop_standby(running)
    lose_last_backups(running)
    assert "missing_backups" not in surveyed(promote_during_an_outage(running))


@pytest.mark.parametrize("running", [True], indirect=True)
def test_a_lagging_target_does_not_replace_the_check_of_another(running):
    stop_standby(running)
    with unreachable(running.second):
        place_hold(running)
        lose_last_backups(running)
    assert "missing_backups" in surveyed(promote_during_an_outage(running))


def test_the_check_survives_a_second_takeover_in_the_same_outage(site):
    new = site.spare()
    with unreachable(site.target):
        promote(site, "cannot be read")
        assert site.standby.stop() == 0
        backdate(site.standby.data_dir)
        rejected = recover(new, new.nodes[0], [site.standby], "--takeover-key", site.key)
        assert accept_losses(rejected, "cannot be read").returncode == 0
    new.start()
    assert "missing_backups" in surveyed(new)


def test_the_loss_of_all_backups_blocks_erasures_too(site):
    shutil.rmtree(site.target / site.old)
    assert "missing_backups" in surveyed(promote(site, "has none of the backups"))


@pytest.mark.parametrize("has_heartbeats", [True, False])
def test_a_later_cluster_that_lacks_them_too_does_not_hide_the_loss(site, has_heartbeats):
    restore(site).nodes[0].kill()
    for path in () if has_heartbeats else site.target.glob(f"heartbeats/*-{site.old}-*"):
        path.unlink()
    new = site.spare()
    rejected = site.restore_on(new, "--cluster", site.old)
    assert any(MISSING_BACKUPS in loss for loss in losses(rejected)) == has_heartbeats
    assert accept_losses(rejected, MISSING_BACKUPS, SERVED_SINCE).returncode == 0
    new.start()
    assert "missing_backups" in leftovers(new)
