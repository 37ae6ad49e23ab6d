# SPDX-License-Identifier: Apache-2.0
"""Tests which requests get an audit entry, and that a request is rejected if its entry cannot be written."""

import base64
import contextlib
import json
import re
import subprocess
import time
import urllib.request

import grpc
import pytest

from harness import messages as m
from harness.audit.cluster import INCOMPLETE, configure, now, search, status, verify
from harness.audit.report import Report, wait_report
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.command import Command, cli_json
from harness.faults.space import get, rejects_puts
from harness.search import in_directory


@pytest.fixture(scope="module")
def audited(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("audited"), 1, client={"threads": 1})
    configure(cluster.nodes)
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


def call(channel, method, *requests):
    """Returns an iterator over the serialized responses."""
    path = f"/{method}" if "." in method else f"/etcdserverpb.{method}"
    return channel.stream_stream(path)((one.SerializeToString() for one in requests), timeout=WAIT_TIMEOUT_S)


def send(cluster, method, request):
    with cluster.nodes[0].channel() as channel:
        return next(call(channel, method, request))


def has(directory, needle):
    return in_directory(directory, {"it": needle})


def watching(key, **more):
    return m.WatchRequest(create_request=m.WatchCreateRequest(key=key, **more))


def after(cluster, last, *words):
    return [entry for entry in search(cluster, *words) if entry["entry"] > last and entry["operation"] != "audit.read"]


def wait_denials_recorded(cluster):
    """A denial is returned before its entry is committed. A later write is committed after that entry."""
    cluster.put("after-denials", "")


def test_an_entry_records_the_caller_operation_and_time(audited, tmp_path):
    revision = audited.etcdctl_json("put", "person/ann-smith", "a-diagnosis")["header"]["revision"]
    (entry,) = search(audited, "--key", "person/ann-smith")
    serial = subprocess.check_output(
        ["openssl", "x509", "-noout", "-serial", "-in", audited.pki.path("app.crt")], text=True
    )
    assert (
        entry.items()
        >= {
            "operation": "put",
            "certificate": "app",
            "serial": serial.strip()[7:],
            "outcome": "ok",
            "revision": revision,
            "keys": [{"use": "put", "key": "person/ann-smith"}],
        }.items()
    )
    assert entry["address"].startswith("127.0.0.1:")
    assert entry in search(audited, "--user", "app", "--since", entry["time"], "--until", entry["time"])
    for other in (
        ("--user", "bob"),
        ("--key", "person/ann"),
        ("--prefix", "person/b"),
        ("--denied",),
        ("--since", "2200-01-01T00:00:00Z"),
        ("--until", "2000-01-01T00:00:00Z"),
    ):
        assert entry not in search(audited, *other)
    audited.strongroom("audit", "export", tmp_path / "export")
    assert has(tmp_path, b"ann-smith") and not has(tmp_path, b"a-diagnosis")
    node = audited.nodes[0]
    assert node.stop() == 0
    assert not has(node.dir, b"ann-smith")
    audited.start()


def test_a_reused_request_id_has_an_entry(audited):
    with audited.nodes[0].channel() as channel:
        put = channel.unary_unary("/etcdserverpb.KV/Put", m.PutRequest.SerializeToString)
        options = {"metadata": [("strongroom-request-id", "ef" * 16)], "timeout": 20}
        put(m.PutRequest(key=b"ward/first"), **options)
        last = status(audited)["log"]["last"]
        with pytest.raises(grpc.RpcError, match="already used"):
            put(m.PutRequest(key=b"ward/second"), **options)
    [entry] = [entry for entry in after(audited, last) if entry["operation"] == "put"]
    assert entry["outcome"].upper() == "REQUEST_ID_REUSED" and "ward/second" in str(entry)


