# SPDX-License-Identifier: Apache-2.0
"""Tests recovery from a permanent loss of quorum. The remaining data becomes a new cluster, which old members cannot
join."""

import hashlib
import shlex
import shutil
import socket
import subprocess

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.backup.recover import RecoverySource, add, backdate, move, recover
from harness.backup.takeover import JUST_STOPPED, accept_losses, losses
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, wait_for
from harness.command import findings
from harness.consistency import everything, wait_equal

KEYS = 300


def fingerprint(directory):
    """Returns the hash and modification time of every file."""
    return {
        str(path.relative_to(directory)): (hashlib.sha256(path.read_bytes()).hexdigest(), path.stat().st_mtime_ns)
        for path in sorted(directory.rglob("*"))
        if path.is_file()
    }


@pytest.fixture
def lost_cluster(cluster):
    """Three nodes that were killed after KEYS writes. The tests treat the last one's disk as lost."""
    with cluster.wait_leader().channel() as channel:
        stub = rpc_pb2_grpc.KVStub(channel)
        for i in range(KEYS):
            stub.Put(rpc_pb2.PutRequest(key=f"k/{i}".encode(), value=f"value {i}".encode()), timeout=WAIT_TIMEOUT_S)
        stub.DeleteRange(rpc_pb2.DeleteRangeRequest(key=b"k/7"), timeout=WAIT_TIMEOUT_S)
    wait_equal(cluster.nodes)
    cluster.before = everything(cluster.nodes[0])
    for node in cluster.nodes:
        node.kill()
    return cluster


def test_a_second_run_leaves_the_files_of_a_running_recovery(lost_cluster, tmp_path):
    """The second run is part of the first one's key command, which runs after its source is copied."""
    first, second, _ = lost_cluster.nodes
    report = [str(STRONGROOM), "cluster", "recover", "--report", "--config", str(first.config_path), "--from-dir"]
    work = first.data_dir.with_suffix(".recovering")
    (work / "interrupted").mkdir(parents=True)
    other = shlex.join([*report, f"{second.data_dir}={second.master_key_path}"])
    script = tmp_path / "key.sh"
    script.write_text(f"{other} >{tmp_path}/other 2>&1; ls {work} >{tmp_path}/left; cat {first.master_key_path}")
    result = subprocess.run([*report, f"{first.data_dir}=command:sh {script}"], capture_output=True, text=True)
    assert (tmp_path / "left").read_text() == "copy-0\n"
    assert "another recovery is running in" in (tmp_path / "other").read_text()
    assert result.returncode == 0, result.stderr
    assert not work.exists()


def test_a_new_cluster_is_recovered_from_the_remaining_data(lost_cluster):
    cluster = lost_cluster
    first, second, _ = cluster.nodes
    sources = [RecoverySource(first), RecoverySource(second)]
    before = [fingerprint(one.data_dir) for one in sources]
    cluster_ids = {first.stored_cluster_id()}
    move(first, "for-a-program")
    made = findings(accept_losses(recover(cluster, first, sources, "-o", "json"), JUST_STOPPED))["created"]
    assert made["revision"] > cluster.before[0]
    cluster_ids.add(first.stored_cluster_id())
    move(first, "recovered")

    result = recover(cluster, first, sources, "--report")
    assert result.returncode == 0, result.stderr
    assert set(findings(recover(cluster, first, sources, "--report", "--json"))) == {"source", "best"}
    assert "may be lost" in result.stdout and not first.data_dir.exists()

    result = recover(cluster, first, sources)
    assert result.returncode == 1
    assert losses(result) == [f"the old cluster may be running: {one.data_dir}: {JUST_STOPPED}" for one in sources]
    assert not first.data_dir.exists()

    first.data_dir.write_text("in the way")
    result = recover(cluster, first, sources)
    assert result.returncode == 1 and "Not a directory" in result.stderr, result.stderr
    first.data_dir.unlink()

    result = accept_losses(recover(cluster, first, sources), JUST_STOPPED)
    assert result.returncode == 0, result.stderr
    assert f"created {first.data_dir}" in result.stdout
    assert len(cluster_ids | {first.stored_cluster_id()}) == 3
    assert [fingerprint(one.data_dir) for one in sources] == before  # the sources are unchanged
    assert not first.data_dir.with_name("recovered.recovering").exists()
    result = recover(cluster, first, sources)
    assert result.returncode == 1 and "is not empty" in result.stderr

    # The node is a quorum by itself and has all data, including revisions and versions.
    cluster.nodes = [first]
    first.start()
    cluster.wait_ready()
    revision, records = everything(first)
    assert revision > made["revision"] and records == cluster.before[1]
    assert cluster.etcdctl("get", "k/5", "--rev", str(cluster.before[0]), "--print-value-only").stdout == "value 5\n"
    assert "compacted" in cluster.etcdctl("get", "k/5", "--rev", str(cluster.before[0] + 1), check=False).stderr
    cluster.put("after", "1")
    assert cluster.get("after") == "1"
    assert cluster.get("k/5") == "value 5"
    assert len(cluster.etcdctl_json("member", "list")["members"]) == 1

    # It restarts as a member of the new cluster.
    first.kill()
    first.start()
    cluster.wait_ready()
    assert cluster.get("after") == "1"

    # A member of the old cluster is rejected.
    second.start()
    wait_for(lambda: 'reason="cluster id' in first.log(), "the old member to be rejected")
    assert everything(first)[0] == revision + 1
    second.kill()

    # New members need data from before the new log, so they receive a snapshot.
    cluster.wait_caught_up()
    joined = []
    for name, zone in (("n4", "b"), ("n5", "c")):
        node = cluster.new_node(name, zone, cluster.dir / f"{name}.token")
        add(cluster, node, "--token-file", cluster.dir / f"{name}.token", nodes=[first])
        node.start()
        joined.append(node)
        cluster.strongroom("member", "wait", name, nodes=[first])
    wait_equal([first, *joined])
    first.kill()
    cluster.put("without-the-first", "1", nodes=joined)
    assert cluster.get("k/5", nodes=joined) == "value 5"


