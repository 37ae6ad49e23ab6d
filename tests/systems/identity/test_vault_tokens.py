# SPDX-License-Identifier: Apache-2.0
"""The identity tokens of a real Vault, also while it or the cluster has a fault."""

import contextlib
import queue
import signal
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import failover
from harness.backup.site import Site
from harness.clients.web import Web
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.faults import inject
from harness.identity.cluster import RULES, TokenCluster
from harness.identity.issuer import Key
from harness.identity.provider import claims_of, final_outcome, header_of
from harness.identity.vault import Vault


@pytest.fixture
def vault(tmp_path):
    with Vault(tmp_path / "vault") as started:
        yield started


def new_cluster(vault, refresh_interval="1h", **options):
    return TokenCluster(vault.dir.parent, settings=vault.settings(refresh_interval=refresh_interval), **options)


def test_a_token_without_typ_and_nbf_works_beside_an_ed25519_key(vault):
    vault.add_role("edwards", "EdDSA")
    token = vault.token()
    assert "typ" not in header_of(token) and "nbf" not in claims_of(token)
    assert "Ed25519" in [key.get("crv") for key in vault.keys()]
    with new_cluster(vault) as cluster:
        assert cluster.describe(token)["user"] == f"oidc:corp:{vault.entity}"
        assert cluster.outcome(token, "kv/put", key=b"notes/a") == "ok"
        assert "its algorithm (EdDSA) is not supported" in cluster.outcome(vault.token("edwards"))


def test_the_next_key_is_known_before_it_signs(vault):
    with new_cluster(vault) as cluster:
        old = vault.token()
        vault.rotate()
        new = vault.token()
        vault.seal()
        assert header_of(new)["kid"] != header_of(old)["kid"]
        assert cluster.outcome(new) == cluster.outcome(old) == "ok"


def test_a_rotation_without_a_quorum_takes_effect_when_it_returns(vault):
    with new_cluster(vault, size=3) as cluster:
        followers = cluster.followers()
        failover.lose(followers)
        vault.rotate()
        vault.rotate()  # past the key that was published in advance
        token = vault.token()
        with (
            cluster.anonymous_channel(*set(cluster.nodes) - set(followers)) as channel,
            pytest.raises(grpc.RpcError) as failure,
        ):
            rpc_pb2_grpc.KVStub(channel).Range(
                rpc_pb2.RangeRequest(key=b"notes/a", serializable=True),
                metadata=[("token", token)],
                timeout=WAIT_TIMEOUT_S,
            )
        assert failure.value.code() == grpc.StatusCode.UNAVAILABLE
        followers[0].start()
        cluster.wait_ready()
        assert final_outcome(cluster, token) == "ok"


def test_a_cluster_starts_and_restarts_while_vault_is_sealed(vault):
    token = vault.token()
    vault.seal()
    with new_cluster(vault) as cluster:
        assert "ISSUER_KEY_UNAVAILABLE" in cluster.outcome(token)
        vault.unseal()
        assert final_outcome(cluster, token) == "ok"
        vault.seal()
        cluster.nodes[0].kill()
        cluster.start()
        assert cluster.outcome(token) == "ok"


def test_a_hanging_vault_affects_no_other_caller(vault):
    with new_cluster(vault, "1s") as cluster:
        cluster.set_issuers(cluster.entry, cluster.issuer.settings(name="other", rules=cluster.entry["rules"]))
        token = vault.token()
        vault.signal(signal.SIGSTOP)

        def has_timed_out():
            assert cluster.outcome(token, "kv/put", key=b"notes/a") == cluster.outcome(None, client="app") == "ok"
            return cluster.issuer_keys().get("error")

        wait_for(has_timed_out, "the fetch to time out")
        cluster.issuer.keys.append(Key())
        assert final_outcome(cluster, cluster.issuer.token()) == "ok"
        vault.signal(signal.SIGCONT)
        wait_for(lambda: not has_timed_out(), "the recovery")


def test_a_promoted_standby_has_the_keys_of_a_lost_vault(vault):
    with new_cluster(vault, standbys=1) as cluster:
        token = vault.token()
        wait_for(
            lambda: (
                cluster.outcome(token, "kv/range", node=cluster.secondary[0], key=b"notes/a", serializable=True) == "ok"
            ),
            "the standby to have the keys",
        )
        vault.close()
        failover.lose(cluster.primary)
        failover.wait_leaderless(cluster.secondary)
        failover.promote(cluster)
        cluster.wait_ready()
        assert cluster.outcome(token, "kv/put", key=b"notes/a") == "ok"


def test_a_restore_does_not_bring_back_a_deleted_key(vault, tmp_path):
    def describe(cluster, token):
        return (
            Web(cluster.nodes[0])
            .send("POST", "strongroom/auth/describe-caller", "{}", {"Authorization": token})[1]
            .decode()
        )

    with contextlib.closing(Site(tmp_path)) as site:
        site.cluster.auth.update(required=True, issuers=[vault.settings(rules=RULES)])
        site.cluster.top_level["access"] = {"users": [{"name": "app", "roles": ["root"]}]}
        site.first.administrators = ["app"]
        site.run()
        old = vault.token()
        wait_for(lambda: vault.entity in describe(site.cluster, old), "the keys")
        site.cluster.strongroom("backup", "create")
        assert site.first.stop() == 0
        for kind in "role", "key":
            vault.admin(f"identity/oidc/{kind}/app", method="DELETE")
        vault.add_role("app")
        vault.seal()
        restored = site.restored()
        assert "ISSUER_KEY_UNAVAILABLE" in describe(restored, old)
        vault.unseal()
        wait_for(lambda: vault.entity in describe(restored, vault.token()), "the new keys")
        assert "TOKEN_REJECTED" in describe(restored, old)


def test_vaults_clock_may_be_slightly_ahead(vault):
    cluster = new_cluster(vault)
    inject.give_clocks(cluster)
    with cluster:
        inject.set_clock(cluster.nodes[0], -30)
        assert cluster.outcome(vault.token()) == "ok"
        inject.set_clock(cluster.nodes[0], -600)
        assert "check the clocks" in cluster.outcome(vault.token())


def test_a_watch_ends_when_its_token_expires(vault):
    vault.add_role("brief", lifetime="10s")
    with new_cluster(vault) as cluster, cluster.anonymous_channel(cluster.nodes[0]) as channel:
        token, requests = vault.token("brief"), queue.Queue()
        requests.put(rpc_pb2.WatchRequest(create_request={"key": b"notes/a"}))
        watch = rpc_pb2_grpc.WatchStub(channel).Watch(
            iter(requests.get, None), metadata=[("token", token)], timeout=WAIT_TIMEOUT_S
        )
        watch.add_callback(lambda: requests.put(None))
        assert next(watch).created
        with pytest.raises(grpc.RpcError) as failure:
            next(watch)
        assert "log in again" in failure.value.details() and time.time() >= claims_of(token)["exp"]
        assert "TOKEN_EXPIRED" in cluster.outcome(token)
