# SPDX-License-Identifier: Apache-2.0
"""Tests the command's token files, and its login at the real oidc-provider and at an issuer with scripted responses."""

import concurrent.futures
import hashlib
import json
import re
import shlex
import time
import urllib.parse

import pytest

from harness.cluster import WAIT_TIMEOUT_S
from harness.command import Command, becomes_readable
from harness.identity.cluster import TokenCluster
from harness.identity.issuer import Issuer, encode
from harness.identity.oidc_provider import CLIENT_ID, OidcProvider
from harness.runbook import blocks


class Person(Command):
    """Has the profile work, and no credential."""

    def __init__(self, cluster, directory):
        super().__init__(cluster)
        self.profiles, self.file = directory / "profiles.json", directory / "profiles.json.logins" / "work.json"
        self(
            "profile",
            "set",
            "work",
            "--endpoints",
            cluster.endpoints(),
            "--cacert",
            cluster.pki.path("ca.crt"),
            "--timeout",
            "60",
        )

    def environment(self, env):
        unset = {f"STRONGROOM_{name}": None for name in ("ENDPOINTS", "CACERT", "CERT", "KEY")}
        return super().environment({**unset, "STRONGROOM_PROFILES": self.profiles, **env})

    def user(self, *words, **env):
        return self.json("whoami", *words, **env)[0]["user"]

    def tokens(self):
        return json.loads(self.file.read_text()).get("tokens")

    def edit_tokens(self, **changes):
        login = json.loads(self.file.read_text())
        login["tokens"] |= changes
        self.file.write_text(json.dumps(login))


class ScriptedIssuer(Issuer):
    """Responds to each request for a token with the next of responses. forms has each request, with its time."""

    def __init__(self, directory):
        super().__init__(directory)
        self.responses, self.forms = [], []
        self.options = [
            "--issuer",
            "urn:corp",
            "--discovery-url",
            self.url + "/elsewhere",
            "--client-id",
            "a&b c",
            "--issuer-cacert",
            self.pki.path("ca.crt"),
        ]
        issuer = self

        class Handler(self.server.RequestHandlerClass):
            def do_GET(self):
                self.respond(
                    {
                        "issuer": "urn:corp",
                        "device_authorization_endpoint": issuer.url + "/device",
                        "token_endpoint": issuer.url + "/token",
                    }
                )

            def do_POST(self):
                form = urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode())
                issuer.forms.append(dict(form, time=time.monotonic()))
                grant = {"device_code": "d", "user_code": "\x1b[2J", "verification_uri": issuer.url, "interval": 1}
                self.respond(grant if self.path == "/device" else issuer.responses.pop(0))

            def respond(self, document):
                self.send_response(400 if "error" in document else 200)
                self.send_header("Content-Length", str(len(body := json.dumps(document).encode())))
                self.end_headers()
                self.wfile.write(body)

        self.server.RequestHandlerClass = Handler


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with TokenCluster(tmp_path_factory.mktemp("login")) as started:
        yield started


@pytest.fixture
def ann(cluster, tmp_path):
    return Person(cluster, tmp_path)


@pytest.fixture
def scripted(tmp_path):
    issuer = ScriptedIssuer(tmp_path / "scripted")
    yield issuer
    issuer.close()


def test_a_login_at_a_real_provider(tmp_path):
    with (
        OidcProvider(tmp_path / "provider") as provider,
        TokenCluster(tmp_path, settings=provider.settings()) as cluster,
    ):
        ann = Person(cluster, tmp_path)
        with ann.start(
            "login",
            "--issuer",
            provider.url,
            "--client-id",
            CLIENT_ID,
            "--issuer-cacert",
            provider.ca_file,
            "--resource",
            "urn:strongroom",
        ) as login:
            assert becomes_readable(login.stderr)
            provider.approve(
                re.fullmatch(r"Open https://.* the code (\S+)\n", login.stderr.readline().decode())[1], "ann", ["care"]
            )
            output, errors = login.communicate(timeout=WAIT_TIMEOUT_S)
            assert (login.returncode, errors) == (0, b"") and b"oidc:corp:ann" in output
        assert ann.file.stat().st_mode & 0o777 == 0o600
        ann("put", "notes/a", "x")

        # If two commands spent the same refresh token, the provider would reject the second, and end the login.
        first = ann.tokens()
        ann.edit_tokens(refresh_at_ms=0)
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            assert set(pool.map(lambda _: ann.run(["whoami"], 0, b"", {}).stderr, range(4))) == {b""}
        assert all(ann.tokens()[name] != first[name] for name in ("identity", "refresh"))

        provider.configure(available=False)
        ann.edit_tokens(refresh_at_ms=0)
        assert b"using the last token" in ann.run(["get", "notes/a"], 0, b"", {}).stderr
        assert ann.run(["get", "notes/a"], 0, b"", {}).stderr == b""
        provider.configure(available=True)

        ann.edit_tokens(identity=cluster.issuer.token())  # a rejected token is refreshed before it is due
        assert ann("get", "notes/a").strip() == b"x"

        last = ann.tokens()
        ann("logout")
        assert ann.tokens() is None and "strongroom login" in ann.fails(2, "whoami")
        with pytest.raises(OSError, match="invalid_grant"):
            provider.refresh(last["refresh"])


