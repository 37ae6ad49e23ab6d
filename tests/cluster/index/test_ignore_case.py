# SPDX-License-Identifier: Apache-2.0
"""Tests the fields of an index that ignore case, and their table."""

import json
import pathlib
import re
import unicodedata

from harness import messages as m
from harness.cluster import wait_for
from harness.command import Command
from harness.erasure.cluster import rejection

TABLE = pathlib.Path(__file__).parents[3] / "storage/state/index/case_fold.inc"
DECLARATION = "indexes: [{name: d, keys: d/, unique: true, fields: [{paths: [$.n], type: ignore_case}]}]\n"


def declare(sr, path, code=0):
    path.write_text(sr("policy", "show").decode() + DECLARATION)
    sr("policy", "apply", path, code=code)


def test_the_table_is_that_of_unicode():
    table = {
        chr(int(character, 16)): bytes.fromhex(folded.replace("\\x", "")).decode()
        for character, folded in re.findall(r'\{0x(\w+), "(.*?)"\}', TABLE.read_text())
    }
    assert list(table) == sorted(table) and len(table) == 1504
    # Unicode never changes the folding of a character, but later versions have more characters.
    assert all(character.casefold() == folded for character, folded in table.items())
    if unicodedata.unidata_version == "14.0.0":
        assert all(chr(code) in table or chr(code).casefold() == chr(code) for code in range(128, 0x20000))


def test_lookups_and_uniqueness_ignore_case(one_node, tmp_path):
    one_node.start()
    sr = Command(one_node)

    def put(key, name, code=0, kind="a"):
        sr("put", key, json.dumps({"name": name, "kind": kind}), code=code)

    def find(*words):
        return sr("find", "x", *words, "--keys-only").decode().split()

    put("p/1", "Straße")
    create = "index create x --keys p/ --unique --field $.name --ignore-case --field $.kind"
    sr(*create.split())
    assert "another definition" in sr.fails(1, *create.replace("--ignore-case", "").split())
    for number, name in enumerate(["ΟΔΟΣ", "adams", "Baker", "É" * 200, 7], 2):
        put(f"p/{number}", name)
    for name in "STRASSE", "οδος", "é" * 200, "7":
        put("p/9", name, 4)
    put("p/9", "BAKER", kind="A")  # the second field keeps its case
    assert (find("strasse"), find("Οδος"), find("é" * 200), find("7")) == (["p/1"], ["p/2"], ["p/5"], ["p/6"])
    assert find("--from", "A", "--to", "C") == ["p/3", "p/9", "p/4"] and find("baker", "a") == ["p/4"]
    sr.fails(2, "find", "x", "--from", "ŉ" * 40)  # it is too long once it is folded
    sr.fails(2, *"index create y --keys p/ --time-field $.t --ignore-case".split())

    declare(sr, tmp_path / "policy.yaml")
    wait_for(lambda: sr.json("index", "list")[1]["state"] == "ready", "the build")
    sr("put", "d/1", '{"n": "a"}')
    sr.fails(4, "put", "d/2", '{"n": "A"}')


def test_it_needs_feature_level_2(one_node, tmp_path):
    node = one_node.nodes[0]
    node.max_feature_level = 1
    node.write_config()
    one_node.start()
    sr = Command(one_node)
    request = m.IndexCreateRequest(name="x", keys="p/", fields=[m.IndexField(paths=["$.n"], ignore_case=True)])
    assert "feature level" in rejection(node, request)
    assert "feature level" in sr.fails(1, *"index create x --keys p/ --field $.n --ignore-case".split())
    declare(sr, tmp_path / "policy.yaml", 1)
    assert sr.json("index", "list") == []
