# SPDX-License-Identifier: Apache-2.0
"""A complete erasure leaves no version of the old keys on real S3 servers, and backups still restore."""

import base64
import hashlib
import itertools
import json
import pathlib
import re

import pytest

from harness.backup.fleet import Fleet, lock_by_default
from harness.backup.proxy import Fault, Faults, error
from harness.backup.remainders import wait_inherited
from harness.backup.target import S3Target
from harness.cluster import wait_for
from harness.erasure.cluster import erase, put, record_wipes, records, start_with_subjects, status, wait_complete
from harness.erasure.investigator import Investigator

bucket_numbers = itertools.count(1)


@pytest.fixture
def fleet_on(server_of, tmp_path):
    """fleet_on(name): one node, not started, that backs up to a new bucket on that server."""
    made = []

    def make(name, lock=False):
        server, bucket = server_of(name), f"bucket-{next(bucket_numbers)}"
        server.client().make_bucket(bucket, lock=lock)
        fleet = Fleet(S3Target(server, bucket, tmp_path), tmp_path, claim_timeout="1s", restore_test={"enabled": False})
        del fleet.cluster.nodes[1:]
        made.append(fleet)
        return fleet

    yield make
    for fleet in made:
        fleet.cluster.close()


def set_versioning(s3, state):
    body = f"<VersioningConfiguration><Status>{state}</Status></VersioningConfiguration>".encode()
    response = s3.client.call(
        "PUT",
        f"/{s3.bucket}",
        {"versioning": ""},
        body,
        {"content-md5": base64.b64encode(hashlib.md5(body).digest()).decode()},
    )
    assert response.status == 200, response.body


def key_objects(s3):
    return [key for key in s3.client.keys(s3.bucket) if key.endswith(".srk")]


def readable(fleet, known=()):
    """Returns the subjects whose records the recovery key can decrypt from any object version in the bucket. @known:
    keys of objects whose version "null" is requested even if the server does not list it."""
    s3, found = fleet.s3, Investigator(fleet.recovery_key)
    listed = s3.client.call("GET", f"/{s3.bucket}", {"versions": ""}).body.decode()
    versions = [
        (re.search("<Key>(.*?)<", entry)[1], {"versionId": re.search("<VersionId>(.*?)<", entry)[1]})
        for entry in re.findall("<Version>.*?</Version>", listed, re.DOTALL)
    ]
    for key, query in [
        *versions,
        *((key, {"versionId": "null"}) for key in known),
        *((key, {}) for key in s3.client.keys(s3.bucket)),
    ]:
        response = s3.client.call("GET", f"/{s3.bucket}/{key}", query)
        if response.status == 200:
            found.read_object(key, response.body)
    return [number for number in range(1, 5) if found.decrypts(b"person/%d/" % number)]


def start_with_people(fleet):
    """Returns the revision of the last of their records, which is backed up."""
    start_with_subjects(fleet.cluster)
    return fleet.wait_backed_up(max(put(fleet.cluster.nodes[0], b"person/%d/a" % i, b"%d" % i) for i in range(1, 5)))


def restore(fleet, revision):
    [node] = fleet.cluster.nodes
    fleet.destroy()
    fleet.cluster.strongroom(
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
        "--new-policy",
    )
    node.backup = None
    start_with_subjects(fleet.cluster)
    return records(node)


@pytest.mark.parametrize("name", ["Minio", "SeaweedFS"])
def test_versioning_that_is_enabled_late_or_suspended_keeps_no_key(fleet_on, name):
    fleet = fleet_on(name)
    s3, revision = fleet.s3, start_with_people(fleet)
    known = key_objects(s3)
    assert readable(fleet) == [1, 2, 3, 4]

    set_versioning(s3, "Enabled")  # the keys become the version "null"
    assert erase(fleet.cluster, "person/1/")["complete"]
    assert readable(fleet, known) == [2, 3, 4]

    for key in key_objects(s3):  # hide them behind a delete marker, and put the next ones without a version
        assert s3.client.call("DELETE", f"/{s3.bucket}/{key}").status == 204
    set_versioning(s3, "Suspended")
    assert erase(fleet.cluster, "person/2/")["complete"]
    assert readable(fleet, known) == [3, 4]

    known += key_objects(s3)
    assert erase(fleet.cluster, "person/3/")["complete"]
    assert readable(fleet, known) == [4]
    assert restore(fleet, revision) == {b"person/4/a": b"4"}


def test_an_erasure_stays_open_until_the_server_shows_that_no_version_is_left(fleet_on):
    fleet = fleet_on("Minio")
    [node] = fleet.cluster.nodes
    faulty = {}  # keyed by a substring of the query
    set_versioning(fleet.s3, "Enabled")
    with Faults(
        fleet.s3.ceph,
        lambda request: next((fault for word, fault in list(faulty.items()) if word in request.query), None),
    ) as proxy:
        node.backup["targets"][0]["endpoint"] = proxy.endpoint
        start_with_people(fleet)
        for key in key_objects(fleet.s3):
            fleet.s3.client.call("DELETE", f"/{fleet.s3.bucket}/{key}")
        faulty.update({"versions=": error(403, "AccessDenied"), "versionId=": Fault(response=(204, {}, b""))})
        erase(fleet.cluster, "person/1/", "--wait", "0")
        wait_for(lambda: "failed to verify" in status(node).holders[-1].error, "the denied listing to be reported")
        del faulty["versions="]  # now deletions are acknowledged, and have no effect
        wait_for(lambda: "after its deletion" in status(node).holders[-1].error, "the version to be reported")
        assert status(node).state.completed == 0 and 1 in readable(fleet)
        faulty.clear()
        wait_complete(node, 1)
        assert readable(fleet) == [2, 3, 4]


