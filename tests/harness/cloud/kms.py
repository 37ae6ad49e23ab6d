# SPDX-License-Identifier: Apache-2.0
"""Models of Azure Key Vault and Google Cloud KMS, for the scripts in deploy/master-key.

A ciphertext is a random value under which a version of the key remembers the plaintext.
"""

import base64
import contextlib
import json
import os
import re
import secrets
import ssl

from harness.backup.ceph import make_certificates
from harness.backup.fake_bucket import serving
from harness.cloud.tokens import TokenService, from_base64url


class KeyService:
    """token: the only valid access token, which the metadata service issues unless a test replaces it.
    plaintexts: each wrapped key, by its encoding in the request. environment: the variables that a script needs."""

    def __init__(self):
        self.versions, self.plaintexts, self.token = [{}], {}, secrets.token_hex()

    def rotate(self):
        self.versions.append({})

    @contextlib.contextmanager
    def running(self, directory):
        directory.mkdir()
        make_certificates(directory)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(directory / "server.pem", directory / "server.key")
        with TokenService(directory).running() as tokens, serving(self._respond, tls) as self.url:
            response = {"access_token": self.token}
            tokens.issue = lambda *_: response
            self.environment = {
                **tokens.metadata_variables(),
                "CURL_CA_BUNDLE": directory / "ca.pem",
                "KMS_ENDPOINT": self.url,
            }
            yield self

    def _respond(self, method, path, query, body, headers):
        if headers["Authorization"] != f"Bearer {self.token}":
            return 401, {}, b'{"error": {"code": "Unauthorized", "status": "UNAUTHENTICATED"}}'
        assert (method, headers["Content-Type"]) == ("POST", "application/json")
        return 200, {}, json.dumps(self.execute(path, query, json.loads(body))).encode()


class KeyVault(KeyService):
    script = "azure-key-vault"

    @property
    def key(self):
        return f"{self.url}/keys/strongroom"

    def execute(self, path, query, fields):
        assert (query, fields["alg"]) == ("api-version=7.4", "RSA-OAEP-256")
        version, operation = re.fullmatch(r"/keys/strongroom(?:/(\d+))?/(wrapkey|unwrapkey)", path).groups()
        version, value = int(version or len(self.versions) - 1), fields["value"]
        if operation == "unwrapkey":
            return {"value": self.versions[version][value]}
        ciphertext = secrets.token_urlsafe(256)
        self.versions[version][ciphertext] = value
        self.plaintexts[value] = from_base64url(value)
        return {"kid": f"{self.key}/{version}", "value": ciphertext}


class CloudKms(KeyService):
    script = "google-cloud-kms"
    key = "projects/project/locations/europe-west2/keyRings/ring/cryptoKeys/strongroom"

    def execute(self, path, _, fields):
        context = fields["additionalAuthenticatedData"]
        if path == f"/v1/{self.key}:decrypt":
            wanted = fields["ciphertext"], context
            return {"plaintext": next(version[wanted] for version in self.versions if wanted in version)}
        assert path == f"/v1/{self.key}:encrypt"
        ciphertext, value = base64.b64encode(os.urandom(113)).decode(), fields["plaintext"]
        self.versions[-1][ciphertext, context] = value
        self.plaintexts[value] = base64.b64decode(value, validate=True)
        return {"name": f"{self.key}/cryptoKeyVersions/{len(self.versions)}", "ciphertext": ciphertext}
