# SPDX-License-Identifier: Apache-2.0
"""Tests that on-disk corruption is detected at startup or on read, and that corrupt data is never served.

Unit tests corrupt every byte of small files (test_corruption.c, test_store_pages.c, test_datadir.c,
test_keyring.c). These tests run a sample of such cases on real nodes.
"""

import os
import random
import shutil
import signal
import struct

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.consistency import everything, wait_equal
from harness.faults.repair import turn_off_repairs
from harness.runner.soak import seed_of_run

pytestmark = pytest.mark.on_disk

EXIT_FAILED = 1
EXIT_CORRUPT = 4
EXIT_DISK = 5
FLIPS = 3
# The content of these files is never used.
HARMLESS = ("lock",)


def fill(cluster, kilobytes=20 << 10):
    """Writes enough data for a manifest, several segments, and B-trees with branch pages."""
    with cluster.wait_leader().channel() as channel:
        stub = rpc_pb2_grpc.KVStub(channel)
        for i in range(kilobytes // 256):
            stub.Put(rpc_pb2.PutRequest(key=b"big/%d" % (i % 8), value=b"m" * (256 << 10)), timeout=WAIT_TIMEOUT_S)
        for i in range(400):
            stub.Put(rpc_pb2.PutRequest(key=b"small/%d" % i, value=b"value %d" % i), timeout=WAIT_TIMEOUT_S)


@pytest.fixture(scope="module")
def filled(tmp_path_factory):
    cluster = Cluster(
        tmp_path_factory.mktemp("filled"),
        3,
        storage={"memtable_entries": 32, "index_buffer_entries": 64, "log_segment_bytes": 4 << 20},
    )
    try:
        cluster.start()
        turn_off_repairs(cluster)
        fill(cluster)
        wait_equal(cluster.nodes)
        yield cluster
    finally:
        cluster.close()


def files_of(node):
    found = [path for path in node.data_dir.rglob("*") if path.is_file()]
    return {str(path.relative_to(node.data_dir)): path for path in found}


def kind_of(name):
    return "log/segment" if name.endswith(".seg") else name


def flip_bits(path, chooser):
    """Flips three bits. About half are near the start of a page, where the headers of pages and frames are."""
    size = path.stat().st_size
    with open(path, "r+b") as file:
        for _ in range(3):
            at = chooser.choice(
                [chooser.randrange(size), chooser.randrange(size) // 4096 * 4096 + chooser.randrange(32)]
            )
            at = min(at, size - 1)
            file.seek(at)
            byte = file.read(1)[0]
            file.seek(at)
            file.write(bytes([byte ^ 1 << chooser.randrange(8)]))


def truncate_randomly(path, chooser):
    os.truncate(path, chooser.randrange(path.stat().st_size))


def truncate_to_zero(path, _):
    os.truncate(path, 0)


def delete_file(path, _):
    path.unlink()


def check_start(cluster, node, what, expected):
    """Checks that the node either exits with a reason or has the same data as the others."""
    node.start()

    def serves_or_exited():
        return not node.is_running() or cluster.can_read(node)

    wait_for(serves_or_exited, f"{what}: {node.name} to serve or exit")
    if node.is_running():
        try:
            assert everything(node)[1] == expected, what
            assert node.stop() == 0, f"{what}: {node.log()[-2000:]}"
            return "harmless"
        except grpc.RpcError:  # the read detected the corruption, so the node exits
            wait_for(lambda: not node.is_running(), f"{what}: {node.name} to exit")
    code = node.process.wait()
    last = node.log().splitlines()[-1]
    assert code in (EXIT_CORRUPT, EXIT_FAILED), f"{what}: {code}: {last}"
    assert "failed to start" in last or "stopped serving" in last, f"{what}: {last}"
    assert code == EXIT_CORRUPT or any(
        word in last
        for word in ("keyring", "belongs to", "written by a newer version", "is not a Strongroom", "master key")
    ), f"{what}: {last}"
    node.process = None
    return "rejected"


@pytest.mark.parametrize(
    "kind", ["format", "keyring", "lock", "log/vote", "log/manifest", "log/segment", "state/data.mdb"]
)
def test_a_corrupt_file_at_startup(filled, kind):
    chooser = random.Random(seed_of_run())
    node = filled.followers()[0]
    expected = everything(filled.wait_leader())[1]
    assert node.stop() == 0
    kept = node.dir / "kept"
    shutil.copytree(node.data_dir, kept)
    results = []
    for corrupt in [flip_bits] * FLIPS + [truncate_randomly, truncate_to_zero, delete_file]:
        names = [name for name in files_of(node) if kind_of(name) == kind]
        assert names, kind
        name = chooser.choice(names)
        if (node.data_dir / name).stat().st_size == 0 and corrupt is not delete_file:
            continue
        corrupt(node.data_dir / name, chooser)
        result = check_start(filled, node, f"{corrupt.__name__} of {name}", expected)
        results.append(result)
        assert result == "harmless" or kind not in HARMLESS, name
        shutil.rmtree(node.data_dir)
        shutil.copytree(kept, node.data_dir)
    print(results)
    if kind not in HARMLESS:
        assert "rejected" in results
    shutil.rmtree(kept)
    node.start()
    filled.wait_ready()
    wait_equal(filled.nodes)


def flip_in_leaves(path, chooser, count):
    """Flips bits near the end of leaf pages that hold keys and records. Branch pages and the list of tables are
    trusted until the next scrub (decision 0050)."""
    size = path.stat().st_size
    with open(path, "r+b", buffering=0) as file:
        for _ in range(count):
            page = chooser.randrange(2, size // 4096) * 4096
            file.seek(page + 10)
            flags, lower = struct.unpack("<HH", file.read(4))
            if flags != 2 or lower < 40:  # only leaves with more entries than there are tables
                continue
            at = page + chooser.randrange(3072, 4096)
            file.seek(at)
            byte = file.read(1)[0]
            file.seek(at)
            file.write(bytes([byte ^ 1 << chooser.randrange(8)]))


def test_the_database_is_corrupted_while_it_is_open(cluster):
    """Reads return correct data or an error, the node exits with a reason, and the others keep serving."""
    turn_off_repairs(cluster)
    for i in range(200):
        cluster.put(f"k/{i}", f"value {i}") if i % 50 == 0 else None
    with cluster.wait_leader().channel() as channel:
        stub = rpc_pb2_grpc.KVStub(channel)
        for i in range(400):
            stub.Put(rpc_pb2.PutRequest(key=b"k/%d" % i, value=b"value %d" % i), timeout=WAIT_TIMEOUT_S)
    node = cluster.followers()[0]
    wait_equal(cluster.nodes)
    chooser = random.Random(7)
    errors = 0
    with node.channel() as channel:
        stub = rpc_pb2_grpc.KVStub(channel)
        while node.is_running():
            flip_in_leaves(node.data_dir / "state" / "data.mdb", chooser, 200)
            for i in chooser.sample(range(400), 100):
                try:
                    response = stub.Range(rpc_pb2.RangeRequest(key=b"k/%d" % i, serializable=True), timeout=5)
                    assert [kv.value for kv in response.kvs] == [b"value %d" % i]
                except grpc.RpcError as error:
                    assert error.code() in (
                        grpc.StatusCode.UNAVAILABLE,
                        grpc.StatusCode.DATA_LOSS,
                        grpc.StatusCode.INTERNAL,
                        grpc.StatusCode.DEADLINE_EXCEEDED,
                    ), error
                    errors += 1
    assert errors > 0
    code = node.process.wait()
    # Some changes to a mapped page crash LMDB, which does not serve wrong data either.
    assert code in (EXIT_CORRUPT, EXIT_DISK, -signal.SIGSEGV, -signal.SIGABRT), code
    if code == EXIT_CORRUPT:
        assert "strongroom node rebuild" in node.log().splitlines()[-1]
    node.process = None
    cluster.put("goes-on", "1")
    restarted = node.run_once()
    assert restarted.returncode == EXIT_CORRUPT and "failed to start" in restarted.stderr


def test_the_database_is_truncated_while_it_is_open(cluster):
    turn_off_repairs(cluster)
    node = cluster.followers()[0]
    for i in range(100):
        cluster.put(f"k/{i}", "v") if i % 20 == 0 else None
    wait_equal(cluster.nodes)
    os.truncate(node.data_dir / "state" / "data.mdb", 8192)

    def has_exited():
        cluster.etcdctl("put", "more", "1", nodes=[n for n in cluster.nodes if n is not node])
        return not node.is_running()

    wait_for(has_exited, "the node to detect the corruption")
    assert node.process.wait() in (EXIT_DISK, EXIT_CORRUPT), node.log()[-2000:]
    assert "level=fatal" in node.log().splitlines()[-1]
    node.process = None
    cluster.put("goes-on", "1")


@pytest.fixture
def steady(tmp_path):
    """A cluster whose leader stays the same on a busy machine. Another leader would not read the corrupt log."""
    cluster = Cluster(tmp_path, 3, election_timeout_ms=3000, storage={"log_segment_bytes": 4 << 20})
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


def test_the_log_is_corrupted_while_it_is_open(steady):
    """A follower that was down needs old entries. The leader exits because its log is corrupt, and the next leader
    sends them."""
    turn_off_repairs(steady)
    leader = steady.wait_leader()
    away = steady.followers()[0]
    assert away.stop() == 0
    fill(steady)
    # Until then, the leader has all entries in memory and does not read the disk.
    wait_for((leader.data_dir / "log" / "manifest").exists, "the leader to evict old entries from memory")
    steady.put("later", "1")
    assert steady.wait_leader() is leader
    for path in (leader.data_dir / "log").glob("*.seg"):
        with open(path, "r+b", buffering=0) as file:
            for at in range(600, path.stat().st_size, 65536):
                file.seek(at)
                byte = file.read(1)[0]
                file.seek(at)
                file.write(bytes([byte ^ 4]))
    away.start()
    wait_for(lambda: not leader.is_running(), "the leader to detect the corruption")
    assert leader.process.wait() == EXIT_CORRUPT, leader.log()[-2000:]
    leader.process = None
    steady.wait_ready()
    wait_equal([node for node in steady.nodes if node is not leader])
    restarted = leader.run_once()
    assert restarted.returncode == EXIT_CORRUPT and "segment" in restarted.stderr
