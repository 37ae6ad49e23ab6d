# SPDX-License-Identifier: Apache-2.0
"""Tests that a node can maintain a database of its usable size, and keeps accepting writes above it."""

import contextlib
import os

import pytest

from harness.admin import metric
from harness.backup.local import backup_settings
from harness.cluster import wait_for
from harness.encryption.rotation import keys, start, wait_destroyed
from harness.faults import disk
from harness.faults.disk import MIB
from harness.faults.space import put
from harness.settings import reload

pytestmark = pytest.mark.on_disk

DATA_BYTES = 24 * MIB


@pytest.fixture
def node(one_node):
    """A node with its own disk. Its records are incompressible, so a backup is as large as the database."""
    if disk.missing():
        pytest.skip(disk.missing())
    node = one_node.nodes[0]
    node.disk = disk.Disk(node.dir / "disk", 160 * MIB)
    with contextlib.closing(node.disk), contextlib.closing(one_node):
        node.data_dir = node.disk.mountpoint / "data"
        one_node.storage = {"memtable_bytes": MIB, "log_segment_bytes": MIB}
        node.encryption = {"reencrypt_bytes_per_second": 1 << 30}
        start(one_node)
        for number in range(DATA_BYTES // MIB):
            assert put(node, f"record/{number}", os.urandom(MIB)) is None
        wait_for(lambda: metric(node, "db_in_use_bytes") > DATA_BYTES, "the last flush")
        yield node


def used_ratio(node):
    """Returns what the alert compares with 0.8."""
    return metric(node, "db_in_use_bytes") / metric(node, "db_limit_bytes")


def enable_backups(node):
    reload(node, backup_settings(node, "target", claim_timeout="1s"))


def blocked_reasons(node):
    return " ".join(key.get("blocked_reason", "") for key in keys(node.cluster, "data"))


def test_a_half_full_disk_is_reported_and_accepts_writes(node):
    node.disk.fill(leave=DATA_BYTES)
    wait_for(lambda: used_ratio(node) > 1, "the usable size to be exceeded")
    assert ("usable_size_exceeded", node.name) in node.cluster.findings([node])
    assert metric(node, "audit_budget_bytes") < DATA_BYTES / 2
    assert put(node, "more") is None

    node.cluster.strongroom("key", "rotate", "data")
    wait_for(lambda: "of free disk" in blocked_reasons(node), "the lack of space")
    node.disk.empty()
    wait_destroyed(node.cluster)


def test_a_rotation_and_a_restore_test_share_the_space_of_one_copy(node):
    node.disk.fill(leave=DATA_BYTES * 3 // 2)
    wait_for(lambda: 0.8 < used_ratio(node) < 1, "nearly the usable size")
    usable = metric(node, "db_limit_bytes")

    # A partial snapshot delays the rotation, until the test has prevented the restart by hiding the master key.
    snapshot = node.data_dir / "incoming" / "state" / "data.mdb"
    snapshot.parent.mkdir(parents=True)
    snapshot.write_bytes(bytes(DATA_BYTES // 2))
    node.cluster.strongroom("key", "rotate", "data")
    wait_for(lambda: "another copy" in blocked_reasons(node), "the rotation to wait")
    hidden_key = node.master_key_path.rename(node.dir / "hidden")
    snapshot.unlink()
    wait_for(lambda: metric(node, "disk_copy_bytes") > DATA_BYTES, "the copy")
    wait_for(lambda: metric(node, "db_limit_bytes") == pytest.approx(usable, rel=0.06), "the same usable size")
    assert put(node, "more") is None

    enable_backups(node)
    wait_for(lambda: "restore test passed" in node.log(), "the rotation to yield to the test")
    hidden_key.rename(node.master_key_path)
    wait_destroyed(node.cluster)
    assert "restore test delayed" in node.log()
    assert "class=disk" not in node.log() and "of free disk" not in node.log()
