# SPDX-License-Identifier: Apache-2.0
"""Cluster fixtures and pytest hooks that all test directories share."""

import os

import pytest

# gRPC for Python polls its sockets during a call, and otherwise at this interval. By default, a channel whose calls all
# fail immediately needs 5 s for each step of reconnecting. The variable is read at import.
os.environ.setdefault("GRPC_CLIENT_CHANNEL_BACKUP_POLL_INTERVAL_MS", "20")
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"  # no test may use the role of the machine that runs it

from harness.cluster import STRONGROOM
from harness.cluster import STRONGROOMD
from harness.cluster import Cluster
from harness.cluster import wait_for


def pytest_sessionstart():
    for binary in (STRONGROOMD, STRONGROOM):
        if not binary.exists():
            pytest.exit(f"{binary} is missing: build first, or set STRONGROOM_BUILD", 2)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    """Attaches the logs of the nodes to a failure."""
    outcome = yield
    report = outcome.get_result()
    if report.failed:
        for value in getattr(item, "funcargs", {}).values():
            for node in getattr(value, "nodes", []):
                report.sections.append((f"log of {node.name}", node.log()[-4000:]))


def pytest_terminal_summary(terminalreporter):
    """Prints the measurements that passing tests recorded as "figures"."""
    for report in terminalreporter.stats.get("passed", []):
        for name, value in report.user_properties:
            if name == "figures":
                terminalreporter.write_line(f"{report.nodeid.rpartition('::')[2]}: {value}")


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    """Three nodes that all tests of a module share. Tests must leave them as they found them."""
    cluster = Cluster(tmp_path_factory.mktemp("shared"), 3)
    try:
        cluster.start()
        wait_for(lambda: cluster.members()["epoch"] > 0, "the membership")
        yield cluster
    finally:
        cluster.close()


@pytest.fixture
def cluster(tmp_path):
    """Three nodes for one test. The buffers are tiny, so that even a few writes reach all files."""
    cluster = Cluster(tmp_path, 3, storage={"memtable_entries": 32, "index_buffer_entries": 64})
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


@pytest.fixture
def one_node(tmp_path):
    """A single node, not started."""
    cluster = Cluster(tmp_path, 1)
    try:
        yield cluster
    finally:
        cluster.close()
