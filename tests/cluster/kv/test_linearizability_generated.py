# SPDX-License-Identifier: Apache-2.0
"""Tests the linearizability checker on large generated histories, both correct and with one injected fault."""

import itertools
import random
import time

import pytest

from harness.linearizability import search
from harness.linearizability.check import check
from harness.linearizability.generate import FAULTS, generate
from harness.linearizability.history import CAS, GET, NEVER, OK, PUT, UNKNOWN, Op
from harness.linearizability.minimize import minimize
from harness.linearizability.model import INITIAL, step

SEEDS = range(5)


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("clients", [1, 8, 40])
def test_a_correct_history_passes(seed, clients):
    ops, _ = generate(seed, clients=clients)
    result = check(ops)
    assert result.good, result.text()


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("fault", FAULTS)
def test_an_injected_fault_is_found(fault, seed):
    ops, key = generate(seed, fault=fault)
    assert key is not None, "the fault never happened"
    result = check(ops)
    assert key in result.failing, result.summary()
    assert set(result.failing) == {key}
    initial, least = minimize(result.failing[key])
    assert 0 < len(least) < len(result.failing[key]) / 2
    assert not search.is_linearizable(least, initial)


def test_stale_reads_are_found_without_revisions():
    """Without revisions and versions, the checker must search, and still finds the fault."""
    found = 0
    for seed in SEEDS:
        ops, _ = generate(seed, clients=6, count=400, lost=0.01, revisions=False)
        assert check(ops).good
        ops, key = generate(seed, clients=6, count=400, lost=0.01, fault="stale read", revisions=False)
        failing = set(check(ops).failing)
        assert failing <= {key}
        found += len(failing)
    # Occasionally, a delayed write with an unknown outcome also explains the stale value.
    assert found >= len(SEEDS) - 1


def brute_force(ops):
    """Applies the definition by brute force: looks for a valid order that respects real time, in which operations
    with an unknown outcome may be omitted."""
    known = [op for op in ops if op.outcome == OK]
    unknown = [op for op in ops if op.outcome == UNKNOWN and op.writes]
    for count in range(len(unknown) + 1):
        for chosen in itertools.combinations(unknown, count):
            for order in itertools.permutations(known + list(chosen)):
                if explains(order):
                    return True
    return False


def explains(order):
    state = INITIAL
    earliest_return = NEVER
    for op in reversed(order):
        if op.call > earliest_return:
            return False
        earliest_return = min(earliest_return, op.ret)
    for op in order:
        state = step(state, op)
        if state is None:
            return False
    return True


def small_history(chooser):
    """Returns seven calls with random results, which are linearizable about half of the time."""
    ops = []
    for i in range(7):
        call = chooser.randrange(20)
        kind = chooser.choices((GET, PUT, CAS), (4, 4, 2))[0]
        op = Op(f"c{i}", kind, "k", call, call + chooser.randrange(1, 12), OK)
        if kind in (PUT, CAS):
            op.value = f"v{i}"
        if kind == CAS:
            op.expect, op.succeeded = ("value", f"v{chooser.randrange(7)}"), True
        if kind != GET and chooser.random() < 0.3:
            op.outcome, op.ret = UNKNOWN, NEVER
        ops.append(op)
    values = [op.value for op in ops if op.value is not None] + [None]
    for op in ops:
        if op.kind == GET:
            op.seen = chooser.choice(values)
            if op.seen is None:
                op.mod = op.version = 0
            elif chooser.random() < 0.4:
                op.version = chooser.randrange(1, 4)
    return ops


def test_the_search_agrees_with_the_definition():
    chooser = random.Random(7)
    counts = {True: 0, False: 0}
    for _ in range(400):
        ops = small_history(chooser)
        expected = brute_force(ops)
        assert search.is_linearizable(ops) == expected, [str(op) for op in ops]
        counts[expected] += 1
    print(counts)
    assert min(counts.values()) > 40


def test_a_hundred_thousand_operations():
    ops, _ = generate(1, clients=64, keys=200, count=100_000, lost=0.005)
    started = time.monotonic()
    result = check(ops)
    print(f"{result.summary()}; {time.monotonic() - started:.1f} s")
    assert result.good, result.text()
    ops, key = generate(2, clients=64, keys=200, count=100_000, lost=0.005, fault="stale read")
    assert set(check(ops).failing) == {key}
