# SPDX-License-Identifier: Apache-2.0
"""Rejects a change that breaks a client of the last release (decision 0285). It needs no node."""

import json
import shutil

import pytest

from harness.auth.declared import DECLARED
from harness.cluster import ROOT
from harness.dev_node import run
from harness.external import pypi

PUBLIC = ROOT / "proto" / "public"
RULES = {"version": "v2", "breaking": {"use": ["FILE"]}}  # the wire format, JSON, and generated code
INCOMPATIBLE = 100  # the exit code of buf


def compare(directory, code=0):
    """Returns the rules that a set of files violates."""
    done = run(
        pypi.install("buf-bin==1.75.0") / "bin" / "buf",
        "breaking",
        "--against",
        PUBLIC / "baseline" / f"{directory.name}.binpb",
        "--config",
        json.dumps(RULES),
        "--error-format",
        "json",
        "--timeout",
        "0",
        cwd=directory,
        code=code,
    )
    return [json.loads(line)["type"] for line in done.stdout.splitlines()]


def changed(tmp_path, old, new):
    directory = shutil.copytree(PUBLIC / "application", tmp_path / "application")
    path = directory / "strongroom_api" / "rpc.proto"
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))
    return directory


def test_the_files_that_are_compared_are_those_of_the_server():
    run(PUBLIC / "generate", "--check")


@pytest.mark.parametrize("name", ["application", "administration"])
def test_the_proto_files_are_compatible_with_the_baseline(name):
    assert compare(PUBLIC / name) == []


def test_each_json_path_of_the_baseline_has_the_same_method():
    promised = set((PUBLIC / "baseline" / "json-paths.txt").read_text().splitlines())
    assert len(promised) > 100
    assert promised - {f"/v3{method.http_path} {method.path[1:]}" for method in DECLARED} == set()


@pytest.mark.parametrize(
    "old, new, rule",
    [
        ("blob = 100", "blob = 199", "FIELD_NO_DELETE"),
        ("int64 limit", "int32 limit", "FIELD_SAME_TYPE"),
        ("bool keys_only", "bool keysOnly", "FIELD_SAME_NAME"),  # the gateway writes this name, and not the JSON name
        ("blob = 100", 'blob = 100 [json_name = "file"]', "FIELD_SAME_JSON_NAME"),
        ("DESCEND =", "DESCENDING =", "ENUM_VALUE_SAME_NAME"),
        ("rpc Txn", "// rpc Txn", "RPC_NO_DELETE"),
        ('java_package = "', 'java_package = "x.', "FILE_SAME_JAVA_PACKAGE"),
    ],
)
def test_an_incompatible_change_is_rejected(tmp_path, old, new, rule):
    assert rule in compare(changed(tmp_path, old, new), INCOMPATIBLE)


def test_a_new_field_is_accepted(tmp_path):
    assert compare(changed(tmp_path, "blob = 100;", "blob = 100; bool added = 999;")) == []
