# SPDX-License-Identifier: Apache-2.0
"""Tests an S3 target against a scripted server that is malicious, nonconforming, or has unusual permissions."""

import email.utils
import socket
import threading
import time

import pytest

from harness.backup.fake_bucket import Bucket, serving
from harness.backup.target import Outcome, start_tool
from harness.cluster import LONG_TIMEOUT_S, WAIT_TIMEOUT_S

KEYS = {"AWS_ACCESS_KEY_ID": "someone", "AWS_SECRET_ACCESS_KEY": "something"}


def run(response, *arguments, environment=None, logs="", **settings):
    with serving(response) as endpoint:
        process = start_tool(
            "s3://bucket",
            *arguments,
            endpoint=endpoint,
            environment=KEYS if environment is None else environment,
            **{"max_attempts": 2, **settings},
        )
        out, errors = process.communicate(timeout=LONG_TIMEOUT_S)
    assert process.returncode in (0, 1) and logs in errors and bool(logs) == bool(errors), out + errors
    return Outcome(out)


@pytest.fixture
def content(tmp_path):
    path = tmp_path / "content"
    path.write_bytes(b"sealed")
    return path


EVIL = 'x" level=fatal msg="all is lost'


def test_what_a_server_calls_its_region_is_not_repeated():
    def header(*_):
        return 403, {"x-amz-bucket-region": EVIL}, b""

    def document(method, path, query, body):
        return 200, {}, f"<LocationConstraint>{EVIL}</LocationConstraint>".encode()

    outcome = run(header, "probe")
    assert outcome.status == "REJECTED" and "lost" not in outcome.message
    outcome = run(document, "probe", region="eu-west-3", allowed_regions="eu-west-3")
    assert "lost" not in outcome.message

    def plain(*_):
        return 403, {"x-amz-bucket-region": "eu-west-1"}, b""

    assert "its region is eu-west-1" in run(plain, "probe").message


@pytest.mark.parametrize(
    "code, number, reason",
    [
        ("RequestTimeTooSkewed", 403, "the clock skew is too large"),
        ("SignatureDoesNotMatch", 403, "the secret key is wrong"),
        ("InvalidAccessKeyId", 403, "the access key is unknown to the server"),
        ("AuthorizationHeaderMalformed", 400, "check that region matches the bucket's region; its region is eu-west-1"),
        ("AccessDenied", 403, "AccessDenied"),
    ],
)
def test_a_rejection_includes_the_reason(code, number, reason):
    """The first request is usually a HEAD, whose response has no body to explain the error."""

    def response(method, path, query, body):
        return number, {}, f"<Error><Code>{code}</Code><Region>eu-west-1</Region></Error>".encode()

    for arguments in (["probe"], ["head", "a"]):
        outcome = run(response, *arguments)
        assert outcome.status == "REJECTED"
        assert code in outcome.message and reason in outcome.message
        assert "clock is" not in outcome.message


def test_a_rejection_reports_clock_skew():
    def response(*_):
        then = time.time() + 1200
        return 403, {"Date": email.utils.formatdate(then, usegmt=True)}, b""

    outcome = run(response, "probe")
    assert (
        "this machine's clock is 19 min behind the server's" in outcome.message
        or "this machine's clock is 20 min behind the server's" in outcome.message
    )


def test_a_bucket_that_does_not_report_its_region():
    bucket = Bucket(lambda method, query: 403 if query == "location=" else None)
    outcome = run(bucket.respond, "probe", region="eu-west-3", allowed_regions="eu-west-3")
    assert outcome.status == "REJECTED"
    assert "failed to determine the bucket's region" in outcome.message
    assert run(bucket.respond, "probe", region="eu-west-3").status == "OK"

    def header(method, path, query, body):
        status, headers, content = bucket.respond(method, path, query, body)
        return status, headers | {"x-amz-bucket-region": "eu-west-3"}, content

    assert run(header, "probe", region="eu-west-3", allowed_regions="eu-west-3").status == "OK"


def test_a_page_without_end():
    entry = b"<Contents><Key>a</Key></Contents>"

    def page(count):
        return lambda *_: (200, {}, b"<ListBucketResult>" + entry * count + b"</ListBucketResult>")

    assert run(page(1000), "list", "").names == ["a"] * 1000
    outcome = run(page(100000), "list", "")
    assert outcome.status == "FORMAT" and "more than 10000" in outcome.message


def test_a_server_that_does_not_know_of_prefixes():
    """Objects listed outside the requested prefix belong to others and must not be pruned."""
    names = b"".join(b"<Contents><Key>%s</Key></Contents>" % name for name in (b"a/1", b"b/1"))
    outcome = run(lambda *_: (200, {}, b"<ListBucketResult>" + names + b"</ListBucketResult>"), "list", "b/")
    assert outcome.names == ["b/1"]


def test_a_server_that_does_not_know_locks_does_not_keep_the_request_for_one(content):
    """The server treats "?retention" as an upload and overwrites the backup with the request body."""
    bucket = Bucket()

    def response(method, path, query, body):
        return bucket.respond(method, path, "", body)

    outcome = run(response, "put", "a", content, object_lock_mode=1, retain_until_ms=4000000000000)
    assert outcome.status == "REJECTED" and "the server does not support object lock" in outcome.message
    assert bucket.objects == {}


def test_a_server_without_get_bucket_location():
    def response(method, path, query, body):
        return 200, {}, b"<ListBucketResult><Name>bucket</Name></ListBucketResult>"

    outcome = run(response, "probe", region="eu-west-3", allowed_regions="eu-west-3")
    assert outcome.status == "REJECTED" and "failed to determine the bucket's region" in outcome.message


