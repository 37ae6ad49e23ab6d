# SPDX-License-Identifier: Apache-2.0
"""Tests that an audit log near its size budget moves to the backup targets and stays searchable."""

import os

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.admin import metric
from harness.audit.cluster import configure, search, status, verify
from harness.backup.restore import BackedUpCluster, listing
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.command import Command

BUDGET = 512 * 1024
FIRST = "person/the-first-entry"


@pytest.fixture
def deployment(tmp_path):
    """Three nodes with two targets."""
    site = BackedUpCluster(tmp_path)
    site.second = tmp_path / "second"
    site.second.mkdir()
    site.nodes[0].backup["targets"].append({"name": "second", "url": f"file://{site.second}"})
    site.nodes[0].backup["claim_timeout"] = "2s"
    site.source = ("--from", site.url, "--recovery-key", site.key)
    configure(site.nodes, budget_bytes=BUDGET)
    try:
        site.cluster.start()
        site.cluster.put(FIRST, "x")
        yield site
    finally:
        site.cluster.close()


def fill(cluster):
    """Exceed the budget. Deleting keys that do not exist adds only audit entries."""
    with cluster.wait_leader().channel() as channel:
        for _ in range(20):
            rpc_pb2_grpc.KVStub(channel).Txn(rpc_pb2.TxnRequest(success=[
                rpc_pb2.RequestOp(request_delete_range=rpc_pb2.DeleteRangeRequest(key=os.urandom(200).hex().encode()))
                for _ in range(70)]), timeout=WAIT_TIMEOUT_S)


def wait_shrunk(cluster):
    wait_for(lambda: status(cluster)["log"]["moved"] > 0, "a move")
    wait_for(lambda: all(metric(node, "audit_bytes") <= BUDGET * 3 // 4 for node in cluster.nodes),
             "the audit log to shrink")


def segments(target):
    return sorted(target.glob("audit/*/*.srl"))


def audit(cluster, *words):
    """Runs an audit command, and retries if a concurrent move interrupts it."""
    def attempt():
        result = cluster.strongroom("audit", *words, check=False)
        assert result.returncode == 0 or "hint: try again" in result.stderr, result.stderr
        return result if result.returncode == 0 else None
    return wait_for(attempt, "a pause between two moves")


def assert_complete(deployment, *source):
    entries = search(deployment.cluster, *(source or deployment.source))
    assert [entry["entry"] for entry in entries] == list(range(1, len(entries) + 1))
    assert sum(FIRST in str(entry["keys"]) for entry in entries if entry["operation"] == "put") == 1


def test_moved_entries_are_searched_verified_and_restored(deployment):
    cluster, sr = deployment.cluster, Command(deployment.cluster)
    fill(cluster)
    wait_shrunk(cluster)
    partial = audit(cluster, "search", "--key", FIRST, "--operation", "put")
    assert partial.stdout == "" and "NOT included" in partial.stderr and "--from URL" in partial.stderr
    assert_complete(deployment)
    audit(cluster, "verify", *deployment.source, "--manifests", deployment.target)

    with sr.start("audit", "search", *deployment.source) as slow:  # it blocks on its output, and a move overtakes it
        shown = slow.stdout.read(1)
        log = status(cluster)["log"]
        fill(cluster)
        wait_for(lambda: status(cluster)["log"]["first"] > log["first"] + 5, "further moves")
        rest, error = slow.communicate(timeout=WAIT_TIMEOUT_S)
        numbers = [int(line.split()[0]) for line in (shown + rest).splitlines()]
        assert slow.returncode == 0 and numbers == list(range(1, len(numbers) + 1)), error
    wait_shrunk(cluster)

    for name, source in (("complete", deployment.source), ("partial", ())):
        audit(cluster, "export", deployment.path / name, *source)
        found = cluster.strongroom("audit", "search", deployment.path / name, "--key", FIRST, "--operation", "put")
        assert (FIRST in found.stdout, "NOT included" in found.stderr) == (bool(source), not source)

    wait_for(lambda: len(segments(deployment.target)) > 1, "a second segment")
    oldest, other = segments(deployment.target)[:2]
    intact = oldest.read_bytes()
    assert FIRST.encode() not in intact
    for forged, kind in ((bytes([intact[0] ^ 1]) + intact[1:], "edited"), (other.read_bytes(), "swapped")):
        oldest.write_bytes(forged)
        assert kind in sr.fails(1, "audit", "search", *deployment.source)
    assert_complete(deployment, *deployment.source, "--from", f"file://{deployment.second}")
    oldest.unlink()
    assert "deleted" in sr.fails(1, "audit", "verify", *deployment.source)
    oldest.write_bytes(intact)

    cluster.put("later", "x")
    deployment.wait_backed_up()
    deployment.end()
    restored = deployment.restore()
    assert restored.returncode == 0, restored.stderr
    deployment.start()
    assert status(cluster)["log"]["moved"] > 0
    assert_complete(deployment, "--from", f"file://{deployment.second}", "--recovery-key", deployment.key)
    assert verify(cluster, "--from", f"file://{deployment.second}", "--recovery-key", deployment.key)[0]["first"] == 1


def test_a_move_waits_for_every_target_and_segments_expire(deployment):
    cluster = deployment.cluster
    obstacle = deployment.second / "audit"
    obstacle.touch()
    fill(cluster)
    leader = cluster.wait_leader()
    wait_for(lambda: segments(deployment.target), "a segment at the first target")

    def failures(node):
        return sum("failed to move audit entries" in line and str(deployment.second) in line
                   for line in node.log().splitlines())
    wait_for(lambda: all(map(failures, cluster.nodes)), "the failures at the second")
    uploaded, count = listing(deployment.target / "audit"), failures(leader)
    wait_for(lambda: failures(leader) > count + 1, "a retry")
    assert listing(deployment.target / "audit") == uploaded  # a bucket would keep every version
    assert status(cluster)["log"]["first"] == 1

    leader.kill()
    obstacle.unlink()
    cluster.untrack(leader)
    cluster.wait_ready()
    wait_shrunk(cluster)
    signer = status(cluster)["log"]["signed_by"]
    cluster.strongroom("member", "remove", leader.name, "--force")
    wait_for(lambda: status(cluster)["log"]["signed_by"] != signer, "the rotation of the backup secret")
    assert_complete(deployment, *deployment.source, *("--recovery-key", deployment.key) * 24)  # 6 years of keys

    cluster.nodes.append(leader)  # the configuration files must still list all initial members
    configure(cluster.nodes, budget_bytes=1 << 30, retention="1s")
    cluster.untrack(leader)
    cluster.strongroom("cluster", "reload", "--endpoints-only")
    cluster.strongroom("audit", "apply-policy")
    wait_for(lambda: not segments(deployment.target) and not segments(deployment.second), "the segments to expire")
    wait_for(lambda: status(cluster)["log"]["moved"] == 0, "the status to show no moved entries")
