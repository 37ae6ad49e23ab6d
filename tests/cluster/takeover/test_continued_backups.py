# SPDX-License-Identifier: Apache-2.0
"""Tests that a new cluster continues the backups of its predecessor until it has a full one (decisions 0388 and 0389)."""

import contextlib
import json
import os
import shutil

import grpc
import pytest

from harness import failover
from harness.audit import cluster as audited
from harness.backup.access import back_up_changes, erase, holds, readable, run, users
from harness.backup.restore import time_between_writes
from harness.backup.site import Site
from harness.backup.takeover import (
    JUST_STOPPED,
    SERVED_SINCE,
    SKIPPED_BACKUPS,
    UNREADABLE_BACKUPS,
    accept_losses,
    wait_announced,
)
from harness.backup.witnesses import unwitnessed
from harness.cluster import wait_for
from harness.erasure.cluster import PATTERN, put

# At this rate, a full backup takes longer than any test.
SCANS, SCAN_BYTES, BYTES_PER_SECOND = 16, 1 << 20, 1 << 14
CANNOT_CONTINUE = "cannot continue the backups of the predecessor"


@pytest.fixture
def site(tmp_path, request):
    """A voter, and optionally a standby. The history of the scans makes each full backup large."""
    made = Site(tmp_path, standbys=getattr(request, "param", 0))
    nodes = list(made.nodes)
    for node in nodes:
        node.subjects, node.grace_period_ms, node.administrators = [PATTERN], None, ["root", "app"]
    made.cluster.pki.client("root")
    audited.configure(nodes)
    try:
        made.run()
        for number in range(SCANS):
            put(made.first, b"scan/%d" % number, os.urandom(SCAN_BYTES))
        run(made.cluster, "del scan/ --prefix", "put person/1/notes a", "user add leaver --no-password")
        run(made.cluster, "backup create", "put person/2/notes b")
        made.back_up(made.cluster)
        made.old, made.standby = made.first.stored_cluster_id(), nodes[-1]
        yield made
    finally:
        made.cluster.nodes = nodes
        made.close()


def throttle(site, node):
    [target] = site.first.backup["targets"]
    node.backup = {**site.first.backup, "targets": [{**target, "bytes_per_second": BYTES_PER_SECOND}]}
    node.write_config()


def stop_standby(site):
    index = failover.step(site.first, "Status").applied_index
    wait_for(lambda: failover.step(site.standby, "Status").applied_index >= index, "the standby to catch up")
    assert site.standby.stop() == 0
    throttle(site, site.standby)
    site.cluster.nodes = [site.first]


def promote(site):
    site.cluster.nodes = [site.standby]
    site.standby.start()
    failover.wait_leaderless([site.standby])
    failover.promote(site.cluster, "--i-know-they-are-gone")


def lose(site, cluster):
    """Kills the cluster once it has backed up its writes, without a full backup. Returns its ID."""
    [node] = cluster.nodes
    cluster_id = f"{node.status().header.cluster_id:016x}"
    site.back_up(cluster)
    wait_announced(site.target, cluster_id)
    node.kill()
    assert not any(site.target.glob(f"{cluster_id}/full/*.srm"))
    return cluster_id


def restore(site, *options, losses=()):
    """Returns a restored and running cluster whose backups are slow, and the output of the command."""
    spare = site.spare()
    throttle(site, spare.nodes[0])
    done = site.restore_on(spare, *options)
    done = accept_losses(done, *losses) if losses else done
    assert done.returncode == 0, done.stdout + done.stderr
    spare.start()
    return spare, done.stdout


@contextlib.contextmanager
def corrupt(*paths):
    originals = {path: path.read_bytes() for path in paths}
    for path, content in originals.items():
        path.write_bytes(content[:200] + bytes([content[200] ^ 1]) + content[201:])
    yield
    for path, content in originals.items():
        path.write_bytes(content)


