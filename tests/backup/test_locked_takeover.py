# SPDX-License-Identifier: Apache-2.0
"""Tests takeovers from a bucket with object lock, in which an attacker with the cluster's credentials has deleted objects."""

import contextlib
import datetime
import shutil

import pytest

from harness import failover
from harness.backup.access import back_up_changes, run, users
from harness.backup.ceph import ACCESS_KEY, REGION, SECRET_KEY
from harness.backup.fleet import Fleet
from harness.backup.proxy import Faults, error
from harness.backup.remainders import superseded
from harness.backup.site import Site
from harness.backup.takeover import UNREADABLE_BACKUPS, accept_losses, digest_of, losses
from harness.backup.witnesses import unwitnessed
from harness.cluster import wait_for
from harness.erasure.cluster import PATTERN

HIDDEN = "behind delete markers"


class Bucket:
    def __init__(self, target):
        self.client, self.name = target.ceph.client(), target.bucket

    def keys(self, part):
        return {key for key in self.client.keys(self.name) if part in key}

    def hide(self, keys):
        """Returns the version of each delete marker."""
        assert keys
        return {key: self.client.call("DELETE", f"/{self.name}/{key}").headers["x-amz-version-id"] for key in keys}

    def destroy(self, key, version):
        return self.client.call("DELETE", f"/{self.name}/{key}", {"versionId": version}).status == 204

    def is_locked(self, key):
        return not self.destroy(key, self.client.call("GET", f"/{self.name}/{key}").headers["x-amz-version-id"])


@pytest.fixture
def bucket(locked):
    return Bucket(locked)


@pytest.fixture
def fleet(locked, bucket, tmp_path):
    made = Fleet(locked, tmp_path, claim_timeout="1s")
    del made.cluster.nodes[1:]
    made.cluster.nodes[0].backup["targets"][0].update(object_lock_mode="compliance", object_lock_days=1)
    made.cluster.nodes[0].write_config()
    try:
        made.start()
        wait_for(lambda: bucket.keys("generations/"), "the announcement")
        yield made
    finally:
        made.cluster.close()


def restore(fleet, *options):
    return fleet.cluster.strongroom(
        "backup",
        "restore",
        "--target",
        "far",
        "--recovery-key",
        fleet.recovery_key,
        "--config",
        fleet.cluster.nodes[0].config_path,
        *options,
        check=False,
    )


def test_announcements_are_locked_and_a_hidden_one_is_a_loss(fleet, bucket):
    [node] = fleet.cluster.nodes
    fleet.destroy()
    for key in "object_lock_mode", "object_lock_days":  # only the policy in the backups has the lock
        del node.backup["targets"][0][key]
    node.write_config()
    assert restore(fleet).returncode == 0
    of_node, of_restore = sorted(bucket.keys("generations/"))
    assert bucket.is_locked(of_node) and bucket.is_locked(of_restore)

    shutil.rmtree(node.data_dir)
    bucket.hide([of_restore])
    done = accept_losses(restore(fleet), HIDDEN)
    assert done.returncode == 0 and "generation 200" in done.stdout, done.stdout + done.stderr


def test_an_announcement_is_locked_whatever_endpoint_the_restore_uses(fleet, bucket, locked):
    [node] = fleet.cluster.nodes
    fleet.destroy()
    for key in "object_lock_mode", "object_lock_days":
        del node.backup["targets"][0][key]
    node.write_config()
    with Faults(locked.ceph, lambda request: None) as proxy:
        done = restore(fleet, "--endpoint", proxy.endpoint)
    assert done.returncode == 0, done.stdout + done.stderr
    assert bucket.is_locked(max(bucket.keys("generations/")))


def test_a_restore_reads_hidden_backups(fleet, bucket):
    cluster = fleet.cluster
    run(cluster, "user add leaver --no-password")
    expired = bucket.keys(".srm")
    run(cluster, "put bed/7 free", "backup create", "user add stayer --no-password")
    earlier = bucket.keys(".sr")
    run(cluster, "user delete leaver")  # adds no revision
    fleet.destroy()
    bucket.hide(bucket.keys(".sr") - earlier)
    bucket.hide(expired | {key.replace(".srm", ".sra") for key in expired})  # as a lifecycle rule does
    done = restore(fleet)
    assert done.returncode == 0 and "using its original version" in done.stdout, done.stdout + done.stderr
    cluster.start()
    assert users(cluster) == ["stayer"]


def test_hidden_backups_that_the_credentials_may_not_read_stop_a_restore(fleet, bucket, locked):
    earlier = bucket.keys(".sr")
    run(fleet.cluster, "user add newcomer --no-password")
    fleet.destroy()
    bucket.hide(bucket.keys(".sr") - earlier)
    with Faults(
        locked.ceph, lambda request: error(403, "AccessDenied") if "versionId=" in request.query else None
    ) as proxy:
        rejected = restore(fleet, "--endpoint", proxy.endpoint)
    assert digest_of(rejected, HIDDEN, UNREADABLE_BACKUPS)


