# SPDX-License-Identifier: Apache-2.0
"""Tests that a disk error makes a node exit with the reason and a specific exit code, while the others keep serving.

The errors are injected by faults.c, which is preloaded into the daemon.
"""

import errno

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import ATTEMPT_TIMEOUT_S, BUILD, WAIT_TIMEOUT_S, Cluster, wait_for
from harness.consistency import wait_equal
from harness.process import preload
from harness.workload import Workload

EXIT_CORRUPT = 4
EXIT_DISK = 5

pytestmark = [
    pytest.mark.on_disk,
    pytest.mark.skipif("asan" in BUILD.name or "tsan" in BUILD.name, reason="a sanitizer's own calls come first"),
]


@pytest.fixture
def failing(tmp_path):
    """Three nodes whose disks can be made to fail with fail(node, call, path)."""
    cluster = Cluster(
        tmp_path, 3, storage={"memtable_entries": 32, "index_buffer_entries": 64, "log_segment_bytes": 1 << 20}
    )

    def fail(node, call, path, error=errno.EIO):
        (node.dir / "faults").write_text(f"{call} {path} {error}\n")

    def heal(node):
        (node.dir / "faults").unlink()

    cluster.fail, cluster.heal = fail, heal
    for node in cluster.nodes:
        node.environment = {**preload("faults"), "STRONGROOM_FAULTS": str(node.dir / "faults")}
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


def wait_fatal_exit(node, code, *texts):
    """Waits until the node exits, and checks its exit code and its fatal log line."""
    assert wait_for(lambda: not node.is_running(), f"{node.name} to exit")
    assert node.process.returncode == code, node.log()
    node.process = None
    last = [line for line in node.log().splitlines() if "level=fatal" in line]
    assert last, node.log()
    for text in texts:
        assert text in last[-1], last[-1]


def write_megabytes(node, megabytes):
    """Writes enough log entries for libraft to take a snapshot, which writes the manifest."""
    with node.channel() as channel:
        stub = rpc_pb2_grpc.KVStub(channel)
        for i in range(megabytes * 4):
            stub.Put(rpc_pb2.PutRequest(key=b"much/%d" % (i % 8), value=b"m" * (256 << 10)), timeout=WAIT_TIMEOUT_S)


CASES = [
    ("write", "log/0", "write", "leader"),
    ("write", "log/0", "write", "follower"),
    ("sync", "log/0", "sync", "leader"),
    ("write", "log/vote", "vote", "follower"),
    ("sync", "log/vote", "vote", "follower"),
    ("write", "state/data.mdb", "Input/output error", "leader"),
    ("sync", "state/data.mdb", "Input/output error", "follower"),
]


@pytest.mark.parametrize(
    "call, path, text, role", CASES, ids=[f"{c}-{p.replace('/', '-')}-{r}" for c, p, _, r in CASES]
)
def test_a_disk_fails(failing, call, path, text, role):
    with Workload(failing) as workload:
        workload.wait_writes(5)
        leader = failing.wait_leader()
        node = leader if role == "leader" else failing.followers()[0]
        failing.fail(node, call, path)
        if "vote" in path:
            leader.kill()  # forces the remaining nodes to vote
        wait_fatal_exit(node, EXIT_DISK, "stopped serving", text, "check the disk")
        if "vote" in path:
            leader.start()
        workload.wait_writes(20)
        assert workload.violations == []
        failing.heal(node)
        node.start()
        failing.wait_ready()
        workload.wait_writes(5)
    for each in failing.nodes:
        workload.check_end(each)
    wait_equal(failing.nodes)


def test_the_manifest_cannot_be_written(failing):
    node = failing.followers()[0]
    failing.fail(node, "rename", "manifest")
    write_megabytes(failing.wait_leader(), 20)
    wait_fatal_exit(node, EXIT_DISK, "stopped serving", "manifest")
    failing.put("goes-on", "1")
    failing.heal(node)
    node.start()
    failing.wait_ready()
    wait_equal(failing.nodes)


def test_a_disk_that_cannot_be_read_at_start(failing):
    """Fails the reads of each file. The logged reason must name the file."""
    node = failing.followers()[0]
    failing.put("k", "v")
    assert node.stop() == 0
    for path in ["keyring", "log/vote", "log/0", "state/data.mdb"]:
        failing.fail(node, "read", path)
        node.start()
        wait_fatal_exit(node, EXIT_DISK, "failed to start", "Input/output error", path.split("/")[0])
    failing.heal(node)
    node.start()
    failing.wait_ready()
    wait_equal(failing.nodes)


def test_a_log_that_cannot_be_read_back(failing):
    """A follower that was down needs entries from the log on disk. A leader that cannot read them exits."""
    away = failing.followers()[0]
    failing.put("before", "1")
    away.kill()
    write_megabytes(failing.wait_leader(), 24)  # more than is kept in memory
    for node in failing.nodes:  # until then, a node has all entries in memory and does not read the disk
        if node is not away:
            wait_for((node.data_dir / "log" / "manifest").exists, f"{node.name} to evict old entries from memory")
    leader = failing.wait_leader()  # the writes may have caused an election
    failing.fail(leader, "read", "log/0")
    away.start()
    wait_fatal_exit(leader, EXIT_DISK, "stopped serving", "Input/output error")
    failing.heal(leader)
    leader.start()
    failing.wait_ready()
    wait_equal(failing.nodes)


def test_reads_during_a_disk_failure_are_correct_or_fail(failing):
    """While the node shuts down, every call returns correct data or an error."""
    node = failing.followers()[0]
    failing.put("k", "v")
    failing.fail(node, "write", "log/0")
    with node.channel() as channel:
        stub = rpc_pb2_grpc.KVStub(channel)
        while node.is_running():
            try:
                response = stub.Range(rpc_pb2.RangeRequest(key=b"k"), timeout=2)
                assert response.kvs[0].value == b"v"
                failing.etcdctl("put", "trigger", "1", check=False, timeout=ATTEMPT_TIMEOUT_S)
            except grpc.RpcError as error:
                assert error.code() in (
                    grpc.StatusCode.UNAVAILABLE,
                    grpc.StatusCode.DEADLINE_EXCEEDED,
                    grpc.StatusCode.DATA_LOSS,
                    grpc.StatusCode.INTERNAL,
                ), error
    wait_fatal_exit(node, EXIT_DISK, "stopped serving")
