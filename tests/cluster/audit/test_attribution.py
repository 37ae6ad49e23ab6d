# SPDX-License-Identifier: Apache-2.0
"""Tests the end user in the audit log, following the log, and the rights that need no administrator."""

import json
import signal
import subprocess

import grpc
import pytest

from harness import messages
from harness.audit import cluster as audited
from harness.auth.methods import field
from harness.auth.users import run_confirmed
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, Cluster, wait_for
from harness.erasure.cluster import rejection, send, start_with_subjects
from harness.library.client import connect

KEY = audited.READS + "1/plan"
STATED = ("--on-behalf-of", 'dr "x" purpose=y', "--purpose", "direct-care")
TRACE = "4bf92f3577b34da6a3ce929d0e0e4736"


def run_cluster(tmp_path_factory):
    """One node. The clients root and officer are administrators; app has the role care, and siem the role audit."""
    made = Cluster(tmp_path_factory.mktemp("attribution"), 1)
    try:
        made.nodes[0].administrators, made.nodes[0].grace_period_ms = ["root", "officer"], None
        for name in ("root", "officer", "siem"):
            made.pki.client(name)
        audited.configure(made.nodes)
        start_with_subjects(made)
        for line in (
            "role add root",
            "role add care",
            "role add audit",
            "user add root --no-password",
            "user add app --no-password",
            "user add siem --no-password",
            "user grant-role root root",
            "user grant-role app care",
            "user grant-role siem audit",
            "role grant-permission care readwrite p --prefix",
            "role grant-permission root readwrite p --prefix",
            "auth enable",
        ):
            admin(made, line)
        yield made
    finally:
        made.close()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    yield from run_cluster(tmp_path_factory)


@pytest.fixture
def own_cluster(tmp_path_factory):
    yield from run_cluster(tmp_path_factory)


def admin(cluster, line):
    return cluster.strongroom(*line.split(), client="root")


def search(cluster, *words):
    return audited.search(cluster, *words, client="siem")


def failure(cluster, *words, **options):
    result = cluster.strongroom(*words, check=False, **options)
    assert result.returncode != 0, result.stdout
    return result.stderr


def test_the_end_user_is_recorded_next_to_the_caller(cluster):
    node = cluster.nodes[0]
    cluster.strongroom("put", KEY, "rest", *STATED)
    cluster.strongroom("list", KEY, *STATED)
    cluster.strongroom("get", KEY)
    failure(cluster, "get", "other", *STATED)
    found = wait_for(lambda: (entries := search(cluster, *STATED))[2:] and entries, "the denial's entry")
    assert [(one["operation"][:5], one["user"], one["on_behalf_of"], one["outcome"]) for one in found] == [
        (operation, "app", STATED[1], outcome)
        for operation, outcome in (("put", "ok"), ("range", "admitted"), ("range", "PERMISSION_DENIED"))
    ]
    text = cluster.strongroom("audit", "search", "--key", KEY, "--operation", "put", client="siem").stdout
    assert 'on_behalf_of="dr ""x"" purpose=y" purpose="direct-care"' in text
    assert "direct-care" in cluster.strongroom("audit", "report", "--record", KEY, client="root", check=False).stdout

    # The history shows its authors also to a user who may not read the audit log.
    for client in "root", "app":
        change = json.loads(cluster.strongroom("history", KEY, "--json", client=client).stdout)
        assert (change["author"], change["on_behalf_of"]) == ("app", STATED[1])
    assert search(cluster, "--key", KEY, "--operation", "history")

    put = messages.PutRequest(key=b"p/traced", value=b"1")
    send(node, put, metadata=[("traceparent", f"00-{TRACE}-00f067aa0ba902b7-01")])
    send(node, put, metadata=[("traceparent", "x" * 300), ("grpc-metadata-correlation-id", "order 7")])
    assert [len(search(cluster, "--correlation-id", wanted)) for wanted in (TRACE, "order 7")] == [1, 1]
    for metadata in ([("on-behalf-of", "x" * 256)], [("purpose", "a"), ("purpose", "b")]):
        assert "255 bytes" in rejection(node, put, metadata=metadata)
    assert "255 bytes" in failure(cluster, "get", KEY, "--purpose", "two\nlines")


