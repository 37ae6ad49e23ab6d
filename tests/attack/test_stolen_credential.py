# SPDX-License-Identifier: Apache-2.0
"""One stolen credential reveals no protected value, and hides or destroys no retained record, however much time passes."""

import contextlib

import pytest

from attack.stolen_credential import TOKEN_THIEF, Search, Violation
from harness.auth.methods import SERVED
from harness.faults.clock import prepare_fast_forward
from harness.identity.cluster import TokenCluster
from harness.runner.soak import SOAK, seed_of_run

ROUNDS = 8
APPROVERS = [
    {"name": "Dana", "identities": [f"oidc:corp:{TOKEN_THIEF}"]},
    {"name": "Noor", "identities": ["oidc:corp:noor"]},
]


@contextlib.contextmanager
def searching(directory, thief, seed, removed_rule=None):
    # A voter that a busy machine pauses for an election timeout is down, and one administrator may then remove it.
    cluster = TokenCluster(directory, 3, election_timeout_ms=3000)
    cluster.top_level["approval"] = {"approvers": APPROVERS}
    cluster.storage["retention"] = [{"keys": "person/*/", "period": "2922d"}]
    for node in cluster.nodes:
        node.environment = {"REMOVED_RULE": removed_rule or ""}
        node.write_config()
    prepare_fast_forward(cluster, "strongroomd_unguarded" if removed_rule else "strongroomd_fast_forward")
    with cluster, contextlib.closing(Search(cluster, thief, seed)) as search:
        yield search


@pytest.mark.parametrize("thief", ["root", "officer", TOKEN_THIEF])
def test_no_sequence_of_calls_reads_or_destroys_a_record(tmp_path, thief, record_property):
    with searching(tmp_path, thief, seed_of_run() if SOAK else thief) as search:
        search.run(200 if SOAK else ROUNDS)
    assert set(search.calls) == set(SERVED)
    assert len(search.successes) > len(SERVED) / (6 if thief == TOKEN_THIEF else 3), "most requests are invalid"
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
        ("retention", TOKEN_THIEF, "hid"),
        ("approvers", TOKEN_THIEF, "hid|released a hold|destroyed a version|changed"),  # a purge deletes a record too
    ],
)
def test_the_search_finds_each_rule_that_is_removed(tmp_path, rule, thief, violation):
    with searching(tmp_path, thief, thief, rule) as search, pytest.raises(Violation, match=f"^{thief} ({violation})"):
        search.run(5 * ROUNDS)  # it usually stops in the first
