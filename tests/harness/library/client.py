# SPDX-License-Identifier: Apache-2.0
"""Calls libstrongroom from tests, through programs/library_remote.c.

STRONGROOM_LIBRARY_BUILD=DIR   use another build for the clients than for the nodes, such as build/asan
"""

import contextlib
import functools
import json
import os
import pathlib
import select
import subprocess
import threading
import time
import types

from harness.cluster import BUILD, WAIT_TIMEOUT_S, wait_for

PROGRAMS = pathlib.Path(os.environ.get("STRONGROOM_LIBRARY_BUILD", BUILD)) / "tests" / "harness" / "programs"
PREFIX, STALE, KEYS_ONLY, TRY, FAIL_FAST, REPEATABLE = 1 << 0, 1 << 2, 1 << 3, 1 << 8, 1 << 9, 1 << 10


def percentile(values, share):
    return sorted(values)[int(len(values) * share)]


def identity(pki, name="app"):
    return {"ca": pki.path("ca.crt"), "certificate": pki.path(f"{name}.crt"), "private_key": pki.path(f"{name}.key")}


def connect(cluster, nodes=None, **config):
    return Client(**{"endpoints": cluster.endpoints(nodes), **identity(cluster.pki), **config})


class Client(contextlib.AbstractContextManager):
    """Forwards calls such as client.put("k", "v", timeout_ms=5). A call must return the code `expect`; None accepts
    any. Watch events are returned as records."""

    nodes = ()  # not a library call: fixtures.py reads this attribute of every fixture

    def __init__(self, **config):
        # Memory in malloc's thread caches would count as heap in use.
        env = {**os.environ, "GLIBC_TUNABLES": "glibc.malloc.tcache_count=0"}
        self.process = subprocess.Popen(
            [PROGRAMS / "library_remote"], text=True, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )
        self.open(**{"timeout_ms": WAIT_TIMEOUT_S * 500, **config})

    def __exit__(self, *_):
        try:
            self.process.communicate(timeout=WAIT_TIMEOUT_S)
        finally:
            self.process.kill()
        assert self.process.returncode == 0

    def __getattr__(self, name):
        return functools.partial(self._call, name)

    def _call(self, name, key="", value="", expect="OK", **more):
        print(json.dumps({"call": name, "key": key, "value": value, **more}), file=self.process.stdin, flush=True)
        poller = select.poll()
        poller.register(self.process.stdout, select.POLLIN)
        assert poller.poll(WAIT_TIMEOUT_S * 1000), f"{name} hangs"
        result = json.loads(self.process.stdout.readline(), object_hook=lambda fields: types.SimpleNamespace(**fields))
        assert expect in (None, result.code), f"{name}: {result}"
        return result

    def values(self, count):
        """Reads the stream until it has returned at least count values."""
        values = []
        while len(values) < count:
            values += [record.value for record in self.next().records]
        return values

    def wait_reads_at(self, node):
        wait_for(lambda: is_from(self.get("none", expect="NOT_FOUND"), node), f"reads at {node.name}")


def is_from(result, node):
    return result.endpoint.endswith(f"{node.address}:{node.client_port}")


class Repeating:
    """Calls a function repeatedly on a thread. An exception is raised again when the `with` block exits."""

    def __init__(self, function, pause_s=0.01):
        self.times = []  # when each call returned
        self.failure = None
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self._run, args=(function, pause_s))

    def _run(self, function, pause_s):
        try:
            while not self.stopping.wait(pause_s):
                function()
                self.times.append(time.monotonic())
        except Exception as failure:
            self.failure = failure

    def wait_more(self):
        count = len(self.times) + 5
        wait_for(lambda: len(self.times) >= count or self.failure, "more calls")

    def __enter__(self):
        self.thread.start()
        self.wait_more()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.thread.join()
        if self.failure:
            raise self.failure
