# SPDX-License-Identifier: Apache-2.0
"""What docs/api.md tells clients of errors, for tests to hold the nodes to it."""

import pathlib
import re

API_MD = pathlib.Path(__file__).resolve().parents[2] / "docs" / "api.md"


def _rows():
    """(codes, texts, did it happen?) of each line of the table, in order."""
    section = API_MD.read_text().split("\n## Errors\n")[1]
    lines = [line.strip("|").split("|") for line in section.splitlines() if line.startswith("| `")]
    return [(set(re.findall(r"`(\w+)`", what)), re.findall(r'"([^"]+)"', what), happened.strip())
            for what, happened, *_ in lines]


ROWS = _rows()


def did_it_happen(code, text):
    """"yes", "no" or "unknown", as a client would read it there; None: the table does not say."""
    return next((happened for codes, texts, happened in ROWS
                 if code in codes and (not texts or any(part in text for part in texts))), None)


def had_no_effect(error):
    """Whether a write that ended so is certain not to have taken effect, nor ever to do so."""
    return did_it_happen(error.code().name, error.details()) == "no"
