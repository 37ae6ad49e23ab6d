# SPDX-License-Identifier: Apache-2.0
"""A cluster that backs up to Azure Blob Storage or Cloud Storage is destroyed, and restored from there."""

import re

import pytest

from harness.backup.fleet import Fleet
from harness.backup.site import Site
from harness.backup.takeover import accept_losses
from harness.cloud.azure import AzureModel
from harness.cloud.emulators import Azurite, FakeGcs
from harness.cloud.gcs import GcsModel
from harness.cluster import wait_for
from harness.erasure.cluster import erase, put, records, start_with_subjects

PEOPLE = {b"person/1/name": b"Ann", b"person/2/name": b"Bob"}


@pytest.fixture
def fleet(s3, tmp_path):
    """One node, not started, whose target "far" is on Ceph."""
    fleet = Fleet(s3, tmp_path, claim_timeout="2s", restore_test={"enabled": False})
    del fleet.cluster.nodes[1:]
    yield fleet
    fleet.cluster.close()


@pytest.fixture(scope="module")
def azurite(tmp_path_factory):
    with Azurite(tmp_path_factory.mktemp("azurite")) as server:
        yield server


def target_in(bucket):
    return {"name": "cloud", "url": bucket.url, **bucket.policy_settings, **bucket.node_settings}


def options_of(target):
    return [
        "--from",
        target["url"],
        *(f"--{name.replace('_', '-')}={value}" for name, value in target.items() if name not in ("name", "url")),
    ]


def back_up_people(cluster):
    """Returns a revision with all of them, which each target has."""
    start_with_subjects(cluster)
    wait_for(cluster.nodes[0].policy_version, "the policy, which the backup must include")
    revision = max(put(cluster.nodes[0], key, value) for key, value in PEOPLE.items())
    Site.back_up(cluster)
    return revision


def backup_command(fleet, *words):
    return fleet.cluster.strongroom("backup", *words, "--recovery-key", fleet.recovery_key)


@pytest.mark.parametrize("survivor", [0, 1], ids=["s3", "azure"])
def test_an_erased_person_stays_erased_whichever_cloud_survives(fleet, azurite, survivor):
    cluster, [node] = fleet.cluster, fleet.cluster.nodes
    targets = node.backup["targets"]
    targets.append(target_in(azurite.make_bucket()))
    before_erasure = back_up_people(cluster)
    cluster.strongroom("backup", "check-target", "--config", node.config_path, "--target", targets[survivor]["name"])
    assert erase(cluster, "person/1/")["complete"]
    fleet.destroy()

    lost = targets[1 - survivor]
    lost["credentials_file"] = fleet.secret("revoked", "")
    node.write_config()
    rejected = cluster.strongroom(
        "backup",
        "restore",
        *options_of(targets[survivor]),
        "--recovery-key",
        fleet.recovery_key,
        "--config",
        node.config_path,
        "--at",
        str(before_erasure),
        "--new-policy",
        check=False,
    )
    done = accept_losses(rejected, f"{lost['url']} cannot be read")
    assert done.returncode == 0, done.stdout + done.stderr
    node.backup = None
    start_with_subjects(cluster)
    assert records(node) == {b"person/2/name": b"Bob"}


def test_backup_restore_test_and_restore_on_cloud_storage(fleet, tmp_path):
    cluster, [node] = fleet.cluster, fleet.cluster.nodes
    with FakeGcs(tmp_path / "server") as server:
        target = target_in(server.make_bucket())
        node.backup["targets"] = [target]
        back_up_people(cluster)
        fleet.destroy()
        backup_command(fleet, "verify", *options_of(target))
        backup_command(fleet, "test", *options_of(target))
        backup_command(fleet, "restore", "--target=cloud", "--config", node.config_path)
        cluster.start()
        assert records(node) == PEOPLE
        Site.back_up(cluster)


def test_a_restore_reads_the_versions_of_overwritten_backups(fleet, tmp_path):
    [node] = fleet.cluster.nodes
    with AzureModel(tmp_path / "server") as server:
        bucket = server.make_bucket(versioning=True)
        node.backup["targets"] = [target_in(bucket)]
        back_up_people(fleet.cluster)
        fleet.destroy()
        for name in bucket.names():
            if ".sr" in name:
                bucket.write(name, b"")
        backup_command(fleet, "restore", "--rehearsal", "--target=cloud", "--config", node.config_path)
        node.backup = None
        start_with_subjects(fleet.cluster)
        assert records(node) == PEOPLE


def test_a_restore_lists_only_the_incremental_backups_after_its_full_one(fleet, tmp_path):
    """The added names sort before the first backup, and stand for those of a month (decision 0375)."""
    cluster, [node] = fleet.cluster, fleet.cluster.nodes
    with GcsModel(tmp_path / "server") as server:
        bucket = server.make_bucket()
        node.backup["targets"] = [target_in(bucket)]
        revisions = [back_up_people(cluster)]
        for number in range(6):
            if number % 2 == 0:
                cluster.strongroom("backup", "create")
            revisions.append(put(node, b"bed/%d" % number, b"x"))
            Site.back_up(cluster)
        folder = f"{node.stored_cluster_id()}/incremental/"
        fleet.destroy()
        for number in range(6000):
            bucket.write(f"{folder}0000000000-{number}.sra", b"")

        def plan(*options):
            """Returns the output, and for how many pages of a listing the restore has followed a token."""
            server.log.clear()
            words = "restore", "--dry-run", "--target=cloud", "--config", node.config_path, *options
            output = backup_command(fleet, *words).stdout
            return output, sum("pageToken" in request.query for request in server.requests("objects.list"))

        output, pages = plan()
        assert f"up to        revision {revisions[-1]}\n" in output and "at least" in output
        assert pages <= 3  # all would take six
        for revision in revisions:  # older full backups need more of the listing
            assert f"up to        revision {revision}\n" in plan("--at", str(revision))[0]


def test_a_token_goes_only_to_an_endpoint_that_the_operator_or_a_verified_backup_names(fleet, tmp_path):
    [node] = fleet.cluster.nodes
    with GcsModel(tmp_path / "server") as server:
        bucket = server.make_bucket()
        far, cloud = node.backup["targets"][0], target_in(bucket)
        node.backup["targets"].append(cloud)
        back_up_people(fleet.cluster)
        fleet.destroy()

        # The endpoint and the credentials of S3 do not apply to a further location in another cloud.
        server.log.clear()
        backup_command(fleet, "verify", *options_of(far), "--from", bucket.url, "--config", node.config_path)
        assert server.log

        cloud["endpoint"] = "http://127.0.0.1:1"  # now only the backups name the server
        node.write_config()
        server.log.clear()
        rehearse = ["restore", "--rehearsal", "--target=far", "--config", node.config_path, "--to"]
        done = backup_command(fleet, *rehearse, tmp_path / "unverified")
        assert "only an unverified backup names its endpoint" in done.stderr and not server.log
        backup_command(
            fleet, *rehearse, tmp_path / "verified", "--signed-by", re.search(r"SHA256:\w{64}", done.stdout)[0]
        )
        assert server.log
