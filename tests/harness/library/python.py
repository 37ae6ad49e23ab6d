# SPDX-License-Identifier: Apache-2.0
"""Installs client/python into the build directory."""

import fcntl
import importlib
import re
import shutil
import sys
import sysconfig

from harness.cluster import BUILD, ROOT
from harness.dev_node import run

SOURCE = ROOT / "client" / "python"


def install(target, **env):
    run(
        sys.executable,
        "-m",
        "pip",
        "install",
        "--no-index",
        "--no-build-isolation",
        "--no-cache-dir",
        "--target",
        target,
        SOURCE,
        env=env,
    )


def cmake_variable(build, name):
    return re.search(rf"^{name}:\w+=(.*)", (build / "CMakeCache.txt").read_text(), re.M)[1]


def compiler(build):
    """The tests' PATH has only the system's compiler, whose sanitizer runtimes can be older than the library needs."""
    return cmake_variable(build, "CMAKE_C_COMPILER")


def sanitizer_options(build):
    names = cmake_variable(build, "STRONGROOM_SANITIZE")
    return [f"-fsanitize={names}", "-fno-sanitize-recover=all"] if names else []


def interpreter(build, directory):
    """Returns a Python that can load the package of this build. Unlike LD_PRELOAD, it affects no other program."""
    if not sanitizer_options(build):
        return sys.executable
    run(
        compiler(build),
        *sanitizer_options(build),
        "-xc",
        "-",
        "-o",
        directory / "python",
        f"-lpython{sysconfig.get_config_var('LDVERSION')}",
        input="int Py_BytesMain(int, char **); int main(int count, char **words) { return Py_BytesMain(count, words); }",
    )
    return directory / "python"


def load():
    """Imports the package into this process."""
    sys.path.insert(0, str(package()))
    try:
        return importlib.import_module("strongroom")
    finally:
        del sys.path[0]


def package(build=BUILD):
    """Returns a directory for PYTHONPATH that has the package with this build's library."""
    target, library = build / "tests" / "python", build / "client" / "lib" / "libstrongroom.a"
    target.parent.mkdir(exist_ok=True)
    with open(target.with_suffix(".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        changed = max(path.stat().st_mtime for path in (library, *SOURCE.glob("*.*"), *SOURCE.glob("[ns]*/**/*.*")))
        if not target.exists() or target.stat().st_mtime < changed:
            shutil.rmtree(target, ignore_errors=True)
            install(
                target,
                STRONGROOM_STATIC_LIBRARY=library,
                CC=compiler(build),
                CFLAGS=" ".join(["-Wall", "-Wextra", "-Werror", *sanitizer_options(build)]),
            )
    return target
