# SPDX-License-Identifier: Apache-2.0
"""Checks that every API error is classified by whether the write took effect. The fault injection tests verify the
classification: recorded.py treats a "no" as a write that must never be observed."""

import pathlib
import re

from harness.errors import did_it_happen

API_ERROR_H = pathlib.Path(__file__).resolve().parents[3] / "proto" / "api_error.h"
UNKNOWN = {"TIMED_OUT", "TIMED_OUT_LEADER", "TIMED_OUT_CONNECTION", "TIMED_OUT_APPLY", "DEADLINE",
           "TRANSFER_TIMED_OUT", "OUTCOME_UNKNOWN", "LOG_IN_AGAIN"}


def declared_errors():
    """Returns the name, code, retry class, and documented outcome of each error."""
    text = re.sub(r"\s*\\\n\s*", " ", API_ERROR_H.read_text())
    errors = re.findall(r'X\((\w+), (\w+), (\w+), ((?:"[^"]*"\s*)+)\)', text)
    assert len(errors) > 50
    return [(name, code, retry, did_it_happen(code, "".join(re.findall(r'"([^"]*)"', parts))))
            for name, code, retry, parts in errors if name != "NONE"]


def test_the_table_has_every_error():
    for name, _, _, outcome in declared_errors():
        expected = ("unknown" if name in UNKNOWN else
                    "pending" if name == "ACCESS_PENDING" else
                    "yes" if name == "RESULT_NOT_STORED" else "no")
        assert outcome == expected, name


def test_the_retry_classes_agree_with_the_table():
    for name, code, retry, outcome in declared_errors():
        if retry != "BY_CODE":
            assert outcome == ("yes" if name == "RESULT_NOT_STORED" else "no"), name
        elif code == "UNAVAILABLE" and name != "LOCK_KEY_CHANGED":  # our libraries do not use the services that return it
            assert outcome == "unknown", f"{name} needs a retry class"
