# SPDX-License-Identifier: Apache-2.0
"""Tests that one marker hides a subject of any size, what watchers get for it, and its erasure in steps."""

import json

from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import messages
from harness.audit import cluster as audited
from harness.audit.report import Report
from harness.cluster import LONG_TIMEOUT_S, wait_for
from harness.erasure.cluster import cancel_erasure, erase, method, put, records, send, start_with_subjects

SUBJECT = "person/1/"
PUT, DELETE = 0, 1


def start(cluster, keys, value, batch=40):
    node = cluster.nodes[0]
    node.grace_period_ms, node.administrators = None, ["root", "app"]
    audited.configure([node])
    cluster.pki.client("root")
    start_with_subjects(cluster)
    with node.channel() as channel:
        for first in range(0, len(keys), batch):
            puts = [{"request_put": {"key": key, "value": value}} for key in keys[first : first + batch]]
            rpc_pb2_grpc.KVStub(channel).Txn(rpc_pb2.TxnRequest(success=puts), timeout=LONG_TIMEOUT_S)
    return node


def watch(channel, **create):
    call = channel.stream_stream(
        "/etcdserverpb.Watch/Watch", messages.WatchRequest.SerializeToString, messages.WatchResponse.FromString
    )
    stream = call(iter([messages.WatchRequest(create_request=create)]), timeout=LONG_TIMEOUT_S)
    assert next(stream).created
    return stream


def events_before(stream, revision):
    events = []
    for response in stream:
        assert not response.canceled
        for event in response.events:
            if event.kv.mod_revision >= revision:
                return events
            events.append((event.type, event.kv.key, event.kv.mod_revision, event.kv.value))


def test_watchers_get_an_event_for_each_record(one_node):
    """The subject takes several batches of each kind of reader, and its values take several fragments."""
    keys, value = [b"person/1/%05d" % i for i in range(5000)], b"v" * 600
    node = start(one_node, keys, value)
    before = put(node, b"other", b"")
    everything = {"key": b"person/", "range_end": b"person0"}
    selections = [
        (everything, keys),
        ({**everything, "fragment": True}, keys),
        ({**everything, "filters": ["NODELETE"]}, keys),
        ({"key": keys[-1]}, keys[-1:]),
        ({"key": keys[3500], "range_end": b"q"}, keys[3500:]),
        ({"key": b"z"}, []),
    ]
    with node.channel() as channel:
        live = [watch(channel, **create) for create, _ in selections]
        erase(one_node, SUBJECT)
        cancel_erasure(one_node, SUBJECT)
        assert send(node, messages.RangeRequest(key=keys[0])).kvs[0].version == 1
        end = put(node, keys[-1], b"end")
        put(node, b"z", b"end")
        late = [watch(channel, **create, start_revision=before + 1) for create, _ in selections]
        for stream, (create, selected) in zip(live + late, selections * 2):
            deletes = [] if "filters" in create else [(DELETE, key, before + 1, b"") for key in selected]
            assert events_before(stream, end) == deletes + [(PUT, key, before + 2, value) for key in selected], create


def test_a_watcher_must_list_again_if_the_records_exceed_a_message(one_node):
    node = start(one_node, [b"person/1/%d" % i for i in range(5)], bytes(1 << 20), batch=1)
    erase(one_node, SUBJECT)
    restored = cancel_erasure(one_node, SUBJECT)["revision"]
    with node.channel() as channel:
        response = next(watch(channel, key=b"person/", range_end=b"person0", start_revision=restored))
    assert response.canceled and response.compact_revision == restored + 1


def test_a_confirmation_erases_more_than_one_command_can_delete(one_node):
    """Long keys reach the cost of a command with the fewest records."""
    keys = [b"person/1/%030000d" % i for i in range(200)]
    node = start(one_node, keys, b"v")
    put(node, b"person/2/a", b"kept")
    request = erase(one_node, SUBJECT)
    assert request["has_more_records"] and 0 < request["records"] < len(keys)
    assert records(node) == {b"person/2/a": b"kept"}

    done = one_node.strongroom("pending", "confirm", SUBJECT, "--reason", "checked", "--yes", "--json", client="root")
    assert json.loads(done.stdout)["complete"]
    steps = audited.search(one_node, "--operation", "erasure.confirm,erasure.destroy")
    counts = [int(step["detail"].split("records=")[1].split()[0]) for step in steps]
    assert len(counts) > 2 and sum(counts) == len(keys)
    assert ". 1 erasure in the period" in Report(one_node).conclusion("erasure")
    assert records(node) == {b"person/2/a": b"kept"}


def test_a_large_subject_that_is_due_is_erased_after_its_period(one_node):
    node = start(one_node, [b"person/1/%030000d" % i for i in range(130)], b"v")
    one_node.apply_policy({"storage.retention": [{"keys": "person/*/", "period": "1s"}]})
    for value in b"misfiled", b"corrected":
        put(node, b"person/1/plan", value)
    with node.channel() as channel:
        list_due = method(channel, "/strongroom.v1.Erasure/ListDue", messages.ListDueRequest())

        def find_due():
            page = list_due(messages.ListDueRequest(), timeout=LONG_TIMEOUT_S)
            while page.next_page_token and not page.subjects:
                page = list_due(messages.ListDueRequest(page_token=page.next_page_token), timeout=LONG_TIMEOUT_S)
            return page if page.subjects else None

        due = wait_for(find_due, "the end of the period")
    one_node.strongroom("purge", "person/1/plan", "--reason", "misfiled")
    purge = json.loads(one_node.strongroom("pending", "list", "--json").stdout)
    assert purge["retained_until_ms"] == due.subjects[0].last_write_ms + 1000 and "retention_unknown" not in purge
    hidden = send(
        node, messages.EraseRequest(subject=SUBJECT.encode(), reason="due", unchanged_since=due.header.revision)
    ).hidden
    assert hidden.has_more_records and hidden.retained_until_ms == due.subjects[0].last_write_ms + 1000


def test_an_unknown_last_write_is_not_reported_as_an_early_erasure(one_node):
    """Without a period, a request does not search for the last write. That has the same result as two million records.
    From feature level 2 on, the new period would suspend the request, and its next review would find the last write."""
    one_node.nodes[0].max_feature_level = 1
    node = start(one_node, [b"person/1/plan"], b"misfiled")
    put(node, b"person/1/plan", b"corrected")
    erase(one_node, SUBJECT)
    one_node.apply_policy({"storage.retention": [{"keys": "person/*/", "period": "3000d"}]})
    one_node.strongroom("purge", "person/1/plan", "--reason", "misfiled")
    assert one_node.strongroom("pending", "list").stdout.count("retention: UNKNOWN") == 2
    # The purged record is recent itself, which proves that the period has not expired.
    assert "retained_until=" in audited.search(one_node, "--operation", "policy.purge")[-1]["detail"]

    done = one_node.strongroom("pending", "confirm", SUBJECT, "--reason", "checked", "--yes", "--json", client="root")
    assert json.loads(done.stdout)["retention_unknown"]
    detail = audited.search(one_node, "--operation", "erasure.confirm")[-1]["detail"]
    assert "retention_unknown=1" in detail and "retained_until" not in detail
    Report(one_node).expect_event("retention", f"unknown whether the retention period had expired: {SUBJECT}")
