# SPDX-License-Identifier: Apache-2.0
"""Tests that `audit search` finds every reader, and exits with 0 only if the log covers the search."""

import contextlib
import re
import time

import grpc
import pytest

from harness import messages as m
from harness.audit.cluster import INCOMPLETE, configure, now, search
from harness.audit.report import Report
from harness.auth.declared import DECLARED
from harness.cluster import ROOT, WAIT_TIMEOUT_S, Cluster, wait_for
from harness.command import cli_json
from harness.erasure.cluster import call
from harness.faults.inject import give_clocks, set_clock
from harness.settings import reload


@pytest.fixture(scope="module")
def audited(tmp_path_factory):
    with contextlib.closing(Cluster(tmp_path_factory.mktemp("search"), 1)) as cluster:
        configure(cluster.nodes)
        cluster.start()
        cluster.put("ward/1", "x")
        yield cluster


def expect(cluster, code, text, *words):
    done = cluster.strongroom("audit", "search", *words, check=False)
    assert done.returncode == code and text in done.stderr, (words, done.stderr)


def operations(cluster, *words):
    return [entry["operation"] for entry in cli_json(cluster, "audit", "search", *words)]


def test_filters_that_cannot_match_are_rejected(audited):
    for name in (
        "read",
        "get",
        "kv.range",
        "put.",
        "put,",
        "put.key",
        "auth.log",
        "audit.event",
        "auth.uses",
        "backup.claim",
        "auth.authenticate",
        "cluster.member_add",
        "range,get",
    ):
        expect(audited, 2, "unknown operation", "--operation", name)
    expect(audited, 0, "use --prefix", "--key", "person/1/", "--writes")
    expect(audited, 2, "add --denied", "--operation", "lock")
    for option in ("--user", "--on-behalf-of", "--purpose", "--correlation-id", "--operation"):
        expect(audited, 2, "only once", option, "put", option, "txn")
        expect(audited, 2, "is empty", option, "")
    expect(audited, 2, "later than", "--since", "1d", "--until", "2d")
    expect(audited, 2, "7d", "--since", "7")


def test_a_key_cannot_pass_for_several(audited):
    key = 'mine/" delete other'
    audited.put(key, "x")
    assert audited.strongroom("audit", "search", "--key", key, "--writes").stdout.endswith(
        ' put "mine/"" delete other"\n'
    )
    assert 'key="mine/"" delete other"' in audited.strongroom("audit", "report", "--record", key, check=False).stdout


def test_a_denied_purge_names_its_record(one_node):
    one_node.pki.client("other")
    one_node.nodes[0].administrators = ["app"]
    configure(one_node.nodes)
    one_node.start()
    for client in ("other", "app"):  # no administrator, and no such record
        assert one_node.strongroom("purge", "person/1", "--reason", "x", client=client, check=False).returncode != 0
    wait_for(
        lambda: [len(entry["keys"]) for entry in search(one_node, "--key", "person/1", "--denied")] == [1, 1],
        "both entries",
    )


def test_credentials_are_not_mistaken_for_filters(audited):
    certificate, key = audited.pki.path("app.crt"), audited.pki.path("app.key")
    expect(audited, 2, "--tls-key", "--cert", certificate, "--key", key)
    expect(audited, 2, "--login", "--user", "ann", "--password-file", "/dev/null")
    assert operations(audited, "--cert", certificate, "--tls-key", key, "--key", "ward/1", "--writes") == ["put"]
    assert (
        "ward/1"
        in audited.strongroom("audit", "report", "--cert", certificate, "--record", "ward/1", check=False).stdout
    )


