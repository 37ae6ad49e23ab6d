# SPDX-License-Identifier: Apache-2.0
"""Runs npm's oidc-provider, at the versions that npm/package-lock.json names.

    with OidcProvider(tmp_path / "provider") as provider, TokenCluster(tmp_path, settings=provider.settings()) as cluster:
        cluster.describe(provider.token())

A person signs in with the issuer provider.url, the client CLIENT_ID, and the CA provider.ca_file.
"""

import fcntl
import hashlib
import pathlib
import shutil
import subprocess

import pytest

from harness.cluster import BUILD, LONG_TIMEOUT_S
from harness.identity.issuer import AUDIENCE, END_USER_AUDIENCE
from harness.identity.provider import DEVICE_GRANT, DISCOVERY, Provider
from harness.runner.environment import USER, user_program

SOURCE = pathlib.Path(__file__).parent / "npm"
CLIENT_ID = "strongroom-cli"


def install():
    """Returns the path of provider.js, beside its packages below the build directory. Skips the test without npm."""
    if user_program("npm") is None:
        pytest.skip("npm is not installed, and oidc-provider comes from its registry")
    digest = hashlib.sha256(b"".join((SOURCE / name).read_bytes() for name in ("package-lock.json", "provider.js")))
    directory = BUILD / "tests" / "servers" / f"oidc-provider-{digest.hexdigest()[:12]}"
    directory.mkdir(parents=True, exist_ok=True)
    with open(directory / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (directory / "installed").exists():
            shutil.copytree(SOURCE, directory, ignore=shutil.ignore_patterns("node_modules"), dirs_exist_ok=True)
            done = subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline"],
                                  cwd=directory, capture_output=True, text=True, timeout=LONG_TIMEOUT_S, env=USER)
            assert done.returncode == 0, done.stderr
            (directory / "installed").touch()
    return directory / "provider.js"


class OidcProvider(Provider):
    def start(self):
        self.spawn([user_program("node"), install(), self.certificate_file, self.key_file, str(self.port)],
                   lambda: self.request(DISCOVERY))

    def configure(self, **changes):
        """lifetime is that of new access tokens, in seconds. With available=False, each response has the status 503.
        With publishing=False, only that for the key set has."""
        self.request("/test/configure", changes)

    def rotate(self):
        """Signs with a new key from now on, and still publishes the old ones. Refresh tokens may be lost."""
        self.request("/test/rotate", {})

    def token(self, audience=AUDIENCE):
        """Returns a token of the application billing, which is in the group care. Without an audience, it is opaque."""
        return self.request("/token", form={"grant_type": "client_credentials", "client_id": "billing", "client_secret": "only-for-tests",
                                            **({"resource": "urn:" + audience} if audience else {})})["access_token"]

    def approve(self, user_code, account, groups=()):
        """Completes a device flow as that account."""
        self.request("/test/approve", {"userCode": user_code, "accountId": account, "groups": groups})

    def deny(self, user_code):
        self.request("/test/deny", {"userCode": user_code})

    def sign_in(self, account, groups=(), client=CLIENT_ID):
        """Runs a device flow. Returns its access_token, id_token, and refresh_token."""
        device = self.request("/device/auth", form={"client_id": client, "scope": "openid"})
        self.approve(device["user_code"], account, groups)
        return self.request("/token", form={"grant_type": DEVICE_GRANT, "client_id": client, "device_code": device["device_code"]})

    def refresh(self, refresh_token):
        """Returns new tokens, as sign_in does. Each refresh token works once, and a second use revokes its successors."""
        return self.request("/token", form={"grant_type": "refresh_token", "client_id": CLIENT_ID, "refresh_token": refresh_token})

    def revoke(self, refresh_token):
        self.request("/token/revocation", form={"client_id": CLIENT_ID, "token": refresh_token})

    def end_user_token(self, account="dr-jones"):
        return self.sign_in(account, client=END_USER_AUDIENCE)["access_token"]
