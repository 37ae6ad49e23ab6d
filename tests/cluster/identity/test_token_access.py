# SPDX-License-Identifier: Apache-2.0
"""Tests what the holder of an identity token may do, and when that ends."""

import concurrent.futures
import contextlib
import queue
import threading
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.errors import info_of
from harness.identity.cluster import RULES, TokenCluster

END_USER = "strongroom-end-user-token"
STRICT = ("strongroom-strict", "true")  # so that the errors of etcd have reasons too


@pytest.fixture
def cluster(tmp_path):
    with TokenCluster(tmp_path) as cluster:
        yield cluster


def without(group):
    return [rule for rule in RULES if rule["value"] != group]


def watch(channel, token, *metadata):
    """Returns the later responses of an established watch of person/1/a."""
    request = rpc_pb2.WatchRequest(create_request={"key": b"person/1/a"})
    responses = rpc_pb2_grpc.WatchStub(channel).Watch(
        iter([request]), metadata=[("token", token), *metadata], timeout=WAIT_TIMEOUT_S
    )
    assert not next(responses).canceled
    return responses


def end_of(responses):
    with pytest.raises(grpc.RpcError) as raised:
        next(responses)
    return info_of(raised.value)["reason"]


def test_watches_leases_and_transfers_end_with_the_token(cluster):
    lasting, size = cluster.issuer.token(), 48 << 20  # more than the buffers of a connection hold
    with contextlib.ExitStack() as stack:
        channel = stack.enter_context(cluster.anonymous_channel(cluster.nodes[0]))
        download, upload = stack.enter_context(cluster.connect()), stack.enter_context(cluster.connect())
        download.request("PUT", "/v3/blobs/notes/scan", bytes(size), {"Authorization": lasting})
        assert b"revision" in download.getresponse().read()
        renewal = rpc_pb2.LeaseKeepAliveRequest(ID=int(cluster.call(lasting, "lease/grant", TTL=600)["ID"]))

        expiry = time.time() + 5
        token, requests = cluster.issuer.token(exp=expiry), queue.Queue()
        stack.callback(requests.put, None)
        watches = [
            watch(channel, token),
            watch(channel, lasting, (END_USER, cluster.issuer.end_user_token(exp=expiry))),
        ]
        renewals = rpc_pb2_grpc.LeaseStub(channel).LeaseKeepAlive(
            iter(requests.get, None), metadata=[("token", token), STRICT], timeout=WAIT_TIMEOUT_S
        )
        requests.put(renewal)
        assert next(renewals).TTL == 600
        download.request("GET", "/v3/blobs/notes/scan", headers={"Authorization": token})
        body = download.getresponse()
        assert body.status == 200
        upload.request("PUT", "/v3/blobs/notes/late", b"a", {"Authorization": token, "Content-Length": "2"})

        assert [end_of(responses) for responses in watches] == ["LOG_IN_AGAIN"] * 2
        assert time.time() >= expiry - 0.01
        requests.put(renewal)
        assert end_of(renewals) == "INVALID_TOKEN"
        upload.send(b"b")
        assert upload.getresponse().status == 401
        received = 0
        with contextlib.suppress(OSError):
            while data := body.read(1 << 20):
                received += len(data)
        assert received < size


def test_one_administrator_denies_an_account_or_an_issuer_at_once(cluster):
    ada, bob = cluster.issuer.token("ada"), cluster.issuer.token("bob")
    with cluster.anonymous_channel(cluster.nodes[0]) as channel:
        responses = watch(channel, ada)
        cluster.call(cluster.issuer.token("olga", ["ops"]), "strongroom/policy/revoke-identity", name="oidc:corp:ada")
        cluster.call(bob, "kv/put", key=b"person/1/a")
        assert next(responses).canceled
    assert cluster.outcome(ada).startswith("IDENTITY_REVOKED")
    assert "oidc:corp:ada is revoked" in cluster.outcome(bob, headers={END_USER: cluster.issuer.end_user_token("ada")})
    cluster.call(None, "strongroom/policy/revoke-identity", client="root", name="oidc:corp:*")
    assert cluster.outcome(bob).startswith("IDENTITY_REVOKED")


