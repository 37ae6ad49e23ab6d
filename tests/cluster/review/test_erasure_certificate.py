# SPDX-License-Identifier: Apache-2.0
"""Tests that Review.DescribeErasure, as `strongroom erase certificate` prints it, states only what has happened."""

import json

import grpc
import pytest

from harness import messages as m
from harness.audit.cluster import configure, search
from harness.audit.report import Report
from harness.audit.review import pages
from harness.cluster import EXIT_PENDING, WAIT_TIMEOUT_S
from harness.erasure.cluster import (
    RETURNS_LEVEL,
    deployment as deployment,
    erase,
    method,
    put,
    record_wipes,
    restore_new_cluster,
    send,
    start_with_subjects,
    wait_complete,
)

SUBJECT = "person/1/"
EXIT_CODES = {"complete": 0, "none": 3, "hidden": 5, "destroying": 5}


def start(cluster, **attributes):
    for node in cluster.nodes:
        vars(node).update(attributes)
    cluster.pki.client("root")
    configure(cluster.nodes)
    start_with_subjects(cluster)
    put(cluster.nodes[0], b"person/1/a", b"gout")
    return cluster.nodes[0]


def certificate(cluster, state, subject=SUBJECT):
    done = cluster.strongroom("erase", "certificate", subject, "--json", check=False)
    assert done.returncode == EXIT_CODES[state], done.stdout + done.stderr
    found = json.loads(done.stdout)
    assert found["state"] == state
    return {**found, "limitations": " ".join(found["limitations"])}


def decisions(found):
    return [found[name] and (found[name]["author"], found[name]["reason"]) for name in ("request", "destruction")]


def locations(found):
    return sorted((one["kind"], one["name"], one["destroyed"]) for one in found["locations"])


def decide(cluster, command, reason, client="app"):
    cluster.strongroom(*command.split(), SUBJECT, "--reason", reason, client=client)


@pytest.mark.parametrize("level", [1, 2])
def test_only_the_request_that_was_carried_out_counts(one_node, level):
    node = start(one_node, grace_period_ms=None, administrators=["root", "app"], max_feature_level=level)
    one_node.apply_policy({"storage.retention": [{"keys": "person/", "period": "30d"}]})
    for first in range(0, 200, 20):  # too large for one step
        send(
            node,
            m.TxnRequest(
                success=[{"request_put": {"key": b"person/1/%030000d" % i}} for i in range(first, first + 20)]
            ),
        )

    def hide(reason):
        assert one_node.strongroom("erase", "--yes", SUBJECT, "--reason", reason, check=False).returncode == (
            0 if level == 1 else EXIT_PENDING
        )
        if level == 2:
            decide(one_node, "erase approve --yes", "approved", client="root")

    hide("mistake")
    decide(one_node, "pending cancel", "withdrawn")
    assert decisions(certificate(one_node, "none")) == [None, None]
    reason = 'article 17" records=9 continued=1'
    hide(reason)
    decide(one_node, "erase --yes", "repeated", client="root")
    hidden = certificate(one_node, "hidden")
    assert decisions(hidden) == [("app", reason), None] and hidden["due"] and "more records" in hidden["limitations"]
    decide(one_node, "pending confirm --yes", "checked", client="root")
    found = certificate(one_node, "complete")
    assert found["request"] == hidden["request"] and decisions(found)[1] == ("root", "checked")
    assert (found["records"], locations(found)) == (201, [("member", node.name, True)])
    assert found["completed"] == search(one_node, "--operation", "erasure.complete")[0]["time"]
    assert "before their retention" in found["limitations"] and ("may be incomplete" in found["limitations"]) == (
        level == 1
    )
    assert ("erasure=1" in str(search(one_node, "--operation", "erasure.erase,erasure.destroy"))) == (level == 2)

    decide(one_node, "erase --yes", "once more")
    if level == 2:
        of_issue = {"time": None, "certificate": None}
        assert {**certificate(one_node, "complete"), **of_issue} == {**found, **of_issue}
        return
    again = certificate(one_node, "hidden")
    assert again["earlier"]["request"] == found["request"] and "requested again" in again["earlier"]["limitations"][0]
    decide(one_node, "hold place --case inquest", "order")  # it cancels that request
    assert {**certificate(one_node, "complete"), "time": None} == {
        **found,
        "time": None,
        "canceled_by_hold": again["request"],
    }


def test_a_later_write_leaves_the_evidence(one_node):
    node = start(one_node, max_feature_level=RETURNS_LEVEL)
    erase(one_node, SUBJECT)
    before = certificate(one_node, "complete")
    put(node, b"person/1/a", b"again")
    earlier = certificate(one_node, "none")["earlier"]
    assert all(
        earlier[name] == before[name]
        for name in ("state", "request", "destruction", "records", "locations", "completed")
    )
    assert "written again" in earlier["limitations"][0] and before["earlier"] is None
    assert f"member {node.name}: destroyed" in one_node.strongroom("erase", "certificate", SUBJECT, check=False).stdout


def test_a_request_that_a_hold_has_canceled_is_shown_until_the_next(one_node):
    """From feature level 2 on, a hold suspends it instead."""
    start(one_node, grace_period_ms=None, administrators=["root", "app"], max_feature_level=1)
    decide(one_node, "erase --yes", "article 17")
    request = certificate(one_node, "hidden")["request"]
    decide(one_node, "hold place --case inquest", "order", client="root")
    decide(one_node, "hold release --case inquest", "closed")
    [release] = pages(one_node.nodes, "ListPending")[0].actions
    one_node.strongroom("pending", "confirm", str(release.id), "--yes", "--reason", "checked", client="root")
    assert certificate(one_node, "none")["canceled_by_hold"] == request
    assert "article 17" in one_node.strongroom("erase", "certificate", SUBJECT, check=False).stdout
    decide(one_node, "erase --yes", "again")
    assert certificate(one_node, "hidden")["canceled_by_hold"] is None
    decide(one_node, "pending cancel", "withdrawn")
    decide(one_node, "hold place --case appeal", "order")
    assert certificate(one_node, "none")["canceled_by_hold"] is None


