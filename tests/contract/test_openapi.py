# SPDX-License-Identifier: Apache-2.0
"""Checks the OpenAPI document against the standard, the source of the server, and a real node."""

import json
import pathlib
import re
import sys

import pytest

from harness.auth.declared import DECLARED
from harness.cluster import ROOT, STRONGROOM
from harness.dev_node import run
from harness.external import pypi

HERE = pathlib.Path(__file__).parent
DOCUMENT = ROOT / "proto" / "public" / "openapi.json"


@pytest.fixture(scope="module")
def python():
    """The command of an interpreter that has the tools. They need newer packages than Debian's, which -S hides."""
    tools = pypi.install(*re.findall(r"^\S+==\S+", (HERE / "requirements.txt").read_text(), re.M))
    return ["env", f"PYTHONPATH={tools}", "PYTHONHASHSEED=0", sys.executable, "-S"]


@pytest.fixture
def document():
    return json.loads(DOCUMENT.read_text())


def explore(python, tmp_path, *arguments, options=(), code=0):
    return run(
        STRONGROOM,
        "dev",
        *options,
        "--",
        *python,
        HERE / "explore.py",
        *arguments,
        cwd=tmp_path,
        env={"TMPDIR": tmp_path},
        code=code,
    )


def test_the_document_is_valid(python):
    run(*python, "-m", "openapi_spec_validator", DOCUMENT)


def test_it_describes_every_method(document):
    described = {path for path, item in document["paths"].items() if item.get("post", {}).get("description")}
    assert described == {f"/v3{method.http_path}" for method in DECLARED if method.http_path}


def test_it_has_all_metadata_that_the_server_reads(document):
    read = set(re.findall(r'\{"([\w-]+)", \w+, true\}', (ROOT / "node/rpc/request_headers.c").read_text()))
    described = {
        header["name"].lower().removeprefix("grpc-metadata-")
        for header in document["components"]["parameters"].values()
    }
    # A token is a security scheme, and only etcd's own clients send their version.
    assert read - described == {"authorization", "token", "client-api-version"}
    assert described - read == {"grpc-timeout"}


def test_schemathesis_finds_no_mismatch_and_no_server_error(python, tmp_path):
    protected = ["--subjects", "person/*/", "--audit-reads", "person/", "--user", "app=person/"]
    statuses = json.loads(explore(python, tmp_path, DOCUMENT, options=protected).stdout)
    total = sum(statuses.values())
    assert total > 1000
    assert sum(count for status, count in statuses.items() if status.startswith("2")) > 0.6 * total, statuses


def test_schemathesis_also_checks_the_calls_that_protected_keys_forbid(python, tmp_path):
    explore(python, tmp_path, DOCUMENT, "/v3/auth/disable", "/v3/kv/compaction", "/v3/maintenance/snapshot")


def test_schemathesis_finds_a_field_that_the_document_lacks(python, tmp_path, document):
    del document["components"]["schemas"]["mvccpb.KeyValue"]["properties"]["mod_revision"]
    (tmp_path / "wrong.json").write_text(json.dumps(document))
    assert "'mod_revision' was unexpected" in explore(python, tmp_path, "wrong.json", "/v3/kv/range", code=1).stderr
