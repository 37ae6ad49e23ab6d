# SPDX-License-Identifier: Apache-2.0
"""Tests `strongroom export` across erasures and interruptions, and its options --since, --keys, and --plain.

No test depends on timing. An export to a pipe waits until its output is read, and one to a file is stopped by a limit on the file's size.
"""

import json
import os
import resource
import subprocess

import grpc
import pytest

from harness import messages
from harness.backup.restore import time_between_writes
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S
from harness.command import Command, next_line
from harness.erasure.cluster import (
    RETURNS_LEVEL,
    cancel_erasure,
    deployment as deployment,
    erase,
    method,
    put,
    restore_new_cluster,
    send,
    start_with_subjects,
)

MIB = 1 << 20
# Each person has more than a page, which is about 1 MiB.
PEOPLE = {
    f"person/{person}/{record:02}": json.dumps({"text": f"{person}{record:02}" * 35_000})
    for person in range(10)
    for record in range(12)
}


def start(cluster, grace_period_ms=0, records=PEOPLE):
    for node in cluster.nodes:
        node.grace_period_ms = grace_period_ms
    start_with_subjects(cluster)
    sr = Command(cluster)
    sr(
        "import",
        "-",
        stdin="".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in records.items()).encode(),
    )
    return sr


def parse(text):
    """Returns the lines after the header, which must have each of their fields, with the same type."""
    header, *lines = map(json.loads, text.splitlines())
    assert header["type"] == "header"
    assert all(type(header[name]) is type(value) for line in lines for name, value in line.items())
    return lines


def exported(sr, *words):
    return parse(sr("export", *words))


def without(*subjects):
    return {key: value for key, value in PEOPLE.items() if not key.startswith(subjects)}


def receive(lines, records=()):
    """Applies the lines in order, as a warehouse would, and returns its records."""
    records = dict(records)
    assert lines[-1]["type"] == "summary"
    for line in lines[:-1]:
        if "subject" in line:
            records = {key: value for key, value in records.items() if not key.startswith(line["subject"])}
        elif line.get("type") == "deleted":
            del records[line["key"]]
        else:
            records[line["key"]] = line["value"]
    return records


def omitted(lines):
    return sorted(
        (line["subject"], line["reason"], line["retracts"]) for line in lines if line.get("type") == "omitted"
    )


def interrupt(sr, size, *words, is_killed=True):
    """Runs an export until a file has the size. The kernel then kills it, or fails its write as on a full disk."""
    done = subprocess.run(
        [STRONGROOM, "export", *words],
        env=sr.environment({}),
        capture_output=True,
        timeout=WAIT_TIMEOUT_S,
        restore_signals=is_killed,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (size, size)),
    )
    assert done.returncode < 0 if is_killed else done.returncode == 1 and b"--resume" in done.stderr, done


@pytest.mark.parametrize("grace_period_ms, reason", [(0, "erased"), (None, "hidden")])
def test_subjects_are_named_wherever_the_export_is(one_node, tmp_path, grace_period_ms, reason):
    # With shorter values, the first page has people 0 to 2 and a part of person 3. The second, which may be read
    # before the erasures, has another part.
    people = {key: value if key.startswith("person/3/") else value[:26_000] for key, value in PEOPLE.items()}
    sr = start(one_node, grace_period_ms, people)
    subjects = "person/0/", "person/3/", "person/8/"  # written, written in part, and not reached
    with sr.start("export", "person/") as export:
        first = next_line(export)
        for subject in subjects:
            erase(one_node, subject)
        sr("put", "person/9/00", "later")
        text = f"{first}\n".encode() + export.stdout.read()
        assert export.wait(WAIT_TIMEOUT_S) == 0 and b"omitted 3 subjects" in export.stderr.read()
    lines = parse(text)
    assert omitted(lines) == [("person/0/", reason, True), ("person/3/", reason, True), ("person/8/", reason, False)]
    assert 0 < sum(line.get("key", "").startswith("person/3/") for line in lines) < 12 and b"person/8/0" not in text
    assert receive(lines) == {key: people[key] for key in without(*subjects)}

    text = text.replace(b'"person/', b'"copy/')
    (tmp_path / "copy").write_bytes(text)
    sr("import", tmp_path / "copy")
    assert [record["key"] for record in sr.json("list", "copy/", "--keys-only")] == [
        key.replace("person", "copy") for key in without(*subjects)
    ]
    assert "2 hidden or erased subjects may have been imported" in sr.fails(1, "import", "-", stdin=text)


