# SPDX-License-Identifier: Apache-2.0
"""A large store makes consolidated backups instead of most full ones (decision 0376). Here, one of 300 KiB counts as large, and
backups are scheduled every second."""

import contextlib
import itertools
import json
import os

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import failover
from harness.admin import admin
from harness.backup.site import Site
from harness.backup.takeover import accept_losses, losses
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.erasure.cluster import PATTERN, erase, put, records

ANY_LOSS = ""
numbers = itertools.count()


def status(cluster):
    return json.loads(cluster.strongroom("backup", "status", "--json", check=False).stdout)["targets"][0]


def manifests(site, kind):
    return sorted(site.target.glob(f"*/{kind}/*.srm"))


def consolidate(site, times=3):
    """Writes a record before each of that many consolidated backups. After three, the earlier incremental ones are replaced."""
    for _ in range(times):
        put(site.first, b"late/%d" % next(numbers), b"x")
        site.back_up(site.cluster)
        count = status(site.cluster)["consolidated"]["completed"]
        wait_for(
            lambda count=count: status(site.cluster)["consolidated"]["completed"] > count + 1, "a consolidated backup"
        )


@contextlib.contextmanager
def large_site(path, standbys=0):
    with contextlib.closing(Site(path, standbys=standbys, claim_timeout="1s")) as made:
        for node in made.nodes:
            node.subjects = [PATTERN]
            node.audit = {"enabled": True}
        made.first.backup.update(
            {"full_interval": "1s", "incremental_interval": "200ms", "consolidation": {"min_bytes": 300 << 10}}
        )
        made.run()
        for number in range(4):
            put(made.first, b"person/%d/scan" % number, os.urandom(1 << 19))
        made.cluster.strongroom("backup", "create")
        wait_for(lambda: status(made.cluster)["consolidated"]["completed"], "the first consolidated backup")
        made.cluster.strongroom("backup", "create")
        yield made


@pytest.fixture
def site(tmp_path):
    with large_site(tmp_path) as made:
        consolidate(made, 1)
        yield made


def compact(site, revision):
    with site.first.channel() as channel:
        rpc_pb2_grpc.KVStub(channel).Compact(rpc_pb2.CompactionRequest(revision=revision), timeout=WAIT_TIMEOUT_S)


def flip(path):
    content = path.read_bytes()
    path.write_bytes(content[:-20] + bytes([content[-20] ^ 1]) + content[-19:])


def consolidated_from(site, revision):
    """Returns the manifests of the consolidated backups that have the revision, the oldest first."""
    return [path for path in manifests(site, "consolidated") if int(path.stem.split("-")[1]) >= revision]


@contextlib.contextmanager
def rehearsed(site, *options):
    """Restores on a spare machine, and yields that with the losses that the command has listed."""
    spare = site.spare()
    first = done = site.restore_on(spare, "--rehearsal", *options)
    if first.returncode != 0:
        done = accept_losses(first, ANY_LOSS)
    assert done.returncode == 0, done.stdout + done.stderr
    spare.start()
    yield spare, losses(first)
    spare.nodes[0].kill()


def test_any_moment_is_restored_after_its_incremental_backup_is_gone(site):
    full_backups = status(site.cluster)["full"]["completed"]
    site.cluster.strongroom("user", "add", "joiner", "--no-password")
    put(site.first, b"person/1/allergy", b"none")
    revision, earlier = site.cluster.revision(), records(site.first)
    put(site.first, b"person/1/allergy", b"penicillin")
    site.back_up(site.cluster)
    replaced = manifests(site, "incremental")[-1]
    assert erase(site.cluster, "person/2/")["complete"]
    compact(site, site.cluster.revision())
    consolidate(site)
    wait_for(lambda: not replaced.exists(), "the incremental backup to be deleted")

    # The restore test is repeated, and so covers the consolidated backups.
    tested_ms = status(site.cluster)["last_test_success_ms"]
    wait_for(lambda: status(site.cluster)["last_test_success_ms"] > tested_ms, "another restore test")
    assert status(site.cluster)["full"]["completed"] == full_backups
    assert "  consolidated: last " in site.cluster.strongroom("backup", "status").stdout
    assert 'last_success_timestamp_seconds{target="far",type="consolidated"} ' in admin(site.first, "/metrics")[1]
    assert not [kind for kind, _ in site.cluster.findings([site.first]) if kind.startswith(("backup", "restore"))]

    newest = records(site.first)
    site.first.kill()
    site.cluster.strongroom("backup", "verify", "--from", site.url, "--recovery-key", site.key)
    with rehearsed(site) as (spare, listed):
        assert records(spare.nodes[0]) == newest and not listed
        assert "joiner" in spare.strongroom("user", "list").stdout
        spare.strongroom("audit", "verify")
    with rehearsed(site, "--at", str(revision)) as (spare, _):
        del earlier[b"person/2/scan"]
        assert records(spare.nodes[0]) == earlier


@pytest.mark.parametrize("suffix", [".sra", ".srm"])
def test_one_corrupt_consolidated_backup_loses_nothing(site, suffix):
    site.cluster.strongroom("user", "add", "joiner", "--no-password")
    put(site.first, b"person/1/allergy", b"penicillin")
    revision = site.cluster.revision()
    site.back_up(site.cluster)
    replaced = manifests(site, "incremental")[-1]
    consolidate(site)
    wait_for(lambda: not replaced.exists(), "the incremental backup to be deleted")
    newest = records(site.first)
    site.first.kill()

    later = consolidated_from(site, revision)
    for path in later[0].with_suffix(suffix), later[1].with_suffix(suffix):
        original = path.read_bytes()
        flip(path)
        with rehearsed(site) as (spare, _):
            assert records(spare.nodes[0]) == newest
            assert "joiner" in spare.strongroom("user", "list").stdout
        path.write_bytes(original)


def test_a_restored_cluster_inherits_them(site):
    consolidate(site)
    site.first.kill()
    restored = site.restored()
    [old] = wait_for(lambda: status(restored)["superseded"], "the survey of the target")
    assert old["remainder"] == "none"


def test_a_promotion_loses_no_hold_with_one_corrupt_archive(tmp_path):
    with large_site(tmp_path, standbys=1) as site:
        cluster, [standby] = site.cluster, site.cluster.secondary
        failover.replicate(cluster)
        # A killed standby restarts from its last flush. This early, that can precede the key that signs the backups.
        assert standby.stop() == 0
        cluster.strongroom(
            "hold", "place", "person/1/", "--case", "claim", "--reason", "claim", "--timeout", "1", check=False
        )
        revision = cluster.revision()
        consolidate(site)
        site.first.kill()
        flip(consolidated_from(site, revision + 1)[0].with_suffix(".sra"))
        standby.start()
        cluster.nodes = [standby]
        failover.wait_leaderless([standby])
        failover.promote(cluster)  # it loses only the later writes
        assert "claim" in cluster.strongroom("hold", "list").stdout
