# SPDX-License-Identifier: Apache-2.0
"""Tests an S3 target while its credential provider, proxy, or gateway fails. All servers are scripted."""

import ssl
import urllib.parse

import pytest

from harness.backup.fake_bucket import Bucket, serving
from harness.backup.target import outcome_of, start_tool
from harness.cluster import Pki

KEYS = {"AWS_ACCESS_KEY_ID": "static", "AWS_SECRET_ACCESS_KEY": "secret"}
EMPTY = 200, {}, b"<ListBucketResult/>"
MIB = 1 << 20


def error(status, code):
    return status, {}, f"<Error><Code>{code}</Code></Error>".encode()


def session(key):
    return (
        200,
        {},
        (
            f"<Result><Credentials><AccessKeyId>{key}</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>"
            "<SessionToken>token</SessionToken></Credentials></Result>"
        ).encode(),
    )


def role(key):
    return 200, {}, f'{{"AccessKeyId": "{key}", "SecretAccessKey": "secret"}}'.encode()


def in_turn(*responses):
    """Gives each response once, and then repeats the last."""
    left = list(responses)
    return lambda *_: left.pop(0) if len(left) > 1 else left[0]


def key_of(headers):
    return headers["Authorization"].split("Credential=")[1].split("/")[0]


def accepting(key):
    return lambda method, path, query, body, headers: EMPTY if key_of(headers) == key else error(400, "ExpiredToken")


def run(respond, *arguments, environment=KEYS, **settings):
    with serving(respond) as endpoint:
        return outcome_of(
            start_tool(
                "s3://bucket",
                *arguments,
                environment=environment,
                **{"endpoint": endpoint, "max_attempts": 3, **settings},
            )
        )


def instance(endpoint):
    return {"AWS_EC2_METADATA_SERVICE_ENDPOINT": endpoint, "AWS_EC2_METADATA_DISABLED": ""}


@pytest.fixture
def web_identity(tmp_path):
    (tmp_path / "token").write_text("first")
    return lambda endpoint: {
        "AWS_WEB_IDENTITY_TOKEN_FILE": str(tmp_path / "token"),
        "AWS_ROLE_ARN": "role",
        "AWS_ENDPOINT_URL_STS": endpoint,
    }


# ---- An outage is not a deleted object: a restore and a verification skip those ----


@pytest.mark.parametrize("http_status, status", [(429, "AGAIN"), (404, "REJECTED")])
def test_missing_credentials_are_not_a_missing_object(http_status, status):
    with serving(in_turn((http_status, {}, b""))) as metadata:
        assert run(in_turn(EMPTY), "head", "a", environment=instance(metadata)).status == status


@pytest.mark.parametrize(
    "response, status",
    [
        (error(404, "NoSuchKey"), "NOT_FOUND"),
        (error(404, "NoSuchBucket"), "REJECTED"),
        ((404, {}, b"no route"), "REJECTED"),
    ],
)
def test_a_missing_bucket_is_not_a_missing_object(tmp_path, response, status):
    assert run(in_turn(response), "get", "a", tmp_path / "got").status == status


@pytest.mark.parametrize(
    "page",
    [
        b"<html><body>Back soon</body></html>",
        b"<ListAllMyBucketsResult/>",
        b"<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>",
    ],
)
def test_another_document_is_not_an_empty_listing(page):
    assert run(in_turn((200, {}, page)), "list").status == "FORMAT"


VERSIONS = 200, {}, b"<ListVersionsResult><Version><Key>a</Key><VersionId>1</VersionId></Version></ListVersionsResult>"


@pytest.mark.parametrize(
    "responses, status",
    [
        ([VERSIONS, (204, {}, b"")], "OK"),
        ([VERSIONS, error(403, "AccessDenied")], "REJECTED"),
        ([error(503, "SlowDown")], "AGAIN"),
        ([error(501, "NotImplemented")], "NOT_FOUND"),
    ],
)
def test_a_hidden_version_that_stays_is_not_reported_as_gone(responses, status):
    assert run(in_turn((404, {}, b""), *responses), "remove", "a", max_attempts=1).status == status


# ---- Credential providers ----


def test_throttled_instance_metadata_is_retried():
    with serving(in_turn((429, {}, b""), (200, {}, b"token"), (200, {}, b"name"), role("new"))) as metadata:
        assert run(accepting("new"), "list", environment=instance(metadata)).status == "OK"


