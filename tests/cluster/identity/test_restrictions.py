# SPDX-License-Identifier: Apache-2.0
"""One administrator can neither lift a restriction, nor use one to keep another from defending the cluster."""

import pytest

from harness.identity.tenants import ROLES, RULES, USERS, TenantCluster

SUBJECT = b"tenant/1/person/1/"
KEY = SUBJECT + b"notes"
RESTRICTIONS = {
    "require-attribution": "ATTRIBUTION_REQUIRED",
    "require-verified-end-user": "END_USER_REQUIRED",
    "require-permitted-end-user": "END_USER_REQUIRED",
}
PERMITTED = "require-permitted-end-user"
PASSWORD = "a long Password 12"


def certificate(name):
    return {"token": None, "client": name}


@pytest.fixture
def cluster(tmp_path):
    with TenantCluster(tmp_path) as cluster:
        for value in b"misfiled", b"{}":  # a purge needs an earlier version
            cluster.call(path="kv/put", key=KEY, value=value, **certificate("rota"))
        yield cluster


def at_once(cluster, *lines):
    for line in lines:
        assert not cluster.run("root", line)[0].get("pending_id"), line


def request(cluster, line, client="root"):
    return cluster.run(client, line)[0]["pending_id"]


def add_limit(cluster, restriction=PERMITTED):
    at_once(cluster, "role add limit", f"role {restriction} limit tenant/ --prefix")


@pytest.mark.parametrize("restriction", RESTRICTIONS)
def test_a_user_keeps_the_restriction_with_which_a_grant_was_reviewed(cluster, restriction):
    cluster.pki.client("web")
    add_limit(cluster, restriction)
    at_once(cluster, "user add web --no-password", "user grant-role web limit")
    grant = request(cluster, "user grant-role web loader")
    for options in (), ("--effects",):
        listed = cluster.strongroom("pending", "list", *options, client="officer").stdout
        assert f"the user has {restriction} on tenant/ (prefix)" in listed
    for line in "user delete web", "user revoke-role web limit", "role delete limit":
        assert request(cluster, line)
    cluster.run("officer", f"pending confirm {grant}")
    assert cluster.reason(certificate("web"), "kv/range", key=KEY) == RESTRICTIONS[restriction]


def test_so_does_a_token(cluster):
    add_limit(cluster)
    cluster.set_issuers({**cluster.entry, "rules": [{"claim": "job", "value": "service", "roles": ["limit"]}]})
    grant = request(cluster, "role grant-permission limit read tenant/ --prefix")
    listed = cluster.strongroom("pending", "list", client="officer").stdout
    assert f"each account has {PERMITTED} on tenant/ (prefix)" in listed
    assert request(cluster, "role delete limit")
    cluster.run("officer", f"pending confirm {grant}")
    assert cluster.reason(cluster.signed_in(job="service"), "kv/range", key=KEY) == "END_USER_REQUIRED"


@pytest.mark.parametrize("is_pruned", [False, True])
def test_a_confirmed_deletion_cancels_the_grants_that_wait_for_that_name(cluster, is_pruned):
    add_limit(cluster)
    at_once(cluster, "user add web --no-password", "user grant-role web limit")
    request(cluster, "user grant-role web loader")
    request(cluster, "role grant-permission limit read tenant/ --prefix")
    unrelated = request(cluster, "user grant-role rota manager")
    if is_pruned:
        deletions = [cluster.declare("root", access={"users": USERS, "roles": ROLES, "prune": True})["pending_id"]]
    else:
        deletions = [request(cluster, line) for line in ("user delete web", "role delete limit")]
    for deletion in deletions:
        cluster.run("deputy", f"pending confirm {deletion}")
    assert [action["id"] for action in cluster.run("officer", "pending list")] == [unrelated]


def test_one_administrator_still_locks_a_restricted_application_out(cluster):
    caller = cluster.through_application(job="manager", org="1")
    deletion = request(cluster, "user delete app")
    assert cluster.reason(caller, "kv/range", key=KEY) == "ok"
    at_once(cluster, "identity revoke app")
    assert "revoked" in cluster.error("app", f"get {KEY.decode()}")
    cluster.run("officer", f"pending confirm {deletion}")
    assert "app" not in cluster.strongroom("user", "list", client="root").stdout.split()


def test_a_removal_that_waits_shows_how_to_lock_a_user_out(cluster):
    def warns(*arguments):
        return "identity revoke NAME" in cluster.strongroom(*arguments, client="root").stderr

    for line in "user delete app", "user revoke-role app application", "role delete application":
        assert warns(*line.split()), line
    assert not warns("user", "grant-role", "rota", "manager")
    for users, expected in (USERS[1:], True), ([*USERS, {"name": "web", "roles": ["loader"]}], False):
        assert cluster.declare("root", access={"users": users, "roles": ROLES, "prune": True})["pending_id"]
        assert warns("policy", "apply", cluster.dir / "declared.yaml") == expected


