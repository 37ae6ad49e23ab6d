# SPDX-License-Identifier: Apache-2.0
"""Tests that a restore from corrupt backups or subject keys does its best, and changes nothing until the operator has
accepted each loss (docs/reference/takeovers.md)."""

import os
import shutil
import subprocess

import pytest

from harness.backup.access import back_up_changes, erase, hidden, hide, readable, run
from harness.backup.site import Site, unreachable
from harness.backup.takeover import (
    KEYLESS,
    LATER_BACKUPS,
    LOST_KEYS,
    MISSING_BACKUPS,
    SKIPPED_BACKUPS,
    STALE_KEYS,
    UNREACHABLE_TARGET,
    accept_losses,
    digest_of,
    losses,
    wait_heartbeat,
)
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S
from harness.command import cli_json
from harness.erasure.cluster import PATTERN


@pytest.fixture
def site(tmp_path):
    """One node with subjects, the default grace period, and the administrators app and root."""
    made = Site(tmp_path)
    made.first.subjects, made.first.grace_period_ms, made.first.administrators = [PATTERN], None, ["root", "app"]
    made.cluster.pki.client("root")
    yield made
    made.close()


def write_and_fail(site):
    """Writes a subject, and then bed/7 in a backup of its own. Returns the revision before that."""
    site.run()
    site.cluster.put("person/1/notes", "a")
    site.back_up(site.cluster)
    before = site.cluster.revision()
    site.cluster.put("bed/7", "taken")
    site.back_up(site.cluster)
    site.first.kill()
    return before


def truncate_newest(target, suffix):
    newest = sorted(target.glob(f"*/incremental/*.{suffix}"))[-1]
    newest.write_bytes(newest.read_bytes()[:-1])


def assert_unchanged(site, spare):
    assert len(list(site.target.glob("generations/*"))) == 1 and not spare.nodes[0].data_dir.exists()


def assert_restored(result):
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.parametrize("suffix", ["sra", "srm"], ids=["archive", "manifest"])
def test_a_corrupt_backup_is_skipped_only_with_consent(site, suffix):
    before = write_and_fail(site)
    truncate_newest(site.target, suffix)
    new = site.spare()
    rejected = site.restore_on(new)
    assert any(f"the writes after revision {before} are lost" in loss for loss in losses(rejected)), rejected.stdout
    assert "not those that --accept names" in site.restore_on(new, "--accept", "0" * 12).stderr
    assert_unchanged(site, new)
    assert site.restore_on(new, "--dry-run").returncode == (suffix == "srm")  # it reads no archive
    assert_restored(accept_losses(rejected, SKIPPED_BACKUPS, "that cannot be read"))
    new.start()
    assert (new.get("bed/7"), new.get("person/1/notes")) == ("free", "a")


@pytest.mark.parametrize("change", ["put bed/7 taken", "user add joiner --no-password"])
def test_a_deleted_last_manifest_is_a_loss(site, change):
    """It leaves no gap, so only its archive and the heartbeat show it. A change of access adds no revision."""
    site.run()
    back_up_changes(site.cluster)
    earlier = set(site.target.glob("*/*/*.srm"))
    run(site.cluster, change)
    site.back_up(site.cluster)
    wait_heartbeat(site.target, site.first.stored_cluster_id())
    site.first.kill()
    for path in set(site.target.glob("*/*/*.srm")) - earlier:
        path.unlink()
    new = site.spare()
    rejected = site.restore_on(new)
    assert "has lost its manifest" in rejected.stdout
    assert_unchanged(site, new)
    assert_restored(accept_losses(rejected, MISSING_BACKUPS))
    new.start()
    assert new.get("bed/7") == "free"


def test_one_digest_covers_early_and_late_losses(site):
    second = site.add_target("second")
    write_and_fail(site)
    shutil.rmtree(second)
    shutil.rmtree(site.target / "subjects")
    truncate_newest(site.target, "sra")
    new = site.spare()
    rejected = site.restore_on(new)
    expected = UNREACHABLE_TARGET, SKIPPED_BACKUPS, LOST_KEYS, KEYLESS
    digest = digest_of(rejected, *expected)
    assert all(any(text in loss for loss in losses(rejected)) for text in expected)
    assert_unchanged(site, new)
    assert_restored(site.restore_on(new, "--accept", digest))
    new.start()
    assert (new.get("bed/7"), new.get("person/1/notes")) == ("free", "")


def test_a_corrupt_archive_of_a_small_store_is_in_the_first_list(site):
    second = site.add_target("second")
    write_and_fail(site)
    shutil.rmtree(second)
    truncate_newest(site.target, "sra")
    assert_restored(accept_losses(site.restore_on(site.spare()), UNREACHABLE_TARGET, SKIPPED_BACKUPS))


def test_lost_keys_are_listed_before_the_download(site):
    write_and_fail(site)
    shutil.rmtree(site.target / "subjects")
    new = site.spare()
    (site.path / "file").touch()
    failed = site.restore_on(new, "--work", site.path / "file/work")
    assert failed.returncode == 1 and "Not a directory" in failed.stderr
    assert [LOST_KEYS in loss for loss in losses(failed)] == [True]