def test_every_way_of_reading_has_an_entry(audited):
    lease = m.LeaseGrantResponse.FromString(send(audited, "Lease/LeaseGrant", m.LeaseGrantRequest(TTL=600))).ID
    send(audited, "v3electionpb.Election/Campaign", m.CampaignRequest(name=b"person/e", lease=lease))
    one = m.RangeRequest(key=b"person/1")
    delete_many = m.RequestOp(request_delete_range=m.DeleteRangeRequest(key=b"x", range_end=b"y"))
    for method, request, operation in (
        ("KV/Range", one, "range"),
        ("KV/Range", m.RangeRequest(key=b"a", range_end=b"\0", serializable=True), "range"),
        ("KV/Range", m.RangeRequest(key=b"a", range_end=b"person/"), None),
        ("KV/Range", m.RangeRequest(key=b"person0"), None),
        ("KV/RangeStream", one, "range_stream"),
        ("KV/Txn", m.TxnRequest(failure=[m.RequestOp(request_range=one)]), "txn"),
        ("KV/Txn", m.TxnRequest(compare=[m.Compare(key=b"person/1")]), "txn"),
        ("KV/Txn", m.TxnRequest(compare=[m.Compare(key=b"person/1")], success=[delete_many]), "txn"),
        ("Maintenance/HashKV", m.HashKVRequest(), "maintenance.hash_kv"),
        ("Maintenance/Hash", m.HashKVRequest(), "maintenance.hash"),
        ("Watch/Watch", watching(b"person/1"), "watch"),
        ("Watch/Watch", watching(b"other"), None),
        ("Lease/LeaseTimeToLive", m.LeaseTimeToLiveRequest(ID=lease, keys=True), "lease.lease_time_to_live"),
        ("Maintenance/Snapshot", m.SnapshotRequest(), "maintenance.snapshot"),
        ("v3electionpb.Election/Leader", m.LeaderRequest(name=b"person/e"), "range"),
        ("v3electionpb.Election/Observe", m.LeaderRequest(name=b"person/e"), "range"),
    ):
        last = status(audited)["log"]["last"]
        send(audited, method, request)
        found = [(entry["operation"], entry["outcome"], bool(entry["address"])) for entry in after(audited, last)]
        outcome = "ok" if delete_many in getattr(request, "success", []) else "admitted"  # apply audits a write
        assert found[:1] == ([(operation, outcome, True)] if operation else []), method
        assert bool(after(audited, last, "--reads", "--prefix", "person/")) == bool(operation), method

    last = status(audited)["log"]["last"]
    body = json.dumps({"key": base64.b64encode(b"person/w0").decode()}).encode()
    urllib.request.urlopen(f"{audited.endpoints()}/v3/kv/range", body, context=audited.tls_context(alpn=None)).close()
    with audited.nodes[0].channel() as channel:
        responses = call(channel, "Watch/Watch", *(watching(b"person/w%d" % i) for i in (1, 2, 3)))
        assert [m.WatchResponse.FromString(next(responses)).watch_id for _ in range(3)] == [0, 1, 2]
    assert [entry["keys"][0]["key"][-1] for entry in after(audited, last, "--prefix", "person/w")] == list("0123")


@pytest.mark.parametrize("version", [0, 1], ids=["succeeds", "fails"])
def test_a_write_that_compares_a_range_takes_one_commit(audited, version):
    """A separate commit for the compare would add an entry of its own."""
    started = now()
    prefix = f"person/compared-{version}/".encode()
    compare = m.Compare(key=prefix + b"a", range_end=prefix + b"z", version=version)
    put = m.RequestOp(request_put=m.PutRequest(key=prefix + b"profile"))
    response = m.TxnResponse.FromString(send(audited, "KV/Txn", m.TxnRequest(compare=[compare], success=[put])))
    assert response.succeeded == (version == 0)
    assert [entry["operation"] for entry in search(audited, "--key", prefix.decode() + "link", "--since", started)] == [
        "txn"
    ]


