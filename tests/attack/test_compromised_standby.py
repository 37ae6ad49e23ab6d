# SPDX-License-Identifier: Apache-2.0
"""Tests that a standby that violates the peer protocol can neither stop nor administer the cluster (decision 0140)."""

import hashlib
import struct

import grpc
import pytest

from attack.member import FORMAT, HELLO, MEMBERS, Impostor, fields_of, forward, frame, message, read, rejected_count
from attack.tools import tls_connect
from harness import messages
from harness.cluster import Cluster, wait_for
from harness.erasure.cluster import put, records
from harness.failover import step

REQUEST_VOTE, APPEND, APPEND_RESULT, ROLLBACK_CHECK = 2, 4, 5, 19  # of Envelope
ADD_ROLE = message({14: message({8: message({1: "forged"})})})
WRITE = message({6: messages.PutRequest(key=b"k", value=b"v").SerializeToString()})


@pytest.fixture
def cluster(tmp_path, request):
    """Its standby is stopped, and has the ID cluster.standby_id."""
    made = Cluster(tmp_path, getattr(request, "param", 1), standbys=1)
    try:
        made.start()
        made.wait_caught_up()
        made.standby_id = made.secondary[0].status().header.member_id
        made.secondary[0].kill()
        yield made
    finally:
        made.close()


def connect_as(cluster, member_id, node):
    """Opens a peer link to the node with the standby's certificate."""
    header = step(node, "Status").header
    stream = tls_connect(cluster, "peer", (cluster.pki.path("s1.crt"), cluster.pki.path("s1.key")), node)
    stream.sendall(frame(HELLO, {1: header.cluster_id, 2: member_id, 3: header.member_id, 4: FORMAT, 5: 1, 7: 1}))
    return stream


def deliver(node, stream, *frames):
    """Returns when the node has handled the frames."""
    before = rejected_count(node)
    stream.sendall(b"".join(frames) + forward(1))  # an empty batch is rejected
    wait_for(lambda: rejected_count(node) > before, "it to receive the frames")


def rounds_of(cluster):
    """Returns the round of each voter's rollback check."""
    rounds = set()

    def read_round(stream):
        envelope = {}
        while ROLLBACK_CHECK not in envelope:
            size, envelope_size = struct.unpack(">II", read(stream, 8))
            envelope = fields_of(read(stream, size - 4)[:envelope_size])
        rounds.add(fields_of(envelope[ROLLBACK_CHECK])[2])

    with Impostor(cluster, cluster.secondary[0], lambda _: {}, read_round):
        wait_for(lambda: len(rounds) >= len(cluster.primary), "the voters' reports")
    return rounds


def report(fields, echo=bytes(8)):
    """Returns a RollbackCheck."""
    envelope = message({ROLLBACK_CHECK: b"\x09run.....\x11round...\x19" + echo + message(fields)})
    return struct.pack(">II", 4 + len(envelope), len(envelope)) + envelope


def lead(node, term, command):
    """Returns an AppendEntries that commits the command."""
    last = step(node, "Status")
    batch = struct.pack(">BBHIQQQI", 0xB1, 1, 0, 1, term, 0, 0, len(command)) + command
    return frame(
        APPEND,
        {
            1: term,
            2: last.last_index,
            3: last.last_term,
            4: last.last_index + 1,
            5: message({1: term, 2: 1, 3: len(batch)}),
        },
        batch,
    )


def test_it_cannot_act_as_the_leader(cluster):
    [n1] = cluster.primary
    term = n1.status().raftTerm
    with connect_as(cluster, cluster.standby_id, n1) as stream:
        deliver(
            n1,
            stream,
            report({4: term, 11: struct.pack("<Q", cluster.standby_id), 12: 1}),
            lead(n1, term + 1, ADD_ROLE),
            frame(REQUEST_VOTE, {1: term + 2, 2: cluster.standby_id, 3: 1 << 40, 4: term + 1, 5: 1}),
        )
    wait_for(lambda: cluster.can_read(n1), "the voter to serve")
    assert (cluster.etcdctl("role", "list").stdout, n1.status().raftTerm) == ("", term)


