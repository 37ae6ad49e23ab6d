# SPDX-License-Identifier: Apache-2.0
"""A target never reports that an object is gone while the model still has a copy, however the bucket's settings change."""

import itertools

import pytest

from harness.backup.target import DAY_MS

KEY = "subjects/a"


@pytest.mark.parametrize("versioning", [False, True])
def test_soft_delete_that_is_enabled_later(model, versioning):
    model.put(KEY, b"1").expect()
    model.bucket.configure(soft_delete_days=7, versioning=versioning)
    model.put(KEY, b"2", replace=1).expect()
    model.run("remove", KEY).expect()
    model.run("remove", KEY).expect("NOT_FOUND")
    assert model.run("hidden", "subjects/").expect().names == []
    expires_ms = model.bucket.copies(KEY)[0].expires * 1000
    for days in 0, 6.5:
        model.server.advance(days=days)
        found = model.run("versions", "subjects/").expect().objects
        assert [copy.copy for copy in found] == ["soft-deleted"] * 2
        # Azure reports only whole days.
        assert all(-2000 < copy.expires_ms - expires_ms <= DAY_MS for copy in found)
    model.server.advance(days=1)
    assert model.copies("subjects/") == []


def remove_and_disable_soft_delete(target):
    target.write(KEY, b"1")
    target.bucket.configure(soft_delete_days=7)
    target.run("remove", KEY).expect()
    target.bucket.configure(soft_delete_days=0)
    target.server.advance(days=6.9)


def test_azure_lists_copies_after_soft_delete_is_disabled(azure):
    remove_and_disable_soft_delete(azure)
    assert azure.copies("subjects/") == [(KEY, "soft-deleted")]


def test_cloud_storage_is_not_trusted_after_soft_delete_is_disabled(gcs):
    """It keeps the copies, but no longer lists them."""
    remove_and_disable_soft_delete(gcs)
    gcs.run("versions", "subjects/").expect("REJECTED", "soft delete")
    gcs.server.advance(days=0.2)
    assert gcs.copies("subjects/") == gcs.bucket.copies(KEY) == []


def test_a_deletion_just_after_soft_delete_is_disabled(gcs):
    """The former policy may still apply, so this key can outlast the earlier ones."""
    remove_and_disable_soft_delete(gcs)
    gcs.server.hook = lambda request: gcs.bucket.configure(
        updated=gcs.server.now(), soft_delete_days=7 if request.method == "DELETE" else 0
    )
    gcs.write(KEY, b"2")
    gcs.run("remove", KEY).expect()
    gcs.server.advance(days=6.9)
    assert [copy.content for copy in gcs.bucket.copies(KEY)] == [b"2"]
    gcs.run("versions", "subjects/").expect("REJECTED", "soft delete")


def test_a_key_that_another_program_deleted_is_waited_for(gcs):
    gcs.write(KEY, b"1")
    gcs.bucket.configure(soft_delete_days=90)
    gcs.run("clean", 0, "subjects/").expect()  # as with each full backup
    gcs.server.advance(days=100)
    gcs.bucket.delete(KEY)
    for days in 7, 0:  # a shorter retention does not apply to existing copies
        gcs.bucket.configure(soft_delete_days=days)
        gcs.put("subjects/b", b"2", replace=1).expect()
    gcs.server.advance(days=89)
    assert gcs.bucket.copies(KEY)
    gcs.run("versions", "subjects/").expect("REJECTED", "soft-delete/until-")
    gcs.server.advance(days=1.1)
    assert gcs.copies(KEY) == []


def test_other_updates_of_the_bucket_do_not_extend_the_wait(gcs):
    remove_and_disable_soft_delete(gcs)
    for _ in range(2):
        gcs.put(KEY, b"2", replace=1).expect()
        gcs.bucket.configure(updated=gcs.server.now())
    gcs.server.advance(days=0.2)
    assert gcs.copies(KEY) == [(KEY, "current")]
    gcs.run("clean", 0, "subjects/").expect()
    assert gcs.bucket.names("soft-delete/") == []


