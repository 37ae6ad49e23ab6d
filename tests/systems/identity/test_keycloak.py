# SPDX-License-Identifier: Apache-2.0
"""The tokens of a real Keycloak, whose claims depend on the settings of each client."""

import json
import os
import re
import subprocess

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, wait_for
from harness.identity.cluster import RULES, TokenCluster
from harness.identity.issuer import AUDIENCE, END_USER_AUDIENCE
from harness.identity.keycloak import PROTOCOL, Keycloak
from harness.identity.provider import Rejected, claims_of, final_outcome, header_of


@pytest.fixture(scope="module")
def keycloak(tmp_path_factory):
    with Keycloak(tmp_path_factory.mktemp("keycloak")) as started:
        started.add_client("billing")
        started.add_client("portal", END_USER_AUDIENCE)
        started.add_user("nurse", ["care"])
        yield started


def entry(keycloak, **changes):
    """By default, keys are never fetched because of their age."""
    return keycloak.settings(**{"rules": RULES, "refresh_interval": "1h", **changes})


@pytest.fixture
def trusting(keycloak, tmp_path):
    with TokenCluster(tmp_path, issuers=[entry(keycloak)]) as started:
        yield started


def test_a_service_account_gets_roles_from_a_nested_claim(keycloak, trusting):
    token = keycloak.token("billing")
    assert "match no rule" in trusting.outcome(token)
    trusting.set_issuers(
        entry(keycloak, rules=[{"claim": "/realm_access/roles", "value": "default-roles-corp", "roles": ["rota"]}])
    )
    assert trusting.describe(token)["user"] == "oidc:corp:" + claims_of(token)["sub"]
    assert trusting.outcome(token, "kv/put", key=b"rota/a") == "ok"
    assert "PERMISSION_DENIED" in trusting.outcome(token, "kv/put", key=b"notes/a")


def test_the_audience_is_an_array_a_string_or_absent(keycloak, trusting):
    cases = [
        (AUDIENCE, True, [AUDIENCE, "account"], "ok"),
        (AUDIENCE, False, AUDIENCE, "ok"),
        (None, True, "account", r".*its audience \(account\).*"),
        (None, False, None, r".*its audience \(none\).*"),
    ]
    for number, (mapped, has_full_scope, audience, outcome) in enumerate(cases):
        keycloak.add_client(f"audience-{number}", mapped, fullScopeAllowed=has_full_scope)
        token = keycloak.token(f"audience-{number}", "nurse")
        assert claims_of(token).get("aud") == audience
        assert re.fullmatch(outcome, trusting.outcome(token))


def test_a_lightweight_token_needs_another_account_claim(keycloak, trusting):
    keycloak.add_client("light", attributes={"client.use.lightweight.access.token.enabled": "true"})
    token = keycloak.token("light", "nurse")
    assert "lacks the claim sub" in trusting.outcome(token)
    trusting.set_issuers(entry(keycloak, account_claim="azp"))
    assert trusting.describe(token)["user"] == "oidc:corp:light"


def test_an_unverified_address_names_no_account(keycloak, trusting):
    user = keycloak.add_user("porter", ["care"])
    trusting.set_issuers(entry(keycloak, account_claim="email"))
    assert "email_verified is not true" in trusting.outcome(keycloak.token("billing", "porter"))
    keycloak.admin(f"users/{user}", {"emailVerified": True}, method="PUT")
    assert trusting.describe(keycloak.token("billing", "porter"))["user"] == "oidc:corp:porter@example.org"


def test_each_host_name_is_another_issuer(keycloak, trusting):
    issuer = "https://sso.example.org:8443/realms/corp"
    token = keycloak.token("billing", "nurse", headers={"Host": "sso.example.org:8443"})
    assert f"its issuer ({issuer}) is not in auth.issuers" in trusting.outcome(token)
    trusting.set_issuers(
        entry(keycloak), entry(keycloak, name="public", issuer=issuer, keys_url=keycloak.url + PROTOCOL + "certs")
    )
    assert trusting.describe(token)["user"].startswith("oidc:public:")
    assert trusting.describe(keycloak.token("billing", "nurse"))["user"].startswith("oidc:corp:")


def test_the_encryption_key_is_skipped(keycloak, trusting):
    [key] = [key for key in keycloak.keys() if key["use"] == "enc"]
    assert key["kid"] not in trusting.issuer_keys()["key_set"]


