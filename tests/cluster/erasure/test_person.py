# SPDX-License-Identifier: Apache-2.0
"""Tests one person's history, index entries, and blobs through an export, an erasure, and a restore."""

import base64
import json
import random
import subprocess

import pytest

from harness.audit import cluster as audited
from harness.cluster import BUILD, STRONGROOM, WAIT_TIMEOUT_S
from harness.erasure.cluster import (
    deployment as deployment,
    erase,
    put,
    records,
    restore_new_cluster,
    start_with_subjects,
    wait_complete,
)

LETTER = random.Random(1).randbytes((2 << 20) + 5)
PLAN, SCAN, PROFILE = "person/1/plan", "person/1/scan", "person/1/profile"


class Client:
    """Runs the command and tests/library/person.c."""

    def __init__(self, cluster):
        self.cluster = cluster

    def run(self, *words, code=0, program=STRONGROOM, **options):
        done = subprocess.run(
            [program, *map(str, words)],
            env=self.cluster.environment(),
            capture_output=True,
            timeout=WAIT_TIMEOUT_S,
            check=False,
            **options,
        )
        assert done.returncode == code, done.stderr
        return done.stdout if code == 0 else done.stderr

    def lines(self, *words):
        return [json.loads(line) for line in self.run(*words, "-o", "json").splitlines()]

    def found(self):
        return sorted(line["key"] for line in self.lines("find", "nhs", "943"))

    def library(self, *words):
        return self.run(*words, program=BUILD / "tests" / "library" / "api_person").decode().split()


@pytest.fixture
def client(deployment):
    node = deployment.nodes[0]
    deployment.cluster.nodes = [node]
    node.grace_period_ms, node.administrators = None, ["root", "app"]
    audited.configure([node])
    deployment.cluster.pki.client("root")
    start_with_subjects(deployment.cluster)
    made = Client(deployment.cluster)
    put(node, PLAN.encode(), b"rest")
    put(node, PLAN.encode(), b"walk")
    made.run("blob", "put", SCAN, input=LETTER)
    made.run(*"index create nhs --keys person/*/profile --field $.nhs --allow-empty".split())
    for key in (PROFILE, "person/2/profile"):
        made.run("put", key, '{"nhs":943}')
    return made


def assert_nothing_remains(client, revision, time, is_hidden=False):
    assert client.found() == ["person/2/profile"]
    for when in ([], ["--revision", revision], ["--at", time]):
        client.run("get", PLAN, *when, code=3)
        client.run("blob", "get", SCAN, *when, code=3)
        assert client.run("list", "person/1/", *when) == b""
    if is_hidden:  # the cluster still has the records, so an empty export would be false
        assert b"is being erased" in client.run("export", "--subject", "person/1/", "--no-audit", code=1)
    else:
        exported = client.lines("export", "--subject", "person/1/", "--no-audit")
        assert all(line["type"] == "summary" or line["deleted"] for line in exported)
    history = client.lines("history", "person/", "--prefix", "--values")
    assert all(change["deleted"] for change in history if change["key"].startswith("person/1/"))


def test_nothing_of_an_erased_person_can_be_read(deployment, client):
    cluster, node = deployment.cluster, deployment.nodes[0]
    last = client.lines("history", "person/2/profile")[0]
    revision, time = last["mod_revision"], last["time"]
    assert client.run("blob", "get", SCAN, "--at", time) == LETTER
    assert client.found() == [PROFILE, "person/2/profile"]
    assert client.library("retain", "person/2/") == ["2152-03-14", "0"]
    deployment.wait_backed_up()

    assert client.library("erase", "person/1/") == ["hidden", "3"]
    assert [client.library("query", f"person/{i}/") for i in (1, 2)] == [["hidden", "0"], ["none", "0"]]
    assert_nothing_remains(client, revision, time, is_hidden=True)
    assert client.library("cancel", "person/1/") == ["none", "0"]
    assert client.run("blob", "get", SCAN) == LETTER and PROFILE in client.found()

    erase(cluster, "person/1/")
    cluster.strongroom("pending", "confirm", "person/1/", "--reason", "checked", "--yes", client="root")
    wait_complete(node, 1)
    assert client.library("query", "person/1/") == ["complete", "0"]
    assert_nothing_remains(client, revision, time)
    assert not [key for key in records(node) if b"person/1/" in key]

    restored = restore_new_cluster(deployment, "--at", str(revision))
    assert restored.returncode == 0, restored.stderr
    node = deployment.start()
    assert not [key for key in records(node) if b"person/1/" in key]
    assert client.lines("retention", "show", "person/2/")[0]["retain_until"] == "2152-03-14"  # set after that revision
    assert_nothing_remains(client, revision, time)
    assert b"cannot be used again" in client.run("put", PROFILE, "another person", code=1)
    assert client.found() == ["person/2/profile"]


def test_an_export_has_everything_of_one_person_only(deployment, client, tmp_path):
    client.run("blob", "put", SCAN, input=b"newer")
    client.run("txn", "get", PLAN, "get", "person/2/profile")
    client.run("list", "person/0/x", "--from-key", "--keys-only")
    client.run("del", PLAN)
    client.run("blob", "get", SCAN, "--on-behalf-of", "dr-bo", "--purpose", "direct-care")
    client.run("export", "--subject", "person/1", code=2)
    client.run("export", "--subject", "person/1/", "--file", tmp_path / "export")
    text = (tmp_path / "export").read_text()
    assert "person/2" not in text and "person/0" not in text
    lines = list(map(json.loads, text.splitlines()))
    versions = [line for line in lines if line["type"] in ("record", "blob")]
    assert [(line["key"], line.get("value"), line["current"]) for line in versions] == [
        (PLAN, None, False),
        (PLAN, "walk", False),
        (PLAN, "rest", False),
        (PROFILE, '{"nhs":943}', True),
        (SCAN, None, True),
        (SCAN, None, False),
    ]
    assert [
        b"".join(
            base64.b64decode(line["data_base64"]) if "data_base64" in line else line["data"].encode()
            for line in lines
            if line["type"] == "blob_data" and line["mod_revision"] == blob["mod_revision"]
        )
        for blob in versions[-2:]
    ] == [b"newer", LETTER]
    accesses = [(line["certificate"], line["keys"]) for line in lines if line["type"] == "access"]
    assert ("app", [{"use": "read", "key": PLAN}]) in accesses
    assert ("app", [{"use": "read", "key": "person/1/", "range": True}]) in accesses
    assert [(line["purpose"], line["keys"]) for line in lines if line.get("on_behalf_of") == "dr-bo"] == [
        ("direct-care", [{"use": "read", "key": SCAN}])
    ] * 2  # the size and the chunk
    assert (lines[-1]["type"], lines[-1]["audit"], lines[-1]["accesses"]) == ("summary", "complete", len(accesses))


def test_the_blob_command(deployment, client):
    assert client.run("blob", "get", SCAN, "--offset", (1 << 20) - 2, "--length", 4) == LETTER[(1 << 20) - 2 :][:4]
    assert client.lines("blob", "get", SCAN, "--info")[0]["size"] == len(LETTER)
    for value in (LETTER, 2 * LETTER):
        done = subprocess.run(
            [STRONGROOM, "put", "large"],
            input=value,
            env=deployment.cluster.environment(),
            capture_output=True,
            check=False,
        )
        assert done.returncode != 0 and b"strongroom blob put" in done.stderr
