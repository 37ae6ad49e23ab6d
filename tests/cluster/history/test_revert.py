# SPDX-License-Identifier: Apache-2.0
"""Tests `strongroom revert`."""

import contextlib
import json
import subprocess

import pytest

from harness import messages
from harness.audit import cluster as audited
from harness.backup.purges import RETENTION, confirm, request_purge, values
from harness.backup.restore import time_between_writes
from harness.cluster import EXIT_PENDING, STRONGROOM, WAIT_TIMEOUT_S
from harness.erasure.cluster import cancel_erasure, erase, put, records, rejection, send, start_with_subjects


@pytest.fixture
def site(one_node):
    audited.configure(one_node.nodes)
    one_node.pki.client("root")
    start_with_subjects(one_node)
    return one_node


@pytest.fixture
def guarded_site(one_node):
    """Retains history, and keeps purges and erasures pending until root confirms them."""
    one_node.nodes[0].grace_period_ms, one_node.nodes[0].administrators = None, ["root", "app"]
    one_node.pki.client("root")
    start_with_subjects(one_node)
    one_node.apply_policy(RETENTION)
    return one_node


def write(site, changes):
    """Puts each value, or deletes its key if it is None. Returns the last revision."""
    ops = [
        {"request_delete_range": {"key": key.encode()}}
        if value is None
        else {"request_put": {"key": key.encode(), "value": value.encode()}}
        for key, value in changes.items()
    ]
    return [
        send(site.nodes[0], messages.TxnRequest(success=ops[at : at + 128])).header.revision
        for at in range(0, len(ops), 128)
    ][-1]


def stored(site):
    return {key.decode(): value.decode() for key, value in records(site.nodes[0]).items()}


def period(before, last):
    return "--min-revision", str(before + 1), "--max-revision", str(last)


def parse(output):
    """Returns what is listed for each key, and the numbers of rewritten, deleted, and unchanged records."""
    *lines, summary = map(json.loads, output.splitlines())
    assert summary["skipped"] == sum(line["type"] == "skip" for line in lines)
    return (
        {line["key"]: line.get("reason", line["type"]) for line in lines},
        (summary["rewritten"], summary["deleted"], summary["unchanged"]),
    )


def revert(site, *words):
    done = site.strongroom("revert", *words, "--json", check=False)
    assert done.returncode == (4 if '"skip"' in done.stdout else 0), done.stderr
    return parse(done.stdout)


def test_only_the_selected_writes_are_undone(site):
    before = write(
        site,
        dict.fromkeys(
            ["a/twice", "a/deleted", "a/recreated", "a/later", "a/between", "a/first", "a/other", "b"], "good"
        ),
    )
    since = time_between_writes()
    for key in "a/first", "a/other":
        site.strongroom("put", key, "edit", client="root")
    write(
        site,
        {
            **dict.fromkeys(["a/twice", "a/new", "a/brief", "a/later", "a/between", "a/first", "b"], "bad"),
            "a/deleted": None,
            "a/recreated": None,
        },
    )
    site.strongroom("put", "a/between", "edit", client="root")
    last = write(site, {**dict.fromkeys(["a/twice", "a/recreated", "a/between"], "worse"), "a/brief": None})
    words = "a/", "--since", since, "--until", time_between_writes(), "--author", "app"
    revision = write(site, {"a/later": "edit"})

    skipped = {"a/later": "changed", "a/between": "edited_between"}
    planned = {**dict.fromkeys(["a/twice", "a/deleted", "a/recreated", "a/first"], "rewrite"), "a/new": "delete"}
    assert revert(site, *words, "--dry-run") == ({**skipped, **planned}, (4, 1, 1))
    for nothing in (*words, "--end-user", "dr-jones"), (*words[:-1], "ap"), ("c/", *words[1:]):
        done = site.strongroom("revert", *nothing, check=False)
        assert done.returncode == 3 and "no write" in done.stderr
    for wrong in (
        ("a/", "--since", since),
        ("a/", "--since", since, "--until", "2999-01-01"),
        ("", *period(before, last)),
        ("a/", *period(before, revision + 1)),
        (*words, "--author", ""),
    ):
        assert site.strongroom("revert", *wrong, check=False).returncode == 2
    assert site.revision() == revision

    assert revert(site, *words, "--on-behalf-of", "dr-jones") == (skipped, (4, 1, 1))
    assert stored(site) == {
        "a/twice": "good",
        "a/deleted": "good",
        "a/recreated": "good",
        "a/later": "edit",
        "a/between": "worse",
        "a/first": "edit",
        "a/other": "edit",
        "b": "bad",
    }
    assert revert(site, *words) == (skipped, (0, 0, 6)) and site.revision() == revision + 1
    entries = audited.search(
        site, "--correlation-id", f"revert-{before + 1}-{last}", "--key", "a/new", "--operation", "txn"
    )
    assert [entry["purpose"] for entry in entries] == ["revert"]
    assert revert(site, "a/", *period(before, revision + 1), "--end-user", "dr-jones") == ({}, (4, 1, 0))
    assert stored(site)["a/new"] == "bad"


