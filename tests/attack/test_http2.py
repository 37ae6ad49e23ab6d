# SPDX-License-Identifier: Apache-2.0
"""Tests HTTP/2 abuse just beyond each limit: the connection is closed or throttled, other clients are unaffected,
and memory stays bounded."""

import itertools
import os
import socket
import ssl

import pytest

from attack.tools import listen, tls_connect
from harness import http2
from harness.cluster import WAIT_TIMEOUT_S
from harness.http2 import (
    CONTINUATION,
    END_HEADERS,
    END_STREAM,
    HEADERS,
    INITIAL_WINDOW_SIZE,
    PING,
    PREFACE,
    RST_STREAM,
    frame,
    settings,
)

RANGE = b"/etcdserverpb.KV/Range"
MIB = 1 << 20


@pytest.fixture
def node(shared):
    """Checks afterward that the cluster still serves and that the node's memory grew little."""
    node = shared.nodes[0]
    before = resident(node)
    yield node
    shared.still_serves()
    assert resident(node) - before < 64 * MIB


def resident(node):
    with open(f"/proc/{node.process.pid}/statm", encoding="ascii") as statm:
        return int(statm.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")


@pytest.fixture
def stream(shared, node):
    with tls_connect(shared, "client", (shared.pki.path("app.crt"), shared.pki.path("app.key")), node) as stream:
        stream.sendall(PREFACE + settings())
        yield stream


def send(stream, data):
    """Returns False if the node has closed the connection or stopped reading."""
    try:
        stream.sendall(data)
        return True
    except (ssl.SSLError, ConnectionError, socket.timeout):
        return False


def expect_end(stream):
    """Expects the node to close the connection before its keepalive would, after two minutes."""
    stream.settimeout(WAIT_TIMEOUT_S)
    listen(stream)


def test_rapid_reset(stream):
    """CVE-2023-44487: calls that are reset in the moment they are made. 4,096 at once are fine."""
    for call in range(1, 2 * 12000, 2):
        if not send(
            stream,
            frame(HEADERS, END_HEADERS, call, http2.request(RANGE))
            + frame(RST_STREAM, stream=call, payload=b"\0\0\0\x08"),
        ):
            break
    expect_end(stream)


def test_headers_without_an_end(stream):
    """CVE-2024-27316: one header block of more than 16 KiB, in pieces."""
    block = http2.field(b"x-more", b"y" * 100)
    send(stream, frame(HEADERS, END_STREAM, 1, http2.request(RANGE)))
    for _ in range(300):
        if not send(stream, frame(CONTINUATION, 0, 1, block)):
            break
    expect_end(stream)


def test_too_many_settings(stream):
    """More than 32 in one frame."""
    send(stream, settings(*[(INITIAL_WINDOW_SIZE, 65535)] * 33))
    expect_end(stream)


@pytest.mark.parametrize("what", [frame(PING, payload=b"12345678"), settings()], ids=["ping", "settings"])
def test_unread_acknowledgments(stream, what):
    """Each frame requires an acknowledgment. More than 1,000 unsent ones close the connection."""
    send(stream, what * 100000)
    expect_end(stream)


def test_responses_read_byte_by_byte(shared, stream):
    """Responses of 1 MB go into windows of one byte. Once five are queued, which is more than a connection may have, its
    further calls must wait."""

    def get(calls):
        stream.sendall(b"".join(http2.call(call, RANGE, b"\x0a\x05large") for call in calls))

    def responses_until_ping():
        stream.sendall(frame(PING, payload=b"12345678"))
        return [
            call
            for kind, _, call, _ in itertools.takewhile(lambda found: found[0] != PING, received)
            if kind == HEADERS
        ]

    shared.etcdctl("put", "large", stdin="v" * 1000000)
    stream.sendall(settings((INITIAL_WINDOW_SIZE, 1)))
    received = http2.receive(stream)
    for first in range(1, 10, 2):
        get([first])
        next(call for kind, _, call, _ in received if kind == HEADERS and call == first)
    get(range(11, 200, 2))
    assert responses_until_ping() == []
    shared.still_serves()  # later reads have completed, so any that the node had started would have too
    assert responses_until_ping() == []