def test_widening_an_issuer_waits_and_narrowing_does_not(cluster):
    entry, token = cluster.entry, cluster.issuer.token(groups=["care", "rota"])
    second = cluster.issuer.settings(name="second", audience="second", end_user_audiences=None, rules=RULES)
    for changes in (
        {"audience": "other"},
        {"algorithms": ["RS256", "ES256"]},
        {"max_token_lifetime": "2d"},
        {"outage_extension": "2h"},
        {"keys_url": "https://example.org/"},
        {"account_claim": "name"},
        {"people": [{"certificate": "root"}]},
        {"end_user_audiences": ["other"]},
        {"rules": [*RULES, {"claim": "sub", "value": "x", "roles": ["rota"]}]},
        {"rules": [{**rule, "administrator": True} for rule in RULES]},
        {"rules": without("strict")},
    ):
        assert cluster.request_issuers({**entry, **changes}), changes
    assert cluster.run("root", "role delete strict")[0]["pending_id"]  # it restricts the role care
    assert cluster.request_issuers(entry, second)
    assert cluster.outcome(cluster.issuer.token(aud="second")).startswith("TOKEN_REJECTED")
    assert "widened_ms" not in cluster.call(None, "strongroom/policy/get", client="root")["state"]
    cluster.set_issuers(entry, second)
    assert "widened_ms" in cluster.call(None, "strongroom/policy/get", client="root")["state"]

    with cluster.anonymous_channel(cluster.nodes[0]) as channel:
        responses = watch(channel, token)
        assert not cluster.request_issuers({**entry, "rules": without("care")}, second)
        cluster.call(None, "kv/put", client="app", key=b"person/1/a")
        assert next(responses).canceled
    assert cluster.describe(token)["roles"] == ["rota"]
    assert not cluster.request_issuers(second)
    assert cluster.outcome(token).startswith("TOKEN_REJECTED")
    cluster.describe(cluster.issuer.token(aud="second"))


def test_a_new_policy_fails_no_write(cluster):
    token, is_done = cluster.issuer.token(), threading.Event()

    def write(key):
        count = 0
        with cluster.connect() as connection:
            while count == 0 or not is_done.is_set():
                cluster.call(token, "kv/put", connection=connection, key=key)
                count += 1
        assert int(cluster.call(token, "kv/range", key=key)["kvs"][0]["version"]) == count

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        writers = [pool.submit(write, b"notes/%d" % number) for number in range(4)]
        try:
            for hours in range(20, 14, -1):
                assert not cluster.request_issuers({**cluster.entry, "max_token_lifetime": f"{hours}h"})
        finally:
            is_done.set()
        for writer in writers:
            writer.result()


def test_one_side_of_a_confirmation_is_the_certificate_of_another_person(cluster):
    def as_caller(name, path, /, **request):
        is_account = name in ("ruth", "olga", "pat")
        token = cluster.issuer.token(name, ["privacy-officer" if name == "pat" else "ops"]) if is_account else None
        return cluster.outcome(token, path, client=None if is_account else name, **request).partition(":")[0]

    denied = "SECOND_PERSON_UNKNOWN"
    cases = [
        ("ruth", "olga", denied),
        ("ruth", "ruth", denied),
        ("ruth", "root", denied),
        ("root", "ruth", denied),
        ("olga", "deputy", denied),
        ("deputy", "olga", denied),
        ("olga", "root", "ok"),
        ("officer", "ruth", "ok"),
        ("root", "pat", "ok"),
    ]
    for number, (requester, approver, expected) in enumerate(cases):
        subject = b"person/%d/" % number
        cluster.call(None, "kv/put", client="app", key=subject + b"a")
        assert as_caller(requester, "strongroom/erasure/erase", subject=subject, reason="request") == "ok"
        assert as_caller(approver, "strongroom/erasure/confirm", subject=subject, reason="checked") == expected, (
            requester,
            approver,
        )

        assert as_caller(requester, "auth/role/grant", name="rota", perm={"key": subject}) == "ACCESS_PENDING"
        action = cluster.call(None, "strongroom/policy/get", client="root")["state"]["pending"][-1]["id"]
        assert as_caller(approver, "strongroom/policy/confirm", id=action) == (
            "SECOND_APPROVER" if approver == "pat" else expected
        )

    assert not cluster.request_issuers()
    assert [
        action["requester"] for action in cluster.call(None, "strongroom/policy/get", client="root")["state"]["pending"]
    ] == ["root", "deputy", "root"]


