# SPDX-License-Identifier: Apache-2.0
"""The tokens of a real provider, npm's oidc-provider. tests/systems/identity has the providers that start slowly."""

import time

import pytest

from harness.cluster import wait_for
from harness.identity.cluster import TokenCluster
from harness.identity.oidc_provider import OidcProvider
from harness.identity.provider import Rejected, claims_of, final_outcome, header_of


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    with OidcProvider(tmp_path_factory.mktemp("provider")) as started:
        yield started


@pytest.fixture(scope="module")
def trusting(provider, tmp_path_factory):
    """It never fetches the keys because of their age."""
    with TokenCluster(tmp_path_factory.mktemp("cluster"), settings=provider.settings(refresh_interval="1h")) as started:
        yield started


def test_client_credentials_give_the_roles_of_their_groups(provider, trusting):
    token = provider.token()
    assert header_of(token)["typ"] == "at+jwt" and "alg" not in provider.request("/jwks")["keys"][0]
    assert trusting.describe(token)["user"] == "oidc:corp:billing"
    assert trusting.outcome(token, "kv/put", key=b"notes/a") == "ok"
    assert "PERMISSION_DENIED" in trusting.outcome(token, "kv/put", key=b"rota/a")


def test_other_tokens_of_the_provider_are_rejected_with_the_reason(provider, trusting):
    assert "opaque and encrypted tokens are not supported" in trusting.outcome(provider.token(audience=None))
    assert "its audience (payroll)" in trusting.outcome(provider.token("payroll"))
    assert "its audience (strongroom-cli)" in trusting.outcome(provider.sign_in("ruth", ["ops"])["id_token"])


def test_an_access_token_outlasts_a_logout_until_its_account_is_denied(provider, trusting):
    tokens = provider.refresh(provider.sign_in("leaver", ["rota"])["refresh_token"])
    provider.revoke(tokens["refresh_token"])
    with pytest.raises(Rejected, match="invalid_grant"):
        provider.refresh(tokens["refresh_token"])
    assert trusting.describe(tokens["access_token"])["roles"] == ["rota"]
    trusting.run("root", "identity revoke oidc:corp:leaver")
    wait_for(lambda: "revoked" in trusting.outcome(tokens["access_token"]), "the denial")


def test_a_new_key_that_signs_at_once_is_fetched(provider, trusting):
    old = provider.token()
    provider.rotate()
    new = provider.token()
    assert header_of(new)["kid"] != header_of(old)["kid"]
    assert final_outcome(trusting, new) == trusting.outcome(old) == "ok"


def test_an_end_user_is_verified(provider, trusting):
    token, end_user = provider.sign_in("portal", ["care", "strict"])["access_token"], provider.end_user_token()

    def put(name, value):
        return trusting.outcome(token, "kv/put", key=b"person/1/name", headers={name: value, "purpose": "treatment"})

    assert trusting.describe(token, headers={"strongroom-end-user-token": end_user})["end_user"] == "oidc:corp:dr-jones"
    assert put("strongroom-end-user-token", end_user) == "ok"
    assert "END_USER_REQUIRED" in put("on-behalf-of", "oidc:corp:dr-jones")
    assert "END_USER_REJECTED" in put("strongroom-end-user-token", token)
    assert "its audience (care-app)" in trusting.outcome(end_user)


def test_a_token_outlasts_its_expiry_only_during_an_outage(tmp_path):
    with (
        OidcProvider(tmp_path / "provider") as provider,
        TokenCluster(tmp_path, settings=provider.settings(refresh_interval="1s", outage_extension="1h")) as cluster,
    ):
        # The token must expire after the leader has noticed the outage, however long that takes. So the keys fail first.
        provider.configure(publishing=False, lifetime=2)
        wait_for(lambda: "503" in cluster.issuer_keys().get("error", ""), "the outage")
        token = provider.token()
        provider.configure(available=False)
        wait_for(lambda: time.time() > claims_of(token)["exp"], "the expiry")
        assert cluster.outcome(token, "kv/put", key=b"notes/a") == "ok"
        provider.configure(available=True, publishing=True)
        wait_for(lambda: "TOKEN_EXPIRED" in cluster.outcome(token), "the end of the outage")
