# SPDX-License-Identifier: Apache-2.0
"""Tests who has access after a point-in-time restore, and what the compliance report shows."""

import contextlib

from harness import failover
from harness.audit import cluster as audited
from harness.audit.report import Report
from harness.audit.report_cluster import add_users, as_ann
from harness.backup.restore import BackedUpCluster
from harness.backup.takeover import SERVED_SINCE, accept_losses, wait_announced
from harness.erasure.cluster import restore_new_cluster
from harness.settings import configure


def back_up(deployment):
    deployment.cluster.strongroom("put", "mark", "x")
    deployment.cluster.strongroom("backup", "create")
    return str(deployment.revision())


def restore(deployment, *options):
    restored = restore_new_cluster(deployment, *options)
    assert restored.returncode == 0, restored.stderr
    deployment.start()


def test_a_restore_to_before_authentication_was_enabled(tmp_path):
    deployment = BackedUpCluster(tmp_path, 1)
    with contextlib.closing(deployment.cluster) as cluster:
        audited.configure(cluster.nodes)
        cluster.start()
        point, moment = back_up(deployment), audited.now()
        back_up(deployment)
        add_users(cluster)
        back_up(deployment)
        restore(deployment, "--at", point)
        Report(cluster, "--until", moment).expect("access", "not met", "Authentication was disabled")
        Report(cluster, "--since", audited.now()).expect_no("access", "Authentication was disabled")


def test_a_restore_to_before_authentication_was_disabled(tmp_path):
    deployment = BackedUpCluster(tmp_path, 1)
    with contextlib.closing(deployment.cluster) as cluster:
        audited.configure(cluster.nodes)
        cluster.start()
        add_users(cluster)
        point, moment = back_up(deployment), audited.now()
        for line in ("user delete ann", "auth disable", "user delete root"):
            cluster.strongroom(*line.split())
        back_up(deployment)
        restore(deployment, "--at", point)
        assert cluster.strongroom("user", "list").stdout.split() == ["app"]
        restored = audited.now()
        Report(cluster, "--since", restored).expect("access", "not met", "Authentication is disabled")
        for line in ("user add root --no-password", "user grant-role root root", "auth enable"):
            cluster.strongroom(*line.split())
        Report(cluster, "--until", moment).expect_no("access", "disabled")
        Report(cluster, "--since", restored).expect("access", "not met", "Authentication was disabled")


def test_a_restore_keeps_the_revocations_of_a_promoted_successor(tmp_path):
    deployment = BackedUpCluster(tmp_path, 1, standbys=1)
    primary, standby = deployment.nodes
    with contextlib.closing(deployment.cluster) as cluster:

        def has_access(password="right"):
            return (
                as_ann(cluster, "put", "b", "x", password=password).returncode == 0,
                cluster.strongroom("get", "mark", client="root", check=False).returncode == 0,
            )

        cluster.pki.client("root")
        cluster.start()
        add_users(cluster)
        point, original = back_up(deployment), primary.stored_cluster_id()
        assert has_access() == (True, True)
        wait_announced(deployment.target, original)
        failover.replicate(cluster)
        primary.kill()
        failover.wait_leaderless([standby])
        failover.promote(cluster)
        configure(standby, {"client.tls.crl": cluster.pki.path("ca.crl")})
        cluster.nodes = [standby]
        cluster.strongroom("user", "passwd", "ann", env={"STRONGROOM_NEW_PASSWORD": "another"})
        cluster.pki.make("revoke", cluster.pki.path("root.crt"))
        cluster.strongroom("cluster", "reload")
        cluster.wait_revoked()
        back_up(deployment)
        wait_announced(deployment.target, standby.stored_cluster_id())
        standby.kill()
        cluster.nodes = [primary]
        restored = accept_losses(restore_new_cluster(deployment, "--cluster", original, "--at", point), SERVED_SINCE)
        assert restored.returncode == 0, restored.stderr
        deployment.start()
        assert has_access() == (False, False) and has_access("another") == (True, False)
