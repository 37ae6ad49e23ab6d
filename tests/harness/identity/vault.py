# SPDX-License-Identifier: Apache-2.0
"""Runs Vault from conda-forge, which issues identity tokens to one entity in the group care."""

import json

from harness.external import conda
from harness.identity.issuer import AUDIENCE
from harness.identity.provider import Provider


class Vault(Provider):
    """entity is the claim sub of its tokens. Initially it has the role and the key "app"."""

    def start(self):
        self.issuer = self.url + "/v1/identity/oidc"
        listener = {
            "address": f"127.0.0.1:{self.port}",
            "tls_cert_file": self.certificate_file,
            "tls_key_file": self.key_file,
        }
        (self.dir / "vault.json").write_text(
            json.dumps(
                {
                    "storage": {"inmem": {}},
                    "listener": {"tcp": listener},
                    "api_addr": self.url,
                    "disable_mlock": True,
                    "disable_clustering": True,
                }
            )
        )
        self.spawn(
            [conda.install("vault=2.0.1", "vault"), "server", "-config=vault.json"],
            lambda: self.request("/v1/sys/init"),
        )
        self.secrets = self.request("/v1/sys/init", {"secret_shares": 1, "secret_threshold": 1})
        self.unseal()
        self.admin("sys/policy/app", {"policy": 'path "identity/oidc/token/*" { capabilities = ["read"] }'})
        self.admin("auth/token/roles/app", {"allowed_entity_aliases": ["billing"]})
        login = self.admin("auth/token/create/app", {"entity_alias": "billing", "policies": ["app"]})["auth"]
        self.entity, self.entity_token = login["entity_id"], login["client_token"]
        self.admin("identity/group", {"name": "care", "member_entity_ids": [self.entity]})
        self.add_role("app")

    def admin(self, path, body=None, **options):
        return self.request("/v1/" + path, body, token=self.secrets["root_token"], **options)

    def seal(self):
        self.admin("sys/seal", {})

    def unseal(self):
        self.request("/v1/sys/unseal", {"key": self.secrets["keys"][0]})

    def add_role(self, name, algorithm="RS256", lifetime="1h"):
        """The role signs with a new key of the same name."""
        self.admin(f"identity/oidc/key/{name}", {"algorithm": algorithm, "allowed_client_ids": [AUDIENCE]})
        self.admin(
            f"identity/oidc/role/{name}",
            {
                "key": name,
                "client_id": AUDIENCE,
                "ttl": lifetime,
                "template": '{"groups": {{identity.entity.groups.names}}}',
            },
        )

    def rotate(self):
        self.admin("identity/oidc/key/app/rotate", {})

    def token(self, role="app"):
        return self.request(f"/v1/identity/oidc/token/{role}", token=self.entity_token)["data"]["token"]

    def keys(self):
        return self.request(self.issuer + "/.well-known/keys")["keys"]
