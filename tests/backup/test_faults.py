# SPDX-License-Identifier: Apache-2.0
"""Tests an S3 target under faults: incomplete objects never appear, transient errors are retried, and permanent
errors get a clear message."""

import random
import signal
import time

import pytest

from harness.backup.ceph import SECRET_KEY
from harness.backup.proxy import Fault, Faults, error
from harness.backup.target import outcome_of
from harness.cluster import wait_for

MIB = 1 << 20


def noise(size, seed=2):
    return random.Random(seed).randbytes(size)


def once(matches, fault):
    """Returns a fault plan that injects @fault into the first request that @matches."""
    left = [fault]

    def plan(request):
        return left.pop() if left and matches(request) else None

    return plan


def is_put(request):
    return request.method == "PUT"


def is_part(number):
    return lambda request: f"partNumber={number}&" in request.query


@pytest.fixture
def faults(s3):
    with Faults(s3.ceph) as faults:
        s3.settings["endpoint"] = faults.endpoint
        yield faults


def put_in_parts(s3, size=5 * MIB * 2 + 99, **settings):
    outcome = s3.put("a", noise(size), part_bytes=5 * MIB, **settings)
    if outcome.status == "OK":
        assert s3.stored("a") == noise(size)
    else:
        assert s3.client.keys(s3.bucket) == []
    return outcome


# ---- Error responses ----


@pytest.mark.parametrize(
    "response",
    [
        error(500, "InternalError"),
        error(503, "SlowDown"),
        error(502, ""),
        error(429, ""),
        error(400, "RequestTimeout"),
        error(409, "OperationAborted"),
    ],
)
def test_transient_errors(s3, faults, response):
    faults.plan = once(is_part(2), response)
    outcome = put_in_parts(s3)
    assert outcome.status == "OK" and outcome.retries == 1


@pytest.mark.parametrize(
    "matches",
    [
        lambda request: request.method == "HEAD",
        lambda request: request.query == "uploads=",
        lambda request: request.query.startswith("uploadId="),
    ],
)
def test_every_request_is_tried_again(s3, faults, matches):
    faults.plan = once(matches, error(503, "SlowDown"))
    outcome = put_in_parts(s3)
    assert outcome.status == "OK" and outcome.retries == 1


def test_retry_after(s3, faults):
    times = []

    def plan(request):
        times.append(time.monotonic())
        return error(503, "SlowDown", Retry_After=2) if len(times) == 1 else None

    faults.plan = plan
    assert s3.run("list").status == "OK"
    assert times[1] - times[0] >= 2


def test_permanent_errors(s3, faults):
    faults.plan = lambda request: error(503, "SlowDown") if is_part(2)(request) else None
    outcome = put_in_parts(s3)
    assert outcome.status == "AGAIN" and outcome.retries == 3
    assert "503 SlowDown, 4 attempts" in outcome.message and "part 2" in outcome.message
    assert s3.client.uploads(s3.bucket) == []


def test_an_error_in_a_200_response(s3, faults):
    """S3 can send status 200 and then report an error in the body."""
    late = error(200, "InternalError")
    faults.plan = once(lambda request: request.query.startswith("uploadId="), late)
    outcome = put_in_parts(s3)
    assert outcome.status == "OK" and outcome.retries == 1


@pytest.mark.parametrize(
    "response,status",
    [
        (error(507, "InsufficientStorage"), "NO_SPACE"),
        (error(403, "QuotaExceeded"), "NO_SPACE"),
        (error(403, "RequestTimeTooSkewed"), "REJECTED"),
        (error(400, "ExpiredToken"), "REJECTED"),
        (error(301, "PermanentRedirect"), "REJECTED"),
        (error(501, "NotImplemented"), "FORMAT"),
    ],
)
def test_errors_that_need_an_operator(s3, faults, response, status):
    faults.plan = lambda request: response if is_part(1)(request) else None
    outcome = put_in_parts(s3)
    assert outcome.status == status, outcome.text
    assert outcome.retries <= 1 and s3.client.uploads(s3.bucket) == []


def test_a_non_s3_response(s3, faults):
    faults.plan = lambda request: Fault(response=(200, {}, b"<html><p>Log in to the hotel</html>"))
    assert s3.run("list").status == "FORMAT"
    faults.plan = lambda request: Fault(
        response=(200, {}, b'<!DOCTYPE x [<!ENTITY a "b">]><ListBucketResult>&a;</ListBucketResult>')
    )
    assert s3.run("list").status == "FORMAT"


# ---- Connections that break ----


def test_a_request_that_is_cut(s3, faults):
    chance = random.Random(3)
    for part, at in ((1, chance.randrange(5 * MIB)), (2, chance.randrange(5 * MIB)), (3, 98)):
        with Faults(s3.ceph, once(is_part(part), Fault(cut_request_at=at))) as cutting:
            outcome = put_in_parts(s3, replace=1, endpoint=cutting.endpoint)
            assert outcome.status == "OK" and outcome.retries == 1, f"cut at {at}: {outcome.text}"


def test_a_lost_response(s3, faults):
    """The request succeeds but its response is lost: for a part, a single object, and the completion of an upload."""
    for matches in (is_part(2), lambda request: request.query.startswith("uploadId=")):
        faults.plan = once(matches, Fault(drop_response=True))
        outcome = put_in_parts(s3)
        assert outcome.status == "OK" and outcome.retries == 1
        assert s3.run("remove", "a").status == "OK"
    faults.plan = once(is_put, Fault(drop_response=True))
    assert s3.put("b", b"x").status == "OK" and s3.stored("b") == b"x"


