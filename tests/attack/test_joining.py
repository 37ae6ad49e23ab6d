# SPDX-License-Identifier: Apache-2.0
"""Tests that an application can neither guess a join token nor block new members from joining."""

import threading

from harness.cluster import wait_for
from harness.peer.join import REJECTION, JoinClient, add_member_slot, has_joined, request_join


def trickle(joiners, ended):
    """Sends a 4 KiB request one byte per second, so that the connection is never idle."""
    for joiner in joiners:
        joiner.stream.sendall(b"\0\0\x10\0")
    while not ended.wait(1):
        for joiner in joiners:
            try:
                joiner.stream.sendall(b"\0")
            except OSError:
                pass


def test_slow_requests_do_not_block_joining(cluster):
    node, _ = add_member_slot(cluster, "token")
    joiners = [
        JoinClient(member, "app", cluster.pki) for member in cluster.nodes if member is not node for _ in range(4)
    ]
    ended = threading.Event()
    thread = threading.Thread(target=trickle, args=(joiners, ended))
    thread.start()
    try:
        node.start()
        wait_for(lambda: has_joined(cluster, node), "the new member")
    finally:
        ended.set()
        thread.join()
        for joiner in joiners:
            joiner.close()


def test_tokens_cannot_be_guessed(cluster):
    node, token = add_member_slot(cluster, "token")
    member = cluster.nodes[0]
    guesses = [
        b"",
        token[:-1],
        token + b"0",
        token[::-1],
        token.swapcase(),
        b"\0" * 32,
        b"0" * 4000,
        *(b"%032x" % guess for guess in range(20)),
    ]
    for guess in guesses:
        assert request_join(member, node, guess)[REJECTION]
    intruder = JoinClient(member, "app", cluster.pki)  # the right token, and another's certificate
    intruder.send(node, token)
    assert intruder.reply()[REJECTION]
    intruder.close()
    assert not has_joined(cluster, node)
    assert member.log().count('component=join msg="join request rejected"') < len(guesses) / 2  # rate-limited
    node.start()
    wait_for(lambda: has_joined(cluster, node), "the one with the token")


def test_an_administrator_cannot_join_with_a_client_certificate(cluster):
    """An administrator chooses the name of a slot and has its token, so only the certificate keeps the data from them."""
    node, token = add_member_slot(cluster, "token")
    for suffix in "crt", "key":
        (cluster.pki.dir / f"{node.name}.{suffix}").unlink()
    cluster.pki.client(node.name)
    assert b"not valid for the name" in request_join(cluster.nodes[0], node, token)[REJECTION]
    assert not has_joined(cluster, node)
