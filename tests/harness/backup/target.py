# SPDX-License-Identifier: Apache-2.0
"""Runs target_tool, which exposes storage/target/target.h, and parses its output."""

import dataclasses
import os
import pathlib
import random
import subprocess

from harness.backup.ceph import REGION, SECRET_KEY
from harness.cluster import BUILD, LONG_TIMEOUT_S, WAIT_TIMEOUT_S

TOOL = BUILD / "tests/backup/target_tool"
PREFIX = "cluster-a/db"
MIB = 1 << 20
DAY_MS = 24 * 3600 * 1000


def noise(size, seed=1):
    return random.Random(seed).randbytes(size)


@dataclasses.dataclass
class Object:
    name: str
    size: int
    modified_ms: int
    retain_until_ms: int
    expires_ms: int
    copy: str


class Outcome:
    def __init__(self, text):
        self.text = text
        lines = text.splitlines()
        self.objects = []
        for number, line in enumerate(lines):
            kind, *fields = line.split(" ")
            if kind == "object":
                self.objects.append(Object(fields[0], *map(int, fields[1:-1]), fields[-1]))
            elif kind == "deletion":
                self.deletion, self.remedy = fields[0], " ".join(fields[1:])
            elif kind == "cleaned":
                self.cleaned = int(fields[0])
            elif kind == "stats":
                self.requests, self.retries, self.sent, self.received = map(int, fields)
                self.status = lines[number + 1]
                self.message = "\n".join(lines[number + 2 :])
                break

    @property
    def names(self):
        return [an_object.name for an_object in self.objects]

    def expect(self, status="OK", text=""):
        """Asserts the status and a part of the message, and returns the outcome."""
        assert self.status == status and text in self.message, f"expected {status} {text!r}, got:\n{self.text[-2000:]}"
        return self


def start_tool(url, *arguments, environment=None, **settings):
    command = [
        TOOL,
        url,
        *(f"{name}={value}" for name, value in settings.items() if value is not None),
        *map(str, arguments),
    ]
    return subprocess.Popen(
        command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env={**os.environ, **(environment or {})}
    )


def outcome_of(process, timeout=LONG_TIMEOUT_S):
    out, errors = process.communicate(timeout=timeout)
    assert process.returncode in (0, 1) and not errors, f"{process.returncode}: {out}{errors}"
    outcome = Outcome(out)
    for secret in (SECRET_KEY, SECRET_KEY[:12]):
        assert secret not in out
    return outcome


class Target:
    """Runs the tool on one target. Subclasses set url and dir. They also provide stored(name) and write(name, content),
    and with versions or locks hide(name) and lock_mode(name), none of which use Strongroom's code."""

    settings = {}
    environment = {}
    small_parts = {"part_bytes": 5 * MIB}  # the settings for the smallest parts

    def start(self, *arguments, environment=None, url=None, **settings):
        return start_tool(
            url or self.url,
            *arguments,
            environment=self.environment if environment is None else environment,
            **{**self.settings, **settings},
        )

    def run(self, *arguments, **more):
        return outcome_of(self.start(*arguments, **more))

    def file(self, name, content):
        path = self.dir / name
        path.write_bytes(content)
        return path

    def put(self, name, content, *arguments, **more):
        return self.run("put", name, self.file("put", content), *arguments, **more)

    def get(self, name, *arguments, **more):
        """(outcome, bytes)"""
        path = self.dir / "got"
        outcome = self.run("get", name, path, *arguments, **more)
        return outcome, path.read_bytes()

    def copies(self, prefix=""):
        """Returns the sorted (name, kind of copy) that sr_target_list_versions reports."""
        return sorted((found.name, found.copy) for found in self.run("versions", prefix).expect().objects)


class DirectoryTarget(Target):
    small_parts = {}

    def __init__(self, directory):
        self.dir = pathlib.Path(directory)
        self.root = self.dir / "target"
        self.root.mkdir()
        self.url = f"file://{self.root}"

    def stored(self, name):
        return (self.root / name).read_bytes()

    def write(self, name, content):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_bytes(content)


class CloudTarget(Target):
    """A target in a bucket of harness.cloud."""

    def __init__(self, bucket, directory):
        self.bucket, self.server, self.url, self.dir = bucket, bucket.server, bucket.url, pathlib.Path(directory)
        self.settings = {**bucket.policy_settings, **bucket.node_settings, "max_attempts": 3}
        self.stored, self.write, self.hide = bucket.read, bucket.write, bucket.delete

    def lock_mode(self, name):
        return {"Unlocked": "GOVERNANCE", "Locked": "COMPLIANCE"}[self.bucket.current(name).lock_mode]


class S3Target(Target):
    def __init__(self, ceph, bucket, directory):
        self.ceph, self.bucket, self.dir = ceph, bucket, pathlib.Path(directory)
        self.client = ceph.client()
        self.url = f"s3://{bucket}/{PREFIX}"
        self.settings = {"endpoint": ceph.endpoint, "region": REGION, "ca_file": ceph.ca, "max_attempts": 4}
        self.environment = {"AWS_ACCESS_KEY_ID": self.client.access_key, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}

    def key(self, name):
        return f"{PREFIX}/{name}"

    def stored(self, name):
        """Reads the object with the independent S3 client."""
        return self.client.read(self.bucket, self.key(name))

    def write(self, name, content):
        assert self.client.call("PUT", f"/{self.bucket}/{self.key(name)}", body=content).status == 200

    def hide(self, name):
        assert self.client.call("DELETE", f"/{self.bucket}/{self.key(name)}").status == 204

    def lock_mode(self, name):
        return self.client.call("HEAD", f"/{self.bucket}/{self.key(name)}").headers["x-amz-object-lock-mode"]

    def s3cmd(self, *arguments):
        done = subprocess.run(
            [
                "s3cmd",
                "-c",
                "/dev/null",
                f"--access_key={self.client.access_key}",
                f"--secret_key={SECRET_KEY}",
                f"--host=localhost:{self.ceph.port}",
                f"--host-bucket=localhost:{self.ceph.port}",
                f"--region={REGION}",
                f"--ca-certs={self.ceph.ca}",
                *map(str, arguments),
            ],
            capture_output=True,
            text=True,
            timeout=WAIT_TIMEOUT_S,
        )
        assert done.returncode == 0, done.stderr
        return done.stdout
