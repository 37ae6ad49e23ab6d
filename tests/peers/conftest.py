# SPDX-License-Identifier: Apache-2.0
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cluster"))

from fixtures import (pytest_runtest_makereport, pytest_sessionstart,  # noqa: E402, F401
                      pytest_terminal_summary, shared)
