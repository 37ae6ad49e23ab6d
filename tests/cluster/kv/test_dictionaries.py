# SPDX-License-Identifier: Apache-2.0
"""Tests that values that a dictionary has compressed are readable wherever a copy of them goes."""

import hashlib
import subprocess

from harness import members, messages
from harness.audit.cluster import configure, search
from harness.cluster import STRONGROOM, wait_for
from harness.command import cli_json
from harness.erasure.cluster import (
    deployment as deployment,
    put,
    records,
    restore_new_cluster,
    send,
    start_with_subjects,
)


def record(kind, number):
    """Records of one kind share 2 KB that do not compress on their own."""
    return hashlib.shake_128(kind.encode()).digest(2000).replace(b"\n", b" ") + b"%d" % number


def train(cluster, kind):
    samples, path = cluster.dir / f"{kind}.samples", cluster.dir / f"{kind}.dict"
    samples.write_bytes(b"\n".join(record(kind, i) for i in range(100)))
    output = subprocess.check_output([STRONGROOM, "dictionary", "train", "--lines", samples, "--file", path], text=True)
    assert hashlib.sha256(path.read_bytes()).hexdigest() in output
    return path


def use(cluster, kind):
    (added,) = cli_json(cluster, "dictionary", "add", "fhir", train(cluster, kind))
    cluster.apply_policy({"storage.dictionaries": [{"keys": "person/*/", "name": "fhir", "version": added["version"]}]})


def test_dictionaries_are_replicated_backed_up_and_restored(deployment, tmp_path):
    cluster = deployment.cluster
    start_with_subjects(cluster)
    use(cluster, "full")
    expected = {b"person/1/%d" % i: record("full", i) for i in range(100)}
    puts = [
        messages.RequestOp(request_put=messages.PutRequest(key=key, value=value)) for key, value in expected.items()
    ]
    send(cluster.followers()[0], messages.TxnRequest(success=puts))
    mistake = train(cluster, "mistake")
    mistake.write_bytes(mistake.read_bytes() + bytes(65536))  # later states are shorter than this one
    cluster.strongroom("dictionary", "add", "mistake", mistake)
    cluster.strongroom("backup", "create")
    assert max(path.stat().st_size for path in deployment.target.rglob("*.sra")) < 100 * 2000 / 4

    cluster.strongroom("dictionary", "remove", "mistake", "1")
    use(cluster, "incremental")
    expected[b"person/2/a"] = record("incremental", 1)
    revision = put(cluster.nodes[0], b"person/2/a", expected[b"person/2/a"])
    earlier = dict(expected)
    for key in b"person/2/b", b"person/2/c":  # the last backup has no dictionary
        expected[key] = record("incremental", 2)
        put(cluster.nodes[0], key, expected[key])
        deployment.wait_backed_up()

    assert all(records(node) == expected for node in cluster.nodes)
    assert len({send(node, messages.HashKVRequest(revision=revision)).hash for node in cluster.nodes}) == 1
    cluster.etcdctl("snapshot", "save", tmp_path / "etcd.db", nodes=[cluster.wait_leader()])
    exported = (tmp_path / "etcd.db").read_bytes()
    assert all(value in exported for value in expected.values())

    cluster.close()
    for options, wanted in (["--at", revision], earlier), ([], expected):
        done = restore_new_cluster(deployment, *options)
        assert done.returncode == 0, done.stderr
        assert records(deployment.start()) == wanted
    assert [(one["version"], one["in_policy"]) for one in cli_json(cluster, "dictionary", "list")] == [
        (1, False),
        (2, False),
    ]

    # The log of a restored cluster lacks the values, so a new member needs a snapshot.
    joined = cluster.new_node("n4", "z4", tmp_path / "token")
    members.add(cluster, joined, "--token-file", tmp_path / "token")
    joined.start()
    wait_for(lambda: cluster.can_read(joined), "the new member to catch up")
    assert records(joined) == expected


def test_mistakes_are_rejected_and_changes_are_audited(one_node, tmp_path):
    def error_of(*words):
        done = one_node.strongroom(*words, check=False)
        assert done.returncode != 0
        return done.stderr

    configure(one_node.nodes)
    one_node.start()
    path, other = train(one_node, "a"), tmp_path / "other"
    words = [STRONGROOM, "dictionary", "train", path.with_suffix(".samples"), "--file", other]
    assert b"use --lines" in subprocess.run(words, capture_output=True, check=False).stderr and not other.exists()
    for content in b"", b"not a dictionary", path.read_bytes()[:20]:
        other.write_bytes(content)
        assert "not a zstd dictionary" in error_of("dictionary", "add", "fhir", other)
    other.write_text("storage: {dictionaries: [{keys: person/, name: fhir, version: 1}]}")
    assert "add the dictionary first" in error_of("policy", "apply", other)

    for changed in True, False:
        assert cli_json(one_node, "dictionary", "add", "fhir", path) == [
            {"name": "fhir", "version": 1, "changed": changed}
        ]
    (listed,) = cli_json(one_node, "dictionary", "list")
    assert listed["bytes"] == path.stat().st_size
    assert listed["sha256"] == hashlib.sha256(path.read_bytes()).hexdigest()
    assert listed["sha256"] in one_node.strongroom("dictionary", "list").stdout
    one_node.strongroom("dictionary", "remove", "fhir", "1")
    assert cli_json(one_node, "dictionary", "list") == []
    for operation in "policy.add_dictionary", "policy.remove_dictionary":
        entry = str(search(one_node, "--operation", operation)[-1])
        assert str(listed["id"]) in entry and listed["sha256"] in entry
