# SPDX-License-Identifier: Apache-2.0
"""Tests that the disk and master key of a removed member cannot decrypt later backups, and that a restore skips
backups forged with its signing key."""

import json
import subprocess

import pytest

from harness.backup.local import BackupCluster
from harness.backup.restore import BackedUpCluster
from harness.cluster import BUILD, wait_for

HEADER = 116  # SR_ARCHIVE_HEADER_BYTES; followed by the recipient type (1 byte) and the key ID


@pytest.fixture
def backup_cluster(tmp_path):
    backup_cluster = BackupCluster(tmp_path, restore_test={"min_interval": "1s"})
    try:
        backup_cluster.cluster.start()
        yield backup_cluster
    finally:
        backup_cluster.cluster.close()


def encrypted_for(backup_cluster):
    """Returns the key ID of each full backup, oldest first."""
    paths = sorted(backup_cluster.target.glob("*/full/*.sra"), key=lambda path: path.name)
    return [path.read_bytes()[HEADER + 1 : HEADER + 9] for path in paths]


def test_a_removed_member_cannot_open_later_backups(backup_cluster):
    cluster = backup_cluster.cluster
    cluster.wait_ready()
    cluster.put("before", "1")
    wait_for(lambda: (found := backup_cluster.list()) and found[0]["test_passed"], "a snapshot")
    cluster.wait_caught_up()
    gone = cluster.followers()[0]
    cluster.strongroom("member", "remove", gone.name, "--force")
    assert gone.wait_exit() == 3
    left = [node for node in cluster.nodes if node is not gone]
    wait_for(lambda: any("rotated the backup secret" in node.log() for node in left), "other keys")
    cluster.put("after", "2", nodes=left)
    cluster.strongroom("backup", "create", nodes=left)
    listed = wait_for(
        lambda: len(found := backup_cluster.list()) >= 2 and found[-1]["test_passed"] and found,
        "another snapshot, and its restore test",
    )
    keys = encrypted_for(backup_cluster)
    assert len(keys) >= 2 and keys[0] != keys[-1], listed


@pytest.fixture
def backed_up(tmp_path):
    there = BackedUpCluster(tmp_path)
    there.cluster.start()
    yield there
    there.cluster.close()


def signer(backed_up):
    return json.loads(backed_up.cluster.strongroom("backup", "status", "--json").stdout)


def sign_again(node, manifest, sequence, revision):
    """Forges a manifest with the disk and master key of a removed member."""
    return subprocess.run(
        [BUILD / "tests" / "attack" / "sign_again", node.config_path, manifest, str(sequence), str(revision)],
        check=True,
        capture_output=True,
        text=True,
    )


def test_a_removed_member_cannot_sign_later_backups(backed_up, tmp_path):
    cluster = backed_up.cluster
    cluster.put("before", "1")
    before = backed_up.wait_backed_up()
    old = signer(backed_up)["fingerprint"]
    cluster.wait_caught_up()
    gone = cluster.followers()[0]
    mark = gone.data_dir / "format"
    as_member = mark.read_bytes()
    cluster.strongroom("member", "remove", gone.name, "--force")
    assert gone.wait_exit() == 3
    mark.write_bytes(as_member)
    cluster.nodes = [node for node in cluster.nodes if node is not gone]
    present = wait_for(lambda: (now := signer(backed_up)["fingerprint"]) != old and now, "a new key")
    assert signer(backed_up)["retired_fingerprints"] == [old]
    cluster.put("after", "2")
    after = backed_up.wait_backed_up()

    def manifests():
        return sorted(backed_up.target.glob("*/full/*.srm"))

    wait_for(lambda: len(manifests()) >= 2, "a snapshot by the new key")
    sign_again(gone, manifests()[0], 99, after + 1000)

    for options in ((), ("--signed-by", present)):
        looked = backed_up.restore("--dry-run", *options)
        assert looked.returncode == 0, looked.stderr
        assert f"signed by    {present}" in looked.stdout
        assert f"up to        revision {after}\n" in looked.stdout
        assert "which a removed member has" in looked.stdout
    looked = backed_up.restore("--dry-run", "--signed-by", old)
    assert "THE REQUESTED SIGNER IS RETIRED" in looked.stdout and present in looked.stdout
    for revision in (before, after):
        made = backed_up.restore("--rehearsal", "--at", str(revision), "--to", tmp_path / f"at-{revision}")
        assert made.returncode == 0, made.stderr
        assert f"revision {revision}, written at" in made.stdout
