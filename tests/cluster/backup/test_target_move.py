# SPDX-License-Identifier: Apache-2.0
"""Tests restores after a cluster has moved to another backup target."""

import shutil
from contextlib import closing

from harness.backup.restore import BackedUpCluster
from harness.backup.takeover import LATER_BACKUPS, accept_losses
from harness.cluster import wait_for
from harness.command import findings
from harness.erasure.cluster import PATTERN, put


def test_a_former_target_is_restored_only_on_request(tmp_path):
    deployment = BackedUpCluster(tmp_path, size=1)
    [node] = deployment.nodes
    node.subjects = [PATTERN]
    node.write_config()
    (tmp_path / "new").mkdir()
    old, new = f"file://{deployment.target}", f"file://{tmp_path}/new"

    def use_targets(**urls):
        def is_backed_up():
            created = cluster.strongroom("backup", "create", check=False)
            return created.returncode == 0 and {
                name for name in ("far", "new") if f"{name}: " in created.stdout
            } == set(urls)

        cluster.apply_policy({"backup.targets": [{"name": name, "url": url} for name, url in urls.items()]})
        wait_for(is_backed_up, f"a backup to exactly {list(urls)}")

    with closing(deployment.cluster) as cluster:
        cluster.start()
        deployment.wait_backed_up()
        put(node, b"person/1/notes", b"before")
        before = deployment.wait_backed_up()
        use_targets(new=new)
        cluster.strongroom("backup", "remove-target", "far")
        put(node, b"person/1/notes", b"after")
        after = cluster.revision()
        cluster.strongroom("backup", "create")

    def restore(*options):
        shutil.rmtree(node.data_dir, ignore_errors=True)
        return cluster.strongroom(
            "backup",
            "restore",
            "--config",
            node.config_path,
            "--recovery-key",
            deployment.key,
            "--json",
            *options,
            check=False,
        )

    def restored_revision(result):
        assert result.returncode == 0, result.stderr
        return findings(result)["created"]["restored_revision"]

    assert "specify either --from" in restore().stderr and not node.data_dir.exists()
    assert restored_revision(restore("--from", new)) == after
    assert restored_revision(accept_losses(restore("--target", "far"), LATER_BACKUPS)) == before
    shutil.rmtree(deployment.target / "subjects")
    assert restored_revision(accept_losses(restore("--from", old, "--from", new), LATER_BACKUPS)) == before
