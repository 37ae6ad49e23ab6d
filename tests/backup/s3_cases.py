# SPDX-License-Identifier: Apache-2.0
"""Test cases for an S3 target on a real server over TLS, verified with independent clients. test_s3.py runs them on
Ceph and test_swift.py on OpenStack Swift. The cases for all kinds of targets are in cloud/test_conformance.py."""

import concurrent.futures
import time

import pytest

from harness.backup.ceph import ACCESS_KEY, REGION, SECRET_KEY
from harness.backup.proxy import Faults, error
from harness.backup.target import MIB, noise

# ---- Uploads and downloads ----


def test_independent_client(s3):
    """s3cmd lists and fetches what was put, and what s3cmd puts is read."""
    content = noise(11 * MIB)
    assert s3.put("a/b.sra", content, part_bytes=5 * MIB).status == "OK"
    assert s3.client.uploads(s3.bucket) == []
    listed = s3.s3cmd("ls", "--recursive", f"s3://{s3.bucket}/")
    assert f"s3://{s3.bucket}/{s3.key('a/b.sra')}" in listed and str(len(content)) in listed
    s3.s3cmd("get", f"s3://{s3.bucket}/{s3.key('a/b.sra')}", s3.dir / "fetched")
    assert (s3.dir / "fetched").read_bytes() == content
    s3.s3cmd("put", s3.file("other", b"from elsewhere"), f"s3://{s3.bucket}/{s3.key('c')}")
    assert s3.get("c")[1] == b"from elsewhere"


def test_lists_in_pages(s3):
    """Lists more than one page (1,000 objects), in order and only within the prefix."""
    names = [f"{number:05}" for number in range(1010)]

    def put_some(first):
        client = s3.ceph.client()
        for name in names[first::4]:
            assert client.call("PUT", f"/{s3.bucket}/{s3.key('x/' + name)}").status == 200

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(put_some, range(4)))
    s3.client.call("PUT", f"/{s3.bucket}/{s3.key('x/white space')}")
    s3.client.call("PUT", f"/{s3.bucket}/cluster-b/x/1")
    outcome = s3.run("list", "x/")
    assert outcome.status == "OK" and outcome.names == ["x/" + name for name in names]
    assert outcome.requests == 2
    assert s3.run("list", "x/0000").names == [f"x/{number:05}" for number in range(10)]
    assert s3.run("list", "y").names == []


def test_settings_of_objects(s3):
    """Uses a storage class that the server supports, and checksums, which it ignores."""
    for name, size in (("small", 1000), ("large", 6 * MIB)):
        outcome = s3.put(name, noise(size), storage_class="STANDARD", checksum_sha256=1, part_bytes=5 * MIB)
        assert outcome.status == "OK" and s3.stored(name) == noise(size)


def test_settings_that_this_server_lacks(s3):
    """The headers for server-side encryption are sent and signed."""
    wanted = {
        "x-amz-server-side-encryption": "aws:kms",
        "x-amz-storage-class": "GLACIER_IR",
        "x-amz-server-side-encryption-aws-kms-key-id": "arn:aws:kms:eu-1:1:key/a-b",
    }
    with Faults(s3.ceph, lambda request: error(501, "NotImplemented")) as faults:
        for size in (1, 6 * MIB):
            s3.put(
                "a",
                noise(size),
                endpoint=faults.endpoint,
                part_bytes=5 * MIB,
                replace=1,
                sse=2,
                sse_kms_key="arn:aws:kms:eu-1:1:key/a-b",
                storage_class="GLACIER_IR",
            )
    # Each request is retried without the ACL, in case that is the unsupported feature.
    assert [request.method for request in faults.seen] == ["PUT", "PUT", "POST", "POST"]
    for request in faults.seen:
        for name, value in wanted.items():
            assert request.headers[name] == value and name in request.headers["authorization"]


# ---- Credentials ----


def test_credentials_of_a_file(s3):
    path = s3.file(
        "credentials",
        f"""
[default]
aws_access_key_id = unknown
aws_secret_access_key = nothing
[backup]
aws_access_key_id={ACCESS_KEY}
aws_secret_access_key = {SECRET_KEY}
""".encode(),
    )
    path.chmod(0o600)
    assert s3.run("probe", environment={}, credentials_file=path, profile="backup").status == "OK"
    assert s3.run("probe", environment={}, credentials_file=path).status == "REJECTED"
    assert s3.run("probe", environment={}, credentials_file=path, profile="other").status == "REJECTED"
    path.chmod(0o644)
    outcome = s3.run("probe", environment={}, credentials_file=path, profile="backup")
    assert outcome.status == "REJECTED" and "chmod 0600" in outcome.message


def test_credentials_of_a_command(s3):
    text = (
        f'{{"Version": 1, "AccessKeyId": "{ACCESS_KEY}", "SecretAccessKey": "'
        + SECRET_KEY.replace("/", "\\/")
        + '", "Expiration": "2099-01-01T00:00:00Z"}'
    )
    path = s3.file("response", text.encode())
    assert s3.run("probe", environment={}, credentials_command=f"cat {path}").status == "OK"
    outcome = s3.run("probe", environment={}, credentials_command=f"cat {path}; exit 3")
    assert outcome.status == "REJECTED" and "exit code 3" in outcome.message


def test_credentials_nowhere(s3):
    outcome = s3.run("probe", environment={})
    assert outcome.status == "REJECTED" and "AWS_ACCESS_KEY_ID" in outcome.message


