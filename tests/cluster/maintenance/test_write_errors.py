# SPDX-License-Identifier: Apache-2.0
"""Checks that every API error is classified by whether the write took effect. The fault injection tests verify the
classification: recorded.py treats a "no" as a write that must never be observed."""

import pathlib
import re

from harness.errors import did_it_happen

API_ERROR_H = pathlib.Path(__file__).resolve().parents[3] / "proto" / "api_error.h"
UNKNOWN = {
    "TIMED_OUT",
    "TIMED_OUT_LEADER",
    "TIMED_OUT_CONNECTION",
    "TIMED_OUT_APPLY",
    "DEADLINE",
    "TRANSFER_TIMED_OUT",
    "OUTCOME_UNKNOWN",
    "LOG_IN_AGAIN",
    "ACCESS_PENDING",
    "ERASURE_PENDING",
    "FAILOVER_UNAVAILABLE",
    "ROTATION_INTERRUPTED",
}
APPLIED = {"RESULT_NOT_STORED", "JOIN_TOKEN_NOT_STORED"}


def declared_errors():
    """Returns the name, code, outcome according to the retry class, and message of each error."""
    text = re.sub(r"\s*\\\n\s*", " ", API_ERROR_H.read_text()).replace('" "', "")
    errors = re.findall(r'X\((\w+), (\w+), (\w+), "(.*?)"\)', text)
    assert len(errors) > 200
    outcomes = {"UNKNOWN": "unknown", "UNDECIDED": "unknown", "APPLIED": "yes"}
    return [(name, code, outcomes.get(retry, "no"), message) for name, code, retry, message in errors]


def test_every_error_has_the_expected_outcome():
    for name, _, outcome, _ in declared_errors():
        assert outcome == ("unknown" if name in UNKNOWN else "yes" if name in APPLIED else "no"), name


def test_the_retry_classes_agree_with_the_table():
    for name, code, outcome, message in declared_errors():
        documented = did_it_happen(code, message)
        if message.startswith("etcdserver: "):
            assert documented == outcome, name
        else:
            assert documented in (outcome, "unknown", None), name
