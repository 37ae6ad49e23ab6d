# SPDX-License-Identifier: Apache-2.0
"""Tests that compressed values pass through every layer, and that members with different settings agree."""

import pathlib
import shutil

from harness import messages
from harness.erasure.cluster import deployment as deployment, put, records, rejection, send, start_with_subjects
from harness.faults.near_limits import LIMITS


def test_compressed_values_are_replicated_exported_and_restored(deployment, tmp_path):
    cluster = deployment.cluster
    start_with_subjects(cluster)
    compressing = cluster.followers()[0]
    compressing.kill()
    cluster.storage["compression_min_bytes"] = 4096  # for this node only
    compressing.write_config()
    compressing.start()
    cluster.wait_ready()

    expected = {key: key + b" has a finding. " * 60_000 for key in (b"person/1/notes", b"ward/1")}
    for key, value in expected.items():
        put(compressing, key, value)
    cluster.strongroom("backup", "create")
    expected[b"ward/2"] = b"only in an incremental backup " * 1000
    revision = put(compressing, b"ward/2", expected[b"ward/2"])
    too_large = messages.PutRequest(key=b"k", value=bytes(LIMITS["REQUEST_BYTES_MAX"]))
    assert "request is too large" in rejection(compressing, too_large)

    assert all(records(node) == expected for node in cluster.nodes)
    assert len({send(node, messages.HashKVRequest(revision=revision)).hash for node in cluster.nodes}) == 1
    cluster.etcdctl("snapshot", "save", tmp_path / "etcd.db", nodes=[cluster.wait_leader()])
    exported = (tmp_path / "etcd.db").read_bytes()
    assert all(value in exported for value in expected.values())
    assert pathlib.Path(compressing.data_dir, "state/data.mdb").stat().st_size < len(expected[b"ward/1"])

    deployment.wait_backed_up()
    cluster.close()
    shutil.rmtree(deployment.nodes[0].data_dir)
    deployment.restore()
    assert records(deployment.start()) == expected


def test_a_transaction_keeps_one_value_and_compresses_another(deployment):
    cluster = deployment.cluster
    cluster.storage["compression_min_bytes"] = 4096
    start_with_subjects(cluster)
    node = cluster.wait_leader()
    put(node, b"a", b"1")
    puts = [messages.PutRequest(key=b"a", ignore_value=True), messages.PutRequest(key=b"b", value=b"x" * 200_000)]
    for order in (puts, reversed(puts)):
        send(node, messages.TxnRequest(success=[messages.RequestOp(request_put=request) for request in order]))
    assert all(records(member) == {b"a": b"1", b"b": b"x" * 200_000} for member in cluster.nodes)
