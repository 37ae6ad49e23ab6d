# SPDX-License-Identifier: Apache-2.0
"""A cluster with backups, and spare machines that take over from it."""

import contextlib
import json
import pathlib
import re
import shutil
import subprocess

from harness.backup.restore import BackedUpCluster
from harness.backup.takeover import accept_losses, wait_announced
from harness.cluster import STRONGROOM, Cluster, wait_for


class Site(BackedUpCluster):
    """A cluster with backups, and spare machines to restore it on."""

    def __init__(self, path, size=1, standbys=0, claim_timeout="2s"):
        super().__init__(path, size, standbys)
        self.first = self.nodes[0]
        self.first.backup["claim_timeout"] = claim_timeout
        self.policy_options = []
        self.spares = []

    def run(self):
        for node in self.nodes:
            node.write_config()
        self.cluster.start()
        wait_for(self.first.policy_version, "the policy, which the backup must include")
        self.cluster.put("bed/7", "free")
        self.back_up(self.cluster)
        for target in self.first.backup["targets"]:
            wait_announced(pathlib.Path(target["url"].removeprefix("file://")), self.first.stored_cluster_id())

    def new_key(self, name):
        """Returns the files with the private and the public half of another key."""
        private, public = self.path / f"{name}.key", self.path / f"{name}.pub"
        made = subprocess.run(
            [STRONGROOM, "key", "generate", "recovery", "--out", public], check=True, capture_output=True, text=True
        )
        private.touch(mode=0o600)
        private.write_text(re.search(r"strongroom-recovery-private-\d \S+", made.stdout).group() + "\n")
        return private, public

    def add_target(self, name):
        (self.path / name).mkdir()
        self.first.backup["targets"].append({"name": name, "url": f"file://{self.path / name}"})
        return self.path / name

    def copy_target(self, name):
        """Returns the path of a copy of the target. A running node renames uploads and deletes heartbeats meanwhile, so
        this starts again if a file has vanished."""
        copy = self.path / name

        def attempt():
            try:
                return shutil.copytree(self.target, copy, ignore=shutil.ignore_patterns(".incoming-*"))
            except shutil.Error:
                shutil.rmtree(copy)
                return None

        return wait_for(attempt, "a copy of the target")

    def spare(self):
        """Returns a cluster of one node that is not started. It has another CA, as after a real disaster."""
        path = self.path / f"spare-{len(self.spares)}"
        path.mkdir()
        self.spares.append(Cluster(path, 1))
        return self.spares[-1]

    def restore_on(self, spare, *options):
        return spare.strongroom(
            "backup",
            "restore",
            "--from",
            self.url,
            "--recovery-key",
            self.key,
            "--config",
            spare.nodes[0].config_path,
            *options,
            check=False,
        )

    def restored(self, *expected_losses, spare=None):
        """Restores on a spare machine, starts that, and waits for its first backup."""
        spare = spare or self.spare()
        done = self.restore_on(spare)
        done = accept_losses(done, *expected_losses) if expected_losses else done
        assert done.returncode == 0, done.stdout + done.stderr
        spare.start()
        self.back_up(spare)
        wait_announced(self.target, spare.nodes[0].stored_cluster_id())
        return spare

    @staticmethod
    def back_up(cluster, targets=slice(None)):
        revision = cluster.revision()

        def reached():
            status = json.loads(cluster.strongroom("backup", "status", "--json", check=False).stdout)
            return all(
                max(target[kind].get("revision", 0) for kind in ("full", "incremental")) >= revision
                for target in status["targets"][targets]
            )

        wait_for(reached, f"revision {revision} to be backed up")

    def close(self):
        for cluster in self.cluster, *self.spares:
            print(*(f"--- {node.dir}\n{node.log()[-4000:]}" for node in cluster.nodes), sep="\n")
            cluster.close()


@contextlib.contextmanager
def unreachable(target):
    hidden = target.rename(target.with_name(f"{target.name}.hidden"))
    yield hidden
    hidden.rename(target)
