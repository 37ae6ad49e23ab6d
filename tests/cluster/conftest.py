# SPDX-License-Identifier: Apache-2.0
from fixtures import (cluster, one_node, pytest_runtest_makereport,  # noqa: F401
                      pytest_sessionstart, pytest_terminal_summary, shared)

# Files are run beside each other: what takes minutes begins first.
LONGEST = ("linearizability", "zones", "offsite", "membership", "runbooks", "disk_full", "failures",
           "patroni", "go_client", "differential", "image", "recover", "restore", "drill", "corruption", "mixed_levels",
           "leases", "pauses", "memory", "identity", "library_chaos", "library_api", "library_failover")


def pytest_collection_modifyitems(items):
    def rank(item):
        name = item.path.stem.removeprefix("test_")
        return LONGEST.index(name) if name in LONGEST else len(LONGEST)

    items.sort(key=rank)
