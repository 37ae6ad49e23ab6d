# SPDX-License-Identifier: Apache-2.0
"""Tests the backups that a restored cluster has inherited, which are the store's long-term archive."""

import hashlib
import os
import struct
import time
import zlib

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from harness import messages
from harness.backup.remainders import UNREAD, discard, superseded, wait_inherited
from harness.backup.site import Site
from harness.backup.takeover import read_manifest
from harness.cluster import wait_for
from harness.command import cli_json
from harness.erasure.cluster import PATTERN

LOST = "inherited backup is missing from the target"
FINDING = ("target_repaired", "far")


@pytest.fixture
def site(tmp_path):
    made = Site(tmp_path, claim_timeout="1s")
    yield made
    made.close()


def inherit(site):
    """Returns a restored cluster that has surveyed the backups of its parent, and the parent's ID. The parent has two full
    backups, and incremental ones before and after the second. The deletion of its subject keys shows that the survey has listed its
    backups in the catalog."""
    site.first.subjects = [PATTERN]
    site.run()
    site.cluster.put("person/1/a", "record")
    for bed in range(8, 11):
        site.cluster.put(f"bed/{bed}", "free")
        site.back_up(site.cluster)
    site.cluster.strongroom("backup", "create")
    site.cluster.put("bed/11", "free")
    site.back_up(site.cluster)
    site.first.kill()
    new, old = site.restored(), site.first.stored_cluster_id()
    wait_inherited(new, old)
    return new, old


@pytest.mark.parametrize(
    ("kind", "pattern", "chosen"),
    [
        ("full", "*", slice(None)),
        ("full", "*.srm", slice(None)),
        ("incremental", "*.sr?", slice(None)),
        ("incremental", "*.sra", slice(1, 2)),
    ],
    ids=["full", "manifests", "incremental", "one archive"],
)
def test_inherited_backups_that_are_deleted_while_the_cluster_is_down_are_reported(site, kind, pattern, chosen):
    """Decision 0499."""
    new, old = inherit(site)
    assert FINDING not in new.findings()
    new.nodes[0].kill()
    for path in sorted((site.target / old / kind).rglob(pattern))[chosen]:
        path.unlink()
    new.start()
    wait_for(lambda: FINDING in new.findings(), "the finding")
    wait_for(lambda: LOST in new.nodes[0].log(), "the log message")
    assert f"last found missing or corrupt: {old}/{kind}/" in new.strongroom("backup", "status", check=False).stdout


def test_the_expiry_of_inherited_backups_is_no_loss(site):
    site.first.backup["retention"] = {"last": 4, "daily": 0, "monthly": 0, "yearly": 0, "incremental_days": 0}
    new, old = inherit(site)
    assert any((site.target / old / "full").iterdir())

    def has_expired():
        new.put("bed/7", str(time.time()))
        new.strongroom("backup", "create")
        return superseded(new, old).get("backups", 0) == 0

    wait_for(has_expired, "the inherited backups to expire")
    assert FINDING not in new.findings() and LOST not in new.nodes[0].log()


def test_the_time_of_an_object_does_not_expire_an_inherited_backup(site):
    """Decision 0505. The incremental backups of the last ten days need the first full one, unless a later one is that old."""
    site.first.backup["retention"] = {"last": 4, "daily": 0, "monthly": 0, "yearly": 0, "incremental_days": 10}
    site.run()
    for bed in range(3):
        site.cluster.put(f"bed/{bed}", "free")
        site.cluster.strongroom("backup", "create")
    site.first.kill()
    full = site.target / site.first.stored_cluster_id() / "full"
    first, second, *_ = sorted(full.glob("*.sra"))
    for path in full.iterdir():
        os.utime(path, (time.time() - 20 * 86400,) * 2)
    new = site.restored()

    def has_expired():
        new.strongroom("backup", "create")
        return not second.exists()

    wait_for(has_expired, "the second backup to expire")
    assert first.exists()


def forge(site, genuine, sequence, links):
    """Adds a full backup like the one with the manifest `genuine`, as any writer of the target can. Returns a link to it."""
    manifest = read_manifest(genuine)
    path = genuine.with_name(f"{sequence:010d}-{manifest.until_revision}.sra")
    manifest.sequence, manifest.object = sequence, str(path.relative_to(site.target))
    if links:
        manifest.kept.extend(links[:-1])
        manifest.previous.CopyFrom(links[-1])
    key, payload = Ed25519PrivateKey.generate(), manifest.SerializeToString()
    signed = messages.SignedDocument(
        payload=payload,
        signature=key.sign(b"strongroom manifest 1\0" + payload),
        public_key=key.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw),
    ).SerializeToString()
    header = b"SRSIGNED" + struct.pack(">I", len(signed))
    file = header + struct.pack(">I", zlib.crc32(header)) + signed
    path.write_bytes(b"forged")
    path.with_suffix(".srm").write_bytes(file)
    return messages.ManifestLink(sequence=sequence, sha256=hashlib.sha256(file).digest())


def test_a_discarded_forgery_displaces_no_inherited_backup(site):
    """Decision 0505. After three backups of the new cluster, only the first of the two inherited ones has expired."""
    site.first.backup["retention"] = {"last": 4, "daily": 0, "monthly": 0, "yearly": 0, "incremental_days": 0}
    new, old = inherit(site)
    first, second = sorted((site.target / old / "full").glob("*.srm"))
    links = []
    for sequence in range(100, 105):
        links.append(forge(site, first, sequence, links))
    new.strongroom("backup", "create")  # which makes a survey due
    discard(new, old, UNREAD)
    new.strongroom("backup", "create")
    wait_for(lambda: not first.exists(), "the first backup to expire")
    assert second.exists()


def test_the_expiry_under_another_name_of_the_target_is_no_loss(site):
    new, old = inherit(site)

    def create_backup(target):
        new.put("bed/7", str(time.time()))
        new.strongroom("backup", "create", check=False)
        return superseded(new, old, target)

    retention = {"last": 1, "daily": 0, "monthly": 0, "yearly": 0, "incremental_days": 0}
    new.apply_policy({"backup.targets": [{"name": "near", "url": site.url}], "backup.retention": retention})
    wait_for(lambda: create_backup("near").get("backups") == 0, "the inherited backups to expire")
    new.apply_policy({"backup.targets": [{"name": "far", "url": site.url}]})
    wait_for(lambda: create_backup("far").get("backups", 0) == 0, "a survey under the first name")
    assert FINDING not in new.findings() and LOST not in new.nodes[0].log()


def test_inherited_backups_need_the_fingerprint_of_their_own_cluster(site):
    site.run()
    recorded = cli_json(site.cluster, "backup", "status")[0]["fingerprint"]
    site.first.kill()
    new = site.restored()
    verify = "backup", "verify", "--from", site.url, "--cluster", site.first.stored_cluster_id(), "--signed-by"

    rejected = new.strongroom(*verify, cli_json(new, "backup", "status")[0]["fingerprint"], check=False)
    assert rejected.returncode == 1 and "foreign" in rejected.stdout + rejected.stderr
    assert "last fingerprint that you recorded" in rejected.stderr and "backup create" not in rejected.stderr
    new.strongroom(*verify, recorded)