@pytest.mark.parametrize("level", [1, 2])
def test_a_cancellation_applies_only_to_the_reviewed_request(one_node, level):
    node = start(one_node, grace_period_ms=None, max_feature_level=level)
    request = m.EraseRequest(subject=SUBJECT.encode(), reason="article 17")
    reviewed = m.EraseRequest(
        subject=request.subject, reason="mistake", unchanged_since=send(node, request).hidden.revision
    )
    with node.channel() as channel:
        cancel = method(channel, "/strongroom.v1.Erasure/Cancel", reviewed)
        cancel(reviewed, timeout=WAIT_TIMEOUT_S)
        send(node, request)
        code = cancel.future(reviewed, timeout=WAIT_TIMEOUT_S).code()
    assert code == (grpc.StatusCode.FAILED_PRECONDITION if level == 2 else grpc.StatusCode.OK)
    certificate(one_node, "hidden" if level == 2 else "none")


def test_the_end_of_the_grace_period_has_no_author(one_node):
    node = start(one_node, grace_period_ms=200)
    send(node, m.EraseRequest(subject=SUBJECT.encode(), reason="article\n17"))
    wait_complete(node, 1)
    assert [author for author, _ in decisions(certificate(one_node, "complete"))] == ["app", ""]
    text = one_node.strongroom("erase", "certificate", SUBJECT).stdout
    assert "article\\n17" in text and " automatically" in text and f"member {node.name}: destroyed by 2" in text


def test_an_earlier_erasure_is_no_evidence_of_a_later_one(one_node):
    node = start(one_node, max_feature_level=RETURNS_LEVEL)
    for subject in "person/never/", SUBJECT:
        erase(one_node, subject, "--wait", "0")
    for key in b"person/1/a", b"person/1/b":
        put(node, key, b"again")
    found = certificate(one_node, "none")
    assert "written again" in found["limitations"] and decisions(found) == [None, None]
    decide(one_node, "erase --yes", "second")
    found = certificate(one_node, "complete")
    assert decisions(found) == [("app", "second"), ("", "the policy had no grace period")]
    assert found["records"] == 2 and "erased before. " in found["limitations"]
    assert "no current records" in certificate(one_node, "complete", "person/never/")["limitations"]

    one_node.apply_policy({"audit.enabled": False, "audit.read_prefixes": []})
    put(node, b"person/1/a", b"unaudited")
    erase(one_node, SUBJECT)
    found = certificate(one_node, "complete")
    assert (decisions(found), found["completed"], found["locations"]) == ([None, None], None, [])
    assert "is disabled" in found["limitations"]


@pytest.mark.parametrize("level", [1, 2])
def test_the_key_holders_are_those_of_that_time(deployment, level):
    cluster = deployment.cluster
    cluster.nodes[0].backup["claim_timeout"] = "2s"
    start(cluster, max_feature_level=level)
    deployment.wait_backed_up()
    target = ("target", cluster.nodes[0].backup["targets"][0]["name"], True)
    everywhere = [*(("member", node.name, True) for node in cluster.nodes), target]
    erase(cluster, SUBJECT)
    dead = cluster.followers()[0]
    assert dead.stop() == 0
    cluster.nodes.remove(dead)
    erase(cluster, "person/2/", "--wait", "0")
    assert ("member", dead.name, False) in locations(certificate(cluster, "destroying", "person/2/"))
    cluster.strongroom("member", "remove", dead.name, "--force")
    erase(cluster, "person/3/")
    assert ("former", dead.name, False) in locations(certificate(cluster, "destroying", "person/3/"))
    record_wipes(cluster)
    wait_complete(cluster.nodes[0], 3)
    for subject, notes in (SUBJECT, []), ("person/2/", ["app has stated that it was wiped: shredded"]):
        found = certificate(cluster, "complete", subject)
        # The member was removed before the second erasure was complete. Only the audit log has the statement of its wipe.
        former = dead.name if notes else None
        expected = sorted(("former" if name == former else kind, name, True) for kind, name, _ in everywhere)
        assert locations(found) == expected and all(one["time"] for one in found["locations"])
        assert level == 2 or [one["note"] for one in found["locations"] if one["note"]] == notes


def test_the_evidence_survives_a_takeover(deployment):
    cluster = deployment.cluster
    cluster.nodes = cluster.nodes[:1]
    node = start(cluster)
    deployment.wait_backed_up()
    erase(cluster, SUBJECT)
    before = certificate(cluster, "complete")
    put(node, b"person/2/a", b"later")
    deployment.wait_backed_up()
    assert restore_new_cluster(deployment).returncode == 0
    deployment.start(node.backup)
    record_wipes(cluster)
    wait_complete(node, 1)
    after = certificate(cluster, "complete")
    assert all(after[name] == before[name] for name in ("request", "destruction", "records", "locations", "completed"))
    assert after["record"] == before["record"] and "A restore" in pages([node], "CountAudit")[-1].gaps[0]
    report = Report(cluster)
    report.expect_event("log", "1 takeover in the period")
    assert [row["operation"] for row in report["Restores, recoveries, and promotions"]] == ["restore"]
    assert "may have been lost" in certificate(cluster, "none", "person/2/")["limitations"]
    exported = cluster.strongroom("export", "--purpose", "request", "--subject", "person/2/", check=False).stdout
    assert "versions of records" in str(json.loads(exported.splitlines()[-1])["audit_gaps"])
