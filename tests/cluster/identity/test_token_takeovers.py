# SPDX-License-Identifier: Apache-2.0
"""Tests identity tokens at a cluster that has taken over while the provider is unreachable."""

import contextlib

from harness import failover
from harness.backup.site import Site
from harness.clients.web import Web
from harness.cluster import wait_for
from harness.identity.cluster import RULES, TokenCluster
from harness.identity.issuer import Issuer, Key


def test_a_promoted_standby_keeps_the_keys_and_the_revocations(tmp_path):
    with TokenCluster(tmp_path, standbys=1) as cluster:
        cluster.call(None, "strongroom/policy/revoke-identity", client="root", name="oidc:corp:ada")
        cluster.call(cluster.issuer.token(), "kv/put", key=b"person/1/a")
        failover.replicate(cluster)
        cluster.issuer.status = 503
        failover.lose(cluster.primary)
        failover.wait_leaderless(cluster.secondary)
        failover.promote(cluster)
        wait_for(lambda: cluster.outcome(cluster.issuer.token(), "kv/put", key=b"person/1/a") == "ok", "a write at the new cluster")
        assert cluster.outcome(cluster.issuer.token("ada")).startswith("IDENTITY_REVOKED")


def test_a_restore_does_not_trust_the_keys_of_its_backup(tmp_path):
    def response(cluster, token):
        return Web(cluster.nodes[0]).send("POST", "strongroom/auth/describe-caller", "{}", {"Authorization": token})[1].decode()

    with contextlib.closing(Issuer(tmp_path / "issuer")) as issuer, contextlib.closing(Site(tmp_path)) as site:
        site.cluster.auth.update(required=True, issuers=[issuer.settings(rules=RULES, refresh_interval="1s")])
        site.cluster.top_level["access"] = {"users": [{"name": "app", "roles": ["root"]}]}
        site.first.administrators = ["app"]
        site.run()
        withdrawn = issuer.token()
        wait_for(lambda: "oidc:corp:billing" in response(site.cluster, withdrawn), "the keys")
        site.cluster.strongroom("backup", "create")
        assert site.first.stop() == 0

        issuer.keys, issuer.status = [Key()], 503
        restored = site.restored()
        assert "ISSUER_KEY_UNAVAILABLE" in response(restored, withdrawn)
        issuer.status = 200
        wait_for(lambda: "oidc:corp:billing" in response(restored, issuer.token()), "the new keys")
        assert "TOKEN_REJECTED" in response(restored, withdrawn)