def test_the_first_use_of_an_algorithm_adds_a_key(keycloak, trusting):
    def token(algorithm):
        assert algorithm not in [key["alg"] for key in keycloak.keys()]
        keycloak.add_client(algorithm, attributes={"access.token.signed.response.alg": algorithm})
        return keycloak.token(algorithm, "nurse")

    accepted = ["PS256", "PS512", "RS512", "ES256", "ES384", "ES512"]
    trusting.set_issuers(entry(keycloak, algorithms=accepted))
    for algorithm in "EdDSA", "HS256":
        assert f"its algorithm ({algorithm}) is not supported" in trusting.outcome(token(algorithm))
    assert "not one that the policy lists" in trusting.outcome(token("RS384"))
    for algorithm in accepted:
        assert final_outcome(trusting, token(algorithm)) == "ok", algorithm


def test_a_new_key_signs_at_once_and_a_deleted_one_stops_working(keycloak, trusting):
    old = keycloak.token("billing", "nurse")
    keycloak.admin(
        "components",
        {
            "id": "next",
            "name": "next",
            "providerId": "rsa-generated",
            "providerType": "org.keycloak.keys.KeyProvider",
            "config": {"priority": ["200"]},
        },
    )
    new = keycloak.token("billing", "nurse")
    assert header_of(new)["kid"] != header_of(old)["kid"]
    assert final_outcome(trusting, new) == "ok"
    trusting.set_issuers(entry(keycloak, refresh_interval="1s"))
    keycloak.admin("components/next", method="DELETE")
    wait_for(lambda: header_of(new)["kid"] not in trusting.issuer_keys()["key_set"], "the removal of the key")
    assert trusting.outcome(new) != "ok" and trusting.outcome(old) == "ok"


def test_two_tokens_with_200_groups_fit_in_a_call(keycloak, trusting):
    groups = ["care", *(f"department-of-internal-medicine-{number:04}" for number in range(319))]
    user = keycloak.add_user("manager", groups[:200])
    token, end_user = keycloak.token("billing", "manager"), keycloak.token("portal", "manager")
    assert min(len(token), len(end_user)) > 11000
    assert trusting.describe(token, headers={"strongroom-end-user-token": end_user})["end_user"] == f"oidc:corp:{user}"
    with trusting.anonymous_channel(trusting.nodes[0]) as channel:
        rpc_pb2_grpc.KVStub(channel).Put(
            rpc_pb2.PutRequest(key=b"notes/a"),
            timeout=WAIT_TIMEOUT_S,
            metadata=[("token", token), ("strongroom-end-user-token", end_user)],
        )
    keycloak.add_user("director", groups)
    assert "fewer groups" in trusting.outcome(keycloak.token("billing", "director"))


def test_the_command_logs_in_where_the_device_flow_requires_pkce(keycloak, trusting, tmp_path):
    keycloak.add_client(
        "cli",
        publicClient=True,
        attributes={"oauth2.device.authorization.grant.enabled": "true", "pkce.code.challenge.method": "S256"},
    )
    with pytest.raises(Rejected, match="code_challenge"):
        keycloak.request(PROTOCOL + "auth/device", form={"client_id": "cli"})
    user = keycloak.add_user("ann", ["care"])
    options = {"env": {**os.environ, "STRONGROOM_PROFILES": tmp_path / "profiles.json"}, "text": True}

    def run(*words):
        return subprocess.check_output([STRONGROOM, *words], timeout=WAIT_TIMEOUT_S, **options)

    def refresh_token():
        return json.loads(saved.read_text())["tokens"]["refresh"]

    run("profile", "set", "work", "--endpoints", trusting.endpoints(), "--cacert", trusting.pki.path("ca.crt"))
    with subprocess.Popen(
        [STRONGROOM, "login", "--issuer", keycloak.issuer, "--client-id", "cli", "--issuer-cacert", keycloak.ca_file],
        stderr=subprocess.PIPE,
        **options,
    ) as login:
        try:
            prompt = login.stderr.readline()
            assert prompt.startswith("Open "), prompt
            keycloak.approve(prompt.split()[-1], "ann")
            assert login.wait(WAIT_TIMEOUT_S) == 0, login.stderr.read()
        finally:
            login.kill()

    saved = tmp_path / "profiles.json.logins" / "work.json"
    first = refresh_token()
    saved.write_text(re.sub(r'("refresh_at_ms": *)\d+', r"\g<1>0", saved.read_text()))
    assert f"oidc:corp:{user}" in run("whoami")
    last = refresh_token()
    assert last != first
    run("logout")
    with pytest.raises(Rejected, match="invalid_grant"):
        keycloak.request(
            PROTOCOL + "token", form={"client_id": "cli", "grant_type": "refresh_token", "refresh_token": last}
        )
