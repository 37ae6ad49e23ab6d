# SPDX-License-Identifier: Apache-2.0
"""With allowed_regions, the service must confirm every location of the data."""
import pytest

from harness.backup.target import CloudTarget


@pytest.fixture
def account(azure, tmp_path):
    """An Azure target in uksouth that may query Resource Manager."""
    target = CloudTarget(azure.server.make_bucket(bearer=True), tmp_path)
    target.settings.update(resource_group=target.bucket.resource_group, allowed_regions="uksouth")
    return target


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


def test_an_account_whose_location_is_unknown(account, azure):
    outcome = account.run("probe", resource_group=None)
    assert outcome.status != "OK" and "resource_group" in outcome.message
    assert account.run("probe", resource_group=account.bucket.resource_group + "-other").status != "OK"
    # Resource Manager does not accept an account key.
    azure.run("probe", allowed_regions="uksouth", resource_group=azure.bucket.resource_group).expect("REJECTED")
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
