# SPDX-License-Identifier: Apache-2.0
"""Tests each remedy for a full database in docs/operations/space.md, until puts work again.

test_disk_full.py covers freeing space by deleting other files.
"""

import concurrent.futures
import os
import re
import subprocess
import urllib.request

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import messages
from harness.admin import admin, metric
from harness.audit import cluster as audited
from harness.cluster import EXIT_PENDING, ROOT, WAIT_TIMEOUT_S, wait_for
from harness.consistency import wait_equal
from harness.erasure.cluster import erase, send
from harness.faults import disk
from harness.faults.clock import wait_rounds
from harness.faults.disk import MIB, Disk
from harness.faults.inject import give_clocks, set_clock
from harness.faults.space import EXCEEDED, get, put, rejects_puts
from harness.initialized import (
    Initialized,
    stack as stack,
)
from harness.runbook import blocks
from harness.workload import Workload

pytestmark = pytest.mark.on_disk

SMALL = {"memtable_bytes": MIB, "log_segment_bytes": MIB}
DEFRAG = [word for word in blocks("space")[0].split()[1:] if word != "--cluster"]  # the tests choose the members


def start_alone(cluster, **storage):
    node = cluster.nodes[0]
    cluster.storage = {**SMALL, **storage}
    node.write_config()
    cluster.start()
    assert put(node, "kept", b"kept") is None
    return node


@pytest.fixture
def small_disk(one_node):
    if disk.missing():
        pytest.skip(disk.missing())
    node = one_node.nodes[0]
    node.disk = Disk(node.dir / "disk")
    node.data_dir = node.disk.mountpoint / "data"
    yield one_node
    one_node.close()
    node.disk.close()


def file_bytes(node):
    return (node.data_dir / "state" / "data.mdb").stat().st_size


