# SPDX-License-Identifier: Apache-2.0
"""Reads the same change feed from C, Python, JSON, and the command. client/go/node_test.go has the tests for Go."""

import asyncio
import base64
import collections
import contextlib
import http.client
import itertools
import json
import subprocess
import types

import pytest

from harness.backup.disasters import undo_takeover
from harness.cluster import BUILD, STRONGROOM, WAIT_TIMEOUT_S, Cluster
from harness.command import Command, becomes_readable, next_line
from harness.dev_node import run
from harness.erasure import feed
from harness.erasure.cluster import PATTERN

Change = collections.namedtuple("Change", "type revision key subject value before_revision", defaults=("", "", "", 0))
Page = collections.namedtuple("Page", "changes position more retained complete_revision")
TYPES = [None, "put", "delete", "hide", "restore", "erase", "purge"]


class Failed(Exception):
    """Its text is the name of libstrongroom's code."""


def failure_of(message):
    return Failed(
        "COMPACTED"
        if "compacted" in message
        else "REPLACED"
        if "takeover" in message
        else "INVALID"
        if "pattern" in message
        else message
    )


def change_of(line):
    """line is a parsed line of the command's output."""
    return Change(**{name: line[name] for name in Change._fields if name in line})


# ---- Each of these reads one page. All but the command limit it to two changes. ----


def with_c(store, keys, position, after):
    output = subprocess.run(
        [BUILD / "tests/library/api_changes", keys, str(after), "2"],
        input=position,
        check=True,
        stdout=subprocess.PIPE,
        env=store.cluster.environment(),
        timeout=WAIT_TIMEOUT_S,
    ).stdout
    text, _, position = output.partition(b"\n\n")
    if not position:
        raise Failed(text.decode())
    first, *lines = text.decode().splitlines()
    return Page(
        [
            Change(TYPES[int(kind)], int(revision), *texts, int(before))
            for kind, revision, *texts, before in (line.split(",") for line in lines)
        ],
        position,
        *map(int, first.split()),
    )


def python_page(store, call):
    try:
        page = call()
    except store.package.Error as error:
        raise Failed(type(error).__name__.upper()) from error
    assert all(
        one.version is None or (one.version.time, one.version.author) == (one.time, "app") for one in page.changes
    )
    return Page(
        [
            Change(
                one.type.name.lower(),
                one.revision,
                one.key.decode(),
                one.subject.decode(),
                one.version.record.value.decode() if one.version else "",
                one.before_revision,
            )
            for one in page.changes
        ],
        page.position,
        page.more,
        page.retained,
        page.complete_revision,
    )


def with_python(store, keys, position, after):
    return python_page(store, lambda: store.client.changes(keys, position, after_revision=after, page_size=2))


def with_asyncio(store, keys, position, after):
    async def call():
        async with store.package.AsyncClient(**feed.settings(store.cluster)) as client:
            return await client.changes(keys, position, after_revision=after, page_size=2)

    return python_page(store, lambda: asyncio.run(call()))


def with_json(store, keys, position, after):
    def text(message, name):
        return base64.b64decode(message.get(name, "")).decode()

    request = {
        "key": b"person/",
        "range_end": b"person0",
        "pattern": keys if "*" in keys else "",
        "position": position,
        "after_revision": after,
        "limit": 2,
    }
    with contextlib.closing(
        http.client.HTTPSConnection(
            "127.0.0.1",
            store.cluster.nodes[0].client_port,
            timeout=WAIT_TIMEOUT_S,
            context=store.cluster.tls_context(alpn=("http/1.1",)),
        )
    ) as connection:
        connection.request(
            "POST",
            "/v3/strongroom/history/changes",
            json.dumps(request, default=lambda data: base64.b64encode(data).decode()),
        )
        page = json.load(connection.getresponse())
    if "message" in page:
        raise failure_of(page["message"])
    return Page(
        [
            Change(
                one["type"].lower(),
                int(one["revision"]),
                text(one, "key"),
                text(one, "subject"),
                text(one.get("version", {}).get("kv", {}), "value"),
                int(one.get("before_revision", 0)),
            )
            for one in page.get("changes", [])
        ],
        base64.b64decode(page["position"]),
        page.get("more"),
        page.get("retained"),
        int(page.get("complete_revision", 0)),
    )


