# SPDX-License-Identifier: Apache-2.0
"""Tests that the largest request that client.max_request_bytes can allow passes through every layer."""

import os
import shutil

from harness import messages
from harness.erasure.cluster import (
    deployment as deployment,
    put,
    records,
    rejection,
    start_with_subjects,
)
from harness.faults.near_limits import LIMITS

CEILING = LIMITS["REQUEST_BYTES_CEILING"]


def test_the_largest_request_is_replicated_and_restored(deployment):
    cluster, key = deployment.cluster, b"person/1/scan"
    cluster.client["max_request_bytes"] = CEILING
    start_with_subjects(cluster)
    value = os.urandom(CEILING - 1000)
    follower = cluster.followers()[0]
    assert "request is too large" in rejection(follower, messages.PutRequest(key=key, value=bytes(CEILING)))
    put(follower, key, value)
    follower.kill()
    follower.start()
    cluster.wait_ready()
    assert all(records(node) == {key: value} for node in cluster.nodes)

    deployment.wait_backed_up()
    cluster.close()
    shutil.rmtree(deployment.nodes[0].data_dir)
    cluster.client["max_request_bytes"] = 65536  # limits new requests only
    deployment.nodes[0].write_config()
    deployment.restore()
    node = deployment.start()
    assert records(node) == {key: value}
    assert "request is too large" in rejection(node, messages.PutRequest(key=b"k", value=bytes(65536)))
