# SPDX-License-Identifier: Apache-2.0
"""Tests floods of unauthenticated connections that send nothing or half a TLS ClientHello. The nodes run with the
default limit of 1,024 file descriptors."""

import contextlib

import pytest

from attack.tools import ALPN, FAR, Flood, dial, send_slowly
from harness.cluster import Cluster, wait_for
from harness.peer.wire import hello

HALF_A_HELLO = b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"


@pytest.fixture
def few(tmp_path):
    """Three nodes whose log needs a new segment with each large value."""
    cluster = Cluster(tmp_path, 3, storage={"log_segment_bytes": 1 << 20})
    for node in cluster.nodes:
        node.prefix = ["prlimit", "--nofile=1024:1024"]
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


@pytest.mark.parametrize(
    "words, source",
    [(b"", FAR), (HALF_A_HELLO, FAR), (b"", "127.0.0.1")],
    ids=["silent", "half-a-hello", "silent-from-next-door"],
)
def test_a_connection_flood_does_not_exhaust_descriptors(few, words, source):
    """The leader can still create log segments and accept clients and members."""
    leader = few.wait_leader()
    with contextlib.ExitStack() as stack:
        floods = [
            stack.enter_context(Flood(leader, port, 1100, words, source, rate=500)) for port in ("client", "peer")
        ]
        wait_for(lambda: all(flood.opened >= 1100 for flood in floods), "all connections")
        for _ in range(10):
            few.put("large", "v" * 120000)
        few.still_serves()


def test_members_find_each_other_through_a_flood(few):
    """A member reconnects while the leader's peer port gets 1,000 connections per second."""
    leader = few.wait_leader()
    away = few.followers()[0]
    away.kill()
    with Flood(leader, "peer", 1000):
        away.start()
        wait_for(lambda: few.can_read(away), "the member to be back")
        few.still_serves()


def test_a_member_that_is_far_away_is_let_in_through_a_flood(few):
    """A handshake that takes half a second survives hundreds of newer connections."""
    leader = few.wait_leader()
    member = few.followers()[0].name
    context = few.tls_context(member, alpn=ALPN["peer"])
    with Flood(leader, "peer", 1000) as flood:
        wait_for(lambda: flood.opened >= 300, "the flood")
        response = send_slowly(context, dial(leader, "peer"), hello(1, 2, 3, form=99), pause_s=0.5)
    assert b"peer format 99" in response
