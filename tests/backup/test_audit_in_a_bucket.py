# SPDX-License-Identifier: Apache-2.0
"""Tests restoring the audit log from a bucket after fault injection. tests/cluster/audit/test_audit_retention.py
covers a directory target."""

from harness.audit.cluster import Chaos, configure, status, verify
from harness.backup.ceph import REGION
from harness.backup.fleet import Fleet
from harness.runner.soak import soak_only


@soak_only
def test_the_audit_log_is_restored_from_a_bucket(new_s3, tmp_path):
    s3 = new_s3(tmp_path)
    fleet = Fleet(s3, tmp_path)
    cluster = fleet.cluster
    configure(cluster.nodes)
    try:
        fleet.start()
        chaos = Chaos(cluster, 8)
        head = status(cluster)["log"]["head"]
        cluster.put("the", "end")
        fleet.wait_backed_up(cluster.revision())
        fleet.destroy()
        del cluster.nodes[1:]
        cluster.strongroom(
            "backup",
            "restore",
            "--from",
            s3.url,
            "--endpoint",
            s3.ceph.endpoint,
            "--region",
            REGION,
            "--ca-file",
            s3.ceph.ca,
            "--credentials-file",
            tmp_path / "credentials",
            "--recovery-key",
            fleet.recovery_key,
            "--config",
            cluster.nodes[0].config_path,
        )
        cluster.start()
        chaos.check(cluster, cluster.nodes[0])
        assert verify(cluster, "--anchor", head)
    finally:
        cluster.close()