def test_polling_obeys_the_provider(ann, scripted):
    scripted.responses = [{"error": code} for code in ("authorization_pending", "slow_down", "access_denied")]
    errors = ann.fails(1, "login", *scripted.options)
    assert "access_denied" in errors and "\x1b" not in errors and not ann.file.exists()
    device, _, slowed, last = scripted.forms
    assert last["time"] - slowed["time"] > 5.9 and last["client_id"] == "a&b c"
    assert device["code_challenge"] == encode(hashlib.sha256(last["code_verifier"].encode()).digest())


def test_an_opaque_token_is_explained_and_the_options_are_remembered(cluster, ann, scripted):
    assert "--issuer and --client-id" in ann.fails(2, "login")
    scripted.responses = [
        {"access_token": "hush", "refresh_token": "hush", "id_token": cluster.issuer.token("ann")}
    ] * 3
    errors = ann.fails(1, "login", *scripted.options)
    assert "opaque" in errors and "hush" not in errors
    ann("login", *scripted.options, "--id-token")
    assert b"not revoked" in ann.run(["logout"], 0, b"", {}).stderr
    assert ann.json("login")[0]["user"] == "oidc:corp:ann"

    scripted.responses = [{"error": "invalid_grant", "error_description": "hush has expired"}]
    ann.edit_tokens(refresh_at_ms=0, identity=cluster.issuer.token(iat=int(time.time()) - 60, lifetime=-1))
    errors = ann.fails(1, "get", "notes/a")
    assert "run `strongroom login`" in errors and "hush" not in errors and "refresh" not in ann.tokens()


def test_a_login_is_only_for_its_cluster_and_yields_to_a_certificate(cluster, ann, scripted):
    scripted.responses = [{"access_token": cluster.issuer.token("ann", ["ops"])}]
    assert ann.json("login", *scripted.options)[0]["administrator"]
    ann("member", "list")
    for other in ("--endpoints", cluster.endpoints() + ",127.0.0.1:1"), ("--cacert", scripted.pki.path("ca.crt")):
        assert "is not used" in ann.fails(2, "whoami", *other)
    certificate, key = map(cluster.pki.path, ("app.crt", "app.key"))
    assert (
        ann.user("--cert", certificate, "--key", key)
        == ann.user(STRONGROOM_CERT=certificate, STRONGROOM_KEY=key)
        == "app"
    )
    ann("profile", "set", "work", "--cert", certificate, "--key", key)
    assert ann.user() == "oidc:corp:ann"
    ann("profile", "delete", "work")
    assert not ann.file.exists()


def test_token_files(cluster, ann, tmp_path):
    job, person = tmp_path / "job", tmp_path / "person"
    job.write_text(cluster.issuer.token(groups=["care", "strict"]) + "\n")
    person.write_text(cluster.issuer.end_user_token() + "\n")
    assert (
        ann.user("--token-file", job, STRONGROOM_USER="app")
        == ann.user(STRONGROOM_TOKEN_FILE=job)
        == "oidc:corp:billing"
    )
    assert "mutually exclusive" in ann.fails(2, "whoami", "--token-file", job, "--user", "app")
    assert "No such file" in ann.fails(1, "whoami", "--token-file", tmp_path / "none")
    ann("profile", "set", "work", "--token-file", job)
    assert ann.user("--cert", cluster.pki.path("app.crt"), "--key", cluster.pki.path("app.key")) == "app"

    assert "--end-user-token-file" in ann.fails(1, "put", "person/1/plan", "rest")
    verified = "--end-user-token-file", person, "--purpose", "care"
    ann("put", "person/1/plan", "rest", *verified)
    [change] = ann.json("history", "person/1/plan", *verified)
    assert (change["on_behalf_of"], change["end_user_verified"]) == ("oidc:corp:dr-jones", True)


def test_the_commands_of_the_guide(cluster, ann, scripted):
    login, whoami, revoke = (
        shlex.split(line)[1:] for block in blocks("identity-providers") for line in block.splitlines()
    )
    identity = revoke[revoke.index("revoke") + 1]
    scripted.responses = [{"access_token": cluster.issuer.token(identity.removeprefix("oidc:corp:"))}]
    login[login.index("--issuer") + 1] = "urn:corp"
    ann(*login, "--discovery-url", scripted.url + "/elsewhere", "--issuer-cacert", scripted.pki.path("ca.crt"))
    assert ann.json(*whoami)[0]["user"] == identity
    cluster.strongroom(*revoke, client="root")
    assert cluster.outcome(ann.tokens()["identity"]).startswith("IDENTITY_REVOKED")
