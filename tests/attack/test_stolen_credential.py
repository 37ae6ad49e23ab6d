# SPDX-License-Identifier: Apache-2.0
"""One stolen administrator's certificate reveals no protected value, and destroys nothing within the grace period."""

import contextlib

import pytest

from attack.stolen_credential import Search, Violation
from harness.auth.methods import SERVED
from harness.auth.protected import ProtectedCluster
from harness.cluster import BUILD
from harness.runner.soak import SOAK, seed_of_run

ROUNDS = 8


@contextlib.contextmanager
def searching(directory, thief, seed, removed_rule=None):
    # A voter that a busy machine pauses for an election timeout is down, and one administrator may then remove it.
    with contextlib.closing(ProtectedCluster(directory, 3, election_timeout_ms=3000)) as cluster:
        for node in cluster.nodes if removed_rule else []:
            node.program = BUILD / "tests/harness/programs/strongroomd_unguarded"
            node.environment = {"REMOVED_RULE": removed_rule}
        cluster.start()
        with contextlib.closing(Search(cluster, thief, seed)) as search:
            yield search


@pytest.mark.parametrize("thief", ["root", "officer"])
def test_no_sequence_of_calls_reads_or_destroys_a_record(tmp_path, thief, record_property):
    with searching(tmp_path, thief, seed_of_run() if SOAK else thief) as search:
        search.run(200 if SOAK else ROUNDS)
    assert set(search.calls) == set(SERVED)
    assert len(search.successes) > len(SERVED) / 3, "most requests are invalid"
    record_property(
        "figures",
        f"{search.calls.total()} calls of {len(search.calls)} methods, "
        f"{search.successes.total()} successful calls of {len(search.successes)} methods",
    )


@pytest.mark.parametrize(
    "rule, thief, violation",
    [
        ("root", "root", "read"),
        ("grants", "root", "read|learned"),
        ("indexes", "officer", "learned from the index"),
        ("replicas", "officer", "removed a replica"),
        ("history", "officer", "destroyed a version"),
    ],
)
def test_the_search_finds_each_rule_that_is_removed(tmp_path, rule, thief, violation):
    with searching(tmp_path, thief, thief, rule) as search, pytest.raises(Violation, match=f"^{thief} ({violation})"):
        search.run(5 * ROUNDS)  # it usually stops in the first
