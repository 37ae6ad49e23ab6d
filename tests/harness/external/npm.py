# SPDX-License-Identifier: Apache-2.0
"""Installs packages from npm's registry into the cache, at the versions that a package-lock.json names."""

import functools
import re
import shutil
import subprocess

import pytest

from harness.external.cache import cached, digest, download
from harness.runner.environment import USER, user_program

NODE_VERSION = 26


@functools.cache
def node():
    """Returns the path of Node.js. Skips the test if it is missing or too old, which npm would only warn of."""
    program = user_program("node") or pytest.skip("Node.js is not installed")
    version = subprocess.check_output([program, "--version"], env=USER, text=True)
    if int(version.lstrip("v").partition(".")[0]) < NODE_VERSION:
        pytest.skip(f"Node.js is older than version {NODE_VERSION}")
    return program


def install(name, source):
    """Returns a copy of the folder source, with its node_modules. Skips the test without Node.js or the registry."""
    if user_program("node") is None:
        pytest.skip(f"Node.js is not installed, and {name} needs it")

    def fill(directory):
        shutil.copytree(source, directory, ignore=shutil.ignore_patterns("node_modules"), dirs_exist_ok=True)
        try:
            download(
                name,
                "npm",
                "ci",
                "--ignore-scripts",
                "--no-audit",
                "--no-fund",
                "--prefer-offline",
                "--loglevel=error",
                cwd=directory,
            )
        except pytest.skip.Exception as reason:
            # A stale lock file or a wrong checksum would otherwise disable the test on every system.
            assert not re.search("EUSAGE|EINTEGRITY|EJSONPARSE", str(reason)), reason
            raise

    texts = [path.read_text(encoding="utf-8") for path in sorted(source.iterdir()) if path.is_file()]
    return cached(f"npm-{name}-{digest(*texts)}", fill)
