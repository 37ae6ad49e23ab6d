# SPDX-License-Identifier: Apache-2.0
"""Requests, commands, and fixtures for tests of erasure."""

import itertools
import json
import shutil

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import messages
from harness.backup.restore import BackedUpCluster
from harness.cluster import WAIT_TIMEOUT_S, wait_for

PATTERN = "person/*/"
# The highest feature level at which an erased subject can be written again. An upgraded cluster keeps such people.
RETURNS_LEVEL = 1


def method(channel, path, request):
    name = request.DESCRIPTOR.name.removesuffix("Request")
    response = getattr(messages, ("IndexChange" if name in ("IndexCreate", "IndexDrop") else name) + "Response")
    return channel.unary_unary(path, type(request).SerializeToString, response.FromString)


def call(channel, request, **options):
    name = request.DESCRIPTOR.name.removesuffix("Request")
    path = {
        "Erase": "/strongroom.v1.Erasure/Erase",
        "ErasureStatus": "/strongroom.v1.Erasure/Status",
        "Compaction": "/etcdserverpb.KV/Compact",
        "ErasureQuery": "/strongroom.v1.Erasure/Query",
        "HashKV": "/etcdserverpb.Maintenance/HashKV",
    }.get(name, f"/etcdserverpb.KV/{name}")
    if request.DESCRIPTOR.file.name == "proto/index.proto":
        path = "/strongroom.v1.Index/" + name.removeprefix("Index")
    return method(channel, path, request)(request, timeout=WAIT_TIMEOUT_S, **options)


def send(node, request, **options):
    with node.channel() as channel:
        return call(channel, request, **options)


def put(node, key, value):
    return send(node, messages.PutRequest(key=key, value=value)).header.revision


def records(node, **options):
    response = send(node, messages.RangeRequest(key=b"\0", range_end=b"\0", **options))
    assert response.count == len(response.kvs)
    return {kv.key: kv.value for kv in response.kvs}


def rejection(node, request, **options):
    with pytest.raises(grpc.RpcError) as rejected:
        send(node, request, **options)
    return rejected.value.details()


def status(node):
    return send(node, messages.ErasureStatusRequest())


def wait_complete(node, number):
    wait_for(lambda: status(node).state.completed >= number, f"erasure {number} to be complete")


def erase(cluster, subject, *options, code=0):
    done = cluster.strongroom("erase", subject, "--reason", "article 17", "--yes", "--json", *options, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return json.loads(done.stdout)


def cancel_erasure(cluster, subject):
    return json.loads(cluster.strongroom("pending", "cancel", subject, "--reason", "article 17", "--json").stdout)


def record_wipes(cluster):
    """Records that all former key holders were wiped, and returns them as sorted (kind, name)."""
    former = json.loads(cluster.strongroom("erase", "status", "--json").stdout)["former_holders"]
    for holder in former:
        cluster.strongroom("erase", "wiped", holder["id"], "--reason", "shredded")
    return sorted((holder["kind"], holder["name"]) for holder in former)


def start_with_subjects(cluster):
    for node in cluster.nodes:
        node.subjects = [PATTERN]
        node.write_config()
    cluster.start()


@pytest.fixture
def deployment(tmp_path):
    """Three nodes that are configured to back up to a directory, not yet started."""
    made = BackedUpCluster(tmp_path)
    made.cluster.storage["log_segment_bytes"] = 1 << 20
    nodes = list(made.nodes)
    yield made
    made.cluster.nodes = list({*nodes, *made.nodes})
    made.cluster.close()


def restore_new_cluster(deployment, *options):
    node = deployment.nodes[0]
    if node.process is not None:
        node.kill()
    shutil.rmtree(node.data_dir, ignore_errors=True)
    return deployment.restore(*options)


def history(node, count):
    with node.channel() as channel:
        create = {"key": b"\0", "range_end": b"\0", "start_revision": 1, "prev_kv": True}
        stream = rpc_pb2_grpc.WatchStub(channel).Watch(
            iter([rpc_pb2.WatchRequest(create_request=create)]), timeout=WAIT_TIMEOUT_S
        )
        return list(itertools.islice((event for one in stream for event in one.events), count))
