# SPDX-License-Identifier: Apache-2.0
"""Tests Review.SearchAudit and CountAudit, mostly by comparing them with `strongroom audit search`."""

import contextlib
import datetime
import struct
import zlib

import pytest

from harness import messages as m
from harness.audit.cluster import configure, flush, now, pad, search, status
from harness.audit.review import pages, review, review_error
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.erasure.cluster import deployment as deployment, erase, method, put, rejection, send, start_with_subjects

PERSON = b"person/1/"
ACCESSES = 10000
UNRELATED = 20000


def read_many(node, key, count):
    """The calls are concurrent, so a block has many entries, and a page can end inside one."""
    request = m.RangeRequest(key=key)
    with node.channel() as channel:
        get = method(channel, "/etcdserverpb.KV/Range", request)
        for _ in range(count // 100):
            for call in [get.future(request, timeout=WAIT_TIMEOUT_S) for _ in range(100)]:
                call.result()


def entries(nodes, **fields):
    return [entry for page in pages(nodes, "SearchAudit", **fields) for entry in page.entries]


def total(counted, field):
    return sum(getattr(count, field) for page in counted for count in page.counts)


def milliseconds(text):
    return round(datetime.datetime.fromisoformat(text).timestamp() * 1000)


@pytest.fixture(scope="module")
def busy(tmp_path_factory):
    """The log has index pages, flushed blocks after them, and blocks in memory."""
    with contextlib.closing(Cluster(tmp_path_factory.mktemp("busy"), 1)) as cluster:
        [node] = cluster.nodes
        configure([node])
        start_with_subjects(cluster)
        for line in (
            "put person/1/a x --on-behalf-of nurse --purpose care",
            "put person/10/a x",
            "get person/ --prefix",
            "get person/1/ --prefix",
        ):
            cluster.strongroom(*line.split())
        rejection(node, m.PutRequest(key=b"person/1/a", lease=7))
        with node.channel() as channel:
            create = m.WatchRequest(create_request={"key": b"person/1/a"}).SerializeToString()
            next(channel.stream_stream("/etcdserverpb.Watch/Watch")(iter([create]), timeout=WAIT_TIMEOUT_S))
        for _ in range(2):
            cluster.middle = now()
            read_many(node, b"person/1/a", ACCESSES // 2)
            read_many(node, b"person/2/a", UNRELATED // 2)
            pad(cluster, 1.2)
        flush(cluster)
        put(node, b"person/1/b", b"x")
        yield cluster


@pytest.mark.parametrize(
    "query, line",
    [
        ({"subject": PERSON, "reads": True}, "--prefix person/1/ --reads"),
        ({"subject": PERSON, "reads": True, "since_ms": None}, "--prefix person/1/ --reads --since {}"),
        ({"subject": b"person/1", "writes": True, "until_ms": None}, "--prefix person/1 --writes --until {}"),
        ({"user": "app", "operations": "put,watch"}, "--user app --operation put,watch"),
        ({"on_behalf_of": "nurse"}, "--on-behalf-of nurse"),
        ({"purpose": "care"}, "--purpose care"),
        ({"writes": True}, "--writes"),
        ({"only_denied": True, "operations": "put"}, "--denied --operation put"),
    ],
)
def test_the_results_are_those_of_the_command(busy, query, line):
    query = {name: value or milliseconds(busy.middle) for name, value in query.items()}
    expected = [
        (entry["entry"], entry["operation"]) for entry in search(busy, *line.format(busy.middle).split(), "--full-scan")
    ]
    assert (
        [(entry.number, entry.operation) for entry in entries(busy.nodes, query=query, limit=777)]
        == expected[::-1]
        != []
    )
    assert total(pages(busy.nodes, "CountAudit", query=query), "entries") == len(expected)


def test_the_page_of_a_person_does_not_scan_the_log(busy):
    query = {"subject": PERSON, "reads": True, "writes": True}
    first = review(busy.nodes[0], "SearchAudit", query=query)
    assert first.entries[0].keys[0].key == b"person/1/b" and first.next_page_token and first.examined < ACCESSES * 1.2
    counted = pages(busy.nodes, "CountAudit", query=query, hourly=True)
    assert ACCESSES < sum(page.examined for page in counted) < ACCESSES * 1.2
    assert [total(counted, field) for field in ("reads", "wide_reads", "writes", "denials")] == [ACCESSES + 3, 1, 2, 1]
    assert {(count.user, count.start_ms % 3600000) for page in counted for count in page.counts} == {("app", 0)}
    assert (counted[-1].percent, list(counted[-1].gaps)) == (100, []) and counted[-1].first_ms > 0
    assert sum(page.examined for page in pages(busy.nodes, "SearchAudit", query={"subject": b"person/10/"})) < 1500


def test_an_entry_has_only_valid_text_and_the_keys_of_the_subject(busy):
    [node] = busy.nodes
    puts = [{"request_put": {"key": b"person/%d/%d" % (person, i)}} for person in (5, 6) for i in range(21)]
    spanning = {"key": b"person/4/x", "range_end": b"person/7"}
    send(node, m.TxnRequest(compare=[spanning], success=puts, failure=puts))
    review(
        node, "SearchAudit", query={"subject": b"person/5/", "purpose": "x" + "é" * 600}
    )  # the log truncates it inside a character
    found = entries([node], query={"subject": b"person/5/"})  # the newest first
    [txn] = [entry for entry in found if entry.operation == "txn" and entry.more_keys]
    own = found[found.index(txn) - 1]
    assert (own.operation, own.keys[0].use, own.keys[0].exceeds_subject) == ("review.search_audit", "about", False)
    assert {detail.name: detail.value for detail in own.details}["purpose"].endswith("é\\xc3")
    assert txn.more_keys and len(txn.keys) == 21 and all(key.key.startswith(b"person/5/") for key in txn.keys)
    assert [(key.use, key.is_range) for key in txn.keys if key.exceeds_subject] == [("compare", True)]


def test_one_entry_can_be_read_with_all_of_its_keys(busy):
    [node] = busy.nodes
    query, keys = {"subject": b"person/8/", "operations": "txn"}, [b"person/8/%d" % i for i in range(100)]
    for read in [*keys, b"person/9/a"], keys[:1]:
        send(node, m.TxnRequest(success=[{"request_range": {"key": key}} for key in read]))
    _, cut = entries([node], query=query, until_entry=1 << 63)
    [whole] = review(node, "SearchAudit", query=query, until_entry=cut.number, limit=1, all_keys=True).entries
    assert cut.more_keys and not whole.more_keys and [key.key for key in whole.keys] == keys


def test_sorting_keys_by_value_is_recorded(busy):
    for target in "KEY", "VALUE":
        send(
            busy.nodes[0], m.RangeRequest(key=b"person/a/", range_end=b"person/a0", keys_only=True, sort_target=target)
        )
        details = {one.name for one in entries(busy.nodes, query={"subject": b"person/a/", "reads": True})[0].details}
        assert "keys_only" in details and ("by_value" in details) == (target == "VALUE")


def test_invalid_queries_and_tokens_are_rejected(busy):
    [node] = busy.nodes
    first = review(node, "SearchAudit", limit=1)
    future = struct.pack(">Q", 1 << 63)
    forged = future + struct.pack(">I", zlib.crc32(struct.pack(">Q", first.header.cluster_id) + future))
    for name in "SearchAudit", "CountAudit":
        for query in (
            {"operations": "put,putt"},
            {"since_ms": 2, "until_ms": 1},
            {"subject": b"a\0"},
            {"user": "x" * 5000},
        ):
            assert "can match no entry" in review_error(node, name, query=query)
        assert "token" in review_error(node, name, query={"user": "app"}, page_token=first.next_page_token)
        assert "token" in review_error(node, name, page_token=forged)
    for name in "DescribeSubject", "DescribeErasure":
        assert "token" in review_error(node, name, subject=PERSON, page_token=b"\xff" * 400)


def test_unaudited_reads_are_a_gap(busy):
    [gap] = pages(busy.nodes, "CountAudit", query={"subject": b"ward/"})[-1].gaps
    assert "not audited" in gap and gap in busy.strongroom("audit", "search", "--prefix", "ward/", check=False).stderr


def test_a_disabled_log_is_a_gap(one_node):
    one_node.start()
    [page] = pages(one_node.nodes, "CountAudit")
    assert page.first_ms == 0 and "disabled" in page.gaps[0] and entries(one_node.nodes) == []


def test_expired_entries_are_a_gap(one_node):
    configure(one_node.nodes, retention="1s")
    one_node.start()
    wait_for(lambda: status(one_node)["log"]["first"] > 1, "entries to expire")
    assert "have expired" in pages(one_node.nodes, "CountAudit")[-1].gaps[0]


def test_pages_continue_on_other_nodes_and_among_moved_entries(deployment):
    cluster, nodes = deployment.cluster, deployment.nodes
    configure(nodes, budget_bytes=512 * 1024)
    start_with_subjects(cluster)
    read_many(nodes[0], b"person/1/a", 100)
    erase(cluster, PERSON.decode())
    numbers = [entry.number for entry in entries(nodes, limit=17)]
    assert numbers == list(range(len(numbers), 0, -1)) and len(numbers) > 100
    first = review(nodes[0], "SearchAudit", limit=1)
    pad(cluster, 0.8)
    wait_for(lambda: status(cluster)["log"]["first"] > first.entries[0].number, "a move")
    rest = [entry.number for entry in entries(nodes, page_token=first.next_page_token, limit=17)]
    assert rest == list(range(first.entries[0].number - 1, 0, -1))
    counted = pages(nodes, "CountAudit", query={"subject": PERSON})
    assert total(counted, "reads") == 100 and not counted[-1].gaps
    erasure = pages(nodes, "DescribeErasure", subject=PERSON)[-1]
    assert erasure.state == m.ErasureQueryResponse.COMPLETE and erasure.request.reason == "article 17"
    assert erasure.locations and "were moved" not in str(erasure.limitations)  # the register does not need the log
