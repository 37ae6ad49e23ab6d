# SPDX-License-Identifier: Apache-2.0
"""Tests where a restored or recovered cluster starts: in the directory of an empty node (decision 0381), and above all
revisions that its sources show (decision 0382)."""

import struct
import subprocess

import pytest

from harness.backup.recover import RecoverySource, backdate, recover
from harness.backup.site import Site, unreachable
from harness.backup.takeover import MISSING_BACKUPS, SERVED_SINCE, accept_losses, wait_announced
from harness.cluster import STRONGROOMD, WAIT_TIMEOUT_S, wait_for
from harness.command import findings
from harness.process import preload

YEAR_S = 365 * 86400
both_commands = pytest.mark.parametrize("command", ["restore", "recover"])


@pytest.fixture
def site(tmp_path):
    """A cluster with backups that is down."""
    made = Site(tmp_path)
    # A restore with a fast clock makes a data key from the future, whose rotation would restart the node.
    made.first.encryption = {"data_key.max_age": "0"}
    made.run()
    made.first.kill()
    backdate(made.first.data_dir)
    yield made
    made.close()


def take_over(site, command, spare, *options):
    """Starts from the first cluster, even if there is a later one."""
    if command == "restore":
        return site.restore_on(spare, "--cluster", site.first.stored_cluster_id(), *options)
    return recover(spare, spare.nodes[0], [RecoverySource(site.first)], "--takeover-key", site.key, *options)


def files(directory):
    return {path.name: path.read_bytes() for path in directory.iterdir()}


@both_commands
def test_the_directory_of_an_empty_node_is_accepted_once_it_has_stopped(site, command):
    spare = site.spare()
    node = spare.nodes[0]
    with subprocess.Popen([STRONGROOMD, "--config", node.config_path], stderr=subprocess.DEVNULL) as empty:
        try:
            wait_for((node.data_dir / "bootstrap").exists, "the node to wait for a permission to bootstrap")
            rejected = take_over(site, command, spare)
            assert rejected.returncode == 1 and "is in use by a running node" in rejected.stderr, rejected.stderr
        finally:
            empty.kill()
    spare.strongroom("node", "permit-bootstrap", "--config", node.config_path)

    # Any other file may be data, or a seal.
    for name in "joined", "sealed", "notes":
        (node.data_dir / name).write_text("kept")
        before = files(node.data_dir)
        assert f"is not empty: it contains {name}" in take_over(site, command, spare).stderr
        assert files(node.data_dir) == before
        (node.data_dir / name).unlink()
    assert len(list(site.target.glob("generations/*"))) == 1

    done = take_over(site, command, spare)
    assert done.returncode == 0, done.stderr
    assert not list(node.data_dir.glob("bootstrap*"))
    spare.start()
    assert spare.get("bed/7") == "free"
    assert "is not empty" in take_over(site, command, spare).stderr


@pytest.mark.parametrize(("suffix", "noun"), [(".restoring", "restore"), (".recovering", "recovery")])
def test_a_supervisor_cannot_restart_the_empty_node_meanwhile(one_node, suffix, noun):
    node = one_node.nodes[0]
    node.data_dir.mkdir(exist_ok=True)
    (node.data_dir / "lock").touch()
    node.data_dir.with_suffix(suffix).mkdir()
    started = subprocess.run(
        [STRONGROOMD, "--config", node.config_path], capture_output=True, text=True, timeout=WAIT_TIMEOUT_S, check=False
    )
    assert started.returncode == 1 and f"its {noun} is not complete" in started.stderr


def restore_with_a_fast_clock(site):
    """Returns a spare machine with a cluster that is not started, and whose revisions are a year ahead."""
    shift = site.path / "clock-shift"
    shift.write_bytes(struct.pack("q", YEAR_S * 10**9))
    spare = site.spare()
    options = "--from", site.url, "--recovery-key", site.key, "--config", spare.nodes[0].config_path
    spare.strongroom(
        "backup", "restore", *options, env={**preload("clock_shift"), "STRONGROOM_CLOCK_SHIFT": str(shift)}
    )
    return spare


def write_and_fail(site, spare):
    """Starts the spare machine, and kills it after a backup. Returns its last revision."""
    spare.start()
    spare.put("bed/7", "taken")
    site.back_up(spare)
    revision = spare.revision()
    wait_announced(site.target, spare.nodes[0].stored_cluster_id())
    spare.nodes[0].kill()
    return revision


def first_revision(site, command, spare, loss=SERVED_SINCE):
    done = take_over(site, command, spare, "--json")
    if done.returncode != 0:
        done = accept_losses(done, loss)
    assert done.returncode == 0, done.stdout + done.stderr
    return findings(done)["created"]["revision"]


@both_commands
def test_it_starts_above_the_backups_of_a_cluster_whose_clock_was_ahead(site, command):
    highest = write_and_fail(site, restore_with_a_fast_clock(site))
    # The announcement of the second one has a correct time, so only its backups show its revisions.
    for _ in range(2):
        spare = site.spare()
        assert first_revision(site, command, spare) > highest
        highest = write_and_fail(site, spare)


@both_commands
def test_it_starts_above_a_cluster_that_has_left_only_its_announcement(site, command):
    ahead = restore_with_a_fast_clock(site)
    with unreachable(site.target):
        ahead.start()
        highest = ahead.revision()
        ahead.nodes[0].kill()
    assert first_revision(site, command, site.spare()) > highest


@pytest.mark.parametrize(("bit", "counts"), [(52, True), (62, False)])
def test_a_heartbeat_counts_unless_it_would_use_up_the_revisions(site, bit, counts):
    last = max(site.target.glob("heartbeats/*"))
    backed_up_revision = b"\x28" + b"\x80" * (bit // 7) + bytes([1 << bit % 7])  # the field, with 2**bit
    last.write_bytes(last.read_bytes() + backed_up_revision)
    revision = first_revision(site, "restore", site.spare(), MISSING_BACKUPS)
    assert (revision > 2**52) == counts and revision < 2**53
