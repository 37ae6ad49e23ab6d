# SPDX-License-Identifier: Apache-2.0
"""A stranger who opens connections by the thousand, without a word or with half of one: no
certificate is needed for that. The nodes have 1,024 descriptors, which is what a process gets where
nobody has raised the limit."""

import contextlib

import pytest

from attack.position import ALPN, FAR, Flood, dial, say_slowly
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


@pytest.mark.parametrize("words, source", [(b"", FAR), (HALF_A_HELLO, FAR), (b"", "127.0.0.1")],
                         ids=["silent", "half-a-hello", "silent-from-next-door"])
def test_a_thousand_connections_take_nothing_from_anybody(few, words, source):
    """The leader's log gets its segments, and clients and members are let in."""
    leader = few.wait_leader()
    with contextlib.ExitStack() as stack:
        floods = [stack.enter_context(Flood(leader, port, 1100, words, source, rate=500))
                  for port in ("client", "peer")]
        wait_for(lambda: all(flood.opened >= 1100 for flood in floods), "all connections")
        for _ in range(10):
            few.put("large", "v" * 120000)
        few.still_serves()


def test_members_find_each_other_through_a_flood(few):
    """A thousand a second at the leader's peer port, while a member comes back."""
    leader = few.wait_leader()
    away = few.followers()[0]
    away.kill()
    with Flood(leader, "peer", 1000):
        away.start()
        wait_for(lambda: few.can_read(away), "the member to be back")
        few.still_serves()


def test_a_member_that_is_far_away_is_let_in_through_a_flood(few):
    """One whose handshake takes half a second, while hundreds of newer connections come."""
    leader = few.wait_leader()
    member = few.followers()[0].name
    context = few.tls_context(member, alpn=ALPN["peer"])
    with Flood(leader, "peer", 1000) as flood:
        wait_for(lambda: flood.opened >= 300, "the flood")
        answer = say_slowly(context, dial(leader, "peer"), hello(1, 2, 3, form=99), pause_s=0.5)
    assert b"peer format 99" in answer
