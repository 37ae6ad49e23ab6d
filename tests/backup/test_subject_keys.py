# SPDX-License-Identifier: Apache-2.0
"""Tests subject keys in a bucket with versioning and object lock, if the policy locks only the backups."""

import pytest

from harness.backup.fleet import Fleet, lock_by_default
from harness.cluster import wait_for
from harness.erasure.cluster import erase, put, records, start_with_subjects, status
from harness.erasure.investigator import Investigator


@pytest.fixture
def fleet(locked, tmp_path):
    made = Fleet(locked, tmp_path, claim_timeout="2s", subject_keys={"lock": "0"})
    del made.cluster.nodes[1:]
    made.nodes = made.cluster.nodes
    made.nodes[0].backup["targets"][0].update(object_lock_mode="compliance", object_lock_days=365)
    yield made
    made.cluster.close()


def investigate(fleet):
    """Every version of every object."""
    client, found = fleet.s3.ceph.client(), Investigator(fleet.recovery_key)
    listed = client.call("GET", f"/{fleet.s3.bucket}", {"versions": ""})
    for key, version in zip(listed.values("Key"), listed.values("VersionId"), strict=True):
        response = client.call("GET", f"/{fleet.s3.bucket}/{key}", {"versionId": version})
        assert not key.endswith(".sra") or response.headers["x-amz-object-lock-mode"] == "COMPLIANCE"
        found.read_object(key, response.body)
    return found


def heartbeats(fleet):
    """The names of all versions and delete markers of the current cluster's heartbeats."""
    listed = fleet.s3.ceph.client().call("GET", f"/{fleet.s3.bucket}", {"versions": ""})
    return [
        key for key in listed.values("Key") if "heartbeats/" in key and f"-{fleet.nodes[0].stored_cluster_id()}-" in key
    ]


def test_locked_backups_stay_and_the_key_goes(fleet, tmp_path):
    cluster, [node] = fleet.cluster, fleet.nodes
    target = node.backup["targets"][0]
    start_with_subjects(cluster)
    revision = fleet.wait_backed_up(max(put(node, b"person/%d/a" % i, b"%d" % i) for i in (1, 2, 3)))
    assert list(investigate(fleet).decrypts(b"person/1/")) == [b"1"]
    client, bucket = fleet.s3.ceph.client(), fleet.s3.bucket
    [name] = [name for name in client.keys(bucket) if name.endswith(".srk")]
    assert client.call("DELETE", f"/{bucket}/{name}").status == 204  # only adds a delete marker
    assert erase(cluster, "person/1/")["complete"]
    after = investigate(fleet)
    assert after.decrypts(b"person/1/") == {} and list(after.decrypts(b"person/2/")) == [b"2"]
    wait_for(lambda: int(max(heartbeats(fleet))[-16:], 16) > 4, "some heartbeats")
    assert len(heartbeats(fleet)) <= 2

    # The bucket will lock all objects, so the keys move to a separate location.
    (tmp_path / "keys").mkdir()
    target["subject_keys_url"] = f"file://{tmp_path}/keys"
    node.write_config()
    cluster.apply_policy()
    assert node.stop() == 0
    lock_by_default(fleet)
    cluster.start()
    assert erase(cluster, "person/2/")["complete"]
    assert investigate(fleet).keys == set()
    fleet.destroy()
    cluster.strongroom(
        "backup",
        "restore",
        "--target",
        "far",
        "--recovery-key",
        fleet.recovery_key,
        "--config",
        node.config_path,
        "--at",
        str(revision),
    )

    # Without that location backups continue, and the status reports the problem before any erasure.
    del target["subject_keys_url"]
    start_with_subjects(cluster)
    assert records(node) == {b"person/3/a": b"3"}
    wait_for(lambda: "default retention" in status(node).holders[-1].error, "the problem")
    fleet.wait_backed_up(erase(cluster, "person/3/", "--wait", "0")["revision"])
    holder = status(node).holders[-1]
    assert holder.destroyed < status(node).state.erasures and "subject_keys_url" in holder.error
    wait_for(lambda: "heartbeats are paused" in node.log(), "the heartbeats to pause")
    assert len(heartbeats(fleet)) <= 3
