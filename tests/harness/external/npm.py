# SPDX-License-Identifier: Apache-2.0
"""Installs packages from npm's registry for tests, at the versions that a package-lock.json names."""

import fcntl
import hashlib
import shutil
import subprocess

import pytest

from harness.cluster import BUILD, LONG_TIMEOUT_S
from harness.runner.environment import USER, user_program


def install(name, source):
    """Returns a copy of the folder source below the build directory, with its node_modules. Skips the test without npm."""
    if user_program("npm") is None:
        pytest.skip(f"npm is not installed, and {name} comes from its registry")
    digest = hashlib.sha256(b"".join(path.read_bytes() for path in sorted(source.iterdir()) if path.is_file()))
    directory = BUILD / "tests" / "servers" / f"{name}-{digest.hexdigest()[:12]}"
    directory.mkdir(parents=True, exist_ok=True)
    with open(directory / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (directory / "installed").exists():
            shutil.copytree(source, directory, ignore=shutil.ignore_patterns("node_modules"), dirs_exist_ok=True)
            done = subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline"], cwd=directory,
                                  capture_output=True, text=True, timeout=LONG_TIMEOUT_S, env=USER)
            assert done.returncode == 0, done.stderr
            (directory / "installed").touch()
    return directory
