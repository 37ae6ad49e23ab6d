# SPDX-License-Identifier: Apache-2.0
import contextlib

import pytest

from harness.cluster import Cluster
from harness.library import python


@pytest.fixture(scope="session")
def strongroom():
    """The Python package."""
    return python.load()


@pytest.fixture(scope="module")
def guarded(tmp_path_factory):
    """Three nodes with authentication enabled; each password is "only-for-tests". The users "service" and "named"
    (authenticated by certificate) may access /service/ and /locks/. "app" is not a user."""
    with contextlib.closing(Cluster(tmp_path_factory.mktemp("guarded"), 3)) as cluster:
        cluster.start()
        cluster.pki.client("named")
        cluster.pki.client("root")
        for command in (
            "user add root:only-for-tests",
            "user grant-role root root",
            "role add service",
            "role grant-permission service readwrite /service/ --prefix",
            "role grant-permission service readwrite /locks/ --prefix",
            "user add service:only-for-tests",
            "user grant-role service service",
            "user add named --no-password",
            "user grant-role named service",
            "auth enable",
        ):
            cluster.etcdctl(*command.split())
        cluster.caller = "root"
        yield cluster
