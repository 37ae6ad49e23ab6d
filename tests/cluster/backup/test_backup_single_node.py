# SPDX-License-Identifier: Apache-2.0
"""Tests backups while only one node has them configured, as during a rolling restart."""


def test_the_only_configured_follower_makes_the_backup(cluster, tmp_path):
    cluster.strongroom("key", "generate", "recovery", "--out", tmp_path / "recovery.pub")
    (tmp_path / "target").mkdir()
    node = cluster.followers()[-1]
    assert node.stop() == 0
    node.backup = {
        "recovery_keys": [tmp_path / "recovery.pub"],
        "targets": [{"name": "far", "url": f"file://{tmp_path}/target"}],
    }
    node.write_config()
    node.start()
    cluster.wait_ready()
    assert "far: full backup" in cluster.strongroom("backup", "create").stdout
