# SPDX-License-Identifier: Apache-2.0
"""Tests identity tokens in libstrongroom, through the Python library."""

import asyncio
import os
import subprocess
import sys
import threading
import time

import pytest

from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, wait_for
from harness.identity.cluster import TokenCluster
from harness.library import python


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with TokenCluster(tmp_path_factory.mktemp("tokens")) as started:
        yield started


@pytest.fixture(scope="module")
def library():
    return python.load()


@pytest.fixture
def connect(cluster, library):
    return lambda kind=library.Client, **options: kind(
        cluster.endpoints(), ca=cluster.pki.path("ca.crt"), timeout=WAIT_TIMEOUT_S, **options
    )


def certificate(cluster):
    return {"certificate": cluster.pki.path("app.crt"), "private_key": cluster.pki.path("app.key")}


def wait_expired(cluster, token):
    wait_for(lambda: "TOKEN_EXPIRED" in cluster.outcome(token), "the token to expire")


def test_calls_watches_and_locks_outlast_a_token(cluster, connect):
    first = cluster.issuer.token(lifetime=2)
    tokens = iter([first, cluster.issuer.token()])
    with (
        connect(token_provider=tokens.__next__) as client,
        client.watch("notes/a", idle_timeout=WAIT_TIMEOUT_S) as events,
    ):
        with client.lock("notes/lock") as fence:
            revisions = []

            def write_until_expired():
                is_expired = "TOKEN_EXPIRED" in cluster.outcome(first)
                revisions.append(client.put("notes/a", "x", fence=fence))
                return is_expired

            wait_for(write_until_expired, "the token to expire")
        assert [next(events).record.mod_revision for _ in revisions] == revisions
        assert client.get("notes/a").version == len(revisions)


def test_an_idle_client_renews_by_the_outer_expiry(cluster, connect):
    calls, far = [], time.time() + 3600

    def provide():
        calls.append(None)
        return cluster.issuer.keys[0].sign(
            {"act": {"exp": far}, "name": "exp", "note": '"exp": 9999999999', "exp": time.time() + 2}
        )

    with connect(token_provider=provide):
        wait_for(lambda: len(calls) >= 2, "a renewal", 30)


def test_a_file_is_read_again_after_a_rejection(cluster, connect, library, tmp_path):
    file = tmp_path / "token"
    file.write_text(wrong := cluster.issuer.token(aud="another"))
    with connect(token_file=file) as client:
        with pytest.raises(library.errors.Unauthenticated, match="aud") as raised:
            client.put("notes/b", "x")
        assert raised.value.reason == "TOKEN_REJECTED" and wrong not in str(raised.value)
        file.write_text(f" {cluster.issuer.token(padding='x' * 11000)}\n")
        client.put("notes/b", "y")
        assert [change.author for change in client.history("notes/b")] == ["oidc:corp:billing"]


def test_without_a_token_the_certificate_is_not_used(cluster, connect, library, tmp_path):
    def fail():
        raise KeyError("a secret")

    for options, reason in [
        ({"token_file": tmp_path / "none"}, "No such file"),
        ({"token_provider": fail}, "raised KeyError"),
        ({"token_provider": lambda: "a secret"}, "without spaces"),
        ({"token_provider": lambda: "x" * 99999}, "16,384"),
    ]:
        with (
            connect(**certificate(cluster), **options) as client,
            pytest.raises(library.errors.Unauthenticated, match=reason) as raised,
        ):
            client.get("notes/a")
        assert "a secret" not in str(raised.value)
    with pytest.raises(library.errors.Invalid, match="mutually exclusive"):
        connect(token_provider=fail, user="app")


def test_the_last_token_is_sent_while_the_source_fails(cluster, connect, library):
    tokens = [cluster.issuer.token(iat=int(time.time()) - 60, lifetime=-1)]
    with connect(token_provider=tokens.pop) as client:
        with pytest.raises(
            library.errors.Unauthenticated, match="renewal failed: token_provider raised IndexError"
        ) as raised:
            client.get("notes/none")
        assert raised.value.reason == "TOKEN_EXPIRED"
        tokens.append(cluster.issuer.token())
        assert client.get("notes/none") is None


def test_a_provider_that_hangs_blocks_neither_a_deadline_nor_closing(connect, library):
    released = threading.Event()
    with (
        connect(token_provider=released.wait) as client,
        pytest.raises(library.errors.Timeout, match="waiting for an identity token"),
    ):
        client.get("notes/a", timeout=0.1)
    released.set()
    wait_for(lambda: all(thread.name != "strongroom-tokens" for thread in threading.enumerate()), "the thread to end")