def plan(site, *options, check=True):
    return site.cluster.strongroom("backup", "restore", "--dry-run", "--from", site.url, *options, check=check)


def backups(cluster):
    return json.loads(cluster.strongroom("backup", "status", "--json").stdout)


@pytest.mark.parametrize("site", [1], indirect=True)
def test_a_promoted_cluster_is_restored_without_the_writes_that_it_has_lost(site):
    cluster = site.cluster
    old_signer, shared = backups(cluster)["fingerprint"], cluster.revision()
    stop_standby(site)
    unwitnessed(cluster, "user delete leaver")
    run(cluster, "put person/3/notes lost")
    site.back_up(cluster)
    lost = cluster.revision()

    site.first.kill()
    promote(site)
    run(cluster, "put person/4/notes d", "hold place person/4/ --case claim --reason claim")
    erase(cluster, 1)
    point = time_between_writes()
    run(cluster, "put person/5/notes e")
    entries = audited.search(cluster)
    run(cluster, "put mark x")
    new = lose(site, cluster)

    # What the predecessor alone could restore before, it still can.
    for options in ("--at", str(lost)), ("--signed-by", old_signer), ("--cluster", site.old):
        assert f"up to        revision {lost}\n" in plan(site, *options).stdout
    assert readable(restore(site, "--rehearsal", "--at", point)[0]) == [2, 4]

    restored, output = restore(site)
    assert f"source       cluster {new}" in output and "matches the manifest" in output
    assert (readable(restored), holds(restored), users(restored)) == ([2, 4, 5], ["person/4/"], [])
    assert readable(restored, revision=shared) == [2]
    with pytest.raises(grpc.RpcError, match="compacted"):
        readable(restored, revision=lost)
    assert audited.search(restored)[: len(entries)] == entries
    audited.verify(restored)


def test_each_of_several_takeovers_continues_the_same_backups(site):
    """The second cluster has no write, so two gaps are adjacent."""
    run(site.cluster, "put person/3/notes c")
    site.first.kill()
    recovered = site.spare()
    throttle(site, recovered.nodes[0])
    disk = f"{site.first.data_dir}={site.first.master_key_path}"
    done = recovered.strongroom(
        "cluster",
        "recover",
        "--config",
        recovered.nodes[0].config_path,
        "--takeover-key",
        site.key,
        "--from-dir",
        disk,
        check=False,
    )
    done = accept_losses(done, JUST_STOPPED) if done.returncode != 0 else done
    assert done.returncode == 0, done.stdout + done.stderr
    recovered.start()
    run(recovered, "user delete leaver")
    lose(site, recovered)

    third, _ = restore(site)
    run(third, "put person/4/notes d")
    lose(site, third)

    fourth, output = restore(site, "--rehearsal")
    assert f"continues the backups of cluster {site.old}" in output and "matches the manifest" in output
    assert (readable(fourth), users(fourth)) == ([1, 2, 3, 4], [])
    audited.verify(fourth)


def test_the_first_full_backup_ends_the_dependence_on_the_predecessor(site):
    point = site.cluster.revision()
    run(site.cluster, "put person/3/notes mistake")
    site.back_up(site.cluster)
    site.first.kill()
    second, _ = restore(site, "--at", str(point))
    run(second, "put person/4/notes d")
    new = lose(site, second)
    assert readable(restore(site, "--rehearsal")[0]) == [1, 2, 4]
    with corrupt(max(site.target.glob(f"{site.old}/full/*.srm"))):  # an earlier full backup replaces it
        assert readable(restore(site, "--rehearsal", losses=[SKIPPED_BACKUPS])[0]) == [1, 2, 4]

    [node] = second.nodes
    node.backup = site.first.backup
    node.write_config()
    second.start()
    wait_for(lambda: backups(second)["targets"][0]["last_test_success_ms"], "a tested full backup")
    run(second, "put person/5/notes e")
    site.back_up(second)
    node.kill()
    for suffix in "srm", "sra":  # the predecessor's backups replace a corrupt first full one
        with corrupt(*site.target.glob(f"{new}/full/*.{suffix}")):
            assert readable(restore(site, "--rehearsal", losses=[""])[0]) == [1, 2, 4, 5]
    shutil.rmtree(site.target / site.old)
    second.strongroom("backup", "verify", "--from", site.url, "--cluster", new, "--recovery-key", site.key)
    assert readable(restore(site, "--rehearsal")[0]) == [1, 2, 4, 5]