def with_command(store, keys, position, after):
    cursor = store.cluster.dir / "cursor"
    cursor.unlink(missing_ok=True)
    if position:
        cursor.write_text(position.hex())
    done = store.cluster.strongroom(
        "changes", keys, "--cursor", cursor, *(["--after-revision", str(after)] if after else []), check=False
    )
    if done.returncode != 0:
        failure = failure_of(done.stderr)
        assert (done.returncode == 6) == (str(failure) != "INVALID") and done.stdout == "", done.stderr
        raise failure
    *lines, last = map(json.loads, done.stdout.splitlines())
    assert last["type"] == "current" and (position or after or lines.pop(0) == {"type": "start"})
    return Page(
        [change_of(line) for line in lines],
        bytes.fromhex(cursor.read_text()),
        False,
        "no retention" not in done.stderr,
        last["revision"],
    )


READERS = [with_c, with_python, with_asyncio, with_json, with_command]
each_reader = pytest.mark.parametrize("reader", READERS)


def read(reader, store, keys=PATTERN, position=b"", after=0):
    """Returns the last page, with the changes of all."""
    changes, more = [], True
    while more:
        page = reader(store, keys, position, after)
        assert len(page.changes) <= 2 or reader is with_command
        changes, position, more = changes + page.changes, page.position, page.more
    return page._replace(changes=changes)


@contextlib.contextmanager
def changed_store(directory, strongroom, keys):
    """Yields a node that retains the keys, with positions from before one change of each type and a compaction."""
    with contextlib.closing(Cluster(directory, 1)) as cluster:
        feed.start(cluster, keys)
        with strongroom.Client(**feed.settings(cluster)) as client:
            for name in "abcde":
                seen = client.put(f"person/{name}/plan", "rest")
            positions = {one: client.changes(one).position for one in (keys, "person/")}
            expected = [Change("put", client.put("person/a/plan", "walk"), "person/a/plan", value="walk")]

            def expect(kind, **fields):
                expected.append(Change(kind, cluster.revision(), **fields))

            client.put("person/count", "not below a subject")
            client.delete("person/b/plan")
            expect("delete", key="person/b/plan")
            feed.hide(cluster, client, "person/c/")
            expect("hide", subject="person/c/")
            client.cancel_erasure("person/c/", "a mistake")
            expect("restore", subject="person/c/")
            expect("put", key="person/c/plan", value="rest")
            client.put("person/d/plan", "erased before it is read")
            feed.hide(cluster, client, "person/d/")
            expect("hide", subject="person/d/")
            feed.confirm_erasure(cluster, "person/d/")
            expect("erase", subject="person/d/")
            client.put("person/e/plan", "purged before it is read")
            corrected = client.put("person/e/plan", "corrected")
            expect("put", key="person/e/plan", value="corrected")
            feed.purge(cluster, "person/e/plan")
            expect("purge", key="person/e/plan", before_revision=corrected)
            yield types.SimpleNamespace(
                cluster=cluster,
                client=client,
                package=strongroom,
                seen=seen,
                positions=positions,
                expected=expected,
                revision=feed.compact(cluster, client),
            )


@pytest.fixture(scope="module")
def store(tmp_path_factory, strongroom):
    with changed_store(tmp_path_factory.mktemp("feed"), strongroom, PATTERN) as made:
        yield made


