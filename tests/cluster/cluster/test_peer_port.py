# SPDX-License-Identifier: Apache-2.0
"""Who may speak on the peer port, and as whom."""


import pytest

from harness.peer.wire import hello, ids, exchange


@pytest.fixture(autouse=True)
def goes_on(shared):
    yield
    shared.still_serves()


@pytest.mark.parametrize("certificate, claim, text", [
    ("n2", "n3", "certificate"),    # a member that claims to be another
    ("app", "n2", "certificate"),   # a client that claims to be a member
    ("n2", "nobody", "member"),     # not in the configuration
    ("n1", "n1", "member"),         # itself
])
def test_claims_that_the_certificate_does_not_bear(shared, certificate, claim, text):
    cluster, members = ids(shared)
    answer = exchange(shared, certificate, hello(cluster, members.get(claim, 4711), members["n1"]))
    assert text in answer.decode(errors="replace"), answer


def test_another_cluster(shared):
    cluster, members = ids(shared)
    answer = exchange(shared, "n2", hello(cluster ^ 1, members["n2"], members["n1"]))
    assert "cluster" in answer.decode(errors="replace"), answer


def test_meant_for_another_member(shared):
    cluster, members = ids(shared)
    answer = exchange(shared, "n2", hello(cluster, members["n2"], members["n3"]))
    assert "member" in answer.decode(errors="replace"), answer


def test_another_format(shared):
    cluster, members = ids(shared)
    answer = exchange(shared, "n2", hello(cluster, members["n2"], members["n1"], form=99))
    assert "format" in answer.decode(errors="replace"), answer