def test_neither_a_bad_announcement_nor_added_names_hide_the_new_cluster(site):
    site.first.kill()
    second, _ = restore(site)
    run(second, "put person/3/notes c", "user delete leaver")
    wait_for(lambda: any(site.target.glob("generations/*.mirror")), "the mirror of the announcement")
    new = lose(site, second)
    [announcement] = site.target.glob(f"generations/*-{new}")
    with corrupt(announcement):
        assert f"cluster {new} has no full backup here yet" in plan(site).stdout
    announcement.unlink()
    last = max(site.target.glob(f"{new}/incremental/*.srm"))
    for name in "0000000001-1.srm", "0000099999" + last.name[10:]:  # the first name, and the last
        last.with_name(name).write_text("junk")
    third, _ = restore(site, "--rehearsal", losses=(SKIPPED_BACKUPS, UNREADABLE_BACKUPS))
    assert (readable(third), users(third)) == ([1, 2, 3], [])


def test_a_hold_survives_the_loss_of_the_backups_that_were_continued(site):
    back_up_changes(site.cluster)
    before = site.cluster.revision()
    site.first.kill()
    second, _ = restore(site)
    run(second, "put person/3/notes c", "hold place person/1/ --case claim --reason claim")
    for path in site.target.glob(f"{site.old}/incremental/*-{before}.sr?"):
        path.unlink()
    wait_for(lambda: CANNOT_CONTINUE in second.nodes[0].log(), "the cluster to notice the loss")
    late = second.strongroom("user", "add", "late", "--no-password", "--timeout", "3", check=False)
    assert late.returncode == 5, late.stderr
    wait_for(lambda: "backup_missing" in second.strongroom("status", "--json", check=False).stdout, "the finding")
    new = second.nodes[0].stored_cluster_id()
    second.nodes[0].kill()

    assert second.strongroom("backup", "verify", "--from", site.url, "--cluster", new, check=False).returncode != 0
    assert "the writes after revision" in site.restore_on(site.spare(), "--rehearsal").stdout
    assert f"continue the backups of cluster {site.old}: truncated" in plan(site, check=False).stderr
    third, _ = restore(site, losses=(SERVED_SINCE, SKIPPED_BACKUPS))
    assert (readable(third), holds(third)) == ([1, 2], ["person/1/"])


@pytest.mark.parametrize("site", [1], indirect=True)
def test_consolidated_backups_are_continued(site):
    cluster = site.cluster
    cluster.apply_policy({"backup.consolidation.min_bytes": SCAN_BYTES, "backup.full_interval": "2s"})

    def has_replaced_a_backup():
        """Whether a restore needs a consolidated backup, because an incremental one after the last full one is gone."""
        back_up_changes(cluster)
        present = set(site.target.glob(f"{site.old}/incremental/*.srm"))
        seen.update(present)
        full = backups(cluster)["targets"][0]["full"]["revision"]
        return any(int(path.stem.split("-")[1]) > full for path in seen - present)

    seen = set()
    wait_for(has_replaced_a_backup, "a consolidation")
    site.first.kill()  # first, or the standby could miss several consolidated backups
    assert site.standby.stop() == 0
    throttle(site, site.standby)
    promote(site)
    run(cluster, "put person/3/notes c")
    lose(site, cluster)
    restored, output = restore(site, "--rehearsal")
    assert "matches the manifest" in output and readable(restored) == [1, 2, 3]
    audited.verify(restored)
