# SPDX-License-Identifier: Apache-2.0


from harness.fixtures import cluster  # noqa: F401
from harness.fixtures import one_node  # noqa: F401
from harness.fixtures import pytest_runtest_makereport  # noqa: F401
from harness.fixtures import pytest_sessionstart  # noqa: F401
from harness.fixtures import pytest_terminal_summary  # noqa: F401
from harness.fixtures import shared  # noqa: F401