def test_a_provider_cannot_take_the_emergency_rights_of_certificates(cluster):
    token = cluster.issuer.token("olga", ["ops"])
    assert cluster.outcome(token, "kv/range", key=b"person/1/a").startswith("PERMISSION_DENIED")
    assert cluster.outcome(token, "strongroom/policy/revoke-identity", name="root").startswith("CERTIFICATE_REQUIRED")
    assert cluster.outcome(
        token, "strongroom/policy/open-emergency-access", subject=b"person/1/", reason="x"
    ).startswith("CERTIFICATE_REQUIRED")
    assert cluster.outcome(token, "strongroom/node/seal", reason="x") != "ok"
    cluster.describe(token)


def test_a_password_cannot_act_under_the_name_of_an_account(cluster):
    cluster.call(None, "auth/user/add", client="root", name="oidc:corp:ada", password="secret")
    assert not cluster.request_issuers()  # the names stay reserved
    assert cluster.outcome(None, "auth/authenticate", name="oidc:corp:ada", password="secret").startswith(
        "AUTHENTICATION_FAILED"
    )


def test_a_lease_does_not_remember_the_roles_of_another_token(cluster):
    wide, narrow = cluster.issuer.token(groups=["care", "rota"]), cluster.issuer.token(groups=["rota"])
    lease = cluster.call(wide, "lease/grant", TTL=600)["ID"]
    cluster.call(wide, "kv/put", key=b"notes/1", lease=lease)
    assert cluster.outcome(narrow, "lease/revoke", ID=lease).startswith("PERMISSION_DENIED")
    cluster.call(cluster.issuer.token(), "lease/revoke", ID=lease)


def test_a_role_can_require_a_verified_end_user(cluster):
    token, jones = cluster.issuer.token(groups=["care", "strict"]), cluster.issuer.end_user_token()
    claimed, verified = {"on-behalf-of": "oidc:corp:dr-jones", "purpose": "care"}, {END_USER: jones, "purpose": "care"}
    for path in ("kv/put", "kv/range"):
        for headers, expected in (
            ({}, "END_USER_REQUIRED"),
            (claimed, "END_USER_REQUIRED"),
            ({END_USER: jones}, "ATTRIBUTION_REQUIRED"),
            ({**verified, END_USER: token}, "not in end_user_audiences"),
            ({**verified, END_USER: ""}, "END_USER_REJECTED"),
            ({**verified, END_USER: cluster.issuer.end_user_token(lifetime=-1)}, "it expired"),
            ({**verified, "on-behalf-of": "dr-smith"}, "only one of the two"),
        ):
            assert expected in cluster.outcome(token, path, headers=headers, key=b"person/1/a")
        cluster.call(token, path, headers=verified, key=b"person/1/a")
    cluster.call(None, "kv/put", client="app", headers=claimed, key=b"person/1/a")
    with cluster.connect(client="app") as web:
        web.request("PUT", "/v3/blobs/person/1/a", b"scan", verified)
        assert web.getresponse().status == 200

    assert cluster.nodes[0].stop() == 0
    cluster.start()
    versions = cluster.call(token, "strongroom/history/list", headers=verified, key=b"person/1/a")["versions"]
    assert [(version["on_behalf_of"], version.get("end_user_verified", False)) for version in versions] == [
        ("oidc:corp:dr-jones", is_verified) for is_verified in (True, False, True)
    ]
    puts = wait_for(
        lambda: [line for line in cluster.run("root", "audit search --operation put") if line.get("outcome") == "ok"],
        "the entries",
    )
    assert [entry["end_user_verified"] for entry in puts[:2]] == [True, False]