@pytest.fixture(scope="module")
def other_position(tmp_path_factory):
    """From an unrelated cluster. The last test has real takeovers."""
    cursor = tmp_path_factory.mktemp("other") / "cursor"
    run(STRONGROOM, "dev", "--", STRONGROOM, "changes", PATTERN, "--cursor", cursor)
    return bytes.fromhex(cursor.read_text())


@each_reader
def test_a_feed_starts_with_the_current_records(store, reader):
    page = read(reader, store)
    assert page.changes == [
        Change("put", store.revision, f"person/{name}/plan", value=value)
        for name, value in (("a", "walk"), ("c", "rest"), ("e", "corrected"))
    ]
    assert page.retained and page.complete_revision == store.revision
    assert read(reader, store, position=page.position).changes == []
    by_prefix = read(reader, store, "person/")
    assert len(by_prefix.changes) == 4 and not by_prefix.retained


@each_reader
def test_a_feed_resumes_from_retained_history(store, reader):
    assert read(reader, store, position=store.positions[PATTERN]).changes == store.expected
    assert read(reader, store, after=store.seen).changes == store.expected


@each_reader
def test_the_errors_are_distinct(store, other_position, reader):
    for keys, position, code in (
        ("person/", store.positions["person/"], "COMPACTED"),
        (PATTERN, other_position, "REPLACED"),
        ("person/", store.positions[PATTERN], "INVALID"),
        ("person/*", b"", "INVALID"),
    ):
        with pytest.raises(Failed, match=f"^{code}$"):
            read(reader, store, keys, position)


def test_a_retention_of_some_records_keeps_the_changes_of_their_subjects(tmp_path, strongroom):
    keys = "person/*/plan"
    with changed_store(tmp_path, strongroom, keys) as store:
        assert read(with_python, store, keys, store.positions[keys]).changes == store.expected


def test_the_cursor_advances_only_after_the_output(store, tmp_path):
    (cursor := tmp_path / "cursor").write_text(store.positions[PATTERN].hex())
    output = run(
        "sh",
        "-c",
        '! "$@" >/dev/full',
        "sh",
        STRONGROOM,
        "changes",
        PATTERN,
        "--cursor",
        cursor,
        env=store.cluster.environment(),
    )
    assert "write the changes" in output.stderr and cursor.read_text() == store.positions[PATTERN].hex()
    for text in "", "no digits":
        cursor.write_text(text)
        assert "not a cursor" in Command(store.cluster).fails(1, "changes", PATTERN, "--cursor", cursor)


def test_the_command_follows_through_a_restart(one_node, tmp_path):
    feed.start(one_node)
    command, words = Command(one_node), ("changes", PATTERN, "--cursor", tmp_path / "cursor")
    with command.start(*words, "--follow", "--interval", "1", "--timeout", "5") as process:
        assert [json.loads(next_line(process))["type"] for _ in range(2)] == ["start", "current"]
        assert "another command" in command.fails(1, *words)
        one_node.nodes[0].kill()
        assert becomes_readable(process.stderr) and b"retrying" in process.stderr.readline()
        one_node.start()
        command("blob", "put", "person/a/letter", stdin=b"dear colleague")
        assert json.loads(next_line(process))["value"].startswith("strongroom-blob:1 size=14 ")
        process.terminate()
        assert process.wait(WAIT_TIMEOUT_S) == 0
    assert [line["type"] for line in command.json(*words)] == ["current"]


# ---- Two regions ----


@pytest.fixture
def regions(tmp_path):
    with feed.two_regions(tmp_path, voters=1) as made:
        feed.start(made.cluster)
        yield made


@contextlib.contextmanager
def connected(cluster, strongroom):
    """Yields a store for the readers, with a new client, so that only the server can know of a takeover."""
    with strongroom.Client(**feed.settings(cluster)) as client:
        yield types.SimpleNamespace(cluster=cluster, client=client, package=strongroom)


def put_plan(store, name, value):
    return Change("put", store.client.put(key := f"person/{name}/plan", value), key, value=value)


