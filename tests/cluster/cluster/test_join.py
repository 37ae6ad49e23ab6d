# SPDX-License-Identifier: Apache-2.0
"""What passes between a node that wants to come in and the member that it asks, said by hand."""

import pathlib
import signal

import pytest

from harness.cluster import Cluster, Pki, wait_for
from harness.members import etcdctl_add, wait_settled
from harness.peer.join import HELLO, RETRYABLE, MEMBER_ID, REJECTION, JoinClient, request_join, frame, has_joined, add_member_slot, number
from harness.peer.wire import FORMAT


@pytest.fixture
def settled(cluster):
    wait_settled(cluster)
    return cluster


@pytest.mark.parametrize("how", ["token", "address"])
def test_an_answer_that_was_lost_costs_nothing(settled, tmp_path, how):
    cluster = settled
    first, second, _ = cluster.nodes
    node, token = add_member_slot(cluster, how)
    lost = JoinClient(first, node.name, cluster.pki)
    lost.send(node, token)
    lost.close()
    wait_for(lambda: has_joined(cluster, node), "the place to be taken")

    # Another node with the same name does not get it, whatever it knows.
    (tmp_path / "twin").mkdir()
    twin = Pki.__new__(Pki)
    twin.dir = tmp_path / "twin"
    for name in ("ca.crt", "ca.key"):
        (twin.dir / name).write_bytes(cluster.pki.read(name))
        (twin.dir / name).chmod(0o600)
    twin.node(node.name, node.address)
    wait_for(lambda: is_taken_at(second, cluster, node), "the second to know it")
    refusal = request_join(second, node, token, twin)
    assert REJECTION in refusal and not refusal.get(RETRYABLE), refusal
    # It does itself, from any member, as often as it likes, and always as the same member.
    ids = {request_join(member, node, token).get(MEMBER_ID) for member in (second, first, second)}
    assert len(ids) == 1 and ids != {None}, ids

    node.start()
    cluster.strongroom("member", "wait", node.name)
    cluster.wait_ready()
    assert cluster.members()["members"][node.name]["role"] == "voter"
    # Now that it is there, nobody gets its identity any more.
    refusal = request_join(first, node, token)
    assert REJECTION in refusal and not refusal.get(RETRYABLE), refusal
    cluster.still_serves()


def is_taken_at(member, cluster, node):
    known = cluster.members([member])["members"].get(node.name)
    return known is not None and known["started"]


@pytest.fixture
def patient(tmp_path):
    """A leader that has lost all others goes on for a while."""
    cluster = Cluster(tmp_path, 3, election_timeout_ms=3000)
    try:
        cluster.start()
        wait_settled(cluster)
        yield cluster
    finally:
        for node in cluster.nodes:
            if node.is_running():
                node.process.send_signal(signal.SIGCONT)
        cluster.close()


def freeze(nodes):
    """Returns when all their threads have stopped: the signal alone takes a moment."""
    def has_stopped(thread):
        return (thread / "stat").read_text().rpartition(")")[2].split()[0] == "T"

    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)
    for node in nodes:
        threads = pathlib.Path(f"/proc/{node.process.pid}/task")
        wait_for(lambda threads=threads: all(has_stopped(one) for one in threads.iterdir()),
                 f"{node.name} to stand still")


def test_one_claim_does_not_wait_for_another(patient):
    """A claim that cannot be committed keeps nobody else waiting."""
    cluster = patient
    leader = cluster.wait_leader()
    others = [node for node in cluster.nodes if node is not leader]
    node, token = add_member_slot(cluster, "token")
    wait_for(lambda: node.name in cluster.members([leader])["members"], "the leader to know it")
    waiting = JoinClient(leader, node.name, cluster.pki)
    freeze(others)
    waiting.send(node, token)
    refusal = request_join(leader, node, b"0" * 64)
    assert b"no member slot matches this token" in refusal[REJECTION], refusal
    assert not waiting.has_reply()
    # It is told to come again.
    answer = waiting.reply()
    assert answer.get(RETRYABLE) == 1, answer
    waiting.close()
    for other in others:
        other.process.send_signal(signal.SIGCONT)
    cluster.wait_ready()
    node.start()
    cluster.strongroom("member", "wait", node.name)
    cluster.wait_ready()  # it applies its own promotion a moment later
    cluster.still_serves()


def test_what_is_no_request_is_refused(settled):
    cluster = settled
    first = cluster.nodes[0]
    node, token = add_member_slot(cluster, "token")
    asker = JoinClient(first, node.name, cluster.pki)
    asker.stream.sendall(frame(HELLO, number(4, FORMAT)))
    with pytest.raises((AssertionError, OSError)):
        asker.receive()
    asker.close()
    wait_for(lambda: "expected a join request, but received message type 1" in first.log(),
             "the reason in the log")
    node.name = "n4\" forged=\"yes"
    asker = JoinClient(first, "n4", cluster.pki)
    asker.send(node, token)
    assert b"invalid" in asker.reply()[REJECTION]
    asker.close()
    assert "forged" not in first.log()
    cluster.still_serves()


def test_a_node_may_come_a_moment_before_its_place(settled):
    """Whom it asks may not have heard of its place yet."""
    cluster = settled
    node = cluster.new_node("n4", "a")
    node.start()
    wait_for(lambda: 'component=join msg="failed to join the cluster; retrying"' in node.log(), "it to be turned away")
    etcdctl_add(cluster, node)
    cluster.strongroom("member", "wait", node.name)
    cluster.wait_ready()
    cluster.still_serves()
