# SPDX-License-Identifier: Apache-2.0
"""Tests that the scrub verifies the data that startup does not read (decision 0050)."""

import json
import os
import signal
import subprocess
import time

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.admin import metric, page
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for

pytestmark = pytest.mark.on_disk

EXIT_CORRUPT = 4
COMPLETED = "scrub_completed_timestamp_seconds"
A_DAY_MS = 86400000


@pytest.fixture
def node(tmp_path):
    """A stopped node with 2 MB of data that startup does not read."""
    cluster = Cluster(tmp_path, 1, storage={"start_check_bytes": 1, "memtable_entries": 16, "index_buffer_entries": 16})
    try:
        cluster.start()
        with cluster.wait_leader().channel() as channel:
            stub = rpc_pb2_grpc.KVStub(channel)
            for i in range(300):
                value = b"v" * (100000 if i < 20 else 1)
                stub.Put(rpc_pb2.PutRequest(key=b"k/%d" % i, value=value), timeout=WAIT_TIMEOUT_S)
        assert cluster.nodes[0].stop() == 0
        yield cluster.nodes[0]
    finally:
        cluster.close()


def start(node, **storage):
    node.cluster.storage.update(storage)
    node.write_config()
    node.start()


def serve(node, **storage):
    ups = node.log().count('msg="up"')
    start(node, **storage)
    wait_for(lambda: node.log().count('msg="up"') > ups, "the node to be up")


def test_a_small_database_is_loaded_into_the_page_cache(node):
    path = node.data_dir / "state" / "data.mdb"

    def cached_share():
        return int(subprocess.check_output(["fincore", "-nbo", "RES", path])) / path.stat().st_size

    with open(path, "rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    if cached_share() > 0.5:
        pytest.skip("this file system keeps its files in memory")
    serve(node)
    wait_for(lambda: cached_share() >= 1, "the database to be cached")


def test_a_pass_is_rate_limited_and_resumes_after_a_restart(node):
    (node.data_dir / "state" / "scrub").unlink()  # as if no pass had ever run
    rate = 256 << 10
    started = time.monotonic()
    serve(node, scrub_interval="100ms", scrub_bytes_per_second=rate)
    wait_for(lambda: 0.05 <= metric(node, "scrub_progress_ratio") < 1, "a pass to make progress")
    assert metric(node, "scrub_read_bytes_total") < rate * (time.monotonic() - started + 1)
    assert node.stop() == 0

    serve(node, scrub_interval="1d", scrub_bytes_per_second=64 << 10)
    assert 0.05 <= metric(node, "scrub_progress_ratio") < 1
    assert "none yet; in progress" in node.cluster.status()
    node.kill()

    serve(node, scrub_bytes_per_second=1 << 30)
    wait_for(lambda: metric(node, COMPLETED) > 0, "the pass to complete")
    expected = {"percent": 100, "completed_ms": metric(node, COMPLETED) * 1000}
    node.kill()

    serve(node)
    assert json.loads(page(node, "status"))["scrub"] == expected
    assert json.loads(node.cluster.status("--json"))["scrub"] == expected


def test_corruption_in_unread_data_stops_the_node_and_prevents_a_restart(node):
    path = node.data_dir / "state" / "data.mdb"
    marker = node.data_dir / "state" / "needs-check"

    def flip():  # in one of the large values
        with open(path, "r+b") as file:
            file.seek((1 << 20) + 3000)
            byte = file.read(1)[0]
            file.seek(-1, 1)
            file.write(bytes([byte ^ 1]))

    flip()
    start(node, scrub_interval="100ms")
    assert node.wait_exit() == EXIT_CORRUPT
    assert f"scrub of {path}" in node.log()  # on a slow machine, before the node has finished starting
    restarted = node.run_once()
    assert restarted.returncode == EXIT_CORRUPT and "failed to start" in restarted.stderr

    flip()
    serve(node)
    assert not marker.exists()
    node.process.send_signal(signal.SIGBUS)  # the signal for an unreadable page
    node.wait_exit()
    assert marker.exists()
