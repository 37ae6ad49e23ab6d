# SPDX-License-Identifier: Apache-2.0
"""Tests that a restore lists everything that it would lose or stop, and needs consent to exactly that
(docs/reference/takeovers.md)."""

import itertools
import os
import pty
import re
import shutil
import subprocess
import threading

import pytest

from harness.backup.restore import listing
from harness.backup.site import Site, unreachable
from harness.backup.takeover import LATER_BACKUPS, SERVED_SINCE, accept_losses, losses
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.failover import EXIT_SUPERSEDED

# A restore takes a cluster for lost if no heartbeat arrives within the timeout, and a loaded machine can delay one by seconds.
restores_while_running = pytest.mark.parametrize("site", [{"claim_timeout": "15s"}], indirect=True)


@pytest.fixture
def site(tmp_path, request):
    made = Site(tmp_path, **getattr(request, "param", {}))
    yield made
    made.close()


def list_second_key(site):
    """Makes another key a takeover key, next to the recovery key, and returns the file with its private half."""
    private, public = site.new_key("second")
    site.first.takeover_keys = [site.public_key, public]
    return private


@restores_while_running
def test_one_key_cannot_replace_a_running_cluster(site):
    second_key = list_second_key(site)
    site.run()
    spare, announced = site.spare(), listing(site.target / "generations")
    for options in [], ["--takeover-key", shutil.copy(site.key, site.path / "copy.key")]:
        rejected = site.restore_on(spare, *options)
        assert rejected.returncode == 1 and "is running" in rejected.stderr and "--accept" not in rejected.stderr
    assert not spare.nodes[0].data_dir.exists()

    rehearsal = site.spare()
    assert site.restore_on(rehearsal, "--rehearsal").returncode == 0
    rehearsal.start()
    assert listing(site.target / "generations") == announced
    site.cluster.still_serves()

    site.back_up(site.cluster)
    assert accept_losses(site.restore_on(spare, "--takeover-key", second_key), "is running").returncode == 0
    assert site.first.wait_exit() == EXIT_SUPERSEDED


def test_forged_heartbeats_do_not_block_two_keys_of_the_policy(site):
    second_key, second = list_second_key(site), site.add_target("second")
    site.run()
    site.first.kill()
    last, stopping = max(second.glob("heartbeats/*")), threading.Event()
    # The message Heartbeat, with a time in the year 2248, a timeout of 5 s, and a takeover key that no operator has.
    forged = b"\x18\x80\x80\x80\x80\x80\x80\x02" + b"\x20\x88\x27" + b"\x3a\x20" + b"k" * 32

    def forge():
        for count in itertools.count(int(last.name[-16:], 16) + 1):
            (second / "next").write_bytes(forged)
            (second / "next").rename(last.with_name(f"{last.name[:-16]}{count:016x}"))
            if stopping.wait(0.5):
                return

    forger = threading.Thread(target=forge)
    forger.start()
    try:
        spare = site.spare()
        rejected = site.restore_on(spare)
        assert rejected.returncode == 1 and f"revoke all other write access to file://{second}" in rejected.stderr
        assert (
            accept_losses(
                site.restore_on(spare, "--takeover-key", second_key), "is running", "no takeover key"
            ).returncode
            == 0
        )
    finally:
        stopping.set()
        forger.join()


