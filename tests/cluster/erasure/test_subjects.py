# SPDX-License-Identifier: Apache-2.0
"""Tests that per-subject encryption, and the erasure of other subjects, are invisible to clients."""

import concurrent.futures
import itertools
import random
import time

import grpc
import pytest

from harness import messages
from harness.audit import cluster as audited
from harness.backup.recover import backdate
from harness.cluster import Cluster, wait_for
from harness.command import Command
from harness.erasure.cluster import (
    PATTERN,
    call,
    deployment as deployment,
    erase,
    history,
    put,
    records,
    rejection,
    send,
    start_with_subjects,
    status,
    wait_complete,
)
from harness.erasure.investigator import Investigator


def random_request(chooser):
    def key():
        return chooser.choice([b"person/1/a", b"person/1/", b"person/2/a", b"person/3", b"person//a"])

    def value():
        return chooser.choice([b"", b"a", b"b", bytes(28) + b"\0\0\0\1\0\x09"])  # looks like an encrypted value

    def operation(depth):
        return chooser.choice(
            [
                {"request_put": {"key": key(), "value": value(), "prev_kv": True}},
                {"request_put": {"key": key(), "value": value()}},
                {"request_put": {"key": key(), "ignore_value": True}},
                {"request_delete_range": {"key": key(), "prev_kv": True}},
                {"request_range": {"key": b"p", "range_end": b"q", "sort_target": "VALUE", "limit": 3}},
                *([{"request_txn": transaction(0)}] if depth else []),
            ]
        )

    def transaction(depth):
        return {
            "compare": [
                {
                    "key": key(),
                    "range_end": chooser.choice([b"", b"q"]),
                    "target": "VALUE",
                    "result": chooser.randrange(4),
                    "value": value(),
                }
            ],
            "success": [operation(depth)],
            "failure": [operation(depth)],
        }

    return messages.TxnRequest(**transaction(1))


def outcome(channel, request, **options):
    try:
        response = call(channel, request, **options)
    except grpc.RpcError as error:
        return error.details()
    response.ClearField("header")
    return response


def test_responses_match_those_of_a_cluster_without_subjects(one_node, tmp_path):
    (tmp_path / "plain").mkdir()
    plain = Cluster(tmp_path / "plain", 1)
    [node], [other] = one_node.nodes, plain.nodes
    chooser = random.Random(1)
    try:
        plain.start()
        start_with_subjects(one_node)
        with node.channel() as ours, other.channel() as theirs:
            for number in range(200):
                request, again = random_request(chooser), [("strongroom-request-id", f"{number:032x}")]
                expected = outcome(theirs, request)
                assert outcome(ours, request, metadata=again) == expected, request
                assert outcome(ours, request, metadata=again) == expected, request
            assert status(node).subjects == 3 and history(node, 60) == history(other, 60)
            assert call(ours, messages.HashKVRequest()).hash == call(theirs, messages.HashKVRequest()).hash
            requests = [
                messages.PutRequest(key=b"person/1/a", value=bytes(1536 * 1024 - less)) for less in range(30, 130, 25)
            ]
            limits = [outcome(theirs, request) for request in requests]
            assert "too large" in limits[0] and limits[-1] == messages.PutResponse()
            assert [outcome(ours, request) for request in requests] == limits
    finally:
        plain.close()


def test_erase_validates_its_input_and_removes_only_the_subject(one_node, tmp_path):
    start_with_subjects(one_node)
    [node], command = one_node.nodes, Command(one_node)
    repeats = {}
    for number in (1, 2):
        put(node, b"person/%d/a" % number, b"first of %d" % number)
        request = messages.PutRequest(key=b"person/%d/a" % number, value=b"second", prev_kv=True)
        repeats[number] = {"request": request, "metadata": [("strongroom-request-id", f"{number:032x}")]}
        send(node, **repeats[number])
    for subject in ("person/", "person/1", "person/1/a", "ward/1/"):
        assert "no pattern" in command.fails(2, "erase", subject, "--reason", "x", "--yes")
        assert "subject:" in rejection(node, messages.EraseRequest(subject=subject.encode(), reason="x"))
    assert "reason:" in rejection(node, messages.EraseRequest(subject=b"person/1/"))
    assert "--yes" in command.fails(2, "erase", "person/1/", "--reason", "x")
    for typed, code in (("yes", 2), ("person/1/", 0)):
        assert len(records(node)) == 2
        with command.terminal("erase", "person/1/", "--reason", "x", "--wait", "0") as terminal:
            terminal.expect("Type the subject")
            terminal.type(typed + "\n")
            terminal.finish(code)

    assert send(node, **repeats[2]).prev_kv.value == b"first of 2"
    assert "response" in rejection(node, **repeats[1])
    assert "already used" in rejection(
        node, **{**repeats[2], "request": messages.PutRequest(key=b"person/2/a", value=b"third", prev_kv=True)}
    )
    assert records(node) == {b"person/2/a": b"second"}
    assert [(event.kv.key, event.kv.value, event.prev_kv.value) for event in history(node, 3)] == [
        (b"person/2/a", b"first of 2", b""),
        (b"person/2/a", b"second", b"first of 2"),
        (b"person/1/a", b"", b""),
    ]
    one_node.etcdctl("snapshot", "save", tmp_path / "etcd.db")
    exported = (tmp_path / "etcd.db").read_bytes()
    assert b"first of 2" in exported and b"first of 1" not in exported

    node.kill()
    node.subjects = [PATTERN, "person/*/visit/*/"]
    node.write_config()
    assert "erasure.subjects[1]: overlaps" in node.run_once("--check").stderr
    node.subjects = [PATTERN]
    node.write_config()
    one_node.start()
    with pytest.raises(AssertionError, match="a pattern overlaps another|cannot be removed"):
        one_node.apply_policy({"erasure.subjects": ["*/1/"]})
    one_node.apply_policy({"cluster.administrators": ["officer"]})
    assert "administrators" in rejection(node, messages.EraseRequest(subject=b"person/2/", reason="x"))
    assert records(node) == {b"person/2/a": b"second"}


