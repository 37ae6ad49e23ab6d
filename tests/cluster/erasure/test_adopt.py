# SPDX-License-Identifier: Apache-2.0
"""Tests that `strongroom backup adopt` lets erasures complete after a restore and a recovery (decision 0122)."""

import json

from harness.audit import cluster as audited
from harness.backup.recover import RecoverySource, move, recover
from harness.backup.restore import listing
from harness.backup.takeover import JUST_STOPPED, accept_losses
from harness.cluster import wait_for
from harness.erasure.cluster import deployment  # noqa: F401
from harness.erasure.cluster import erase, put, record_wipes, records, restore_new_cluster, status, wait_complete
from harness.erasure.investigator import Investigator
from harness.settings import reload


def adopt(cluster, *options):
    return [json.loads(line) for line in cluster.strongroom("backup", "adopt", "--json", *options).stdout.splitlines()]


def decrypts(deployment, subject):  # noqa: F811
    return Investigator(deployment.key).read_target(deployment.target).decrypts(subject)


def related_backups(node):
    return {f"{backup.cluster_id:016x}": backup.expires_ms for backup in status(node).readable_backups if backup.cluster_id}


def test_erasures_complete_after_a_restore_and_a_recovery(deployment):  # noqa: F811
    cluster, node = deployment.cluster, deployment.nodes[0]
    section = node.backup
    section["claim_timeout"] = "2s"
    cluster.nodes = [node]
    audited.configure(cluster.nodes)
    cluster.start()
    put(node, b"person/1/old", b"from before the pattern")
    reload(node, {"erasure.subjects": ["person/*/"], "erasure.grace_period": "0"})
    node.subjects = ["person/*/"]
    wait_for(lambda: status(node).state.patterns, "the pattern")
    revisions = [put(node, b"person/%d/notes" % number, b"notes of %d" % number) for number in (1, 2, 3, 4)]
    deployment.wait_backed_up()
    first = node.stored_cluster_id()

    # The restore omits the last write, so the old backups have more than the new cluster.
    assert restore_new_cluster(deployment, "--at", str(revisions[2])).returncode == 0
    deployment.start(section)
    deployment.wait_backed_up()
    assert record_wipes(cluster) == [("cluster", ""), ("member", "n1")]
    erase(cluster, "person/1/", "--wait", "0")
    wait_for(lambda: "backup adopt" in status(node).holders[-1].error, "the erasure to be stuck")
    wait_for(lambda: related_backups(node) == {first: 0}, "the old backups to be listed without an expiry")
    assert "`strongroom backup adopt` lets them expire" in cluster.strongroom("erase", "--status", check=False).stdout
    stored = listing(deployment.target / first)
    rejected = cluster.strongroom("backup", "adopt", "--retire", check=False)
    assert rejected.returncode == 1 and "writes that this cluster lacks" in rejected.stderr
    assert decrypts(deployment, b"person/1/") and status(node).state.completed == 0

    [adopted] = adopt(cluster, "--force")
    assert adopted["backups"] > 0 and listing(deployment.target / first) == stored
    wait_complete(node, 1)
    assert not decrypts(deployment, b"person/1/") and decrypts(deployment, b"person/2/")
    assert related_backups(node)[first] > 0
    for _ in range(2):
        assert [one["backups"] for one in adopt(cluster, first, "--retire")] == [0]
    assert not listing(deployment.target / first) and not related_backups(node)
    assert not status(node).state.previous_clusters
    entries = audited.search(cluster, "--operation", "backup.adopt")
    assert len(entries) == 4 and first in str(entries[-1])

    # A recovered cluster has everything, and needs no force.
    node.kill()
    source = RecoverySource(node)
    move(node, "recovered")
    assert accept_losses(recover(cluster, node, [source], "--takeover-key", deployment.key), JUST_STOPPED).returncode == 0
    deployment.start(section)
    adopt(cluster, "--retire")
    assert not erase(cluster, "person/2/")["complete"]
    assert record_wipes(cluster) == [("cluster", ""), ("member", "n1")]
    wait_complete(node, 2)
    assert not decrypts(deployment, b"person/2/")
    deployment.wait_backed_up()
    assert restore_new_cluster(deployment).returncode == 0
    assert records(deployment.start()) == {b"person/3/notes": b"notes of 3"}
