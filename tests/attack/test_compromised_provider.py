# SPDX-License-Identifier: Apache-2.0
"""Tests what remains of an attack with identity tokens once an administrator has responded."""

import contextlib
import http.client
import time

import pytest

from attack.member import forward, message, rejected_count, speak_as
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.command import becomes_readable
from harness.identity.cluster import TokenCluster


@pytest.mark.parametrize("response", ["remove", "revoke"])
def test_its_erasures_lapse_although_the_issuer_is_trusted_again(tmp_path, response):
    cluster = TokenCluster(tmp_path)
    cluster.nodes[0].grace_period_ms = 6000
    cluster.nodes[0].write_config()

    def erase(subject):
        cluster.call(None, "kv/put", client="app", key=subject + b"a")
        cluster.call(
            cluster.issuer.token("pat", ["privacy-officer"]),
            "strongroom/erasure/erase",
            subject=subject,
            reason="request",
        )

    with cluster:
        erase(b"person/victim/")
        if response == "remove":
            assert not cluster.request_issuers()
            cluster.set_issuers(cluster.entry)
        else:
            cluster.call(None, "strongroom/policy/revoke-identity", client="root", name="oidc:corp:*")
            action = cluster.call(None, "strongroom/policy/reinstate-identity", client="root", name="oidc:corp:*")[
                "pending_id"
            ]
            cluster.call(None, "strongroom/policy/confirm", client="officer", id=action)
        erase(b"person/genuine/")
        wait_for(
            lambda: "person/genuine/" in str(cluster.run("root", "audit search --operation erasure.destroy")),
            "the later erasure",
        )
        wait_for(
            lambda: "kvs" in cluster.call(None, "kv/range", client="app", key=b"person/victim/a"), "the victim's record"
        )


def test_its_accounts_neither_take_all_connections_nor_keep_them(tmp_path):
    with TokenCluster(tmp_path, client={"max_connections": 32}) as cluster, contextlib.ExitStack() as stack:
        context, held = cluster.tls_context(alpn=None, certificate=False), []
        for number in range(40):
            web = http.client.HTTPSConnection(
                "127.0.0.1",
                cluster.nodes[0].client_port,
                context=context,
                timeout=WAIT_TIMEOUT_S,
                source_address=(f"127.0.0.{2 + number % 4}", 0),
            )
            stack.callback(web.close)
            with contextlib.suppress(OSError):
                cluster.describe(cluster.issuer.token(f"invented-{number}"), connection=web)
                held.append(web)
        assert 16 < len(held) <= 28
        cluster.call(None, "strongroom/policy/revoke-identity", client="root", name="oidc:corp:*")
        assert all(becomes_readable(web.sock) for web in held)  # the end of each connection


def test_a_restriction_cannot_vanish_between_the_review_and_the_confirmation(tmp_path):
    with TokenCluster(tmp_path, settings={"rules": None}) as cluster:
        assert cluster.request_issuers(
            {**cluster.entry, "rules": [{"claim": "groups", "value": "care", "roles": ["care", "strict"]}]}
        )
        assert cluster.outcome(None, "auth/role/delete", client="root", role="strict").startswith("ACCESS_PENDING")


def test_a_token_does_not_seal_over_the_certificate_of_a_sealer(tmp_path):
    with TokenCluster(tmp_path) as cluster:
        cluster.apply_policy({"cluster.sealers": ["deputy"]})
        assert cluster.outcome(cluster.issuer.token(), "strongroom/node/seal", client="deputy", reason="test") != "ok"


def test_a_standby_can_propose_neither_keys_nor_repeated_roles(tmp_path):
    def put(key, *roles):
        grant = message({1: 1}) + b"".join(message({2: role}) for role in roles)
        return message({5: int(time.time() * 1000), 15: message({1: "oidc:corp:ada", 6: grant}), 6: message({1: key})})

    with TokenCluster(tmp_path, standbys=1) as cluster:
        leader, keys = cluster.primary[0], cluster.issuer_keys()
        cluster.secondary[0].kill()
        term, before = leader.status().raftTerm, rejected_count(leader)
        for count, command in enumerate(
            (put(b"rota/2", "rota", "rota"), message({27: message({90: message({1: "corp"}), 6: bytes(72)})})), 1
        ):
            with speak_as(cluster, "s1", leader, forward(term, command)):
                wait_for(lambda count=count: rejected_count(leader) >= before + count, "the rejection")
        with speak_as(cluster, "s1", leader, forward(term, put(b"rota/1", "rota"))):
            wait_for(lambda: "kvs" in cluster.call(None, "kv/range", client="rota", key=b"rota/1"), "the valid put")
        assert (
            "kvs" not in cluster.call(None, "kv/range", client="rota", key=b"rota/2") and cluster.issuer_keys() == keys
        )
