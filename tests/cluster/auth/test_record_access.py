# SPDX-License-Identifier: Apache-2.0
"""Tests that every call that reads or changes a record needs permission and produces an audit entry that names the
record.

Each case also runs right after its prefix was added to the audit policy, and before auditing has started. The
commands that import, export, or restore records have their own tables.
"""

import collections
import contextlib
import getpass
import shutil
import socket

import grpc
import pytest

from harness import messages as m
from harness.audit.cluster import configure, search, status, verify
from harness.auth.methods import METHODS
from harness.backup.takeover import KEYLESS, LOST_KEYS, accept_losses
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.command import Command
from harness.erasure.cluster import (
    deployment as deployment,
    erase,
    records,
    start_with_subjects,
)

LEASE, MISSING_LEASE = 7, 8
# reads: the call reveals something about the record that requires read permission.
Case = collections.namedtuple("Case", "name method request reads")


def put(key, **more):
    return m.RequestOp(request_put=m.PutRequest(key=key, **more))


def cases(prefix):
    """Returns the cases, ordered so that earlier calls create what later calls need."""
    key, end, election = prefix + b"1", prefix + b"2", prefix + b"e"
    get = m.RequestOp(request_range=m.RangeRequest(key=key))
    compare = m.Compare(key=key, target="VALUE", result="LESS", value=b"guess")
    padding = [m.Compare(key=b"scratch/%d" % i + b"x" * 400) for i in range(4)]
    failing = [put(b"scratch/a", lease=MISSING_LEASE)]
    delete_many = m.RequestOp(request_delete_range=m.DeleteRangeRequest(key=b"scratch/x", range_end=b"scratch/y"))
    leader = m.LeaderKey(name=election, key=election + b"/%x" % LEASE, lease=LEASE)
    return [
        Case(*row)
        for row in (
            ("put", "KV/Put", m.PutRequest(key=key, lease=LEASE), False),
            ("put with prev_kv", "KV/Put", m.PutRequest(key=key, lease=LEASE, prev_kv=True), True),
            ("failing put", "KV/Put", m.PutRequest(key=key + b"/none", ignore_value=True), False),
            ("get", "KV/Range", m.RangeRequest(key=key), True),
            ("serializable get", "KV/Range", m.RangeRequest(key=key, serializable=True), True),
            ("old revision", "KV/Range", m.RangeRequest(key=key, revision=1), True),
            ("count", "KV/Range", m.RangeRequest(key=key, range_end=end, count_only=True), True),
            ("keys", "KV/Range", m.RangeRequest(key=key, range_end=end, keys_only=True), True),
            ("stream", "KV/RangeStream", m.RangeRequest(key=key, range_end=end), True),
            ("watch", "Watch/Watch", m.WatchRequest(create_request=m.WatchCreateRequest(key=key)), True),
            ("compare", "KV/Txn", m.TxnRequest(compare=[compare]), True),
            ("compare and write", "KV/Txn", m.TxnRequest(compare=[compare], success=[put(b"scratch/a")]), True),
            ("compare and delete a range", "KV/Txn", m.TxnRequest(compare=[compare], success=[delete_many]), True),
            ("compare and fail", "KV/Txn", m.TxnRequest(compare=[compare], success=failing, failure=failing), True),
            (
                "padded compare and fail",
                "KV/Txn",
                m.TxnRequest(compare=[*padding, compare], success=failing, failure=failing),
                True,
            ),
            (
                "nested get",
                "KV/Txn",
                m.TxnRequest(success=[put(b"scratch/a"), m.RequestOp(request_txn=m.TxnRequest(success=[get]))]),
                True,
            ),
            ("put in a transaction", "KV/Txn", m.TxnRequest(success=[put(key, lease=LEASE)]), False),
            ("keys of a lease", "Lease/LeaseTimeToLive", m.LeaseTimeToLiveRequest(ID=LEASE, keys=True), True),
            ("hash of keys", "Maintenance/HashKV", m.HashKVRequest(), True),
            ("hash", "Maintenance/Hash", m.HashRequest(), True),
            ("export", "Maintenance/Snapshot", m.SnapshotRequest(), True),
            ("lock", "v3lockpb.Lock/Lock", m.LockRequest(name=prefix + b"l", lease=LEASE), True),
            ("unlock", "v3lockpb.Lock/Unlock", m.UnlockRequest(key=prefix + b"l/%x" % LEASE), True),
            ("campaign", "v3electionpb.Election/Campaign", m.CampaignRequest(name=election, lease=LEASE), True),
            ("leader", "v3electionpb.Election/Leader", m.LeaderRequest(name=election), True),
            ("observe", "v3electionpb.Election/Observe", m.LeaderRequest(name=election), True),
            ("failing proclaim", "v3electionpb.Election/Proclaim", m.ProclaimRequest(leader=leader), True),
            ("resign", "v3electionpb.Election/Resign", m.ResignRequest(leader=leader), True),
            ("revoke", "Lease/LeaseRevoke", m.LeaseRevokeRequest(ID=LEASE), False),
            ("delete", "KV/DeleteRange", m.DeleteRangeRequest(key=key, range_end=end), False),
            ("delete with prev_kv", "KV/DeleteRange", m.DeleteRangeRequest(key=key, prev_kv=True), True),
        )
    ]


