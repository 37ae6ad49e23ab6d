# SPDX-License-Identifier: Apache-2.0
"""Tests that invalid commands forwarded by a compromised member never enter the Raft log."""

import pytest

from attack.member import forward, message, rejected_count, speak_as
from harness.cluster import wait_for

PUT = 6  # of strongroom.Command
GARBAGE = {
    "random bytes": b"\xff\x00garbage",
    "nothing": b"",
    "no operation": message({5: 1}),
    "half an id": message({3: b"half", PUT: message({1: b"k"})}),
    "a newer field": message({PUT: message({1: b"k"}), 31: 1}),
}


@pytest.fixture(scope="module")
def compromised(shared):
    """The follower to impersonate. It is stopped, or the attacker would be rejected as a duplicate."""
    compromised = shared.followers()[0]
    compromised.kill()
    yield compromised
    compromised.start()
    shared.wait_ready()


@pytest.mark.parametrize("what", GARBAGE)
def test_garbage_forwarded_as_a_command_is_rejected(shared, compromised, what):
    leader = shared.wait_ready()
    before = rejected_count(leader)
    good = message({4: b"compromised", PUT: message({1: b"from/a/compromised", 2: b"1"})})
    batch = forward(leader.status().raftTerm, good, GARBAGE[what])
    with speak_as(shared, compromised.name, leader, batch):
        wait_for(lambda: rejected_count(leader) > before, "the leader to reject it")
    shared.still_serves()
    assert shared.get("from/a/compromised") == ""  # all of the batch or nothing


def test_a_command_of_a_member_is_taken(shared, compromised):
    """Positive control for the test above."""
    leader = shared.wait_ready()
    good = message({4: b"compromised", PUT: message({1: b"from/a/member", 2: b"1"})})
    with speak_as(shared, compromised.name, leader, forward(leader.status().raftTerm, good)):
        wait_for(lambda: shared.get("from/a/member") == "1", "the command to be applied")
    shared.still_serves()
