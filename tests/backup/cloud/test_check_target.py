# SPDX-License-Identifier: Apache-2.0
"""`strongroom backup check-target` reports what a server really does, and harms nothing that is stored there."""

import datetime
import json
import os
import queue
import signal
import subprocess

import pytest
import yaml

from harness.backup.fleet import Fleet
from harness.backup.proxy import Fault, Faults
from harness.cloud.azure import AzureModel
from harness.cloud.bucket import TOKEN
from harness.cloud.emulators import Azurite, FakeGcs
from harness.cloud.gcs import GcsModel
from harness.cloud.model import LOSE_REQUEST, Response
from harness.cluster import LONG_TIMEOUT_S, ROOT, STRONGROOM
from harness.runbook import blocks_of

COMMAND = [STRONGROOM, "backup", "check-target"]
LOCK = ["--object-lock-mode=compliance", "--no-wait"]
INCOMPLETE, USAGE, UNMET = 1, 2, 8
PLAIN = {"backups": "yes", "pruning": "yes", "erasure": "yes", "immutability": "unknown", "residency": "unknown"}


@pytest.fixture(params=[AzureModel, GcsModel])
def service(request, tmp_path):
    with request.param(tmp_path / "server") as server:
        yield server


@pytest.fixture
def identity(service, monkeypatch):
    """Lets the server also act as the metadata service. Azure Resource Manager accepts no account key."""
    token = json.dumps({"access_token": TOKEN, "expires_in": 3600, "token_type": "Bearer"}).encode()
    service.hook = lambda request: (
        Response(200, {"Metadata-Flavor": "Google"}, token) if request.path.endswith("/token") else None
    )
    monkeypatch.setenv("AZURE_POD_IDENTITY_AUTHORITY_HOST", service.endpoint)
    monkeypatch.setenv("GCE_METADATA_HOST", f"127.0.0.1:{service.port}")


def options_of(bucket):
    settings = {"from": bucket.url, **bucket.policy_settings, **bucket.node_settings}
    return [f"--{name.replace('_', '-')}={value}" for name, value in settings.items()]


def run(*options, code=0, env=None):
    done = subprocess.run(
        [*COMMAND, *options], capture_output=True, text=True, timeout=LONG_TIMEOUT_S, env={**os.environ, **(env or {})}
    )
    assert done.returncode == code, done.stdout + done.stderr
    return done


def is_late_part(name, is_unfinished):
    """A busy server can store a part of the aborted upload at any later time, even after the command's cleanup."""
    return is_unfinished and "/check-" in f"/{name}" and name.endswith("/aborted")


def copies_of(bucket):
    return [copy for copy in bucket.copies() if not is_late_part(copy.key, copy.kind == "unfinished")]


class Check:
    """Runs the command. tests, texts, and left describe the location of the backups."""

    def __init__(self, *options, **more):
        self.report = json.loads(run(*options, "--json", **more).stdout)
        location = self.report["locations"][0]
        self.tests = {row["name"]: row["result"] for row in location["tests"]}
        self.texts = {row["name"]: row["text"] for row in location["tests"]}
        self.guarantees = {row["name"]: row["result"] for row in self.report["guarantees"]}
        self.left = [
            copy for copy in location["left"] if not is_late_part(copy["object"], "unfinished" in copy["copy"])
        ]
        self.folder = location["folder"]


def seconds_left(copy, server):
    return datetime.datetime.fromisoformat(copy["until"]).timestamp() - server.now()


def test_a_directory_is_left_as_it_was(tmp_path):
    (tmp_path / "subjects").mkdir()
    (tmp_path / "subjects/keys").write_text("keys")
    check = Check(f"--from=file://{tmp_path}", "--region=here", "--allowed-region=here")
    assert check.guarantees == {**PLAIN, "immutability": "no"}
    assert check.tests["region"] == "not observed" and "snapshots" in check.report["not_visible"]
    assert sorted(path.name for path in tmp_path.rglob("*")) == ["keys", "subjects"]
    assert "yes" not in Check(f"--from=file://{tmp_path}/unmounted", code=INCOMPLETE).guarantees.values()


@pytest.mark.parametrize(
    "options, message",
    [
        ([], "either --from"),
        (["--target=far"], "no backup target far"),
        (["--from=ftp://a"], "azure://"),
        (["--from=s3://bucket", "--subject-keys-url=gs://bucket"], "same scheme"),
        (["--from=gs://bucket", "--object-lock-mode=on"], "governance or compliance"),
    ],
)
def test_invalid_options(options, message):
    assert message in run(*options, code=USAGE).stderr


