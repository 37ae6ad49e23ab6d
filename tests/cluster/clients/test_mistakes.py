# SPDX-License-Identifier: Apache-2.0
"""Tests that common mistakes in JSON requests are rejected, and that no page breaks a gRPC client with default limits."""

import base64
import http.client
import json
import ssl
import uuid
from contextlib import closing

import pytest

from harness.cluster import LONG_TIMEOUT_S, STRONGROOM, WAIT_TIMEOUT_S
from harness.dev_node import dev_node, run

STRICT = {"Grpc-Metadata-Strongroom-Strict": "true"}


def b64(text):
    return base64.b64encode(text.encode()).decode()


@pytest.fixture(scope="module")
def environment(tmp_path_factory):
    with dev_node(
        tmp_path_factory.mktemp("mistakes"), 0, "--subjects=person/*/", "--retention-years=0", limit_s=LONG_TIMEOUT_S
    ) as (_, info):
        yield info["environment"]


@pytest.fixture(scope="module")
def post(environment):
    context = ssl.create_default_context(cafile=environment["STRONGROOM_CACERT"])
    context.load_cert_chain(environment["STRONGROOM_CERT"], environment["STRONGROOM_KEY"])
    address = environment["STRONGROOM_ENDPOINTS"].removeprefix("https://")

    def call(path, body, headers=None, method="POST"):
        with closing(http.client.HTTPSConnection(address, context=context, timeout=WAIT_TIMEOUT_S)) as connection:
            connection.request(
                method, f"/v3/{path}", body if isinstance(body, str) else json.dumps(body), headers or {}
            )
            return json.load(connection.getresponse())

    return call


def revision(post):
    return post("kv/range", {"key": b64("none")})["header"]["revision"]


@pytest.mark.parametrize(
    "key",
    [
        "person/00000000-0000-0000-0000-000000000001/Patient",
        "person/4711/care_plans",
        "person/471/plan",
        "person/4711/plan",
    ],
)
def test_a_key_that_was_not_encoded_is_rejected(post, key):
    before = revision(post)
    nested = {"failure": [{"request_txn": {"success": [{"request_put": {"key": key}}]}}]}
    for path, body in ("kv/put", {"key": key}), ("kv/txn", nested):
        assert "base64" in post(path, body)["message"]
    assert revision(post) == before


PUT = {"success": [{"request_put": {"key": b64("written")}}]}


@pytest.mark.parametrize(
    "body, cause",
    [
        ({"compares": [{"key": b64("a"), "version": 7}], **PUT}, 'unknown field "compares"'),
        ({"compare": [{"key": b64("a"), "mod_revision": 7}], **PUT}, "target"),
        (
            {"success": [{"request_txn": {"compare": [{"key": b64("a"), "target": "MOD", "version": 7}], **PUT}}]},
            "target",
        ),
        ({"compare": [{"key": b64("a"), "result": 9}], **PUT}, "enum"),
        (json.dumps(PUT) + ', "compare": []}', "after"),
    ],
)
def test_strict_mode_rejects_a_transaction_that_would_lose_its_condition(post, body, cause):
    before = revision(post)
    assert cause in post("kv/txn", body, STRICT)["message"] and revision(post) == before
    assert "error" not in post("kv/txn", body), "as in etcd"


def test_strict_mode_accepts_each_target(post):
    values = {
        "VERSION": "version",
        "CREATE": "create_revision",
        "MOD": "mod_revision",
        "LEASE": "lease",
        "VALUE": "value",
    }
    compares = [{"key": b64("a"), "target": target, field: "0000"} for target, field in values.items()]
    assert "error" not in post(
        "kv/txn", json.dumps({"compare": [*compares, {"key": b64("a"), "target": "MOD"}]}) + "\n", STRICT
    )


def new_id():
    return {"Strongroom-Request-Id": uuid.uuid4().hex}


def error_of(response):
    [info] = response["details"]
    return info["reason"], info["metadata"]["outcome"], "settled" in info["metadata"]


@pytest.mark.parametrize(
    "metadata",
    [
        {"Strongroom-RequestId": "0" * 32},
        {"Grpc-Metadata-Strongroom-Cancel": "true"},
        {"Strongroom-Retained": "True"},
        {"Strongroom-Request-Tag": "0" * 32},
        {"Strongroom-Cluster-Id": ""},
    ],
)
def test_strict_mode_rejects_metadata_that_would_have_no_effect(post, metadata):
    assert error_of(post("kv/txn", PUT, STRICT | metadata))[0] == "METADATA_INVALID"


@pytest.mark.parametrize("key", ["/person/1/scan", b64("person/1/scan")])
def test_a_blob_is_not_uploaded_next_to_its_subject(post, key):
    assert "outside its subject" in post(f"blobs/{key}", "scan", method="PUT")["message"]