def test_every_operation_of_the_node_is_accepted(audited):
    """If this fails for an event, add its name to storage/audit/operations.c."""
    for method in DECLARED:
        denied = ["--denied"] if method.audit == "IF_REJECTED" else []
        expect(audited, 1, "no-such-file", "no-such-file", "--operation", method.audit_name, *denied)
    source = "".join(path.read_text() for path in (ROOT / "node").rglob("*.c"))
    events = set(re.findall(r'"((?:node|keys)\.\w+)"', source))
    expect(audited, 1, "no-such-file", "no-such-file", "--denied", "--operation", ",".join(events))


def test_an_entry_shows_whether_the_history_was_read_with_its_values(audited):
    with audited.nodes[0].channel() as channel:
        for key, with_values in ((b"person/8", False), (b"person/9", True)):
            request = m.HistoryRequest(key=key, with_values=with_values)
            channel.unary_unary("/strongroom.v1.History/List")(request.SerializeToString(), timeout=WAIT_TIMEOUT_S)
            [entry] = cli_json(audited, "audit", "search", "--key", key.decode(), "--reads")
            assert ("with_values" in str(entry)) == with_values


def test_reads_and_writes_by_any_operation(audited):
    key = "person/1"
    for words in (
        ("put", key, "x"),
        ("get", key),
        ("txn", "get", key, "put", "person/2", "y"),
        ("history", key),
        ("del", key),
    ):
        audited.strongroom(*words)
    assert operations(audited, "--key", key, "--reads", "--since", "7d") == ["range", "txn", "history.list"]
    assert operations(audited, "--key", key, "--writes") == ["put", "delete_range"]
    assert (
        operations(audited, "--key", "person/2", "--reads") == operations(audited, "--key", key, "--until", "1d") == []
    )
    expect(audited, 0, "--reads selects all", "--key", key, "--operation", "range")


def test_an_earlier_watcher_and_a_replayed_response_are_reads(audited):
    audited.put("person/3", "x")
    with audited.nodes[0].channel() as channel:

        def swap():
            return channel.unary_unary("/etcdserverpb.KV/Put")(
                m.PutRequest(key=b"person/3", prev_kv=True).SerializeToString(),
                metadata=[("strongroom-request-id", "ab" * 16)],
                timeout=WAIT_TIMEOUT_S,
            )

        swap()
        request = m.WatchRequest(create_request=m.WatchCreateRequest(key=b"person/3")).SerializeToString()
        events = channel.stream_stream("/etcdserverpb.Watch/Watch")(iter([request]), timeout=WAIT_TIMEOUT_S)
        next(events)
        since = now()
        audited.put("person/3", "seen")
        assert b"seen" in next(events) and b"person/3" in swap()
    assert operations(audited, "--key", "person/3", "--reads", "--since", since) == ["watch", "repeated"]
    assert operations(audited, "--key", "person/3", "--writes", "--since", since) == ["put"]
    assert operations(audited, "--user", "app", "--since", since)[0] == "watch"
    assert Report(audited, "--record", "person/3", "--since", since)["Calls"][0]["operation"] == "watch"


def test_a_rule_is_a_change_of_access(audited):
    audited.strongroom("role", "add", "nurse")
    audited.strongroom("role", "require-attribution", "nurse", "care/", "--prefix")
    assert Report(audited)["Changes of access, and copies of all records"][-1]["operation"] == "auth.role_rule"


def test_an_export_ends_when_it_was_made(audited, tmp_path):
    before, export = now(), tmp_path / "export"
    audited.strongroom("audit", "export", export)
    for words in (("--since", now()), ("--until", now()), ("--since", "7d")):
        expect(audited, INCOMPLETE, "The export does not cover the time after", export, "--writes", *words)
    expect(audited, 0, "", export, "--key", "person/9", "--since", "7d", "--until", before)
    expect(audited, INCOMPLETE, "not audited", export, "--key", "ward/1")


