# SPDX-License-Identifier: Apache-2.0
"""Tests grants that take a segment from a claim, and the rule that the end user must be permitted too."""

import base64
import contextlib
import json
import random

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.identity.tenants import ROLES, RULES, USERS, TenantCluster

TENANTS = 10000
PEOPLE = ["1", "2", "12"]  # one ID begins with another, as those of the tenants do
DENIALS = {"PERMISSION_DENIED", "END_USER_DENIED", "NOT_ADMINISTRATOR"}
LOADER = {"token": None, "client": "rota"}


@pytest.fixture
def cluster(tmp_path):
    with TenantCluster(tmp_path) as cluster:
        yield cluster


def key_of(org, person, name="notes"):
    return f"tenant/{org}/person/{person}/{name}".encode()


def prefix_end(prefix):
    return prefix[:-1] + bytes([prefix[-1] + 1])


def load(cluster, keys, value=b"{}"):
    with cluster.connect(client="rota") as connection:
        for at in range(0, len(keys), 128):
            puts = [{"request_put": {"key": key, "value": value}} for key in keys[at : at + 128]]
            cluster.call(None, "kv/txn", connection=connection, success=puts)


# ---- A random search ----


def attempts(key, end, subject, own_key, lease):
    """Returns the calls that need all keys from key to end, those that need key, and those that need its subject."""
    keys = {"key": key, "range_end": end}
    never = [{"key": own_key, "target": "VERSION", "version": -1}]
    on_range = [
        ("kv/range", keys),
        ("kv/range", {**keys, "count_only": True}),
        ("kv/txn", {"compare": [{**keys, "target": "VERSION", "version": 1}]}),
        ("kv/txn", {"success": [{"request_txn": {"success": [{"request_range": keys}]}}]}),
        ("kv/txn", {"compare": never, "success": [{"request_delete_range": keys}]}),
        ("strongroom/history/list", keys),
        ("strongroom/history/export", keys),
        ("strongroom/history/changes", keys),
        ("watch", keys),
    ]
    on_key = [
        ("kv/put", {"key": key, "value": b'{"ward": "east"}', "prev_kv": True}),
        ("kv/deleterange", {"key": key + b"-absent"}),
        ("strongroom/blob/read", {"key": key}),
        ("strongroom/blob/create", {"key": key + b"-scan"}),
        ("kv/put", {"key": own_key + b"-copy", "blob": {"copy": key}}),
        ("election/leader", {"name": key}),
        ("lock/unlock", {"key": key + b"/1"}),
        ("lease/timetolive", {"ID": lease, "keys": True}),
        ("kv/put", {"key": own_key + b"-leased", "lease": lease}),
        ("lease/revoke", {"ID": lease}),
        ("lock/lock", {"name": key + b"-lock", "lease": lease}),
    ]
    on_subject = [
        ("strongroom/subject/export", {"subject": subject, "no_audit": True}),
        ("strongroom/policy/get-retention", {"subject": subject}),
        ("strongroom/policy/set-retention", {"subject": subject, "retain_until": "2150-01-01", "reason": "test"}),
    ]
    return on_range, on_key, on_subject


def watch(cluster, caller, **request):
    """Returns the responses of a watch, after the one that states whether it was created."""
    metadata = [*caller.get("headers", {}).items(), *([("token", caller["token"])] if caller["token"] else [])]
    node = cluster.nodes[0]
    channel = cluster.anonymous_channel(node) if caller["token"] else node.channel(client="app")
    responses = rpc_pb2_grpc.WatchStub(channel).Watch(
        iter([rpc_pb2.WatchRequest(create_request=request)]), metadata=metadata, timeout=WAIT_TIMEOUT_S
    )
    return channel, responses


def is_denied(cluster, caller, path, request):
    if path != "watch":
        return cluster.reason(caller, path, **request) in DENIALS
    channel, responses = watch(cluster, caller, **request)
    with contextlib.closing(channel):
        return next(responses).canceled


def random_range(rng, org, person):
    """Returns a range with a record of the person, and the shortest prefix that its keys share, or a shorter one."""
    key, subject, tenant = key_of(org, person), key_of(org, person, ""), f"tenant/{org}/".encode()
    return rng.choice(
        [
            (key, b"", subject),
            (subject, prefix_end(subject), subject),
            (key, subject + b"z", subject),
            (tenant, prefix_end(tenant), tenant),
            (subject[:-1], prefix_end(subject[:-1]), tenant),
            (key, prefix_end(subject) + b"\0", tenant),
            (tenant[:-1], prefix_end(tenant[:-1]), b""),
            (key, prefix_end(tenant) + b"\0", b""),
            (key, b"\0", b""),
        ]
    )