@pytest.mark.parametrize("restriction", RESTRICTIONS)
def test_an_administrator_cannot_lift_their_own_restriction(cluster, restriction):
    add_limit(cluster, restriction)
    at_once(cluster, "user add deputy --no-password", "user grant-role deputy limit")
    for line in "user revoke-role deputy limit", "user delete deputy", "role delete limit":
        assert request(cluster, line, "deputy")
    assert cluster.declare("deputy", access={"users": [{"name": "deputy"}]})["pending_id"]
    cluster.run("deputy", f"emergency open {SUBJECT.decode()} --reason test")
    deputy, denial = certificate("deputy"), RESTRICTIONS[restriction]
    assert cluster.reason(deputy, "kv/range", key=KEY) == denial
    assert cluster.reason(deputy, "strongroom/erasure/erase", subject=SUBJECT, reason="test") == denial


@pytest.mark.parametrize("is_valid", [True, False])
def test_an_administrator_keeps_their_restriction_with_a_login(cluster, is_valid):
    add_limit(cluster)
    at_once(cluster, "user add deputy --no-password", "user grant-role deputy limit")
    cluster.run("deputy", "user add alias", env={"STRONGROOM_NEW_PASSWORD": PASSWORD})
    login = cluster.call(path="auth/authenticate", name="alias", password=PASSWORD, **certificate("deputy"))
    headers = {"Authorization": login["token"] if is_valid else "invalid.1"}
    purge = cluster.call(path="strongroom/policy/purge", key=KEY, reason="test", **certificate("root"))["pending_id"]
    deputy, officer = ({**certificate(name), "headers": headers} for name in ("deputy", "officer"))
    for path, fields in (
        ("policy/confirm", {"id": purge}),
        ("policy/get-retention", {"subject": SUBJECT}),
        ("erasure/erase", {"subject": SUBJECT, "reason": "test"}),
    ):
        assert cluster.reason(deputy, "strongroom/" + path, **fields) == "END_USER_REQUIRED", path
    assert cluster.reason(deputy, "strongroom/policy/cancel", id=purge) == "ok"
    assert cluster.reason(officer, "strongroom/erasure/erase", subject=SUBJECT, reason="test") == "ok"


def test_an_end_user_keeps_a_restriction(cluster):
    staff = {"claim": "dept", "value": "care", "roles": ["manager"], "end_users_only": True}
    limit = {"claim": "teams", "value": "services", "roles": ["limit"], "end_users_only": True}
    add_limit(cluster)
    cluster.set_issuers({**cluster.entry, "rules": [*RULES, staff, limit]})

    def read(**claims):
        return cluster.reason(cluster.through_application(dept="care", org="1", **claims), "kv/range", key=KEY)

    assert read() == read(_claim_names={"unused": "source"}) == "ok"
    assert read(_claim_names={"teams": "source"}) == "END_USER_DENIED"
    assert cluster.request_issuers({**cluster.entry, "rules": [*RULES, staff]})
    assert read(teams=["services"]) == "END_USER_DENIED"


def test_a_thief_cannot_disarm_the_other_administrators(cluster):
    """The certificate root is stolen."""
    subject, officer = SUBJECT.decode(), certificate("officer")
    add_limit(cluster)
    for name in "officer", "deputy":
        at_once(cluster, f"user add {name} --no-password", f"user grant-role {name} limit")
    cluster.run("root", f"erase {subject} --reason test --yes")
    purge = cluster.call(path="strongroom/policy/purge", key=KEY, reason="test", **certificate("root"))["pending_id"]

    assert cluster.reason(officer, "strongroom/policy/confirm", id=purge) == "END_USER_REQUIRED"
    cluster.run("officer", f"pending cancel {purge}")
    cluster.run("officer", "identity revoke root --reason stolen")
    cluster.run("officer", f"pending cancel {subject} --reason stolen --on-behalf-of officer --purpose repair")
    assert cluster.call(path="kv/range", key=KEY, **certificate("rota"))["count"] == "1"
    hold = {"subject": SUBJECT, "reason": "test", "case_name": "theft"}
    assert cluster.reason(officer, "strongroom/policy/hold", **hold) == "ok"
    assert cluster.reason(officer, "strongroom/policy/release-hold", **hold) == "END_USER_REQUIRED"
    cluster.run("deputy", f"pending confirm {request(cluster, 'role delete limit', 'officer')}")
    assert cluster.reason(officer, "strongroom/policy/release-hold", **hold) == "ok"


@pytest.mark.parametrize("restriction", RESTRICTIONS)
def test_each_restriction_binds_a_privacy_officer(cluster, restriction):
    add_limit(cluster, restriction)
    at_once(cluster, "role add privacy-officer", "user grant-role rota limit")
    cluster.agree("user grant-role rota privacy-officer")
    cluster.set_issuers({**cluster.entry, "rules": [{"claim": "job", "value": "dpo", "roles": ["privacy-officer"]}]})
    purge = cluster.call(path="strongroom/policy/purge", key=KEY, reason="test", **certificate("root"))["pending_id"]
    hold = {"subject": SUBJECT, "reason": "test", "case_name": "inquest"}
    for path, fields in (
        ("policy/confirm", {"id": purge}),
        ("policy/cancel", {"id": purge}),
        ("policy/purge", {"key": KEY, "reason": "test"}),
        ("policy/hold", hold),
        ("policy/release-hold", hold),
        ("erasure/cancel", {"subject": SUBJECT, "reason": "test"}),
    ):
        assert cluster.reason(certificate("rota"), "strongroom/" + path, **fields) == RESTRICTIONS[restriction], path
    caller = {**cluster.through_application(job="dpo"), "client": "rota"}
    assert cluster.reason(caller, "strongroom/policy/hold", **hold) == "ok"
