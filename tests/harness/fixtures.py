# SPDX-License-Identifier: Apache-2.0
"""The pytest plugin of all test directories: isolation from the user's settings, reports, and cluster fixtures."""

import shutil

import pytest

from harness.runner import environment

environment.isolate()

from harness.cluster import Cluster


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


@pytest.fixture
def tmp_path(tmp_path, request):
    """Like pytest's, but it is removed when the test passes. The clusters of all tests would need tens of gigabytes."""
    failed = request.session.testsfailed
    yield tmp_path
    if request.session.testsfailed == failed:
        shutil.rmtree(tmp_path, ignore_errors=True)


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    """Three nodes that all tests of a module share. Tests must leave them as they found them."""
    cluster = Cluster(tmp_path_factory.mktemp("shared"), 3)
    try:
        cluster.start()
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
