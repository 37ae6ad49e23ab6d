# SPDX-License-Identifier: Apache-2.0
"""Tests what indexes reveal to callers without permission, and after an erasure."""

import contextlib
import ctypes
import json
import os
import re
import struct

import pytest
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from harness import messages as m, search, snapshot
from harness.audit import cluster as audited
from harness.audit.report import Report
from harness.cluster import wait_for
from harness.erasure.cluster import (
    deployment as deployment,
    erase,
    put,
    rejection,
    send,
    start_with_subjects,
    wait_complete,
)

NUMBERS = {
    b"person/c/Patient": b"9434765917000",
    b"person/a/Patient": b"9434765918000",
    b"person/b/Patient": b"9434765919000",
}
KEY = b"person/a/Patient"
ENTRIES_DOMAIN = 13
BLOCK_BYTES_MAX = 1400


@pytest.fixture
def node(one_node):
    audited.configure(one_node.nodes)
    one_node.pki.client("root")
    start_with_subjects(one_node)
    one_node.strongroom("index", "create", "nhs", "--keys", "person/*/Patient", "--field", "$.n", "--unique")
    for key, number in NUMBERS.items():
        put(one_node.nodes[0], key, b'{"n": "%s"}' % number)
    return one_node.nodes[0]


def encoded(value):
    return bytes(byte + 1 for byte in value)


def test_a_lookup_needs_a_readable_key(node):
    for line in (
        "user add root --no-password",
        "user grant-role root root",
        "user add app --no-password",
        "role add care",
        "user grant-role app care",
        "role grant-permission care read person/a/Invoice/ --prefix",
        "role grant-permission care read person/b/Patient",
        "auth enable",
    ):
        node.cluster.strongroom(*line.split(), client="root")
    for prefix in b"", b"person/b", b"person/b/", b"person/b/Patient":
        assert len(send(node, m.FindRequest(index="nhs", all=True, prefix=prefix)).kvs) == 1
    for prefix in b"person/a/", b"person/a/Invoice/", b"person/c/", b"person/absent/":
        assert "permission denied" in rejection(node, m.FindRequest(index="nhs", all=True, prefix=prefix))
    wait_for(
        lambda: audited.search(node.cluster, "--denied", "--key", KEY.decode(), client="root"), "the denial's entry"
    )