def fill_with_history(node):
    """Overwrites one key until the node rejects puts because of its database."""
    for _ in range(400):
        error = put(node, "history", os.urandom(MIB // 2))
        if error and metric(node, "db_in_use_bytes") > metric(node, "db_hard_limit_bytes"):
            assert error.details() == EXCEEDED
            return
    pytest.fail("the database has no limit")


def fill_nearly(node, ratio):
    """Writes history, and sets a quota of which the database then uses this ratio."""
    for _ in range(12):
        assert put(node, "history", os.urandom(MIB)) is None
    wait_for(lambda: metric(node, "db_in_use_bytes") > 12.5 * MIB, "the last flush")
    quota = int(metric(node, "db_in_use_bytes") / ratio)
    node.cluster.apply_policy({"storage.quota_bytes": quota})
    wait_for(lambda: metric(node, "db_limit_bytes") == quota, "the quota")


def leave_free(node, size):
    """Sets the free space of the disk, and waits until the node has measured it."""
    node.disk.empty()
    wait_for(
        lambda: node.disk.fill(leave=size) or abs(metric(node, "disk_free_bytes") - size) < size // 2, "the measurement"
    )


def compact(cluster):
    cluster.etcdctl("compact", str(cluster.revision()))


def wait_for_puts(node):
    wait_for(lambda: put(node, "probe") is None, "puts to work")
    wait_for(lambda: admin(node, "/health")[0] == 200, "the alarm to clear")
    assert get(node, "kept") == b"kept"


def test_compaction_and_defragmentation_recover_a_full_disk(small_disk):
    node = start_alone(small_disk, disk_reserve_bytes=24 * MIB, log_segment_bytes=64 << 10)
    fill_with_history(node)
    compact(small_disk)
    wait_for(lambda: metric(node, "db_in_use_bytes") < MIB, "the compaction")
    wait_for(lambda: node.disk.fill(leave=20 * MIB) or metric(node, "raft_log_disk_bytes") <= 384 << 10, "a short log")
    leave_free(node, 20 * MIB)
    wait_for_puts(node)
    assert node.disk.free() < 24 * MIB and file_bytes(node) > 10 * MIB

    # Free pages are of no use to the Raft log. Only a smaller file helps it.
    leave_free(node, 384 << 10)
    assert "MiB of free disk" in small_disk.etcdctl(*DEFRAG, check=False).stderr
    leave_free(node, 5 * MIB)
    wait_for(lambda: rejects_puts(node), "puts to be rejected")
    small_disk.etcdctl(*DEFRAG)
    wait_for(lambda: file_bytes(node) < 2 * MIB, "the file to shrink")
    node.disk.empty()
    wait_for(lambda: node.disk.free() > 40 * MIB, "the old file to be removed")
    wait_for_puts(node)


def test_retention_keeps_a_small_disk_from_filling(small_disk):
    """The default size of the retained Raft log is larger than this disk."""
    node = start_alone(small_disk, disk_reserve_bytes=12 * MIB, history_retention="1s")
    for _ in range(120):
        wait_for(lambda: put(node, "history", os.urandom(MIB // 2)) is None, "space to come back")
    wait_for_puts(node)


def test_raising_the_quota_or_deleting_data_clears_the_alarm(one_node):
    node = start_alone(one_node, quota_bytes=2 * MIB)
    with urllib.request.urlopen(
        f"https://127.0.0.1:{node.client_port}/metrics", context=one_node.tls_context(alpn=())
    ) as page:
        assert f"etcd_server_quota_backend_bytes {2 * MIB}\n" in page.read().decode()
    fill_with_history(node)
    in_use = int(metric(node, "db_in_use_bytes"))
    one_node.apply_policy({"storage.quota_bytes": in_use + 4 * MIB})
    wait_for_puts(node)
    fill_with_history(node)
    one_node.etcdctl("del", "history")
    compact(one_node)
    wait_for_puts(node)


def test_compaction_recovers_a_database_of_the_maximum_size(one_node):
    node = start_alone(one_node, max_db_bytes=64 * MIB)
    fill_with_history(node)
    compact(one_node)
    wait_for_puts(node)


def test_an_erasure_frees_retained_history_in_a_full_database(one_node):
    node = one_node.nodes[0]
    node.subjects, node.grace_period_ms, node.administrators = ["person/*/"], None, ["root", "app"]
    one_node.pki.client("root")
    start_alone(one_node, quota_bytes=2 * MIB)
    one_node.apply_policy({"storage.retention": [{"keys": "person/*/", "period": "8y"}]})
    wait_for(lambda: put(node, "person/1/plan", os.urandom(MIB // 2)), "a full database")
    wait_for(lambda: metric(node, 'cluster_alarms{alarm="NOSPACE"}') == 1, "the alarm")
    erase(one_node, "person/1/", code=EXIT_PENDING)
    one_node.strongroom("pending", "confirm", "person/1/", "--yes", "--reason", "checked", client="root")
    compact(one_node)
    wait_for_puts(node)


def test_a_bulk_erasure_leaves_space_for_records(one_node):
    node = one_node.nodes[0]
    node.subjects, node.grace_period_ms, node.administrators = ["person/*/"], None, ["root", "app"]
    one_node.pki.client("root")
    start_alone(one_node)
    fill_nearly(node, 0.985)
    erase(one_node, "person/1/")
    erase(one_node, "person/2/")
    assert put(node, "probe") is None


def test_an_index_build_leaves_space_for_records(one_node):
    node = one_node.nodes[0]
    node.cluster_config = lambda plain=node.cluster_config: {**plain(), "consistency_check_interval": "1s"}
    start_alone(one_node)
    for group in range(20):  # more than the step that Create takes itself
        send(
            node,
            messages.TxnRequest(success=[{"request_put": {"key": b"person/%d/%d" % (group, i)}} for i in range(100)]),
        )
    fill_nearly(node, 0.952)

    def states():
        return [index.state for index in send(node, messages.IndexListRequest()).indexes]

    send(
        node,
        messages.IndexCreateRequest(
            name="waiting", keys="person/", fields=[messages.IndexField(paths=["$.id"])], allow_empty=True
        ),
    )
    wait_rounds(node)
    assert states() == [messages.IndexStatus.BUILDING] and put(node, "probe") is None
    compact(one_node)
    wait_for(lambda: states() == [messages.IndexStatus.READY], "the build")


def test_members_defragment_one_at_a_time(cluster):
    for _ in range(12):
        assert put(cluster.nodes[0], "history", os.urandom(MIB // 2)) is None
    wait_for(lambda: all(file_bytes(node) > 5 * MIB for node in cluster.nodes), "the files to grow")
    cluster.etcdctl("del", "history")
    compact(cluster)
    wait_equal(cluster.nodes)
    defragmented = cluster.nodes[:2]
    with Workload(cluster) as workload, concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda node: cluster.etcdctl(*DEFRAG, nodes=[node]), defragmented))
        wait_for(lambda: all(node.log().count('msg="up"') == 2 for node in defragmented), "both restarts")
        workload.wait_writes(5)
        assert workload.violations == []
    cluster.wait_ready()
    for node in defragmented:
        assert file_bytes(node) < 4 * MIB
        workload.check_end(node)
    wait_equal(cluster.nodes)

    def time_of(node, message):
        return [line for line in node.log().splitlines() if f'msg="{message}"' in line][-1].split()[0]

    first, second = sorted((time_of(node, "draining"), time_of(node, "up")) for node in defragmented)
    assert first[1] < second[0]


def test_an_audit_log_over_its_budget_throttles_only_its_heavy_readers(one_node):
    node = one_node.nodes[0]
    audited.configure([node], budget_bytes=MIB)
    start_alone(one_node)
    one_node.pki.client("flood")
    with node.channel() as channel:  # without users, only its calls show that there is another application
        for _ in range(1100):
            rpc_pb2_grpc.KVStub(channel).Range(
                rpc_pb2.RangeRequest(key=b"kept", serializable=True), timeout=WAIT_TIMEOUT_S
            )
    request = rpc_pb2.TxnRequest(
        success=[
            rpc_pb2.RequestOp(request_range=rpc_pb2.RangeRequest(key=b"person/" + os.urandom(400))) for _ in range(128)
        ]
    )

    def flood_is_rejected(count):
        with one_node.channel(node.client_port, "flood") as channel:
            try:
                for _ in range(count):
                    rpc_pb2_grpc.KVStub(channel).Txn(request, timeout=WAIT_TIMEOUT_S)
            except grpc.RpcError as error:
                assert error.details().endswith('share: audit_bytes of "flood"')
                return True
        return False

    def reload(**settings):
        audited.configure([node], **settings)
        one_node.strongroom("cluster", "reload")

    wait_for(lambda: flood_is_rejected(10), "the reader to be throttled")
    assert put(node, "person/1", b"1") is None and get(node, "person/1") == b"1"
    assert audited.status(one_node)["log"]["first"] == 1
    reload(budget_bytes=1 << 30)
    wait_for(lambda: metric(node, "audit_budget_bytes") == 1 << 30, "the larger budget")
    wait_for(lambda: not flood_is_rejected(10), "the larger share")
    reload(budget_bytes=MIB)
    wait_for(lambda: flood_is_rejected(10), "the reader to be throttled again")
    reload(budget_bytes=MIB, retention="1s")
    wait_for(lambda: metric(node, "audit_bytes") < MIB // 4, "pruning")
    wait_for(lambda: not flood_is_rejected(10), "the share to be returned")


def test_history_retention_survives_a_restart(one_node):
    """A node that had lost the times of its revisions would compact both writes, or neither."""
    give_clocks(one_node)
    node = start_alone(one_node, history_retention="30m")
    expired = one_node.revision()
    set_clock(node, 20 * 60)
    assert put(node, "recent") is None
    assert metric(node, "compact_revision") < expired
    assert node.stop() == 0
    set_clock(node, 40 * 60)
    one_node.start()
    wait_for(lambda: metric(node, "compact_revision") >= expired, "a compaction")
    assert metric(node, "compact_revision") == expired


def test_the_kubernetes_recipe_permits_compaction_and_nothing_else(stack):
    cluster = Initialized(stack)
    cluster.start_all()
    assert cluster.root("put", "person/1", "x").returncode == 0  # waits until the cluster serves
    text = (ROOT / "docs/operations/kube-apiserver.md").read_text()
    *commands, grant = re.findall(r"^strongroom (.*)", text, re.M)
    for words in commands:
        done = cluster.root(*words.replace("records/operator", "r/operator").split())
        assert done.returncode == 0, done.stderr

    def as_kubernetes(*words):
        return subprocess.run(
            [
                "etcdctl",
                f"--endpoints=https://127.0.0.1:{cluster.ports['2379']}",
                "--cacert=r/operator/ca.crt",
                "--cert=r/operator/kube-apiserver.crt",
                "--key=r/operator/kube-apiserver.key",
                f"--command-timeout={WAIT_TIMEOUT_S}s",
                *words,
            ],
            capture_output=True,
            text=True,
        )

    for key in ("/registry/pods/a", "compact_rev_key"):
        assert as_kubernetes("put", key, "1").returncode == 0
    assert "administrator" in as_kubernetes("compact", "2").stderr

    def metrics():
        with urllib.request.urlopen(f"http://127.0.0.1:{cluster.page_ports[1]}/metrics") as page:
            return page.read().decode()

    wait_for(lambda: "strongroom_compactions_denied_total 1\n" in metrics(), "the denial to be counted")
    assert cluster.root(*grant.split()).returncode == 0
    assert as_kubernetes("compact", "2").stdout.strip() == "compacted revision 2"
    for words in (("defrag",), ("member", "remove", "1"), ("get", "person/1"), ("user", "list")):
        assert "PermissionDenied" in as_kubernetes(*words).stderr, words