def test_names_in_any_script(cluster):
    for name in ("Zoë", "李雷", "علی\u200cرضا", "𠮷田", "é" * 127):
        cluster.strongroom("put", "p/named", "", "--on-behalf-of", name)
        assert [entry["on_behalf_of"] for entry in search(cluster, "--on-behalf-of", name)] == [name]
    assert 'on_behalf_of="Zoë"' in admin(cluster, "audit search --key p/named --writes").stdout
    for text in (
        b"\xeb",
        b"\xc0\xaf",
        b"\xed\xa0\x80",
        b"\xf4\x90\x80\x80",
        b"a\0",
        b" a",
        "a\u202eb".encode(),
        "\x85".encode(),
        "é".encode() * 128,
    ):
        assert "UTF-8" in rejection(
            cluster.nodes[0], messages.PutRequest(key=b"p"), metadata=[("on-behalf-of-bin", text)]
        )


def test_a_role_can_require_the_end_user(cluster, tmp_path):
    lease = json.loads(cluster.strongroom("lease", "grant", "600", "--json").stdout)["lease"]
    cluster.strongroom("put", "person/2/a", "1", "--lease", lease)
    admin(cluster, "role require-attribution care person/2/ --prefix")
    assert "require-attribution" in admin(cluster, "role get care").stdout
    (tmp_path / "letter").write_bytes(b"x" * 3_000_000)
    calls = [
        ("put", "person/2/b", "1"),
        ("get", "person/2/a"),
        ("list", "person/"),
        ("history", "person/2/a"),
        ("txn", "if", "version", "person/2/a", "=", "1", "then", "put", "p", "1"),
        ("del", "person/2/b"),
        ("blob", "put", "person/2/letter", "--file", str(tmp_path / "letter")),
        ("blob", "get", "person/2/letter"),
    ]
    for words in calls:
        for partial in ((), STATED[:2], STATED[2:]):
            assert "requires the metadata" in failure(cluster, *words, *partial), words
        cluster.strongroom(*words, *STATED)
    assert "requires the metadata" in failure(cluster, "watch", "person/", "--prefix")
    assert "denied" in failure(cluster, "lease", "revoke", lease)
    cluster.strongroom("put", "person/20", "outside of the range")
    with connect(cluster) as client:  # each of the requests behind a lock must name the end user
        client.acquire("person/2/lock", ttl=600, on_behalf_of="dr x", purpose="direct-care")
        client.release(on_behalf_of="dr x", purpose="direct-care")
    run_confirmed(cluster, *"role require-attribution care person/2/ --prefix --remove".split())
    cluster.strongroom("lease", "revoke", lease)


def test_administrators_need_the_end_user_too(own_cluster):
    cluster, node = own_cluster, own_cluster.nodes[0]
    stated = [("on-behalf-of", "dr-x"), ("purpose", "article-17")]
    subject = field(1, "person/5/") + field(2, "article 17")
    calls = [("strongroom.v1.Erasure/" + method, subject) for method in ("Erase", "Query", "Cancel")]
    calls += [("etcdserverpb.Maintenance/" + method, b"") for method in ("Hash", "HashKV", "Snapshot")]

    def call(path, request, metadata=None):
        with node.channel(client="root") as channel:
            try:
                list(channel.unary_stream("/" + path)(request, metadata=metadata, timeout=WAIT_TIMEOUT_S))
            except grpc.RpcError as error:
                return error.details()
        return ""

    for line in ("role add export", "user grant-role root export", "role require-attribution export person/5/a"):
        run_confirmed(cluster, *line.split())
    for administrators in (["root", "officer"], None):
        cluster.apply_policy({"cluster.administrators": administrators})
        assert [path for path, request in calls if "requires the metadata" not in call(path, request)] == []
        assert [call(path, request, stated) for path, request in calls] == [""] * len(calls)
    assert "requires the metadata" in call("strongroom.v1.Erasure/Confirm", subject)
    assert call("strongroom.v1.Erasure/Query", field(1, "person/6/")) == ""
    for words in (
        ("erase", "person/5/", "--reason", "article 17", "--yes"),
        ("pending", "cancel", "person/5/", "--reason", "wrong person"),
    ):
        cluster.strongroom(*words, *STATED, client="root")