def test_logins_and_denials_are_recorded(audited, tmp_path):
    last = status(audited)["log"]["last"]
    for words in (
        "user add root --no-password",
        "user grant-role root root",
        "user add app --no-password",
        "user grant-role app root",
        "user add ann:right-horse",
        "role add nurse",
        "role grant-permission nurse read person/7",
        "user grant-role ann nurse",
        "auth enable",
    ):
        audited.etcdctl(*words.split())
    for _ in range(3):  # the later ones hit the login cache
        send(audited, "Auth/Authenticate", m.AuthenticateRequest(name="ann", password="right-horse"))
    for name in ("ann", "typed-horse"):
        with pytest.raises(grpc.RpcError):
            send(audited, "Auth/Authenticate", m.AuthenticateRequest(name=name, password="wrong-horse"))
    wait_denials_recorded(audited)
    assert [
        (entry["user"], entry["outcome"] == "AUTHENTICATION_FAILED")
        for entry in after(audited, last, "--operation", "auth.login")
    ] == [("ann", False)] * 3 + [("ann", True), ("", True)]
    for words in ("get person/7", "get person/8", "put person/7 x", "watch person/8", "user add eve:new-horse"):
        audited.etcdctl("--user", "ann:right-horse", *words.split(), check=False)
    Command(audited).fails(1, "audit", "search", "--login", "ann", STRONGROOM_PASSWORD="right-horse")
    wait_denials_recorded(audited)
    assert {
        (entry["operation"], entry["outcome"], *(key["key"] for key in entry["keys"]))
        for entry in search(audited, "--user", "ann")
        if entry["operation"] != "auth.login"
    } == {
        ("range", "admitted", "person/7"),
        ("range", "PERMISSION_DENIED", "person/8"),
        ("put", "PERMISSION_DENIED", "person/7"),
        ("watch", "PERMISSION_DENIED", "person/8"),
        ("auth.user_add", "PERMISSION_DENIED"),
        ("audit.status", "PERMISSION_DENIED"),
    }
    (granted,) = search(audited, "--operation", "auth.role_grant", "--key", "person/7")
    assert granted["detail"] == 'name="nurse" permType=READ'
    assert search(audited, "--operation", "auth.user_add")[2]["detail"] == 'name="ann"'
    audited.strongroom("audit", "export", tmp_path / "export")
    assert has(tmp_path, b"nurse") and not has(tmp_path, b"horse")
    audited.etcdctl("auth", "disable")


def test_a_flood_of_denials_is_counted_and_hides_no_other_entry(audited):
    audited.pki.client("flood")
    before = now()
    Report(audited).expect_no("logins", "only counted")
    for client, count in (("flood", 400), ("app", 1), ("app", 1)):
        with audited.channel(audited.nodes[0].client_port, client) as channel:
            for _ in range(count):
                with pytest.raises(grpc.RpcError):
                    channel.unary_unary("/etcdserverpb.KV/DeleteRange")(b"", timeout=WAIT_TIMEOUT_S)
    flooded = now()
    wait_denials_recorded(audited)
    recorded = len(search(audited, "--user", "flood", "--operation", "delete_range"))
    assert 200 <= recorded < 250
    audited.etcdctl("auth", "enable")  # uses the users that the previous test created
    with audited.channel(audited.nodes[0].client_port, "flood") as channel:
        for _ in range(5):
            with pytest.raises(grpc.RpcError):
                next(call(channel, "Auth/Authenticate", m.AuthenticateRequest(name="ann", password="guess")))
    audited.etcdctl("auth", "disable")
    assert len(search(audited, "--user", "flood", "--operation", "auth.login")) == 5

    def left_out():
        time.sleep(0.5)
        counts = search(audited, "--user", "flood", "--operation", "audit.left_out")
        return sum(int(entry["detail"].split()[0].split("=")[1]) for entry in counts)

    wait_for(lambda: recorded + left_out() == 400, "the count of the others")
    assert len(search(audited, "--user", "app", "--operation", "delete_range", "--denied")) == 2
    for words in (("--denied",), ("--key", "person/never", "--operation", "put", "--until", flooded)):
        done = audited.strongroom("audit", "search", *words, check=False)
        assert done.returncode == INCOMPLETE and "only counted" in done.stderr
    audited.strongroom("audit", "search", "--denied", "--until", before)
    report = Report(audited)
    report.expect_event("logins", "Some denials were only counted")
    assert report["Denials that were only counted"] == search(audited, "--operation", "audit.left_out")


