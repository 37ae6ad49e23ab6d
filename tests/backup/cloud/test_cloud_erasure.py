# SPDX-License-Identifier: Apache-2.0
"""Tests erasure, warnings, and locks on real nodes, against the models of Azure Blob Storage and Cloud Storage.

Only the server's clock is advanced. A full backup makes a node list the copies at once, so the tests use `backup create`
before they assert that an erasure is still incomplete.
"""

import contextlib
import datetime
import json
import os
import re

import pytest
from etcd3.etcdrpc import rpc_pb2

from harness import policy
from harness.admin import page
from harness.audit import cluster as audit
from harness.audit.report import Report
from harness.backup.restore import BackedUpCluster
from harness.cloud.azure import AzureModel
from harness.cloud.gcs import GcsModel
from harness.cloud.model import DAY_S
from harness.cluster import wait_for
from harness.command import cli_json
from harness.erasure.cluster import erase, put, record_wipes, records, send, start_with_subjects, status, wait_complete
from harness.failover import lose, promote, replicate
from harness.members import restart, wait_level

WAITS = "soft delete keeps old subject keys until "


class CloudSite(BackedUpCluster):
    """A cluster whose only target is in a bucket of @server."""

    def __init__(self, path, server, size, standbys=0):
        super().__init__(path, size, standbys)
        self.server, self.node = server, self.nodes[0]
        self.is_azure = isinstance(server, AzureModel)
        self.bucket = self.make_bucket()
        self.settings = {
            "name": "far",
            "url": self.bucket.url,
            **self.bucket.policy_settings,
            **self.bucket.node_settings,
        }
        self.node.backup.update(targets=[self.settings], claim_timeout="2s")

    def make_bucket(self):
        return self.server.make_bucket(bearer=True) if self.is_azure else self.server.make_bucket()

    def run(self, **bucket_settings):
        self.bucket.configure(**bucket_settings)
        start_with_subjects(self.cluster)
        for number in 1, 2, 3:
            put(self.node, b"person/%d/a" % number, b"x")
        self.back_up()

    def back_up(self):
        """Makes a full backup, and returns the command's warnings."""
        return self.cluster.strongroom("backup", "create").stderr

    def target_status(self):
        return cli_json(self.cluster, "backup", "status")[0]["targets"][0]

    def wait_error(self, text):
        def error():
            return status(self.node).holders[-1].error

        return wait_for(lambda: text in (found := error()) and found, lambda: f"{text!r} in {error()!r}")

    def erase(self, number, waits_for=WAITS):
        erase(self.cluster, f"person/{number}/", "--wait", "0")
        return self.wait_error(waits_for)

    def assert_destroyed(self, number):
        self.back_up()
        wait_complete(self.node, number)
        assert status(self.node).holders[-1].destroyed == number

    def heads(self):
        return [name for name in self.bucket.names("subjects/") if name.endswith(".srk")]


@pytest.fixture
def size():
    return 1


@pytest.fixture
def standbys():
    return 0


@pytest.fixture(params=[AzureModel, GcsModel], ids=["azure", "gcs"])
def site(request, tmp_path, size, standbys):
    with request.param(tmp_path / "server") as server:
        made = CloudSite(tmp_path, server, size, standbys)
        with contextlib.closing(made.cluster):
            yield made


def test_versions_and_snapshots_of_the_key_are_destroyed(site):
    site.run(versioning=True)
    old = site.bucket.names(site.heads()[0].rpartition("/")[0])
    with site.server.lock:
        for name in old:
            site.bucket.write(name, site.bucket.read(name))
            if site.is_azure:
                site.bucket.snapshot(name)
    assert erase(site.cluster, "person/1/")["complete"]
    assert len(old) >= 2 and not any(site.bucket.copies(name) for name in old)


def test_each_erasure_completes_when_its_own_copies_expire(site):
    site.run()
    site.bucket.configure(soft_delete_days=7)
    until, name = re.match(WAITS + r"(\S+): a soft-deleted copy of (\S+\.srk)", site.erase(1)).groups()
    expires = max(copy.expires for copy in site.bucket.copies(name))
    assert abs(datetime.datetime.fromisoformat(until.replace("Z", "+00:00")).timestamp() - expires) <= DAY_S + 1
    assert WAITS in site.cluster.strongroom("erase", "status").stdout
    certificate = site.cluster.strongroom("erase", "certificate", "person/1/", check=False)
    assert certificate.returncode == 5 and WAITS in " ".join(certificate.stdout.split())
    assert "soft-deleted containers" in certificate.stdout
    Report(site.cluster).expect_event("erasure", f"waits for the target far: {WAITS}")

    site.server.advance(days=4)
    site.erase(2, "erasure 1 waits only until")
    site.assert_destroyed(0)
    restart(site.cluster, site.node)
    site.server.log.clear()
    site.server.advance(days=4)
    wait_complete(site.node, 1)
    site.assert_destroyed(1)
    assert not [request for request in site.server.log if request.method == "DELETE" and "subjects/" in request.key]
    site.server.advance(days=4)
    site.assert_destroyed(2)
    assert status(site.node).holders[-1].error == ""
    assert "signed by SHA256:" in site.cluster.strongroom("erase", "certificate", "person/1/").stdout
    report = Report(site.cluster)
    report.expect_no("erasure", "waits for")
    report.expect("erasure", "not met", "At the target far, erasures are delayed")


