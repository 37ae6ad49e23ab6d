# SPDX-License-Identifier: Apache-2.0
"""Tests Review.DescribeSubject."""

from harness import messages as m
from harness.admin import page
from harness.audit.cluster import configure, search
from harness.audit.review import pages, review_error
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.erasure.cluster import erase, method, put, send, start_with_subjects

RETENTION = m.DescribeSubjectResponse


def describe(cluster, subject, **options):
    return pages(cluster.nodes, "DescribeSubject", subject=subject, **options)[-1]


def list_due(node):
    with node.channel() as channel:
        call = method(channel, "/strongroom.v1.Erasure/ListDue", m.ListDueRequest())
        return list(call(m.ListDueRequest(), timeout=WAIT_TIMEOUT_S).subjects)


def test_counts_retention_and_holds(one_node):
    [node] = one_node.nodes
    start_with_subjects(one_node)
    one_node.apply_policy(
        {"storage.retention": [{"keys": "person/a", "period": "1s"}, {"keys": "person/b/x", "period": "1s"}]}
    )
    for _ in range(21):  # several batches, which end among the versions of a key
        send(node, m.TxnRequest(success=[{"request_put": {"key": b"person/a/%d" % i}} for i in range(100)]))
    send(node, m.DeleteRangeRequest(key=b"person/a/7"))
    revision = put(node, b"person/b/x", b"v")
    found = describe(one_node, b"person/a/")
    assert (found.records, found.versions, found.revision, found.retention) == (99, 2101, revision, RETENTION.PERIOD)
    [due] = wait_for(lambda: list_due(node), "the period to pass")
    assert (found.last_write_ms, found.retained_until_ms) == (due.last_write_ms, due.last_write_ms + 1000)
    assert describe(one_node, b"person/b/").retention == RETENTION.NONE

    for line in (
        "retention set person/b/ --until 2070-01-01",
        "hold place person/b/ --case one",
        "hold place person/b --prefix --case all",
    ):
        one_node.strongroom(*line.split(), "--reason", "law")
    found = describe(one_node, b"person/b/")
    assert (found.retention, found.retained_until_ms) == (RETENTION.DATE, 3155846399999)
    assert [hold.case_name for hold in found.holds] == ["one", "all"] and found.erasure.held

    erase(one_node, "person/a/")
    for subject, state in (b"person/a/", found.erasure.COMPLETE), (b"person/unknown/", found.erasure.NONE):
        found = describe(one_node, subject)
        assert (found.records, found.versions, found.last_write_ms, found.retention, found.erasure.state) == (
            0,
            0,
            0,
            RETENTION.NONE,
            state,
        )
    for name in "DescribeSubject", "DescribeErasure":
        assert "subject" in review_error(node, name, subject=b"person/")


def test_it_needs_attribution_and_counts_as_a_read_only_for_the_alert(one_node):
    [node] = one_node.nodes
    node.grace_period_ms = None
    configure([node])
    start_with_subjects(one_node)
    put(node, b"person/1/a", b"x")
    one_node.pki.client("root")
    one_node.pki.client("auditor")
    for user, role in ("root", "root"), ("auditor", "audit"), ("app", "care"):
        for line in f"role add {role}", f"user add {user} --no-password", f"user grant-role {user} {role}":
            one_node.strongroom(*line.split())
    for line in (
        "user grant-role app audit",
        "role grant-permission care read person/ --prefix",
        "role require-attribution care person/ --prefix",
        "auth enable",
    ):
        one_node.strongroom(*line.split(), client="root")
    one_node.caller = "root"
    one_node.apply_policy({"audit.max_subjects_per_hour": 2})
    assert "purpose" in review_error(node, "DescribeSubject", subject=b"person/1/")
    assert describe(one_node, b"person/1/", metadata=[("on-behalf-of", "ann"), ("purpose", "request")]).may_read
    assert not describe(one_node, b"person/1/", client="auditor").may_read
    assert 'subjects_read_ratio{identity="auditor"} 0.5' in page(node, "metrics")
    [entry] = search(one_node, "--user", "auditor", "--prefix", "person/1/", client="root")
    assert (entry["operation"], entry["keys"][0]["use"]) == ("review.describe_subject", "about")

    one_node.strongroom("erase", "person/1/", "--reason", "request", "--yes", client="root")
    found = describe(one_node, b"person/1/", client="auditor")
    assert (found.records, found.retention, found.erasure.request.records) == (0, RETENTION.UNKNOWN, 1)
