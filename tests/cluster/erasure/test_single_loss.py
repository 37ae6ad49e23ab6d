# SPDX-License-Identifier: Apache-2.0
"""No single lost or corrupt object of a target loses a person, or brings an erased one back (decision 0374)."""

import contextlib
import os
import shutil

import pytest

from harness.admin import metric
from harness.backup.site import Site
from harness.backup.takeover import accept_losses, losses
from harness.cluster import wait_for
from harness.erasure.cluster import PATTERN, erase, put, records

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


@pytest.mark.parametrize("fault", FAULTS)
def test_each_object_in_turn(site, fault):
    assert erase(site.cluster, "person/erased/")["complete"]
    site.cluster.strongroom("backup", "create")
    for key in b"late/1", b"late/2":
        put(site.first, key, b"x")
        site.back_up(site.cluster)
    site.first.kill()
    spare, has_lost_writes = site.spare(), False
    [node] = spare.nodes
    objects = [path for path in sorted(site.target.rglob("*")) if path.is_file() and path.stat().st_size > 0]
    assert len(key_objects(site)) == 4 and len(objects) > 16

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
        assert b"late/2" in found or losses(first) or "has lost its manifest" in first.stdout, path
        assert "subjects" not in path.parts or not losses(first), path
        has_lost_writes |= b"late/2" not in found
        node.kill()
        shutil.rmtree(node.data_dir)
        path.write_bytes(original)
    assert has_lost_writes, "not even the newest incremental backup was needed"


@pytest.mark.parametrize("fault", ["removed", "corrupt"])
@pytest.mark.parametrize("suffix", [".srk", ".srs.mirror"])
def test_a_repair_of_the_keys_is_reported(site, fault, suffix):
    def lost_at():
        return metric(site.first, 'backup_keys_lost_timestamp_seconds{target="far"}')

    site.cluster.strongroom("backup", "create")
    assert lost_at() == 0
    assert site.first.stop() == 0  # a loss is found even if no node has seen it happen
    FAULTS[fault](max(site.target.glob(f"subjects/*/*{suffix}")))
    site.cluster.start()
    site.cluster.strongroom("backup", "create")
    wait_for(lost_at, "the loss to be recorded")
    assert "last found missing or corrupt" in site.cluster.strongroom("backup", "status", check=False).stdout
    assert "subject keys" in site.cluster.strongroom("status", check=False).stdout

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
    assert metric(site.first, 'backup_keys_lost_timestamp_seconds{target="far"}') == 0