@restores_while_running
def test_consent_does_not_cover_a_cluster_that_starts_meanwhile(site):
    second_key = list_second_key(site)
    site.run()
    slow, fast = site.spare(), site.spare()
    terminal, stdin = pty.openpty()
    command = site.restore_on(slow, "--takeover-key", second_key).args
    with subprocess.Popen(command, stdin=stdin, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as waiting:
        try:
            printed = b""
            while b"Type yes" not in printed:
                printed += os.read(waiting.stderr.fileno(), 4096) or pytest.fail(printed.decode())
            assert accept_losses(site.restore_on(fast, "--takeover-key", second_key), "is running").returncode == 0
            fast.start()
            os.write(terminal, b"yes\n")
            assert b"has meanwhile announced" in waiting.communicate(timeout=WAIT_TIMEOUT_S)[1]
        finally:
            waiting.kill()
            os.close(terminal)
            os.close(stdin)
    assert len([name for name in listing(site.target / "generations") if not name.endswith(".mirror")]) == 2
    fast.still_serves()


@restores_while_running
def test_a_running_cluster_does_not_hide_that_the_source_is_a_stale_copy(site):
    second_key = list_second_key(site)
    site.run()
    heartbeats = shutil.ignore_patterns("heartbeats", ".*")  # which change during the copying
    site.url = f"file://{shutil.copytree(site.target, site.path / 'stale', ignore=heartbeats)}"
    site.cluster.put("bed/7", "taken")
    site.back_up(site.cluster)
    rejected = site.restore_on(site.spare(), "--takeover-key", second_key)
    assert any(LATER_BACKUPS in loss for loss in losses(rejected))
    site.cluster.put("bed/8", "taken")  # which must not change the digest
    site.back_up(site.cluster)
    assert accept_losses(rejected, "is running", LATER_BACKUPS).returncode == 0


@restores_while_running
def test_a_target_that_only_the_configuration_names_is_read(site):
    site.run()
    (site.path / "new").mkdir()
    site.first.backup["targets"] = [{"name": "new", "url": f"file://{site.path / 'new'}"}]
    site.first.write_config()
    with unreachable(site.target):  # so the old target never learns of the move
        site.cluster.apply_policy()
        wait_for(lambda: listing(site.path / "new" / "heartbeats"), "a heartbeat")
    spare = site.spare()
    spare.nodes[0].backup = site.first.backup
    spare.nodes[0].write_config()
    assert "is running" in site.restore_on(spare).stderr


def test_a_cluster_that_kept_running_after_an_unsigned_restore_is_a_loss(site):
    safe_key, safe_public = site.new_key("safe")
    site.first.takeover_keys = [safe_public]
    site.run()
    site.first.kill()
    site.restored("no takeover key").nodes[0].kill()
    heartbeats = listing(site.target / "heartbeats").keys()
    site.cluster.start()
    wait_for(lambda: listing(site.target / "heartbeats").keys() - heartbeats, "a heartbeat")
    site.first.kill()
    [loss] = losses(site.restore_on(site.spare(), "--takeover-key", safe_key))
    assert f"cluster {site.first.stored_cluster_id()} (generation 1) {SERVED_SINCE}" in loss


def test_a_later_cluster_counts_without_a_backup_and_with_its_own_keys(site):
    site.run()
    site.first.kill()
    second = site.restored()
    later = second.nodes[0].stored_cluster_id()
    second.apply_policy({"cluster.takeover_keys": [site.new_key("safe")[1]]})
    for _ in range(2):  # one may have been in flight
        heartbeats = listing(site.target / "heartbeats").keys()
        wait_for(lambda: listing(site.target / "heartbeats").keys() - heartbeats, "a heartbeat")
    second.nodes[0].kill()
    shutil.rmtree(site.target / later)
    missing, served, unsigned = losses(site.restore_on(site.spare()))
    assert f"has lost the last backups of cluster {later}" in missing
    assert f"{later} (generation 100) {SERVED_SINCE}" in served and f"no takeover key of cluster {later}" in unsigned


def test_an_empty_mount_point_is_a_loss(site):
    second = site.add_target("second")
    site.run()
    site.first.kill()
    shutil.rmtree(second)
    second.mkdir()
    assert accept_losses(site.restore_on(site.spare()), "has nothing of this store").returncode == 0


def test_consent_covers_only_the_losses_that_were_listed(site):
    second = site.add_target("second")
    site.run()
    with unreachable(site.target):
        site.cluster.put("bed/7", "taken")
        site.back_up(site.cluster, slice(1, None))
        site.first.kill()
    spare = site.spare()
    with unreachable(second):
        rejected = site.restore_on(spare)
    assert [f"file://{second} cannot be read" in loss for loss in losses(rejected)] == [True]

    again = site.restore_on(spare, "--accept", re.search(r"--accept (\w+)", rejected.stderr)[1])
    assert again.returncode == 1 and "not those that --accept names" in again.stderr
    assert [LATER_BACKUPS in loss for loss in losses(again)] == [True]
    assert not spare.nodes[0].data_dir.exists() and len(listing(site.target / "generations")) == 1


def test_a_target_that_was_unreachable_gets_the_announcement_later(site):
    second = site.add_target("second")
    site.run()
    site.first.kill()
    spare = site.spare()
    with unreachable(second):
        assert accept_losses(site.restore_on(spare), "cannot be read").returncode == 0
    spare.start()
    wait_for(lambda: len(listing(second / "generations")) == 3, "the announcement and its mirror")
    spare.nodes[0].kill()
    with unreachable(site.target):
        site.first.start()
        assert site.first.wait_exit() == EXIT_SUPERSEDED


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_root_leaves_nothing_at_a_target_that_the_node_cannot_read(site):
    site.run()
    site.first.kill()
    spare, user = site.spare(), 65534
    [node] = spare.nodes
    node.data_dir.mkdir(mode=0o700)
    for path in site.target, *site.target.rglob("*"), node.data_dir:
        os.chown(path, user, user)
    done = site.restore_on(spare)
    assert done.returncode == 0, done.stderr
    assert len(listing(site.target / "generations")) == 2
    assert [path for path in site.target.rglob("*") if path.stat().st_uid != user] == []
