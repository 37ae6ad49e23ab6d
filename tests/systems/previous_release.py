# SPDX-License-Identifier: Apache-2.0
"""Builds an earlier release from the commit that docs/compatibility.md names for it."""

import os
import pathlib
import re
import subprocess

from harness.cluster import BUILD, ROOT
from harness.runner.environment import USER


def build(version):
    """Returns its build directory, which is kept. STRONGROOM_PREVIOUS_BUILD names one that was built before."""
    if "STRONGROOM_PREVIOUS_BUILD" in os.environ:
        return pathlib.Path(os.environ["STRONGROOM_PREVIOUS_BUILD"]).resolve()
    commit = re.search(rf"^\| {re.escape(version)} \| `(\w+)`", (ROOT / "docs/compatibility.md").read_text(), re.M)[1]
    source = BUILD / "tests" / "releases" / commit
    source.mkdir(parents=True, exist_ok=True)
    script = """git -C "$0" archive "$1" | tar -x
                cmake --preset release -DBUILD_TESTING=OFF
                cmake --build build/release --target strongroomd strongroom strongroom_shared"""
    subprocess.run(["bash", "-eo", "pipefail", "-c", script, ROOT, commit], cwd=source, env=USER, check=True)
    return source / "build" / "release"
