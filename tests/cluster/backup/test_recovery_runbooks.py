# SPDX-License-Identifier: Apache-2.0
"""Tests the runbooks for a rehearsed restore, a disaster, and a lost quorum."""

import json
import shutil
import time

import pytest

from harness.backup import recover as recovering
from harness.backup.disasters import recover, restore
from harness.backup.remainders import wait_remainder
from harness.backup.restore import BackedUpCluster, listing, time_between_writes
from harness.backup.takeover import LATER_BACKUPS, OTHER_HISTORY, accept_losses, losses
from harness.cluster import Cluster
from harness.erasure.cluster import PATTERN, erase, put, record_wipes, records, wait_complete
from harness.erasure.investigator import Investigator
from harness.runbook import Runbook, blocks


@pytest.fixture
def deployment(tmp_path, request):
    made = BackedUpCluster(tmp_path, size=getattr(request, "param", 1))
    for node in made.nodes:
        node.backup["claim_timeout"] = "2s"
        node.subjects = [PATTERN]
        node.write_config()
    yield made
    made.cluster.close()


@pytest.fixture
def elsewhere(deployment):
    """Another machine with the same backup section."""
    (deployment.path / "elsewhere").mkdir()
    cluster = Cluster(deployment.path / "elsewhere", 1)
    [node] = cluster.nodes
    node.backup, node.subjects = dict(deployment.nodes[0].backup), [PATTERN]
    node.write_config()
    yield cluster
    cluster.close()


def test_a_report_claims_no_write_that_the_rehearsal_lacks(deployment):
    cluster, [node] = deployment.cluster, deployment.nodes
    cluster.start()
    deployment.wait_backed_up()
    revision = put(node, b"a", b"1")
    announced = time_between_writes()
    put(node, b"a", b"2")
    deployment.wait_backed_up()

    def rehearse(*options):
        deployment.end()
        assert deployment.restore("--rehearsal", *options).returncode == 0
        deployment.start(node.backup)
        return json.loads(
            cluster.strongroom("cluster", "rehearsal-report", "--json", "--disaster-at", announced).stdout
        )

    assert rehearse()["rpo_ms"] > 0
    assert rehearse("--at", announced)["revision"] in (revision, None)


def test_a_rehearsed_restore_writes_nothing_and_reports_its_times(deployment, elsewhere):
    [node] = elsewhere.nodes
    deployment.cluster.start()
    before = time.time()
    revision = put(deployment.nodes[0], b"person/1/notes", b"1")
    deployment.wait_backed_up()
    assert "not a rehearsal" in deployment.cluster.strongroom("cluster", "rehearsal-report", check=False).stderr
    original = deployment.nodes[0].stored_cluster_id()
    deployment.end()
    stored, evidence = listing(deployment.target), deployment.path / "evidence.json"
    for _ in range(2):
        book = Runbook(
            elsewhere,
            "rehearsal",
            node,
            CONFIG=node.config_path,
            RECOVERY_KEY=deployment.key,
            FROM=deployment.url,
            REPORT=evidence,
        )
        book.run_block(blocks("rehearsal")[0])
        book.run_block(blocks("rehearsal")[-1])
        report = json.loads(evidence.read_text())
        assert (report["rehearsal"], report["revision"]) == ("restore", revision)
        assert 0 < report["rpo_ms"] < report["rpo_ms"] + report["rto_ms"] <= (time.time() - before) * 1000
        assert records(node) == {b"person/1/notes": b"1"}
        put(node, b"person/2/notes", b"2")
        erase(elsewhere, "person/1/", "--wait", "0")
        assert node.stop() == 0
        node.start()
        elsewhere.wait_ready()
        assert elsewhere.status().startswith("rehearsal")
        assert "backup create" not in elsewhere.status()
        assert json.loads(elsewhere.strongroom("cluster", "rehearsal-report", "--json").stdout) == report
        for command in ["create"], ["discard", original]:
            assert "is a rehearsal" in elsewhere.strongroom("backup", *command, check=False).stderr
        node.kill()
        shutil.rmtree(node.data_dir)
    assert listing(deployment.target) == stored


@pytest.mark.parametrize("deployment", [3], indirect=True)
@pytest.mark.parametrize("runbook", [restore, recover])
def test_a_runbook_twice_on_the_same_machines(deployment, runbook):
    cluster = deployment.cluster
    cluster.start()
    for number, first in enumerate(cluster.nodes[:2], 1):
        put(first, b"person/%d/notes" % number, b"to erase")
        revision = put(first, b"kept/%d" % number, b"1")
        deployment.wait_backed_up()
        runbook(deployment, first)
        for node in cluster.nodes:
            cluster.strongroom("member", "wait", node.name)
        assert deployment.revision() > revision
        record_wipes(cluster)
        erase(cluster, f"person/{number}/", "--wait", "0")
        wait_complete(first, number)
        assert not Investigator(deployment.key).read_target(deployment.target).decrypts(b"person/%d/" % number)
    assert [cluster.get(f"kept/{number}") for number in (1, 2)] == ["1", "1"]


def test_a_recovery_keeps_the_keys_of_another_history_with_the_same_revisions(deployment):
    cluster, [node] = deployment.cluster, deployment.nodes
    cluster.start()
    put(node, b"person/1/notes", b"in both")
    deployment.wait_backed_up()
    assert node.stop() == 0
    copy = shutil.copytree(node.data_dir, node.dir / "copy")
    cluster.start()
    put(node, b"person/2/notes", b"only in the backups")
    deployment.wait_backed_up()
    node.kill()
    shutil.rmtree(node.data_dir)
    copy.rename(node.data_dir)
    cluster.start()
    put(node, b"person/3/notes", b"reuses the revision")
    node.kill()
    old, source = node.stored_cluster_id(), recovering.RecoverySource(node)
    recovering.backdate(recovering.move(node, "recovered"))
    rejected = recovering.recover(cluster, node, [source], "--takeover-key", deployment.key)
    assert any(OTHER_HISTORY in loss for loss in losses(rejected)), rejected.stdout + rejected.stderr
    assert accept_losses(rejected, OTHER_HISTORY, LATER_BACKUPS).returncode == 0
    cluster.start()
    assert wait_remainder(cluster, old)["has_keys"]
    assert Investigator(deployment.key).read_target(deployment.target).decrypts(b"person/2/")
