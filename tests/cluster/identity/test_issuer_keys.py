# SPDX-License-Identifier: Apache-2.0
"""Tests how a cluster gets the keys of an issuer, and what happens while it cannot."""

import concurrent.futures
import contextlib
import json
import time

from harness.cluster import wait_for
from harness.identity.cluster import RULES, TokenCluster
from harness.identity.issuer import Issuer, Key


def accepts(cluster, token, **options):
    wait_for(lambda: cluster.outcome(token, **options) == "ok", "the token to be accepted")


def test_a_new_key_signs_at_once_on_every_member(tmp_path):
    with TokenCluster(tmp_path, 3, settings={"refresh_interval": "1h"}, standbys=1) as cluster:
        for node in cluster.nodes:
            cluster.issuer.keys = [Key()]
            with concurrent.futures.ThreadPoolExecutor(8) as pool:
                tokens = [cluster.issuer.token(f"pod-{number}") for number in range(8)]
                assert set(pool.map(lambda token, node=node: cluster.outcome(token, node=node), tokens)) == {"ok"}
        entries = [
            line for line in cluster.run("root", "audit search --operation policy.set_issuer_keys") if "detail" in line
        ]
        assert [("added_key" in entry["detail"], "removed_key" in entry["detail"]) for entry in entries] == [
            (True, False)
        ] + [(True, True)] * 4


def test_a_rotation_without_a_quorum_denies_nothing_for_good(tmp_path):
    with TokenCluster(tmp_path, 3, settings={"refresh_interval": "1h"}) as cluster:
        for node in cluster.nodes[1:]:
            node.kill()
        wait_for(lambda: cluster.nodes[0].status().leader == 0, "the loss of the leader")
        cluster.issuer.keys.append(Key())
        token = cluster.issuer.token()
        assert cluster.outcome(token).startswith("ISSUER_KEY_UNAVAILABLE")
        cluster.nodes[1].start()
        accepts(cluster, token)


def test_moved_withdrawn_and_unusable_keys(tmp_path):
    with TokenCluster(tmp_path, settings={"refresh_interval": "1h"}) as cluster:
        issuer = cluster.issuer
        withdrawn, short, encrypting = issuer.token(), Key(bits=1024), Key()
        cluster.describe(withdrawn)
        issuer.other_jwks = [
            {"kty": "OKP", "crv": "Ed25519", "x": "A" * 43},
            short.jwk,
            {**encrypting.jwk, "use": "enc"},
            7,
        ]
        issuer.keys, issuer.keys_path = [Key()], "/moved"
        cluster.describe(issuer.token())
        assert len(cluster.issuer_keys()["key_ids"]) == 1

        tokens = [
            withdrawn,
            issuer.token(key=short),
            issuer.token(key=encrypting),
            *(issuer.token(header={"kid": str(n)}) for n in range(30)),
        ]
        issuer.requests.clear()
        with concurrent.futures.ThreadPoolExecutor(len(tokens)) as pool:
            assert all("selects no RS256 key" in outcome for outcome in pool.map(cluster.outcome, tokens))
        assert issuer.requests.count(("/moved", None)) < len(tokens) / 2


def test_keys_of_a_former_source_stop_at_once(tmp_path):
    with TokenCluster(tmp_path) as cluster:
        token = cluster.issuer.token()
        cluster.describe(token)
        cluster.set_issuers({**cluster.entry, "keys_url": cluster.issuer.url + "/absent"})
        assert "HTTP status 404" in cluster.issuer_keys()["error"]
        assert cluster.outcome(token).startswith("ISSUER_KEY_UNAVAILABLE")
        wait_for(
            lambda: "ISSUER_KEY_UNAVAILABLE" in cluster.strongroom("audit", "search", client="root").stdout,
            "its audit entry",
        )


def test_a_faulty_key_set_still_withdraws_keys(tmp_path):
    with TokenCluster(tmp_path, settings={"refresh_interval": "1s"}) as cluster:
        for others, error in (
            ([{"kty": "oct", "k": "AA"}], "secret key"),
            ([Key("ES256").jwk for _ in range(33)], "more signing keys"),
        ):
            before = set(cluster.issuer_keys()["key_ids"])
            cluster.issuer.keys, cluster.issuer.other_jwks = [Key()], others
            wait_for(lambda error=error: error in cluster.issuer_keys().get("error", ""), "the fetch")
            keys = cluster.issuer_keys()
            assert not before & set(keys["key_ids"]) and "outage_since_ms" not in keys


def test_a_client_cannot_begin_an_outage(tmp_path):
    with TokenCluster(tmp_path, settings={"refresh_interval": "1h"}) as cluster:
        cluster.issuer.status = 429
        assert cluster.outcome(cluster.issuer.token(header={"kid": "unknown"})) != "ok"
        wait_for(lambda: "429" in cluster.issuer_keys().get("error", ""), "the requested fetch")
        assert "outage_since_ms" not in cluster.issuer_keys()


