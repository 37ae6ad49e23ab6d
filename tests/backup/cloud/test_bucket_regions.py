# SPDX-License-Identifier: Apache-2.0
"""With allowed_regions, the service must confirm every location of the data."""

import json
import time

import pytest

from harness.cloud.bucket import TOKEN
from harness.cloud.model import Response


@pytest.fixture
def account(azure):
    """An Azure target in uksouth. Resource Manager accepts no account key, so the node also has a managed identity."""

    def issue_token(request):
        if request.path != "/metadata/identity/oauth2/token":
            return None
        assert request.query["resource"] == azure.server.endpoint
        token = {
            "access_token": TOKEN,
            "token_type": "Bearer",
            "expires_in": "3600",
            "expires_on": str(int(time.time()) + 3600),
        }
        return Response(200, {}, json.dumps(token).encode())

    azure.server.hook = issue_token
    azure.environment = {"AZURE_POD_IDENTITY_AUTHORITY_HOST": azure.server.endpoint}
    azure.settings.update(resource_group=azure.bucket.resource_group, allowed_regions="uksouth")
    return azure


def test_a_region_that_is_not_allowed_is_never_contacted(model):
    model.run("probe", allowed_regions="elsewhere").expect("REJECTED")
    assert model.server.log == []


def test_the_location_of_an_account(account):
    account.run("probe").expect()
    account.bucket.configure(location="eastus")
    account.run("probe-writing").expect("REJECTED", "eastus")
    assert account.server.requests("PutBlob") == []


def test_the_secondary_location_of_an_account(account):
    account.bucket.configure(secondary_location="ukwest")
    account.run("probe").expect("REJECTED", "ukwest")
    account.run("probe", allowed_regions="uksouth,ukwest").expect()


def test_an_account_whose_location_is_unknown(account):
    outcome = account.run("probe", resource_group=None)
    assert outcome.status != "OK" and "resource_group" in outcome.message
    assert account.run("probe", resource_group=account.bucket.resource_group + "-other").status != "OK"
    account.bucket.configure(denied={"StorageAccounts.GetProperties"})
    account.run("probe").expect("REJECTED")


def test_the_location_of_a_bucket(gcs):
    gcs.run("probe", allowed_regions="europe-west2").expect()
    gcs.bucket.configure(location="eu")
    gcs.run("probe-writing", allowed_regions="europe-west2").expect("REJECTED")
    assert gcs.server.requests("objects.insert") == []
    gcs.run("probe", region="eu", allowed_regions="eu").expect()


def test_a_bucket_whose_location_is_unknown(gcs):
    gcs.bucket.configure(denied={"buckets.get"})
    gcs.run("probe", allowed_regions="europe-west2").expect("REJECTED")
