# SPDX-License-Identifier: Apache-2.0
from harness.fixtures import cluster  # noqa: F401
from harness.fixtures import one_node  # noqa: F401
from harness.fixtures import pytest_runtest_makereport  # noqa: F401
from harness.fixtures import pytest_sessionstart  # noqa: F401
from harness.fixtures import pytest_terminal_summary  # noqa: F401
from harness.fixtures import shared  # noqa: F401

# Files run in parallel, so those that take minutes start first.
LONGEST = ("linearizability", "chaos_all_features", "zones", "backup", "membership", "runbooks", "disk_full", "failures",
           "patroni", "go_client", "differential", "snapshot", "recover", "restore", "restore_test", "corruption", "mixed_levels",
           "leases", "pauses", "memory", "identity", "library_chaos", "python", "library_api", "library_failover")


def pytest_collection_modifyitems(items):
    def rank(item):
        name = item.path.stem.removeprefix("test_")
        return LONGEST.index(name) if name in LONGEST else len(LONGEST)

    items.sort(key=rank)
