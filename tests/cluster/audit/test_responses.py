# SPDX-License-Identifier: Apache-2.0
"""Tests that the audit log names the subjects that a read across subjects has returned (decision 0402)."""

import base64
import json
import random
import re
import threading

import grpc
import pytest
from etcd3 import etcdrpc

from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.identity.cluster import Denied, TokenCluster
from harness.members import wait_level

PEOPLE = 40
EVERYONE = {"key": b"person/", "range_end": b"person0"}


def subjects_in(response):
    """Returns the subjects of the records in a packed or a JSON response."""
    if isinstance(response, bytes):
        return {subject.decode() for subject in re.findall(rb"person/[^/]+/", response)}
    if isinstance(response, list):
        return set().union(*map(subjects_in, response))
    if not isinstance(response, dict):
        return set()
    keys = [response["key"]] if "mod_revision" in response else response.get("keys", [])
    return subjects_in([*map(base64.b64decode, keys), *response.values()])


class Clinic(TokenCluster):
    def query(self, purpose, path, node=None, **request):
        return self.call(None, path, node, client="app", headers={"purpose": purpose}, **request)

    def admit(self, subjects, *names):
        keys = [subject.encode() + name for subject in subjects for name in names]
        for start in range(0, len(keys), 128):
            self.query("admit", "kv/txn", success=[{"request_put": {"key": key}} for key in keys[start : start + 128]])

    def logged(self):
        """Returns the subjects that the entries of each purpose have read."""
        found = {}
        for entry in self.run("root", "audit search --reads --prefix person/"):
            for key in (key for key in entry["keys"] if key["use"] == "read" and key["key"] >= "person/"):
                subject = re.match("person/[^/]+/", key["key"])
                assert subject and key.get("range_end", "") <= subject[0][:-1] + "0", entry
                found.setdefault(entry["purpose"], set()).add(subject[0])
        return found


@pytest.fixture(scope="module")
def clinic(tmp_path_factory):
    with Clinic(tmp_path_factory.mktemp("clinic"), 3) as made:
        wait_level(made, made.nodes, 2)
        made.admit([f"person/{number:02}/" for number in range(PEOPLE)], b"a", b"b")
        yield made


class Reader:
    """Reads random ranges across subjects, in each way. Each method returns the response."""

    def __init__(self, clinic, seed):
        self.clinic, self.random = clinic, random.Random(seed)

    def key(self, number):
        return b"person/%02d/%s" % (number, self.random.choice([b"a", b"b", b"c"]))

    def span(self):
        first = self.random.randrange(PEOPLE)
        return {"key": self.key(first), "range_end": self.key(self.random.randrange(first + 1, PEOPLE + 2))}

    def page(self):
        return {**self.span(), "limit": self.random.choice([0, 1, 5])}

    def query(self, path, **request):
        return self.clinic.query(self.purpose, path, self.node, **request)

    def read(self, purpose, way):
        self.purpose, self.node = purpose, self.random.choice(self.clinic.nodes)
        self.query("kv/put", key=self.key(self.random.randrange(PEOPLE)), value=b"v")
        return way(self)

    def range(self):
        option = self.random.choice(["serializable", "keys_only", "count_only"])
        return self.query("kv/range", **self.page(), **{option: self.random.random() < 0.5})

    def read_only_txn(self):
        return self.query("kv/txn", success=[{"request_range": self.page()} for _ in range(2)])

    def writing_txn(self):
        return self.query("kv/txn", success=[{"request_put": {"key": self.key(0)}}, {"request_range": self.page()}])

    def delete(self):
        first = self.random.randrange(PEOPLE)
        return self.query("kv/deleterange", key=self.key(first), range_end=self.key(first + 1), prev_kv=True)

    def history(self):
        return self.query("strongroom/history/list", **self.page())

    def export(self):
        return self.query("strongroom/history/export", **self.page())

    def changes(self):
        page = self.page()
        first = self.query("strongroom/history/changes", **page)
        return [first, self.query("strongroom/history/changes", position=first["position"], **page)]

    def lease(self):
        lease = self.query("lease/grant", TTL=600)["ID"]
        self.query("kv/put", key=self.key(self.random.randrange(PEOPLE)), lease=lease)
        return self.query("lease/timetolive", ID=lease, keys=True)

    def stream(self):
        request = etcdrpc.RangeRequest(**self.page()).SerializeToString()
        with self.node.channel(client="app") as channel:
            call = channel.unary_stream("/etcdserverpb.KV/RangeStream")
            return list(call(request, timeout=WAIT_TIMEOUT_S, metadata=[("purpose", self.purpose)]))

    def watch(self):
        """The last put is certain to arrive, and nothing follows it."""
        span, done, received = self.span(), threading.Event(), []
        revisions = [
            int(self.query("kv/put", key=key)["header"]["revision"])
            for key in (*(self.key(self.random.randrange(PEOPLE)) for _ in range(3)), span["key"])
        ]

        def requests():
            yield etcdrpc.WatchRequest(create_request=etcdrpc.WatchCreateRequest(start_revision=revisions[0], **span))
            done.wait()

        with self.node.channel(client="app") as channel:
            metadata = [("purpose", self.purpose)]
            for response in etcdrpc.WatchStub(channel).Watch(requests(), WAIT_TIMEOUT_S, metadata):
                received += [event.kv.key for event in response.events]
                if response.created:  # this one is delivered live
                    last = int(self.query("kv/put", key=span["key"])["header"]["revision"])
                if response.events and response.events[-1].kv.mod_revision == last:
                    done.set()
                    return received
        raise AssertionError("the watch was closed")

    WAYS = range, read_only_txn, writing_txn, delete, history, export, changes, lease, stream, watch