def test_an_application_can_erase_the_subjects_of_its_role(cluster):
    def call(method, subject):
        with cluster.nodes[0].channel() as channel:
            try:
                response = channel.unary_unary(f"/strongroom.v1.Erasure/{method}")(
                    field(1, subject) + field(2, "article 17"), timeout=WAIT_TIMEOUT_S
                )
            except grpc.RpcError as error:
                return error.code()
        state = response[2 + response[1] :][:2]  # the field after the header, unless it is 0
        return state if state[:1] == field(2, 1)[:1] else b""

    denied, hidden, none = grpc.StatusCode.PERMISSION_DENIED, field(2, 1), b""
    assert call("Erase", "person/3/") == denied
    run_confirmed(cluster, *"role grant-permission care erase person/3 --prefix".split())
    cluster.strongroom("put", "person/3/a", "1")
    assert [call(method, "person/4/") for method in ("Erase", "Cancel", "Query")] == [denied] * 3
    assert call("Query", "person/3/") == none
    call("Erase", "person/3/")
    assert (call("Query", "person/3/"), call("Confirm", "person/3/")) == (hidden, denied)
    call("Cancel", "person/3/")
    assert call("Query", "person/3/") == none and cluster.strongroom("get", "person/3/a").stdout == "1"
    call("Erase", "person/3/")
    admin(cluster, "pending confirm person/3/ --reason checked --yes")
    wait_for(lambda: call("Query", "person/3/") == field(2, 3), "the erasure to be complete")
    admin(cluster, "role revoke-permission care person/3 --prefix --erase")
    assert call("Query", "person/3/") == denied


def test_the_role_audit_follows_the_log_exactly_once(cluster, tmp_path):
    assert "administrator" in failure(cluster, "audit", "search")
    assert "administrator" in failure(cluster, "pending", "cancel", "1", client="siem")
    assert "denied" in failure(cluster, "get", KEY, client="siem")
    before = search(cluster)[-1]["entry"] + 1  # that search has an entry too
    cursor, seen = tmp_path / "cursor", []
    command = [STRONGROOM, "audit", "search", "--follow", "--cursor", cursor, "--json"]
    for number in range(2):
        with subprocess.Popen(command, env=cluster.environment(client="siem"), stdout=subprocess.PIPE) as follower:
            try:
                for step in range(3):
                    if (number, step) == (1, 1):
                        cluster.nodes[0].kill()
                        cluster.nodes[0].start()
                        wait_for(lambda: cluster.strongroom("put", "p", "1", check=False).returncode == 0, "the node")
                    key = f"p/{number}/{step}"
                    cluster.strongroom("put", key, "1")
                    while not seen or seen[-1]["keys"] != [{"use": "put", "key": key}]:
                        seen.append(json.loads(follower.stdout.readline()))
            finally:
                follower.send_signal(signal.SIGTERM)
            seen += map(json.loads, follower.stdout)
        assert follower.returncode == 0
    assert [one["entry"] for one in seen] == list(range(1, len(seen) + 1))
    polls = [
        one
        for one in seen
        if (one["operation"], one["outcome"]) == ("audit.read", "admitted") and one["entry"] > before
    ]
    assert 3 <= len(polls) <= 5  # one for each connection, not for each poll
    assert search(cluster, "--after", "5")[0] == seen[5]
    assert search(cluster, "--cursor", str(cursor))[0]["entry"] == len(seen) + 1

    cursor.write_text(f"{seen[-1]['entry']}:{'0' * 64}")
    assert "does not match" in failure(cluster, "audit", "search", "--cursor", str(cursor), client="siem")
    assert "takeover" in failure(cluster, "audit", "search", "--after", "1000000", client="siem")
