# SPDX-License-Identifier: Apache-2.0
"""Lost responses, throttling, corruption, and wrong responses never make azure:// or gs:// report something false."""

import pytest

from harness.backup.target import MIB, noise
from harness.cloud.model import LOSE_REQUEST, LOSE_RESPONSE, Response

LARGE = noise(5 * MIB + 1000)
LISTINGS = ("ListBlobs", "objects.list")
both_sizes = pytest.mark.parametrize("content", [LARGE[:5000], LARGE], ids=["small", "large"])


def completes_upload(request):
    return (
        request.operation in ("PutBlob", "PutBlockList", "objects.insert")
        or request.headers.get("content-range", "*")[-1] != "*"
    )


def fail_each_change_once(server, fault):
    seen = set()

    def hook(request):
        identity = (request.method, request.path, str(request.query), request.headers.get("content-range"))
        if request.method in ("GET", "HEAD") or identity in seen:
            return None
        seen.add(identity)
        return fault

    server.hook = hook


@both_sizes
def test_an_upload_whose_responses_are_lost(model, content):
    model.bucket.configure(versioning=True)
    fail_each_change_once(model.server, LOSE_RESPONSE)
    model.put("a", content, **model.small_parts).expect()
    assert [copy.content for copy in model.bucket.copies() if copy.content] == [content]


@both_sizes
def test_the_object_of_another_writer_is_not_taken_for_ours(model, content):
    def overtake(request):
        if completes_upload(request) and not model.bucket.names():
            model.write("a", bytes(len(content)))
            return LOSE_REQUEST
        return None

    model.server.hook = overtake
    outcome = model.put("a", content, **model.small_parts)
    # On Azure, the other writer's commit has also discarded our blocks.
    outcome.expect("AGAIN" if model.server.requests("PutBlockList") else "EXISTS")
    assert model.stored("a") == bytes(len(content))


def test_a_removal_whose_responses_are_lost(model):
    model.bucket.configure(versioning=True)
    model.write("a", b"x")
    fail_each_change_once(model.server, LOSE_RESPONSE)
    model.run("remove", "a").expect()
    assert model.bucket.copies() == []


def test_throttling(model):
    fail_each_change_once(model.server, model.server.THROTTLED)
    assert model.put("a", LARGE, **model.small_parts).expect().retries == 3
    assert model.stored("a") == LARGE
    model.server.hook = lambda _: model.server.THROTTLED
    assert model.run("list", max_attempts=2).expect("AGAIN").requests == 2


def test_a_chunk_that_is_stored_in_part(gcs):
    content = noise(9 * MIB)
    gcs.bucket.configure(persist_bytes=3 * MIB)
    gcs.put("a", content, **gcs.small_parts).expect()
    assert gcs.stored("a") == content


@both_sizes
def test_a_corrupted_upload_is_not_stored(model, content):
    def corrupt(request):
        request.body = request.body.replace(content[:16], bytes(16))

    model.server.hook = corrupt
    model.put("a", content, max_attempts=1, **model.small_parts).expect("CORRUPT")
    assert model.bucket.names() == []


@pytest.mark.parametrize("replaced", [False, True])
def test_a_download_that_breaks(model, replaced):
    def cut(request):
        if request.operation not in ("GetBlob", "objects.download"):
            return None
        model.server.hook = None
        whole = model.server.execute(request)
        if replaced:
            model.write("a", b"ABCDEF")
        return Response(200, {**whole.headers, "Content-Length": 6, "Connection": "close"}, whole.body[:3])

    model.write("a", b"abcdef")
    model.server.hook = cut
    outcome, data = model.get("a")
    assert (outcome.status, data) == (("CORRUPT", b"abc") if replaced else ("OK", b"abcdef"))


@pytest.mark.parametrize("command", ["list", "versions", "hidden"])
def test_a_page_that_repeats_ends_the_listing(model, command):
    first_page = model.bucket.page
    model.bucket.page = lambda copies, _, limit: first_page(copies, None, limit)
    model.bucket.configure(page_size=1)
    for name in "ab":
        model.write(name, b"x")
    assert model.run(command).expect("FORMAT").requests < 10


@pytest.mark.parametrize("body", [b"", b"<html>Not Found</html>"])
def test_the_404_of_a_gateway_does_not_prove_absence(model, body):
    """A head may report SR_NOT_FOUND, because target.h does not count that as proof."""
    model.write("a", b"x")
    model.server.hook = lambda _: Response(404, {}, body)
    for outcome in model.get("a")[0], model.run("remove", "a"):
        assert outcome.status not in ("OK", "NOT_FOUND"), outcome.text
    assert model.run("versions").status != "OK"  # for a listing, SR_NOT_FOUND refers to the bucket


@pytest.mark.parametrize("body", [b"", b"<html>Welcome</html>", b'{"status": "ok"}'])
def test_the_200_of_a_gateway_is_not_an_empty_listing(model, body):
    model.server.hook = lambda request: Response(200, {}, body) if request.operation in LISTINGS else None
    model.run("versions", max_attempts=1).expect("FORMAT")


def test_the_400_of_a_gateway_does_not_prove_that_soft_delete_is_off(gcs):
    gcs.bucket.configure(soft_delete_days=7)
    gcs.write("subjects/a", b"x")
    gcs.hide("subjects/a")
    gcs.server.hook = lambda request: Response(400) if "softDeleted" in request.query else None
    assert gcs.run("versions", "subjects/").status != "OK"


def test_a_deletion_that_has_no_effect(model):
    model.server.hook = lambda request: Response(202) if request.method == "DELETE" else None
    assert model.run("check-deletion").expect().deletion == "rejected"


def test_denied_permissions(model):
    model.write("a", b"x")
    model.bucket.configure(denied={"read", "write", "list"})
    for outcome in model.get("a")[0], model.put("b", b"x"), model.run("head", "a"), model.run("versions"):
        outcome.expect("REJECTED")
