# SPDX-License-Identifier: Apache-2.0
"""Tests that the peer port authenticates members and rejects mismatched handshakes."""

import pytest

from harness.peer.wire import exchange, hello, ids


@pytest.fixture(autouse=True)
def still_serves(shared):
    yield
    shared.still_serves()


@pytest.mark.parametrize(
    "certificate, claim, text",
    [
        ("n2", "n3", "certificate"),  # a member that claims to be another
        ("app", "n2", "certificate"),  # a client that claims to be a member
        ("n2", "unknown", "member"),  # not in the configuration
        ("n1", "n1", "member"),  # the receiving member itself
    ],
)
def test_an_invalid_member_identity_is_rejected(shared, certificate, claim, text):
    cluster, members = ids(shared)
    response = exchange(shared, certificate, hello(cluster, members.get(claim, 4711), members["n1"]))
    assert text in response.decode(errors="replace"), response


def test_another_cluster_id_is_rejected(shared):
    cluster, members = ids(shared)
    response = exchange(shared, "n2", hello(cluster ^ 1, members["n2"], members["n1"]))
    assert "cluster" in response.decode(errors="replace"), response


def test_a_handshake_for_another_member_is_rejected(shared):
    cluster, members = ids(shared)
    response = exchange(shared, "n2", hello(cluster, members["n2"], members["n3"]))
    assert "member" in response.decode(errors="replace"), response


def test_another_protocol_format_is_rejected(shared):
    cluster, members = ids(shared)
    response = exchange(shared, "n2", hello(cluster, members["n2"], members["n1"], form=99))
    assert "format" in response.decode(errors="replace"), response
