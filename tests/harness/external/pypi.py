# SPDX-License-Identifier: Apache-2.0
"""Installs Python packages from PyPI into the build directory, and imports them."""

import fcntl
import hashlib
import importlib
import shutil
import subprocess
import sys

import pytest

from harness.cluster import BUILD
from harness.runner.environment import USER


def install(*requirements):
    """Returns a directory with these packages, and their programs in bin. requirements pins a package and all its
    dependencies. Skips the test if they are unavailable."""
    digest = hashlib.sha256(" ".join(requirements).encode()).hexdigest()[:12]  # the list can be too long for a file name
    target = BUILD / "tests" / "peers" / "pypi" / f"{requirements[0]}-{digest}"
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
    return target


def module(name, *requirements):
    """Installs the requirements, and imports the module name from them."""
    target = install(*requirements)
    sys.path.insert(0, str(target))
    try:
        return importlib.import_module(name)
    finally:
        sys.path.remove(str(target))
