# SPDX-License-Identifier: Apache-2.0
"""Lists, lookups, the history, and the change feed are complete, whatever the size of their pages."""

import hashlib
import json

from conformance.proxy import faults
from conformance.store import standard
from harness import messages as m
from harness.cluster import wait_for


def digests(records):
    """Keeps megabytes out of the message of a failed comparison."""
    return [(record["key"], hashlib.sha256(record["value"]).hexdigest()) for record in records]


class Feed:
    def __init__(self, client, keys):
        self.client, self.keys, self.position = client, keys, None

    def read(self):
        """Returns the changes since the last call."""
        changes, more = [], True
        while more:
            page = self.client.changes(keys=self.keys, position=self.position)
            changes, self.position, more = changes + page["changes"], page["position"], page["more"]
        return changes

    def summary(self):
        return [(change["type"], change["key"] or change["subject"], change["value"]) for change in self.read()]


class Pages:
    def test_empty_results(self, direct, subject):
        assert direct.list(prefix=subject)["records"] == []
        assert direct.find(index="ward", values=[subject])["records"] == []
        assert direct.history(key=f"{subject}plan")["changes"] == []
        assert Feed(direct, subject).read() == []

    def test_an_empty_page_is_not_the_last(self, store, proxy, client, subject):
        stays = {f"{subject}stay{i}": json.dumps({"ward": subject}).encode() for i in range(5)}
        revisions = [store.write(stays) for _ in range(5)]
        faults.shorten_pages(proxy, "find", m.FindRequest, m.FindResponse)
        faults.shorten_pages(proxy, "list", m.HistoryRequest, m.HistoryResponse)
        assert sorted(record["key"] for record in client.find(index="ward", values=[subject])["records"]) == list(stays)
        assert [change["mod_revision"] for change in client.history(key=f"{subject}stay0")["changes"]] == revisions[
            ::-1
        ]

    def test_more_records_than_any_page_has(self, store, direct, subject):
        store.write({f"{subject}stay{i}": json.dumps({"ward": subject}).encode() for i in range(1100)})
        stored = store.records(subject)
        assert standard(direct.list(prefix=subject)["records"]) == stored
        assert sorted(digests(direct.find(index="ward", values=[subject])["records"])) == digests(stored)

    def test_very_large_pages(self, store, direct, subject):
        """The first two records share a page, which exceeds gRPC's default limit of 4 MiB."""
        records = [
            {"key": f"{subject}{i}", "value": bytes([65 + i]) * size}
            for i, size in enumerate([1_000_000, 3_300_000, 1])
        ]
        for record in records:
            direct.put(**record)
        assert digests(store.records(subject)) == digests(records)
        assert digests(direct.list(prefix=subject)["records"]) == digests(records)
        assert digests(Feed(direct, subject).read()) == digests(records)
        assert [len(change["value"]) for change in direct.history(key=f"{subject}1")["changes"]] == [3_300_000]

    def test_a_list_has_one_revision(self, store, proxy, client, subject):
        keys = [f"{subject}{i}" for i in range(5)]
        store.write(dict.fromkeys(keys, bytes(400_000)))

        def write_after_each_page(request):
            response = proxy.forward(request)
            store.write({keys[0]: b"", keys[-1]: b""})
            return response

        proxy.rules |= dict.fromkeys(faults.LISTS, write_after_each_page)
        records = client.list(prefix=subject)["records"]
        assert [record["key"] for record in records] == keys
        assert records[0]["mod_revision"] == records[-1]["mod_revision"]

    def test_the_feed_has_each_type_of_change(self, store, direct, subject):
        key, misfiled, feed = f"{subject}fed", f"{subject}fed-wrongly", Feed(direct, "person/*/fed")
        store.write({key: b"rest", misfiled: b"x", f"{subject}other": b"not selected"})
        assert feed.summary() == [("put", key, b"rest"), ("put", misfiled, b"x")]
        direct.delete(key=misfiled)
        assert feed.summary() == [("delete", misfiled, b"")]
        purge = store.call("strongroom/policy/purge", key=misfiled.encode(), reason="misfiled")
        store.command("pending", "confirm", purge["pending_id"], client="officer")
        assert wait_for(feed.summary, "the purge") == [("purge", misfiled, b"")]
        direct.erase(subject=subject, reason="requested")
        direct.cancel_erasure(subject=subject, reason="a mistake")
        assert feed.summary() == [("hide", subject, b""), ("restore", subject, b""), ("put", key, b"rest")]
        direct.erase(subject=subject, reason="requested")
        store.call("strongroom/erasure/confirm", "officer", subject=subject.encode(), reason="checked")
        wait_for(lambda: direct.erasure(subject=subject)["state"] == "complete", "the erasure")
        assert feed.summary() == [("hide", subject, b""), ("erase", subject, b"")]

    def test_a_feed_across_a_compaction(self, store, direct, subject):
        subject = subject.replace("person/", "person/retained-")
        retained, plain = Feed(direct, subject), Feed(direct, f"plain/{subject}")
        assert retained.read() == plain.read() == []
        written = [
            (store.write({f"{subject}k": value, f"plain/{subject}k": value}), value) for value in (b"1", b"2", b"3")
        ]
        store.call("kv/compaction", revision=written[-1][0])
        assert [(change["revision"], change["value"]) for change in retained.read()] == written
        direct.start("changes", keys=plain.keys, position=plain.position).error(
            kind="compacted", reason="POSITION_COMPACTED"
        )
        direct.start("get", key=f"plain/{subject}k", revision=written[0][0]).error(kind="compacted", reason="COMPACTED")
        assert Feed(direct, plain.keys).summary() == [("put", f"plain/{subject}k", b"3")]