@pytest.mark.parametrize("before", [[], [session("old")]], ids=["first", "renewal"])
@pytest.mark.parametrize("outage", [error(503, "ServiceUnavailable"), error(400, "Throttling")])
def test_an_outage_of_sts_is_retried(web_identity, before, outage):
    with serving(in_turn(*before, outage, session("new"))) as sts:
        assert run(accepting("new"), "list", environment=web_identity(sts)).status == "OK"


@pytest.mark.parametrize("command", ["list", "head"])
@pytest.mark.parametrize(
    "http_status, code, status", [(400, "InvalidIdentityToken", "REJECTED"), (500, "InternalFailure", "AGAIN")]
)
def test_a_failed_renewal_names_its_cause(web_identity, command, http_status, code, status):
    with serving(in_turn(session("old"), error(http_status, code))) as sts:
        outcome = run(accepting("new"), command, "a", environment=web_identity(sts), max_attempts=2)
    assert outcome.status == status and code in outcome.message


def test_an_upload_outlives_its_session_and_its_token_file(web_identity, tmp_path):
    bucket, parts, content = Bucket(), {}, bytes(range(251)) * (11 * MIB // 251)

    def assume_role(method, path, query, body):
        return session(urllib.parse.parse_qs(body.decode())["WebIdentityToken"][0])

    def respond(method, path, query, body, headers):
        if key_of(headers) != (tmp_path / "token").read_text():
            return error(400, "ExpiredToken")
        if query == "uploads=":
            (tmp_path / "token").write_text("second")
            return 200, {}, b"<Result><UploadId>1</UploadId></Result>"
        if method == "PUT":
            parts[query] = body
            return 200, {"ETag": '"1"'}, b""
        if method == "POST":
            return bucket.respond("PUT", path, "", b"".join(parts[name] for name in sorted(parts)))
        return bucket.respond(method, path, query, body)

    (tmp_path / "object").write_bytes(content)
    with serving(assume_role) as sts:
        outcome = run(respond, "put", "a", tmp_path / "object", environment=web_identity(sts), part_bytes=5 * MIB)
    assert outcome.status == "OK" and len(parts) == 3 and bucket.objects == {"/bucket/a": content}


def test_the_precedence_of_providers(web_identity, tmp_path):
    with (
        serving(in_turn(role("container"))) as agent,
        serving(in_turn(session("web"))) as sts,
        serving(in_turn((200, {}, b"token"), (200, {}, b"name"), role("machine"))) as metadata,
    ):
        environment = {}
        for key, more in [
            ("machine", instance(metadata)),
            ("container", {"AWS_CONTAINER_CREDENTIALS_FULL_URI": agent}),
            ("web", web_identity(sts)),
            ("static", KEYS),
        ]:
            environment.update(more)
            assert run(accepting(key), "list", environment=environment).status == "OK", key
        # A provider that fails does not fall back to another identity.
        (tmp_path / "token").unlink()
        for outcome in (
            run(in_turn(EMPTY), "list", environment=environment, credentials_file=tmp_path / "none"),
            run(in_turn(EMPTY), "list", environment={**environment, "AWS_ACCESS_KEY_ID": ""}),
        ):
            assert outcome.status != "OK" and outcome.requests == 0


def test_sts_is_verified_with_the_ca_file(web_identity, tmp_path):
    pki, tls = Pki(tmp_path / "pki"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    pki.node("sts")
    tls.load_cert_chain(pki.path("sts.crt"), pki.path("sts.key"))
    with serving(in_turn(session("new")), tls) as sts:
        assert run(accepting("new"), "list", environment=web_identity(sts), ca_file=pki.path("ca.crt")).status == "OK"
        assert run(accepting("new"), "list", environment=web_identity(sts)).status == "REJECTED"


# ---- The proxy ----


def probe_through_proxy(environment, endpoint="https://127.0.0.1:1", **settings):
    """Returns the outcome and the requests at a proxy that responds with 404."""
    seen = []

    def respond(method, path, query, body, headers):
        seen.append(f"{method} {headers['Host']}")
        return 404, {}, b""

    with serving(respond) as proxy:
        return outcome_of(
            start_tool(
                "s3://bucket",
                "probe",
                endpoint=endpoint,
                proxy=proxy,
                max_attempts=1,
                environment={"no_proxy": "none", **environment},
                **settings,
            )
        ), seen


def test_a_response_of_the_proxy_is_not_the_servers():
    outcome, _ = probe_through_proxy(KEYS)
    assert outcome.status == "NETWORK" and "404" in outcome.message


def test_the_environment_neither_bypasses_nor_adds_a_proxy(web_identity):
    assert probe_through_proxy({**KEYS, "no_proxy": "*"})[1] == ["CONNECT 127.0.0.1:1"]
    assert probe_through_proxy({**web_identity("https://127.0.0.1:2"), "no_proxy": "*"})[1] == ["CONNECT 127.0.0.1:2"]
    assert (
        run(in_turn(EMPTY), "list", environment={**KEYS, "http_proxy": "http://127.0.0.1:1", "no_proxy": "none"}).status
        == "OK"
    )


def test_the_proxy_sees_no_token(web_identity):
    with serving(in_turn((200, {}, b"token"), (200, {}, b"name"), role("new"))) as metadata:
        assert probe_through_proxy(instance(metadata))[1] == ["CONNECT 127.0.0.1:1"]
    with serving(in_turn(session("new"))) as sts:
        assert probe_through_proxy(web_identity(sts))[1] == ["CONNECT 127.0.0.1:1"]


@pytest.mark.parametrize("region, domain", [("eu-west-2", "amazonaws.com"), ("cn-north-1", "amazonaws.com.cn")])
def test_default_endpoints(web_identity, region, domain):
    assert probe_through_proxy(web_identity(""), None, region=region)[1] == [f"CONNECT sts.{region}.{domain}:443"]
    assert probe_through_proxy(KEYS, None, region=region)[1] == [f"CONNECT s3.{region}.{domain}:443"]


# ---- Transfers ----


def cut(content, length, **headers):
    return 200, {"Content-Length": str(length), **headers}, [content]


@pytest.mark.parametrize(
    "rest, status",
    [
        ((206, {"Content-Range": "bytes 2-3/4", "ETag": "1"}, b"cd"), "OK"),
        ((206, {"Content-Range": "bytes 2-3/4", "ETag": "2"}, b"xy"), "CORRUPT"),
        ((206, {"Content-Range": "bytes 2-3/4", "ETag": "1"}, b"cde"), "FORMAT"),
        ((206, {"Content-Range": "bytes 2-2/4", "ETag": "1"}, b"c"), "FORMAT"),
        ((200, {"ETag": "1"}, b"abcd"), "FORMAT"),
    ],
)
def test_a_resumed_download_accepts_only_the_rest_of_its_object(tmp_path, rest, status):
    assert run(in_turn(cut(b"ab", 4, ETag="1"), rest), "get", "a", tmp_path / "got").status == status
    got = (tmp_path / "got").read_bytes()
    assert b"abcd".startswith(got) and (len(got) == 4) == (status == "OK")


@pytest.mark.parametrize("replace, lost_bytes, status", [(0, 0, "OK"), (1, 0, "NETWORK"), (0, 1, "CORRUPT")])
def test_an_upload_whose_completion_was_not_acknowledged(tmp_path, replace, lost_bytes, status):
    bucket, content = Bucket(), bytes(11 * MIB)
    complete = in_turn(error(504, "GatewayTimeout"), error(404, "NoSuchUpload"))

    def respond(method, path, query, body):
        if method == "POST" and query != "uploads=":
            bucket.objects[path] = content[lost_bytes:]
            return complete()
        return (200, {"ETag": "1"}, b"<UploadId>1</UploadId>") if query else bucket.respond(method, path, query, body)

    (tmp_path / "object").write_bytes(content)
    outcome = run(respond, "put", "a", tmp_path / "object", part_bytes=5 * MIB, upload_concurrency=1, replace=replace)
    assert outcome.status == status and bool(bucket.objects) == (lost_bytes == 0)


def test_versions_on_later_pages_are_removed():
    removed = []
    more = (
        b"<IsTruncated>true</IsTruncated><NextKeyMarker>a</NextKeyMarker><NextVersionIdMarker>1</NextVersionIdMarker>"
    )
    pages = {
        "prefix=a&versions=": VERSIONS[2].replace(b"<Version>", more + b"<Version>"),
        "key-marker=a&prefix=a&version-id-marker=1&versions=": VERSIONS[2].replace(b"1", b"2"),
    }

    def respond(method, path, query, body):
        if method == "DELETE":
            removed.append(query)
        return 200, {"x-amz-version-id": "1"}, pages.get(query, b"")

    assert run(respond, "remove", "a").status == "OK" and removed == ["versionId=1", "versionId=2"]


def test_a_legal_hold_is_a_lock_without_end():
    outcome = run(in_turn((200, {"x-amz-object-lock-legal-hold": "ON"}, b"")), "head", "a")
    assert outcome.objects[0].retain_until_ms == 2**64 - 1