def test_no_method_reaches_another_tenant_or_leaves_a_caseload(cluster):
    rng = random.Random(1)
    orgs = [1, 12, 120, 7, TENANTS - 1]
    load(cluster, [key_of(org, "1") for org in range(TENANTS)])
    load(cluster, [key_of(org, person) for org in orgs for person in PEOPLE], b'{"ward": "east"}')
    wait_for(
        lambda: cluster.reason(LOADER, "strongroom/index/find", index="ward", values=["east"]) == "ok", "the index"
    )
    outcomes = set()
    for _ in range(100):
        job, own_org, caseload = rng.choice(["manager", "carer"]), rng.choice(orgs), rng.sample(PEOPLE, 2)
        sign = rng.choice([cluster.through_application, cluster.signed_in])
        caller = sign(job=job, org=rng.choice([own_org, str(own_org)]), caseload=caseload)
        own_people = caseload if job == "carer" else PEOPLE
        own = [key_of(own_org, person, "") for person in own_people]
        own += [f"tenant/{own_org}/".encode()] if job == "manager" else []

        org, person = rng.choice([own_org, rng.choice(orgs)]), rng.choice(PEOPLE)
        key, subject = key_of(org, person), key_of(org, person, "")
        lease = cluster.call(path="lease/grant", TTL=600, **LOADER)["ID"]
        cluster.call(path="kv/put", key=subject + b"claimed", lease=lease, **LOADER)
        begin, end, shared = random_range(rng, org, person)
        own_key = key_of(own_org, caseload[0])
        on_range = attempts(begin, end, subject, own_key, lease)[0]
        _, on_key, on_subject = attempts(key, b"", subject, own_key, lease)
        for calls, is_permitted in (on_range, shared in own), (on_key + on_subject, subject in own):
            for path, request in calls:
                assert is_denied(cluster, caller, path, request) != is_permitted, (job, own, path, request)
            outcomes.add((sign.__name__, job, calls is on_range, is_permitted))
        may_erase = job == "manager" and org == own_org
        assert is_denied(cluster, caller, "strongroom/erasure/query", {"subject": subject}) != may_erase

        found = cluster.call(path="strongroom/index/find", index="ward", values=["east"], **caller)
        assert {base64.b64decode(record["key"]) for record in found["kvs"]} == {
            key_of(own_org, person) for person in own_people
        }
    assert len(outcomes) == 16, "each kind of caller must have been permitted and denied"


# ---- Claims ----


def test_a_claim_is_never_a_wildcard_and_spans_no_segments(cluster):
    keys = [key_of(org, "1") for org in ("1", "*", "", "{org}", "true", 2**53)]
    load(cluster, keys)
    for org in "*", "", "1/person", "1/", ["*", ""], None, True, 1.5, 2**53 + 1, {"id": "1"}, [["1"]]:
        for sign in cluster.through_application, cluster.signed_in:
            caller = sign(job="manager", org=org)
            assert all(cluster.reason(caller, "kv/range", key=key) in DENIALS for key in keys), org
    caller = cluster.signed_in(job="manager", org=["*", "2", "1"])
    assert [cluster.reason(caller, "kv/range", key=key) == "ok" for key in keys] == [True] + 5 * [False]

    # A certificate has no claims.
    cluster.agree("user grant-role app manager")
    cluster.agree("user revoke-role app application")
    assert all(cluster.reason({"token": None, "client": "app"}, "kv/range", key=key) in DENIALS for key in keys)


def test_the_error_states_what_the_call_lacks(cluster):
    app, key = {"token": None, "client": "app"}, key_of(1, 1)
    for path in "kv/put", "kv/range":
        for caller, expected in (
            (app, "END_USER_REQUIRED"),
            ({**app, "headers": {"on-behalf-of": "oidc:corp:pat", "purpose": "care"}}, "END_USER_REQUIRED"),
            (cluster.through_application(), "END_USER_DENIED"),
            (cluster.through_application(job="manager", org="2"), "END_USER_DENIED"),
            (cluster.through_application(job="agency", org="1", caseload="1"), "ok"),
            (cluster.signed_in(job="agency", org="1", caseload="1"), "TOKEN_REJECTED"),
        ):
            assert cluster.reason(caller, path, key=key) == expected
    denials = wait_for(lambda: cluster.run("root", "audit search --on-behalf-of oidc:corp:pat --denied"), "the entries")
    assert "END_USER_DENIED" in json.dumps(denials)


def test_the_end_user_adds_nothing_to_the_rights_of_the_application(cluster):
    cluster.run("root", "role revoke-permission application tenant/*/ --prefix")
    caller = cluster.through_application(job="manager", org="1")
    assert cluster.reason(caller, "kv/range", key=key_of(1, 1)) == "PERMISSION_DENIED"


