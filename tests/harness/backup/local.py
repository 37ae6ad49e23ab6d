# SPDX-License-Identifier: Apache-2.0
"""Clusters that back up to a local directory."""

import json
import subprocess
import urllib.request

import pytest

from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, Cluster, wait_for

DAY_MS = 86400000


class BackupCluster:
    """A three-node cluster that backs up to a directory."""

    def __init__(self, path, **section):
        self.target = path / "target"
        self.target.mkdir()
        self.cluster = Cluster(path, 3)
        public = path / "recovery.pub"
        subprocess.run([STRONGROOM, "key", "generate", "recovery", "--out", public], check=True, capture_output=True)
        self.section = {
            "recovery_keys": [public],
            "jitter": "0",
            "incremental_interval": "500ms",
            "claim_timeout": "2s",
            **section,
            "targets": [
                {"name": "far", "url": f"file://{self.target}", "region": "elsewhere", **section.get("target", {})}
            ],
        }
        self.section.pop("target", None)
        self.configure()

    def configure(self):
        for node in self.cluster.nodes:
            node.backup = self.section
            node.write_config()

    @property
    def nodes(self):  # for the logs of a failed test
        return self.cluster.nodes

    def command(self, *words, **options):
        return json.loads(self.cluster.strongroom("backup", *words, "--json", **options).stdout)

    def running(self):
        return [node for node in self.cluster.nodes if node.process is not None]

    def list(self):
        return self.command("list", nodes=self.running())

    def status(self, node=None):
        status = self.command("status", nodes=[node] if node else self.running())
        return status["targets"][0]

    def objects(self, kind):
        """Returns the names of the archives of this kind with a manifest, and of those without one."""
        names = {path.name for path in self.target.glob(f"*/{kind}/*")}
        complete = {name[:-4] for name in names if name.endswith(".srm")}
        archives = {name[:-4] for name in names if name.endswith(".sra")}
        assert complete <= archives
        return sorted(complete), sorted(archives - complete)

    def wait_full_backups(self, count):
        return wait_for(lambda: len(found := self.list()) >= count and found, f"{count} full backups")

    def member(self, node):
        return self.cluster.members(nodes=self.running())["members"][node.name]["id"]

    def page(self, node, path):
        url = f"http://127.0.0.1:{node.admin_port}/{path}"
        with urllib.request.urlopen(url, timeout=WAIT_TIMEOUT_S) as response:
            return response.read().decode()


@pytest.fixture
def backup_cluster(tmp_path):
    made = []

    def make(**section):
        made.append(BackupCluster(tmp_path, **section))
        return made[-1]

    yield make
    for each in made:
        each.cluster.close()


def backup_settings(node, *names, **more):
    key = node.dir / "recovery"
    if not key.exists():
        node.cluster.strongroom("key", "generate", "recovery", "--out", key)
    for name in names:
        (node.dir / name).mkdir(exist_ok=True)
    return {
        "backup": {
            "recovery_keys": [key],
            "jitter": "0",
            "claim_timeout": "2s",
            **more,
            "targets": [{"name": name, "url": f"file://{node.dir / name}", "region": "far"} for name in names],
        }
    }
