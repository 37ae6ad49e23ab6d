# SPDX-License-Identifier: Apache-2.0
"""Installs programs from conda-forge into the cache."""

from harness.external.cache import cached, download


def install(package, program):
    """The path of @program from @package ("name=version"). Skips the test if it cannot be installed."""

    def fill(directory):
        directory.rmdir()  # some versions of micromamba reject an existing directory
        download(package, "micromamba", "create", "-qy", "-p", directory, "-c", "conda-forge", package)

    return cached(f"conda-{package.replace('=', '-')}", fill) / "bin" / program
