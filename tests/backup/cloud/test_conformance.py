# SPDX-License-Identifier: Apache-2.0
"""Every kind of target keeps the contract of storage/target/target.h, on every server that we can run.

All cases that need an external server are in this file, so that only one test process starts the emulators. The other
files of this folder cover what only the models can show.
"""

import contextlib
import functools
import itertools
import time

import pytest

from harness.backup.target import DAY_MS, MIB, PREFIX, CloudTarget, DirectoryTarget, S3Target, noise
from harness.cloud.azure import AzureModel
from harness.cloud.emulators import Azurite, FakeGcs
from harness.cloud.gcs import GcsModel

CLOUD_SERVERS = {
    "Azurite": Azurite,
    "FakeGcs": FakeGcs,
    "AzureModel": functools.partial(AzureModel, tls=True),
    "GcsModel": functools.partial(GcsModel, tls=True),
}
ALL = ["Directory", "Ceph", "Swift", "Minio", "SeaweedFS", "Rclone", *CLOUD_SERVERS]
WITH_LOCKS = ["Ceph", "Minio", "SeaweedFS", "AzureModel", "GcsModel"]
WITH_VERSIONS = [*WITH_LOCKS, "FakeGcs"]

bucket_numbers = itertools.count(1)


def on(servers, but=None):
    return pytest.mark.parametrize("server", [name for name in servers if name != but])


def tomorrow_ms():
    return int(time.time()) * 1000 + DAY_MS