def test_the_log_names_exactly_the_subjects_that_clients_have_received(clinic):
    reader = Reader(clinic, seed=1)
    received = {}
    for number in range(12):
        for way in Reader.WAYS:
            purpose = f"random-{way.__name__}-{number}"
            received[purpose] = subjects_in(reader.read(purpose, way))
    assert 0 < sum(not subjects for subjects in received.values()) < len(received) / 4
    logged = {purpose: subjects for purpose, subjects in clinic.logged().items() if purpose.startswith("random")}
    assert logged == {purpose: subjects for purpose, subjects in received.items() if subjects}


def test_an_empty_response_names_no_subject_but_has_an_entry(clinic):
    clinic.query("count", "kv/range", count_only=True, **EVERYONE)
    [entry] = [entry for entry in clinic.run("root", "audit search --user app") if entry["purpose"] == "count"]
    assert entry["keys"] == [] and 'requested="person/ .. person0"' in entry["detail"]


def test_a_person_sees_neither_the_purpose_nor_the_range_of_another_read(clinic):
    clinic.admit(["person/x1/", "person/x2/", "person/x3/"], b"a")
    span = {"key": b"person/x1/", "range_end": b"person/x9"}
    clinic.query("of-another", "kv/range", limit=1, **span)
    clinic.query("of-both", "kv/range", limit=2, **span)
    clinic.query("compared", "kv/txn", compare=[span])
    clinic.run("root", "emergency open person/x2/ --reason request")
    export = clinic.strongroom("export", "--subject", "person/x2/", "--purpose", "request", client="root").stdout
    accesses = [line for line in map(json.loads, export.splitlines()) if line["type"] == "access"]
    reads = [(line["purpose"], line["possible"]) for line in accesses if line["operation"] in ("range", "txn")]
    assert reads[-2:] == [("of-both", False), ("", True)]
    assert not re.search("of-another|compared|person/x1", export)


def test_the_command_lists_whose_records_an_end_user_has_read(clinic):
    def read(**request):
        clinic.call(None, "kv/range", client="app", headers={"on-behalf-of": "mallory"}, **request)

    def listed(*options):
        done = clinic.strongroom("audit", "subjects", "--json", *options, client="root", check=False)
        rows = map(json.loads, done.stdout.splitlines())
        return done.returncode, [(row.get("subject"), row["reads"], row["possible_reads"]) for row in rows]

    clinic.admit(["person/y1/", "person/y2/", "person/y3/"], b"a", b"b")
    read(key=b"person/y", range_end=b"person/z", limit=3)
    read(key=b"person/y1/a")
    read(key=b"notes/1")
    known = [("person/y1/", 2, 0), ("person/y2/", 1, 0)]
    assert listed("--on-behalf-of", "mallory") == (0, known)
    assert listed("--on-behalf-of", "mallory", "--user", "rota") == (0, [])
    assert listed("--on-behalf-of", "mallory", "--until", "1h")[1] == []
    clinic.call(None, "kv/txn", client="app", headers={"on-behalf-of": "mallory"}, compare=[EVERYONE])
    assert listed("--on-behalf-of", "mallory") == (5, [(None, 0, 1), *known])


def test_a_large_response_has_several_entries_and_none_is_sent_without_them(tmp_path):
    subjects = {f"person/{number:0100}/" for number in range(3000)}
    with Clinic(tmp_path, 3) as clinic:
        clinic.admit(sorted(subjects), b"a")
        assert subjects_in(clinic.query("all", "kv/range", **EVERYONE)) == clinic.logged()["all"] == subjects
        assert {row["subject"] for row in clinic.run("root", "audit subjects --user app")} == subjects

        survivor, *others = clinic.nodes
        request = etcdrpc.RangeRequest(serializable=True, limit=1, **EVERYONE)
        with survivor.channel(client="app") as channel:
            wait_for(lambda: etcdrpc.KVStub(channel).Range(request, WAIT_TIMEOUT_S).kvs, "the records")
            for node in others:
                node.kill()
            stream = channel.unary_stream("/etcdserverpb.KV/RangeStream")(request.SerializeToString(), timeout=1)
            with pytest.raises(grpc.RpcError):
                next(stream)
            with pytest.raises(Denied):
                clinic.query("alone", "kv/range", survivor, serializable=True, **EVERYONE)
        assert survivor.stop() == 0


def test_a_write_keeps_its_read_of_one_person_beside_a_read_across_people(clinic):
    count = {"request_range": {"key": b"person/05/a", "range_end": b"person/05/b", "count_only": True}}
    no_one = {"request_range": {"key": b"person/zz", "range_end": b"person0"}}
    clinic.query("count", "kv/txn", success=[{"request_put": {"key": b"notes/x"}}, count, no_one])
    assert clinic.logged()["count"] == {"person/05/"}


def test_a_purge_in_the_feed_is_a_read_of_its_key(clinic):
    for value in b"1", b"2":
        revision = clinic.query("file", "kv/put", key=b"person/06/misfiled", value=value)["header"]["revision"]
    purge = clinic.call(None, "strongroom/policy/purge", client="root", key=b"person/06/misfiled", reason="error")
    clinic.call(None, "strongroom/policy/confirm", client="officer", id=purge["pending_id"])
    page = clinic.query("purged", "strongroom/history/changes", after_revision=revision, **EVERYONE)
    assert [change["type"] for change in page["changes"]] == ["PURGE"]
    assert clinic.logged()["purged"] == {"person/06/"}
