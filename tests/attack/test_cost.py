# SPDX-License-Identifier: Apache-2.0
"""Tests that no valid calls of an application exceed the memory of the smallest node, or block its writes."""

import random

import pytest

from attack import cost_fuzzer
from harness.process import is_sanitized
from harness.runner.soak import seed_of_run, soak_only

pytestmark = pytest.mark.skipif(is_sanitized(), reason="a sanitizer needs more memory")


@pytest.mark.parametrize(
    "genes",
    [
        {"keys": 600000, "deletes": ("revoke",)},
        {"value_bytes": 1000000, "compressible": True, "watchers": 1},
        {"value_bytes": 60000, "compressible": True, "watchers": 50},
        {"value_bytes": 1000000, "calls": ("copy",), "operations": 2000},
    ],
    ids=["revocation", "watcher", "watchers", "copy"],
)
def test_a_small_call_cannot_exhaust_the_memory(tmp_path, genes):
    cost = cost_fuzzer.run({**cost_fuzzer.SIMPLEST, **genes}, tmp_path / "plan")
    assert 0 < cost["memory_mib"] <= cost_fuzzer.LIMITS["memory_mib"]


@soak_only
def test_the_cost_fuzzer_finds_nothing(tmp_path):
    findings = []
    for plan, cost in cost_fuzzer.search(random.Random(seed_of_run()), 15 * 60, tmp_path):
        print("EXCEEDED" if cost_fuzzer.exceeded(cost) else "ok", cost, plan, flush=True)
        findings += [plan] if cost_fuzzer.exceeded(cost) else []
    assert not findings
