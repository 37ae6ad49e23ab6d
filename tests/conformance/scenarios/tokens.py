# SPDX-License-Identifier: Apache-2.0
"""A client without a certificate authenticates with identity tokens, renews them, and proves its end users.

These are not part of Scenarios, because the C library and the Python package have their own tests of tokens.
"""

import contextlib
import os
import time

import pytest

from conformance.driver import Client
from harness.cluster import wait_for
from harness.identity.cluster import TokenCluster

TOKEN_BYTES_MAX = 16384
each_source = pytest.mark.parametrize("option", ["token_file", "token_provider"])


def expired(make_token):
    return make_token(lifetime=-10, iat=int(time.time()) - 60)


class Source:
    """The file from which a client gets its tokens. While it is a named pipe, the test sees and controls each renewal."""

    def __init__(self, directory):
        self.path, self._next = directory / "token", directory / "next"

    def write(self, token):
        self._next.write_text(f" {token}\n")
        self._next.replace(self.path)

    def block(self):
        os.mkfifo(self._next)
        self._next.replace(self.path)

    def renewal(self):
        """Waits until the client reads the pipe, and returns its other end. That renewal hangs until it is closed."""

        def open_pipe():
            with contextlib.suppress(OSError):  # it has no reader yet
                return open(os.open(self.path, os.O_WRONLY | os.O_NONBLOCK), "w")

        return wait_for(open_pipe, "the client to renew its token")

    def expire_once(self, issuer):
        """Serves a brief token to the next renewal, and a lasting one to that after it. Returns after the expiry."""
        with self.renewal() as pipe:
            self.block()
            expiry = time.time() + 1.5
            pipe.write(issuer.token(exp=expiry))
        with self.renewal() as pipe:
            self.write(issuer.token())
            pipe.write(issuer.token())
        time.sleep(max(expiry - time.time(), 0))


def largest(make_token):
    """Returns a token within a few bytes of the limit. Its padding is random, so that HPACK can hardly compress it."""
    spare = TOKEN_BYTES_MAX - 16 - len(make_token(padding=""))
    return make_token(padding=os.urandom(spare * 3 // 8).hex())


class Tokens:
    @pytest.fixture(scope="class")
    def trusting(self, driver, tmp_path_factory):
        with TokenCluster(tmp_path_factory.mktemp("tokens")) as cluster:
            yield cluster

    @pytest.fixture
    def source(self, tmp_path):
        return Source(tmp_path)

    @pytest.fixture
    def sign_in(self, driver, trusting, source):
        """A function that opens a client with the source, and without a certificate."""
        with contextlib.ExitStack() as stack:

            def open_client(option="token_file", **others):
                client = Client(
                    driver, [trusting.nodes[0].endpoint], trusting.pki.dir, None, **{option: source.path}, **others
                )
                return stack.enter_context(contextlib.closing(client))

            yield open_client

    @each_source
    def test_a_token_is_renewed_in_the_background(self, trusting, source, sign_in, subject, option):
        source.block()
        client = sign_in(option)
        first = client.start("put", key=f"{subject}plan", value=b"rest")
        source.expire_once(trusting.issuer)
        first.result()
        client.put(key=f"{subject}plan", value=b"walk")
        assert [change["author"] for change in client.history(key=f"{subject}plan")["changes"]] == [
            "oidc:corp:billing"
        ] * 2

    def test_a_rejected_token_is_replaced_once(self, trusting, source, sign_in, subject):
        """The third token is valid, so the first call would succeed if it tried more than two."""
        source.block()
        client, key = sign_in("token_provider"), f"{subject}plan"
        put = client.start("put", key=key, value=b"rest")
        with source.renewal() as pipe:
            source.block()
            pipe.write(trusting.issuer.token(iss="https://other.example"))
        with source.renewal() as pipe:
            source.write(trusting.issuer.token())
            pipe.write(second := trusting.issuer.token(aud="other"))
        message = put.error(reason="TOKEN_REJECTED")["message"]
        assert trusting.outcome(second).removeprefix("TOKEN_REJECTED: ") in message
        assert second.split(".")[2] not in message
        client.put(key=key, value=b"walk")
        assert [change["value"] for change in client.history(key=key)["changes"]] == [b"walk"]

    def test_a_source_that_hangs_or_fails_leaves_the_last_token(self, trusting, source, sign_in, subject):
        """A rejection causes the renewal, and a change of the policy then makes the same token valid."""
        source.block()
        client = sign_in("token_provider")
        rejected = client.start("get", key=subject)
        with source.renewal() as pipe:
            source.block()
            pipe.write(trusting.issuer.token(aud="later"))
        try:
            with source.renewal():
                source.path.unlink()
                trusting.set_issuers({**trusting.entry, "audience": "later"})
                client.get(key=subject)
            rejected.response()  # so the renewal has failed
            client.get(key=subject)
        finally:
            trusting.set_issuers(trusting.entry)

    def test_an_expired_token_is_still_sent(self, trusting, source, sign_in, subject):
        """Only the cluster knows whether an outage has extended it."""
        source.write(expired(trusting.issuer.token))
        client = sign_in()
        client.start("get", key=subject).error(kind="unauthenticated", reason="TOKEN_EXPIRED")
        source.path.unlink()
        client.start("get", key=subject).error(kind="unauthenticated", reason="TOKEN_EXPIRED")

    @each_source
    def test_no_call_is_sent_without_a_token(self, sign_in, subject, option):
        error = (
            sign_in(option)
            .start("put", key=subject, value=b"")
            .error(kind="unauthenticated", reason="", outcome="not_applied")
        )
        assert "cannot get an identity token" in error["message"]

    def test_a_token_excludes_other_credentials(self, source, sign_in):
        sign_in(user="app", password="unused").opening.error(kind="invalid")
        sign_in(token_provider=source.path).opening.error(kind="invalid")

    def test_the_token_of_an_end_user(self, trusting, source, sign_in, subject):
        """Each of end_users replaces the one before it, starting with the claimed one that all calls have."""
        source.write(largest(trusting.issuer.token))
        client, key, name = sign_in(), f"{subject}plan", "oidc:corp:dr-jones"
        verified = {"token": largest(trusting.issuer.end_user_token)}
        client.put(key=key, value=b"rest", end_users=[verified])
        client.put(key=key, value=b"walk", end_users=[verified, {"name": name}])
        old = {"token": expired(trusting.issuer.end_user_token)}
        client.rejected("put", key=key, value=b"", end_users=[old]).error(kind="denied", reason="END_USER_REJECTED")
        for malformed in ("", "secret\r\nheader: 1", "secret" * TOKEN_BYTES_MAX):
            error = client.start("get", key=key, end_users=[{"token": malformed}]).error()
            assert error["kind"] in ("invalid", "denied") and "secret" not in error["message"]
        assert [
            (change["on_behalf_of"], change["purpose"], change["end_user_verified"])
            for change in client.history(key=key)["changes"]
        ] == [(name, "direct-care", False), (name, "direct-care", True)]