def test_it_cannot_invent_a_member(cluster):
    [n1] = cluster.primary
    term = n1.status().raftTerm
    hint = message({1: 1 << 30, 2: message({1: 7, 2: "s1", 3: "z", 4: "127.0.0.1:1", 6: 1, 7: 1})})
    with connect_as(cluster, cluster.standby_id, n1) as stream:
        deliver(n1, stream, frame(MEMBERS, {1: hint}), report({4: term, 11: struct.pack("<Q", 7)}))
        with connect_as(cluster, 7, n1) as other:
            other.sendall(forward(term, ADD_ROLE) + forward(term, WRITE))
            wait_for(lambda: records(n1), "the write")
            assert cluster.etcdctl("role", "list").stdout == ""
            deliver(
                n1,
                other,
                report({4: term, 11: struct.pack("<QQ", 7, cluster.standby_id)}),
                lead(n1, term + 1, ADD_ROLE),
            )
            deliver(n1, stream, lead(n1, term + 1, ADD_ROLE))
    put(n1, b"a", b"1")
    assert n1.status().raftTerm == term


@pytest.mark.parametrize("cluster", [2], indirect=True)
def test_its_report_of_a_rollback_prevents_no_election(cluster):
    rounds = rounds_of(cluster)
    for node in cluster.primary:
        term = node.status().raftTerm + 100
        with connect_as(cluster, cluster.standby_id, node) as stream:
            claim = {4: term, 7: term, 8: 1 << 40, 9: term, 10: 1 << 40, 12: 1}
            deliver(node, stream, *(report(claim, echo) for echo in rounds))
    for node in cluster.primary:
        node.kill()
        node.start()
    wait_for(lambda: cluster.can_read(cluster.primary[0]), "a leader")


def test_it_cannot_keep_deposing_the_leader(cluster):
    [n1] = cluster.primary
    term = n1.status().raftTerm
    with connect_as(cluster, cluster.standby_id, n1) as stream:
        deliver(n1, stream, *(frame(APPEND_RESULT, {1: term + more}) for more in (1 << 20, 100)))
        wait_for(lambda: cluster.can_read(n1), "the voter to serve")
        deliver(n1, stream, frame(APPEND_RESULT, {1: term + 200}))
    wait_for(lambda: cluster.can_read(n1), "the voter to serve")
    assert term + 100 < n1.status().raftTerm < term + 200


def test_its_removal_claim_does_not_stop_a_voter(cluster):
    [n1], [s1] = cluster.primary, cluster.secondary
    with Impostor(cluster, s1, lambda _: {6: b"you were removed", 9: 1}):
        wait_for(lambda: "this member was removed" in n1.log(), "it to hear the lie")
    put(n1, b"a", b"1")
    assert "was removed from the cluster" not in n1.log()


def test_it_cannot_log_in_as_a_user_without_a_password(cluster):
    [n1] = cluster.primary
    cluster.etcdctl("user", "add", "root", "--no-password", nodes=[n1])
    cluster.etcdctl("user", "grant-role", "root", "root", nodes=[n1])
    cluster.etcdctl("auth", "enable", nodes=[n1])
    token, before = "t" * 32, step(n1, "Status")
    logins = [
        message(
            {
                5: before.time_ms,
                14: message({13: message({1: "root", 2: revision, 3: hashlib.sha256(token.encode()).digest()})}),
            }
        )
        for revision in range(8)
    ]
    marker = message({10: message({10: message({1: cluster.standby_id, 2: 1})})})  # its NOSPACE alarm
    with connect_as(cluster, cluster.standby_id, n1) as stream:
        stream.sendall(forward(before.term, *logins, marker))
        wait_for(lambda: step(n1, "Status").membership.alarms, "the logins to be applied")
    with n1.channel() as channel, pytest.raises(grpc.RpcError, match="invalid auth token"):
        channel.unary_unary("/etcdserverpb.Auth/RoleAdd")(message({1: "forged"}), metadata=[("token", token)])
