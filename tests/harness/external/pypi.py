# SPDX-License-Identifier: Apache-2.0
"""Installs Python packages from PyPI into the cache, and imports them."""

import importlib
import sys
import sysconfig

from harness.external.cache import cached, digest, download


def install(*requirements):
    """Returns a directory with these packages, and their programs in bin. requirements pins a package and all its
    dependencies. Skips the test if they are unavailable."""

    def fill(directory):
        download(
            requirements[0],
            sys.executable,
            "-m",
            "pip",
            "install",
            "--quiet",
            "--no-deps",
            "--only-binary",
            ":all:",
            "--retries",
            "1",
            "--target",
            directory,
            *requirements,
        )

    # Extension modules depend on the interpreter's version, and the scripts in bin contain its path.
    key = digest(sysconfig.get_config_var("SOABI"), sys.executable, *requirements)
    return cached(f"pypi-{requirements[0].replace('==', '-')}-{key}", fill)


def module(name, *requirements):
    """Installs the requirements, and imports the module name from them."""
    target = install(*requirements)
    sys.path.insert(0, str(target))
    try:
        return importlib.import_module(name)
    finally:
        sys.path.remove(str(target))
