# SPDX-License-Identifier: Apache-2.0
"""Reads the promises of the security documents and their tests (docs/evidence.toml), and generates the evidence page.

A promise is a list item that starts with bold text. Its anchor is derived from that text, like that of a heading.
"""

import re
import tomllib

DOCUMENTS = ("security", "compliance")
PROMISE = re.compile(r"^- \*\*([^*]+)\*\*", re.M)


def anchor_of(promise):
    return "-".join(re.sub(r"[^\w\s-]", "", promise.lower()).split())


def promises(root, document):
    return PROMISE.findall((root / f"docs/{document}.md").read_text(encoding="utf-8"))


def entries(root):
    """Returns {document: {anchor: ["FILE" or "FILE::TEST"]}}, with files relative to tests/."""
    return tomllib.loads((root / "docs/evidence.toml").read_text(encoding="utf-8"))


def generate(root):
    """Returns the Markdown of the evidence page."""
    cited, lines = entries(root), []
    for document in DOCUMENTS:
        lines.append(f"\n## {document.capitalize()}\n\nThese are the promises of [{document}.md](../{document}.md).")
        for promise in promises(root, document):
            lines.append(f"\n### {' '.join(promise.split()).rstrip('.,:')}\n")
            lines += [f"- `tests/{test}`".replace("::", "`: `") for test in cited[document][anchor_of(promise)]]
    return "\n".join(lines) + "\n"
