# SPDX-License-Identifier: Apache-2.0
import contextlib

from conformance.scenarios import Scenarios
from conformance.scenarios.takeovers import recover
from conformance.scenarios.tokens import Tokens, expired
from harness.cluster import Cluster


class TestGo(Scenarios, Tokens):
    language = "go"

    def test_a_takeover_ends_sessions_and_watches(self, connect, tmp_path):
        with contextlib.closing(Cluster(tmp_path, 1)) as cluster:
            cluster.start()
            client = connect([cluster.endpoints()], pki=cluster.pki)
            client.session()  # its lease lasts ten minutes, and the new cluster has it
            watch = client.start("watch", key="plan", revision=client.put(key="other", value=b"")["revision"])
            recover(cluster)
            client.session_ends()
            watch.error(kind="compacted")

    def test_a_watch_outlasts_its_token(self, trusting, source, sign_in, subject):
        source.block()
        client = sign_in()
        watch = client.start("watch", key=f"{subject}plan", revision=1)
        source.expire_once(trusting.issuer)
        client.put(key=f"{subject}plan", value=b"rest")
        assert watch.result() == {"events": 1}

    def test_a_watch_with_a_rejected_token(self, trusting, source, sign_in, subject):
        trusting.call(trusting.issuer.token(), "kv/put", key=f"{subject}plan".encode())
        source.write(trusting.issuer.token(aud="other"))
        client = sign_in()
        client.start("watch", key=f"{subject}plan", revision=1).error(reason="TOKEN_REJECTED")
        source.write(trusting.issuer.token())
        assert client.watch(key=f"{subject}plan", revision=1) == {"events": 1}

    def test_a_lease_outlasts_the_token_of_its_end_user(self, trusting, source, sign_in):
        source.write(trusting.issuer.token())
        client = sign_in()
        client.renew(**client.grant(), end_users=[{"token": expired(trusting.issuer.end_user_token)}])
