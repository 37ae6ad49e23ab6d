# SPDX-License-Identifier: Apache-2.0
"""A cluster configured by `strongroom cluster init`."""

import os
import pathlib
import re
import socket
import subprocess
from contextlib import ExitStack

import pytest

from harness.cluster import STRONGROOM, STRONGROOMD, WAIT_TIMEOUT_S, free_port, wait_for

NODES = [f"--node=n{i},z{i},127.0.0.{i}" for i in (1, 2, 3)]


def run(*words, **options):
    return subprocess.run([STRONGROOM, *words], capture_output=True, text=True, input="", **options)


def openssl(words):
    subprocess.run(["openssl", *words.split()], check=True, capture_output=True)


class Initialized:
    """The output of init in the current directory, with only paths and ports changed."""

    def __init__(self, stack, *options):
        self.stack = stack
        self.processes = {}
        self.made = run("cluster", "init", "--name=r", "--out=r", *NODES, *options)
        assert self.made.returncode == 0, self.made.stderr
        self.ports = {port: free_port() for port in ("2379", "2380", "2381")}
        self.page_ports = {i: free_port() for i in (1, 2, 3)}

    def configure(self, i):
        """Returns the path of the node's configuration."""
        etc = pathlib.Path(f"r/n{i}").resolve()
        ports = {**self.ports, "2382": self.page_ports[i]}
        text = re.sub(r":(23\d\d)\b", lambda m: f":{ports[m[1]]}", (etc / "strongroom.yaml").read_text())
        text = text.replace("/etc/strongroom", str(etc)).replace("/var/lib/strongroom", f"{etc}/data")
        text = text.replace("0.0.0.0", f"127.0.0.{i}").replace("cluster:\n", "cluster:\n  bootstrap_delay: 0\n")
        (etc / "here").write_text(text + "storage: {disk_reserve_bytes: 1048576}\n")
        return etc / "here"

    def start(self, i):
        etc = self.configure(i).parent
        with open(etc / "log", "w") as log:
            process = self.stack.enter_context(subprocess.Popen([STRONGROOMD, "--config", etc / "here"], stderr=log))
        self.stack.callback(process.kill)
        self.processes[f"n{i}"] = process

    def permit_bootstrap(self, i):
        run("node", "permit-bootstrap", "--config", self.configure(i), check=True)

    def start_all(self):
        """Returns as soon as one client port is open, before the cluster has a leader. Only a node that has never been
        started gets the permission to bootstrap."""
        for i in (1, 2, 3):
            if f"n{i}" not in self.processes:
                self.permit_bootstrap(i)
            self.start(i)

        def is_open():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self.ports["2379"])) == 0

        wait_for(is_open, "the client port of n1")

    def call(self, stem, *words, **settings):
        endpoints = ",".join(f"127.0.0.{i}:{self.ports['2379']}" for i in (1, 2, 3))
        settings.update(
            ENDPOINTS=endpoints,
            CACERT="r/operator/ca.crt",
            CERT=f"{stem}.crt",
            KEY=f"{stem}.key",
            TIMEOUT=str(WAIT_TIMEOUT_S),
            PROFILE="",
        )
        return run(*words, env={**os.environ, **{f"STRONGROOM_{name}": value for name, value in settings.items()}})

    def root(self, *words, **settings):
        return self.call("r/operator/root", *words, **settings)


@pytest.fixture
def stack(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with ExitStack() as made:
        yield made