@pytest.fixture(scope="module")
def cloud_server_of(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        yield functools.cache(lambda name: stack.enter_context(CLOUD_SERVERS[name](tmp_path_factory.mktemp(name))))


@pytest.fixture
def new_target(server, request, cloud_server_of, tmp_path):
    """new_target(), new_target(versioning=True), or new_target(object_lock=True): an empty target on the server."""

    def make(**features):
        if server == "Directory":
            return DirectoryTarget(tmp_path)
        if server in CLOUD_SERVERS:
            return CloudTarget(cloud_server_of(server).make_bucket(**features), tmp_path)
        fixture = request.getfixturevalue
        s3_server = fixture(server.lower()) if server in ("Ceph", "Swift") else fixture("server_of")(server)
        bucket = f"conformance-{next(bucket_numbers)}"
        s3_server.client().make_bucket(bucket, lock=bool(features))  # object lock includes versioning
        return S3Target(s3_server, bucket, tmp_path)

    return make


@pytest.fixture
def target(new_target):
    return new_target()


# ---- Uploads and downloads ----


@on(ALL)
def test_an_object_in_one_request(target):
    for size in 0, 1, 100_000, 5 * MIB:
        name, content = f"full/0000000001-{size}.sra", noise(size)
        assert target.put(name, content, **target.small_parts).expect().objects[0].size == size
        assert target.stored(name) == content
        outcome, data = target.get(name)
        assert outcome.expect() and data == content


@on(ALL)
def test_an_object_in_parts(target):
    """The writes are smaller or larger than a part, and the last part is short or full."""
    for name, size, write_bytes in ("a", 10 * MIB + 12345, 1000), ("b", 10 * MIB, 64 * MIB):
        content = noise(size)
        assert target.put(name, content, write_bytes, **target.small_parts).expect().objects[0].size == size
        assert target.stored(name) == content
    assert target.copies() == [("a", "current"), ("b", "current")]


@on(ALL)
def test_names_that_need_encoding(target):
    name = "a=b/c_d-e.f=/0"
    target.put(name, b"x").expect()
    assert target.stored(name) == target.get(name)[1] == b"x"
    assert target.run("list", "a=b/").names == [name]
    target.run("remove", name).expect()


@on(ALL)
def test_a_name_that_is_taken(target):
    target.put("a", b"one").expect()
    for content in b"one", b"two", bytes(5 * MIB + 1):
        target.put("a", content, **target.small_parts).expect("EXISTS")
    assert target.stored("a") == b"one"
    target.put("a", b"two", replace=1).expect()
    assert target.stored("a") == b"two"


@on(ALL, but="Rclone")
def test_ranges(target, server):
    content = noise(300_000)
    target.write("a", content)
    assert target.get("a", 1000)[1] == content[1000:]
    assert target.get("a", 1000, 500)[1] == content[1000:1500]
    assert target.get("a", 0, 1)[1] == content[:1]
    assert target.get("a", 299_999, 1)[1] == content[-1:]
    for arguments in (299_999, 2), (400_000, 1):
        target.get("a", *arguments)[0].expect("INVALID")
    # HTTP has no empty range.
    target.get("a", 300_000)[0].expect("OK" if server == "Directory" else "INVALID")


# ---- Listing and removal ----


@on(ALL)
def test_a_listing_is_sorted_and_has_only_our_names(target, server):
    def listed(prefix):
        outcome = target.run("list", prefix).expect()
        assert {found.size for found in outcome.objects} == {3}
        return sorted(outcome.names) if server == "Rclone" else outcome.names  # rclone does not sort by name

    names = ["x/0", "x/B", "x/a-1", "x/a.1", "x/a1", "x/a_1", "x/b/c"]
    for name in *reversed(names), "x/white space", "y":
        target.write(name, b"123")
    assert listed("x/") == names
    assert listed("x/a") == names[2:6]
    assert listed("") == [*names, "y"]
    assert target.run("list", "z").expect().names == []
    assert target.run("hidden", "x/").expect().names == []


@on(ALL)
def test_head_and_remove(target):
    before_ms = time.time() * 1000
    target.put("a", b"12345").expect()
    target.write("ab", b"x")
    [found] = target.run("head", "a").objects
    assert (found.size, found.retain_until_ms) == (5, 0)
    assert before_ms - 2000 < found.modified_ms < time.time() * 1000 + 2000
    target.run("remove", "a").expect()
    assert target.copies() == [("ab", "current")]
    target.get("a")[0].expect("NOT_FOUND")
    target.run("head", "a").expect("NOT_FOUND")
    target.run("remove", "a").expect("NOT_FOUND")


@on(ALL)
def test_the_probe_and_the_deletion_check_leave_nothing(target):
    target.run("probe-writing").expect()
    assert target.run("check-deletion", "subjects/").expect().deletion == "permanent"
    assert target.copies() == []


@on(ALL)
def test_a_missing_bucket_or_directory(target):
    url = target.url.removesuffix(f"/{PREFIX}") + "-missing"
    target.run("probe", url=url).expect("NOT_FOUND")
    target.run("list", url=url).expect("NOT_FOUND")


# ---- Versions and locks ----


@on(WITH_VERSIONS)
def test_all_versions_are_listed_and_removed(new_target):
    target = new_target(versioning=True)
    for content in b"1", b"2", b"3":
        target.put("a", content, replace=1).expect()
    target.write("ab", b"x")
    assert target.copies() == [("a", "current"), ("a", "version"), ("a", "version"), ("ab", "current")]
    target.run("remove", "a").expect()
    assert target.copies() == [("ab", "current")]
    assert target.run("hidden").expect().names == []


@on(WITH_VERSIONS)
def test_a_hidden_object_is_found_and_removed(new_target):
    target = new_target(versioning=True)
    for name in ["x/a", "x/b", "x/c"] * 2:
        target.write(name, b"1")
    target.hide("x/a")
    target.hide("x/c")
    assert target.run("list").names == ["x/b"]
    assert target.run("hidden", "x/").expect().names == ["x/a", "x/c"]
    assert target.run("hidden", "x/", "x/a").expect().names == ["x/c"]
    target.run("remove", "x/a").expect()
    assert target.copies("x/a") == []


@on(["Azurite", "AzureModel"])
def test_snapshots_are_listed_and_removed(target):
    target.write("a", b"1")
    target.bucket.snapshot("a")
    assert target.copies() == [("a", "current"), ("a", "snapshot")]
    target.run("remove", "a").expect()
    assert target.copies() == []


@on(WITH_LOCKS)
def test_a_locked_object_cannot_be_removed(new_target):
    target, until_ms = new_target(object_lock=True), tomorrow_ms()
    target.run("probe", object_lock_mode=2).expect()
    for (mode, mode_name), size in itertools.product([(1, "GOVERNANCE"), (2, "COMPLIANCE")], [1000, 5 * MIB + 1]):
        name, content = f"{mode}-{size}", noise(size)
        target.put(name, content, object_lock_mode=mode, retain_until_ms=until_ms, **target.small_parts).expect()
        assert target.lock_mode(name) == mode_name
        assert target.run("head", name).objects[0].retain_until_ms == until_ms
        target.run("remove", name).expect("REJECTED", "locked")
        assert target.stored(name) == content
    target.run("remove-unchecked", name).expect("REJECTED")
    assert len(target.copies(name)) == 1


@on(WITH_LOCKS)
def test_the_original_is_read_and_locked_behind_a_forgery_or_a_delete_marker(new_target):
    target, until_ms = new_target(object_lock=True, versioning=True), tomorrow_ms()
    target.run("probe", object_lock_mode=2).expect()
    for name in "hidden", "intact", "overwritten":
        target.put(name, name.encode(), object_lock_mode=2, retain_until_ms=until_ms).expect()
    target.write("hidden", b"forged")  # Azure hides a locked blob only in this way
    target.hide("hidden")
    target.write("overwritten", b"forged")
    assert target.run("readable").expect().names == ["hidden", "intact", "overwritten"]
    assert target.run("readable", "", "hidden").expect().names == ["intact", "overwritten"]

    for name in "hidden", "intact", "overwritten":
        target.run("get-oldest", name, target.dir / "got").expect()
        assert (target.dir / "got").read_bytes() == name.encode()
        for requested_ms in until_ms + DAY_MS, until_ms:  # the second one is locked for long enough
            target.run("extend-lock", name, requested_ms, object_lock_mode=2).expect()
    for name in "intact", "overwritten":
        assert target.run("head", name).objects[0].retain_until_ms == until_ms + DAY_MS
    assert target.stored("intact") == b"intact"


@on(ALL)
def test_a_target_without_versions_has_its_current_objects(target):
    for name in "abc":
        target.put(name, name.encode()).expect()
    assert target.run("readable", "", "a").expect().names == ["b", "c"]
    target.run("get-oldest", "b", target.dir / "got").expect()
    assert (target.dir / "got").read_bytes() == b"b"
    target.run("get-oldest", "d", target.dir / "got").expect("NOT_FOUND")


@on(WITH_LOCKS)
def test_a_lock_needs_a_bucket_and_a_mode_for_it(target):
    target.run("probe", object_lock_mode=2).expect("REJECTED", "lock")
    target.put("a", b"x", retain_until_ms=1).expect("INVALID")
    assert target.copies() == []


# ---- Credentials ----


@on(["Azurite", "AzureModel"])
def test_the_sas_of_a_container_is_sufficient(target):
    """It cannot read the container's properties (restic/restic#4004)."""

    def use(sas):
        target.settings["credentials_file"] = target.server.credentials_file(f"SharedAccessSignature={sas}")

    use(target.bucket.sas("racwdl"))
    target.run("probe-writing").expect()
    target.put("a", bytes(5 * MIB + 1), **target.small_parts).expect()
    assert target.run("check-deletion").expect().deletion == "permanent"
    for sas in target.bucket.sas("rl"), target.bucket.sas("racwdl", lifetime_s=-60):
        use(sas)
        assert sas.partition("sig=")[2][:12] not in target.put("b", b"x").expect("REJECTED").text


# ---- Known gaps of servers ----


@on(["Rclone"])
def test_a_range_with_the_status_200_is_not_trusted(target):
    target.write("a", b"123456")
    target.get("a", 2)[0].expect("FORMAT", "range requests")


@on(["Azurite"])
def test_a_lock_that_the_server_drops_fails_the_upload(target):
    target.put("a", b"x", object_lock_mode=2, retain_until_ms=tomorrow_ms()).expect("REJECTED", "lock")


@on(["FakeGcs"])
def test_a_lock_that_the_server_does_not_enforce_can_be_detected(target):
    target.put("a", b"x", object_lock_mode=2, retain_until_ms=tomorrow_ms()).expect()
    assert target.run("head", "a").objects[0].retain_until_ms > 0
    target.run("remove-unchecked", "a").expect()
    assert target.copies() == []


@on(["FakeGcs"])
def test_a_live_object_in_a_listing_of_soft_deleted_ones_is_not_counted(target):
    target.write("a", b"x")
    assert b"db/a" in target.server.call("GET", f"/storage/v1/b/{target.bucket.name}/o", {"softDeleted": "true"})
    assert target.copies() == [("a", "current")]