def test_ceph_enforces_a_lock_whose_object_is_deleted_afterward(locked, tmp_path):
    fleet = Fleet(locked, tmp_path)
    node = fleet.cluster.nodes[0]
    node.backup["targets"][0].update(object_lock_mode="compliance", object_lock_days=30)
    node.write_config()
    check = Check("--config", node.config_path, "--target=far")
    fleet.cluster.close()
    assert check.guarantees == {**PLAIN, "immutability": "yes"} and check.tests["versions"] == "ok"
    assert check.left == []
    for listing in "versions", "uploads":
        assert locked.client.call("GET", f"/{locked.bucket}", {listing: ""}).values("Key") == []


def test_ceph_without_locks_or_a_named_region(s3):
    """The proxy reports an empty region, which a node accepts as any."""

    def hide_region(request):
        if request.path.rstrip("/") == f"/{s3.bucket}" and request.query in ("", "location="):
            return Fault(response=(200, {}, b"<LocationConstraint/>" if request.query else b""))
        return None

    with Faults(s3.ceph, hide_region) as proxy:
        check = Check(
            "--from",
            s3.url,
            "--endpoint",
            proxy.endpoint,
            "--ca-file",
            s3.ceph.ca,
            "--region=mars",
            "--allowed-region=mars",
            *LOCK,
            env=s3.environment,
            code=UNMET,
        )
    assert check.guarantees == {**PLAIN, "backups": "no", "immutability": "no"}
    assert check.tests["region"] == "not observed"


@pytest.mark.parametrize("versioning", [False, True])
def test_a_bucket_is_left_as_it_was(service, versioning):
    bucket = service.make_bucket(versioning=versioning)
    others = [bucket.write(name, b"other") for name in ("subjects/keys", "check-0000000000000000/small")]
    aws = {"AWS_REGION": "mars", "AWS_ENDPOINT_URL": "http://127.0.0.1:1", "AWS_PROFILE": "other"}
    check = Check(*options_of(bucket), env=aws)
    assert check.guarantees == PLAIN and check.tests["versions"] == ("ok" if versioning else "not observed")
    assert check.left == [] and copies_of(bucket) == others


def test_soft_delete_delays_erasure(service):
    bucket = service.make_bucket(soft_delete_days=7)
    check = Check(*options_of(bucket), code=UNMET)
    assert check.guarantees == {**PLAIN, "pruning": "limited", "erasure": "limited"}
    assert "for 7 days" in check.texts["deletion"]
    assert sorted(bucket.key(copy["object"]) for copy in check.left) == sorted(copy.key for copy in copies_of(bucket))
    assert all(6 < seconds_left(copy, service) / 86400 < 8.1 for copy in check.left)


@pytest.mark.parametrize("settings", [{"retention_days": 365}, {"denied": {"delete"}}], ids=["retention", "denied"])
def test_a_bucket_that_deletes_nothing_gets_no_large_object_and_proves_no_lock(service, settings):
    bucket = service.make_bucket(object_lock=True, **settings)
    check = Check(*options_of(bucket), *LOCK, code=UNMET)
    assert check.guarantees == {**PLAIN, "backups": "unknown", "pruning": "no", "erasure": "no"}
    assert check.tests["lock enforced"] == check.tests["large upload"] == "not tested"
    assert f"remove {check.folder}" in check.texts["deletion"]
    assert len(check.left) == len(bucket.copies()) and sum(len(copy.content) for copy in bucket.copies()) < 2000


def test_a_lock_on_a_stored_key_prevents_erasure(service):
    bucket, number = service.make_bucket(object_lock=True), f"{1:016x}"
    head = bucket.write(f"subjects/{number}/{number}-00000001-{number}-{number}-{number}.srk", b"keys")
    for head.hold, head.retain_until, text in (
        (True, 0, "has a hold"),
        (False, service.now() + 15 * 86400, "is locked until"),
    ):
        check = Check(*options_of(bucket), code=UNMET)
        assert check.guarantees == {**PLAIN, "erasure": "no"} and text in check.texts["keys unlocked"]
    service.advance(days=1)  # what is left is no more than the cluster's own lock
    assert "1 of 1" in Check(*options_of(bucket)).texts["keys unlocked"]


def test_erasure_needs_a_listing_beside_the_backups_even_if_the_keys_are_elsewhere(tmp_path):
    with GcsModel(tmp_path / "server") as server:
        bucket, keys = server.make_bucket(denied={"buckets.get"}), server.make_bucket()
        check = Check(*options_of(bucket), "--subject-keys-url", keys.url, code=UNMET)
    assert (check.tests["stored keys"], check.guarantees["erasure"]) == ("failed", "no")


def test_a_lock_is_short_by_the_clock_of_the_server(service):
    bucket = service.make_bucket(object_lock=True)
    service.advance(days=-400)
    check = Check(*options_of(bucket), "--object-lock-mode=governance", "--no-wait")
    assert check.tests["lock enforced"] == "ok" and check.guarantees["immutability"] == "limited"
    [left], [copy] = check.left, copies_of(bucket)
    assert len(copy.content) == 1 and copy.retain_until - service.now() <= 15 and seconds_left(left, service) <= 15


