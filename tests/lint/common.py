# SPDX-License-Identifier: Apache-2.0
"""Finds source files and runs pinned tools, for the lint scripts.

A source archive has no .git, so the files come from a walk of the source folders. The tools come from
tests/harness/external, which skips a test if a toolchain or a registry is unavailable. Here that becomes exit code 77,
except that a failed download fails in CI.
"""

import os
import pathlib
import re
import subprocess
import sys

import pytest

from harness.external import pypi
from harness.external.cache import DownloadFailed

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDERS = (".ci", "base", "cli", "client", "deploy", "docs", "findings", "node", "proto", "storage", "tests")
# Downloads, the outputs of the client libraries' own builds, and the inputs of the fuzzers.
IGNORED = re.compile(r".*/(node_modules|__pycache__|\.[^/]+)|client/.*/(build|dist|target|bin|obj)|tests/fuzz/corpus")
SKIPPED = 77


def is_script(path, interpreter):
    with open(path, "rb") as file:
        return re.match(rf"#!.*[/ ]({interpreter})\s".encode(), file.readline(100)) is not None


def sources(*suffixes, interpreter=None):
    """Returns the relative paths of the files that have one of the suffixes, or whose #! line matches interpreter."""
    found = []
    for top in FOLDERS:
        for directory, children, names in os.walk(ROOT / top):
            folder = os.path.relpath(directory, ROOT)
            children[:] = [child for child in children if not IGNORED.fullmatch(f"{folder}/{child}")]
            for name in names:
                path = pathlib.Path(directory, name)
                if not path.is_symlink() and (name.endswith(suffixes) or interpreter and is_script(path, interpreter)):
                    found.append(f"{folder}/{name}")
    return sorted(found)


def python_sources():
    """Omits the output of make-sync, which must keep the line breaks of its input to pass --check."""
    return [
        name
        for name in sources(".py", ".pyi", interpreter="python3")
        if name != "client/python/src/strongroom/_sync.py"
    ]


def run(*command, **options):
    """Runs a command in the repository's root, and returns whether it succeeded."""
    return subprocess.run(command, cwd=ROOT, **options).returncode == 0


def ruff(*arguments):
    return run(pypi.install("ruff==0.17.9") / "bin/ruff", *arguments, "--no-cache", *python_sources())


def exit_after(*checks):
    """Calls all checks, and exits with 1 if one returns false. Otherwise, exits with SKIPPED if one could not run."""
    results, reasons = [], []
    for check in checks:
        try:
            results.append(check())
        except pytest.skip.Exception as reason:
            reasons.append(str(reason))
            # Otherwise, a wrong version would turn a check off for good, and CI would still pass.
            if isinstance(reason, DownloadFailed) and os.environ.get("CI"):
                results.append(False)
    if reasons:
        print("; ".join(reasons))
    sys.exit(1 if not all(results) else SKIPPED if reasons else 0)
