# SPDX-License-Identifier: Apache-2.0
"""Builds the drivers. Each module of this package is one language: see "Add a language" in ../README.md."""

import fcntl
import hashlib
import shutil
import subprocess
from typing import NamedTuple

import pytest

from harness.cluster import BUILD, ROOT
from harness.runner.environment import USER, user_program

DRIVERS = ROOT / "tests" / "conformance" / "drivers"
# What a developer's own build leaves among the sources. It is also an argument for shutil.ignore_patterns.
OUTPUTS = ("node_modules", "dist", "target", "bin", "obj", "__pycache__")


class Program(NamedTuple):
    words: list  # the command line
    environment: dict = {}  # in addition to the isolated one of the tests


def tool(name):
    """Returns the path of a program of the user's toolchain. Skips the test if it is not installed."""
    return user_program(name) or pytest.skip(f"{name} is not installed")


def _run(words, cwd, env):
    return subprocess.run(
        words,
        cwd=cwd,
        env={**USER, **(env or {})},
        text=True,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )


def run(*words, cwd=None, env=None):
    """Runs a step of a build with the user's environment plus @env, and returns its output. It must succeed."""
    done = _run(words, cwd, env)
    assert done.returncode == 0, f"{words[0]} failed:\n{done.stdout[-6000:]}"
    return done.stdout


def fetch(*words, cwd=None, env=None):
    """Like run, for a step that only downloads. Skips the test if it fails."""
    done = _run(words, cwd, env)
    if done.returncode != 0:
        pytest.skip(f"{words[0]} cannot download its packages: {done.stdout.strip()[-300:]}")


def _digest(sources):
    digest = hashlib.sha256()
    for source in sources:
        for path in sorted(source.rglob("*")) if source.is_dir() else [source]:
            name = path.relative_to(source)
            if path.is_file() and set(name.parts).isdisjoint(OUTPUTS):
                digest.update(bytes(name) + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()


def built(name, sources, build):
    """Returns the directory @name below the build directory, which build(directory) has filled, starting from an empty
    one. It builds only if the files or directories @sources have changed, and other processes wait meanwhile."""
    directory = BUILD / "tests" / "conformance" / name
    directory.parent.mkdir(parents=True, exist_ok=True)
    with open(directory.parent / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        stamp, digest = directory / "sources.sha256", _digest(sources)
        if not stamp.exists() or stamp.read_text() != digest:
            shutil.rmtree(directory, ignore_errors=True)
            directory.mkdir()
            build(directory)
            stamp.write_text(digest)
    return directory
