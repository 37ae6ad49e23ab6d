# SPDX-License-Identifier: Apache-2.0
"""Builds the preloaded library that makes disk calls fail."""

import pathlib
import subprocess

import pytest


@pytest.fixture(scope="module")
def faults(tmp_path_factory):
    """The path of the library."""
    library = tmp_path_factory.mktemp("faults") / "faults.so"
    source = pathlib.Path(__file__).resolve().parents[1] / "programs" / "faults.c"
    subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-O1", "-Wall", "-Wextra", "-Werror",
                    "-o", library, source, "-ldl"], check=True)
    return library