@pytest.mark.parametrize("changed", [{"AWS_SECRET_ACCESS_KEY": "wrong"}, {"AWS_ACCESS_KEY_ID": "NOBODYKNOWSTHISONE"}])
def test_wrong_credentials(s3, changed):
    outcome = s3.put("a", b"x", environment={**s3.environment, **changed}, replace=1)
    assert outcome.status == "REJECTED"
    assert "the secret key is wrong" in outcome.message or "AccessDenied" in outcome.message
    assert outcome.requests <= 2  # retried without the ACL if the error has no reason


def session_environment(keys):
    return dict(zip(("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"), keys))


def test_session_token(s3, role):
    keys = s3.client.assume_role(role)
    environment = session_environment(keys)
    assert s3.put("a", noise(6 * MIB), part_bytes=5 * MIB, environment=environment).status == "OK"
    assert s3.get("a", environment=environment)[1] == noise(6 * MIB)
    for token in (keys[2][:-8] + "AAAAAAAA", None):
        environment["AWS_SESSION_TOKEN"] = token or ""
        outcome = s3.get("a", environment=environment)[0]
        assert outcome.status == "REJECTED", outcome.text
        assert token is None or token not in outcome.text


def test_a_session_that_has_expired(s3, role):
    """An expired session is rejected; a credentials command is run again to get a new one."""
    expired = session_environment(s3.ceph.expired_session(role))
    outcome = s3.put("a", b"x", environment=expired)
    assert outcome.status == "REJECTED" and "AccessDenied" in outcome.message
    assert outcome.requests == 2  # a HEAD response has no reason
    assert expired["AWS_SESSION_TOKEN"] not in outcome.text
    good = session_environment(s3.client.assume_role(role))
    for name, keys in (("first", expired), ("second", good)):
        s3.file(name, "\n".join(f"{key.lower()} = {value}" for key, value in keys.items()).encode())
    command = f"cd {s3.dir}; test -e used && cat second || {{ touch used; cat first; }}"
    outcome = s3.put("a", b"x", environment={}, credentials_command=command)
    assert outcome.status == "OK" and outcome.retries == 1


# ---- Residency ----


def test_residency(s3):
    allowed = f"eu-west-9,{REGION}"
    assert s3.run("probe", allowed_regions=allowed).status == "OK"
    outcome = s3.run("probe", allowed_regions="eu-west-9")
    assert outcome.status == "REJECTED" and outcome.requests == 0
    outcome = s3.run("probe", allowed_regions=allowed, region="eu-west-9")
    assert outcome.status == "REJECTED" and "region" in outcome.message and REGION in outcome.message


# ---- Misconfiguration and cleanup ----


def test_an_untrusted_server_certificate(s3):
    outcome = s3.run("probe", ca_file="/etc/ssl/certs/ca-certificates.crt")
    assert outcome.status == "REJECTED" and "ca_file" in outcome.message
    assert outcome.requests == 1


def test_an_upload_that_was_left_is_cleaned(s3):
    for name in ("mine/a", "other/a", "yours"):
        key = s3.key(name) if name != "yours" else name
        response = s3.client.call("POST", f"/{s3.bucket}/{key}", {"uploads": ""})
        assert response.status == 200
    assert s3.run("clean", 3600 * 1000).cleaned == 0
    time.sleep(1.1)  # S3 counts in seconds
    assert s3.run("clean", 0, "mine/").cleaned == 1
    assert s3.client.uploads(s3.bucket) == [s3.key("other/a"), "yours"]
    assert s3.run("clean", 0).cleaned == 1
    assert s3.client.uploads(s3.bucket) == ["yours"]


def test_the_bucket_owner_reads_uploads_of_another_account(ceph, s3):
    ceph.add_user("owner", "OWNERACCESSKEY000001", SECRET_KEY)
    owner = ceph.client("OWNERACCESSKEY000001")
    owner.make_bucket("owned")
    policy = (
        '{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":'
        '{"AWS":["arn:aws:iam:::user/strongroom"]},"Action":["s3:*"],'
        '"Resource":["arn:aws:s3:::owned","arn:aws:s3:::owned/*"]}]}'
    )
    assert owner.call("PUT", "/owned", {"policy": ""}, policy.encode()).status in (200, 204)
    for name, size in (("small", 100), ("parts", 6 * MIB)):
        outcome = s3.put(name, noise(size), url="s3://owned", part_bytes=5 * MIB)
        assert outcome.status == "OK", outcome.text
        assert owner.call("GET", f"/owned/{name}").status == 200
    assert s3.put("own", b"x", url="s3://owned", acl="private").status == "OK"
    assert owner.call("GET", "/owned/own").status == 403


def test_a_quota_that_is_reached(ceph, s3):
    ceph.add_user("small", "SMALLACCESSKEY000001", SECRET_KEY)
    ceph.set_quota("small", 1 * MIB)
    client = ceph.client("SMALLACCESSKEY000001")
    client.make_bucket("small")
    environment = {**s3.environment, "AWS_ACCESS_KEY_ID": "SMALLACCESSKEY000001"}
    outcome = s3.put("a", noise(11 * MIB), url="s3://small/x", environment=environment, part_bytes=5 * MIB)
    assert outcome.status == "NO_SPACE", outcome.text
    assert client.uploads("small") == [] and client.keys("small") == []
