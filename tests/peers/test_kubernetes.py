# SPDX-License-Identifier: Apache-2.0
"""Runs Kubernetes' unmodified storage tests with Strongroom as their etcd.

Each test starts an etcd through the package `embed`. kubernetes/server replaces that package and requests a
server from this file.
"""

import contextlib
import json
import os
import re
import socketserver
import subprocess
import tempfile
import threading

from harness.cluster import Cluster
from harness.etcd import Etcd
from harness.external.go import program


@contextlib.contextmanager
def strongroom(directory, progress_ms):
    with contextlib.closing(Cluster(directory, 1, client={"watch_progress_interval": f"{progress_ms}ms"})) as cluster:
        cluster.start()
        yield {
            "Endpoints": [cluster.nodes[0].endpoint],
            "CA": cluster.pki.path("ca.crt"),
            "Cert": cluster.pki.path("app.crt"),
            "Key": cluster.pki.path("app.key"),
        }


def newest_etcd():
    path = program("etcd")

    @contextlib.contextmanager
    def start(directory, progress_ms):
        with Etcd(
            f"{directory}/etcd",
            f"--watch-progress-notify-interval={progress_ms}ms",
            "--unsafe-no-fsync",
            "--heartbeat-interval=10",
            "--election-timeout=100",
            program=path,
        ) as etcd:
            yield {"Endpoints": [f"http://127.0.0.1:{etcd.port}"]}

    return start


def run_tests(start_server, tmp_path, pattern="."):
    """The names of the tests by their result, and the process."""

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            with (
                tempfile.TemporaryDirectory(dir=tmp_path) as directory,
                start_server(directory, int(self.rfile.readline())) as server,
            ):
                self.wfile.write(json.dumps(server).encode())
                self.rfile.read()

    command = [program("kubernetes"), "-test.v", "-test.timeout=30m", "-test.run", pattern]
    name = f"strongroom-test-servers-{os.getpid()}"
    with socketserver.ThreadingUnixStreamServer(f"\0{name}", Handler) as servers:
        threading.Thread(target=servers.serve_forever, daemon=True).start()
        done = subprocess.run(
            command,
            env={**os.environ, "STRONGROOM_SERVERS": f"@{name}"},
            text=True,
            errors="replace",
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        servers.shutdown()
    return {
        result: set(re.findall(rf"^ *--- {result}: (\S+)", done.stdout, re.M)) for result in ("PASS", "FAIL", "SKIP")
    }, done


def test_storage_tests_of_kubernetes(tmp_path, record_property):
    ours, done = run_tests(strongroom, tmp_path)
    (tmp_path / "output").write_text(done.stdout)
    assert re.search(r"^(PASS|FAIL)$", done.stdout, re.M), done.stdout[-4000:]  # the run completed
    if ours["FAIL"]:  # only tests that also fail on etcd may fail
        tops = "|".join({name.partition("/")[0] for name in ours["FAIL"]})
        theirs, _ = run_tests(newest_etcd(), tmp_path, f"^({tops})$")
        assert ours["FAIL"] - theirs["FAIL"] == set(), f"see {tmp_path / 'output'}"
    assert len(ours["PASS"]) > 500
    record_property("figures", ", ".join(f"{result} {len(names)}" for result, names in ours.items()))
