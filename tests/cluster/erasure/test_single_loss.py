# SPDX-License-Identifier: Apache-2.0
"""No single lost or corrupt object of a target loses a person, or brings an erased one back (decision 0374)."""

import contextlib
import os
import shutil

import pytest

from harness.admin import metric
from harness.backup.access import back_up_changes
from harness.backup.site import Site
from harness.backup.takeover import accept_losses, losses, wait_heartbeat
from harness.cluster import wait_for
from harness.command import cli_json
from harness.erasure.cluster import PATTERN, erase, put, record_wipes, records

PEOPLE = {b"person/%d/notes" % number: b"%d" % number for number in range(5)}
ANY_LOSS = ""


def flip(path):
    content = bytearray(path.read_bytes())
    content[len(content) // 2] ^= 1
    path.write_bytes(content)


def overwrite(path):
    path.write_bytes(os.urandom(path.stat().st_size))


FAULTS = {"removed": os.remove, "corrupt": flip, "overwritten": overwrite}


@pytest.fixture
def site(tmp_path):
    with contextlib.closing(Site(tmp_path, claim_timeout="1s")) as made:
        made.first.subjects = [PATTERN]
        made.run()
        for key, value in {**PEOPLE, b"person/erased/notes": b"x"}.items():
            put(made.first, key, value)
        made.cluster.strongroom("backup", "create")
        yield made


def key_objects(site):
    return sorted(site.target.glob("subjects/*/*.sr*"))


def write_last_records(site, cluster):
    """Writes two records in a backup each, and then loses the cluster."""
    [node] = cluster.nodes
    for key in b"late/1", b"late/2":
        put(node, key, b"x")
        site.back_up(cluster)
    wait_heartbeat(site.target, node.stored_cluster_id())
    node.kill()


def restore_without_each_object(site, fault):
    spare, has_lost_writes = site.spare(), False
    [node] = spare.nodes
    objects = [path for path in sorted(site.target.rglob("*")) if path.is_file() and path.stat().st_size > 0]
    assert len(objects) > 16

    for path in objects:
        original = path.read_bytes()
        FAULTS[fault](path)
        first = done = site.restore_on(spare, "--rehearsal")
        if losses(first) and first.returncode != 0:
            done = accept_losses(first, ANY_LOSS)
        assert done.returncode == 0, f"{path}: {done.stdout}{done.stderr}"
        spare.start()
        found = records(node)
        assert {key: value for key, value in found.items() if key.startswith(b"person/")} == PEOPLE, path
        assert b"late/2" in found or losses(first), f"{path}: {first.stdout}{first.stderr}"
        assert "subjects" not in path.parts or not losses(first), path
        has_lost_writes |= b"late/2" not in found
        node.kill()
        shutil.rmtree(node.data_dir)
        path.write_bytes(original)
    return has_lost_writes


@pytest.mark.parametrize("fault", FAULTS)
def test_each_object_in_turn(site, fault):
    assert erase(site.cluster, "person/erased/")["complete"]
    site.cluster.strongroom("backup", "create")
    write_last_records(site, site.cluster)
    assert len(key_objects(site)) == 4
    assert restore_without_each_object(site, fault), "not even the newest incremental backup was needed"


@pytest.mark.parametrize("fault", FAULTS)
def test_each_object_in_turn_after_the_takeover_of_a_large_store(site, fault):
    """The old cluster's backups have the erased person, and lack one whom the new cluster has added."""
    added = max(PEOPLE)
    site.cluster.strongroom("del", added.decode())
    for number in range(4):
        put(site.first, b"scan/%d" % number, os.urandom(1 << 18))
    site.back_up(site.cluster)
    site.first.kill()
    new = site.restored()
    [node] = new.nodes
    put(node, added, PEOPLE[added])
    record_wipes(new)
    new.strongroom("backup", "create")
    erase(new, "person/erased/")
    wait_for(lambda: not cli_json(new, "takeover", "status"), "the deletion of the old subject keys")
    new.apply_policy({"backup.consolidation.min_bytes": 1 << 18, "backup.full_interval": "2s"})

    def has_consolidated_backups():
        back_up_changes(new)
        return len(list(site.target.glob("*/consolidated/*.srm"))) >= 2

    wait_for(has_consolidated_backups, "consolidated backups")
    new.apply_policy({"backup.full_interval": "1h"})
    write_last_records(site, new)
    restore_without_each_object(site, fault)


@pytest.mark.parametrize("fault", ["removed", "corrupt"])
@pytest.mark.parametrize("suffix", [".srk", ".srs.mirror"])
def test_a_repair_of_the_keys_is_reported(site, fault, suffix):
    def lost_at():
        return metric(site.first, 'backup_repaired_timestamp_seconds{target="far"}')

    site.cluster.strongroom("backup", "create")
    assert lost_at() == 0
    assert site.first.stop() == 0  # a loss is found even if no node has seen it happen
    FAULTS[fault](max(site.target.glob(f"subjects/*/*{suffix}")))
    site.cluster.start()
    site.cluster.strongroom("backup", "create")
    wait_for(lost_at, "the loss to be recorded")
    assert "last found missing or corrupt" in site.cluster.strongroom("backup", "status", check=False).stdout
    assert "in the last 24 hours: subjects/" in site.cluster.strongroom("status", check=False).stdout

    site.first.kill()
    for path in key_objects(site):  # only the repaired objects are left
        if path.name.endswith(".srk.mirror") or path.name.endswith(".srs"):
            path.unlink()
    spare = site.spare()
    assert site.restore_on(spare, "--rehearsal").returncode == 0
    spare.start()
    assert PEOPLE.items() <= records(spare.nodes[0]).items()


def test_erasures_and_backups_are_not_taken_for_a_loss(site):
    for number in range(4):
        put(site.first, b"person/new-%d/notes" % number, b"x")
        assert erase(site.cluster, f"person/{number}/")["complete"]
        site.cluster.strongroom("backup", "create")
    assert metric(site.first, 'backup_repaired_timestamp_seconds{target="far"}') == 0


@pytest.mark.parametrize("fault", ["removed", "corrupt"])
@pytest.mark.parametrize("suffix", ["", ".mirror"], ids=["primary", "mirror"])
def test_a_repair_of_an_announcement_is_reported(site, fault, suffix):
    site.first.kill()
    new = site.restored()
    [node] = new.nodes
    cluster_id = node.stored_cluster_id()
    new.strongroom("backup", "create")
    wait_heartbeat(site.target, cluster_id)  # the node has listed both copies by then
    [path] = site.target.glob(f"generations/*-{cluster_id}{suffix}")
    assert metric(node, 'backup_repaired_timestamp_seconds{target="far"}') == 0

    FAULTS[fault](path)
    corrupted = path.read_bytes() if fault == "corrupt" else None
    if fault == "corrupt":  # a node downloads the copies at its start, and then only once an hour
        assert node.stop() == 0
        new.start()
    wait_for(lambda: metric(node, 'backup_repaired_timestamp_seconds{target="far"}'), "the repair to be recorded")
    assert f"generations/{path.name}," in new.strongroom("backup", "status", check=False).stdout
    wait_for(lambda: path.exists() and path.read_bytes() != corrupted, "the replacement")

    node.kill()
    for other in set(site.target.glob(f"generations/*-{cluster_id}*")) - {path}:
        other.unlink()
    assert f"{cluster_id} (generation 100) is current" in site.restore_on(site.spare(), "--dry-run").stdout
