# SPDX-License-Identifier: Apache-2.0
"""Tests `audit search --follow` when its node or the log changes."""

import itertools
import json

import grpc

from harness import messages as m
from harness.audit.cluster import configure, search
from harness.cluster import WAIT_TIMEOUT_S, free_port, wait_for
from harness.command import Command, next_line
from harness.erasure.cluster import call, deployment as deployment, method, put
from harness.library.interceptor import Interceptor


def follow(cluster, *words):
    return Command(cluster).start("audit", "search", "--follow", "--json", *words)


def put_and_read(node, follower, key):
    """Returns the follower's entries up to that of a new put."""
    put(node, key.encode(), b"")
    entries = []
    while not entries or entries[-1]["keys"] != [{"use": "put", "key": key}]:
        entries.append(json.loads(next_line(follower)))
    return entries


def test_a_restore_is_detected(deployment):
    cluster, node = deployment.cluster, deployment.nodes[0]
    cluster.nodes = [node]
    configure([node])
    cluster.start()
    put(node, b"kept", b"")
    revision = deployment.wait_backed_up()

    def add_entries(count):
        with node.channel() as channel:
            for _ in range(count):
                call(channel, m.PutRequest(key=b"k"))

    add_entries(50)
    with follow(cluster) as follower:
        last = put_and_read(node, follower, "lost")[-1]
        deployment.end()
        assert deployment.restore("--at", str(revision)).returncode == 0
        deployment.start()
        assert b"was it restored" in follower.communicate(timeout=WAIT_TIMEOUT_S)[1] and follower.returncode == 1
    add_entries(last["entry"])
    assert "was it restored" in Command(cluster).fails(1, "audit", "search", "--after", last["position"])


def test_a_position_within_a_block(one_node):
    configure(one_node.nodes)
    one_node.start()

    def within_block():
        with one_node.nodes[0].channel() as channel:
            write = method(channel, "/etcdserverpb.KV/Put", request := m.PutRequest(key=b"k"))
            for future in [write.future(request, timeout=WAIT_TIMEOUT_S) for _ in range(50)]:
                future.result()
        return [
            (one, after)
            for one, after in itertools.pairwise(search(one_node, "--after", "1"))
            if one["position"][-64:] == after["position"][-64:]
        ]

    one, after = wait_for(within_block, "a block with two entries")[0]
    assert search(one_node, "--after", one["position"])[0] == after
    assert "does not match" in Command(one_node).fails(1, "audit", "search", "--after", f"{one['entry']}:{'0' * 64}")
    Command(one_node).fails(2, "audit", "search", "--after", "5:x")


def test_an_endpoint_that_is_down_adds_no_entries(one_node):
    [node] = one_node.nodes
    configure([node])
    one_node.start()
    with follow(one_node, "--endpoints", f"127.0.0.1:{free_port()},{node.endpoint}") as follower:
        assert [entry["operation"] for key in "abc" for entry in put_and_read(node, follower, key)].count(
            "audit.read"
        ) == 1


def test_a_follower_waits_for_a_busy_node_but_not_for_pruned_entries(one_node):
    configure(one_node.nodes)
    one_node.start()
    codes = [grpc.StatusCode.RESOURCE_EXHAUSTED, grpc.StatusCode.ABORTED]
    with Interceptor(one_node.nodes[0]) as proxy:
        proxy.on_response = lambda request, _, context: (
            request.path.endswith("/Read") and context.abort(codes.pop(0), "no")
        )
        assert "continue with --after" in Command(one_node).fails(
            1, "audit", "search", "--follow", "--endpoints", proxy.tls_endpoint
        )
