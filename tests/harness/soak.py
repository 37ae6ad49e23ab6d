# SPDX-License-Identifier: Apache-2.0
"""Whether this run is a soak, and the seed of randomized tests."""

import os
import random
import subprocess

import pytest

from harness.cluster import ROOT

SOAK = bool(os.environ.get("STRONGROOM_SOAK"))
soak_only = pytest.mark.skipif(not SOAK, reason="it takes long, so only a soak runs it")


def seed_of_run():
    """Returns and prints STRONGROOM_SEED, a new seed in a soak, or otherwise a seed that depends only on the commit. So
    all runs of a commit inject the same faults, and the next commit gets others."""
    if "STRONGROOM_SEED" in os.environ:
        seed = int(os.environ["STRONGROOM_SEED"])
    elif SOAK:
        seed = random.SystemRandom().randrange(1 << 32)
    else:
        commit = subprocess.run(["git", "rev-parse", "HEAD"], cwd=ROOT, capture_output=True, text=True, check=False)
        seed = int(commit.stdout[:8], 16) if commit.returncode == 0 else 1
    print(f"STRONGROOM_SEED={seed}")
    return seed
