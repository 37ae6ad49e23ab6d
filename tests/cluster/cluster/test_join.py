# SPDX-License-Identifier: Apache-2.0
"""Tests the join protocol between a new node and a member, with handwritten messages."""

import pathlib
import signal

import pytest

from harness.cluster import Cluster, Pki, wait_for
from harness.members import etcdctl_add
from harness.peer.join import (
    HELLO,
    MEMBER_ID,
    REJECTION,
    RETRYABLE,
    JoinClient,
    add_member_slot,
    frame,
    has_joined,
    number,
    request_join,
)
from harness.peer.wire import FORMAT


@pytest.mark.parametrize("how", ["token", "address"])
def test_a_join_can_be_retried_after_a_lost_response(cluster, tmp_path, how):
    first, second, _ = cluster.nodes
    node, token = add_member_slot(cluster, how)
    lost = JoinClient(first, node.name, cluster.pki)
    lost.send(node, token)
    lost.close()
    wait_for(lambda: has_joined(cluster, node), "the member slot to be claimed")

    # Another node with the same name cannot claim the slot, even with the token.
    (tmp_path / "impostor").mkdir()
    impostor = Pki.__new__(Pki)
    impostor.dir = tmp_path / "impostor"
    for name in ("ca.crt", "ca.key"):
        (impostor.dir / name).write_bytes(cluster.pki.read(name))
        (impostor.dir / name).chmod(0o600)
    impostor.node(node.name, node.address)
    wait_for(lambda: is_claimed_at(second, cluster, node), "the second member to apply the claim")
    rejection = request_join(second, node, token, impostor)
    assert REJECTION in rejection and not rejection.get(RETRYABLE), rejection
    # The original node can repeat its request at any member, and always gets the same member ID.
    ids = {request_join(member, node, token).get(MEMBER_ID) for member in (second, first, second)}
    assert len(ids) == 1 and ids != {None}, ids

    node.start()
    cluster.strongroom("member", "wait", node.name)
    cluster.wait_ready()
    assert cluster.members()["members"][node.name]["role"] == "voter"
    # Once the node has started, every further request for its identity is rejected.
    rejection = request_join(first, node, token)
    assert REJECTION in rejection and not rejection.get(RETRYABLE), rejection
    cluster.still_serves()


def is_claimed_at(member, cluster, node):
    known = cluster.members([member])["members"].get(node.name)
    return known is not None and known["started"]


@pytest.fixture
def slow_elections(tmp_path):
    """A cluster with a long election timeout, so that a leader without a quorum stays leader for a while."""
    cluster = Cluster(tmp_path, 3, election_timeout_ms=3000)
    try:
        cluster.start()
        yield cluster
    finally:
        for node in cluster.nodes:
            if node.is_running():
                node.process.send_signal(signal.SIGCONT)
        cluster.close()


def freeze(nodes):
    """Pauses the nodes and waits until all of their threads have stopped, because SIGSTOP is asynchronous."""

    def has_stopped(thread):
        return (thread / "stat").read_text().rpartition(")")[2].split()[0] == "T"

    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)
    for node in nodes:
        threads = pathlib.Path(f"/proc/{node.process.pid}/task")
        wait_for(
            lambda threads=threads: all(has_stopped(one) for one in threads.iterdir()), f"{node.name} to be paused"
        )


def test_one_claim_does_not_wait_for_another(slow_elections):
    """A claim that cannot be committed does not delay other join requests."""
    cluster = slow_elections
    leader = cluster.wait_leader()
    others = [node for node in cluster.nodes if node is not leader]
    node, token = add_member_slot(cluster, "token")
    wait_for(lambda: node.name in cluster.members([leader])["members"], "the leader to list the new member")
    waiting = JoinClient(leader, node.name, cluster.pki)
    freeze(others)
    waiting.send(node, token)
    rejection = request_join(leader, node, b"0" * 64)
    assert b"no member slot matches this token" in rejection[REJECTION], rejection
    assert not waiting.has_reply()
    # The member responds that the node should retry later.
    response = waiting.reply()
    assert response.get(RETRYABLE) == 1, response
    waiting.close()
    for other in others:
        other.process.send_signal(signal.SIGCONT)
    cluster.wait_ready()
    node.start()
    cluster.strongroom("member", "wait", node.name)
    cluster.wait_ready()  # the node applies its own promotion slightly later
    cluster.still_serves()


def test_a_malformed_join_request_is_rejected(cluster):
    first = cluster.nodes[0]
    node, token = add_member_slot(cluster, "token")
    client = JoinClient(first, node.name, cluster.pki)
    client.stream.sendall(frame(HELLO, number(4, FORMAT)))
    with pytest.raises((AssertionError, OSError)):
        client.receive()
    client.close()
    wait_for(lambda: "expected a join request, but received message type 1" in first.log(), "the reason in the log")
    node.name = 'n4" forged="yes'
    client = JoinClient(first, "n4", cluster.pki)
    client.send(node, token)
    assert b"invalid" in client.reply()[REJECTION]
    client.close()
    assert "forged" not in first.log()
    cluster.still_serves()


def test_a_node_may_start_shortly_before_it_is_added(cluster):
    """The member that the node contacts may not have applied the new member slot yet."""
    node = cluster.new_node("n4", "a")
    node.start()
    wait_for(
        lambda: 'component=join msg="failed to join the cluster; retrying"' in node.log(), "the join to be rejected"
    )
    etcdctl_add(cluster, node)
    cluster.strongroom("member", "wait", node.name)
    cluster.wait_ready()
    cluster.still_serves()
