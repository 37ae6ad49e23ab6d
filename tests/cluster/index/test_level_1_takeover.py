# SPDX-License-Identifier: Apache-2.0
"""Tests a takeover from feature level 1 whose records violate a unique index that was ready (decision 0430)."""

import contextlib
import shutil

import pytest

from harness.backup import recover as recovering
from harness.backup.access import run
from harness.backup.restore import BackedUpCluster
from harness.backup.takeover import LATER_BACKUPS, SERVED_SINCE, accept_losses, losses
from harness.erasure.cluster import restore_new_cluster

UNENFORCED = "unique index badge is not enforced"


@pytest.fixture
def violated(tmp_path):
    """A stopped cluster. Its revision `duplicated` and the copy `disk` are from before the index, and have a duplicate."""
    made = BackedUpCluster(tmp_path, size=1)
    cluster, [node] = made.cluster, made.nodes
    with contextlib.closing(cluster):
        node.max_feature_level = 1
        node.write_config()
        cluster.start()
        made.wait_backed_up()  # no restore reaches before the first backup
        run(cluster, 'put staff/1 {"badge":"a"}', 'put staff/2 {"badge":"a"}')
        made.duplicated = made.wait_backed_up()
        assert node.stop() == 0
        made.disk = recovering.RecoverySource(node)
        made.disk.data_dir = shutil.copytree(node.data_dir, node.dir / "old")
        cluster.start()
        run(
            cluster,
            'put staff/2 {"badge":"b"}',
            "index create badge --keys staff/* --field $.badge --unique",
            "put z z",
        )
        made.wait_backed_up()
        made.end()
        yield made


def put_duplicate(cluster):
    return cluster.strongroom("put", "staff/3", '{"badge":"a"}', check=False)


def test_a_restore_suspends_the_index_unless_its_cluster_is_held_at_level_1(violated):
    cluster, [node] = violated.cluster, violated.nodes
    rejected = restore_new_cluster(violated, "--at", str(violated.duplicated))
    assert rejected.returncode == 1 and [UNENFORCED in loss for loss in losses(rejected)] == [True], rejected.stdout
    assert "cluster.max_feature_level" in rejected.stdout and not node.data_dir.exists()

    node.max_feature_level = None
    node.write_config()
    done = restore_new_cluster(violated, "--at", str(violated.duplicated))
    assert done.returncode == 0 and UNENFORCED not in done.stdout + done.stderr
    violated.start()
    assert "built again" in put_duplicate(cluster).stderr and ("index_suspended", "badge") in cluster.findings()


@pytest.mark.parametrize("takeover", ["restore", "recovery"])
def test_a_takeover_at_level_1_names_the_index_that_accepts_duplicates(violated, takeover):
    cluster, [node] = violated.cluster, violated.nodes
    if takeover == "restore":
        done = accept_losses(restore_new_cluster(violated, "--at", str(violated.duplicated)), UNENFORCED)
    else:
        recovering.backdate(violated.disk.data_dir)
        rejected = recovering.recover(cluster, node, [violated.disk], "--takeover-key", violated.key)
        done = accept_losses(rejected, LATER_BACKUPS, SERVED_SINCE)
    assert done.returncode == 0 and UNENFORCED in done.stderr, done.stderr
    violated.start()
    assert put_duplicate(cluster).returncode == 0
