# SPDX-License-Identifier: Apache-2.0
"""Runs Vault as a company's CA, and Vault Agent, which renews certificates."""

import json
import pathlib
import subprocess

from harness.external import conda
from harness.identity.vault import Vault

DOMAIN = "records.corp.example"


class VaultPki(Vault):
    """The role "node" certifies only names below DOMAIN, and the role "client" only the cluster's clients. The CA's
    certificate is in root_file."""

    def start(self):
        super().start()
        self.admin("sys/mounts/pki", {"type": "pki"})
        root = self.admin("pki/root/generate/internal", {"common_name": "Corp CA", "key_type": "ec", "ttl": "700h"})
        self.root_file = self.dir / "corp-ca.crt"
        self.root_file.write_text(root["data"]["certificate"] + "\n")
        # By default, a certificate starts 30 s early, which would be most of a short lifetime.
        shared = {"key_type": "ec", "allow_wildcard_certificates": False, "not_before_duration": "1s"}
        self.admin("pki/roles/node", {**shared, "allowed_domains": DOMAIN, "allow_subdomains": True})
        clients = {"allowed_domains": "root,officer,failover,care", "allow_bare_domains": True, "server_flag": False}
        self.admin("pki/roles/client", {**shared, **clients})

    def sign(self, request):
        """Saves the certificate for the signing request FILE.csr as FILE.crt. Raises Rejected."""
        request = pathlib.Path(request)
        role = "node" if request.stem == "node" else "client"
        signed = self.admin(f"pki/sign/{role}", {"csr": request.read_text(), "ttl": "24h"})
        request.with_suffix(".crt").write_text(signed["data"]["certificate"] + "\n")

    def start_agent(self, stack, templates, threshold):
        """Renews each of the template stanzas after the share threshold of its lifetime, until stack closes."""
        (self.dir / "token").write_text(self.secrets["root_token"])
        config = {
            "vault": {"address": self.url, "ca_cert": str(self.ca_file)},
            "auto_auth": {"method": [{"type": "token_file", "config": {"token_file_path": str(self.dir / "token")}}]},
            "template_config": {"lease_renewal_threshold": threshold},
            "template": templates,
        }
        (self.dir / "agent.json").write_text(json.dumps(config))
        command = [conda.install("vault=2.0.1", "vault"), "agent", f"-config={self.dir}/agent.json"]
        with open(self.dir / "agent.log", "wb") as log:
            agent = stack.enter_context(subprocess.Popen(command, stdout=log, stderr=log))
        stack.callback(agent.kill)
        return agent
