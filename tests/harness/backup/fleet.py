# SPDX-License-Identifier: Apache-2.0
"""A three-node cluster that backs up to an S3 bucket, and writers that record their acknowledged writes. Used to
test the loss of all nodes."""

import base64
import hashlib
import json
import pathlib
import re
import shutil
import subprocess
import threading
import time

import grpc
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.backup.ceph import ACCESS_KEY, REGION, SECRET_KEY
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, Cluster, wait_for

DAY_MS = 24 * 3600 * 1000
KEYS_PER_WRITER = 40


class Fleet:
    """Makes a full backup at startup, and incremental backups continuously.

    s3: the fixture from conftest.py, used as the target "far". section: additional backup settings.
    """

    def __init__(self, s3, path, **section):
        self.s3, self.path = s3, pathlib.Path(path)
        self.cluster = Cluster(path, 3)
        public = self.path / "recovery.pub"
        made = subprocess.run(
            [STRONGROOM, "key", "generate", "recovery", "--out", public], check=True, capture_output=True, text=True
        )
        private = re.search(r"strongroom-recovery-private-\d \S+", made.stdout).group()
        self.recovery_key = self.secret("recovery.key", private + "\n")
        credentials = self.secret(
            "credentials", f"[default]\naws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = {SECRET_KEY}\n"
        )
        for node in self.cluster.nodes:
            node.backup = {
                "recovery_keys": [public],
                "full_interval": "1d",
                "jitter": "0",
                "incremental_interval": "300ms",
                "claim_timeout": "5s",
                **section,
                "targets": [
                    {
                        "name": "far",
                        "url": s3.url,
                        "endpoint": s3.ceph.endpoint,
                        "region": REGION,
                        "ca_file": s3.ceph.ca,
                        "credentials_file": credentials,
                    }
                ],
            }
            node.write_config()

    def secret(self, name, text):
        """Writes text to a private file and returns its path."""
        path = self.path / name
        path.touch(0o600)
        path.write_text(text)
        return path

    def start(self):
        self.cluster.start()
        wait_for(lambda: self.status()["full"].get("revision"), "the first full backup")

    def status(self):
        """Returns the target's status from `backup status`."""
        text = self.cluster.strongroom("backup", "status", "--json").stdout
        return json.loads(text)["targets"][0]

    def backed_up_revision(self):
        status = self.status()
        return max(status[kind].get("revision", 0) for kind in ("full", "incremental"))

    def wait_backed_up(self, revision):
        return wait_for(
            lambda: (found := self.backed_up_revision()) >= revision and found, f"revision {revision} to be backed up"
        )

    def objects(self):
        """Returns {name: content} for the bucket. Probe objects that vanish meanwhile are skipped."""
        client = self.s3.ceph.client()
        found = {key: client.read_if_there(self.s3.bucket, key) for key in client.keys(self.s3.bucket)}
        return {key: content for key, content in found.items() if content is not None}

    def destroy(self):
        """Kills all nodes at once and deletes their data."""
        for node in self.cluster.nodes:
            node.process.kill()
        for node in self.cluster.nodes:
            node.process.wait()
            node.process = None
            shutil.rmtree(node.data_dir)


class Journal:
    """Writers that put and delete their own keys, one call at a time and without retries. A writer stops at its
    first failure. Acknowledged writes are recorded with their revisions."""

    def __init__(self, nodes):
        self.acknowledged = []  # (revision, name, value); the value of a delete is None
        self.indeterminate = []  # (name, value) of writes with unknown outcome
        self.acknowledged_at = {}  # revision: time of the acknowledgment
        self.lock = threading.Lock()
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self._run, args=(node, number)) for number, node in enumerate(nodes)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.join()

    def join(self):
        for thread in self.threads:
            thread.join()

    def wait_more(self, count):
        """Waits for count more acknowledged writes, and returns the latest revision."""
        goal = len(self.acknowledged) + count
        wait_for(lambda: len(self.acknowledged) >= goal, f"{count} more writes")
        return max(revision for revision, _, _ in self.acknowledged)

    def _run(self, node, number):
        i = 0
        with node.channel() as channel:
            stub = rpc_pb2_grpc.KVStub(channel)
            while not self.stopping.is_set():
                i += 1
                name = f"k/{number}/{i % KEYS_PER_WRITER}".encode()
                value = f"{number}-{i}".encode() if i % 7 else None
                try:
                    revision = self._write(stub, name, value)
                except grpc.RpcError:
                    with self.lock:
                        self.indeterminate.append((name, value))
                    return
                if revision:
                    with self.lock:
                        self.acknowledged.append((revision, name, value))
                        self.acknowledged_at[revision] = time.monotonic()

    @staticmethod
    def _write(stub, name, value):
        if value is not None:
            return stub.Put(rpc_pb2.PutRequest(key=name, value=value), timeout=WAIT_TIMEOUT_S).header.revision
        response = stub.DeleteRange(rpc_pb2.DeleteRangeRequest(key=name), timeout=WAIT_TIMEOUT_S)
        return response.header.revision if response.deleted else 0

    def expected(self, revision):
        """Returns {name: (revision, value)} for the writes acknowledged up to revision."""
        state = {}
        for entry in sorted(self.acknowledged):
            if entry[0] <= revision:
                state[entry[1]] = (entry[0], entry[2])
        return state

    def compare(self, revision, records):
        """Asserts that records, {name: (revision, value)}, match the writes acknowledged up to revision. Only writes
        with unknown outcome may cause a difference."""
        state = self.expected(revision)
        for name in {*state, *records}:
            acknowledged, value = state.get(name, (0, None))
            found_at, found = records.get(name, (acknowledged, None))
            if (found_at, found) != (acknowledged, value):
                assert (name, found) in self.indeterminate and found_at >= acknowledged, (
                    f"{name}: holds {found} of {found_at}, and {value} of {acknowledged} was acknowledged"
                )


def records_of(node):
    """Returns (store revision, {name: (revision, value)}) for the keys under k/."""
    with node.channel() as channel:
        response = rpc_pb2_grpc.KVStub(channel).Range(
            rpc_pb2.RangeRequest(key=b"k/", range_end=b"k0"), timeout=WAIT_TIMEOUT_S
        )
    return response.header.revision, {kv.key: (kv.mod_revision, kv.value) for kv in response.kvs}


def lock_by_default(fleet):
    body = (
        b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"
        b"<DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>"
        b"</ObjectLockConfiguration>"
    )
    response = fleet.s3.ceph.client().call(
        "PUT",
        f"/{fleet.s3.bucket}",
        {"object-lock": ""},
        body,
        {"content-md5": base64.b64encode(hashlib.md5(body).digest()).decode()},
    )
    assert response.status == 200, response.body
