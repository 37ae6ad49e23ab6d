# SPDX-License-Identifier: Apache-2.0
"""Tests HTTP/2 abuse just beyond each limit: the connection is closed or throttled, other clients are unaffected,
and memory stays bounded."""

import os
import socket
import ssl

import pytest

from attack import http2
from attack.http2 import (CONTINUATION, END_HEADERS, END_STREAM, HEADERS, INITIAL_WINDOW_SIZE, PING, PREFACE,
                          RST_STREAM, frame, settings)
from attack.tools import listen, tls_connect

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
    with tls_connect(shared, "client", (shared.pki.path("app.crt"), shared.pki.path("app.key")),
                     node) as stream:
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
    """Expects the node to close the connection well before the idle timeout."""
    stream.settimeout(30)
    listen(stream)


def test_rapid_reset(stream):
    """CVE-2023-44487: calls that are reset in the moment they are made. 4,096 at once are fine."""
    for call in range(1, 2 * 12000, 2):
        if not send(stream, frame(HEADERS, END_HEADERS, call, http2.request(RANGE)) +
                    frame(RST_STREAM, stream=call, payload=b"\0\0\0\x08")):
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


@pytest.mark.parametrize("what", [frame(PING, payload=b"12345678"), settings()],
                         ids=["ping", "settings"])
def test_unread_acknowledgments(stream, what):
    """Each frame requires an acknowledgment; the queue of unread ones must be bounded."""
    stream.settimeout(2)
    for _ in range(200):
        if not send(stream, what * 1000):
            break


def test_responses_read_byte_by_byte(shared, stream):
    """100 responses of 1 MB each, into windows of one byte."""
    shared.etcdctl("put", "large", stdin="v" * 1000000)
    send(stream, settings((INITIAL_WINDOW_SIZE, 1)))
    for call in range(1, 200, 2):
        send(stream, http2.call(call, RANGE, b"\x0a\x05large"))
