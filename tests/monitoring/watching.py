# SPDX-License-Identifier: Apache-2.0
"""Runs a real Prometheus with Strongroom's rules, and a light load for it to observe."""

import contextlib
import itertools
import json
import subprocess
import threading
import urllib.parse
import urllib.request

import grpc
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import ATTEMPT_TIMEOUT_S, ROOT, WAIT_TIMEOUT_S, free_port, wait_for


class Prometheus(contextlib.AbstractContextManager):
    """It scrapes all nodes of @cluster each @interval_s. @job: more fields of the scrape job."""

    def __init__(self, cluster, interval_s, **job):
        self.address = f"127.0.0.1:{free_port()}"
        targets = [f"127.0.0.1:{node.admin_port}" for node in cluster.nodes]
        config = cluster.dir / "prometheus.yaml"
        config.write_text(
            json.dumps(
                {
                    "global": dict.fromkeys(["scrape_interval", "evaluation_interval"], f"{interval_s}s"),
                    "rule_files": [str(ROOT / "deploy" / "alerts.yaml")],
                    "scrape_configs": [{"job_name": "strongroom", "static_configs": [{"targets": targets}], **job}],
                }
            )
        )
        self.process = subprocess.Popen(
            [
                "prometheus",
                f"--config.file={config}",
                f"--web.listen-address={self.address}",
                f"--storage.tsdb.path={cluster.dir / 'prometheus'}",
                "--log.level=warn",
            ]
        )

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def get(self, path, **arguments):
        url = f"http://{self.address}/api/v1/{path}?{urllib.parse.urlencode(arguments)}"
        with urllib.request.urlopen(url, timeout=WAIT_TIMEOUT_S) as response:
            return json.load(response)["data"]

    def query(self, expression):
        return self.get("query", query=expression)["result"]

    def wait(self, expression):
        def result():
            with contextlib.suppress(OSError):  # it is starting
                return self.query(expression)

        return wait_for(result, expression)


@contextlib.contextmanager
def repeating(action, pause_s):
    """Call @action again and again, on a thread."""
    stop = threading.Event()

    def run():
        while not stop.wait(pause_s):
            action()

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


@contextlib.contextmanager
def light_load(node):
    """Up to 20 puts a second through @node. They may fail."""
    numbers = itertools.count()
    with node.channel() as channel:
        stub = rpc_pb2_grpc.KVStub(channel)

        def put():
            with contextlib.suppress(grpc.RpcError):
                stub.Put(
                    rpc_pb2.PutRequest(key=b"load/%d" % (next(numbers) % 100), value=b"x"), timeout=ATTEMPT_TIMEOUT_S
                )

        with repeating(put, 0.05):
            yield