def test_a_lock_that_is_stored_but_not_enforced(service):
    bucket = service.make_bucket(object_lock=True)

    def unlock(request):
        if request.method == "DELETE":
            for copy in bucket.copies():
                copy.retain_until = 0

    service.hook = unlock
    check = Check(*options_of(bucket), *LOCK, code=UNMET)
    assert (check.tests["lock stored"], check.tests["lock enforced"]) == ("ok", "failed")
    assert check.guarantees == {**PLAIN, "immutability": "no"}


def test_a_bucket_in_another_region(service, identity):
    bucket = service.make_bucket()
    options = [*options_of(bucket), "--allowed-region", bucket.location]
    if isinstance(service, AzureModel):
        options += ["--resource-group", bucket.resource_group]
    bucket.configure(location="far-away")
    assert Check(*options, code=UNMET).guarantees == {**PLAIN, "backups": "no", "residency": "no"}


def test_an_interrupted_check_cleans_up(service):
    bucket, started = service.make_bucket(versioning=True), queue.Queue()

    def interrupt(request):
        if len(request.body) > 1 << 20:
            service.hook = None
            started.get().send_signal(signal.SIGINT)

    service.hook = interrupt
    with subprocess.Popen(
        [*COMMAND, *options_of(bucket)], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as process:
        started.put(process)
        _, errors = process.communicate(timeout=LONG_TIMEOUT_S)
    assert process.returncode == INCOMPLETE and "interrupted" in errors and copies_of(bucket) == []


def test_an_outage_proves_nothing(service, s3, tmp_path):
    bucket, fleet = service.make_bucket(), Fleet(s3, tmp_path)
    node = fleet.cluster.nodes[0]
    node.backup["targets"] = [
        {"name": "far", "url": bucket.url, **bucket.policy_settings, **bucket.node_settings, "max_attempts": 1}
    ]
    node.write_config()
    service.hook = lambda request: LOSE_REQUEST if request.method == "DELETE" else None
    check = Check("--config", node.config_path, "--target=far", code=INCOMPLETE)
    fleet.cluster.close()
    assert set(check.guarantees.values()) == {"unknown"} and len(check.left) == len(bucket.copies()) > 0


def test_the_policy_and_the_output_in_the_guide(service, identity, tmp_path):
    page = ROOT / "docs/operations" / ("azure.md" if isinstance(service, AzureModel) else "cloud-storage.md")
    policy = yaml.safe_load(blocks_of(page, "yaml")[0])
    [target] = policy["backup"]["targets"]
    bucket, keys = service.make_bucket(object_lock=True, soft_delete_days=7), service.make_bucket(object_lock=True)
    target.update(url=bucket.url, subject_keys_url=keys.url, endpoint=service.endpoint)
    subprocess.run(
        [STRONGROOM, "key", "generate", "recovery", "--out", tmp_path / "key"], check=True, capture_output=True
    )
    policy["backup"]["recovery_keys"] = [str(tmp_path / "key")]
    (tmp_path / "policy.yaml").write_text(yaml.safe_dump(policy))
    output = run("--policy", tmp_path / "policy.yaml", "--target", target["name"], "--no-wait").stdout
    assert blocks_of(page, "console")[0].split("...")[1] in output
    assert f"{keys.url} (subject keys)" in output and len(copies_of(keys)) == 1  # the locked test object
    assert "soft delete keeps deleted backups for a time\n" in output  # with no advice to turn it off

    target["subject_keys_url"] = service.make_bucket().url
    (tmp_path / "policy.yaml").write_text(yaml.safe_dump(policy))
    check = Check("--policy", tmp_path / "policy.yaml", "--target", target["name"], "--no-wait", code=UNMET)
    assert (check.guarantees["backups"], check.guarantees["immutability"]) == ("yes", "limited")


def test_azurite_has_neither_versions_nor_locks(tmp_path):
    with Azurite(tmp_path) as server:
        check = Check(*options_of(server.make_bucket()), *LOCK, code=UNMET)
    assert check.guarantees == {**PLAIN, "backups": "no", "immutability": "no"}
    assert {name: result for name, result in check.tests.items() if result != "ok"} == {
        "region": "not tested",
        "versions": "not observed",
        "lock stored": "failed",
        "lock enforced": "not tested",
    }


def test_fake_gcs_server_has_versions_but_no_locks(tmp_path):
    with FakeGcs(tmp_path) as server:
        check = Check(*options_of(server.make_bucket(versioning=True)), *LOCK, code=UNMET)
    assert check.guarantees["immutability"] == "no"
    assert {name: result for name, result in check.tests.items() if result != "ok"} == {
        "region": "not tested",
        "lock stored": "failed",
        "lock enforced": "not tested",
    }
