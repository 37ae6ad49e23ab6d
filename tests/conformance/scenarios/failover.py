# SPDX-License-Identifier: Apache-2.0
"""Calls survive the loss of a node. Each test leaves the shared cluster complete."""

import signal
import threading

import pytest

from conformance.proxy import DISCONNECT
from harness.cluster import WAIT_TIMEOUT_S, free_port


class Failover:
    def test_endpoints_that_are_down(self, store, connect, subject):
        client = connect(
            [f"https://127.0.0.1:{free_port()}", store.nodes[0].endpoint, f"https://127.0.0.1:{free_port()}"]
        )
        keys = [f"{subject}{i}" for i in range(3)]
        store.check_written_once(subject, {key: client.put(key=key, value=b"")["revision"] for key in keys})

    def test_a_killed_leader(self, store, proxy, client, direct, subject):
        """It dies between a commit and its response, with the other writes of two clients at any stage."""
        leader, first = store.cluster.wait_leader(), threading.Lock()
        killed = threading.Event()

        def kill_after_a_commit(request):
            response = proxy.forward(request)
            if not (response.is_ok and first.acquire(blocking=False)):
                return response
            leader.kill()
            killed.set()
            return DISCONNECT

        for each in (client, direct):
            each.get(key=subject)
        proxy.rules["put"] = kill_after_a_commit
        try:
            puts = {}
            for i in range(48):
                if i == 32:  # the others start during the election
                    assert killed.wait(WAIT_TIMEOUT_S)
                puts[f"{subject}{i}"] = (direct if i % 4 else client).start("put", key=f"{subject}{i}", value=b"")
            revisions = {key: put.result()["revision"] for key, put in puts.items()}
        finally:
            if killed.is_set():
                leader.start()
                store.cluster.wait_ready()
        store.check_written_once(subject, revisions)

    @pytest.mark.parametrize("method", ["put", "range"])
    def test_a_frozen_node(self, store, proxy, client, subject, method):
        """The node that the library has chosen freezes with the request, and executes it after a newer write."""
        key, first, resumed = f"{subject}plan", threading.Lock(), threading.Event()

        def freeze(request):
            if not first.acquire(blocking=False):
                return proxy.forward(request)
            proxy.frozen.add(request.node)
            request.node.process.send_signal(signal.SIGSTOP)
            response = proxy.forward(request)
            resumed.set()
            return response

        proxy.rules[method] = freeze
        try:
            client.put(key=key, value=b"rest")
            if method == "range":
                assert client.get(key=key)["record"]["value"] == b"rest"
            client.put(key=key, value=b"walk")
        finally:
            for node in store.nodes:
                node.process.send_signal(signal.SIGCONT)
            store.cluster.wait_ready()
        assert resumed.wait(WAIT_TIMEOUT_S)
        assert store.values(key) == [b"rest", b"walk"]
        assert len(store.applied(key)) == 2
