# SPDX-License-Identifier: Apache-2.0
"""Temporary credentials from AWS roles. STS is moto's; the metadata services are strict imitations."""

import datetime
import json
import subprocess

import pytest

from harness.backup import servers
from harness.backup.ceph import exit_with_parent
from harness.backup.fake_bucket import Bucket, serving
from harness.backup.target import outcome_of, start_tool
from harness.cluster import free_port, wait_for

ROLES = "/latest/meta-data/iam/security-credentials/"


def credentials(number):
    expiry = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(hours=1)
    return json.dumps(
        {
            "Code": "Success",
            "AccessKeyId": f"KEY{number}",
            "SecretAccessKey": "never-shown",
            "Token": f"session-{number}",
            "Expiration": expiry.strftime("%Y-%m-%dT%H:%M:%SZ"),
        }
    ).encode()


def put_with(tmp_path, environment, expired=()):
    """Uploads an object. Returns the outcome, and the (access key, session token) of each request."""
    bucket, seen = Bucket(), []

    def response(method, path, query, body, headers):
        seen.append((headers["Authorization"].split("Credential=")[1].split("/")[0], headers["x-amz-security-token"]))
        if seen[-1][0] in expired:
            return 400, {}, b"<Error><Code>ExpiredToken</Code></Error>"
        return bucket.respond(method, path, query, body)

    (tmp_path / "object").write_bytes(b"content")
    with serving(response) as endpoint:
        outcome = outcome_of(
            start_tool(
                "s3://bucket/prefix",
                "put",
                "name",
                tmp_path / "object",
                endpoint=endpoint,
                region="eu-west-2",
                max_attempts=2,
                environment=environment,
            )
        )
    assert "never-shown" not in outcome.text
    return outcome, seen


def test_an_instance_role_is_renewed_when_it_has_expired(tmp_path):
    issued = []

    def metadata(method, path, query, body, headers):
        if (method, path) == ("PUT", "/latest/api/token") and headers["X-aws-ec2-metadata-token-ttl-seconds"]:
            return 200, {}, b"imds-token"
        if headers["X-aws-ec2-metadata-token"] != "imds-token":
            return 401, {}, b""
        if path == ROLES + "backups":
            issued.append(credentials(len(issued)))
            return 200, {}, issued[-1]
        return (200, {}, b"backups\n") if path == ROLES else (404, {}, b"")

    with serving(metadata) as endpoint:
        outcome, seen = put_with(
            tmp_path,
            {"AWS_EC2_METADATA_SERVICE_ENDPOINT": endpoint + "/", "AWS_EC2_METADATA_DISABLED": ""},
            expired=["KEY0"],
        )
    assert outcome.status == "OK" and (seen[0], seen[-1]) == (("KEY0", "session-0"), ("KEY1", "session-1"))


@pytest.mark.parametrize("token, status", [("pod-token\n", "OK"), ("another", "REJECTED"), ("two\nlines", "INVALID")])
def test_container_credentials(tmp_path, token, status):
    def agent(method, path, query, body, headers):
        return (
            (200, {}, credentials(1))
            if (path, headers["Authorization"]) == ("/v1/credentials", "pod-token")
            else (403, {}, b"")
        )

    (tmp_path / "token").write_text(token)
    with serving(agent) as endpoint:
        outcome, seen = put_with(
            tmp_path,
            {
                "AWS_CONTAINER_CREDENTIALS_FULL_URI": endpoint + "/v1/credentials",
                "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": str(tmp_path / "token"),
            },
        )
    assert outcome.status == status and set(seen) == ({("KEY1", "session-1")} if status == "OK" else set())


def test_a_token_is_not_sent_to_another_host_without_tls(tmp_path):
    outcome, _ = put_with(tmp_path, {"AWS_CONTAINER_CREDENTIALS_FULL_URI": "http://credentials.invalid/"})
    assert outcome.status == "INVALID" and "HTTPS" in outcome.message


def test_web_identity(tmp_path):
    port, log = free_port(), tmp_path / "moto.log"
    (tmp_path / "token").write_text("header.claims.signature\n")
    with (
        open(log, "wb") as output,
        subprocess.Popen(
            [servers.install("moto=5.1.22", "moto_server"), "-H", "127.0.0.1", "-p", str(port)],
            stdout=output,
            stderr=output,
            preexec_fn=exit_with_parent,
        ) as moto,
    ):
        try:
            wait_for(lambda: "Running on" in log.read_text(), "moto to start")
            outcome, seen = put_with(
                tmp_path,
                {
                    "AWS_WEB_IDENTITY_TOKEN_FILE": str(tmp_path / "token"),
                    "AWS_ENDPOINT_URL_STS": f"http://127.0.0.1:{port}",
                    "AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/backups",
                },
            )
        finally:
            moto.kill()
    assert outcome.status == "OK" and all(key.startswith("ASIA") and len(token) > 100 for key, token in seen), (
        outcome.text
    )


def test_credentials_are_renewed_before_the_server_rejects_them():
    issued, seen = [], []

    def agent(*_):
        issued.append({**json.loads(credentials(len(issued))), "Expiration": "2020-01-01T00:00:00Z"})
        return 200, {}, json.dumps(issued[-1]).encode()

    def respond(method, path, query, body, headers):
        seen.append(headers["x-amz-security-token"])
        return 503, {"Retry-After": "10"}, b""  # the shortest interval between two renewals

    with serving(agent) as uri, serving(respond) as endpoint:
        outcome_of(
            start_tool(
                "s3://bucket",
                "list",
                endpoint=endpoint,
                max_attempts=2,
                environment={"AWS_CONTAINER_CREDENTIALS_FULL_URI": uri},
            )
        )
    assert seen == ["session-0", "session-1"]
