# SPDX-License-Identifier: Apache-2.0
"""Runs Keycloak from Maven Central with one realm. It takes about half a minute to start, so tests share it."""

import fcntl
import html
import os
import re
import subprocess
import urllib.parse
import urllib.request

import pytest

from harness.cluster import BUILD, LONG_TIMEOUT_S, WAIT_TIMEOUT_S
from harness.external import conda
from harness.identity.issuer import AUDIENCE
from harness.identity.provider import Provider
from harness.runner.environment import USER, user_program

VERSION = "26.7.3"
PASSWORD = "only-for-tests"  # of all users and clients
PROTOCOL = "/realms/corp/protocol/openid-connect/"


def java_environment():
    """A short run cannot repay the optimizing compiler."""
    return {"JAVA": str(conda.install("openjdk=25", "java")), "JAVA_OPTS_APPEND": "-XX:TieredStopAtLevel=1"}


def install():
    """Returns the path of kc.sh, below the build directory. Skips the test without Maven."""
    if user_program("mvn") is None:
        pytest.skip("Maven is not installed, and Keycloak comes from Maven Central")
    home = BUILD / "tests" / "servers" / f"keycloak-{VERSION}"
    home.mkdir(parents=True, exist_ok=True)
    with open(home / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (home / "installed").exists():
            options = {"cwd": home, "check": True, "timeout": LONG_TIMEOUT_S}
            subprocess.run(
                [
                    "mvn",
                    "-B",
                    "-q",
                    "dependency:copy",
                    f"-Dartifact=org.keycloak:keycloak-quarkus-dist:{VERSION}:tar.gz",
                    "-DoutputDirectory=.",
                ],
                env=USER,
                **options,
            )
            archive = home / f"keycloak-quarkus-dist-{VERSION}.tar.gz"
            subprocess.run(["tar", "--strip-components=1", "-xf", archive], **options)
            archive.unlink()
            subprocess.run(["bin/kc.sh", "build", "--db=dev-mem"], env={**os.environ, **java_environment()}, **options)
            (home / "installed").touch()
    return home / "bin" / "kc.sh"


def mapper(kind, config):
    return {
        "name": kind,
        "protocol": "openid-connect",
        "protocolMapper": f"oidc-{kind}-mapper",
        "config": {"access.token.claim": "true", "lightweight.claim": "true", **config},
    }


class Keycloak(Provider):
    def start(self):
        self.issuer = self.url + "/realms/corp"
        self.spawn(
            [
                install(),
                "start",
                "--optimized",
                "--cache=local",
                "--hostname-strict=false",
                "--http-host=127.0.0.1",
                f"--https-port={self.port}",
                f"--https-certificate-file={self.certificate_file}",
                f"--https-certificate-key-file={self.key_file}",
            ],
            self.sign_in_administrator,
            KC_BOOTSTRAP_ADMIN_USERNAME="admin",
            KC_BOOTSTRAP_ADMIN_PASSWORD=PASSWORD,
            **java_environment(),
        )
        self.request("/admin/realms/master", {"accessTokenLifespan": 1800}, token=self.admin_token, method="PUT")
        self.sign_in_administrator()
        self.request(
            "/admin/realms",
            {"realm": "corp", "enabled": True, "oauth2DevicePollingInterval": 1},
            token=self.admin_token,
        )

    def sign_in_administrator(self):
        self.admin_token = self.request(
            "/realms/master/protocol/openid-connect/token",
            form={"grant_type": "password", "client_id": "admin-cli", "username": "admin", "password": PASSWORD},
        )["access_token"]

    def admin(self, path, body=None, **options):
        return self.request("/admin/realms/corp/" + path, body, token=self.admin_token, **options)

    def add_client(self, name, audience=AUDIENCE, **settings):
        """Its tokens have the claim groups, and the audience unless that is None. settings are of a ClientRepresentation."""
        mappers = [mapper("group-membership", {"claim.name": "groups", "full.path": "false"})]
        mappers += [mapper("audience", {"included.custom.audience": audience})] if audience else []
        self.admin(
            "clients",
            {
                "id": name,
                "clientId": name,
                "secret": PASSWORD,
                "directAccessGrantsEnabled": True,
                "serviceAccountsEnabled": not settings.get("publicClient"),
                "protocolMappers": mappers,
                **settings,
            },
        )

    def add_user(self, name, groups):
        """Also creates the groups. Returns the user's ID, which is its claim sub."""
        self.admin(
            "partialImport",
            {"ifResourceExists": "SKIP", "groups": [{"name": group, "path": "/" + group} for group in groups]},
        )
        self.admin(
            "users",
            {
                "username": name,
                "enabled": True,
                "email": f"{name}@example.org",
                "firstName": name,
                "lastName": name,
                "groups": groups,
                "credentials": [{"type": "password", "value": PASSWORD}],
            },
        )
        return self.admin(f"users?exact=true&username={name}")[0]["id"]

    def token(self, client, user=None, **options):
        """Returns an access token of the user, or else of the client's service account."""
        grant = (
            {"grant_type": "password", "username": user, "password": PASSWORD}
            if user
            else {"grant_type": "client_credentials"}
        )
        return self.request(
            PROTOCOL + "token", form={"client_id": client, "client_secret": PASSWORD, **grant}, **options
        )["access_token"]

    def keys(self):
        return self.request(PROTOCOL + "certs")["keys"]

    def approve(self, user_code, user):
        """Submits the forms of the device flow, as that user's browser would."""
        browser = urllib.request.build_opener(
            urllib.request.HTTPSHandler(context=self.tls), urllib.request.HTTPCookieProcessor()
        )

        def load(url, data=None):
            with browser.open(urllib.parse.urljoin(self.url, url), data, WAIT_TIMEOUT_S) as response:
                return response.read().decode()

        page = load(f"{self.issuer}/device?user_code={user_code}")
        for fields in {"username": user, "password": PASSWORD}, {"accept": "Yes"}:
            hidden = dict(re.findall(r'type="hidden" name="(\w+)" value="([^"]*)"', page))
            page = load(
                html.unescape(re.search(r'<form[^>]* action="([^"]+)"', page)[1]),
                urllib.parse.urlencode(hidden | fields).encode(),
            )
        assert "Device Login Successful" in page, page
