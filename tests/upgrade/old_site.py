# SPDX-License-Identifier: Apache-2.0
"""A cluster of the previous release, and the steps that upgrade it."""

import contextlib
import json
import subprocess

import yaml

from harness.backup.site import Site
from harness.cluster import ROOT, STRONGROOM, WAIT_TIMEOUT_S, wait_for
from harness.consistency import checks
from harness.external import conda
from harness.members import LEVEL
from upgrade import previous_release
from upgrade.version import PREVIOUS

ACCESS = {
    "users": [{"name": "app", "roles": ["care"]}],
    "roles": [{"name": "care", "readwrite": ["person/"], "erase": ["person/"]}],
}


class Upgrade(Site):
    """Nodes of the previous release, with backups, protected keys, and the policy of the Helm chart."""

    def __init__(self, path, size):
        super().__init__(path, size)
        self.old_build = previous_release.build()
        self.old_command, self.old_daemon = self.old_build / "cli/strongroom", self.old_build / "node/strongroomd"
        self.helm = conda.install("kubernetes-helm=4", "helm")
        self.policy = {
            "access": ACCESS,
            "backup": self.first.backup,
            "erasure": {"subjects": ["person/*/"]},
            "audit": {"read_prefixes": ["person/"]},
            "cluster": {"consistency_check_interval": "1s"},
        }
        self.cluster.caller = "root"
        for name in "root", "officer":
            self.cluster.pki.client(name)
        initial = self.render("config")["data"]["policy.yaml"]
        for node in self.nodes:
            node.program = self.old_daemon
            node.policy_path.write_text(initial)
        assert PREVIOUS in self.run_command("version", program=self.old_command).stdout

    def begin(self):
        for node in self.nodes:
            node.start()
        self.cluster.wait_ready()

    def run_command(self, *words, program=STRONGROOM, client="root", nodes=None, check=True):
        done = subprocess.run(
            [program, *map(str, words)],
            env=self.cluster.environment(nodes, client),
            capture_output=True,
            text=True,
            timeout=2 * WAIT_TIMEOUT_S,
            check=False,
        )
        assert not check or done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
        return done

    def json(self, line, **options):
        return json.loads(self.run_command(*line.split(), "-o", "json", **options).stdout.splitlines()[-1])

    def render(self, template, **sections):
        return yaml.safe_load(
            subprocess.check_output(
                [
                    self.helm,
                    "template",
                    "records",
                    ROOT / "deploy/kubernetes/chart",
                    "--is-upgrade",
                    "-f",
                    "-",
                    "-s",
                    f"templates/{template}.yaml",
                ],
                input=json.dumps({"policy": {**self.policy, **sections}}, default=str),
                text=True,
            )
        )

    def hook(self, sections=None, **options):
        """Applies the policy that the chart renders, as its sync job does."""
        path = self.path / "policy.yaml"
        path.write_text(self.render("config", **(sections or {}))["data"]["policy.yaml"])
        return self.run_command("policy", "apply", path, "--timeout", 60, **options)

    def replace(self, node, program):
        """Restarts the node as the runbook does. None stands for the new version."""
        assert node.stop() == 0, node.log()
        node.program = program
        node.start()
        self.run_command("member", "wait", node.name)
        self.cluster.wait_ready()
        wait_for(lambda: self.level_of(node) == (1 if program else LEVEL), f"{node.name} to publish its level")

    def level_of(self, node):
        return next(one["feature_level"] for one in self.json("member list")["members"] if one["name"] == node.name)

    def wait_level(self, level):
        for node in self.nodes:
            wait_for(
                lambda node=node: self.json("member list", nodes=[node])["feature_level"] == level, f"level {level}"
            )

    def compare(self, *programs):
        """The leader compares the members' state hashes. The first check that passes may have begun earlier."""
        passed = checks(self.cluster)
        wait_for(lambda: checks(self.cluster) >= passed + 3, "three consistency checks")
        assert self.cluster.etcdctl("alarm", "list").stdout == ""
        for node in self.nodes:
            for program in programs:
                self.run_command("audit", "verify", program=program, nodes=[node])

    @contextlib.contextmanager
    def load(self):
        """Runs applications with the previous library. No call may fail, or take effect twice."""
        library, keys = self.old_build / "client/lib", ["person/a/load", "person/b/load"]
        subprocess.run(
            [
                "cc",
                "-o",
                self.path / "load",
                ROOT / "tests/systems/load.c",
                f"-I{ROOT}/client/lib",
                f"-L{library}",
                f"-Wl,-rpath,{library}",
                "-lstrongroom",
            ],
            check=True,
        )
        writers = [
            subprocess.Popen(
                [self.path / "load", key],
                cwd=self.path,
                env=self.cluster.environment(),
                text=True,
                stdout=subprocess.PIPE,
            )
            for key in keys
        ]
        try:
            yield
        finally:
            (self.path / "stop").touch()
            counts = [writer.communicate(timeout=WAIT_TIMEOUT_S)[0].strip() for writer in writers]
        print("puts:", counts)
        assert counts == [str(self.json(f"get {key}", client="app")["version"]) for key in keys]