def test_a_record_without_its_earlier_version_is_never_deleted(site):
    site.apply_policy({"storage.retention": [{"keys": "a/kept/", "period": "8y"}]})
    keys = ["a/compacted", "a/kept/purged", "a/kept/whole"]
    before = write(site, dict.fromkeys(keys, "good"))
    write(site, dict.fromkeys(keys))
    last = write(site, dict.fromkeys(keys, "bad"))  # each looks like a new record
    site.strongroom("purge", "a/kept/purged", "--reason", "misfiled")
    assert revert(site, "a/kept/purged", *period(before, last)) == ({"a/kept/purged": "unavailable"}, (0, 0, 0))
    send(site.nodes[0], messages.CompactionRequest(revision=write(site, {"b": ""})))
    assert revert(site, "a/", *period(before, last)) == (dict.fromkeys(keys[:2], "unavailable"), (1, 0, 0))
    assert [stored(site)[key] for key in keys] == ["bad", "bad", "good"]


def test_blobs_and_leases_come_back(site, tmp_path):
    node = site.nodes[0]
    live, ended = (site.etcdctl("lease", "grant", "3600").stdout.split()[1] for _ in range(2))
    for text in "good", "bad":
        (tmp_path / text).write_text(text * 300_000)
    for key in "person/1/replaced", "person/1/deleted":
        site.strongroom("blob", "put", key, "--file", tmp_path / "good")
    blob_revision = site.revision()
    site.strongroom("put", "person/1/live", "good", "--lease", live)
    site.strongroom("put", "person/1/ended", "good", "--lease", ended)
    before = site.revision()
    site.strongroom("blob", "put", "person/1/replaced", "--file", tmp_path / "bad")
    site.etcdctl("lease", "revoke", ended)
    last = write(site, {"person/1/deleted": None, "person/1/live": "bad"})
    assert revert(site, "person/", *period(before, last)) == ({"person/1/ended": "rejected"}, (3, 0, 0))
    assert revert(site, "person/", *period(before, last))[1] == (0, 0, 3)
    assert send(node, messages.RangeRequest(key=b"person/1/live")).kvs[0].lease == int(live, 16)
    send(node, messages.CompactionRequest(revision=put(node, b"b", b""), physical=True))
    for key in "person/1/replaced", "person/1/deleted":
        assert site.strongroom("blob", "get", key).stdout == "good" * 300_000
    for revision in blob_revision, -1, 2**62:
        assert rejection(
            node, messages.PutRequest(key=b"person/1/x", blob={"copy": b"person/1/deleted", "copy_revision": revision})
        )