def test_an_empty_id_escapes_neither_an_index_nor_an_erasure(one_node):
    start_with_subjects(one_node)
    [node], command = one_node.nodes, Command(one_node)
    command("index", "create", "n", "--keys", "person/*/visit/*", "--field", "$.n", "--unique", "--allow-empty")
    value = b'{"n":1}'
    revision = put(node, b"person//visit/1", value)
    for key in (b"person/1/visit/1", b"person/1/visit/"):
        assert "unique index" in rejection(node, messages.PutRequest(key=key, value=value))
    assert "malformed" in rejection(node, messages.PutRequest(key=b"person//visit/2", value=value[:-1]))
    put(node, b"person/1/visit//note", value)  # one segment more than the pattern
    assert command("find", "n", "1", "--prefix", "person//", "--keys-only") == b"person//visit/1\n"
    erase(one_node, "person//")
    assert records(node, revision=revision) == {} and list(records(node)) == [b"person/1/visit//note"]
    put(node, b"person/1/visit/1", value)


def test_writes_that_race_with_erasures_are_encrypted_again(one_node):
    audited.configure(one_node.nodes)
    start_with_subjects(one_node)
    [node] = one_node.nodes
    wanted = {b"person/%d/a" % number: b"%d" % number for number in range(200)}
    with node.channel() as channel, concurrent.futures.ThreadPoolExecutor(16) as pool:
        requests = [messages.PutRequest(key=key, value=value) for key, value in wanted.items()]
        requests += [messages.EraseRequest(subject=b"person/x%d/" % number, reason="x") for number in range(140)]
        random.Random(1).shuffle(requests)
        list(pool.map(lambda request: call(channel, request), requests))
    node.kill()
    one_node.start()
    assert records(node) == wanted and node.status().header.revision == 1 + len(requests)
    wait_complete(node, 140)
    assert len(audited.search(one_node, "--operation", "put")) == 200


def test_other_subjects_keep_their_keys_through_crashes(deployment, record_property):
    cluster = deployment.cluster
    deployment.nodes[0].backup.update(full_interval="10s", claim_timeout="2s")
    cluster.storage["memtable_entries"] = 32
    start_with_subjects(cluster)
    kept, gone, until = {}, [], time.monotonic() + 40

    def write(node):
        with node.channel() as channel:
            for number in itertools.takewhile(lambda _: time.monotonic() < until, itertools.count()):
                subject = f"person/{node.name}-{number}/".encode()
                time.sleep(0.02)
                if isinstance(outcome(channel, messages.PutRequest(key=subject, value=subject)), str):
                    continue
                if number % 25:
                    kept[subject] = subject
                elif not isinstance(outcome(channel, messages.EraseRequest(subject=subject, reason="x")), str):
                    gone.append(subject)

    def is_intact(node):
        found = records(node)
        return kept.items() <= found.items() and not found.keys() & gone

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writers = pool.map(write, cluster.nodes)
        while time.monotonic() < until:
            time.sleep(random.uniform(0.5, 3))
            for node in random.sample(cluster.nodes, random.choice([1, 1, 3])):
                node.kill()
                node.start()
            cluster.wait_ready()
        list(writers)

    # Rebuild a member from a snapshot. Removing the old member rotates the signing key.
    first, second, third = cluster.nodes
    wait_complete(first, len(gone))
    assert second.stop() == 0
    cluster.strongroom("node", "rebuild", "--config", second.config_path)
    second.start()
    cluster.wait_ready()
    cluster.wait_caught_up()
    erase(cluster, "person/absent/")
    assert len(gone) > 10 and all(map(is_intact, cluster.nodes))
    put(first, b"ward/1", b"last")
    deployment.wait_backed_up()
    assert not any("restore test failed" in node.log() for node in cluster.nodes)
    cluster.close()
    left = Investigator(deployment.key).read_target(deployment.target).read_node(third)
    assert left.decrypts(next(iter(kept))) and not any(map(left.decrypts, gone[:20]))

    first.data_dir.rename(first.dir / "old")
    assert deployment.restore().returncode == 0
    assert is_intact(deployment.start())
    first.kill()
    first.data_dir.rename(first.dir / "restored")
    backdate(first.dir / "old")
    cluster.strongroom(
        "cluster",
        "recover",
        "--config",
        first.config_path,
        "--takeover-key",
        deployment.key,
        "--from-dir",
        f"{first.dir}/old={first.master_key_path}",
    )
    assert is_intact(deployment.start())
    wait_for(lambda: status(first).state.previous_clusters, "the erasure state to list the previous cluster")
    assert erase(cluster, next(iter(kept)).decode(), "--wait", "0")["had_key"]
    record_property("figures", f"{len(kept)} subjects kept, {len(gone)} erased")