def test_a_rehearsal_needs_consent_too(site):
    write_and_fail(site)
    shutil.rmtree(site.target / "subjects")
    truncate_newest(site.target, "sra")
    new = site.spare()
    rejected = site.restore_on(new, "--rehearsal")
    assert len(set(losses(rejected))) == 3 and "this rehearsal has the losses" in rejected.stderr
    assert_unchanged(site, new)
    assert_restored(accept_losses(rejected, SKIPPED_BACKUPS, LOST_KEYS, KEYLESS))


def test_the_writes_of_corrupt_manifests_at_another_target_are_a_loss(site):
    site.add_target("second")
    site.run()
    back_up_changes(site.cluster)
    second = site.path / "second"
    with unreachable(site.target):
        earlier = set(second.glob("*/*/*.srm"))
        back_up_changes(site.cluster, slice(1, None))
        site.first.kill()
    for manifest in set(second.glob("*/*/*.srm")) - earlier:
        manifest.write_bytes(manifest.read_bytes()[:-1])
    listed = losses(site.restore_on(site.spare()))
    assert any(LATER_BACKUPS in loss for loss in listed), listed


def test_another_target_replaces_what_is_lost(site):
    site.add_target("second")
    write_and_fail(site)
    shutil.rmtree(site.target / "subjects")
    truncate_newest(site.target, "sra")
    new = site.spare()
    assert_restored(site.restore_on(new))
    new.start()
    assert (new.get("bed/7"), new.get("person/1/notes")) == ("taken", "a")


@pytest.mark.parametrize("pattern", ["*/incremental/*.sra", "subjects/*/*.srk*"], ids=["archive", "keys"])
def test_an_object_that_cannot_be_read_is_no_loss(site, pattern):
    write_and_fail(site)
    for path in sorted(site.target.glob(pattern))[-2 if "subjects" in pattern else -1 :]:  # keys have a mirror
        path.chmod(0)
    new = site.spare()
    # Root could read the file anyway.
    limit = ["setpriv", "--bounding-set", "-dac_override,-dac_read_search"] if os.getuid() == 0 else []
    failed = subprocess.run(
        [
            *limit,
            STRONGROOM,
            "backup",
            "restore",
            "--from",
            site.url,
            "--recovery-key",
            site.key,
            "--config",
            new.nodes[0].config_path,
        ],
        capture_output=True,
        text=True,
        timeout=WAIT_TIMEOUT_S,
        check=False,
    )
    assert failed.returncode == 1 and "Permission denied" in failed.stderr and not losses(failed), failed.stdout
    assert_unchanged(site, new)


@pytest.mark.parametrize("point", ["before the erasure", "newest"])
def test_stale_keys_do_not_revive_an_erased_subject(site, point):
    site.run()
    run(site.cluster, "put person/1/notes a", "put person/2/notes b", "put person/3/notes c")
    site.back_up(site.cluster)
    early = site.cluster.revision()
    assert site.first.stop() == 0
    stale = shutil.copytree(site.target / "subjects", site.path / "stale")
    site.cluster.start()
    erase(site.cluster, 1)
    hide(site.cluster, 2)
    back_up_changes(site.cluster)
    site.first.kill()
    shutil.rmtree(site.target / "subjects")
    shutil.copytree(stale, site.target / "subjects")

    new = site.spare()
    rejected = site.restore_on(new, *([] if point == "newest" else ["--at", str(early)]))
    assert_unchanged(site, new)
    assert_restored(accept_losses(rejected, STALE_KEYS))
    new.start()
    assert hidden(new) == [2]
    assert readable(new) == readable(new, revision=early) == [3]


def test_every_from_and_every_recovery_key_is_tried(site):
    write_and_fail(site)
    (site.path / "keys").mkdir()
    (site.target / "subjects").rename(site.path / "keys/subjects")
    (site.path / "empty").mkdir()
    new = site.spare()
    digest_of(site.restore_on(new, "--from", f"file://{site.path}/empty"), LOST_KEYS, KEYLESS)
    unrelated, _ = site.new_key("unrelated")
    assert_restored(
        new.strongroom(
            "backup",
            "restore",
            "--config",
            new.nodes[0].config_path,
            "--from",
            site.url,
            "--from",
            f"file://{site.path}/empty",
            "--from",
            f"file://{site.path}/keys",
            "--recovery-key",
            unrelated,
            "--recovery-key",
            site.key,
            check=False,
        )
    )
    new.start()
    assert new.get("person/1/notes") == "a"


def test_lost_keys_revive_no_value_that_is_older_than_its_pattern(site):
    site.first.subjects = None
    site.run()
    run(site.cluster, *(f"put person/{number}/notes unencrypted" for number in (1, 2, 3)))
    site.back_up(site.cluster)
    site.cluster.apply_policy({"erasure.subjects": [PATTERN]})
    for action in cli_json(site.cluster, "pending", "list"):
        run(site.cluster, f"pending confirm {action['id']} --reason checked", client="root")
    hide(site.cluster, 1)
    erase(site.cluster, 2)
    back_up_changes(site.cluster)
    site.first.kill()
    shutil.rmtree(site.target / "subjects")
    new = site.restored(LOST_KEYS)
    assert (hidden(new), readable(new)) == ([1], [3])
