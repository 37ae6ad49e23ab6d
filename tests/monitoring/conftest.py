# SPDX-License-Identifier: Apache-2.0
"""These tests use the clusters of tests/cluster."""

import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))

from fixtures import (cluster, one_node, pytest_runtest_makereport,  # noqa: E402,F401
                      pytest_sessionstart, pytest_terminal_summary)
