# SPDX-License-Identifier: Apache-2.0
from harness.fixtures import one_node  # noqa: F401
from harness.fixtures import pytest_runtest_makereport  # noqa: F401