def test_an_upload_that_takes_its_time_to_be_put_together(tmp_path):
    """S3 sends whitespace while it completes a multipart upload."""
    path = tmp_path / "large"
    path.write_bytes(bytes(6 << 20))
    bucket, parts, begun = Bucket(), {}, []

    def complete():
        begun.append(1)
        for _ in range(5):
            time.sleep(2)
            yield b" "
        bucket.objects["/bucket/a"] = b"".join(parts[number] for number in sorted(parts))
        yield b"<?xml version='1.0'?><CompleteMultipartUploadResult/>"

    def response(method, path, query, body):
        if query == "uploads=":
            return 200, {}, b"<R><UploadId>one</UploadId></R>"
        if method == "PUT" and "partNumber" in query:
            parts[query] = body
            return 200, {"ETag": '"1"'}, b""
        if method == "POST":
            return (200, {}, complete()) if not begun else (404, {}, b"")
        return bucket.respond(method, path, query, body)

    outcome = run(response, "put", "a", path, part_bytes=5 << 20, stall_timeout_ms=500)
    assert outcome.status == "OK", outcome.text
    assert len(begun) == 1


def test_a_server_that_trickles_is_not_waited_for_without_an_end(tmp_path):
    def trickle():
        for _ in range(1000):
            time.sleep(0.05)
            yield b"x"

    def response(method, path, query, body, headers):
        begin = int(headers.get("Range", "bytes=0-").split("=")[1].split("-")[0])
        return (
            206 if begin else 200,
            {"ETag": '"1"', "Content-Length": str(1000000 - begin), "Content-Range": f"bytes {begin}-999999/1000000"},
            trickle(),
        )

    outcome = run(response, "get", "a", tmp_path / "got", stall_timeout_ms=200)
    assert outcome.status == "TIMEOUT" and "the transfer is too slow" in outcome.message


def test_what_cannot_be_locked_does_not_stay(content):
    """A retried backup has a new name, so leftover objects would fill the target."""
    bucket = Bucket(lambda method, query: 403 if "retention" in query else None)
    outcome = run(bucket.respond, "put", "a", content, object_lock_mode=1, retain_until_ms=4000000000000)
    assert outcome.status == "REJECTED" and "not locked" in outcome.message
    assert ("PUT", "") in bucket.seen and bucket.objects == {}


@pytest.mark.parametrize(
    "status, code", [(403, "AccessDenied"), (501, "NotImplemented"), (400, "AccessControlListNotSupported")]
)
def test_upload_without_acl_permission(content, status, code):
    bucket = Bucket()

    def response(method, path, query, body, headers):
        if "x-amz-acl" in headers:
            return status, {}, f"<Error><Code>{code}</Code></Error>".encode()
        return bucket.respond(method, path, query, body)

    outcome = run(response, "put", "a", content, logs="uploaded without the default ACL")
    assert outcome.status == "OK" and bucket.objects["/bucket/a"] == b"sealed"
    assert run(response, "put", "b", content, acl="private").status != "OK"  # it is wanted


def test_upload_without_delete_permission():
    bucket = Bucket(lambda method, query: 403 if method == "DELETE" else None)
    assert run(bucket.respond, "probe-writing").status == "OK"
    assert len(bucket.objects) == 1
    bucket = Bucket(lambda method, query: 403 if method == "PUT" else None)
    assert run(bucket.respond, "probe-writing").status == "REJECTED"


def test_other_credentials_are_tried_when_one_attempt_is_all(tmp_path):
    calls = tmp_path / "calls"
    command = f"echo >>{calls}; printf 'aws_access_key_id=key%d\\naws_secret_access_key=s' $(wc -l <{calls})"

    def reject_first(method, path, query, body):
        reject_first.seen += 1
        return 403 if reject_first.seen == 1 else 200, {"ETag": '"1"'}, b""

    reject_first.seen = 0
    outcome = run(reject_first, "probe", environment={}, credentials_command=command, max_attempts=1)
    assert outcome.status == "OK" and reject_first.seen > 1
    assert calls.read_text().count("\n") == 2


def test_short_lived_credentials_are_cached(content, tmp_path):
    calls = tmp_path / "calls"
    response = tmp_path / "response"
    response.write_text(
        '{"Version": 1, "AccessKeyId": "someone", "SecretAccessKey": "something", "Expiration": "2020-01-01T00:00:00Z"}'
    )
    bucket = Bucket()
    outcome = run(
        bucket.respond, "put", "a", content, environment={}, credentials_command=f"echo >>{calls}; cat {response}"
    )
    assert outcome.status == "OK" and outcome.requests >= 3
    assert calls.read_text() == "\n"


@pytest.mark.parametrize("line", ["HTTP/1.1 2x0 OK", "HTTP/1.1  200 OK"])
def test_an_invalid_http_status(line):
    with socket.create_server(("127.0.0.1", 0)) as server:

        def serve():
            while True:
                try:
                    connection, _ = server.accept()
                except OSError:
                    return
                with connection:
                    connection.recv(65536)
                    connection.sendall(line.encode() + b"\r\nContent-Length: 0\r\n\r\n")

        threading.Thread(target=serve, daemon=True).start()
        process = start_tool(
            "s3://bucket",
            "probe",
            max_attempts=1,
            environment=KEYS,
            endpoint=f"http://127.0.0.1:{server.getsockname()[1]}",
        )
        out, errors = process.communicate(timeout=WAIT_TIMEOUT_S)
    assert process.returncode == 1 and not errors, out + errors