def test_an_async_provider_runs_on_the_event_loop(cluster, connect, library):
    first = cluster.issuer.token(lifetime=2)
    tokens, loops = [cluster.issuer.token(), first], []

    async def provide():
        loops.append(asyncio.get_running_loop())
        return tokens.pop()

    client = connect(library.AsyncClient, token_provider=provide)

    async def main():
        async with client, client.watch("notes/c", idle_timeout=WAIT_TIMEOUT_S) as events:
            await asyncio.to_thread(wait_expired, cluster, first)
            revision = await client.put("notes/c", "x")
            assert (await anext(events)).record.mod_revision == revision
        assert loops == [asyncio.get_running_loop()] * 2

    asyncio.run(main())


def test_the_environment_yields_to_the_arguments(cluster, library, monkeypatch, tmp_path):
    (tmp_path / "token").write_text(cluster.issuer.token("from-file"))
    monkeypatch.setattr(os, "environ", {**cluster.environment(), "STRONGROOM_TOKEN_FILE": str(tmp_path / "token")})
    for options, account in ({}, "from-file"), ({"token_provider": cluster.issuer.token}, "billing"):
        with library.Client(timeout=WAIT_TIMEOUT_S, **options) as client:
            client.put("notes/d", "x")
            assert next(client.history("notes/d")).author.startswith("oidc:corp:" + account)


def test_only_a_token_verifies_an_end_user(cluster, connect, library):
    token, name = cluster.issuer.end_user_token(), "oidc:corp:dr-jones"
    with connect(token_provider=cluster.issuer.token) as client:
        verified = (
            client.on_behalf_of("ann").on_behalf_of(end_user_token=token, purpose="care").with_correlation_id("1")
        )
        with library.on_behalf_of("bo"):
            verified.put("person/1/plan", "rest")
        verified.on_behalf_of(name).put("person/1/plan", "walk")
        assert [(one.on_behalf_of, one.end_user_verified) for one in client.history("person/1/plan")] == [
            (name, False),
            (name, True),
        ]
        assert token not in repr(vars(verified))
        with pytest.raises(library.errors.Invalid, match="end user's token"):
            client.on_behalf_of(end_user_token="Bearer " + token).get("notes/a")


def test_an_end_users_token_ends_a_watch_but_not_a_lease(cluster, connect, library):
    """A revocation ends the token as its expiry would, but at a moment that the test controls."""
    tokens = [cluster.issuer.token(), first := cluster.issuer.token(lifetime=1)]
    with connect(token_provider=tokens.pop) as client:
        verified = client.on_behalf_of(end_user_token=cluster.issuer.end_user_token("leaver"), purpose="care")
        lease = verified.grant(600)
        with verified.watch("notes/e", idle_timeout=WAIT_TIMEOUT_S) as events:
            cluster.run("root", "identity revoke oidc:corp:leaver")
            client.put("notes/e", "x")
            with pytest.raises(library.errors.Denied) as raised:
                next(events)
        assert raised.value.reason == "END_USER_REJECTED"
        wait_expired(cluster, first)
        assert verified.renew(lease) > 0


def test_a_lock_is_released_after_its_end_user_is_rejected(cluster, connect):
    with connect(token_provider=cluster.issuer.token) as client:
        with client.on_behalf_of(end_user_token=cluster.issuer.end_user_token("lock-holder")).lock(
            "notes/held", ttl=600
        ):
            cluster.call(None, "strongroom/policy/revoke-identity", client="root", name="oidc:corp:lock-holder")
        with client.lock("notes/held", timeout=WAIT_TIMEOUT_S):
            pass


def test_a_worker_that_is_forked_during_an_outage_has_the_last_token(cluster, library):
    program = """
import os, sys, strongroom
client = strongroom.Client(sys.argv[1], ca=sys.argv[2], token_provider=[input()].pop, timeout=60)
client.put("notes/parent", "x")
if os.fork() == 0:
    client.put("notes/child", "x")
    os._exit(0)
sys.exit(os.wait()[1] != 0)
"""
    subprocess.run(
        [sys.executable, "-c", program, cluster.endpoints(), cluster.pki.path("ca.crt")],
        input=cluster.issuer.token(),
        text=True,
        env={**os.environ, "PYTHONPATH": os.path.dirname(library.__path__[0])},
        check=True,
        timeout=WAIT_TIMEOUT_S,
    )


def test_all_clients_of_a_command_get_a_piped_token(tmp_path):
    with TokenCluster(tmp_path, 3) as cluster:
        done = subprocess.run(
            [
                STRONGROOM,
                "status",
                "--endpoints",
                cluster.endpoints(),
                "--cacert",
                cluster.pki.path("ca.crt"),
                "--token-file",
                "/dev/stdin",
            ],
            input=cluster.issuer.token("olga", ["ops"]),
            text=True,
            capture_output=True,
            timeout=WAIT_TIMEOUT_S,
            check=False,
        )
        assert "leader" in done.stdout and "are missing" not in done.stdout, done.stderr