def test_no_record_outlasts_the_longest_retention(gcs):
    gcs.write("soft-delete/until-99999999999", b"")
    gcs.run("versions", "subjects/").expect("REJECTED", "soft-delete/until-99999999999")
    gcs.server.advance(days=90.1)
    assert gcs.copies("subjects/") == []


def test_versioning_that_is_enabled_or_disabled_later(model):
    for first, second, at_removal in itertools.product([False, True], repeat=3):
        for versioning in first, second:
            model.bucket.configure(versioning=versioning)
            model.write(KEY, b"x")
        model.bucket.configure(versioning=at_removal)
        assert model.copies() == sorted((KEY, copy.kind) for copy in model.bucket.copies())
        model.run("remove", KEY).expect()
        assert model.bucket.copies() == [], (first, second, at_removal)


def test_many_versions_are_removed(model):
    model.bucket.configure(versioning=True, page_size=40)
    for _ in range(150):
        model.write(KEY, b"x")
    model.run("remove", KEY).expect()
    assert model.bucket.copies() == []


def test_a_held_version_is_reported(model):
    model.bucket.configure(versioning=True, object_lock=True)
    old = model.write(KEY, b"1")
    model.write(KEY, b"2")
    old.hold = True
    model.run("remove", KEY).expect("REJECTED")
    assert (KEY, "version") in model.copies()


def test_no_deletion_is_sent_for_a_locked_blob(azure):
    """The model rejects it, but the documentation may also mean that it hides the locked version."""
    azure.bucket.configure(object_lock=True)
    azure.write("a", b"x").retain_until = azure.server.now() + 3600
    azure.run("remove", "a").expect("REJECTED", "locked")
    assert azure.server.requests("DeleteBlob") == []
    azure.server.advance(3602)
    azure.run("remove", "a").expect()
    assert azure.bucket.copies() == []


def test_uncommitted_blocks_are_listed_and_removed(azure):
    azure.bucket.stage(KEY, b"block", b"x")
    assert azure.run("list").expect().names == []
    assert azure.copies() == [(KEY, "unfinished")]
    azure.run("remove", KEY).expect()
    assert azure.bucket.copies() == []


def test_a_sas_that_cannot_delete_versions(azure):
    azure.bucket.configure(versioning=True)
    for permissions, expected in ("racwdl", "rejected"), ("racwdxl", "permanent"):
        path = azure.server.credentials_file(f"SharedAccessSignature={azure.bucket.sas(permissions)}")
        assert azure.run("check-deletion", credentials_file=path).expect().deletion == expected


def test_no_key_is_deleted_while_the_soft_delete_policy_is_unknown(gcs):
    gcs.bucket.configure(soft_delete_days=7, denied={"buckets.get"})
    gcs.write(KEY, b"x")
    for command in "remove", "versions":
        gcs.run(command, KEY).expect("REJECTED", "storage.buckets.get")
    assert gcs.bucket.names() == [KEY]


@pytest.mark.parametrize(
    "settings, expected, text",
    [
        ({"versioning": True}, "permanent", ""),
        ({"soft_delete_days": 7}, "delayed", "for 7 days"),
        ({"soft_delete_days": 30, "versioning": True}, "delayed", "for 30 days"),
        ({"retention_days": 1}, "rejected", "cannot be deleted"),
        ({"retention_days": 1, "object_lock": True}, "rejected", "cannot be deleted"),
        ({"hold": True}, "rejected", "cannot be deleted"),
        ({"denied": {"delete"}}, "rejected", "cannot be deleted"),
    ],
    ids=str,
)
def test_the_deletion_check(model, settings, expected, text):
    model.bucket.configure(**settings)
    outcome = model.run("check-deletion", "subjects/").expect()
    assert outcome.deletion == expected and text in outcome.remedy
    assert bool(model.bucket.copies("subjects/")) == (expected != "permanent")
