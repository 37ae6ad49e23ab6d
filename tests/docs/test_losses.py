# SPDX-License-Identifier: Apache-2.0
"""The reference has a row for each kind of loss, which agrees with the table in the source."""

import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]


def documented(page):
    """Returns each kind in the page's tables of losses, with its value in the column "blocks erasures"."""
    found = []
    text = (ROOT / "docs/reference" / page).read_text()
    for table in re.findall(r"^\| loss \|.*\n.*\n((?:\|.*\n)+)", text, re.M):
        for row in table.splitlines():
            loss, remedy, kinds, blocks = (cell.strip() for cell in row.strip("|").split("|"))
            assert loss and remedy, row
            found += [(kind.strip("`"), blocks) for kind in kinds.split(", ")]
    assert found and len(dict(found)) == len(found), page
    return set(found)


def test_the_reference_has_exactly_the_declared_kinds():
    header = (ROOT / "storage/backup/takeover/loss.h").read_text()
    rows = re.findall(r"\bX\(([A-Z_]+),[\s\\]+(\w+),", header)
    declared = {(kind, {"true": "yes", "false": "no"}[blocks]) for kind, blocks in rows}
    assert documented("takeovers.md") | documented("promotion.md") == declared