def test_a_feed_continues_through_a_switchover_and_back(regions, strongroom):
    cluster = regions.cluster
    with connected(cluster, strongroom) as store:
        *_, unlisted = [put_plan(store, name, "rest") for name in "abc"]
        listing, current = with_python(store, PATTERN, b"", 0), read(with_python, store)
        expected = []
        with Command(cluster).start(
            "changes", PATTERN, "--after-revision", str(unlisted.revision), "--follow", "--interval", "1"
        ) as follower:
            for region, [voter], subject in (
                ("secondary", cluster.secondary, "person/a/"),
                ("primary", cluster.primary, "person/b/"),
            ):
                expected.append(put_plan(store, "c", f"before the move to {region}"))
                feed.hide(cluster, store.client, subject)
                expected.append(Change("hide", cluster.revision(), subject=subject))
                cluster.wait_caught_up()
                cluster.strongroom("cluster", "switchover", "--region", region)
                assert cluster.wait_ready() is voter
                feed.confirm_erasure(cluster, subject, wait_s=0)
                expected += [Change("erase", cluster.revision(), subject=subject), put_plan(store, "c", f"in {region}")]
                feed.compact(cluster, store.client)
                for reader in READERS:  # JSON always calls the first node, also while that is a standby
                    assert read(reader, store, position=current.position).changes == expected
                    assert read(reader, store, position=listing.position).changes == [unlisted, *expected]
            lines = (json.loads(next_line(follower)) for _ in itertools.count())
            followed = (change_of(line) for line in lines if line["type"] != "current")
            assert list(itertools.islice(followed, len(expected))) == expected


def start_again(store, earlier_pages, values):
    """Checks that no earlier page can be continued, and that a new feed lists the values and then continues. Returns its last page."""
    for reader, page in itertools.product(READERS, earlier_pages):
        for start in {"position": page.position}, {"after": page.complete_revision}:
            with pytest.raises(Failed, match="^REPLACED$"):
                read(reader, store, **start)
    listed = read(with_python, store)
    assert [change.value for change in listed.changes] == values
    written = put_plan(store, "z", "after the takeover")
    page = read(with_python, store, position=listed.position)
    assert page.changes == [written]
    return page


def test_a_promotion_and_its_undoing_replace_only_the_lost_history(regions, strongroom):
    cluster = regions.cluster
    with connected(cluster, strongroom) as store:
        put_plan(store, "a", "replicated")
        put_plan(store, "b", "erased by the promoted cluster")
        pages = [read(with_python, store)]
        feed.stop_standby(cluster)
        put_plan(store, "a", "not replicated")
        pages.append(read(with_python, store, position=pages[0].position))

    feed.fail_over(regions)
    with connected(cluster, strongroom) as store:
        kept, lost = pages
        for reader in READERS:
            assert read(reader, store, position=kept.position).changes == []
        with pytest.raises(strongroom.errors.Replaced) as replaced:
            store.client.changes(PATTERN, lost.position)
        assert replaced.value.details == {"fork_revision": str(kept.complete_revision)}
        promoted = start_again(store, [lost], ["replicated", "erased by the promoted cluster"])
        feed.hide(cluster, store.client, "person/b/")
        feed.confirm_erasure(cluster, "person/b/", wait_s=0)
    cluster.strongroom("backup", "create")

    # The first history is back with all of its writes, so its feeds continue, and learn of the erasure in the second.
    cluster.secondary[0].kill()
    cluster.nodes = list(cluster.primary)
    undo_takeover(regions, cluster.primary)
    cluster.primary[0].start()
    cluster.wait_ready()
    with connected(cluster, strongroom) as store:
        for reader in READERS:
            for page, types_left in (kept, ["put", "erase"]), (lost, ["erase"]):
                changes = read(reader, store, position=page.position).changes
                assert [change.type for change in changes] == types_left and changes[-1].subject == "person/b/"
        start_again(store, [promoted], ["not replicated"])
