# SPDX-License-Identifier: Apache-2.0
"""Azurite and fake-gcs-server on loopback, with the interface of bucket.py.

Each is installed on first use in the user's cache (harness/external/cache.py).
"""

import contextlib
import http.client
import json
import os
import pathlib
import socket
import subprocess
import time
import urllib.parse

from harness.backup.ceph import exit_with_parent
from harness.cloud import azure_auth
from harness.cloud.bucket import TOKEN_CREDENTIALS, Bucket, Server
from harness.cloud.model import Request, http_date
from harness.cluster import LONG_TIMEOUT_S, WAIT_TIMEOUT_S, free_port, wait_for
from harness.external import go, npm


class Emulator(Server):
    environment = {}
    process = None

    def start(self):
        self.port = free_port()
        self.endpoint = f"http://127.0.0.1:{self.port}"
        with open(self.dir / "log", "wb") as log:
            self.process = subprocess.Popen(
                self.command(),
                cwd=self.dir,
                env={**os.environ, **self.environment},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                preexec_fn=exit_with_parent,
            )
        wait_for(self.listens, "the emulator to listen", LONG_TIMEOUT_S)

    def listens(self):
        assert self.process.poll() is None, (self.dir / "log").read_text()[-3000:]
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def close(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def call(self, method, path, query, body=b"", headers=None):
        """Sends a request that must succeed, and returns the body of the response."""
        with contextlib.closing(
            http.client.HTTPConnection("127.0.0.1", self.port, timeout=WAIT_TIMEOUT_S)
        ) as connection:
            connection.request(method, f"{path}?{urllib.parse.urlencode(query)}".rstrip("?"), body, headers or {})
            response = connection.getresponse()
            content = response.read()
        assert response.status < 300, (response.status, content)
        return content


class AzuriteContainer(Bucket):
    def call(self, method, name, query, body=b"", headers=None):
        return self.server.call(
            method, f"/{Azurite.ACCOUNT}/{self.name}/{urllib.parse.quote(self.key(name))}", query, body, headers
        )

    def read(self, name):
        return self.call("GET", name, {})

    def write(self, name, content):
        self.call("PUT", name, {}, content, {"x-ms-blob-type": "BlockBlob"})

    def delete(self, name):
        self.call("DELETE", name, {})

    def snapshot(self, name):
        self.call("PUT", name, {"comp": "snapshot"})

    def sas(self, *arguments, **options):
        return azure_auth.make_sas(Azurite.ACCOUNT, self.name, *arguments, **options)


class Azurite(Emulator):
    ACCOUNT = "strongroomtest"
    environment = {"AZURITE_ACCOUNTS": f"{ACCOUNT}:{azure_auth.ACCOUNT_KEY}"}

    def command(self):
        return [
            npm.node(),
            npm.install("azurite", pathlib.Path(__file__).parent / "npm") / "node_modules/.bin/azurite-blob",
            "--blobHost",
            "127.0.0.1",
            "--blobPort",
            str(self.port),
            "--inMemoryPersistence",
            "--disableTelemetry",
        ]

    def call(self, method, path, query, body=b"", headers=None):
        headers = {
            "x-ms-date": http_date(time.time()),
            "x-ms-version": azure_auth.API_VERSION,
            "content-length": str(len(body)),
            **(headers or {}),
        }
        headers["authorization"] = azure_auth.shared_key(self.ACCOUNT, Request(method, path, query, headers, body))
        return super().call(method, path, query, body, headers)

    def make_bucket(self, name=None):
        name = name or f"container-{next(self.numbers)}"
        self.call("PUT", f"/{self.ACCOUNT}/{name}", {"restype": "container"})
        return AzuriteContainer(
            self, name, f"azure://{self.ACCOUNT}/{name}", "uksouth", azure_auth.key_credentials(self.ACCOUNT)
        )


class FakeGcsBucket(Bucket):
    def path(self, name):
        return f"/storage/v1/b/{self.name}/o/{urllib.parse.quote(self.key(name), safe='')}"

    def read(self, name):
        return self.server.call("GET", self.path(name), {"alt": "media"})

    def delete(self, name):
        self.server.call("DELETE", self.path(name), {})

    def write(self, name, content):
        self.server.call(
            "POST", f"/upload/storage/v1/b/{self.name}/o", {"uploadType": "media", "name": self.key(name)}, content
        )


class FakeGcs(Emulator):
    def command(self):
        return [
            go.install("github.com/fsouza/fake-gcs-server", "v1.56.1"),
            "-scheme",
            "http",
            "-host",
            "127.0.0.1",
            "-port",
            str(self.port),
            "-backend",
            "memory",
            "-public-host",
            f"127.0.0.1:{self.port}",
            "-external-url",
            self.endpoint,
        ]

    def make_bucket(self, name=None, versioning=False):
        name = name or f"bucket-{next(self.numbers)}"
        self.call(
            "POST", "/storage/v1/b", {}, json.dumps({"name": name, "versioning": {"enabled": versioning}}).encode()
        )
        return FakeGcsBucket(self, name, f"gs://{name}", "us-central1", TOKEN_CREDENTIALS)
