# SPDX-License-Identifier: Apache-2.0
"""Tests that a search with the audit index has the results and warnings of a full scan, and is audited once."""

import contextlib

import grpc
import pytest

from harness import messages as m
from harness.audit.cluster import INCOMPLETE, configure, flush, now, pad, pad_through, search, status
from harness.audit.report import Report
from harness.cluster import WAIT_TIMEOUT_S, Cluster
from harness.encryption.rotation import wait_destroyed
from harness.erasure.cluster import call
from harness.faults.inject import give_clocks, set_clock
from harness.library.interceptor import Interceptor
from harness.settings import reload


def compare(cluster, *words):
    indexed, scanned = (cluster.strongroom(*words, *more, check=False) for more in ((), ("--full-scan",)))
    assert (indexed.returncode, indexed.stdout) == (scanned.returncode, scanned.stdout), indexed.stderr
    assert [
        line for line in indexed.stderr.splitlines() if "searching again" not in line
    ] == scanned.stderr.splitlines()
    return indexed


@pytest.fixture(scope="module")
def indexed(tmp_path_factory):
    with contextlib.closing(Cluster(tmp_path_factory.mktemp("index"), 1)) as cluster:
        configure(cluster.nodes)
        cluster.start()
        for line in (
            "put person/1/a x --on-behalf-of nurse",
            "put person/10/a x",
            "get person/ --prefix",
            "get person/1/ --prefix",
            "get person/1/a --prefix",
            "put ward/1 x",
        ):
            pad(cluster, 0.1)
            cluster.strongroom(*line.split(), check=False)
        pad(cluster, 0.1)
        with cluster.nodes[0].channel() as channel:
            create = m.WatchRequest(create_request=m.WatchCreateRequest(key=b"person/1/a")).SerializeToString()
            next(channel.stream_stream("/etcdserverpb.Watch/Watch")(iter([create]), timeout=WAIT_TIMEOUT_S))
        pad(cluster, 0.1)
        reload(cluster.nodes[0], {"audit.read_prefixes": ["person/", "ward/"]})
        pad(cluster, 2)
        cluster.middle = now()
        cluster.put("person/1/a", "y")
        pad(cluster, 2)
        flush(cluster)
        yield cluster


@pytest.mark.parametrize(
    "line, count",
    [
        ("--key person/1/a", 6),
        ("--prefix person/1/", 6),
        ("--prefix person/1", 7),
        ("--prefix pe", 7),
        ("--key person/2/a", 1),
        ("--on-behalf-of nurse", 1),
        ("--user app --operation put,watch", 5),
        ("--key person/1/a --since {}", 2),
        ("--key person/1/a --until {}", 5),
    ],
)
def test_a_search_equals_a_full_scan(indexed, line, count):
    assert len(compare(indexed, "audit", "search", *line.format(indexed.middle).split()).stdout.splitlines()) == count


def test_gaps_are_found_with_the_index(indexed):
    assert "not audited" in compare(indexed, "audit", "search", "--key", "ward/1").stderr


def test_the_report_states_what_it_verified(indexed):
    fast, full = (Report(indexed, "--prefix", "person/1/", *more) for more in ((), ("--full-scan",)))
    fast.expect("log", "proved", "Only the blocks that the index selected")
    full.expect("log", "proved", "The hash chain is intact")
    for table in ("Calls", "Changes of the audit policy", "Changes of the policy, and pending actions"):
        assert fast[table] == full[table] != []


@pytest.mark.parametrize("line", ["search --key person/1/a", "search --key person/1/a --full-scan", "verify"])
def test_one_pass_adds_one_entry(indexed, line):
    before = status(indexed)["log"]["last"]
    indexed.strongroom("audit", *line.split())
    assert status(indexed)["log"]["last"] == before + 1


def test_only_the_same_caller_continues_without_an_entry(indexed):
    def added(channel, after, *metadata):
        before = status(indexed)["log"]["last"]
        channel.unary_unary("/strongroom.v1.Audit/Read")(
            bytes([8, after, 16, after + 1]), metadata=metadata, timeout=WAIT_TIMEOUT_S
        )
        return status(indexed)["log"]["last"] - before

    with indexed.nodes[0].channel() as channel:
        assert [added(channel, after) for after in (60, 61, 62, 61, 70)] == [1, 0, 0, 1, 1]
        assert added(channel, 71, ("on-behalf-of", "other")) == 1
    with indexed.nodes[0].channel() as channel:
        assert added(channel, 71) == 1