def test_turning_soft_delete_off_does_not_hide_earlier_copies(site):
    site.run(soft_delete_days=7)
    site.erase(1)
    site.bucket.configure(soft_delete_days=0)
    site.assert_destroyed(0)
    assert re.search(r"until \d{4}-\d\d-\d\d", status(site.node).holders[-1].error)
    site.server.advance(days=8)
    site.assert_destroyed(1)


def test_a_deleted_hold_and_deleted_later_keys_are_no_rollback(site):
    site.run(soft_delete_days=7)
    head = site.heads()[-1]
    folder, _, fields = head.rpartition("/")
    cluster_id, _, _, version, tag = fields.split("-")
    with site.server.lock:
        for name in (
            f"{0:016}-{0:08}-{0:016}-{0:016}-{0:016}.srk",
            f"{cluster_id}-{999:08}-{999999:016}-{version}-{tag}",
        ):
            site.bucket.write(f"{folder}/{name}", b"x")
            site.bucket.delete(f"{folder}/{name}")
    site.erase(1)
    assert head not in site.heads()
    site.server.advance(days=8)
    site.assert_destroyed(1)


def test_a_former_location_holds_keys_until_its_copies_expire(site):
    site.run(soft_delete_days=7)
    site.settings["subject_keys_url"] = site.make_bucket().url
    site.node.write_config()
    site.cluster.apply_policy()
    wait_for(lambda: "soft delete" not in site.back_up(), "the warning to clear")
    site.erase(1)
    assert len(status(site.node).former_holders) == 1
    site.server.advance(days=8)
    site.assert_destroyed(1)
    assert not status(site.node).former_holders
    assert erase(site.cluster, "person/2/")["complete"]


def test_keys_in_a_separate_bucket_are_locked(site):
    keys = site.make_bucket()
    keys.configure(object_lock=True)
    site.settings.update(subject_keys_url=keys.url, object_lock_mode="compliance", object_lock_days=1)
    site.run(object_lock=True)
    wait_for(
        lambda: "locked: with the subject keys" in site.cluster.strongroom("backup", "status").stdout, "the renewal"
    )
    site.erase(1, waits_for="object lock keeps old subject keys until")


def test_a_restored_cluster_waits_for_the_soft_deleted_keys_of_its_predecessor(site):
    site.run(soft_delete_days=7)
    site.erase(1)
    site.back_up()
    site.end()
    site.cluster.strongroom(
        "backup", "restore", "--target", "far", "--recovery-key", site.key, "--config", site.node.config_path
    )
    site.cluster.start()
    assert list(records(site.node)) == [b"person/2/a", b"person/3/a"]
    wait_for(
        lambda: any(old["has_keys"] and WAITS in old["error"] for old in site.target_status()["superseded"]),
        "the deletion",
    )
    record_wipes(site.cluster)
    site.wait_error(WAITS)
    site.assert_destroyed(0)
    deleted = "deleted the subject keys of a superseded cluster"
    assert deleted not in site.node.log()
    site.server.advance(days=8)
    site.assert_destroyed(1)
    wait_for(lambda: not any(old["has_keys"] for old in site.target_status()["superseded"]), "the keys to be gone")
    wait_for(lambda: deleted in site.node.log(), "the log line")


@pytest.mark.parametrize("standbys", [1])
def test_a_promoted_standby_waits_for_the_soft_deleted_keys_of_its_predecessor(site):
    primary, standby = site.nodes
    site.run(soft_delete_days=7)
    site.erase(1)
    replicate(site.cluster)
    lose([primary])
    promote(site.cluster, "--i-know-they-are-gone")
    site.node, site.cluster.nodes = standby, [standby]
    assert list(records(standby)) == [b"person/2/a", b"person/3/a"]
    wait_for(
        lambda: any(old["has_keys"] and WAITS in old["error"] for old in site.target_status()["superseded"]),
        "the deletion",
    )
    assert record_wipes(site.cluster) == [("cluster", ""), ("member", primary.name)]
    site.wait_error(WAITS)
    site.assert_destroyed(0)
    assert status(standby).state.completed == 0
    site.server.advance(days=8)
    site.assert_destroyed(1)


