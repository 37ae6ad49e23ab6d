# SPDX-License-Identifier: Apache-2.0
"""The token services and metadata services of Azure and Google Cloud, on one port.

Each checks its whole request, including signatures. Every secret contains SECRET, and a rejection quotes the request,
so a test can detect whether a client repeats either.
"""

import base64
import contextlib
import json
import time
import urllib.parse

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from harness.backup.fake_bucket import serving

SECRET = "never-shown"
CLIENT_SECRET = f"{SECRET}+&=%~"
TENANT, CLIENT = "tenant-1", "client-1"
EMAIL = "backups@project.iam.gserviceaccount.com"
AUDIENCE = "//iam.googleapis.com/projects/1/locations/global/workloadIdentityPools/pool/providers/cluster"
IMPERSONATION = f"/v1/projects/-/serviceAccounts/{EMAIL}:generateAccessToken"
AZURE_STORAGE = "https://storage.azure.com"
FULL_CONTROL = "https://www.googleapis.com/auth/devstorage.full_control"
CLOUD_PLATFORM = "https://www.googleapis.com/auth/cloud-platform"
OAUTH = "urn:ietf:params:oauth:"


def from_base64url(text):
    assert not set(text) & set("+/=")
    return base64.urlsafe_b64decode(text + "==")


class TokenService:
    """issued: the resource or scope of each valid token. failures: the HTTP statuses of the next responses.
    client_id: the managed identity that a request must select, or None for the system-assigned one."""

    def __init__(self, directory):
        self.issued, self.failures, self.client_id = {}, [], None
        self.token_file = directory / "federated-token"
        self.url, self._public_key, self._count = None, None, 0
        self.rotate_federated_token()

    @contextlib.contextmanager
    def running(self):
        with serving(self._respond) as self.url:
            yield self

    def rotate_federated_token(self):
        """Replaces the file, and stops accepting its previous token."""
        self.federated_token = self._new_secret()
        self.token_file.write_text(self.federated_token + "\n")

    # ---- What a client is configured with ----

    def metadata_variables(self):
        return {"AZURE_POD_IDENTITY_AUTHORITY_HOST": self.url, "GCE_METADATA_HOST": self.url.removeprefix("http://")}

    def entra_variables(self, **more):
        return {"AZURE_AUTHORITY_HOST": self.url + "/", "AZURE_TENANT_ID": TENANT, "AZURE_CLIENT_ID": CLIENT, **more}

    def service_account(self, **more):
        """Returns a new key file, and revokes the previous key."""
        key = rsa.generate_private_key(65537, 2048)
        self._public_key = key.public_key()
        pem = key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )
        return json.dumps(
            {
                "type": "service_account",
                "client_email": EMAIL,
                "private_key_id": "key-1",
                "private_key": pem.decode(),
                "token_uri": self.url + "/token",
                **more,
            }
        )

    def authorized_user(self, **more):
        return json.dumps(
            {
                "type": "authorized_user",
                "client_id": CLIENT,
                "client_secret": CLIENT_SECRET,
                "refresh_token": f"1//{SECRET}",
                "token_uri": self.url + "/token",
                **more,
            }
        )

    def external_account(self, **more):
        return json.dumps(
            {
                "type": "external_account",
                "audience": AUDIENCE,
                "subject_token_type": OAUTH + "token-type:jwt",
                "token_url": self.url + "/v1/token",
                "credential_source": {"file": str(self.token_file)},
                **more,
            }
        )

    # ---- The services ----

    def _new_secret(self):
        self._count += 1
        return f"{SECRET}-{self._count}-" + "x" * 2000

    def issue(self, scope, prefix="ya29."):
        token = prefix + self._new_secret()
        self.issued[token] = scope
        return {"access_token": token, "expires_in": 3599, "token_type": "Bearer"}

    def _respond(self, method, path, query, body, headers):
        if self.failures:
            return self.failures.pop(0), {}, b""
        services = {
            ("POST", f"/{TENANT}/oauth2/v2.0/token"): self._entra,
            ("POST", "/token"): self._google_oauth,
            ("POST", "/v1/token"): self._sts,
            ("POST", IMPERSONATION): self._impersonate,
            ("GET", "/metadata/identity/oauth2/token"): self._azure_metadata,
            ("GET", "/computeMetadata/v1/instance/service-accounts/default/token"): self._google_metadata,
        }
        text = query if method == "GET" else body.decode()
        fields = (
            json.loads(text) if headers["Content-Type"] == "application/json" else dict(urllib.parse.parse_qsl(text))
        )
        try:
            return 200, {}, json.dumps(services[method, path](fields, headers)).encode()
        except (AssertionError, KeyError, InvalidSignature):
            error = (
                {"error": "invalid_client", "error_codes": [7000215]} if TENANT in path else {"error": "invalid_grant"}
            )
            return 400, {}, json.dumps({**error, "error_description": text}).encode()

    def _entra(self, fields, _):
        resource, _, suffix = fields.pop("scope").rpartition("/")
        assert (suffix, fields.pop("grant_type"), fields.pop("client_id")) == (".default", "client_credentials", CLIENT)
        assert fields in (
            {"client_secret": CLIENT_SECRET},
            {
                "client_assertion": self.federated_token,
                "client_assertion_type": OAUTH + "client-assertion-type:jwt-bearer",
            },
        )
        return self.issue(resource, "eyJ")

    def _azure_metadata(self, fields, headers):
        assert (headers["Metadata"], fields["api-version"], fields.get("client_id")) == (
            "true",
            "2018-02-01",
            self.client_id,
        )
        return {
            **self.issue(fields["resource"], "eyJ"),
            "expires_in": "86399",
            "expires_on": str(int(time.time()) + 86399),
        }

    def _google_metadata(self, _, headers):
        assert headers["Metadata-Flavor"] == "Google"
        return self.issue(FULL_CONTROL)

    def _google_oauth(self, fields, _):
        if fields == {
            "grant_type": "refresh_token",
            "client_id": CLIENT,
            "client_secret": CLIENT_SECRET,
            "refresh_token": f"1//{SECRET}",
        }:
            return self.issue(FULL_CONTROL)
        assert fields["grant_type"] == OAUTH + "grant-type:jwt-bearer"
        signed, _, signature = fields["assertion"].rpartition(".")
        self._public_key.verify(from_base64url(signature), signed.encode(), padding.PKCS1v15(), hashes.SHA256())
        header, claims = (json.loads(from_base64url(part)) for part in signed.split("."))
        assert header == {"alg": "RS256", "typ": "JWT", "kid": "key-1"}
        assert (claims["iss"], claims["aud"]) == (EMAIL, self.url + "/token")
        assert claims["iat"] <= time.time() < claims["exp"] <= claims["iat"] + 3600
        return self.issue(claims["scope"])

    def _sts(self, fields, _):
        scope = fields.pop("scope")
        assert fields == {
            "grant_type": OAUTH + "grant-type:token-exchange",
            "audience": AUDIENCE,
            "requested_token_type": OAUTH + "token-type:access_token",
            "subject_token": self.federated_token,
            "subject_token_type": OAUTH + "token-type:jwt",
        }
        return self.issue(scope)

    def _impersonate(self, fields, headers):
        assert self.issued[headers["Authorization"].removeprefix("Bearer ")] == CLOUD_PLATFORM
        return {
            "accessToken": self.issue(" ".join(fields["scope"]))["access_token"],
            "expireTime": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 3600)),
        }
