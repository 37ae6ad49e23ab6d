# SPDX-License-Identifier: Apache-2.0
"""A cluster does not need the place of its backups: it starts, serves and stops whatever that does."""

import os
import time

import pytest

from harness.backup.local import DAY_MS, backup_cluster
from harness.cluster import BUILD, wait_for
from harness.faults.disk_errors import faults

__all__ = ["faults", "backup_cluster"]  # fixtures


def test_nodes_start_while_the_file_server_is_late(backup_cluster):
    there = backup_cluster(full_interval="1d")
    cluster = there.cluster
    there.target.rmdir()
    cluster.start()
    cluster.put("a", "1")
    failure = wait_for(lambda: there.status()["full"].get("failure"), "the failure to be told")
    assert "No such file" in failure
    there.target.mkdir()
    there.wait_snapshots(1)


@pytest.mark.skipif("asan" in BUILD.name or "tsan" in BUILD.name,
                    reason="a sanitizer's own calls come first")
def test_a_node_stops_although_a_mount_hangs(backup_cluster, faults):
    there = backup_cluster(full_interval="1d")
    cluster = there.cluster
    for node in cluster.nodes:
        node.environment = {**os.environ, "LD_PRELOAD": str(faults),
                            "STRONGROOM_FAULTS": str(node.dir / "faults")}
        (node.dir / "faults").write_text("sync /target/ 0\n")
    cluster.start()
    wait_for(lambda: there.status()["full"].get("claimed_by"), "somebody to ship")
    time.sleep(1)  # until the first put ends, which is a probe
    for node in cluster.nodes:
        began = time.monotonic()
        assert node.stop() == 0
        assert time.monotonic() - began < 20
    for node in cluster.nodes:
        (node.dir / "faults").unlink()
        node.start()
    cluster.wait_ready()
    there.wait_snapshots(1)
