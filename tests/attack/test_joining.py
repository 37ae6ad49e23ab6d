# SPDX-License-Identifier: Apache-2.0
"""An application with a certificate, at the door for new members: it gets no place by guessing, and
keeps none from others."""

import threading

import pytest

from harness.cluster import wait_for
from harness.members import wait_settled
from harness.peer.join import REFUSAL, JoinClient, ask, is_taken, make_place


@pytest.fixture
def settled(cluster):
    wait_settled(cluster)
    return cluster


def trickle(askers, ended):
    """A request of 4 KiB, byte by byte: each is a sign of life."""
    for asker in askers:
        asker.stream.sendall(b"\0\0\x10\0")
    while not ended.wait(1):
        for asker in askers:
            try:
                asker.stream.sendall(b"\0")
            except OSError:
                pass


def test_who_asks_slowly_keeps_nobody_from_joining(settled):
    node, _ = make_place(settled, "token")
    askers = [JoinClient(member, "app", settled.pki)
              for member in settled.nodes if member is not node for _ in range(4)]
    ended = threading.Event()
    thread = threading.Thread(target=trickle, args=(askers, ended))
    thread.start()
    try:
        node.start()
        wait_for(lambda: is_taken(settled, node), "the new member", timeout=30)
    finally:
        ended.set()
        thread.join()
        for asker in askers:
            asker.close()


def test_tokens_cannot_be_guessed(settled):
    node, token = make_place(settled, "token")
    member = settled.nodes[0]
    guesses = [b"", token[:-1], token + b"0", token[::-1], token.swapcase(), b"\0" * 32,
               b"0" * 4000, *(b"%032x" % guess for guess in range(20))]
    for guess in guesses:
        assert ask(member, node, guess)[REFUSAL]
    stranger = JoinClient(member, "app", settled.pki)  # the right token, and another's certificate
    stranger.ask(node, token)
    assert stranger.answer()[REFUSAL]
    stranger.close()
    assert not is_taken(settled, node)
    assert member.log().count('component=join msg="join request rejected"') < len(guesses) / 2  # a line a second
    node.start()
    wait_for(lambda: is_taken(settled, node), "the one with the token")
