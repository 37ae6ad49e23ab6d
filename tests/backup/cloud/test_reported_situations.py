# SPDX-License-Identifier: Apache-2.0
"""Situations in which other backup tools have failed on Azure or Cloud Storage. Each test cites its report.

The SAS of a container is in test_conformance.py. test_cloud_credentials.py has the federated token file that changes
(quickwit-oss/quickwit#6687) and the metadata service that starts late (r-lib/gargle#186).
"""

import pytest

from harness.backup.target import MIB, noise

LARGE = noise(10 * MIB + 1)


def test_an_empty_page_is_not_the_last(model):
    """gaul/s3proxy#329. On Azure, each page also starts with a byte order mark."""
    model.bucket.configure(versioning=True, empty_pages=True, page_size=1)
    for name in "aabb":
        model.write(name, b"x")
    model.hide("b")
    assert model.run("list").expect().names == ["a"]
    assert model.run("hidden").expect().names == ["b"]
    assert len(model.copies()) == 4
    model.run("remove", "b").expect()
    assert model.bucket.copies("b") == []


def test_a_short_page_is_not_the_last(model):
    """velero-io/velero-plugin-for-microsoft-azure#87"""
    model.bucket.configure(page_size=3)
    names = [f"full/{number}" for number in range(10)]
    for name in names:
        model.write(name, b"x")
    outcome = model.run("list").expect()
    assert outcome.names == names and outcome.requests == 4


def test_a_hierarchical_namespace_is_rejected(azure):
    """It lists directories as blobs, whose deletion fails (pgbackrest/pgbackrest#1770)."""
    azure.bucket.configure(hierarchical=True)
    azure.write("full/a", b"x")
    azure.run("probe").expect("REJECTED", "hierarchical namespace")
    azure.bucket.configure(denied={"GetAccountInformation"})  # as for each of Azure's roles for data
    azure.run("versions", "full/").expect("REJECTED", "hierarchical namespace")
    assert azure.run("list").expect().names == ["full/a"]
    azure.run("remove", "full/a").expect()
    assert azure.run("list").expect().names == []


@pytest.mark.parametrize("setting", [{"retention_days": 1}, {"hold": True}], ids=str)
def test_the_error_of_an_immutable_object_is_final(model, setting):
    """Azure's 409 does not mean that the upload has already succeeded (velero-io/velero#9964)."""
    model.bucket.configure(**setting)
    model.write("a", b"one")
    assert model.put("a", b"two", replace=1).expect("REJECTED").retries == 0
    assert model.run("remove", "a").expect("REJECTED").retries == 0
    assert model.stored("a") == b"one"


def test_an_upload_needs_no_deletion(model):
    """A bucket's retention forbids the deletion of temporary objects (wal-g/wal-g#1277)."""
    model.bucket.configure(retention_days=1)
    model.put("a", LARGE, **model.small_parts).expect()
    assert [copy.content for copy in model.bucket.copies()] == [LARGE]
    model.run("probe-writing").expect()
    model.server.advance(days=2)
    model.run("remove", "a").expect()


def test_an_upload_leaves_no_pieces(model):
    """gardener/etcd-backup-restore#268. Versions and soft delete would keep even deleted pieces."""
    model.bucket.configure(versioning=True, soft_delete_days=7)
    model.put("a", LARGE, **model.small_parts).expect()
    assert [copy.kind for copy in model.bucket.copies()] == ["current"]


def test_a_failed_resumable_upload_is_cancelled(gcs):
    """Its data could not be found later, because no listing shows it."""
    gcs.server.inject("resumable.put", None, gcs.server.DENIED)
    gcs.put("a", LARGE, **gcs.small_parts).expect("REJECTED")
    assert gcs.bucket.copies() == []


def test_rewriting_one_name_quickly_is_retried(gcs):
    """pgbackrest/pgbackrest#2742"""

    def let_time_pass(_):
        if any(request.status == 429 for request in gcs.server.log):
            gcs.server.advance(3600)

    gcs.bucket.configure(write_interval_s=3600)
    gcs.write("owner/a", b"one")
    gcs.server.hook = let_time_pass
    assert gcs.put("owner/a", b"two", replace=1).expect().retries == 1
    assert gcs.stored("owner/a") == b"two"


def test_a_resumable_session_that_ends_is_a_temporary_failure(gcs):
    """elastic/elasticsearch#45963. The earlier chunks are gone, so the caller must start again."""

    def end_at_second_chunk(request):
        if request.headers.get("content-range", "").startswith(f"bytes {5 * MIB}-"):
            gcs.server.end_sessions()

    gcs.server.hook = end_at_second_chunk
    gcs.put("a", LARGE, **gcs.small_parts).expect("AGAIN")
    assert gcs.bucket.copies() == []
    gcs.server.hook = None
    gcs.put("a", LARGE, **gcs.small_parts).expect()
    assert gcs.stored("a") == LARGE


@pytest.mark.parametrize("id_bytes", [6, 16, 64])
def test_blocks_that_another_tool_left(azure, id_bytes):
    """All block IDs of a blob must have the same length (MicrosoftDocs/azure-docs#36347)."""
    azure.bucket.stage("a", b"0" * id_bytes, b"foreign")
    azure.put("a", LARGE, **azure.small_parts).expect()
    assert [copy.content for copy in azure.bucket.copies()] == [LARGE]


def test_a_blob_in_the_archive_tier(azure):
    """It is neither missing nor readable, and can be pruned (velero-io/velero-plugin-for-microsoft-azure#56)."""
    azure.write("a", b"x").storage_class = "Archive"
    assert azure.get("a")[0].expect("REJECTED", "archive").retries == 0
    assert azure.run("list").names == ["a"]
    azure.run("remove", "a").expect()


def test_a_front_end_that_changes_a_header(model):
    """Google's changes Accept-Encoding, which breaks a signature that covers it (benbjohnson/litestream#1386)."""
    model.server.hook = lambda request: request.headers.update({"accept-encoding": "identity,gzip(gfe)"})
    assert model.run("probe-writing").expect().retries == 0
