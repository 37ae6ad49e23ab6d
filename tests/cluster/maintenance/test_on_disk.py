# SPDX-License-Identifier: Apache-2.0
"""Tests that the Raft log uses direct I/O only where the disk and the configuration allow it."""

import os
import pathlib
import re

import pytest

from harness.cluster import Cluster
from harness.faults import disk

pytestmark = pytest.mark.on_disk


def writes_directly(node):
    process = pathlib.Path(f"/proc/{node.process.pid}")
    found = disk.run_as_root("find", process / "fd", "-lname", "*.seg", "-printf", "%f ").stdout.split()
    fdinfo = disk.run_as_root("cat", *(process / "fdinfo" / fd for fd in found), "/dev/null").stdout
    flags = [int(number, 8) for number in re.findall(r"flags:\s*(\d+)", fdinfo)]
    (written,) = [each for each in flags if each & os.O_RDWR]
    return bool(written & os.O_DIRECT)


@pytest.mark.skipif(disk.missing() is not None, reason=str(disk.missing()))
@pytest.mark.parametrize("sector, buffered, direct", [(512, "no", True), (512, "yes", False), (4096, "no", False)])
def test_the_log_is_written_directly_where_that_works(tmp_path, sector, buffered, direct):
    cluster = Cluster(
        tmp_path, 1, storage={"log_segment_bytes": disk.MIB, "disk_reserve_bytes": 0, "log_buffered_io": buffered}
    )
    node = cluster.nodes[0]
    own = disk.Disk(node.dir / "disk", sector=sector)
    try:
        node.data_dir = own.mountpoint / "data"
        node.write_config()
        cluster.start()
        cluster.put("k", "1")
        assert writes_directly(node) == direct
        node.kill()
        cluster.start()
        assert cluster.get("k") == "1"
    finally:
        cluster.close()
        own.close()
