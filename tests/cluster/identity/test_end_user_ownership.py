# SPDX-License-Identifier: Apache-2.0
"""The end users of one application share neither the results of its requests, nor its leases without keys."""

import os

import pytest

from harness.identity.tenants import TenantCluster

NORTH, SOUTH = b"tenant/1/person/1/notes", b"tenant/2/person/1/notes"
APPLICATION = {"token": None, "client": "app"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with TenantCluster(tmp_path_factory.mktemp("cluster")) as cluster:
        yield cluster


def ann(cluster, **claims):
    return cluster.through_application("ann", job="manager", org="1", **claims)


def bob(cluster):
    return cluster.through_application("bob", job="manager", org="2")


def with_headers(caller, headers):
    return {**caller, "headers": {**caller.get("headers", {}), **headers}}


def new_id():
    return {"strongroom-request-id": os.urandom(16).hex(), "strongroom-request-tag": "cd" * 16}


def put(key):
    return {"success": [{"request_put": {"key": key}}]}


def test_only_the_same_end_user_gets_a_stored_result(cluster):
    request = new_id()
    first = cluster.call(path="kv/txn", **put(NORTH), **with_headers(ann(cluster), request))
    assert cluster.reason(with_headers(bob(cluster), request), "kv/txn", **put(SOUTH)) == "REQUEST_ID_REUSED"
    renewed = with_headers(ann(cluster, jti="renewed"), request)
    assert cluster.call(path="kv/txn", **put(NORTH), **renewed) == first
    canceling = with_headers(renewed, {"strongroom-request-cancel": "true"})
    assert cluster.call(path="kv/txn", **put(NORTH), **canceling) == first


def test_a_cancellation_needs_no_end_user(cluster):
    request = new_id()
    canceling = with_headers(APPLICATION, {**request, "strongroom-request-cancel": "true"})
    for caller in canceling, with_headers(ann(cluster), request):
        assert cluster.reason(caller, "kv/txn", **put(NORTH)) == "REQUEST_CANCELED"


def grant(cluster, caller):
    return cluster.call(path="lease/grant", TTL=600, **caller)["ID"]


def test_a_lease_without_keys_belongs_to_its_end_user(cluster):
    lease = grant(cluster, ann(cluster))
    for other in bob(cluster), {"token": None, "client": "rota"}:
        assert cluster.reason(other, "kv/put", key=SOUTH, lease=lease) == "PERMISSION_DENIED"
        assert cluster.reason(other, "lease/revoke", ID=lease) == "PERMISSION_DENIED"
    assert cluster.reason(ann(cluster, jti="renewed"), "kv/put", key=NORTH, lease=lease) == "ok"


def test_the_application_shares_its_own_lease_and_revokes_that_of_an_end_user(cluster):
    assert cluster.reason(bob(cluster), "kv/put", key=SOUTH, lease=grant(cluster, APPLICATION)) == "ok"
    assert cluster.reason(APPLICATION, "lease/revoke", ID=grant(cluster, ann(cluster))) == "ok"


def test_an_application_without_the_rule_shares_its_leases(cluster):
    lease = grant(cluster, {**ann(cluster), "client": "rota"})
    assert cluster.reason({**bob(cluster), "client": "rota"}, "kv/put", key=SOUTH, lease=lease) == "ok"