def path_of(method):
    return method if "." in method else f"etcdserverpb.{method}"


def error_of(channel, method, request):
    """Returns the error text of the first response, or ""."""
    call = channel.unary_stream(f"/{path_of(method)}")(request.SerializeToString(), timeout=WAIT_TIMEOUT_S)
    try:
        response = next(call)
        return m.WatchResponse.FromString(response).cancel_reason if method == "Watch/Watch" else ""
    except grpc.RpcError as error:
        return error.details()
    finally:
        call.cancel()


def test_the_table_has_every_method_of_the_services_with_records():
    services = ("etcdserverpb.KV/", "etcdserverpb.Watch/", "etcdserverpb.Lease/", "v3lockpb.", "v3electionpb.")
    served = {method for method, _, _ in METHODS if method.startswith(services)}
    untested = {method.split("/")[1] for method in served - {path_of(case.method) for case in cases(b"")}}
    assert untested == {"Compact", "LeaseGrant", "LeaseKeepAlive", "LeaseLeases"}  # they name no record


@pytest.fixture(scope="module")
def with_auth(tmp_path_factory):
    """The user app has all permissions. The user ops is also an administrator, but may only read and write scratch/."""
    with contextlib.closing(Cluster(tmp_path_factory.mktemp("access"), 1)) as cluster:
        cluster.pki.client("ops")
        cluster.nodes[0].administrators = ["app", "ops"]
        configure(cluster.nodes)
        cluster.start()
        for words in (
            "user add root --no-password",
            "user grant-role root root",
            "user add app --no-password",
            "user grant-role app root",
            "role add export",
            "user grant-role app export",
            "role grant-permission export readwrite p --from-key",
            "user add ops --no-password",
            "role add ops",
            "user grant-role ops ops",
            "role grant-permission ops readwrite scratch/ --prefix",
            "auth enable",
        ):
            cluster.strongroom(*words.split())
        yield cluster


@pytest.mark.parametrize("prefix", ["person/", "ward/"], ids=["configured", "added by a reload"])
def test_every_access_is_authorized_and_audited(with_auth, prefix):
    (node,) = with_auth.nodes
    if prefix not in node.audit["read_prefixes"]:
        configure([node], read_prefixes=[*node.audit["read_prefixes"], prefix])
        with_auth.strongroom("cluster", "reload")
    spans = {}
    with node.channel() as app, with_auth.channel(node.client_port, "ops") as ops:
        assert not error_of(app, "Lease/LeaseGrant", m.LeaseGrantRequest(ID=LEASE, TTL=600))
        first = status(with_auth)["log"]["last"]
        for case in cases(prefix.encode()):
            denial = error_of(ops, case.method, case.request)
            assert "permission denied" in denial or "role `export`" in denial, case.name
            assert bool(error_of(app, case.method, case.request)) == ("fail" in case.name), case.name
            # This write follows the audit entries of both calls, and so delimits them.
            assert not error_of(app, "KV/Put", m.PutRequest(key=b"mark/" + case.name.encode()))
    for marker in search(with_auth, "--prefix", "mark/", "--operation", "put"):
        if marker["entry"] > first:
            spans[marker["keys"][0]["key"].removeprefix("mark/")] = range(first + 1, marker["entry"])
            first = marker["entry"]
    naming = {entry["entry"] for entry in search(with_auth, "--prefix", prefix) if entry["user"] == "app"}
    denied = {entry["entry"] for entry in search(with_auth, "--user", "ops", "--denied")}
    for case in cases(prefix.encode()):
        assert naming.intersection(spans[case.name]) and denied.intersection(spans[case.name]), case.name


