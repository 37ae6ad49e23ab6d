# SPDX-License-Identifier: Apache-2.0
"""Installs programs from conda-forge, once, below the build directory."""

import fcntl
import shutil
import subprocess

import pytest

from harness.cluster import BUILD, LONG_TIMEOUT_S
from harness.runner.environment import USER, user_program


def install(package, program):
    """The path of @program from @package ("name=version"). Skips the test if it cannot be installed."""
    prefix = BUILD / "tests" / "servers" / package.replace("=", "-")
    prefix.parent.mkdir(parents=True, exist_ok=True)
    with open(prefix.parent / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (prefix / "installed").exists():
            if user_program("micromamba") is None:
                pytest.skip(f"micromamba is not installed, and {package} comes from conda-forge")
            shutil.rmtree(prefix, ignore_errors=True)
            done = subprocess.run(["micromamba", "create", "-qy", "-p", prefix, "-c", "conda-forge", package],
                                  capture_output=True, text=True, timeout=LONG_TIMEOUT_S, check=False, env=USER)
            if done.returncode != 0:
                pytest.skip(f"conda-forge has no {package} here: {done.stderr.strip()[-200:]}")
            (prefix / "installed").touch()
    return prefix / "bin" / program
