# SPDX-License-Identifier: Apache-2.0
"""Tests that a flood of the admin port cannot block health probes, which would make a supervisor restart the node."""

import http.client
import time

import pytest

from attack.tools import Flood

HALF_A_REQUEST = b"GET /livez HTTP/1.1\r\nHost: x\r\nX-Slow: "


def probe(node, path="/livez"):
    """Probes as a supervisor does, with a 2 s timeout."""
    connection = http.client.HTTPConnection("127.0.0.1", node.admin_port, timeout=2)
    try:
        connection.request("GET", path)
        return connection.getresponse().status
    finally:
        connection.close()


@pytest.mark.parametrize("words", [b"", HALF_A_REQUEST], ids=["silent", "half-a-request"])
def test_probes_get_through(shared, words):
    """Opens more slow connections than the limit, from the same address as the probes."""
    node = shared.nodes[0]
    with Flood(node, "admin", 200, words, source="127.0.0.1", rate=300) as flood:
        while flood.opened < 200:
            time.sleep(0.05)
        for _ in range(20):
            assert probe(node) == 200
            time.sleep(0.05)


def test_a_slow_request_times_out(shared):
    """Sending one byte per second does not extend the request timeout."""
    node = shared.nodes[0]
    with Flood(node, "admin", 1, HALF_A_REQUEST) as flood:
        began = time.monotonic()
        while flood.opened < 2:  # it opens another one when the first is closed
            for connection in flood.open:
                try:
                    connection.send(b"x")
                except OSError:
                    pass
            time.sleep(1)
            assert time.monotonic() - began < 20