def test_no_read_succeeds_before_auditing_has_started(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 3)) as cluster:
        configure(cluster.nodes)
        cluster.bootstrap()
        node = cluster.nodes[0]
        node.start()
        wait_for(node.status, "the node to respond")
        with node.channel() as channel:
            for case in cases(b"person/"):
                if case.reads:
                    expected = "not initialized yet" if case.method == "Watch/Watch" else "auditing has not started"
                    assert expected in error_of(channel, case.method, case.request), case.name


@pytest.mark.parametrize(
    "words, use", [(["import", "-"], "put"), (["export", "person/file/"], "read")], ids=["import", "export"]
)
def test_import_and_export_are_authorized_and_audited(with_auth, words, use):
    line = b'{"key": "person/file/1", "value": "x"}\n'
    first = status(with_auth)["log"]["last"]
    ops = ["--cert", with_auth.pki.path("ops.crt"), "--key", with_auth.pki.path("ops.key")]
    assert "permission denied" in Command(with_auth).fails(1, *words, *ops, stdin=line)
    Command(with_auth)(*words, stdin=line)
    found = {
        (entry["user"], entry["outcome"] in ("ok", "admitted"))
        for entry in search(with_auth, "--key", "person/file/1")
        if entry["entry"] > first and use in [key["use"] for key in entry["keys"]]
    }
    assert found == {("ops", False), ("app", True)}


# The arguments that create a new cluster, and the audit entries for person/1/a that it must then contain. These
# commands are authorized by the recovery key (test_restore.py) and by the role `export` (the table above).
NEW_CLUSTERS = {
    "import": (["cluster", "import-etcd", "--from", "{path}/snapshot"], ["import"]),
    "restore": (["backup", "restore", "--at", "{revision}"], ["put", "restore"]),
    "restore to before an erasure": (["backup", "restore", "--at", "{revision}"], ["put", "restore", "restore.delete"]),
    "restore without the keys": (["backup", "restore", "--at", "{revision}"], ["put", "restore", "restore.delete"]),
}


@pytest.mark.parametrize("name", NEW_CLUSTERS)
def test_a_new_cluster_records_the_account_and_what_was_deleted(deployment, name):
    cluster = deployment.cluster
    del cluster.nodes[1:]
    [node] = cluster.nodes
    configure([node])
    start_with_subjects(cluster)
    cluster.put("person/1/a", "x")
    revision = deployment.wait_backed_up()
    if name == "import":
        cluster.etcdctl("snapshot", "save", deployment.path / "snapshot")
    if "erasure" in name:
        assert erase(cluster, "person/1/")["complete"]
    deployment.end()
    if "without the keys" in name:
        shutil.rmtree(deployment.target / "subjects")
    words, expected = NEW_CLUSTERS[name]
    source = [] if name == "import" else ["--from", deployment.url, "--recovery-key", deployment.key]
    done = cluster.strongroom(
        *(word.format(path=deployment.path, revision=revision) for word in words),
        *source,
        "--config",
        node.config_path,
        check=False,
    )
    done = accept_losses(done, LOST_KEYS, KEYLESS) if "without the keys" in name else done
    assert done.returncode == 0, done.stdout + done.stderr
    deployment.start()

    entries = [entry for entry in search(cluster, "--key", "person/1/a") if entry["operation"] in expected]
    assert [entry["operation"] for entry in entries] == expected
    for entry in entries[name != "import" :]:
        assert (entry["certificate"], entry["address"]) == (f"local:{getpass.getuser()}", socket.gethostname())
    if name != "import":
        assert "recovery_key=" in entries[1]["detail"]
    if expected[-1] == "restore.delete":
        assert entries[-1]["detail"] == ("cause=erased" if "erasure" in name else "cause=keyless")
    assert bool(records(node)) == (expected[-1] != "restore.delete")
    verify(cluster)
