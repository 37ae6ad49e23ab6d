# SPDX-License-Identifier: Apache-2.0
"""MinIO, SeaweedFS, and rclone as S3 servers on loopback, with TLS. They have the interface of Ceph in
ceph.py. Each is installed once from conda-forge, into the user's cache."""

import json
import os
import pathlib
import shutil
import subprocess

from harness.backup.ceph import ACCESS_KEY, REGION, SECRET_KEY, exit_with_parent, make_certificates, responds
from harness.backup.s3 import Client
from harness.cluster import LONG_TIMEOUT_S, free_port, wait_for
from harness.external.conda import install


class Server:
    environment = {}

    def __init__(self, directory):
        self.dir = pathlib.Path(directory)
        self.port = free_port()
        self.endpoint = f"https://localhost:{self.port}"
        self.ca = self.dir / "ca.pem"
        self.process = None

    def client(self):
        return Client("localhost", self.port, self.ca, ACCESS_KEY, SECRET_KEY, REGION)

    def start(self):
        """Does not wait until it is ready."""
        make_certificates(self.dir)
        (self.dir / "data").mkdir()
        with open(self.dir / "log", "wb") as log:
            self.process = subprocess.Popen(
                self.command(),
                cwd=self.dir,
                env={**os.environ, "HOME": str(self.dir), **self.environment},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                preexec_fn=exit_with_parent,
            )

    def wait_ready(self):
        def serves():
            assert self.process.poll() is None, (self.dir / "log").read_text()[-3000:]
            return responds(self.client())

        wait_for(serves, "the S3 server to respond", LONG_TIMEOUT_S)

    def close(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()


class Minio(Server):
    environment = {
        "MINIO_ROOT_USER": ACCESS_KEY,
        "MINIO_ROOT_PASSWORD": SECRET_KEY,
        "MINIO_SITE_REGION": REGION,
        "MINIO_BROWSER": "off",
        "MINIO_UPDATE": "off",
    }

    def command(self):
        (self.dir / "certs").mkdir()
        shutil.copy(self.dir / "server.pem", self.dir / "certs/public.crt")
        shutil.copy(self.dir / "server.key", self.dir / "certs/private.key")
        return [
            install("minio-server=2025.01.20.14.49.07", "minio"),
            "server",
            "--certs-dir",
            "certs",
            "--address",
            f"127.0.0.1:{self.port}",
            "data",
        ]


class SeaweedFS(Server):
    def command(self):
        (self.dir / "s3.json").write_text(
            json.dumps(
                {
                    "identities": [
                        {
                            "name": "test",
                            "actions": ["Admin", "Read", "Write", "List"],
                            "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}],
                        }
                    ]
                }
            )
        )
        ports = [
            f"-{name}={free_port()}"
            for name in (
                "master.port",
                "master.port.grpc",
                "volume.port",
                "volume.port.grpc",
                "filer.port",
                "filer.port.grpc",
                "s3.port.grpc",
            )
        ]
        return [
            install("seaweedfs=4.18", "weed"),
            "server",
            "-dir=data",
            "-ip=127.0.0.1",
            "-ip.bind=127.0.0.1",
            *ports,
            "-master.peers=none",
            "-master.volumeSizeLimitMB=16",
            "-volume.max=200",
            "-volume.minFreeSpace=0",
            "-s3",
            f"-s3.port={self.port}",
            "-s3.port.iceberg=0",
            "-s3.config=s3.json",
            "-s3.cert.file=server.pem",
            "-s3.key.file=server.key",
        ]


class Rclone(Server):
    def command(self):
        return [
            install("rclone=1.73.3", "rclone"),
            "serve",
            "s3",
            "--config",
            "/dev/null",
            "--addr",
            f"127.0.0.1:{self.port}",
            "--cert",
            "server.pem",
            "--key",
            "server.key",
            "--auth-key",
            f"{ACCESS_KEY},{SECRET_KEY}",
            "data",
        ]