def test_a_lookup_leaves_no_value_behind(node):
    token = send(node, m.FindRequest(index="nhs", all=True, limit=2)).next_page_token
    (entry,) = audited.search(node.cluster, "--operation", "index.find")
    assert [one["key"] for one in entry["keys"]] == ["person/a/Patient", "person/c/Patient"]
    assert encoded(NUMBERS[KEY]) not in token
    assert "page_token" in rejection(
        node, m.FindRequest(index="nhs", all=True, page_token=b"\2" + encoded(NUMBERS[KEY]) + token[-16:])
    )
    for at in range(1, len(token)):
        for broken in (
            token[:at],
            token[: at // 2] + token[-16:],
            token[:at] + bytes([token[at] ^ 128]) + token[at + 1 :],
        ):
            assert "page_token" in rejection(node, m.FindRequest(index="nhs", all=True, page_token=broken))
    erase(node.cluster, "person/c/")
    assert [kv.key for kv in send(node, m.FindRequest(index="nhs", all=True, page_token=token)).kvs] == [
        b"person/b/Patient"
    ]
    erase(node.cluster, "person/a/")
    assert "page_token" in rejection(node, m.FindRequest(index="nhs", all=True, page_token=token))


def compressed_rows(file):
    """Yields the key and the value of each row of several index entries in an LMDB file, even in its free pages."""
    for form in re.finditer(rb"\xff{7}\xfe", file):
        end = form.end()
        for key_size in range(24, 288, 16):
            # An LMDB node begins with the size of its value, its flags, and the size of its key.
            size, flags, stored_key_size = struct.unpack_from("<IHH", file, end - key_size - 8)
            if (flags, stored_key_size) == (0, key_size) and size > 28:
                yield file[end - key_size : end], file[end : end + size]


def blocks_on_disk(node):
    """Yields the plaintext of those rows that the node's keys decrypt."""
    decompress = ctypes.CDLL("liblz4.so.1").LZ4_decompress_safe
    ciphers = [AESGCM(key) for name, key in search.node_keys(node).items() if name.startswith("records ")]
    for key, value in compressed_rows((node.data_dir / "state" / "data.mdb").read_bytes()):
        for cipher in ciphers:
            with contextlib.suppress(InvalidTag):
                compressed = cipher.decrypt(struct.pack(">I", ENTRIES_DOMAIN) + value[4:12], value[12:], key)
                block = ctypes.create_string_buffer(BLOCK_BYTES_MAX)
                size = decompress(compressed, block, len(compressed), BLOCK_BYTES_MAX)
                assert size > 0
                yield block.raw[:size]


def is_on_disk(node, number):
    """Searches the blocks of entries for the number, and the keys of rows for the start of its unique entry's name."""
    if any(encoded(number) in block for block in blocks_on_disk(node)):
        return True
    block = (b"\1\2\2" + encoded(number))[:15] + b"\x10"
    needles = {
        key: Cipher(
            algorithms.AES(search.hkdf(key, "strongroom names")),
            modes.CBC(search.hkdf(key, "strongroom names iv")[:16]),
        )
        .encryptor()
        .update(block)
        for key in search.data_keys(node).values()
    }
    return bool(search.in_directory(node.data_dir, needles))


def test_an_erased_value_leaves_the_database_file(node):
    cluster = node.cluster
    audited.flush(cluster)
    assert is_on_disk(node, NUMBERS[KEY])
    cluster.strongroom("del", KEY.decode())
    audited.flush(cluster)
    erase(cluster, "person/a/")
    audited.flush(cluster)
    (old,) = search.data_keys(node)
    cluster.apply_policy({"encryption.data_key.erasure_delay": "1ms"})
    wait_for(lambda: old not in search.data_keys(node), "the rotation")
    cluster.wait_ready()
    assert [key for key, number in NUMBERS.items() if not is_on_disk(node, number)] == [KEY]
    assert "key_overdue" not in str(cluster.findings()) and list(search.data_keys(node)) == [old + 1]


def test_the_audit_log_shows_what_administrators_do_to_a_record(node):
    cluster, key = node.cluster, KEY.decode()
    cluster.put(key, "{}")
    cluster.strongroom("purge", key, "--reason", "misfiled")
    for option, operations in ("--reads", ["index.create"]), ("--writes", ["put", "put", "policy.purge"]):
        assert [entry["operation"] for entry in audited.search(cluster, "--key", key, option)] == operations
    assert "index.create" in str(Report(cluster)["Changes of the policy, and pending actions"])
    holds = []
    for _ in range(2):
        cluster.strongroom("hold", "place", "person/a/", "--case", "claim", "--reason", "case 17")
        holds.append(json.loads(cluster.strongroom("hold", "list", "--json").stdout))
    assert holds[0] == holds[1]


def test_the_rotation_after_an_erasure_is_reported_and_survives_a_defragmentation(node):
    cluster, table = node.cluster, "Data keys of erased values"
    erase(cluster, "person/a/")
    report = Report(cluster)
    assert report.results("erasure", "indexed values") and report[table][0]["due"]
    for _ in range(8):
        put(node, b"filler", os.urandom(1 << 20))
    audited.flush(cluster)
    send(node, m.CompactionRequest(revision=put(node, b"filler", b"")))
    cluster.etcdctl("defrag")
    wait_for(lambda: "state installed" in node.log(), "the restart")
    cluster.wait_ready()
    assert Report(cluster)[table] == report[table]
    (old,) = search.data_keys(node)
    cluster.apply_policy({"encryption.data_key.erasure_delay": "1ms"})
    wait_for(lambda: old not in search.data_keys(node), "the rotation")
    cluster.wait_ready()
    assert Report(cluster)[table] == []


@pytest.mark.parametrize("subject", ["person/x/", "person/y/"])
def test_a_failed_index_does_not_show_whose_value_an_erased_record_had(node, subject):
    cluster = node.cluster
    for key in b"person/x/Address", b"person/y/Address":
        put(node, key, b'{"line": "1 High Street"}')
    cluster.strongroom(
        "index", "create", "home", "--keys", "person/*/Address", "--field", "$.line", "--unique", check=False
    )
    erase(cluster, "person/a/")
    assert "same value" in cluster.strongroom("index", "list").stderr
    erase(cluster, subject)
    assert "failed: the cause was a record that is now erased" in cluster.strongroom("index", "list").stderr


def test_the_conflict_of_a_hidden_subject_can_be_removed(node):
    """Follows the remedy in "A suspended index", of docs/modeling-records.md."""
    cluster, request = node.cluster, ("erase", "person/y/", "--reason", "duplicate", "--yes", "--wait", "0")
    create = "index", "create", "home", "--keys", "person/*/Address", "--field", "$.line", "--unique"
    cluster.apply_policy({"erasure.grace_period": "1h"})
    for key in b"person/x/Address", b"person/y/Address":
        put(node, key, b'{"line": "1 High Street"}')
    cluster.strongroom(*request)
    assert "1 conflict" in cluster.strongroom(*create, check=False).stderr
    cluster.strongroom("pending", "cancel", "person/y/", "--reason", "to correct a record")
    cluster.strongroom("del", "person/y/Address")
    cluster.strongroom(*request)
    cluster.strongroom(*create)


def test_a_restore_does_not_bring_back_the_conflicts_of_an_erased_subject(deployment):
    cluster = deployment.cluster
    start_with_subjects(cluster)
    leader = cluster.wait_leader()
    for name, line in (b"v", b"1 High Street"), (b"w", b"1 High Street"), (b"x", b"2 Low Road"), (b"y", b"2 Low Road"):
        put(leader, b"person/%s/Address" % name, b'{"line": "%s"}' % line)
    cluster.strongroom(
        "index", "create", "home", "--keys", "person/*/Address", "--field", "$.line", "--unique", check=False
    )
    put(leader, b"filler", b"")
    before = deployment.wait_backed_up()
    erase(cluster, "person/x/")
    wait_complete(leader, 1)
    deployment.end()
    restored = deployment.restore("--at", before)
    assert restored.returncode == 0, restored.stderr
    deployment.start()
    assert json.loads(cluster.strongroom("index", "list", "--json").stdout)["conflicts"] == [
        {"cause": "duplicate", "key": "person/w/Address", "duplicate_key": "person/v/Address"}
    ]


def test_a_member_whose_snapshot_skips_an_erasure_schedules_the_rotation(deployment):
    cluster = deployment.cluster
    cluster.storage.update(snapshot.STORAGE)
    for one in cluster.nodes:
        one.backup = None
    start_with_subjects(cluster)
    cluster.strongroom("index", "create", "nhs", "--keys", "person/*/Patient", "--field", "$.n")
    follower = cluster.followers()[0]
    put(follower, KEY, b'{"n": 1}')
    assert follower.stop() == 0
    erase(cluster, "person/a/", "--wait", "0")
    snapshot.fill(cluster)
    follower.start()
    wait_complete(cluster.wait_leader(), 1)
    cluster.wait_ready()
    assert "snapshot installed" in follower.log()
    assert len([row for row in Report(cluster)["Data keys of erased values"] if row["due"]]) == 3
