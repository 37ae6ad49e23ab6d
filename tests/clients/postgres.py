# SPDX-License-Identifier: Apache-2.0
"""PostgreSQL servers: a single one, and those whose leader Patroni finds through Strongroom."""

import contextlib
import json
import os
import pathlib
import pwd
import shutil
import signal
import subprocess
import tempfile
import urllib.request

from harness.cluster import ATTEMPT_TIMEOUT_S, WAIT_TIMEOUT_S, free_port, to_yaml, wait_for

BINARIES = sorted(pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb"))
# Patroni's minimum values. It requires ttl >= loop_wait + 2 * retry_timeout.
TTL_S = 20
PASSWORD = "only-for-tests"


def why_not():
    """Why these tests cannot run here, or None."""
    if shutil.which("patroni") is None or not BINARIES:
        return "patroni or postgresql is not installed"
    if os.geteuid() == 0 and shutil.which("setpriv") is None:
        return "PostgreSQL does not run as root, and setpriv is missing"
    return None


def as_server_user():
    """Returns the prefix for a command of the server, which does not run as root."""
    if os.geteuid() != 0:
        return []
    account = pwd.getpwnam("postgres")
    return ["setpriv", f"--reuid={account.pw_uid}", f"--regid={account.pw_gid}", "--clear-groups"]


@contextlib.contextmanager
def single_server():
    """Runs an empty server on a Unix socket, and yields its connection string."""
    programs = BINARIES[-1].parent
    # The server's user cannot enter pytest's directory.
    with tempfile.TemporaryDirectory(prefix="sr-postgres-") as directory:
        if os.geteuid() == 0:
            shutil.chown(directory, "postgres", "postgres")
        subprocess.run(
            [
                *as_server_user(),
                programs / "initdb",
                "--no-sync",
                "--no-locale",
                "--auth=trust",
                "--username=postgres",
                directory,
            ],
            cwd="/",
            check=True,
            stdout=subprocess.DEVNULL,
        )
        address = f"host={directory} port=5432 user=postgres"
        with subprocess.Popen(
            [
                *as_server_user(),
                programs / "postgres",
                "-D",
                directory,
                "-k",
                directory,
                "--port=5432",
                "--listen_addresses=",
                "--fsync=off",
                "--shared_buffers=16MB",
                "--log_min_messages=fatal",
            ],
            cwd="/",
        ) as server:
            try:
                wait_for(lambda: subprocess.call([programs / "pg_isready", "-qd", address]) == 0, "PostgreSQL to start")
                yield address
            finally:
                server.send_signal(signal.SIGQUIT)  # it stops its child processes too


class Postgres:
    """One PostgreSQL server and the Patroni that manages it."""

    def __init__(self, directory, name, cluster, user=None, password=None):
        self.name = name
        self.dir = pathlib.Path(directory) / name
        self.dir.mkdir(mode=0o755)
        self.port = free_port()
        self.rest_port = free_port()
        self.process = None
        self.log_path = self.dir / "log"
        store = self.store(cluster)
        if user is not None:
            store |= {"username": user, "password": password}
        (self.dir / "patroni.yml").write_text(to_yaml(self.config(store)) + "\n")
        if os.geteuid() == 0:
            for path in [self.dir, *self.dir.iterdir()]:
                shutil.chown(path, "postgres", "postgres")

    def store(self, cluster):
        for file in ("ca.crt", "app.crt", "app.key"):
            (self.dir / file).write_bytes(cluster.pki.read(file))
        (self.dir / "app.key").chmod(0o600)
        return {
            "hosts": [f"127.0.0.1:{node.client_port}" for node in cluster.nodes],
            "protocol": "https",
            "cacert": self.dir / "ca.crt",
            "cert": self.dir / "app.crt",
            "key": self.dir / "app.key",
        }

    def config(self, store):
        return {
            "scope": self.dir.parent.name,
            "name": self.name,
            "restapi": {"listen": f"127.0.0.1:{self.rest_port}", "connect_address": f"127.0.0.1:{self.rest_port}"},
            "etcd3": store,
            "bootstrap": {
                "dcs": {"ttl": TTL_S, "loop_wait": 2, "retry_timeout": 9, "postgresql": {"use_pg_rewind": True}},
                "initdb": [{"encoding": "UTF8"}, "data-checksums"],
            },
            "postgresql": {
                "listen": f"127.0.0.1:{self.port}",
                "connect_address": f"127.0.0.1:{self.port}",
                "data_dir": self.dir / "data",
                "bin_dir": BINARIES[-1].parent,
                "pgpass": self.dir / "pgpass",
                "parameters": {"unix_socket_directories": self.dir, "fsync": "off", "shared_buffers": "16MB"},
                "pg_hba": [
                    "local all all trust",
                    "host all all 127.0.0.1/32 md5",
                    "host replication replicator 127.0.0.1/32 md5",
                ],
                "authentication": {
                    "superuser": {"username": "postgres", "password": PASSWORD},
                    "replication": {"username": "replicator", "password": PASSWORD},
                },
            },
        }

    def start(self):
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                [*as_server_user(), "patroni", self.dir / "patroni.yml"],
                cwd=self.dir,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    def kill(self):
        """Simulates machine loss by killing Patroni and all PostgreSQL processes."""
        if self.process is None:
            return
        postmaster = self.dir / "data/postmaster.pid"
        if postmaster.exists():
            pid = int(postmaster.read_text().split()[0])
            try:
                os.killpg(os.getpgid(pid), signal.SIGKILL)
            except ProcessLookupError:
                pass
        try:
            os.killpg(self.process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
        self.process.wait()
        self.process = None

    def state(self):
        """Returns Patroni's status for this server, or {} if it does not respond."""
        try:
            with urllib.request.urlopen(
                f"http://127.0.0.1:{self.rest_port}/patroni", timeout=ATTEMPT_TIMEOUT_S
            ) as response:
                return json.load(response)
        except OSError:
            return {}

    def leads(self):
        state = self.state()
        return state.get("role") in ("master", "primary") and state.get("state") == "running"

    def takes_writes(self):
        """Whether this server is the primary and its passwords have been set."""
        try:
            return self.leads() and self.sql("select pg_is_in_recovery()") == "f"
        except subprocess.CalledProcessError:
            return False

    def sql(self, text):
        return subprocess.run(
            ["psql", "-h", "127.0.0.1", "-p", str(self.port), "-U", "postgres", "-At", "-c", text, "postgres"],
            env={**os.environ, "PGPASSWORD": PASSWORD},
            capture_output=True,
            text=True,
            check=True,
            timeout=WAIT_TIMEOUT_S,
        ).stdout.strip()

    def wait_follows(self, leader):
        def follows():
            count = leader.sql("select count(*) from pg_stat_replication where state = 'streaming'")
            return self.state().get("role") in ("replica", "standby") and int(count) >= 1

        wait_for(follows, f"{self.name} to follow {leader.name}")
