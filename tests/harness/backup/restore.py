# SPDX-License-Identifier: Apache-2.0
"""A cluster with backups to restore from."""

import contextlib
import datetime
import hashlib
import json
import os
import re
import shutil
import subprocess
import time

from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, Cluster, wait_for
from harness.consistency import everything


def listing(directory):
    found = {}
    for path in sorted(directory.rglob("*")):
        with contextlib.suppress(FileNotFoundError):  # a running cluster replaces its heartbeats
            if path.is_file():
                found[str(path.relative_to(directory))] = hashlib.sha256(path.read_bytes()).hexdigest()
    return found


def time_between_writes():
    """Returns a time for --at that no earlier or later write shares."""
    time.sleep(0.01)
    now = datetime.datetime.now(datetime.timezone.utc)
    time.sleep(0.01)
    return now.isoformat(timespec="milliseconds")


class BackedUpCluster:
    """A cluster that backs up to a directory, and can be destroyed and restored."""

    def __init__(self, path, size=3, standbys=0, **cluster_options):
        self.path = path
        self.target = path / "target"
        self.target.mkdir()
        self.url = f"file://{self.target}"
        self.key = path / "recovery.key"
        self.cluster = Cluster(path, size, standbys=standbys, **cluster_options)
        self.public_key = path / "recovery.pub"
        made = subprocess.run(
            [STRONGROOM, "key", "generate", "recovery", "--out", self.public_key],
            check=True,
            capture_output=True,
            text=True,
        )
        private = re.search(r"strongroom-recovery-private-\d \S+", made.stdout).group()
        self.key.touch(mode=0o600)
        self.key.write_text(private + "\n")
        section = {
            "recovery_keys": [self.public_key],
            "jitter": "0",
            "incremental_interval": "500ms",
            "claim_timeout": "5s",
            "full_interval": "1d",
            "targets": [{"name": "far", "url": self.url}],
        }
        for node in self.cluster.nodes:
            node.backup = section
            node.write_config()
        self.node = None
        self.policy_options = ["--new-policy"]  # so that a restored cluster need not back up to the same target

    @property
    def nodes(self):  # for the logs of a failed test
        return self.cluster.nodes

    def revision(self):
        return everything(self.cluster.wait_leader())[0]

    def wait_backed_up(self):
        """Waits until all writes so far are backed up, and returns their revision."""
        revision = self.revision()

        def reached():
            text = self.cluster.strongroom("backup", "status", "--json").stdout
            target = json.loads(text)["targets"][0]
            return max(target[kind].get("revision", 0) for kind in ("full", "incremental")) >= revision

        wait_for(reached, f"revision {revision} to be backed up")
        return revision

    def end(self):
        for node in self.cluster.nodes:
            node.kill()
        for node in self.cluster.nodes:
            shutil.rmtree(node.data_dir)

    def words(self, *options, key=None):
        node = self.cluster.nodes[0]
        return [
            str(word)
            for word in (
                STRONGROOM,
                "backup",
                "restore",
                "--from",
                self.url,
                "--recovery-key",
                key or self.key,
                "--config",
                node.config_path,
                *self.policy_options,
                *options,
            )
        ]

    def restore(self, *options, **others):
        return subprocess.run(
            self.words(*options, **others), capture_output=True, text=True, timeout=WAIT_TIMEOUT_S, check=False
        )

    def start(self, backup=None):
        """Starts only the first node, on the restored data directory."""
        node = self.cluster.nodes[0]
        node.backup = backup
        if node in self.cluster.founders:
            node.listed = self.cluster.founders  # a later restore with a shorter list would need consent
        node.write_config()
        self.cluster.nodes = [node]
        node.start()
        self.cluster.wait_ready()
        return node


def write(cluster, first, count):
    with cluster.wait_leader().channel() as channel:
        stub = rpc_pb2_grpc.KVStub(channel)
        for i in range(first, first + count):
            stub.Put(rpc_pb2.PutRequest(key=f"k/{i}".encode(), value=os.urandom(300)), timeout=WAIT_TIMEOUT_S)
        stub.DeleteRange(rpc_pb2.DeleteRangeRequest(key=f"k/{first}".encode()), timeout=WAIT_TIMEOUT_S)