def test_a_download_goes_on_where_it_broke(s3, faults):
    content = noise(3 * MIB)
    s3.put("a", content)
    cuts = iter(random.Random(4).sample(range(1000, 300_000), 6))

    def plan(request):
        at = next(cuts, None) if request.method == "GET" else None
        return Fault(cut_response_at=at) if at else None

    faults.plan = plan
    outcome, data = s3.get("a")
    assert outcome.status == "OK" and outcome.retries == 6
    assert data == content and outcome.received == len(content)
    outcome, data = s3.get("a", 1 * MIB, 1 * MIB)
    assert outcome.status == "OK" and data == content[1 * MIB : 2 * MIB]


def test_a_download_that_is_replaced(s3, faults):
    s3.put("a", noise(2 * MIB))

    def plan(request):
        if request.method == "GET" and "range" not in request.headers:
            s3.client.call("PUT", f"/{s3.bucket}/{s3.key('a')}", body=b"z" * 2 * MIB)
            s3.client.call("PUT", f"/{s3.bucket}/{s3.key('a')}", body=noise(2 * MIB))
            return Fault(cut_response_at=100_000)
        if request.method == "GET":
            s3.client.call("PUT", f"/{s3.bucket}/{s3.key('a')}", body=b"z" * 2 * MIB)
        return None

    faults.plan = plan
    assert s3.get("a")[0].status == "CORRUPT"


def test_bytes_that_are_altered(s3, faults):
    """The server rejects a body that does not match its signature. One mismatch is retried; persistent ones fail."""
    faults.plan = once(is_part(2), Fault(flip_at=1_000_000))
    outcome = put_in_parts(s3)
    assert outcome.status == "OK" and outcome.retries == 1
    s3.run("remove", "a")
    faults.plan = lambda request: Fault(flip_at=7) if is_put(request) else None
    outcome = s3.put("a", b"0123456789")
    assert outcome.status == "CORRUPT" and s3.client.keys(s3.bucket) == []


# ---- Servers that are slow, or gone ----


def test_a_silent_server(s3, faults):
    faults.plan = once(is_part(1), Fault(stall=True))
    outcome = put_in_parts(s3, stall_timeout_ms=1000)
    assert outcome.status == "OK" and outcome.retries >= 1  # a busy server stalls too
    s3.run("remove", "a")
    faults.plan = lambda request: Fault(stall=True)
    outcome = put_in_parts(s3, stall_timeout_ms=1000, max_attempts=2)
    assert outcome.status == "TIMEOUT" and "2 attempts" in outcome.message


def test_a_slow_server_is_waited_for(s3, faults):
    """The transfer takes longer than the stall timeout, but keeps making progress."""
    faults.plan = lambda request: Fault(bytes_per_second=MIB // 2) if is_put(request) else None
    outcome = s3.put("a", noise(2 * MIB), stall_timeout_ms=3000)
    assert outcome.status == "OK" and s3.stored("a") == noise(2 * MIB)


def test_a_server_that_is_gone(s3, faults):
    faults.close()
    outcome = s3.put("a", b"x", max_attempts=3)
    assert outcome.status == "NETWORK" and "3 attempts" in outcome.message
    outcome = s3.run("list", endpoint="https://no-such-host.invalid", max_attempts=2)
    assert outcome.status == "NETWORK" and "no-such-host.invalid" in outcome.message


# ---- Cancellation ----


@pytest.mark.parametrize(
    "fault", [Fault(stall=True), Fault(bytes_per_second=1 * MIB), error(503, "SlowDown", Retry_After=60)]
)
def test_cancel(s3, faults, fault):
    """Cancellation interrupts every kind of wait and leaves no partial upload."""
    faults.plan = lambda request: fault if is_put(request) else None
    process = s3.start("put", "a", s3.file("put", noise(12 * MIB)), part_bytes=5 * MIB)
    wait_for(lambda: any(map(is_put, list(faults.seen))), "the upload to start")
    process.send_signal(signal.SIGTERM)
    outcome = outcome_of(process, timeout=20)  # well before the stall timeout or Retry-After would end the wait
    assert outcome.status == "CLOSED"
    assert s3.client.keys(s3.bucket) == [] and s3.client.uploads(s3.bucket) == []


def test_bandwidth(s3):
    begun = time.monotonic()
    assert s3.put("a", noise(3 * MIB), bytes_per_second=1 * MIB).status == "OK"
    assert time.monotonic() - begun > 2
    begun = time.monotonic()
    outcome, content = s3.get("a", bytes_per_second=1 * MIB)
    assert outcome.status == "OK" and content == noise(3 * MIB)
    assert time.monotonic() - begun > 1


def test_a_proxy_in_between(s3, tmp_path):
    outcome = s3.run("list", proxy="http://127.0.0.1:1", max_attempts=1)
    assert outcome.status == "NETWORK"
    outcome = s3.run("list", proxy="http://user:word@127.0.0.1:1")
    assert outcome.status == "INVALID" and SECRET_KEY not in outcome.text


# ---- Server restart (must run last) ----


def test_a_server_that_goes_and_comes_back(s3):
    """The gateway is killed and restarted during an upload. This runs last because Ceph then waits for the killed
    gateway whenever a bucket is created."""
    with Faults(s3.ceph, lambda request: Fault(bytes_per_second=8 * MIB)) as slow:
        process = s3.start(
            "put", "a", s3.file("put", noise(12 * MIB)), part_bytes=5 * MIB, endpoint=slow.endpoint, max_attempts=20
        )
        wait_for(lambda: any(is_part(2)(request) for request in list(slow.seen)), "the second part")
        s3.ceph.kill_gateway()
        s3.ceph.start_gateway()
        outcome = outcome_of(process)
    assert outcome.status == "OK" and outcome.retries > 0
    assert s3.stored("a") == noise(12 * MIB)
