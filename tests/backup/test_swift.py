# SPDX-License-Identifier: Apache-2.0
"""Runs the cases of s3_cases.py on OpenStack Swift, so that the target code does not depend on one server."""

import itertools

import pytest

from backup import s3_cases
from harness.backup import swift as swift_server, target

# Cases that Swift does not support or that cannot be set up on it.
LACKS = {
    "test_settings_of_objects": "it rejects checksums",
    "test_session_token": "it has no roles",
    "test_a_session_that_has_expired": "it has no roles",
    "test_a_quota_that_is_reached": "its quotas are not set through S3",
    "test_the_bucket_owner_reads_uploads_of_another_account": "it has no bucket policies",
}

bucket_numbers = itertools.count(1)

for name, function in vars(s3_cases).items():
    if name.startswith("test_"):
        globals()[name] = function


@pytest.fixture
def s3(request, tmp_path, monkeypatch):
    if request.function.__name__ in LACKS:
        pytest.skip(LACKS[request.function.__name__])
    server = request.getfixturevalue("swift")
    bucket = f"bucket-{next(bucket_numbers)}"
    server.client().make_bucket(bucket)
    monkeypatch.setattr(s3_cases, "ACCESS_KEY", swift_server.ACCESS_KEY)
    return target.S3Target(server, bucket, tmp_path)


@pytest.fixture
def role(s3):
    return s3


@pytest.fixture
def ceph(s3):
    return s3.ceph