def test_the_entry_of_a_read_states_no_limit_that_a_later_call_can_drop(indexed):
    before = status(indexed)["log"]["last"]
    with indexed.nodes[0].channel() as channel:  # after=5, until=6, only denials
        channel.unary_unary("/strongroom.v1.Audit/Read")(bytes([8, 5, 16, 6, 26, 2, 48, 1]), timeout=WAIT_TIMEOUT_S)
    assert search(indexed, "--after", str(before))[0]["detail"].startswith("after=5 node=")


def test_a_report_that_a_move_overtakes_starts_again(indexed):
    def overtake(request, _, context):
        if request.path.endswith("/Read") and sum(earlier.path == request.path for earlier in proxy.requests) == 3:
            context.abort(grpc.StatusCode.ABORTED, "the audit log is pruned")

    words = ("--prefix", "person/1/", "--full-scan")
    with Interceptor(indexed.nodes[0]) as proxy:
        proxy.on_response = overtake
        assert Report(indexed, *words, "--endpoints", proxy.tls_endpoint)["Calls"] == Report(indexed, *words)["Calls"]
        assert sum(request.path.endswith("Audit/Status") for request in proxy.requests) == 2


def test_a_verification_that_a_move_overtakes_starts_again(indexed):
    def overtake(request, _, context):
        if request.path.endswith("/Read") and sum(earlier.path == request.path for earlier in proxy.requests) == 1:
            context.abort(grpc.StatusCode.ABORTED, "the audit log is pruned")

    with Interceptor(indexed.nodes[0]) as proxy:
        proxy.on_response = overtake
        assert "is intact" in indexed.strongroom("audit", "verify", "--endpoints", proxy.tls_endpoint).stdout
        assert sum(request.path.endswith("Audit/Status") for request in proxy.requests) == 2


def test_a_future_entry_does_not_disable_the_index(one_node):
    [node] = one_node.nodes
    give_clocks(one_node)
    configure([node])
    one_node.start()
    for shift_s in (7200, 0):
        set_clock(node, shift_s)
        one_node.put("other", "x")
    pad(one_node, 6.3)
    flush(one_node)
    sizes = []
    with Interceptor(node) as proxy:
        proxy.on_response = lambda request, message, context: sizes.append(len(message))
        done = one_node.strongroom(
            "audit", "search", "--key", "person/1/a", "--since", now(), "--endpoints", proxy.tls_endpoint
        )
    assert "searching again" in done.stderr and 0 < sum(sizes) < 5 << 20


def test_pages_with_wrong_times_are_reported(one_node):
    [node] = one_node.nodes
    give_clocks(one_node)
    configure([node])
    one_node.start()
    with node.channel() as channel:
        call(channel, m.PutRequest(key=b"first"))  # connects while the certificates are valid
        for key, shift_s in ((b"behind", -7200), (b"ahead", 7200), (b"last", 0)):
            set_clock(node, shift_s)
            pad_through(channel, 1.2)
            call(channel, m.PutRequest(key=key))
            pad_through(channel, 1.2)
    flush(one_node)
    for key, code in (("behind", INCOMPLETE), ("ahead", INCOMPLETE), ("last", 0)):
        assert (
            compare(one_node, "audit", "search", "--writes", "--key", key, "--since", "1h", "--until", now()).returncode
            == code
        )


def test_a_key_rotation_rebuilds_the_index_of_each_member(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 3)) as cluster:
        configure(cluster.nodes)
        cluster.start()
        for _ in range(3):
            cluster.put("person/1/a", "x")
            pad(cluster, 0.8)
        cluster.strongroom("key", "rotate", "data")
        wait_destroyed(cluster)
        cluster.wait_ready()
        for node in cluster.nodes:
            assert len(search(cluster, "--key", "person/1/a", nodes=[node])) == 3
        Report(cluster).expect("log", "proved", "Only the blocks that the index selected")