def test_unique_values_return_across_batches(site):
    def numbered(numbers):
        return {f"a/{key:03}": json.dumps({"n": number}) for key, number in numbers.items()}

    good = numbered({key: key for key in range(140)})
    before = write(site, good)
    site.strongroom("index", "create", "n", "--keys", "a/", "--field", "$.n", "--unique")
    write(site, numbered({key: key + 1000 for key in range(140)}))
    last = write(site, numbered({0: 139, 139: 0, 138: 1}))  # an exchange, and a value that a later record has
    assert revert(site, "a/", *period(before, last)) == ({}, (140, 0, 0))
    assert stored(site) == good

    last = write(site, numbered({5: -5, 6: -6}))
    write(site, numbered({200: 5}))
    assert revert(site, "a/", *period(last - 1, last)) == ({"a/005": "rejected"}, (1, 0, 0))


# The list of these keys exceeds the capacity of a pipe.
EDITED = [f"person/5/{number}" + "x" * 4000 for number in range(12)]


@contextlib.contextmanager
def paused_revert(site, *words):
    """Runs a revert up to the keys of EDITED, which it cannot finish listing until its output is read. It has then
    decided about the keys before them, but has written only full batches."""
    with subprocess.Popen(
        [STRONGROOM, "revert", *words, "--json"],
        env=site.environment(None, "app"),
        stdout=subprocess.PIPE,
        bufsize=0,
        pipesize=4096,
    ) as process:
        try:
            assert process.stdout.read(1) == b"{"
            yield process
        finally:
            process.kill()


def test_edits_and_erasures_during_a_revert_stay(site):
    after = [f"person/6/{number}" for number in range(1001)]  # these need another page
    keys = ["person/1/edited", "person/1/plain", *EDITED, *after, "person/7/erased"]
    deleted = ["person/1/deleted again", "person/2/erased"]
    before = write(site, dict.fromkeys(keys + deleted, "good"))
    last = write(
        site, {**dict.fromkeys(keys, "bad"), **dict.fromkeys(deleted), "person/1/new": "bad", "person/2/new": "bad"}
    )
    write(site, dict.fromkeys(EDITED, "edit"))
    with paused_revert(site, "person/", *period(before, last)) as process:
        write(site, dict.fromkeys(["person/1/edited", "person/1/new", "person/1/deleted again"], "edit"))
        write(site, {"person/1/deleted again": None})
        erase(site, "person/2/")
        erase(site, "person/7/")
        listed, counts = parse(b"{" + process.communicate(timeout=WAIT_TIMEOUT_S)[0])
    edited = ["person/1/edited", "person/1/new", *EDITED]
    assert (listed, counts) == (
        {**dict.fromkeys(edited + deleted, "changed"), "person/2/erased": "rejected"},
        (1002, 0, 1),
    )
    assert stored(site) == {**dict.fromkeys(edited, "edit"), **dict.fromkeys(["person/1/plain", *after], "good")}


def test_a_second_run_completes_a_killed_one(site):
    keys = [f"person/1/{number}" for number in range(150)]
    before = write(site, dict.fromkeys(keys, "good"))
    last = write(site, dict.fromkeys(keys + EDITED, "bad"))
    write(site, dict.fromkeys(EDITED, "edit"))
    with paused_revert(site, "person/", *period(before, last)):
        write(site, {keys[0]: "edit"})
    assert revert(site, "person/", *period(before, last)) == (
        dict.fromkeys([keys[0], *EDITED], "changed"),
        (22, 0, 127),
    )
    assert [stored(site)[key] for key in (keys[0], keys[1], keys[99])] == ["edit", "good", "good"]


def test_a_purged_value_never_comes_back(guarded_site):
    site = guarded_site
    early, late, done, deleted, older = keys = [
        f"person/1/{name}" for name in ("early", "late", "done", "deleted", "older")
    ]
    write(site, dict.fromkeys(keys, "misfiled"))
    before = write(site, {older: "good"})
    purges = [request_purge(site, older)]  # this one does not cover the earlier version
    last = write(site, {**dict.fromkeys(keys + EDITED, "new"), deleted: None})
    write(site, dict.fromkeys(EDITED, "edit"))
    purges.append(request_purge(site, early))
    assert revert(site, early, *period(before, last), "--dry-run") == ({early: "purge_pending"}, (0, 0, 0))
    with paused_revert(site, "person/", *period(before, last)) as process:
        purges += [request_purge(site, late), request_purge(site, deleted)]
        confirm(site, request_purge(site, done))
        listed, counts = parse(b"{" + process.communicate(timeout=WAIT_TIMEOUT_S)[0])
    assert listed == {
        early: "purge_pending",
        late: "unavailable",
        done: "unavailable",
        **dict.fromkeys([deleted, *EDITED], "changed"),
    }
    assert counts == (1, 0, 0)
    for purge in purges:
        confirm(site, purge)
    assert [values(site, key) for key in keys] == [["new"], ["new"], ["new"], [], ["good", "new", "good"]]


