# SPDX-License-Identifier: Apache-2.0
"""Builds the previous release, once, from the commit that docs/compatibility.md names for it.

tests/run runs this module before the tests, so that the build does not compete with nodes for the processors.
"""

import contextlib
import os
import pathlib
import subprocess

import pytest

from harness.external.cache import cached, digest
from harness.runner.environment import USER
from harness.runner.job import ROOT
from upgrade.version import PREVIOUS, previous_commit

SCRIPT = """git -C "$0" archive "$1" | tar -x
            cmake --preset release -DBUILD_TESTING=OFF -DCMAKE_PROJECT_INCLUDE="$0/base/zero_initialization.cmake"
            cmake --build build/release --target strongroomd strongroom strongroom_shared"""


def build():
    """Returns its build directory. STRONGROOM_PREVIOUS_BUILD names one that was built before."""
    if "STRONGROOM_PREVIOUS_BUILD" in os.environ:
        return pathlib.Path(os.environ["STRONGROOM_PREVIOUS_BUILD"]).resolve()
    commit = previous_commit()

    def fill(source):
        if not (ROOT / ".git").exists() or (ROOT / ".git/shallow").exists():
            pytest.skip(f"{PREVIOUS} is built from the repository's history, which this checkout lacks")
        subprocess.run(["bash", "-eo", "pipefail", "-c", SCRIPT, ROOT, commit], cwd=source, env=USER, check=True)

    # The programs link the system's libraries, which its next release replaces.
    system = digest(pathlib.Path("/etc/os-release").read_text())
    return cached(f"strongroom-{commit}-{system}-{digest(SCRIPT)}", fill) / "build" / "release"


if __name__ == "__main__":
    with contextlib.suppress(pytest.skip.Exception):  # the tests then report the reason
        build()
