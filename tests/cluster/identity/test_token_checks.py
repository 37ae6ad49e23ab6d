# SPDX-License-Identifier: Apache-2.0
"""Tests which identity tokens a node accepts (RFC 8725), and what it reports about the others."""

import hmac
import json
import re
import time

import pytest

from harness.audit.cluster import now
from harness.cluster import wait_for
from harness.identity.cluster import RULES, TokenCluster
from harness.identity.issuer import AUDIENCE, END_USER_AUDIENCE, Key, encode

ALGORITHMS = [family + bits for family in ("RS", "PS", "ES") for bits in ("256", "384", "512")]
MANY_GROUPS = [f"/organization/department/team-{number:010}" for number in range(200)]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = TokenCluster(tmp_path_factory.mktemp("tokens"))
    cluster.issuer.keys[:0] = map(Key, ALGORITHMS)
    with cluster:
        rules = [
            {"claim": "/realm/a~1b", "value": "nurse", "roles": ["care"]},
            {"claim": "scope", "value": "rota.read", "roles": ["rota"]},
        ]
        cluster.set_issuers(
            cluster.entry,
            cluster.issuer.settings(
                name="wide", audience="wide", end_user_audiences=None, algorithms=ALGORITHMS, rules=RULES + rules
            ),
            cluster.issuer.settings(
                name="narrow",
                audience="narrow",
                end_user_audiences=None,
                account_claim="email",
                token_type="at+jwt",
                required_claims=[{"claim": "amr", "value": "mfa"}],
                rules=RULES,
            ),
        )
        yield cluster


def test_a_token_has_the_roles_of_its_groups_and_no_user(cluster):
    token = cluster.issuer.token("ada", ["unrelated", "rota"])
    caller = cluster.describe(token)
    assert (caller["user"], caller["roles"], caller.get("administrator")) == ("oidc:corp:ada", ["rota"], None)
    cluster.call(token, "kv/put", key=b"rota/1")
    assert cluster.outcome(token, "kv/range", key=b"person/1/a").startswith("PERMISSION_DENIED")
    assert cluster.outcome(token, "strongroom/policy/get").startswith("NOT_ADMINISTRATOR")
    assert cluster.call(token, "strongroom/history/list", key=b"rota/1")["versions"][0]["author"] == "oidc:corp:ada"
    assert "ada" not in cluster.strongroom("user", "list", client="root").stdout


def test_a_certificate_adds_nothing_to_a_token(cluster):
    token = cluster.issuer.token("root", ["rota"])
    assert cluster.outcome(token, "strongroom/policy/get", client="root").startswith("NOT_ADMINISTRATOR")
    assert cluster.outcome(token, "kv/put", client="app", key=b"person/1/a").startswith("PERMISSION_DENIED")


def test_every_supported_algorithm(cluster):
    for key in cluster.issuer.keys:
        token = cluster.issuer.token(aud="wide", key=key)
        assert cluster.outcome(token) == "ok", key.algorithm
        # The valid token is cached now, and this one has the same end.
        other = cluster.issuer.token("payroll", aud="wide", key=key)
        assert "signature is wrong" in cluster.outcome(other.rpartition(".")[0] + "." + token.rpartition(".")[2])


def test_variations_of_real_providers(cluster):
    token = cluster.issuer.token
    for accepted in (
        token(aud=["account", AUDIENCE]),
        token(iat=time.time() + 30),
        token(groups="care"),
        token(header={"typ": None}),
        token(header={"typ": "application/AT+JWT"}),
        token(iat=None, nbf=int(time.time())),
        token(serial=10**30),
        token("auth0|7"),
        token("spiffe://example.org/billing"),
    ):
        assert cluster.outcome(accepted) == "ok"
    assert cluster.describe(token(aud="wide", groups=None, realm={"a/b": ["nurse"]}, scope="openid rota.read"))[
        "roles"
    ] == ["care", "rota"]
    assert "match no rule" in cluster.outcome(token(aud="wide", groups=["Care", "care2"], scope="rota.read.all"))


def test_two_tokens_with_200_groups_fit(cluster):
    end_user = cluster.issuer.token("dr-jones", MANY_GROUPS, aud=END_USER_AUDIENCE)
    assert len(end_user) > 12000
    caller = cluster.describe(
        cluster.issuer.token(groups=[*MANY_GROUPS, "care"]), headers={"strongroom-end-user-token": end_user}
    )
    assert caller["end_user"] == "oidc:corp:dr-jones"


