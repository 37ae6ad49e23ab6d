# SPDX-License-Identifier: Apache-2.0
"""A cluster with protected keys, several administrators, and applications that its initial policy declares."""

import json

from harness.cluster import Cluster
from harness.command import cli_json

ADMINISTRATORS = ["root", "officer", "deputy"]  # only root has a user
# The application app may use the protected keys. The application rota is unrelated to them.
ACCESS = {
    "users": [{"name": "app", "roles": ["care"], "password": True}, {"name": "rota", "roles": ["rota"]}],
    "roles": [{"name": "care", "readwrite": ["person/", "notes/"]}, {"name": "rota", "readwrite": ["rota/"]}],
}


class ProtectedCluster(Cluster):
    """Has the subjects person/*/, audits reads of those and of notes/, and has a grace period of seven days."""

    def __init__(self, directory, size=1, **options):
        super().__init__(directory, size, auth={"required": True}, **options)
        for name in (*ADMINISTRATORS, "rota"):
            self.pki.client(name)
        self.caller = "root"
        self.top_level["access"] = ACCESS
        for node in self.nodes:
            node.administrators, node.subjects, node.grace_period_ms = ADMINISTRATORS, ["person/*/"], None
            node.audit = {"enabled": True, "read_prefixes": ["person/", "notes/"]}
            node.write_config()

    def run(self, client, line, **options):
        """Runs a command that must succeed, and returns its JSON lines."""
        return cli_json(self, *line.split(), client=client, **options)

    def error(self, client, line, **options):
        """Runs a command that must fail, and returns its standard error."""
        done = self.strongroom(*line.split(), client=client, check=False, **options)
        assert done.returncode != 0, done.stdout
        return done.stderr

    def agree(self, line, **options):
        """Runs a command as root that must become a pending action, and confirms that as officer."""
        self.run("officer", f"pending confirm {self.run('root', line, **options)[0]['pending_id']}")

    def declare(self, client, **sections):
        """Applies the current policy with these declarations, and returns the result."""
        path = self.dir / "declared.yaml"
        path.write_text(
            self.strongroom("policy", "show", client=client).stdout
            + "".join(f"{name}: {json.dumps(value)}\n" for name, value in sections.items())
        )
        return cli_json(self, "policy", "apply", path, client=client)[0]
