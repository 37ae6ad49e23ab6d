# SPDX-License-Identifier: Apache-2.0
"""Tests a cluster that moves to another backup target, or whose target moves to another address."""

import shutil
from contextlib import closing

from harness.backup.access import back_up_changes, run
from harness.backup.restore import BackedUpCluster
from harness.backup.site import Site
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


def change_url(site, directory):
    site.cluster.apply_policy({"backup.targets": [{"name": "far", "url": f"file://{directory}"}]})


def backup_status(site):
    return site.cluster.strongroom("backup", "status", check=False).stdout


def test_the_backups_follow_their_storage_to_a_new_url(tmp_path):
    with closing(Site(tmp_path)) as site:
        site.run()
        assert site.first.stop() == 0
        moved = site.target.rename(tmp_path / "mounted")
        site.cluster.start()
        change_url(site, moved)
        run(site.cluster, "backup create")
        status = backup_status(site)
        assert "stored: 2 full backups" in status and "missing" not in status


def test_a_url_that_is_changed_back_writes_nothing_to_the_mount_point(tmp_path):
    with closing(Site(tmp_path)) as site:
        site.run()
        (tmp_path / "new").mkdir()
        change_url(site, tmp_path / "new")
        back_up_changes(site.cluster)
        assert site.first.stop() == 0  # so that no upload is in flight
        shutil.rmtree(site.target)
        site.target.mkdir()
        site.cluster.start()
        change_url(site, site.target)
        run(site.cluster, "backup create --no-wait")
        wait_for(lambda: list(site.target.iterdir()) or "mount it" in backup_status(site), "an attempt at the target")
        assert list(site.target.iterdir()) == []
