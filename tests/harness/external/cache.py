# SPDX-License-Identifier: Apache-2.0
"""Keeps third-party programs in one cache per user, so that a fresh clone does not install them again.

An entry is a directory whose name determines its content. The first process that needs it takes its lock, fills it,
and marks it as complete. Nothing changes it afterward. The cache can be deleted whenever no test is running.

A plain tests/run leaves the home directory untouched, so no test in tests/quick.txt may use the cache.
"""

import fcntl
import hashlib
import os
import pathlib
import pwd
import shutil
import subprocess

import pytest

from harness.runner.environment import USER, user_program

# Path.home() would be the temporary directory of isolate().
HOME = pathlib.Path(USER.get("HOME") or pwd.getpwuid(os.getuid()).pw_dir)
CACHE = pathlib.Path(USER.get("XDG_CACHE_HOME") or HOME / ".cache").absolute() / "strongroom-tests"
INSTALL_TIMEOUT_S = 1200


class DownloadFailed(pytest.skip.Exception):
    """Skips a test. Unlike a missing package manager, it can also mean that a pinned version is wrong."""


def cached(name, fill):
    """Returns the directory of an entry. Unless it is complete, first calls fill(directory) with an empty directory."""
    directory = CACHE / name
    complete = directory / ".complete"
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not complete.exists():
            shutil.rmtree(directory, ignore_errors=True)  # an earlier attempt may have been interrupted
            directory.mkdir()
            fill(directory)  # in place: conda's programs contain their own path, so a rename would break them
            complete.touch()
    return directory


def digest(*texts):
    """Abbreviates inputs that are too long for the name of an entry."""
    return hashlib.sha256("\0".join(texts).encode()).hexdigest()[:12]


def download(what, program, *arguments, cwd=None, env=None):
    """Runs a package manager in the user's environment, and returns its output. If it is missing or fails, skips the
    test with a reason of one line."""
    if user_program(program) is None:
        pytest.skip(f"cannot install {what}: {program} is not installed")
    done = subprocess.run(
        [program, *arguments],
        cwd=cwd,
        env=USER | (env or {}),
        capture_output=True,
        text=True,
        timeout=INSTALL_TIMEOUT_S,
    )
    if done.returncode != 0:
        raise DownloadFailed(f"cannot install {what}: {' '.join((done.stdout + done.stderr).split())[:400]}")
    return done.stdout
