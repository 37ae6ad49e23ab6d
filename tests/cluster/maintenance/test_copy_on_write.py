# SPDX-License-Identifier: Apache-2.0
"""Tests a full disk on a file system that needs free space even to overwrite a file."""

import contextlib

import pytest

from harness.cluster import wait_for
from harness.faults import disk
from harness.faults.space import get, put

pytestmark = pytest.mark.skipif(disk.missing_btrfs() is not None, reason=str(disk.missing_btrfs()))


@pytest.fixture
def node(one_node):
    only = one_node.nodes[0]
    one_node.storage = {"log_segment_bytes": 4 * disk.MIB, "disk_reserve_bytes": 4 * disk.MIB}
    only.disk = disk.Disk(only.dir / "disk", 128 * disk.MIB, mkfs=disk.BTRFS)
    with contextlib.closing(only.disk), contextlib.closing(one_node):
        only.data_dir = only.disk.mountpoint / "data"
        only.write_config()
        one_node.start()
        assert put(only, "kept", b"kept") is None
        yield only


def delete(node):
    """Returns whether a write that needs no space in the database succeeds."""
    return node.cluster.etcdctl("del", "absent", check=False).returncode == 0


def expect_recovered(node):
    node.disk.empty()
    wait_for(lambda: put(node, "after") is None, "the node to accept puts again")
    assert node.is_running() and get(node, "kept") == b"kept"


def test_the_log_is_overwritten_in_place(node):
    node.disk.exhaust()
    assert all(delete(node) for _ in range(20))
    assert get(node, "kept") == b"kept"
    expect_recovered(node)
    assert "restarting" not in node.log()


def test_a_node_whose_log_shares_its_blocks_waits_for_space(node):
    """After a snapshot, Btrfs behaves as ZFS always does, and as XFS does after a reflink."""
    snapshot = ["btrfs", "subvolume", "snapshot", "-r", node.disk.mountpoint, node.disk.mountpoint / "snapshot"]
    disk.run_as_root(*snapshot).check_returncode()
    node.disk.exhaust()
    wait_for(lambda: not delete(node), "a write to fail")
    wait_for(lambda: "a write ran out of disk space; restarting" in node.log(), "the node to restart")
    expect_recovered(node)