@pytest.mark.parametrize("size", [3])
def test_every_member_reports_a_harmful_setting_until_it_is_changed(site):
    def wait_reported(value):
        series = rf'backup_deletion_warning{{target="far"}} {value}'
        wait_for(
            lambda: all(re.search(series, page(node, "metrics")) for node in site.nodes), f"the metric to be {value}"
        )

    site.bucket.configure(soft_delete_days=7)
    for node in site.nodes:
        node.write_config()
    site.cluster.start()
    wait_reported(1)
    warning = site.target_status()["deletion_warning"]
    assert re.fullmatch(
        "erasures are delayed, .* for [78] days: .*; or set subject_keys_url to another location", warning
    )
    assert warning in site.back_up() and warning in site.cluster.strongroom("backup", "status").stdout
    assert warning in site.cluster.strongroom("status", "--json", check=False).stdout
    assert any(warning in node.log() for node in site.nodes)

    site.bucket.configure(soft_delete_days=0)
    wait_for(lambda: "erasures" not in site.back_up(), "the warning to clear")
    wait_reported(0)
    site.bucket.configure(retention_days=1)
    wait_for(lambda: "erasures cannot complete, because objects cannot be deleted" in site.back_up(), "the warning")
    wait_reported(1)


def test_an_interrupted_move_of_locked_audit_entries_continues(site):
    def deny_first_index(request):
        if request.method != "GET" and (request.key.endswith(".sri") or b'.sri"' in request.body[:1000]):
            site.server.hook = None
            return site.server.DENIED
        return None

    site.server.hook = deny_first_index
    site.settings.update(object_lock_mode="compliance", object_lock_days=30)
    audit.configure(site.nodes, budget_bytes=512 * 1024)
    site.run(object_lock=True)
    erase(site.cluster, "person/1/")
    for _ in range(20):  # deleting keys that do not exist adds only audit entries
        deletes = [{"request_delete_range": {"key": os.urandom(200).hex().encode()}} for _ in range(70)]
        send(site.node, rpc_pb2.TxnRequest(success=deletes))
    wait_for(lambda: audit.status(site.cluster)["log"]["moved"] > 0, "a move")
    assert site.server.hook is None
    assert all(copy.retain_until > site.server.now() for copy in site.bucket.copies("audit/"))

    # The search that docs/operations/erasure.md gives for the moved entries of an erasure.
    access = [
        f"--{name.replace('_', '-')}={value}"
        for name, value in {**site.bucket.policy_settings, **site.bucket.node_settings}.items()
    ]
    found = audit.search(
        site.cluster,
        "--prefix",
        "person/1/",
        "--operation",
        "erasure,pending",
        "--from",
        site.bucket.url,
        "--recovery-key",
        site.key,
        *access,
    )
    assert found[0]["operation"] == "erasure.erase" and found[0]["entry"] <= audit.status(site.cluster)["log"]["moved"]


def test_the_policy_needs_feature_level_2_and_one_cloud_for_each_target(site):
    def apply(**settings):
        wanted = policy.parse(site.cluster.strongroom("policy", "show").stdout)
        wanted["backup"]["targets"].append({"name": "new", **settings})
        (site.path / "wanted.yaml").write_text(json.dumps(wanted, default=str))
        return site.cluster.strongroom("policy", "apply", site.path / "wanted.yaml", check=False)

    remote = {"url": site.bucket.url, **site.bucket.policy_settings}
    site.node.max_feature_level = 1
    site.node.write_config()
    assert "needs feature level 2" in site.node.run_once().stderr
    site.node.backup["targets"] = [{"name": "far", "url": site.url}]
    site.node.write_config()
    site.cluster.start()
    assert "the same scheme as url" in apply(**remote, subject_keys_url="s3://keys/records").stderr
    for setting in "url", "subject_keys_url":
        error = apply(**{**remote, setting: f"{site.bucket.url}?sv=2023-11-03&sig=SIGNATURE"}).stderr
        assert "must not have a query" in error and "SIGNATURE" not in error
    assert "max_feature_level" in apply(**remote).stderr
    assert "max_feature_level" in apply(url=f"{site.url}-new", subject_keys_url=site.bucket.url).stderr
    site.node.max_feature_level = None
    site.node.backup["targets"].append({**site.settings, "name": "new"})  # for its credentials
    site.node.write_config()
    restart(site.cluster, site.node)
    wait_level(site.cluster, [site.node], 2)
    site.cluster.apply_policy()
    wait_for(lambda: any(name.endswith(".srm") for name in site.bucket.names()), "a backup")
