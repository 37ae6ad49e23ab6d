# SPDX-License-Identifier: Apache-2.0
import itertools
import shutil

import pytest

from harness.backup import servers
from harness.backup.ceph import Ceph
from harness.backup.swift import Swift
from harness.backup.target import S3Target

pytest.register_assert_rewrite("backup.s3_cases")

bucket_numbers = itertools.count(1)

# tests/run gives one process to all files that use these servers: see SERVER_FIXTURES in harness/runner/parts.py.


@pytest.fixture(scope="session")
def ceph(tmp_path_factory):
    """One server for all tests; each has buckets of its own."""
    ceph = Ceph(tmp_path_factory.mktemp("ceph"))
    try:
        ceph.start()
        yield ceph
    finally:
        ceph.close()


@pytest.fixture(scope="session")
def swift(tmp_path_factory):
    if shutil.which("swift-proxy-server") is None:
        pytest.skip("no Swift: deploy/dependencies --part backup installs it")
    server = Swift(tmp_path_factory.mktemp("swift"))
    try:
        server.start()
        yield server
    finally:
        server.close()


@pytest.fixture(scope="session")
def server_of(tmp_path_factory):
    """server_of(name): one of servers.py. All start at once, because SeaweedFS takes long to become ready."""
    started, skipped = {}, {}

    def get(name):
        if name in skipped:
            raise skipped[name]
        started[name].wait_ready()
        return started[name]

    try:
        for name in "SeaweedFS", "Minio", "Rclone":
            started[name] = getattr(servers, name)(tmp_path_factory.mktemp(name))
            try:
                started[name].start()
            except pytest.skip.Exception as reason:
                skipped[name] = reason
        yield get
    finally:
        for server in started.values():
            server.close()


@pytest.fixture(scope="session")
def new_s3(ceph):
    """new_s3(directory): a target with a prefix in an empty bucket."""

    def make(directory):
        bucket = f"bucket-{next(bucket_numbers)}"
        ceph.client().make_bucket(bucket)
        return S3Target(ceph, bucket, directory)

    return make


@pytest.fixture
def s3(new_s3, tmp_path):
    return new_s3(tmp_path)


@pytest.fixture
def locked(ceph, tmp_path):
    """The same in a bucket with versions and object lock."""
    bucket = f"bucket-{next(bucket_numbers)}"
    ceph.client().make_bucket(bucket, lock=True)
    return S3Target(ceph, bucket, tmp_path)


@pytest.fixture(scope="session")
def role(ceph):
    """Creates a role that the test user may assume and that allows all S3 actions."""
    client = ceph.client()
    trust = (
        '{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":'
        '{"AWS":["arn:aws:iam:::user/strongroom"]},"Action":["sts:AssumeRole"]}]}'
    )
    policy = '{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"arn:aws:s3:::*"}]}'
    for query in (
        {"Action": "CreateRole", "RoleName": "uploader", "Path": "/", "AssumeRolePolicyDocument": trust},
        {"Action": "PutRolePolicy", "RoleName": "uploader", "PolicyName": "all", "PolicyDocument": policy},
    ):
        response = client.call("POST", "/", query)
        assert response.status == 200, response.body
    return "uploader"
