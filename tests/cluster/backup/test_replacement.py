# SPDX-License-Identifier: Apache-2.0
"""Tests that `backup adopt` fences the nodes of the cluster that was restored or recovered (decision 0199)."""

import shutil

import pytest

from harness.backup.disasters import recover, restore
from harness.backup.restore import BackedUpCluster
from harness.cluster import Cluster, wait_for
from harness.failover import EXIT_SUPERSEDED, lose


@pytest.fixture
def deployment(tmp_path, request):
    made = BackedUpCluster(tmp_path, size=getattr(request, "param", 1))
    yield made
    made.cluster.close()


@pytest.fixture
def elsewhere(deployment):
    """A machine with its own CA, which the old node can learn of only through the target."""
    (deployment.path / "elsewhere").mkdir()
    cluster = Cluster(deployment.path / "elsewhere", 1)
    cluster.nodes[0].backup = dict(deployment.nodes[0].backup)
    yield cluster
    cluster.close()


def restore_on(elsewhere, deployment):
    [node] = elsewhere.nodes
    node.write_config()
    deployment.wait_backed_up()
    elsewhere.strongroom("backup", "restore", "--config", node.config_path, "--recovery-key", deployment.key,
                         "--new-policy", "--from", deployment.url)
    node.start()
    elsewhere.wait_ready()


def share_ca(elsewhere, cluster):
    [node] = elsewhere.nodes
    for path in [*elsewhere.pki.dir.glob("*.crt"), *elsewhere.pki.dir.glob("*.key")]:
        path.unlink()
    for name in "ca.crt", "ca.key":
        shutil.copy(cluster.pki.dir / name, elsewhere.pki.dir)
    elsewhere.pki.node(node.name, node.address)
    for name in "app", "root":
        elsewhere.pki.client(name)


@pytest.mark.parametrize("deployment", [3], indirect=True)
@pytest.mark.parametrize("runbook", [restore, recover])
def test_an_old_quorum_that_returns_after_the_runbook_stops(deployment, runbook):
    cluster, (first, *others) = deployment.cluster, deployment.nodes
    for node in cluster.nodes if runbook is recover else []:
        node.backup = None  # so only a peer can report the replacement
        node.write_config()
    cluster.start()
    cluster.put("a", "1")
    if first.backup:
        deployment.wait_backed_up()
    lose(others)
    for node in others:
        shutil.copytree(node.data_dir, node.dir / "returns")
        node.start()
    runbook(deployment, first)
    lose(others)
    assert first.stop() == 0
    first.start()
    for node in others:
        shutil.rmtree(node.data_dir)
        (node.dir / "returns").rename(node.data_dir)
    for _ in "with the new cluster", "without it":
        for node in others:
            node.start()
        for node in others:
            assert node.wait_exit() == EXIT_SUPERSEDED
            assert f"restored or recovered cluster {first.stored_cluster_id()}" in node.log()
        if first.is_running():
            first.kill()
        shutil.rmtree(deployment.target / "owner", ignore_errors=True)
    config = "--config", others[0].config_path
    assert "node unfence" in others[0].log()
    assert "cluster recover" in cluster.strongroom("node", "export-lost", *config, check=False).stderr
    assert "make sure that it is stopped" in cluster.strongroom("node", "unfence", *config, "--reason", "a test").stderr


def test_only_a_successful_adoption_fences_and_that_can_be_undone(deployment, elsewhere):
    cluster, [old], [new] = deployment.cluster, deployment.nodes, elsewhere.nodes
    old.administrators = ["app"]
    old.backup["claim_timeout"] = "20s"  # so that a loaded machine does not make it silent
    old.write_config()
    cluster.start()
    cluster.put("a", "1")
    share_ca(elsewhere, cluster)
    restore_on(elsewhere, deployment)
    rejected = elsewhere.strongroom("backup", "adopt", check=False)
    assert "owns the target" in rejected.stderr and "is replaced" not in rejected.stdout
    assert "can stop its nodes" in rejected.stderr
    assert cluster.get("a") == "1"
    assert "is replaced" in elsewhere.strongroom("backup", "adopt", "--take-over").stdout
    assert old.wait_exit() == EXIT_SUPERSEDED

    new.kill()
    unfence = "node", "unfence", "--config", old.config_path, "--reason", "it was a test"
    wait_for(lambda: cluster.strongroom(*unfence, check=False).returncode == 0, "the heartbeat to time out")
    old.start()
    cluster.wait_ready()
    wait_for(lambda: f"previous={new.stored_cluster_id()}" in old.log(), "the old cluster to take its target back")
    assert cluster.get("a") == "1"


@pytest.mark.parametrize("signer", ["of another CA", "not listed", "not root"])
def test_a_recovery_key_and_a_target_do_not_stop_the_cluster(deployment, elsewhere, signer):
    cluster, [old] = deployment.cluster, deployment.nodes
    old.administrators = None if signer == "not root" else ["app"]
    old.write_config()
    cluster.start()
    if signer != "of another CA":
        share_ca(elsewhere, cluster)
    restore_on(elsewhere, deployment)
    if signer == "not root":
        for words in "user add root --no-password", "user grant-role root root", "auth enable":
            cluster.etcdctl(*words.split())
    elsewhere.strongroom("backup", "adopt", "--take-over", "--force", client="root" if signer == "not listed" else "app")
    wait_for(lambda: "ignoring a successor" in old.log(), "the old node to read the replacement")
    assert ("signer is not in" in old.log()) == (signer != "of another CA")
    assert old.stop() == 0