def test_a_compare_requires_exactly_the_retained_version(site):
    def holds(key, revision, **more):
        compare = {
            "key": key,
            "target": "VERSION",
            "result": "GREATER",
            "version": -1,
            "retained_revision": revision,
            **more,
        }
        read, applied = (
            send(site.nodes[0], messages.TxnRequest(compare=[compare], success=ops)).succeeded
            for ops in ([], [{"request_put": {"key": b"other"}}])
        )
        assert read == applied
        return applied

    first = write(site, {"a": "1", "person/1/a": "1"})
    between = write(site, {"b": "1"})
    deletion = write(site, {"a": None})
    assert holds(b"a", first) and holds(b"person/1/a", first) and not holds(b"a", first, range_end=b"b")
    assert not any(holds(b"a", revision) for revision in (between, deletion, -1, 2**62))
    erase(site, "person/1/")
    assert not holds(b"person/1/a", first)
    send(site.nodes[0], messages.CompactionRequest(revision=site.revision()))
    assert not holds(b"a", first) and holds(b"b", between)


def test_writes_that_cannot_be_examined_are_listed(guarded_site):
    site = guarded_site
    purged, newer = "person/1/purged", "person/1/newer"
    before = write(
        site, dict.fromkeys([purged, "person/2/a", "person/2/b", "person/3/deleted", "person/4/untouched"], "good")
    )
    last = write(site, {**dict.fromkeys([purged, "person/2/a", "person/2/b"], "bad"), "person/3/deleted": None})
    write(site, {newer: "created after the period"})
    write(site, {purged: "bad, and edited", newer: "edit"})
    for key in purged, newer:
        confirm(site, request_purge(site, key))
    subjects = ["person/2/", "person/3/", "person/4/"]
    for subject in subjects:
        erase(site, subject, code=EXIT_PENDING)
        site.strongroom("erase", "approve", subject, "--reason", "checked", "--yes", client="root")
    assert revert(site, "person/", *period(before, last)) == (
        {purged: "unavailable", **dict.fromkeys(subjects[:2], "hidden")},
        (0, 0, 0),
    )
    for subject in subjects:
        cancel_erasure(site, subject)
    assert revert(site, "person/", *period(before, last)) == ({purged: "unavailable"}, (3, 0, 0))


def test_deployments_are_undone_newest_first(site):
    edited = ["a/confirmed", "a/edited", "a/retyped", "a/claimed"]
    keys = ["a/plain", "a/deleted", "a/new", *edited]
    write(site, {**dict.fromkeys(keys, "good"), "a/new": None})
    first = write(site, {**dict.fromkeys(keys, "bad"), "a/deleted": None})
    write(site, {"a/confirmed": "bad", "a/edited": "edit"})
    second, third = (write(site, dict.fromkeys(keys, value)) for value in ("worse", "worst"))
    for revision in third, second:
        assert revert(site, "a/", *period(revision - 1, revision))[0] == {}
    write(site, {"a/retyped": "bad"})
    site.strongroom("put", "a/claimed", "edit", "--purpose", "revert")
    for counts in (2, 1, 0), (0, 0, 3):
        assert revert(site, "a/", *period(first - 1, first)) == (dict.fromkeys(edited, "changed"), counts)
    assert stored(site) == {"a/plain": "good", "a/deleted": "good", **dict(zip(edited, ["bad", "edit", "bad", "edit"]))}