@pytest.mark.parametrize("subject, size, is_hidden", [("person/large/", 70_000, False), ("person/hidden/", 10, True)])
def test_a_failed_compare_is_not_reported_as_applied_if_its_response_is_lost(post, subject, size, is_hidden):
    key, metadata = b64(f"{subject}plan"), new_id()
    post("kv/put", {"key": key, "value": b64("x" * size)})
    txn = {"compare": [{"key": key, "version": 7}], **PUT, "failure": [{"request_range": {"key": key}}]}
    assert post("kv/txn", txn, metadata).keys() == {"header", "responses"}
    if is_hidden:
        post("strongroom/erasure/erase", {"subject": b64(subject), "reason": "requested"})
    assert error_of(post("kv/txn", txn, metadata)) == ("TXN_WROTE_NOTHING", "not_applied", True)


def test_no_retry_of_an_applied_write_is_settled_as_not_applied(post):
    metadata, put = new_id(), {"key": b64("ordered"), "value": b64("1")}
    assert post("kv/put", put, metadata) == post("kv/put", dict(reversed(put.items())), metadata)
    tagged = new_id() | {"Strongroom-Request-Tag": "1" * 32}
    assert post("kv/txn", PUT, tagged)["succeeded"]
    assert error_of(post("kv/txn", {"success": PUT["success"] * 2}, tagged)) == ("DUPLICATE_KEY", "not_applied", False)


@pytest.mark.parametrize(
    "path, body",
    [
        ("lock/unlock", {"key": b64("written")}),
        ("strongroom/blob/create", {"key": b64("scan")}),
        ("maintenance/defragment", {}),
    ],
)
def test_a_cancellation_is_not_executed_by_a_method_without_request_ids(post, path, body):
    assert error_of(post(path, body, new_id() | {"Strongroom-Request-Cancel": "true"}))[0] == "NOT_CANCELABLE"


@pytest.mark.parametrize(
    "path, body",
    [
        ("kv/put", {"key": b64("canceled")}),
        ("kv/txn", PUT),
        ("kv/deleterange", {"key": b64("canceled")}),
        ("lease/grant", {"TTL": 3600}),
        ("auth/user/add", {"name": "ann", "password": "only-for-tests"}),
    ],
)
def test_the_first_of_a_write_and_its_cancellation_decides(post, path, body):
    early, late, cancel = new_id(), new_id(), {"Strongroom-Request-Cancel": "true"}
    for metadata in (early | cancel, early, early | cancel):
        assert error_of(post(path, body, metadata)) == ("REQUEST_CANCELED", "not_applied", True)
    response = post(path, body, late)
    assert "header" in response
    for metadata in (late | cancel, late, late | cancel):
        assert post(path, body, metadata) == response


LARGE = {"key": b64("large/"), "range_end": b64("large0")}
SIZES = [900_000, 3_600_000, 10]


@pytest.fixture(scope="module")
def large_records(post, environment):
    """The first two records exceed 4 MiB together, and the first alone does not fill a page."""
    run(STRONGROOM, *"index create n --keys large/ --field $.n --allow-empty".split(), env=environment)
    for number, size in enumerate(SIZES):
        assert "error" not in post(
            "kv/put", {"key": b64(f"large/{number}"), "value": b64(json.dumps({"n": number, "text": "x" * size}))}
        )


@pytest.mark.parametrize(
    "path, body, items, token",
    [
        ("history/list", {**LARGE, "with_values": True}, "versions", "page_token"),
        ("history/export", LARGE, "items", "after"),
        ("index/find", {"index": "n", "all": True}, "kvs", "page_token"),
    ],
)
def test_a_large_record_has_a_page_of_its_own(post, large_records, path, body, items, token):
    pages = [post(f"strongroom/{path}", body)]
    while position := pages[-1].get(f"next_{token}"):
        pages.append(post(f"strongroom/{path}", {**body, token: position}))
    keys = [
        [item.get("kv", item.get("record", item))["key"] for item in page[items]] for page in pages if items in page
    ]
    assert keys == [[b64(f"large/{number}")] for number in range(len(SIZES))]


@pytest.mark.parametrize("order", [{}, {"sort_target": "MOD", "sort_order": "ASCEND"}])
def test_a_page_of_a_range_ends_before_a_large_record(post, large_records, order):
    for number in range(len(SIZES)):
        key = b64(f"large/{number}")
        page = post("kv/range", {**LARGE, **order, "key": key}, {"Grpc-Metadata-Strongroom-Page-Bytes": str(1 << 20)})
        assert [kv["key"] for kv in page["kvs"]] == [key] and page.get("more", False) == (number < len(SIZES) - 1)
