# SPDX-License-Identifier: Apache-2.0
"""The scenarios of a language share one driver and one cluster. Each has its own clients, proxy, and keys."""

import contextlib
import importlib
import itertools

import pytest

pytest.register_assert_rewrite("conformance.scenarios", "conformance.store")

from conformance.driver import Client, Driver
from conformance.proxy import Proxy
from conformance.store import Store
from harness.cluster import Cluster

_subjects = itertools.count(1)


@pytest.fixture(scope="class")
def driver(request):
    with Driver(importlib.import_module(f"conformance.languages.{request.cls.language}").driver()) as made:
        yield made


@pytest.fixture(scope="class")
def store(driver, tmp_path_factory):
    """It depends on the driver, so that no cluster runs during a build, or for a language that is skipped."""
    with contextlib.closing(Cluster(tmp_path_factory.mktemp("conformance"), 3)) as cluster:
        made = Store(cluster)
        made.set_up()
        yield made


@pytest.fixture
def subject():
    """A subject without records."""
    return f"person/{next(_subjects)}/"


@pytest.fixture
def proxy(store):
    with Proxy(store.nodes) as made:
        yield made


@pytest.fixture
def connect(driver, store):
    """A function that opens a client, which is closed after the test."""
    with contextlib.ExitStack() as stack:

        def open_client(endpoints, certificate="app", pki=store.cluster.pki, **login):
            return stack.enter_context(contextlib.closing(Client(driver, endpoints, pki.dir, certificate, **login)))

        yield open_client


@pytest.fixture
def direct(store, connect):
    """A client of the nodes themselves, so that the library also meets their own TLS and HTTP."""
    return connect([node.endpoint for node in store.nodes])


@pytest.fixture
def client(proxy, connect):
    """A client behind the proxy."""
    return connect(proxy.endpoints)
