# SPDX-License-Identifier: Apache-2.0
"""Tests that an empty directory in place of a target, such as an unmounted disk, is a failing target (decision 0210)."""

import contextlib
import shutil

import pytest

from harness.backup.access import back_up_changes, run, users
from harness.backup.remainders import MAY_LACK_HOLDS, wait_remainder
from harness.backup.site import Site
from harness.backup.takeover import accept_losses, wait_announced
from harness.backup.witnesses import unwitnessed, wait_witnessed
from harness.cluster import wait_for
from harness.erasure.cluster import PATTERN, put, status, wait_complete
from harness.erasure.investigator import Investigator

EMPTY = "has nothing of this store"


@pytest.fixture
def site(tmp_path):
    made = Site(tmp_path)
    made.first.subjects = [PATTERN]
    yield made
    made.close()


@contextlib.contextmanager
def unmounted(target):
    """Leaves an empty directory at the target's path. It must still be empty at the end."""
    disk = target.rename(target.with_name("disk"))
    target.mkdir()
    yield
    assert list(target.iterdir()) == []
    disk.rename(target)


def backup_status(cluster):
    return cluster.strongroom("backup", "status", check=False).stdout


def wait_failing(cluster):
    wait_for(lambda: "mount it" in backup_status(cluster), "the failure of the target")


def test_an_unmounted_target_gets_nothing_and_confirms_nothing(site):
    cluster, node = site.cluster, site.first
    site.run()
    run(cluster, "user add leaver --no-password")
    put(node, b"person/1/notes", b"gout")
    site.back_up(cluster)
    assert node.stop() == 0  # so that no upload is in flight
    with unmounted(site.target):
        cluster.start()
        assert "not yet at the target far" in unwitnessed(cluster, "user delete leaver").stderr
        run(cluster, "backup create --no-wait")
        wait_failing(cluster)
        run(cluster, "erase person/1/ --reason request --yes --wait 0")
        wait_for(lambda: any(EMPTY in holder.error for holder in status(node).holders), "the error of the erasure")
        assert status(node).state.completed == 0
    wait_witnessed(cluster)
    wait_complete(node, 1)
    assert not Investigator(site.key).read_target(site.target).decrypts(b"person/1/")


def test_a_replaced_target_is_used_under_a_new_name(site):
    site.run()
    run(site.cluster, "user add leaver --no-password", "user add stayer --no-password")
    assert site.first.stop() == 0
    shutil.rmtree(site.target)
    site.target.mkdir()
    site.cluster.start()
    unwitnessed(site.cluster, "user delete leaver")
    site.cluster.apply_policy({"backup.targets": [{"name": "replaced", "url": site.url}]})
    run(site.cluster, "backup remove-target far")
    wait_witnessed(site.cluster)
    wait_announced(site.target, site.first.stored_cluster_id())
    site.first.kill()
    assert users(site.restored()) == ["stayer"]


def test_a_dropped_target_that_returns_is_new_only_after_its_removal(site):
    cluster, far = site.cluster, {"name": "far", "url": site.url}
    site.run()
    (site.path / "other").mkdir()
    other = {"name": "other", "url": f"file://{site.path}/other"}
    cluster.apply_policy({"backup.targets": [other]})
    assert site.first.stop() == 0  # so that no upload is in flight
    shutil.rmtree(site.target)
    site.target.mkdir()
    cluster.start()
    cluster.apply_policy({"backup.targets": [other, far]})
    run(cluster, "backup create --no-wait")
    wait_for(lambda: list(site.target.iterdir()) or "mount it" in backup_status(cluster), "an attempt at the target")
    assert list(site.target.iterdir()) == []

    cluster.apply_policy({"backup.targets": [other]})
    run(cluster, "backup remove-target far")
    cluster.apply_policy({"backup.targets": [other, far]})
    wait_for(lambda: list(site.target.glob("*/full/*.srm")), "a full backup on the new disk")


def test_a_target_that_has_lost_only_its_announcements_gets_them_again(site):
    site.run()
    assert site.first.stop() == 0
    shutil.rmtree(site.target / "generations")
    site.cluster.start()
    wait_announced(site.target, site.first.stored_cluster_id())


def test_a_restored_cluster_does_not_survey_an_unmounted_target_as_clean(site):
    second = site.add_target("second")
    site.first.grace_period_ms, site.first.administrators = None, ["root", "app"]
    site.run()
    put(site.first, b"person/1/notes", b"gout")
    back_up_changes(site.cluster)
    stale = site.copy_target("stale")
    run(site.cluster, "hold place person/1/ --case claim --reason lawsuit")
    old = site.first.stored_cluster_id()
    site.first.kill()
    shutil.rmtree(site.target)
    stale.rename(site.target)  # only the second target has the hold
    new = site.spare()
    new.pki.client("root")
    with unmounted(second):
        done = accept_losses(site.restore_on(new), EMPTY)
        assert done.returncode == 0, done.stdout + done.stderr
        new.start()
        back_up_changes(new, slice(1))
        wait_failing(new)
        wait_for(
            lambda: any("failed to survey" in line and EMPTY in line for line in new.nodes[0].log().splitlines()),
            "the survey",
        )
        run(new, "erase person/1/ --reason request --yes --wait 0")
        confirmed = new.strongroom(
            *"pending confirm person/1/ --reason checked --yes --wait 0".split(), client="root", check=False
        )
        assert MAY_LACK_HOLDS in confirmed.stderr, confirmed.stdout + confirmed.stderr
    assert wait_remainder(new, old, "second")["remainder"] == "unread"


def test_the_commands_do_not_blame_a_backup_for_keys_that_may_be_elsewhere(site):
    site.run()
    put(site.first, b"person/1/notes", b"gout")
    site.back_up(site.cluster)
    assert site.first.stop() == 0
    keys = site.path / "keys"
    second = "--from", f"file://{keys}"
    shutil.copytree(site.target / "subjects", keys / "subjects")

    def run_backup(command, *words):
        options = "--from", site.url, *words, "--recovery-key", site.key
        return site.cluster.strongroom("backup", command, *options, check=False)

    def run_test(*words):
        return run_backup("test", *words, "--work", site.path, "--no-upload")

    def assert_no_result(done):
        assert done.returncode == 1 and "no result" in done.stderr, done.stderr
        assert "CANNOT BE RESTORED" not in done.stderr

    # Objects that remain at the target after the keys have moved must not cause a failed result.
    old_keys = list(site.target.glob("subjects/*/*"))
    for change in (lambda path: path.write_bytes(b"corrupt"), lambda path: path.unlink()):
        for path in old_keys:
            change(path)
        assert run_test(*second).returncode == 0
        assert_no_result(run_test())
        with unmounted(keys):
            assert_no_result(run_test(*second))
        verified = run_backup("verify")
        assert verified.returncode == 1 and "second --from" in verified.stderr

    # The keys cannot explain a corrupt archive.
    for archive in site.target.glob("*/full/*.sra"):
        archive.write_bytes(b"corrupt")
    assert "CANNOT BE RESTORED" in run_test("--from", f"file://{site.path}/absent").stderr
