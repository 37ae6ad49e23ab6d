# SPDX-License-Identifier: Apache-2.0
"""Tests the reason, outcome, and details of errors, in gRPC and JSON (docs/reference/errors.md)."""

import contextlib
import http.client
import json

import grpc
import pytest
from google.protobuf import json_format

from harness import messages as m
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.erasure.cluster import send
from harness.errors import info_of

PUT = "/etcdserverpb.KV/Put"
BLOBS = "/v3/blobs/"
STRICT = [("strongroom-strict", "true")]


def rejected(reason, **more):
    return {"reason": reason, "outcome": "not_applied", "retry": "never", **more}


def grpc_error(cluster, path, packed, metadata=()):
    with cluster.nodes[0].channel() as channel, pytest.raises(grpc.RpcError) as raised:
        channel.unary_unary(path)(packed, timeout=WAIT_TIMEOUT_S, metadata=metadata)
    return raised.value


def json_info(cluster, method, path, body, headers=()):
    """Returns the ErrorInfo in the last line of the response, in the form of info_of."""
    with contextlib.closing(
        http.client.HTTPSConnection(
            "127.0.0.1",
            cluster.nodes[0].client_port,
            timeout=WAIT_TIMEOUT_S,
            context=cluster.tls_context(alpn=("http/1.1",)),
        )
    ) as connection:
        connection.request(method, path, body, dict(headers))
        error = json.loads(connection.getresponse().read().splitlines()[-1])
    (info,) = error.get("details") or error["error"]["details"]
    assert (info["@type"], info["domain"]) == ("type.googleapis.com/google.rpc.ErrorInfo", "strongroom")
    return {"reason": info["reason"]} | info["metadata"]


def test_etcds_errors_have_details_in_grpc_only_in_strict_mode(shared):
    expected = rejected("KEY_NOT_PROVIDED", settled="true")
    assert info_of(grpc_error(shared, PUT, b"")) is None
    assert info_of(grpc_error(shared, PUT, b"", STRICT)) == expected
    assert json_info(shared, "POST", "/v3/kv/put", "{}") == expected


def test_strict_mode_rejects_a_field_that_its_method_does_not_use(shared):
    hold = {"subject": b"person/1/", "case_name": "inquest", "reason": "closed"}
    for method, request, field in [
        ("ReleaseHold", m.HoldRequest(**hold, is_prefix=True), "is_prefix"),
        ("ReleaseHold", m.HoldRequest(**hold, allow_empty=True), "allow_empty"),
        ("CloseEmergencyAccess", m.EmergencyAccessRequest(subject=b"person/1/", duration_ms=1), "duration_ms"),
    ]:
        call = f"/strongroom.v1.Policy/{method}", request.SerializeToString()
        assert field in grpc_error(shared, *call, STRICT).details()
        assert field not in grpc_error(shared, *call).details()


def test_errors_of_the_transport_and_of_locks_have_reasons(shared):
    for reason, *call in [
        ("METHOD_NOT_FOUND", "/no.Such/Method", b""),
        ("REQUEST_MALFORMED", PUT, b"\xff"),
        ("MESSAGE_TOO_LARGE", PUT, bytes(3 << 20)),
        ("METADATA_INVALID", PUT, b"", [("strongroom-strict", "yes")]),
        ("ELECTION_NO_LEADER", "/v3electionpb.Election/Leader", m.LeaderRequest(name=b"vacant").SerializeToString()),
    ]:
        assert info_of(grpc_error(shared, *call)) == rejected(reason)


def test_errors_of_json_streams_and_transfers_have_reasons(shared):
    assert json_info(shared, "POST", "/v3/kv/put", "[") == rejected("JSON_INVALID")
    assert json_info(shared, "POST", "/v3/lease/keepalive", '{"ID": 1}{"ID": true}') == rejected("JSON_INVALID")
    assert json_info(shared, "GET", BLOBS + "absent", None) == rejected("BLOB_NOT_FOUND")
    assert json_info(shared, "GET", BLOBS + "absent?what", None) == rejected("TRANSFER_INVALID")
    assert json_info(shared, "PUT", BLOBS + "absent", "data", [("If-Match", "*"), *m.with_id(0xE1)]) == rejected(
        "BLOB_CONDITION", settled="true"
    )


def test_an_administrative_command_prints_the_reason(shared):
    printed = json.loads(shared.strongroom("role", "get", "absent", "--json", check=False).stderr)
    assert (printed["reason"], printed["outcome"]) == ("ROLE_NOT_FOUND", "not_applied")


def test_a_rejection_is_settled_only_if_it_is_stored(one_node):
    one_node.start()
    node = one_node.nodes[0]
    first, second = (m.PutRequest(key=key, value=b'{"nhs": 1}') for key in (b"person/1", b"person/2"))
    send(node, first)
    send(node, m.IndexCreateRequest(name="nhs", keys="person/", fields=[m.IndexField(paths=["$.nhs"])], unique=True))
    wait_for(lambda: send(node, m.IndexListRequest()).indexes[0].state != m.IndexStatus.BUILDING, "the build")
    packed = second.SerializeToString()
    settled = rejected("INDEX_DUPLICATE", index="nhs", settled="true")
    assert info_of(grpc_error(one_node, PUT, packed)) == rejected("INDEX_DUPLICATE", index="nhs")
    assert info_of(grpc_error(one_node, PUT, packed, m.with_id(1))) == settled
    assert json_info(one_node, "POST", "/v3/kv/put", json_format.MessageToJson(second), m.with_id(2)) == settled

    printed = json.loads(one_node.strongroom("put", "person/2", second.value.decode(), "--json", check=False).stderr)
    assert (printed["reason"], printed["outcome"], printed["details"]) == (
        "INDEX_DUPLICATE",
        "not_applied",
        {"index": "nhs"},
    )

    # A retry gets the stored detail, but not the key, which must not outlast an erasure.
    send(node, m.DeleteRangeRequest(key=first.key))
    retried = grpc_error(one_node, PUT, packed, m.with_id(1))
    assert info_of(retried) == settled and "person/2" not in retried.details()

    # The node rejects this one before apply, and the limit may have been higher for an earlier attempt.
    large = m.PutRequest(key=b"large", value=bytes(1700_000)).SerializeToString()
    assert info_of(grpc_error(one_node, PUT, large, m.with_id(3) + STRICT)) == rejected("REQUEST_TOO_LARGE")
