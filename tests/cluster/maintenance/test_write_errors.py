# SPDX-License-Identifier: Apache-2.0
"""Checks that every API error is classified by whether the write took effect. The fault injection tests verify the
classification: recorded.py treats a "no" as a write that must never be observed."""

import pathlib
import re

from harness.errors import did_it_happen

API_ERROR_H = pathlib.Path(__file__).resolve().parents[3] / "proto" / "api_error.h"
UNKNOWN = {"TIMED_OUT", "TIMED_OUT_LEADER", "TIMED_OUT_CONNECTION", "TIMED_OUT_APPLY", "DEADLINE",
           "TRANSFER_TIMED_OUT", "OUTCOME_UNKNOWN", "LOG_IN_AGAIN"}


def test_the_table_has_every_error():
    text = re.sub(r"\s*\\\n\s*", " ", API_ERROR_H.read_text())
    errors = re.findall(r'X\((\w+), (\w+), ((?:"[^"]*"\s*)+)\)', text)
    assert len(errors) > 50
    for name, code, parts in errors:
        if name != "NONE":
            expected = ("unknown" if name in UNKNOWN else
                        "pending" if name == "ACCESS_PENDING" else
                        "yes" if name == "RESULT_NOT_STORED" else "no")
            outcome = did_it_happen(code, "".join(re.findall(r'"([^"]*)"', parts)))
            assert outcome == expected, name