def test_a_running_member_prevents_recovery(lost_cluster):
    cluster = lost_cluster
    first, second, third = cluster.nodes
    sources = [RecoverySource(first)]
    move(first, "recovered")
    with socket.create_server((third.address, third.peer_port)):
        result = recover(cluster, first, sources)
        assert result.returncode == 1
        assert f"member address {third.peer_address} accepts connections" in str(losses(result)), result.stdout
    second.start()
    wait_for(lambda: second.log().count('msg="storage open"') == 2, "the node to lock its data directory")
    result = recover(cluster, first, [RecoverySource(second)])
    assert result.returncode == 1
    assert "in use by a running strongroomd" in result.stderr, result.stderr
    second.kill()
    assert not first.data_dir.exists()


def test_the_most_recent_source_is_used(cluster):
    first, second, third = cluster.nodes
    cluster.put("early", "1")
    wait_equal(cluster.nodes)
    first.kill()
    cluster.wait_leader()
    cluster.put("late", "2", nodes=[second, third])
    for node in (second, third):
        node.kill()
    sources = [RecoverySource(first), RecoverySource(third)]
    move(first, "recovered")
    result = accept_losses(recover(cluster, first, sources), JUST_STOPPED)
    assert result.returncode == 0, result.stderr
    assert f"most recent is {third.data_dir}" in result.stdout
    cluster.nodes = [first]
    first.start()
    cluster.wait_ready()
    assert cluster.get("late") == "2"
    assert cluster.get("early") == "1"

    # An emptied node joins with its unchanged configuration.
    shutil.rmtree(second.data_dir)
    second.start()
    cluster.nodes.append(second)
    cluster.strongroom("member", "wait", second.name)
    assert cluster.get("late", nodes=[second]) == "2"


def test_an_unreadable_source_is_reported(lost_cluster):
    cluster = lost_cluster
    first, second, _ = cluster.nodes
    sources = [RecoverySource(first)]
    move(first, "recovered")
    wrong = RecoverySource(second)
    wrong.data_dir = sources[0].data_dir
    result = recover(cluster, first, [wrong])
    assert result.returncode == 1
    assert str(sources[0].data_dir) in result.stderr
    assert not first.data_dir.exists()
    missing = RecoverySource(second)
    missing.data_dir = cluster.dir / "nothing"
    result = recover(cluster, first, [missing])
    assert result.returncode == 1
    assert "not a node's data directory" in result.stderr, result.stderr


def check(node, *options):
    return subprocess.run(
        [STRONGROOM, "node", "check", "--config", node.config_path, *options],
        capture_output=True,
        text=True,
        timeout=WAIT_TIMEOUT_S,
        check=False,
    )


def test_check_reads_everything(cluster):
    node = cluster.nodes[0]
    for i in range(5):
        cluster.put(f"large/{i}", "x" * 20000, nodes=[node])
    wait_equal(cluster.nodes)
    result = check(node)
    assert result.returncode == 1 and "in use by a running strongroomd" in result.stderr
    assert node.stop() == 0
    result = check(node)
    assert result.returncode == 0, result.stderr
    assert " KiB read, all authentic" in result.stdout
    assert findings(check(node, "-o", "json"))["checked"]["revision"] == 6
    # Flip a bit in each page that appears to hold encrypted values. Some of these pages are in use.
    path = node.data_dir / "state" / "data.mdb"
    content = bytearray(path.read_bytes())
    for start in range(2 * 4096, len(content), 4096):
        if len(set(content[start : start + 4096])) > 250:
            content[start + 3000] ^= 1
    path.write_bytes(content)
    result = check(node)
    assert result.returncode == 1, result.stdout
    assert "authentic" in result.stderr or "revision" in result.stderr, result.stderr


def test_a_lost_revision_of_retained_history_stays_unreadable(one_node):
    """The timeline has the gaps of four takeovers, and retained history ignores the compaction that replaces an older one."""
    [node] = one_node.nodes
    one_node.start()
    one_node.apply_policy({"storage.retention": [{"keys": "k/", "period": "3000d"}]})
    one_node.put("k/1", "kept")
    kept, _ = everything(node)
    for number in range(5):
        assert node.stop() == 0
        source = RecoverySource(node)
        backdate(move(node, f"recovered-{number}"))
        done = recover(one_node, node, [source])
        assert done.returncode == 0, done.stderr
        one_node.start()
    assert one_node.strongroom("get", "k/1", "--revision", str(kept)).stdout == "kept"
    assert "compacted" in one_node.strongroom("get", "k/1", "--revision", str(kept + 1), check=False).stderr
