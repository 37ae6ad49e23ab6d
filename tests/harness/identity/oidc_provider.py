# SPDX-License-Identifier: Apache-2.0
"""Runs npm's oidc-provider, at the versions that npm/package-lock.json names.

    with OidcProvider(tmp_path / "provider") as provider, TokenCluster(tmp_path, settings=provider.settings()) as cluster:
        cluster.describe(provider.token())

A person signs in with the issuer provider.url, the client CLIENT_ID, and the CA provider.ca_file.
"""

import pathlib

from harness.external import npm
from harness.identity.issuer import AUDIENCE, END_USER_AUDIENCE
from harness.identity.provider import DEVICE_GRANT, DISCOVERY, Provider

SOURCE = pathlib.Path(__file__).parent / "npm"
CLIENT_ID = "strongroom-cli"


class OidcProvider(Provider):
    def start(self):
        node = npm.node()
        script = npm.install("oidc-provider", SOURCE) / "provider.js"
        self.spawn(
            [node, script, self.certificate_file, self.key_file, str(self.port)],
            lambda: self.request(DISCOVERY),
        )

    def configure(self, **changes):
        """lifetime is that of new access tokens, in seconds. With available=False, each response has the status 503.
        With publishing=False, only that for the key set has."""
        self.request("/test/configure", changes)

    def register_console(self, origins, accounts):
        """Adds the client strongroom-console. accounts has the groups of each person, who signs in with only a name."""
        self.request("/test/registerConsole", {"origins": origins, "accounts": accounts})

    def rotate(self):
        """Signs with a new key from now on, and still publishes the old ones. Refresh tokens may be lost."""
        self.request("/test/rotate", {})

    def token(self, audience=AUDIENCE):
        """Returns a token of the application billing, which is in the group care. Without an audience, it is opaque."""
        return self.request(
            "/token",
            form={
                "grant_type": "client_credentials",
                "client_id": "billing",
                "client_secret": "only-for-tests",
                **({"resource": "urn:" + audience} if audience else {}),
            },
        )["access_token"]

    def approve(self, user_code, account, groups=()):
        """Completes a device flow as that account."""
        self.request("/test/approve", {"userCode": user_code, "accountId": account, "groups": groups})

    def deny(self, user_code):
        self.request("/test/deny", {"userCode": user_code})

    def sign_in(self, account, groups=(), client=CLIENT_ID):
        """Runs a device flow. Returns its access_token, id_token, and refresh_token."""
        device = self.request("/device/auth", form={"client_id": client, "scope": "openid"})
        self.approve(device["user_code"], account, groups)
        return self.request(
            "/token", form={"grant_type": DEVICE_GRANT, "client_id": client, "device_code": device["device_code"]}
        )

    def refresh(self, refresh_token):
        """Returns new tokens, as sign_in does. Each refresh token works once, and a second use revokes its successors."""
        return self.request(
            "/token", form={"grant_type": "refresh_token", "client_id": CLIENT_ID, "refresh_token": refresh_token}
        )

    def revoke(self, refresh_token, client=CLIENT_ID):
        self.request("/token/revocation", form={"client_id": client, "token": refresh_token})

    def end_user_token(self, account="dr-jones"):
        return self.sign_in(account, client=END_USER_AUDIENCE)["access_token"]
