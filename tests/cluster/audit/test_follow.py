# SPDX-License-Identifier: Apache-2.0
"""Tests `audit search --follow` when its node or the log changes."""

import itertools
import json
import subprocess

import grpc
import pytest

from harness import failover, messages as m
from harness.audit.cluster import configure, search
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, Cluster, free_port, wait_for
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


def add_entries(node, count):
    with node.channel() as channel:
        for _ in range(count):
            call(channel, m.PutRequest(key=b"k"))


def block_of(entry):
    return entry["position"].split(":")[1]


@pytest.fixture
def backed_up(deployment):
    """One node with an audit log, and a revision to which it can be restored."""
    deployment.cluster.nodes = deployment.nodes[:1]
    configure(deployment.nodes)
    deployment.cluster.start()
    put(deployment.nodes[0], b"kept", b"")
    deployment.kept_revision = deployment.wait_backed_up()
    return deployment


def restore(deployment):
    deployment.end()
    done = deployment.restore("--at", str(deployment.kept_revision))
    assert done.returncode == 0, done.stderr
    return deployment.start()


def test_the_feed_continues_after_a_restore(backed_up):
    cluster, node = backed_up.cluster, backed_up.nodes[0]
    add_entries(node, 50)
    with follow(cluster) as follower:
        before = put_and_read(node, follower, "lost")
        restore(backed_up)
        after = put_and_read(node, follower, "new")
    first = next(number for number, entry in enumerate(after) if "takeover" in entry)
    takeover, last = after[first]["takeover"], before[-1]
    assert last["position"][-16:] != takeover["cluster"] == after[-1]["position"][-16:]
    assert takeover["last_inherited_entry"] < last["entry"] - 50
    numbers = [entry["entry"] for entry in after[first:]]
    assert numbers == list(range(takeover["last_inherited_entry"] + 1, numbers[-1] + 1))

    # A consumer that was down meanwhile finds the same entries, whether the new log is shorter than its position or longer.
    for count in 0, last["entry"]:
        add_entries(node, count)
        assert search(cluster, "--after", last["position"])[: len(numbers)] == after[first:]
    assert search(cluster, "--after", last["position"], "--user", "absent") == [after[first]]

    # A position that the new cluster has inherited stays valid, and a false one is not excused by the takeover.
    assert search(cluster, "--after", before[0]["position"])[0]["entry"] == 2
    for position in before[0]["position"], after[-1]["position"]:
        number, _, cluster_id = position.split(":")
        assert "no takeover" in Command(cluster).fails(
            1, "audit", "search", "--after", f"{number}:{'0' * 64}:{cluster_id}"
        )


def test_the_feed_starts_again_in_a_cluster_that_does_not_descend_from_its_own(backed_up):
    add_entries(restore(backed_up), 5)
    last = search(backed_up.cluster, "--after", "1")[-1]
    add_entries(restore(backed_up), 10)
    entries = search(backed_up.cluster, "--after", last["position"])
    assert [entry["entry"] for entry in entries] == list(range(1, len(entries) + 1))
    [takeover] = [entry["takeover"] for entry in entries if "takeover" in entry]
    assert takeover["cluster"] != last["position"][-16:]


def test_the_feed_continues_after_a_promotion(tmp_path):
    cluster = Cluster(tmp_path, 1, standbys=1)
    try:
        configure(cluster.nodes)
        cluster.start()
        [primary], [standby] = cluster.primary, cluster.secondary
        put(primary, b"kept", b"")
        failover.replicate(cluster)
        standby.stop()
        add_entries(primary, 20)
        last = search(cluster, "--after", "1", "--endpoints", primary.endpoint)[-1]
        failover.lose([primary])
        standby.start()
        failover.wait_leaderless([standby])
        result = failover.promote(cluster)
        first = search(cluster, "--after", last["position"], "--endpoints", standby.endpoint)[0]
        assert first["operation"] == "cluster.promotion" and first["entry"] <= last["entry"] - 19
        assert first["takeover"] == {"cluster": result["cluster"], "last_inherited_entry": first["entry"] - 1}
    finally:
        cluster.close()


def test_the_consumers_position_outranks_the_cursor(one_node, tmp_path):
    [node] = one_node.nodes
    configure([node])
    one_node.start()
    cursor = str(tmp_path / "cursor")
    stored = search(one_node, "--cursor", cursor)[-1]
    add_entries(node, 5)
    with follow(one_node, "--cursor", cursor) as follower:
        dropped = put_and_read(node, follower, "dropped")
        follower.terminate()
        assert b"may not have stored" in follower.communicate(timeout=WAIT_TIMEOUT_S)[1]
    assert search(one_node, "--cursor", cursor, "--after", stored["position"])[: len(dropped)] == dropped


def test_an_unfinished_line_of_the_output_is_ended(one_node, tmp_path):
    configure(one_node.nodes)
    one_node.start()
    output = tmp_path / "feed.jsonl"
    output.write_text('{"entry":1,"ti')
    for _ in range(2):
        with output.open("a") as file:
            words = [STRONGROOM, "audit", "search", "--json", "--cursor", tmp_path / "cursor"]
            subprocess.run(words, stdout=file, env=one_node.environment(), check=True, timeout=WAIT_TIMEOUT_S)
    numbers = [json.loads(line)["entry"] for line in output.read_text().splitlines()[1:]]
    assert numbers == list(range(1, len(numbers) + 1))


def test_long_entries_are_split_into_bounded_lines(one_node):
    [node] = one_node.nodes
    configure([node])
    one_node.start()
    keys = [f"person/{number}/{'é' * 200}".encode() for number in range(40)] + [
        b"\xff" * 300,
        b"person/7/" + b"x" * 9000,
    ]
    request = m.TxnRequest(success=[{"request_put": {"key": key}} for key in keys])
    stated = [(name, '"' * 255) for name in ("on-behalf-of", "purpose", "correlation-id")]
    with node.channel() as channel:
        method(channel, "/etcdserverpb.KV/Txn", request)(request, metadata=stated, timeout=WAIT_TIMEOUT_S)
    words = ["audit", "search", "--json", "--after", "1", "--operation", "txn"]
    [whole] = Command(one_node).json(*words[:2], *words[3:])
    for bound in 2048, 7500:
        lines = Command(one_node)(*words, "--max-line-bytes", str(bound)).splitlines(keepends=True)
        parts = list(map(json.loads, lines))
        assert max(map(len, lines)) <= bound
        assert [(one["part"], one["parts"]) for one in parts] == [(i + 1, len(parts)) for i in range(len(parts))]
        assert [one.get("position") for one in parts] == [None] * (len(parts) - 1) + [whole["position"]]
        for one in parts:
            assert whole["purpose"].startswith(one["purpose"]) and one["user"] == whole["user"]
            assert one.get("truncated", False) == (bound == 2048)
        for printed, key in zip([key for one in parts for key in one["keys"]], whole["keys"], strict=True):
            is_long = len(key.get("key", "")) > bound
            assert printed["truncated"] and printed["key"].startswith("person/7/x") if is_long else printed == key
    Command(one_node).fails(2, "audit", "search", "--max-line-bytes", "7500")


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
            if block_of(one) == block_of(after)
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
