# SPDX-License-Identifier: Apache-2.0
"""Whether this run is a soak, and the seed of randomized tests."""

import os

import pytest

SOAK = bool(os.environ.get("STRONGROOM_SOAK"))
soak_only = pytest.mark.skipif(not SOAK, reason="it takes long, so only a soak runs it")


def seed_of_run():
    """Returns and prints STRONGROOM_SEED, or else the seed that tests/run has chosen, or else 1."""
    seed = int(os.environ.get("STRONGROOM_SEED") or os.environ.get("STRONGROOM_RUN_SEED", 1))
    print(f"STRONGROOM_SEED={seed}")
    return seed