def invalid_tokens(issuer):
    """Returns (a part of the error, a token) for each fault."""
    token, key = issuer.token, issuer.keys[-1]
    payload = token().split(".")[1]
    shared = encode({"alg": "HS256", "kid": key.id}) + "." + payload
    untrusted = Key()
    return [
        ("it expired at 20", token(lifetime=-1)),
        ("its audience (account) does not include strongroom", token(aud=["account"])),
        ("its audience (none)", token(aud=None)),
        ("its audience (care-app)", token(aud=END_USER_AUDIENCE)),
        ("both a caller and an end user", token(aud=[AUDIENCE, END_USER_AUDIENCE])),
        (f"its issuer ({issuer.name}/) is not", token(iss=issuer.name + "/")),
        ("its issuer (a? b?)", token(iss='a" b\n')),
        ("algorithm (none) is not supported", encode({"alg": "none"}) + f".{payload}."),
        (
            "algorithm (HS256) is not supported",
            shared + "." + encode(hmac.digest(json.dumps(key.jwk).encode(), shared.encode(), "sha256")),
        ),
        ("algorithm (EdDSA) is not supported", token(header={"alg": "EdDSA"})),
        ("algorithm (RS384) is not one that the policy lists", token(key=issuer.keys[1])),
        (
            "signature is wrong",
            token(key=untrusted, header={"kid": key.id, "jwk": untrusted.jwk, "jku": issuer.url + "/elsewhere"}),
        ),
        ("extension (crit)", token(header={"crit": ["example"]})),
        ("type (logout+jwt)", token(header={"typ": "logout+jwt"})),
        ("reports an event", token(events={})),
        ("bound to a key", token(cnf={"jkt": "x"})),
        ("no expiry", token(exp=None)),
        ("claim exp is not a time", token(exp="tomorrow")),
        ("lifetime is unknown", token(iat=None)),
        ("exceeds max_token_lifetime (1d)", token(lifetime=365 * 86400)),
        ("not valid before", token(nbf=time.time() + 3000)),
        ("lacks the claim sub", token(None)),
        ("without spaces", token("ada via root")),
        ("more than 200 bytes", token("a" * 200)),
        ("oidc:corp:billing match no rule", token(groups=[])),
        ("as Entra ID does", token(groups=None, _claim_names={"groups": "src1"})),
        ("include fewer groups", token(groups=MANY_GROUPS * 2)),
        ("opaque", "an-opaque-access-token-of-forty-three-bytes"),
        ("not a signed JWT", token() + "=="),
        ("not a signed JWT", token("ada\0")),
        ("not a signed JWT", key.sign(b'{"sub": "ada", "sub": "ruth"}')),
    ]


def test_an_invalid_token_gets_its_reason_and_an_audit_entry(cluster):
    cases, since = invalid_tokens(cluster.issuer), now()
    errors = [cluster.outcome(token, "kv/put", key=b"notes/invalid") for _, token in cases]
    assert [(reason, error) for (reason, _), error in zip(cases, errors) if reason not in error] == []
    assert [error.partition(":")[0] for error in errors] == ["TOKEN_EXPIRED"] + ["TOKEN_REJECTED"] * (len(cases) - 1)

    def entries():
        return [
            line
            for line in cluster.run("root", f"audit search --since {since} --denied --operation put")
            if "outcome" in line
        ]

    wait_for(lambda: len(entries()) == len(cases), "an entry for each denial")
    users = {}
    for (reason, _), entry in zip(cases, entries()):
        assert (reason if entry["user"] else re.sub(r" \(.*\)", "", reason)) in entry["detail"]
        assert ("notes/invalid" in json.dumps(entry)) == bool(entry["user"])
        users[reason] = entry["user"]
    # Only a signed token names an account, or any client could make the log blame a person.
    assert (users["it expired at 20"], users["signature is wrong"]) == ("oidc:corp:billing", "")
    written = cluster.nodes[0].log() + json.dumps(entries()) + "".join(errors)
    assert not [token for _, token in cases if token[-20:] in written]
    assert "/elsewhere" not in dict(cluster.issuer.requests)


def test_conditions_of_an_issuer(cluster):
    def outcome(typ="at+jwt", **changes):
        claims = {"email": "ada@example.org", "email_verified": True, "amr": ["pwd", "mfa"], **changes}
        return cluster.outcome(cluster.issuer.token(aud="narrow", header={"typ": typ}, **claims))

    assert outcome() == "ok"
    assert "type (JWT)" in outcome("JWT")
    assert "amr lacks the required value" in outcome(amr=["pwd"])
    assert "email_verified" in outcome(email_verified=None)


def test_invalid_tokens_limit_only_new_tokens_on_their_connection(cluster):
    known, invalid = cluster.issuer.token("known"), cluster.issuer.token(aud="wrong")
    with cluster.connect() as connection:
        cluster.describe(known, connection=connection)
        assert any(
            cluster.outcome(invalid, connection=connection).startswith("TOO_MANY_INVALID_TOKENS") for _ in range(500)
        )
        cluster.describe(known, connection=connection)
        cluster.describe(cluster.issuer.token("neighbor"))


def test_the_client_of_an_ended_session_still_gets_the_error_of_etcd(cluster):
    for token in ("0" * 64, "uFeHcKVdMPsbBZoa.12"):
        assert cluster.outcome(token) == "INVALID_TOKEN: etcdserver: invalid auth token"


@pytest.mark.parametrize(
    "changes, rule",
    [
        ({"audience": None}, "audience: missing"),
        ({"algorithms": ["EdDSA"]}, "EdDSA and shared secrets are not supported"),
        ({"keys_url": "http://127.0.0.1/keys"}, "must be an https:// URL"),
        ({"issuer": "kubernetes"}, "needs discovery_url"),
        ({"end_user_audiences": [AUDIENCE]}, "must not include `audience`"),
        ({"keys": '{"keys": []}'}, "has no RSA or EC key"),
        ({"keys": '{"keys": [{"kty": "oct", "k": "AA"}]}'}, "contains a secret key"),
        ({"ca": "/etc/ca.crt"}, "PEM text"),
        ({"rules": [{"claim": "groups", "value": "care", "roles": ["care", "stirct"]}]}, "no such role"),
        ({"people": [{"certificate": "app"}]}, "must be in cluster.administrators"),
        ({"people": [{"certificate": "root", "accounts": ["oidc:corp:ruth"]}]}, "nor begin with oidc"),
    ],
)
def test_a_mistake_in_an_issuer_is_named(cluster, changes, rule):
    with pytest.raises(AssertionError, match=rule):
        cluster.request_issuers(cluster.issuer.settings(**changes))
