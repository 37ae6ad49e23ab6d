# SPDX-License-Identifier: Apache-2.0
"""Installs client/python into the build directory."""

import fcntl
import shutil
import sys

from harness.cluster import BUILD, ROOT
from harness.dev_node import run

SOURCE = ROOT / "client" / "python"


def install(target, **env):
    run(sys.executable, "-m", "pip", "install", "--no-index", "--no-build-isolation", "--no-cache-dir", "--target",
        target, SOURCE, env=env)


def package():
    """Returns a directory for PYTHONPATH that has the package with this build's library."""
    target, library = BUILD / "tests" / "python", BUILD / "client" / "lib" / "libstrongroom.a"
    target.parent.mkdir(exist_ok=True)
    with open(target.with_suffix(".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        changed = max(path.stat().st_mtime for path in (library, *SOURCE.glob("*.*"), *SOURCE.glob("[ns]*/**/*.*")))
        if not target.exists() or target.stat().st_mtime < changed:
            shutil.rmtree(target, ignore_errors=True)
            install(target, STRONGROOM_STATIC_LIBRARY=library, CFLAGS="-Wall -Wextra -Werror")
    return target