def test_sources_of_keys(tmp_path):
    with TokenCluster(tmp_path) as cluster:
        issuer = cluster.issuer
        # Entra ID has two forms of its issuer, with the same keys. Others are no URL, or end with a slash.
        issuer.name += "/"
        entries = [
            issuer.settings(name="slash", rules=RULES),
            issuer.settings(
                name="v1", issuer="https://sts.example.org/tenant/", keys_url=issuer.url + "/keys", rules=RULES
            ),
            issuer.settings(
                name="static", issuer="kubernetes/serviceaccount", keys=json.dumps(issuer.key_set()), rules=RULES
            ),
        ]
        cluster.set_issuers(
            *entries,
            issuer.settings(name="mismatch", issuer=issuer.url),
            issuer.settings(name="untrusted", issuer=issuer.url + "/x", ca=cluster.pki.read("ca.crt").decode()),
        )
        for entry in entries:
            assert cluster.describe(issuer.token(iss=entry["issuer"]))["user"] == f"oidc:{entry['name']}:billing"
        assert f"names another issuer: {issuer.name}" in cluster.issuer_keys("mismatch")["error"]
        assert "certificate" in cluster.issuer_keys("untrusted")["error"]

        issuer.name, issuer.discovery_path = "https://public.example.org", "/internal/configuration"
        cluster.set_issuers(issuer.settings(discovery_url=issuer.url + issuer.discovery_path, rules=RULES))
        cluster.describe(issuer.token())


def test_the_token_of_a_node_goes_only_to_the_configured_urls(tmp_path):
    cluster = TokenCluster(tmp_path)
    (tmp_path / "token").write_text("node-token\n")
    cluster.top_level["identity_providers"] = [
        {"url": cluster.issuer.url + "/.well-known/", "token_file": tmp_path / "token"}
    ]
    cluster.nodes[0].write_config()
    with cluster:
        assert set(cluster.issuer.requests) == {(cluster.issuer.discovery_path, "Bearer node-token"), ("/keys", None)}


def test_an_outage_extends_the_tokens_that_were_valid_at_its_start(tmp_path):
    with TokenCluster(tmp_path, settings={"refresh_interval": "1s", "outage_extension": "1h"}) as cluster:
        cluster.issuer.status = 503
        since = int(wait_for(lambda: cluster.issuer_keys().get("outage_since_ms"), "the outage")) / 1000
        earlier, signed_in = (cluster.issuer.token(iat=since - 60, exp=since + offset) for offset in (-0.1, 0.1))
        wait_for(lambda: time.time() > since + 1.2, "both to expire")
        cluster.describe(signed_in)
        assert cluster.outcome(earlier).startswith("TOKEN_EXPIRED")
        for token in cluster.issuer.token(), signed_in:
            cluster.call(token, "kv/put", key=b"person/1/a")
            cluster.call(token, "kv/range", key=b"person/1/a")
        entries = cluster.run("root", "audit search --key person/1/a --operation put,range")
        assert ["expired_token=1" in entry["detail"] for entry in entries] == [False, False, True, True]
        default = {name: value for name, value in cluster.entry.items() if name != "outage_extension"}
        assert not cluster.request_issuers(default)
        assert cluster.outcome(signed_in).startswith("TOKEN_EXPIRED")
        cluster.set_issuers(cluster.entry)
        cluster.describe(signed_in)

        cluster.issuer.status = 200
        wait_for(lambda: cluster.outcome(signed_in).startswith("TOKEN_EXPIRED"), "the end of the outage")
        log = cluster.strongroom("audit", "search", "--operation", "policy.set_issuer_keys", client="root").stdout
        assert (log.count("outage=began"), log.count("outage=ended")) == (1, 1)


def test_a_provider_that_hangs_delays_no_start_and_no_other_issuer(tmp_path):
    with TokenCluster(tmp_path) as cluster, contextlib.closing(Issuer(tmp_path / "second")) as second:
        cluster.set_issuers(cluster.entry, second.settings(name="second", rules=RULES))
        cluster.issuer.responsive.clear()
        cluster.nodes[0].kill()
        cluster.issuer.requests.clear()
        cluster.start()
        wait_for(lambda: cluster.issuer.requests, "the fetch that hangs")
        cluster.call(cluster.issuer.token(), "kv/put", key=b"person/1/a")
        second.keys = [Key()]
        cluster.describe(second.token())
        assert cluster.nodes[0].stop() == 0


def test_a_token_from_before_the_first_fetch_is_not_denied_for_good(tmp_path):
    cluster = TokenCluster(tmp_path, settings={"refresh_interval": "1s"})
    cluster.issuer.status = 503
    with cluster:
        token = cluster.issuer.token()
        assert cluster.outcome(token).startswith("ISSUER_KEY_UNAVAILABLE")
        cluster.issuer.status = 200
        accepts(cluster, token)
        assert "outage_since_ms" not in cluster.issuer_keys()
