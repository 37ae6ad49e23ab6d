# SPDX-License-Identifier: Apache-2.0
"""Tests backups and failover after all voters were restored from disk snapshots (decision 0141)."""

import os
import shutil

import pytest

from harness.backup.restore import BackedUpCluster
from harness.cluster import wait_for
from harness.erasure.cluster import put
from harness.failover import export_lost, promote, replicate, writes
from harness.faults.space import get

SHORT_LOG = {"log_segment_bytes": 1 << 20, "log_retention_bytes": 1 << 20, "memtable_bytes": 1 << 20}


@pytest.fixture(params=[2, 8])
def rolled_back(tmp_path, request):
    """Its voter has lost five writes that the target and the stopped standby have, and has written .new_keys since."""
    made = BackedUpCluster(tmp_path, size=1, standbys=1, storage=SHORT_LOG)
    request.addfinalizer(made.cluster.close)
    voter, standby = made.nodes
    made.cluster.start()
    put(voter, b"common", b"1")
    made.wait_backed_up()
    voter.stop()
    shutil.copytree(voter.data_dir, tmp_path / "copy")

    def start_and_write(keys):
        voter.start()
        wait_for(lambda: made.cluster.can_read(voter), "the voter to serve")
        for key in keys:
            put(voter, key.encode(), b"1")

    start_and_write(["old"] * 5)
    replicate(made.cluster)
    made.wait_backed_up()
    standby.stop()
    voter.kill()
    shutil.rmtree(voter.data_dir)
    (tmp_path / "copy").rename(voter.data_dir)
    made.manifests = set(made.target.rglob("*.srm"))
    made.new_keys = [f"new/{number}" for number in range(request.param)]
    made.target.rename(tmp_path / "unmounted")
    start_and_write(made.new_keys)
    (tmp_path / "unmounted").rename(made.target)
    return made


def test_no_backup_continues_the_lost_history(rolled_back):
    def added():
        return set(rolled_back.target.rglob("*.srm")) - rolled_back.manifests

    wait_for(lambda: added() or "is of another history" in rolled_back.nodes[0].log(), "the next backup")
    assert not added()


def test_no_snapshot_replaces_the_lost_history(rolled_back):
    cluster, (voter, standby) = rolled_back.cluster, rolled_back.nodes

    def restart():
        voter.stop()
        voter.start()
        wait_for(lambda: cluster.can_read(voter), "the voter to serve")

    def is_truncated():
        put(voter, b"new/0", os.urandom(1000000))
        return not last_segment.exists()

    restart()  # once it has no entry of the reused term, only the snapshot can reveal the rollback
    last_segment = max((voter.data_dir / "log").glob("*.seg"))
    wait_for(is_truncated, "the voter to truncate its log")
    restart()
    standby.start()
    wait_for(lambda: "is of another history" in standby.log() or "snapshot received" in standby.log(), "a snapshot")
    assert "snapshot received" not in standby.log()
    assert get(standby, "old", serializable=True) == b"1"


def test_the_lost_writes_include_reused_revisions(rolled_back):
    cluster, (voter, standby) = rolled_back.cluster, rolled_back.nodes
    voter.kill()
    standby.start()
    wait_for(standby.status, "the standby to start")
    promote(cluster)
    assert writes(export_lost(cluster, voter)) == [("put", key, "1") for key in rolled_back.new_keys]