def test_a_canceled_erasure_leaves_no_part_of_a_subject(one_node):
    """The subject has more keys than a page can pass, and is visible again for the next page."""
    sr = start(
        one_node,
        None,
        {"person/1/a": "x" * (MIB // 2), **{f"person/2/{i:04}": "v" for i in range(6000)}, "person/3/a": "v"},
    )
    erase(one_node, "person/2/")
    with sr.start("export") as export:
        first = export.stdout.read(1)
        cancel_erasure(one_node, "person/2/")
        lines = parse(first + export.stdout.read())
    assert omitted(lines) == [("person/2/", "hidden", False)] and list(receive(lines)) == ["person/1/a", "person/3/a"]


@pytest.mark.parametrize("grace_period_ms", [0, None], ids=["erased", "hidden"])
def test_an_erasure_in_the_middle_of_a_blob(one_node, tmp_path, grace_period_ms):
    sr = start(one_node, grace_period_ms, {"person/2/a": "kept"})
    sr("blob", "put", "person/1/scan", stdin=b"x" * 20 * MIB)
    with sr.start("export") as export:
        first = next_line(export)
        erase(one_node, "person/1/")
        text = f"{first}\n".encode() + export.stdout.read()
        assert export.wait(WAIT_TIMEOUT_S) == 0
    lines = parse(text)
    assert 0 < sum(line.get("type") == "blob_data" for line in lines) < 20
    assert [(subject, retracts) for subject, _, retracts in omitted(lines)] == [("person/1/", True)]
    (tmp_path / "copy").write_bytes(text.replace(b'"person/', b'"copy/'))
    sr("import", tmp_path / "copy")
    assert sr("list", "copy/") == b"copy/2/a\tkept\n"


@pytest.mark.parametrize("form", [[], ["--plain"]], ids=["default", "plain"])
def test_a_resumed_export_equals_an_uninterrupted_one(one_node, tmp_path, form):
    sr = start(one_node, records={**PEOPLE, "person/1/note": "text", "person/8/note": "more text"})
    sr("blob", "put", "person/4/scan", stdin=b"x" * 3 * MIB)
    whole, parts = tmp_path / "whole", tmp_path / "parts"
    for folder in (whole, parts):
        folder.mkdir()
    sr("export", *form, "--file", whole / "out")
    words = [*form, "--file", parts / "out"]
    interrupt(sr, 1000, *words)
    sr("put", "person/9/00", "later")
    sr("del", "person/9/01")
    assert "--resume" in sr.fails(1, "export", *words)
    assert "other options" in sr.fails(2, "export", "person/1/", *words, "--resume")
    for size in (2 * MIB, 5 * MIB, 7 * MIB, 10 * MIB):
        interrupt(sr, size, *words, "--resume", is_killed=size != 7 * MIB)
    assert not (parts / "out").exists()
    progress = sr.run(["export", *words, "--resume", "--progress"], 0, b"", {}).stderr.decode().split()
    assert int(progress[2]) > 60 and progress[3:6] == ["of", "123", "records"]  # it did not start again
    assert {path.name: path.read_bytes() for path in parts.iterdir()} == {
        path.name: path.read_bytes() for path in whole.iterdir()
    }


def test_a_resumed_export_writes_to_no_other_file(one_node, tmp_path):
    sr = start(one_node, records={"a": "x" * 2000})
    words = "--file", tmp_path / "out"
    partial, other = tmp_path / "out.partial", tmp_path / "other"
    interrupt(sr, 1000, *words)
    other.write_text("kept")
    for replace in (os.link, os.symlink, lambda _, path: os.mkfifo(path)):
        partial.unlink()
        replace(other, partial)
        assert "out.partial" in sr.fails(1, "export", *words, "--resume")
        assert other.read_text() == "kept"


def test_an_export_outlives_its_node_and_resumes_on_another(deployment, tmp_path):
    cluster = deployment.cluster
    sr = start(cluster)
    words = "--file", tmp_path / "out"
    leader, followers = cluster.wait_leader(), cluster.followers()
    interrupt(sr, 6 * MIB, *words, "--endpoints", leader.endpoint)
    with sr.start("export", "--endpoints", leader.endpoint, "--timeout", "60") as export:
        first = next_line(export)
        leader.kill()
        assert receive(parse(f"{first}\n".encode() + export.stdout.read())) == PEOPLE
    send(followers[0], messages.EraseRequest(subject=b"person/0/", reason="article 17"))
    sr("export", *words, "--resume", "--endpoints", followers[1].endpoint)
    lines = parse((tmp_path / "out").read_text())
    keys = [line["key"] for line in lines if "key" in line]
    assert keys == sorted(set(keys)) and "person/0/00" in keys and receive(lines) == without("person/0/")


@pytest.mark.parametrize("is_retained", [False, True])
def test_an_export_fails_if_its_revision_is_compacted(one_node, tmp_path, is_retained):
    """With a retention, the node still has the revision, but no longer the name of the erased subject."""
    sr = start(one_node)
    if is_retained:
        one_node.apply_policy({"storage.retention": [{"keys": "person/*/", "period": "8y"}]})
    revision = str(one_node.revision())
    words = "--keys", "person/*/", "--file", tmp_path / "out"
    interrupt(sr, 6 * MIB, *words)
    erase(one_node, "person/8/")
    send(one_node.nodes[0], messages.CompactionRequest(revision=put(one_node.nodes[0], b"other", b"")))
    error = sr.fails(1, "export", *words, "--resume")
    assert "compacted" in error and "start a new one" in error and not (tmp_path / "out").exists()
    assert "without --since" in sr.fails(1, "export", "--keys", "person/*/", "--since", revision)
    if is_retained:
        assert receive(exported(sr, "--keys", "person/*/", "--revision", revision)) == without("person/8/")


def test_a_takeover_ends_an_export_and_its_changes(deployment):
    cluster = deployment.cluster
    cluster.nodes = deployment.nodes[:1]
    sr = start(cluster)
    restored = cluster.revision()
    deployment.wait_backed_up()  # or the first full backup might be later than that revision
    words = "--file", deployment.path / "out"
    interrupt(sr, 6 * MIB, *words)
    lost = put(cluster.nodes[0], b"person/1/lost", b"v")
    exported = time_between_writes()
    deployment.wait_backed_up()
    assert restore_new_cluster(deployment, "--at", str(restored)).returncode == 0
    cluster.start()
    assert "another history" in sr.fails(1, "export", *words, "--resume")
    assert all(
        "precedes a takeover" in sr.fails(1, "export", "--since", str(since)) for since in (restored, lost, exported)
    )


def test_changes_bring_a_receiver_up_to_date(one_node):
    one_node.nodes[0].max_feature_level = RETURNS_LEVEL
    sr = start(one_node, records={f"person/{person}/{name}": "old" for person in range(5) for name in "bc"})
    full = exported(sr)
    since, time = str(full[-1]["revision"]), time_between_writes()
    for words in ("put person/0/b new", "del person/1/b", "put person/2/brief x", "del person/2/brief"):
        sr(*words.split())
    erase(one_node, "person/3/")
    erase(one_node, "person/4/")
    sr("put", "person/4/a", "returned")  # it precedes the erased keys
    text = sr("export", "--since", since)
    assert [(line.get("type"), line.get("key") or line.get("subject")) for line in parse(text)] == [
        ("erased", "person/3/"),
        ("erased", "person/4/"),
        (None, "person/0/b"),
        ("deleted", "person/1/b"),
        (None, "person/4/a"),
        ("summary", None),
    ]
    assert receive(parse(text), receive(full)) == receive(exported(sr))
    assert sr("export", "--since", time) == text
    assert len(exported(sr, "--since", str(parse(text)[-1]["revision"]))) == 1
    assert [line["exported"] for line in exported(sr, "--since", since, "--revision", since, "person/0/")] == [0]
    assert "deletes nothing" in sr.fails(1, "import", "-", stdin=text)
    assert "cannot import" in sr.fails(1, "import", "-", stdin=b'{"type": "later", "key": "k", "value": "v"}\n')
    assert "person/1/b was deleted" in sr.fails(1, "export", "--since", since, "--plain")
    assert "exceeds" in sr.fails(2, "export", "--since", "1000")


def test_an_erasure_is_named_although_all_keys_were_written_again(one_node):
    one_node.nodes[0].max_feature_level = RETURNS_LEVEL
    keys = ["person/1/Patient", "person/2/Patient"]
    sr = start(one_node, records=dict.fromkeys(keys, "old"))
    since = str(one_node.revision())
    erase(one_node, "person/1/")
    sr("del", keys[1])
    for key in keys:
        sr("put", key, "new")
    lines = exported(sr, "--since", since)
    assert [line.get("key") or line.get("subject") for line in lines[:-1]] == ["person/1/", *keys] and lines[0][
        "type"
    ] == "erased"
    since = str(lines[-1]["revision"])
    sr("del", keys[0])
    sr("put", keys[0], "newer")
    assert [line.get("type") for line in exported(sr, "--since", since)] == [
        None,
        "summary",
    ]  # it is named only once


def test_changes_name_a_subject_without_records_and_outlast_a_purge(one_node):
    sr = start(one_node, records={"person/1/a": "archived by the receiver", "person/2/a": "misfiled"})
    sr("del", "person/1/a")
    since = put(one_node.nodes[0], b"other", b"")
    send(one_node.nodes[0], messages.CompactionRequest(revision=since, physical=True))
    erase(one_node, "person/1/")
    sr("del", "person/2/a")
    sr("purge", "person/2/a", "--reason", "misfiled")
    lines = parse(one_node.strongroom("export", "person/", "--since", str(since)).stdout)[:-1]
    assert [(line["type"], line.get("subject", line.get("key"))) for line in lines] == [
        ("erased", "person/1/"),
        ("deleted", "person/2/a"),
    ]


def test_a_later_erasure_is_named_even_if_no_version_is_left(one_node):
    sr = start(one_node, records={"person/1/a": "misfiled"})
    since, revision = one_node.revision(), put(one_node.nodes[0], b"person/2/a", b"v")
    sr("del", "person/1/a")
    sr("purge", "person/1/a", "--reason", "misfiled")
    for subject in "person/1/", "person/2/":
        erase(one_node, subject)
    for options in [], ["--since", str(since)]:
        lines = parse(one_node.strongroom("export", "person/", "--revision", str(revision), *options).stdout)
        assert [line[:2] for line in omitted(lines)] == [("person/1/", "erased"), ("person/2/", "erased")]


def test_changes_bring_back_a_subject_whose_erasure_was_canceled(one_node):
    records = {"person/1/a": "v", "person/1/b": "v", "person/2/a": "v"}
    sr = start(one_node, None, records)
    erase(one_node, "person/1/")
    full = exported(sr)
    cancel_erasure(one_node, "person/1/")
    assert list(receive(full)) == ["person/2/a"]
    assert receive(exported(sr, "--since", str(full[-1]["revision"])), receive(full)) == records


def test_a_pattern_selects_keys_and_subjects(one_node):
    keys = [
        "person/1/Patient",
        "person/1/Patient/2",
        "person/1/x/Patient",
        "person/2/Patient",
        "person/3/Patient",
        "person/4/Plan",
        "ward/1/Patient",
    ]
    sr = start(one_node, None, dict.fromkeys(keys, "v"))
    for subject in ("person/3/", "person/4/"):
        erase(one_node, subject)
    lines = exported(sr, "--keys", "person/*/Patient")
    assert list(receive(lines)) == [keys[0], keys[1], keys[3]] and omitted(lines) == [("person/3/", "hidden", False)]
    assert list(receive(exported(sr, "person/2", "--keys", "person/*/Patient"))) == [keys[3]]
    assert list(receive(exported(sr, "--keys", "*/1/Patient"))) == [keys[0], keys[1], keys[6]]
    for words in (
        ["--keys", "person/*"],
        ["--keys", ""],
        ["ward/", "--keys", "person/*/"],
        ["--resume"],
        ["--since", "today"],
        ["--subject", "person/1/", "--plain"],
    ):
        sr.fails(2, "export", *words)


def test_plain_values_are_exact_and_nothing_is_dropped(one_node, tmp_path):
    plain = {
        b'{\r\n "dose": 1.50,\n "text": "a\\nb \xc3\xa9"\n}\n': b'{ "dose": 1.50, "text": "a\\nb \xc3\xa9"}',
        b"[1e2]": b"[1e2]",
        b'"text"': b'"text"',
        b"42": b"42",
        b"null": b"null",
    }
    others = [b"secret", b"", b"{}\n{}", b"1\n2", b'"a\nb"', b'"\xff"', b"1\0", b'{"a":']
    sr = start(one_node, records={})
    for number, value in enumerate([*plain, *others]):
        sr("put", f"k/{number:02}", *([] if value else [""]), stdin=value)  # an empty standard input is rejected
    sr("blob", "put", "k/blob", stdin=b"{}")
    expected = b"".join(line + b"\n" for line in plain.values())
    piped = sr.run(["export", "--plain"], 1, b"", {})
    assert (
        piped.stdout == expected
        and piped.stderr.count(b"is left out") == len(others) + 1
        and b"secret" not in piped.stderr
    )
    [summary] = sr.json("export", "--plain", "--file", tmp_path / "out")
    assert (tmp_path / "out").read_bytes() == expected and summary["not_plain"] == len(others) + 1
    assert (tmp_path / "out.rest").stat().st_mode & 0o777 == 0o600
    sr("del", "k/", "--prefix", "--yes")
    sr("import", tmp_path / "out.rest")
    assert [sr("get", f"k/{len(plain) + i:02}") for i in range(len(others))] == others and sr(
        "blob", "get", "k/blob"
    ) == b"{}"


def test_a_blob_is_exported_after_its_revision_was_compacted(one_node):
    sr = start(one_node, records={})
    sr("blob", "put", "scan", stdin=b"data")
    send(one_node.nodes[0], messages.CompactionRequest(revision=put(one_node.nodes[0], b"other", b"")))
    assert [line["data"] for line in exported(sr, "scan") if "data" in line] == ["data"]


def test_the_node_rejects_invalid_requests(one_node):
    start(one_node, records={"a": "v", "secret": "v"})
    with one_node.nodes[0].channel() as channel:
        for fields, error in (
            ({"after": b"r"}, "outside the range"),
            ({"pattern": "a*"}, "not a key pattern"),
            ({"revision": -1}, "negative"),
            ({"since_revision": -1}, "negative"),
            ({"revision": 99}, "future"),
        ):
            request = messages.ExportRequest(key=b"a", range_end=b"b", **fields)
            with pytest.raises(grpc.RpcError, match=error):
                method(channel, "/strongroom.v1.History/Export", request)(request, timeout=WAIT_TIMEOUT_S)


def test_a_stale_export_needs_no_quorum(cluster):
    sr = Command(cluster)
    sr("put", "a", "v")
    cluster.wait_caught_up()
    for node in cluster.nodes[1:]:
        node.kill()
    assert receive(exported(sr, "--stale", "--endpoints", cluster.nodes[0].endpoint)) == {"a": "v"}


def test_an_import_rejects_a_truncated_export(one_node, tmp_path):
    sr = start(one_node, records={"a": "1", "b": "2"})
    lines = sr("export").splitlines(True)
    sr("txn", "del", "a", "del", "b")
    for kept in (lines[:1], lines[:3], lines[1:3], lines + lines[:1]):
        (tmp_path / "cut").write_bytes(b"".join(kept))
        assert "truncated" in sr.fails(2, "import", tmp_path / "cut")
    assert receive(exported(sr)) == {}
    assert "truncated" in sr.fails(1, "import", "-", stdin=lines[1])
    sr("import", "-", "--partial", stdin=lines[2])
    assert receive(exported(sr)) == {"a": "1", "b": "2"}


def test_an_import_skips_an_erased_subject_also_after_a_compaction(one_node, tmp_path):
    sr = start(one_node, 0, {"person/1/a": "v", "person/2/a": "v"})
    sr("export", "--file", tmp_path / "old")
    erase(one_node, "person/1/")
    # The export of another cluster has revisions that this one has not reached.
    foreign = b'{"key": "person/2/a", "value": "v", "mod_revision": 900}\n{"type": "summary", "revision": 1000}\n'
    (tmp_path / "foreign").write_bytes(foreign)
    for source in tmp_path / "foreign", "-":
        assert sr.run(["import", source], 0, foreign, {}).stderr.count(b"does not check for purged values") == 1
    assert b"purged" not in sr.run(["import", "-"], 0, b'{"key": "other", "value": "v"}', {}).stderr
    assert b"person/1/ was erased" in sr.run(["import", "-"], 0, foreign.replace(b"/2/", b"/1/"), {}).stderr
    node = one_node.nodes[0]
    written = send(node, messages.PutRequest(key=b"other"))
    send(node, messages.CompactionRequest(revision=written.header.revision, physical=True))
    for source in tmp_path / "old", "-":
        assert b"person/1/ was erased" in sr.run(["import", source], 0, (tmp_path / "old").read_bytes(), {}).stderr
    assert sr("list", "person/") == b"person/2/a\tv\n"
    sr("export", "--file", tmp_path / "new")
    sr("import", tmp_path / "new")