def test_a_built_in_role_does_not_lift_the_rule(cluster):
    load(cluster, [key_of(1, 1)])
    cluster.run("root", "role add privacy-officer")
    cluster.agree("user grant-role app privacy-officer")
    subject = {"subject": key_of(1, 1, ""), "reason": "test"}
    for caller in (
        cluster.through_application(job="manager", org="2"),
        cluster.through_application(job="carer", org="1", caseload="1"),
    ):
        assert cluster.reason(caller, "strongroom/erasure/erase", **subject) == "END_USER_DENIED"
        for path, request in (
            ("purge", {"key": key_of(1, 1), "reason": "test"}),
            ("hold", {**subject, "case_name": "inquest"}),
            ("confirm", {"id": 1}),
        ):
            assert cluster.reason(caller, "strongroom/policy/" + path, **request) == "END_USER_DENIED"
    assert cluster.run("root", "user revoke-role app application")[0]["pending_id"]


def test_an_application_is_not_its_own_end_user(cluster):
    cluster.set_issuers(
        {**cluster.entry, "rules": [*RULES, {"claim": "job", "value": "app", "roles": ["application"]}]}
    )
    assert cluster.reason(cluster.through_application(job="app"), "kv/range", key=key_of(1, 1)) == "END_USER_DENIED"


def test_one_administrator_cannot_admit_end_users_as_callers(cluster):
    assert cluster.request_issuers({**cluster.entry, "rules": [{**rule, "end_users_only": False} for rule in RULES]})


def test_a_change_of_a_role_reaches_cached_tokens_and_open_watches(cluster):
    caller = cluster.through_application(job="carer", org="1", caseload=["1"], team={"id": "east"})
    channel, responses = watch(cluster, caller, key=key_of(1, 1))
    with contextlib.closing(channel):
        assert not next(responses).canceled
        assert cluster.reason(caller, "kv/put", key=b"tenant/1/east/rota") == "END_USER_DENIED"
        cluster.agree("role grant-permission carer write tenant/{org}/{/team/id}/ --prefix")
        assert cluster.reason(caller, "kv/put", key=b"tenant/1/east/rota") == "ok"
        cluster.run("root", "role revoke-permission carer tenant/{org}/person/{caseload}/ --prefix")
        assert next(responses).canceled


def test_the_application_renews_a_lease_without_its_end_user(cluster):
    caller = cluster.through_application(job="carer", org="1", caseload=["1"])
    lease = cluster.call(path="lease/grant", TTL=600, **caller)["ID"]
    cluster.call(path="kv/put", key=key_of(1, 1), lease=lease, **caller)
    with cluster.nodes[0].channel(client="app") as channel:
        renewals = rpc_pb2_grpc.LeaseStub(channel).LeaseKeepAlive(
            iter([rpc_pb2.LeaseKeepAliveRequest(ID=int(lease))]), timeout=WAIT_TIMEOUT_S
        )
        assert next(renewals).TTL == 600
    # The lease remembers that this application has passed its check, but that was for another end user.
    other = cluster.through_application(job="carer", org="1", caseload=["2"])
    assert cluster.reason(other, "kv/put", key=key_of(1, 2), lease=lease) in DENIALS
    assert cluster.reason(other, "lease/revoke", ID=lease) in DENIALS


def test_all_members_apply_a_write_by_the_claims_that_it_carries(tmp_path):
    with TenantCluster(tmp_path, 3) as cluster:
        caseload = [f"{number:036}" for number in range(250)]
        caller = cluster.through_application(job="carer", org="1", caseload=caseload)
        follower = cluster.followers()[0]
        wait_for(lambda: cluster.reason(caller, "kv/put", node=follower, key=key_of(1, caseload[99])) == "ok", "a put")
        follower.kill()
        follower.start()
        cluster.wait_ready()
        for node in cluster.nodes:
            assert cluster.call(path="kv/range", node=node, key=key_of(1, caseload[99]), **LOADER)["count"] == "1"


def test_lifting_the_rule_or_granting_a_claim_waits_and_is_reported(cluster):
    assert not cluster.declare("root", access={"users": USERS, "roles": ROLES}).get("pending_id")
    for line in (
        "role require-permitted-end-user application tenant/ --prefix --remove",
        "role grant-permission carer read */person/{caseload}/ --prefix",
    ):
        assert cluster.run("root", line)[0]["pending_id"]
    assert (
        'add read on the pattern "*/person/{caseload}/"' in cluster.strongroom("pending", "list", client="root").stdout
    )
    described = cluster.strongroom("auth", "describe", client="root").stdout
    assert "oidc:corp:* with job=agency (as end users)" in described and "tenant/{org}/person/{caseload}/" in described
    [protected] = [row for row in cluster.run("root", "auth describe")[0]["protected"] if row["prefix"] == "tenant/"]
    assert {"app", "oidc:corp:* with job=carer"} <= set(protected["readers"])
