# SPDX-License-Identifier: Apache-2.0
"""Installs Python packages from PyPI into the build directory, and imports them."""

import fcntl
import importlib
import shutil
import subprocess
import sys

import pytest

from harness.cluster import BUILD
from harness.runner.environment import USER


def module(name, *requirements):
    """Imports the module name. requirements pins its package and all dependencies. Skips the test if they are unavailable."""
    target = BUILD / "tests" / "peers" / "pypi" / "+".join(requirements)
    target.parent.mkdir(parents=True, exist_ok=True)
    with open(target.parent / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not target.exists():
            partial = target.parent / "partial"
            shutil.rmtree(partial, ignore_errors=True)
            done = subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--only-binary", ":all:",
                                   "--retries", "1", "--target", partial, *requirements], capture_output=True, text=True, env=USER)
            if done.returncode != 0:
                pytest.skip(f"cannot install {requirements[0]} from PyPI: {done.stderr.strip()[-200:]}")
            partial.rename(target)
    sys.path.insert(0, str(target))
    try:
        return importlib.import_module(name)
    finally:
        sys.path.remove(str(target))
