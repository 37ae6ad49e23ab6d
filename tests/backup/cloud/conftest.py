# SPDX-License-Identifier: Apache-2.0
"""Targets on the models. Each test has its own server, because it may change the clock or inject faults."""

import pytest

from harness.backup.target import CloudTarget
from harness.cloud.azure import AzureModel
from harness.cloud.gcs import GcsModel


@pytest.fixture
def azure(tmp_path):
    with AzureModel(tmp_path / "azure") as server:
        yield CloudTarget(server.make_bucket(), tmp_path)


@pytest.fixture
def gcs(tmp_path):
    with GcsModel(tmp_path / "gcs") as server:
        yield CloudTarget(server.make_bucket(), tmp_path)


@pytest.fixture(params=["azure", "gcs"])
def model(request):
    return request.getfixturevalue(request.param)
