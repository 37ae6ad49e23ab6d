# SPDX-License-Identifier: Apache-2.0
"""The preloaded library that makes disk calls fail."""

import pytest

from harness.cluster import BUILD


@pytest.fixture
def faults():
    """The path of the library."""
    return BUILD / "tests/harness/programs/libfaults.so"