def test_minio_with_default_retention_gets_backups(fleet_on, tmp_path):
    """It rejects the deletion of the locked probe with 400."""
    fleet = fleet_on("Minio", lock=True)
    lock_by_default(fleet)
    (tmp_path / "keys").mkdir()
    fleet.cluster.nodes[0].backup["targets"][0]["subject_keys_url"] = f"file://{tmp_path}/keys"
    revision = start_with_people(fleet)
    assert erase(fleet.cluster, "person/1/")["complete"]
    assert sorted(restore(fleet, revision)) == [b"person/%d/a" % i for i in (2, 3, 4)]


def test_a_successor_deletes_all_versions_of_the_old_keys_and_no_locked_backup(fleet_on):
    fleet = fleet_on("Minio", lock=True)
    cluster, [node] = fleet.cluster, fleet.cluster.nodes
    node.backup["targets"][0].update(object_lock_mode="governance", object_lock_days=1)
    node.backup["subject_keys"] = {"lock": "4s"}
    start_with_people(fleet)
    old = node.stored_cluster_id()
    fleet.destroy()
    locked = {key for key in fleet.s3.client.keys(fleet.s3.bucket) if f"{old}/" in key}
    cluster.strongroom(
        "backup", "restore", "--target", "far", "--recovery-key", fleet.recovery_key, "--config", node.config_path
    )
    for key in key_objects(fleet.s3):  # hide them behind a delete marker
        assert fleet.s3.client.call("DELETE", f"/{fleet.s3.bucket}/{key}").status == 204
    cluster.start()
    wait_inherited(cluster, old)
    assert locked and locked <= set(fleet.s3.client.keys(fleet.s3.bucket))
    record_wipes(cluster)
    erase(cluster, "person/1/")
    wait_complete(node, 1)  # when the lock of the keys has expired
    assert readable(fleet) == [2, 3, 4]


def test_an_erasure_aborts_unfinished_uploads_of_keys_on_minio(fleet_on):
    """It lists them only without a prefix. Other uploads in the bucket must continue."""
    fleet = fleet_on("Minio")
    s3 = fleet.s3
    start_with_people(fleet)
    keys = key_objects(s3)[0]
    others = {"unrelated", keys.replace("subjects/", "archives/")}
    for key in keys, *others:
        assert s3.client.call("POST", f"/{s3.bucket}/{key}", {"uploads": ""}).status == 200
    assert erase(fleet.cluster, "person/1/")["complete"]
    assert set(s3.client.call("GET", f"/{s3.bucket}", {"uploads": ""}).values("Key")) == others


def test_minio_accepts_the_documented_actions(server_of):
    page = (pathlib.Path(__file__).resolve().parents[2] / "docs/operations/targets.md").read_text()
    actions = re.findall(r"`(s3:\w+)`", "".join(re.findall(r"^ +\|.*", page, re.MULTILINE)))
    client = server_of("Minio").client()
    client.make_bucket("policy")
    policy = {
        "Version": "2012-10-17",
        "Statement": [
            {
                "Effect": "Deny",
                "Principal": {"AWS": ["*"]},
                "Action": actions,
                "Resource": ["arn:aws:s3:::policy", "arn:aws:s3:::policy/*"],
            }
        ],
    }
    response = client.call("PUT", "/policy", {"policy": ""}, json.dumps(policy).encode())
    assert len(actions) > 10 and response.status == 204, response.body


def test_an_erasure_completes_on_rclone(fleet_on):
    """It responds with 404 to ListMultipartUploads until the bucket has had an upload."""
    fleet = fleet_on("Rclone")
    revision = start_with_people(fleet)
    assert erase(fleet.cluster, "person/1/")["complete"]
    assert len(key_objects(fleet.s3)) == 1
    assert sorted(restore(fleet, revision)) == [b"person/%d/a" % i for i in (2, 3, 4)]


def test_the_parts_of_a_large_backup_are_enlarged(server_of, tmp_path):
    """An upload has at most 10,000 parts. Only the first 12 MiB of this one are sent."""
    server = server_of("Minio")
    server.client().make_bucket("large")
    s3, content = S3Target(server, "large", tmp_path), bytes(12 << 20)
    with Faults(server) as proxy:
        outcome = s3.put("a", content, endpoint=proxy.endpoint, part_bytes=5 << 20, expected_bytes=10000 * (6 << 20))
    assert outcome.status == "OK" and s3.stored("a") == content
    assert len({request.query for request in proxy.seen if "partNumber" in request.query}) == 2


def test_a_single_request_leaves_no_parts(server_of, tmp_path):
    """The keys are uploaded like this, because MinIO does not list unfinished uploads by prefix."""
    server = server_of("Minio")
    server.client().make_bucket("single")
    s3, content = S3Target(server, "single", tmp_path), bytes(6 << 20)
    with Faults(server) as proxy:
        outcome = s3.put("a", content, endpoint=proxy.endpoint, part_bytes=5 << 20, single_request_bytes=len(content))
    assert outcome.status == "OK" and s3.stored("a") == content
    assert [request.query for request in proxy.seen if request.method in ("PUT", "POST")] == [""]
