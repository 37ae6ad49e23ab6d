# SPDX-License-Identifier: Apache-2.0
"""How a node writes depends on its disk, and on the oldest member of its cluster."""

import os
import pathlib
import re

import pytest

from harness.cluster import Cluster, wait_for
from harness.faults import disk
from harness.members import epoch, set_level

SHORT_FORM = 2  # storage/mvcc/lmdb/lmdb_format.h


def writes_directly(node):
    process = pathlib.Path(f"/proc/{node.process.pid}")
    found = disk.run_as_root("find", process / "fd", "-lname", "*.seg", "-printf", "%f ").stdout.split()
    told = disk.run_as_root("cat", *(process / "fdinfo" / fd for fd in found), "/dev/null").stdout
    flags = [int(number, 8) for number in re.findall(r"flags:\s*(\d+)", told)]
    (written,) = [each for each in flags if each & os.O_RDWR]
    return bool(written & os.O_DIRECT)


@pytest.mark.skipif(disk.missing() is not None, reason=str(disk.missing()))
@pytest.mark.parametrize("sector, buffered, direct", [(512, "no", True), (512, "yes", False),
                                                      (4096, "no", False)])
def test_the_log_is_written_directly_where_that_works(tmp_path, sector, buffered, direct):
    cluster = Cluster(tmp_path, 1, storage={"log_segment_bytes": disk.MIB, "disk_reserve_bytes": 0,
                                            "log_buffered": buffered})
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


def has_short_form(node):
    content = (node.data_dir / "state" / "data.mdb").read_bytes()
    return any(features[0] & SHORT_FORM for features in re.findall(rb"(?s)SRDB.{11}(.)", content))


def test_the_short_form_waits_for_its_feature_level(tmp_path):
    cluster = Cluster(tmp_path, 1)
    node = cluster.nodes[0]
    try:
        set_level(node, 5)
        cluster.start()
        wait_for(lambda: epoch(cluster) > 0, "the cluster record")
        cluster.put("before", "1")
        assert node.stop() == 0
        assert not has_short_form(node)
        set_level(node, 6)
        cluster.start()
        wait_for(lambda: has_short_form(node), "the short form")
        cluster.put("after", "2")
        assert node.stop() == 0
        cluster.start()
        assert (cluster.get("before"), cluster.get("after")) == ("1", "2")
    finally:
        cluster.close()
