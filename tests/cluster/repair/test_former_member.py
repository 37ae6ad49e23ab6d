# SPDX-License-Identifier: Apache-2.0
"""Tests that a former member cannot pose as the cluster to a node that has lost its data (decision 0369).

The attacker has that member's certificate, and has read the victim's repair key from its old disk.
"""

import contextlib
import struct

import pytest
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.kdf.hkdf import HKDF

from attack.member import FORMAT, HELLO, Impostor, fields_of, frame, message, read
from harness.cluster import wait_for
from harness.faults.repair import stored_id, wait_reason, wipe
from harness.members import LEVEL
from harness.peer.join import JOIN, REPLY

FORGED_CLUSTER_ID = 0xBAD
FORGED_MEMBER_ID = 3
EMPTY = 1  # a cause of a repair


def repair_key(node):
    """As in storage/encryption/repair_key.c."""
    master_key = bytes.fromhex(node.master_key_path.read_text())
    seed = HKDF(hashes.SHA256(), 32, salt=None, info=b"strongroom repair key").derive(master_key)
    public = Ed25519PrivateKey.from_private_bytes(seed).public_key()
    return public.public_bytes(serialization.Encoding.Raw, serialization.PublicFormat.Raw)


def forged_reply(victim, others):
    """Admits the victim to a cluster of the attacker, whose other members are two (name, node at its address)."""

    def member(member_id, name, node, more):
        return message({1: member_id, 2: name, 3: node.zone, 4: node.peer_address, 6: 1, 7: LEVEL, **more})

    members = [member(number, name, node, {}) for number, (name, node) in enumerate(others, 1)]
    repaired = {12: repair_key(victim), 13: message({1: 99, 2: EMPTY})}
    members.append(member(FORGED_MEMBER_ID, victim.name, victim, repaired))
    return {3: FORGED_CLUSTER_ID, 4: FORGED_MEMBER_ID, 5: message({1: 7, 2: members})}


class FalseCluster(Impostor):
    """Listens in place of a stopped node. Its first reply requests a proof, and all later ones are @reply."""

    def __init__(self, cluster, node, reply):
        super().__init__(cluster, node, response=None)
        self.reply = reply
        self.replies = 0

    def _greet(self, stream):
        def receive():
            (size,) = struct.unpack(">I", read(stream, 4))
            return fields_of(read(stream, size)[4:])

        hello = fields_of(receive()[HELLO])
        stream.sendall(frame(HELLO, {1: FORGED_CLUSTER_ID, 4: FORMAT, 5: LEVEL, 7: hello[7], 8: hello[8]}))
        if hello[8] == JOIN:
            receive()
            stream.sendall(frame(REPLY, self.reply if self.replies else {1: "prove it", 6: 1}))
            self.replies += 1


@pytest.fixture
def stopped(cluster):
    """The victim, and two members at whose addresses the attacker can listen. The real cluster is silent."""
    for node in cluster.nodes:
        node.kill()
    return cluster.nodes


@pytest.mark.parametrize("second_name", ["n3", "localhost"])
def test_one_certificate_is_not_enough(cluster, stopped, second_name):
    """The second member of the false cluster does not respond, or is another name in the attacker's certificate."""
    victim, former, other = stopped
    reply = forged_reply(victim, [(former.name, former), (second_name, other if second_name == "n3" else former)])
    with FalseCluster(cluster, former, reply):
        wipe(victim)
        wait_reason(victim, "no second member has confirmed the repair")
    assert not (victim.data_dir / "joined").exists()


def test_the_certificates_of_two_members_are_the_limit(cluster, stopped):
    """This shows that the forged reply fails only for lack of a confirmation."""
    victim, *formers = stopped
    reply = forged_reply(victim, [(node.name, node) for node in formers])
    with contextlib.ExitStack() as stack:
        for node in formers:
            stack.enter_context(FalseCluster(cluster, node, reply))
        wipe(victim)
        wait_for(lambda: stored_id(victim) == f"{FORGED_MEMBER_ID:016x}", "the victim to join")
