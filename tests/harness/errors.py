# SPDX-License-Identifier: Apache-2.0
"""Parses the error table of docs/reference/errors.md, so that tests can check nodes against it."""

import pathlib
import re

DOCUMENT = pathlib.Path(__file__).resolve().parents[2] / "docs" / "reference" / "errors.md"


def _rows():
    """Returns (codes, texts, whether the request took effect) for each row of the table, in order."""
    section = DOCUMENT.read_text().split("\n## Outcomes\n")[1]
    lines = [line.strip("|").split("|") for line in section.splitlines() if line.startswith("| `")]
    return [(set(re.findall(r"`(\w+)`", what)), re.findall(r'"([^"]+)"', what), happened.strip())
            for what, happened, *_ in lines]


ROWS = _rows()


def did_it_happen(code, text):
    """Returns "yes", "no", or "unknown" according to the table, or None if it does not list the error."""
    return next((happened for codes, texts, happened in ROWS
                 if code in codes and (not texts or any(part in text for part in texts))), None)


def had_no_effect(error):
    """Returns whether a write that failed with this error has not taken effect and never will."""
    return did_it_happen(error.code().name, error.details()) == "no"