def test_a_full_database_serves_and_records_audited_reads(cluster):
    cluster.apply_policy({"audit.enabled": True, "audit.read_prefixes": ["person/"]})
    cluster.etcdctl("put", "person/1", '{"nhs": "1"}')
    cluster.strongroom("index", "create", "nhs", "--keys", "person/*", "--field", "$.nhs")
    cluster.apply_policy({"storage.quota_bytes": 1})
    wait_for(lambda: cluster.etcdctl("alarm", "list").stdout.count("NOSPACE") == 3, "the alarms")
    for node in cluster.nodes:
        assert rejects_puts(node)
        assert get(node, "person/1") == b'{"nhs": "1"}'
        with node.channel() as channel:
            assert not m.WatchResponse.FromString(next(call(channel, "Watch/Watch", watching(b"person/1")))).canceled
    assert len(search(cluster, "--key", "person/1", "--operation", "range")) == 3
    assert cluster.strongroom("find", "nhs", "1", "--keys-only").stdout == "person/1\n"


def test_a_disk_below_its_reserve_rejects_audited_reads_but_allows_freeing_space(audited):
    node = audited.nodes[0]
    assert node.stop() == 0
    audited.storage = {"disk_reserve_bytes": 1 << 40}
    node.administrators = ["app"]
    configure([node])
    audited.start()
    wait_for(lambda: "NOSPACE" in audited.etcdctl("alarm", "list").stdout, "the alarm")
    with pytest.raises(grpc.RpcError, match="space exceeded"):
        send(audited, "KV/Range", m.RangeRequest(key=b"person/1"))
    assert (
        "space exceeded"
        in m.WatchResponse.FromString(send(audited, "Watch/Watch", watching(b"person/1"))).cancel_reason
    )
    audited.pki.client("busy")
    with audited.channel(node.client_port, "busy") as channel, pytest.raises(grpc.RpcError, match="space exceeded"):
        for done in range(100):  # noqa: B007 - checked after the loop
            next(call(channel, "KV/DeleteRange", m.DeleteRangeRequest(key=b"x", range_end=b"x" * 20000)))
    assert done >= 10
    wait_report(audited, "zones", "alarm").expect("zones", "not met", "An alarm is active")
    audited.etcdctl("del", "person/ann-smith")
    audited.etcdctl("compact", str(audited.revision()))
    assert search(audited, "--operation", "compaction")[0]["outcome"] == "ok"
    audited.apply_policy({"audit.retention": "1s"})
    wait_for(lambda: status(audited)["log"]["first"] > 1, "pruning")


