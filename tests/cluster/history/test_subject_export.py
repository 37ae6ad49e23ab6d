# SPDX-License-Identifier: Apache-2.0
"""Tests the pages of Subject/Export. erasure/test_person.py checks the document that the command writes from them."""

import base64
import contextlib
import json
import random

import grpc
import pytest

from harness import messages as m
from harness.audit.cluster import configure, search
from harness.clients.web import Web
from harness.cluster import WAIT_TIMEOUT_S
from harness.command import Command
from harness.erasure.cluster import erase, start_with_subjects

MIB = 1 << 20


def read_page(node, subject=b"person/1/", **fields):
    with node.channel() as channel:
        packed = channel.unary_unary("/strongroom.v1.Subject/Export")(
            m.SubjectExportRequest(subject=subject, **fields).SerializeToString(), timeout=WAIT_TIMEOUT_S
        )
    assert len(packed) < 4 * MIB
    return m.SubjectExportResponse.FromString(packed)


def pages(node):
    token = None
    while token != b"":
        page = read_page(node, page_token=token)
        token = page.next_page_token
        yield [json.loads(line) for line in page.lines.encode().splitlines()]


def bytes_in(line, name):
    return line[name].encode() if name in line else base64.b64decode(line[name + "_base64"])


def test_pages_are_bounded_and_show_one_revision(one_node):
    start_with_subjects(one_node)
    web = Web(one_node.nodes[0])
    values = {f"person/1/{i:03}": b"small" for i in range(600)}
    Command(one_node)(
        "import", "-", stdin="\n".join(json.dumps({"key": key, "value": "small"}) for key in values).encode()
    )
    # Quotes take twice their size.
    large = {
        "person/1/300a": b'"' * 450_000,
        "person/1/300b": b'"' * 1_500_000,
        "person/1/300c": b"\1" * 1_500_000,
        "person/1/e": b"",
    }
    for key, value in large.items():
        web.call("kv/put", key=key.encode(), value=value)
    blobs = {
        "person/1/300d": b'"' * 2 * MIB + b"end",
        "person/1/y": b"",
        "person/1/z": random.Random(1).randbytes(2 * MIB),
    }
    for key, data in blobs.items():
        web.send("PUT", "blobs/" + key, data, {"Content-Type": "image/png"})
    web.put("person/10/a", b"another person")
    revision, lines = one_node.revision(), []
    for page in pages(web.node):
        lines += page
        web.put("person/1/z", b"later")
    assert [(line["key"], bytes_in(line, "value")) for line in lines if line["type"] == "record"] == sorted(
        (values | large).items()
    )
    assert [
        (line["key"], line["size"], line["media_type"], line["current"]) for line in lines if line["type"] == "blob"
    ] == [(key, len(data), "image/png", True) for key, data in blobs.items()]
    for key, data in blobs.items():
        assert (
            b"".join(bytes_in(line, "data") for line in lines if line["type"] == "blob_data" and line["key"] == key)
            == data
        )
    assert [(line["revision"], line["versions"]) for line in lines if line["type"] == "summary"] == [(revision, 607)]


def test_accesses_span_pages_and_each_page_is_audited(one_node):
    configure(one_node.nodes, read_prefixes=["other/"])
    one_node.start()
    web = Web(one_node.nodes[0])
    web.call("kv/put", key=b"person/1/a")
    for i in range(60):
        web.call("kv/deleterange", key=b"person/%d/%d" % (1 + i % 2, i) + b"x" * 30_000)
    read = list(pages(web.node))
    *lines, summary = (line for page in read for line in page)
    entries = search(one_node, "--prefix", "person/1/")
    assert [line["entry"] for line in lines if line["type"] == "access"] == [entry["entry"] for entry in entries]
    assert len(read) == sum(entry["operation"] == "subject.export" for entry in entries) > 2
    assert (summary["accesses"], summary["audit"]) == (len(entries), "partial") and "not audited" in summary[
        "audit_gaps"
    ][-1]

    page = web.call("strongroom/subject/export", subject=b"person/1/", no_audit=True)
    assert [json.loads(line)["type"] for line in page["lines"].splitlines()] == ["record", "summary"]


def test_a_token_reaches_no_other_subject_and_no_erased_one(one_node):
    def error_of(**fields):
        with pytest.raises(grpc.RpcError) as raised:
            read_page(node, **fields)
        return raised.value.details()

    start_with_subjects(one_node)
    node = one_node.nodes[0]
    for key in "person/2/a", "person/1/a":
        Web(node).put(key, bytes(MIB) + key.encode())
    token = read_page(node).next_page_token
    for subject in b"", b"person/1", b"person/\0/":
        assert "slash" in error_of(subject=subject)
    for fields in (
        {"subject": b"person/2/"},
        {"no_audit": True},
        {"page_token": token[:-1]},
        {"page_token": token.replace(b"person/1/a", b"person/2/a")},
    ):
        assert "token" in error_of(**{"page_token": token, **fields})
    for at in range(0, 14 * 8, 8):
        with contextlib.suppress(grpc.RpcError):
            assert "person/2/" not in read_page(node, page_token=token[:at] + b"\xff" * 8 + token[at + 8 :]).lines
    erase(one_node, "person/2/")
    assert '"data":"person/1/a"' in read_page(node, page_token=token).lines
    erase(one_node, "person/1/")
    assert "an erasure changed" in error_of(page_token=token)
