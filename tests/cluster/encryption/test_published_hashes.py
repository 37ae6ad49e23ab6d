# SPDX-License-Identifier: Apache-2.0
"""Tests that no unencrypted hash can confirm a guess of records or audit entries."""

import hashlib
import re

from harness.audit.cluster import configure
from harness.cluster import wait_for
from harness.erasure.cluster import (
    deployment as deployment,
    put,
)
from harness.erasure.investigator import Investigator, u32
from harness.members import wait_level

STATE_HASH_AT = {"full": 69, "incremental": 70}  # in the first chunk (docs/formats/archive.md)


def start_alone(deployment):
    del deployment.cluster.nodes[1:]
    configure(deployment.nodes)
    deployment.cluster.start()
    return deployment.nodes[0]


def test_only_keyed_hashes_are_published(deployment):
    node = start_alone(deployment)
    put(node, b"person/1/hiv", b"positive")
    deployment.wait_backed_up()
    wait_for(lambda: list(deployment.target.rglob("*.srp")), "a restore test result")
    shown = deployment.cluster.strongroom("backup", "list", "--json").stdout
    deployment.end()
    restored = deployment.restore()
    assert re.search("state hash +[0-9a-f]{64}", restored.stdout), restored.stderr
    shown += restored.stdout
    files = b"".join(path.read_bytes() for path in deployment.target.rglob("*.sr[mp]"))
    archives = list(deployment.target.rglob("*.sra"))
    assert archives
    for archive in archives:
        found = Investigator(deployment.key)
        found.read_archive(archive.read_bytes())
        [stream] = found.texts
        for plain in stream[-32:], stream[4 + STATE_HASH_AT[archive.parent.name] :][:32]:
            assert len(set(plain)) > 16 or not any(plain), "this is no hash"
            assert not any(plain) or (plain not in files and plain.hex() not in shown)


def export_pieces(deployment):
    """Returns the checkpoint and the blocks of the audit log."""
    deployment.cluster.strongroom("audit", "export", deployment.path / "export")
    rest, pieces = (deployment.path / "export").read_bytes(), []
    while rest:
        pieces.append(rest[4 : 4 + u32(rest)])
        rest = rest[4 + u32(rest) :]
    return pieces


def test_audit_blocks_have_secret_salts(deployment):
    put(start_alone(deployment), b"person/1/hiv", b"positive")
    pieces = export_pieces(deployment)
    assert b"audit.replace" in pieces[1][26:], "the entries follow the salt"
    before, salts = bytes(32), set()
    for block in pieces[1:]:
        assert hashlib.sha256(before + block[:-32]).digest() == block[-32:]
        assert block[10:26] != hashlib.sha256(before + bytes(32)).digest()[:16], "the salt key is all zeros"
        salts.add(block[10:26])
        before = block[-32:]
    assert len(salts) == len(pieces) - 1 >= 2


def test_a_backup_does_not_reveal_later_salts(deployment):
    """The log begins at feature level 1, whose salts show that the thief has found the key."""
    deployment.nodes[0].max_feature_level = 1
    node = start_alone(deployment)
    deployment.wait_backed_up()
    assert node.stop() == 0
    thief = Investigator(deployment.key)
    for archive in deployment.target.glob("*/full/*.sra"):
        thief.read_archive(archive.read_bytes())
    keys = re.findall(rb"(?=\x42\x20(.{32}))", b"".join(thief.texts), re.DOTALL)  # AuditState.salt_key

    node.max_feature_level = None
    node.write_config()
    deployment.cluster.start()
    wait_level(deployment.cluster, [node], 2)
    put(node, b"person/1/hiv", b"positive")
    before, is_known = bytes(32), []
    for block in export_pieces(deployment)[1:]:
        is_known.append(any(hashlib.sha256(before + key).digest()[:16] == block[10:26] for key in keys))
        before = block[-32:]
    assert is_known[0] and not is_known[-1]