def test_a_merge_reads_hidden_backups_and_reports_those_that_it_cannot(fleet, bucket, locked):
    cluster = fleet.cluster
    old_id = min(bucket.keys("generations/"))[-16:]
    run(cluster, "user add leaver --no-password", "put bed/7 free", "backup create")
    revision = fleet.backed_up_revision()
    run(cluster, "put bed/8 free")
    fleet.wait_backed_up(revision + 1)
    earlier = bucket.keys(".sr")
    run(cluster, "user delete leaver")
    fleet.destroy()
    bucket.hide(bucket.keys(".sr") - earlier)
    assert accept_losses(restore(fleet, "--at", str(revision), "--distrust", old_id), "is distrusted").returncode == 0
    fleet.start()
    wait_for(lambda: "REMAINDER, unread" in cluster.strongroom("backup", "status").stdout, "the survey")

    def merge(endpoint):
        access = ["--region", REGION, "--ca-file", locked.ceph.ca, "--credentials-file", fleet.path / "credentials"]
        source = ["--from", locked.url, "--endpoint", endpoint, "--recovery-key", fleet.recovery_key]
        return cluster.strongroom("access", "merge", *source, *access, check=False)

    listed = merge(locked.ceph.endpoint)
    assert "delete user leaver" in listed.stdout and not losses(listed), listed.stdout + listed.stderr
    # A lifecycle rule or a thief has removed the versions, and only the markers are left.
    with Faults(
        locked.ceph, lambda request: error(404, "NoSuchVersion") if "versionId=" in request.query else None
    ) as proxy:
        assert digest_of(merge(proxy.endpoint), HIDDEN)


def test_credentials_that_may_not_list_versions_cause_only_a_warning(fleet, locked):
    fleet.destroy()
    with Faults(
        locked.ceph, lambda request: error(403, "AccessDenied") if "versions=" in request.query else None
    ) as proxy:
        done = restore(fleet, "--endpoint", proxy.endpoint)
    assert done.returncode == 0 and "cannot check whether delete markers" in done.stderr, done.stdout + done.stderr


def test_a_promotion_reads_hidden_backups(locked, bucket, tmp_path):
    credentials = tmp_path / "s3-credentials"
    credentials.touch(0o600)
    credentials.write_text(f"[default]\naws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = {SECRET_KEY}\n")
    with contextlib.closing(Site(tmp_path, standbys=1)) as site:
        cluster, (voter, standby) = site.cluster, site.nodes
        for node in voter, standby:
            node.backup["targets"] = [
                {
                    "name": "far",
                    "url": locked.url,
                    "endpoint": locked.ceph.endpoint,
                    "region": REGION,
                    "ca_file": locked.ceph.ca,
                    "credentials_file": credentials,
                }
            ]
            node.write_config()
        cluster.start()
        run(cluster, "user add leaver --no-password")
        assert standby.stop() == 0
        earlier = bucket.keys(".sr")
        cluster.nodes = [voter]
        try:
            unwitnessed(cluster, "user delete leaver")
            back_up_changes(cluster)
        finally:
            voter.kill()
            cluster.nodes = [standby]
        bucket.hide(bucket.keys(".sr") - earlier)
        standby.start()
        failover.wait_leaderless([standby])
        wait_for(
            lambda: "running cluster" not in (failover.promote(cluster, "--dry-run")["obstacle"] or ""),
            "the last heartbeat to time out",
        )
        failover.promote(cluster)
        assert users(cluster) == []


def test_the_locks_of_inherited_backups_are_renewed(fleet, bucket):
    [node] = fleet.cluster.nodes
    old = node.stored_cluster_id()
    fleet.cluster.apply_policy({"erasure.subjects": [PATTERN]})
    fleet.cluster.put("person/1/a", "record")
    fleet.cluster.strongroom("backup", "create")
    fleet.destroy()
    assert restore(fleet).returncode == 0
    fleet.cluster.start()
    fleet.cluster.strongroom("backup", "create")
    # The survey tries to delete the subject keys only after it has listed the backups in the catalog.
    wait_for(lambda: "locked until" in superseded(fleet.cluster, old).get("error", ""), "the survey")
    newest = sorted(key for key in bucket.keys(f"{old}/full/") if key.endswith((".sra", ".srm")))[-2:]
    limit = (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=2)).isoformat()

    def locked_until(key):
        return bucket.client.call("HEAD", f"/{bucket.name}/{key}").headers["x-amz-object-lock-retain-until-date"]

    assert len(newest) == 2 and max(map(locked_until, newest)) < limit
    # A longer period makes a renewal due at once.
    node.backup["targets"][0]["object_lock_days"] = 3
    node.write_config()
    fleet.cluster.apply_policy()
    wait_for(lambda: min(map(locked_until, newest)) > limit, "the renewal")
