# SPDX-License-Identifier: Apache-2.0
"""Tests that a restore to an earlier point keeps the later audit entries, which are the evidence of the incident."""

import contextlib

import pytest

from harness.audit.cluster import configure, search, status, verify
from harness.audit.moved import BUDGET, move_all
from harness.backup.restore import BackedUpCluster
from harness.backup.takeover import accept_losses
from harness.cluster import wait_for

KEY = "person/1/plan"


@pytest.fixture
def site(tmp_path):
    """One node with a good record, which is backed up at the revision site.good."""
    made = BackedUpCluster(tmp_path, 1)
    made.nodes[0].backup["claim_timeout"] = "1s"
    configure(made.nodes, budget_bytes=BUDGET)
    with contextlib.closing(made.cluster) as cluster:
        cluster.start()
        cluster.put(KEY, "good")
        made.good = made.wait_backed_up()
        yield made


def intrude(site):
    site.cluster.strongroom("get", KEY, "--on-behalf-of", "intruder")
    site.cluster.strongroom("put", KEY, "spoiled", "--on-behalf-of", "intruder")
    site.wait_backed_up()


def intrusion(cluster):
    return search(cluster, "--key", KEY, "--on-behalf-of", "intruder")


@pytest.mark.parametrize("since", ["incremental backups", "a full backup", "a rotation and a move"])
def test_the_log_continues_up_to_the_last_backup(site, since):
    cluster, section = site.cluster, site.nodes[0].backup
    intrude(site)
    if since == "a rotation and a move":
        cluster.strongroom("key", "rotate", "backup")
        move_all(cluster)
    if since != "incremental backups":
        wait_for(lambda: cluster.strongroom("backup", "create", check=False).returncode == 0, "a full backup")
    intrude(site)
    entries, head = intrusion(cluster), status(cluster)["log"]["head"]
    cluster.put("later", "x")
    site.wait_backed_up()
    site.end()

    restored = site.restore("--at", site.good)
    assert restored.returncode == 0, restored.stderr
    site.start(section)
    assert cluster.strongroom("get", KEY).stdout.strip() == "good"
    assert len(entries) == 4 and intrusion(cluster) == entries
    verify(cluster, "--anchor", head, "--from", site.url, "--recovery-key", site.key)
    assert search(cluster, "--operation", "restore")[0]["entry"] > entries[-1]["entry"]


def test_a_corrupt_later_backup_is_a_loss_and_does_not_prevent_the_restore(site):
    cluster = site.cluster
    intrude(site)
    entries, intact = intrusion(cluster), set(site.target.rglob("*.sra"))
    intrude(site)
    site.end()
    for path in set(site.target.rglob("*.sra")) - intact:
        path.write_bytes(bytes(path.stat().st_size))

    rejected = site.restore("--at", site.good)
    assert rejected.returncode != 0 and not any(site.nodes[0].data_dir.glob("*.mdb"))
    restored = accept_losses(rejected, "audit entries")
    assert restored.returncode == 0, restored.stderr
    site.start()
    assert intrusion(cluster) == entries


def test_an_unreadable_full_backup_does_not_hide_the_entries_before_it(site):
    cluster = site.cluster
    intrude(site)
    entries = intrusion(cluster)
    for _ in range(2):
        wait_for(lambda: cluster.strongroom("backup", "create", check=False).returncode == 0, "a full backup")
    site.end()
    for path in sorted(site.target.glob("*/full/*.sra"))[-2:]:
        path.write_bytes(bytes(path.stat().st_size))

    restored = site.restore("--at", site.good)
    if restored.returncode != 0:  # unless incremental backups have all entries of the full ones
        restored = accept_losses(restored, "")
    assert restored.returncode == 0, restored.stderr
    site.start()
    assert len(entries) == 2 and intrusion(cluster) == entries