def test_reads_that_were_not_audited_at_the_time(audited):
    for words in (("--key", "ward/1"), ("--prefix", "person", "--reads"), ("--user", "absent")):
        expect(audited, INCOMPLETE, "not audited", *words)
    assert operations(audited, "--key", "ward/1", "--writes") == ["put"]
    assert cli_json(audited, "export", "--subject", "ward/")[-1]["audit"] == "partial"

    def set_prefixes(*prefixes):
        reload(audited.nodes[0], {"audit.read_prefixes": ["person/", *prefixes], "auth.max_staleness": "2s"})

    reload(audited.nodes[0], {"auth.max_staleness": "2s"})  # a node that is cut off follows the previous policy
    odd = 'x" was_read_prefix="bill/'
    set_prefixes("ward/", odd)
    time.sleep(2)
    period = ("--since", now(), "--until", now())
    expect(audited, INCOMPLETE, "not audited", "--key", "ward/1")
    Report(audited, "--record", "ward/1").expect("record", "not met", "its readers are unknown")
    set_prefixes()
    for key, code in (("ward/1", 0), (odd + "1", 0), ("bill/1", INCOMPLETE), ("x", INCOMPLETE)):
        expect(audited, code, "", "--key", key, *period)


def test_a_denial_with_truncated_keys_may_concern_any_key(audited):
    since = now()
    puts = [m.RequestOp(request_put=m.PutRequest(key=key)) for key in (b"x" * 2000, b"person/4", b"person/4")]
    with audited.nodes[0].channel() as channel, pytest.raises(grpc.RpcError, match="duplicate key"):
        channel.unary_unary("/etcdserverpb.KV/Txn")(
            m.TxnRequest(success=puts).SerializeToString(), timeout=WAIT_TIMEOUT_S
        )
    wait_for(lambda: search(audited, "--denied", "--since", since), "the entry")
    expect(audited, INCOMPLETE, "do not list all of their keys", "--key", "person/4")


def test_the_time_before_auditing_started(one_node):
    one_node.start()
    one_node.put("a", "b")
    reload(one_node.nodes[0], {"audit.enabled": True})
    expect(one_node, INCOMPLETE, "Auditing was disabled until", "--key", "a", "--writes")
    expect(one_node, 0, "", "--key", "a", "--writes", "--since", now())


def test_a_wrong_clock_does_not_hide_an_entry(one_node):
    [node] = one_node.nodes
    give_clocks(one_node)
    configure([node])
    one_node.start()
    with node.channel() as channel:
        for key, shift_s in ((b"first", 0), (b"behind", -7200), (b"ahead", 7200), (b"last", 0)):
            set_clock(node, shift_s)
            call(channel, m.PutRequest(key=key))
    period = ("--since", "1h", "--until", now())
    for key in ("behind", "ahead"):
        expect(one_node, INCOMPLETE, "clock was wrong", "--writes", "--key", key, *period)
        assert operations(one_node, "--writes", "--key", key, "--since", "3h") == ["put"]
    assert operations(one_node, "--writes", "--key", "last", *period) == ["put"]
    assert operations(one_node, "--writes", "--key", "last", "--since", now()) == []
    Report(one_node, *period).expect("log", "not verifiable", "clock was wrong")


def test_a_node_that_may_have_missed_a_prefix_serves_no_reads(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 1, standbys=1, auth={"max_staleness": "1h"})) as cluster:
        voter, standby = cluster.nodes
        configure(cluster.nodes)
        cluster.start()
        cluster.put("ward/1", "x")
        cluster.wait_caught_up()
        standby.stop()
        reload(voter, {"audit.read_prefixes": ["ward/"]})
        done = cluster.strongroom("audit", "search", "--key", "ward/1", "--since", now(), nodes=[voter], check=False)
        assert done.returncode == INCOMPLETE and "not audited" in done.stderr
        voter.kill()
        standby.start()
        wait_for(standby.status, "the standby to start")
        with standby.channel() as channel, pytest.raises(grpc.RpcError, match="auth.max_staleness"):
            call(channel, m.RangeRequest(key=b"ward/1", serializable=True))