def test_the_policy_starts_and_ends_auditing_and_entries_are_pruned(cluster, tmp_path):
    first = cluster.nodes[0]
    early = tmp_path / "early"

    assert "audit.enabled" in Command(cluster).fails(1, "audit", "verify")
    with first.channel() as channel:
        unrecorded = call(channel, "Watch/Watch", watching(b"a/1"))
        next(unrecorded)
        cluster.apply_policy({"audit.enabled": True, "audit.read_prefixes": ["a/"]})
        with pytest.raises(grpc.RpcError, match="UNAVAILABLE"):
            next(unrecorded)
    assert status(cluster)["policy"] == {"enabled": True, "read_prefixes": ["a/"], "retention_ms": 2192 * 86400000}

    wait_for(lambda: status(cluster)["log"], "the signing key")
    head = cli_json(cluster, "audit", "export", early)[0]
    cluster.apply_policy({"audit.read_prefixes": ["b/"], "audit.retention": "2s"})
    assert status(cluster)["policy"]["read_prefixes"] == ["b/"]
    wait_for(lambda: status(cluster)["log"]["first"] > head["last"], "pruning")
    cluster.apply_policy({"audit": None})
    cluster.put("b/1", "no entry")
    assert search(cluster)[-1]["operation"] == "policy.apply"
    assert (
        search(cluster)[-2].items()
        >= {
            "operation": "audit.replace",
            "certificate": "app",
            "detail": 'enabled=0 was_enabled=1 was_authenticated=0 was_read_prefix="b/" max_staleness_ms=15000',
        }.items()
    )
    assert Report(cluster, "--since", "1d").results("log", "have expired") == ["not verifiable"]
    signer = verify(cluster)[2]["signed_by"]
    cluster.strongroom("audit", "export", tmp_path / "export")
    assert verify(cluster, tmp_path / "export", "--signed-by", signer)[0]["first"] > 1
    for words in ((tmp_path / "export", "--anchor", "1:" + "0" * 64), (early, "--nodes")):
        assert "unanchored" in Command(cluster).fails(1, "audit", "verify", *words)


def test_audited_reads_are_rejected_until_the_audit_log_starts(tmp_path):
    cluster = Cluster(tmp_path, 3)
    configure(cluster.nodes)
    try:
        cluster.bootstrap()
        cluster.nodes[0].start()
        wait_for(cluster.nodes[0].status, "the node to respond")
        send(cluster, "KV/Range", m.RangeRequest(key=b"other", serializable=True))
        for method, request in (
            ("KV/Range", m.RangeRequest(key=b"person/1", serializable=True)),
            ("Watch/Watch", watching(b"person/1")),
        ):
            with pytest.raises(grpc.RpcError, match="UNAVAILABLE"):
                send(cluster, method, request)
    finally:
        cluster.close()


def test_a_node_reports_the_entry_that_was_edited_on_its_disk(one_node):
    (node,) = one_node.nodes
    configure([node])
    one_node.start()
    one_node.put("person/1", "x")
    number = search(one_node, "--key", "person/1")[0]["entry"]
    row = b"\x08\0" + number.to_bytes(8, "big")  # the LMDB key's size, and the key
    path = node.data_dir / "state" / "data.mdb"
    wait_for(lambda: row in path.read_bytes(), "a flush")
    assert node.stop() == 0
    content = bytearray(path.read_bytes())
    for found in re.finditer(re.escape(row), bytes(content)):
        content[found.end() + 30] ^= 1
    path.write_bytes(content)
    node.start()

    def has_exited():
        assert one_node.strongroom("audit", "verify", check=False).returncode == 1
        return not node.is_running()

    wait_for(has_exited, "verify or the scrub to detect the edit")
    assert node.wait_exit() == 4 and f"at entry {number}: edited" in node.log()


def test_the_report_lists_denied_key_and_policy_changes(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 1)) as cluster:
        cluster.nodes[0].administrators = ["app"]
        configure(cluster.nodes)
        cluster.start()
        cluster.pki.client("outsider")
        for method in "Encryption/Rewrap", "Encryption/Rotate", "Policy/Apply":
            with (
                cluster.channel(cluster.nodes[0].client_port, "outsider") as channel,
                pytest.raises(grpc.RpcError, match="PERMISSION_DENIED"),
            ):
                next(call(channel, f"strongroom.v1.{method}", m.RangeRequest()))
        wait_denials_recorded(cluster)
        report = Report(cluster)
        for title, expected in (
            ("Key rotations, including denied requests", {"keys.rewrap", "keys.rotate"}),
            ("Changes of the policy, and pending actions", {"policy.apply"}),
        ):
            assert {row["operation"] for row in report[title] if row["certificate"] == "outsider"} == expected
