# SPDX-License-Identifier: Apache-2.0
"""Rejects a change that breaks a script, a configuration, a C program, or a stopped cluster of the last release. It needs no node."""

import collections
import pathlib
import re
import runpy
import types

import pytest

from harness.cluster import BUILD, ROOT

HERE = pathlib.Path(__file__).parent
interfaces = types.SimpleNamespace(**runpy.run_path(str(HERE / "interfaces.py")))


def test_nothing_of_the_last_release_is_removed_or_changed():
    promised = set((HERE / "interfaces.txt").read_text().splitlines())
    counts = collections.Counter(line.split()[0] for line in promised)
    assert all(
        counts[kind] > 20 for kind in "command option configuration policy error metric alert c function".split()
    ), counts
    assert sorted(promised - interfaces.facts(BUILD)) == []


def test_the_metrics_of_all_alerts_are_found():
    """The names come from patterns in the source, and one that those miss could be renamed unnoticed."""
    used = re.findall(r"\bstrongroom_(\w+?)(?:_bucket|_sum|_count)?\b", (ROOT / "deploy/alerts.yaml").read_text())
    assert used and {f"metric {name}" for name in used} - set(interfaces.monitoring()) == set()


@pytest.mark.parametrize(
    "replacement, is_compatible",
    [
        (r"uint64_t added; uint64_t reserved[\1 - 1];", True),
        (r"uint64_t added; uint64_t reserved[\1];", False),
    ],
)
def test_a_new_c_field_must_take_the_place_of_a_reserved_one(replacement, is_compatible):
    header = interfaces.C_TYPES.read_text()
    changed = re.sub(r"uint64_t reserved\[(\w+)\];", replacement, header)
    assert (interfaces.c_layout(header) < interfaces.c_layout(changed)) == is_compatible


def test_the_messages_that_stop_an_old_cluster_have_no_new_field():
    """A cluster of 0.9.0 would take such a lineage for a forgery, and keep serving next to its successor (decision 0314)."""
    frozen = {"Generation": 4, "KeySignature": 2, "Lineage": 2, "Promotion": 22, "Signature": 3, "SignedGeneration": 3}
    code = re.sub(r"//.*", "", (ROOT / "proto/cluster.proto").read_text())
    bodies = dict(re.findall(r"message (\w+) \{(.*?)\}", code, re.S))
    assert {name: bodies[name].count(";") for name in frozen} == frozen
