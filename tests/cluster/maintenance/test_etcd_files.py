# SPDX-License-Identifier: Apache-2.0
"""Tests migration from etcd and back to etcd, including history, leases, users, and roles."""

import json
import random

import grpc
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import messages
from harness.cluster import LONG_TIMEOUT_S, WAIT_TIMEOUT_S, free_port, wait_for
from harness.command import Command, cli_json
from harness.erasure.cluster import (
    PATTERN,
    deployment as deployment,
    erase,
    records,
)
from harness.erasure.investigator import Investigator
from harness.etcd import Etcd, etcdctl

KEYS = [b"%c/%d" % (letter, number) for letter in b"ab" for number in range(20)]
KEYS += [b"a/".ljust(size, b"x") for size in (466, 1000, 32768)]


def write_history(channel, seed, steps=400):
    """Writes random puts, deletes, and transactions, some of them large, and compacts halfway."""
    kv = rpc_pb2_grpc.KVStub(channel)
    chooser = random.Random(seed)
    for step in range(steps):
        key = chooser.choice(KEYS)
        put = rpc_pb2.PutRequest(key=key, value=b"%d" % step * chooser.choice([1, 10, 20000]))
        kind = chooser.randrange(6)
        if kind == 0:
            kv.DeleteRange(rpc_pb2.DeleteRangeRequest(key=key, range_end=key[:1] + b"/9"))
        elif kind == 1:
            other = chooser.choice([k for k in KEYS if k != key])
            kv.Txn(
                rpc_pb2.TxnRequest(
                    success=[
                        rpc_pb2.RequestOp(request_put=put),
                        rpc_pb2.RequestOp(request_delete_range=rpc_pb2.DeleteRangeRequest(key=other)),
                    ]
                )
            )
        else:
            revision = kv.Put(put).header.revision
        if step == steps // 2:
            kv.Compact(rpc_pb2.CompactionRequest(revision=revision - 20, physical=True))


def grant_leases(channel):
    """Grants one lease with two keys and one with a negative ID."""
    lease = rpc_pb2_grpc.LeaseStub(channel)
    for number, seconds in ((77, 600), (-5, 700)):
        lease.LeaseGrant(rpc_pb2.LeaseGrantRequest(ID=number, TTL=seconds))
    for key, number in ((b"leased/1", 77), (b"leased/2", 77), (b"leased/3", -5)):
        rpc_pb2_grpc.KVStub(channel).Put(rpc_pb2.PutRequest(key=key, value=b"v", lease=number))


def check_leases(channel):
    """Checks that the leases exist and that revoking one deletes its keys."""
    lease = rpc_pb2_grpc.LeaseStub(channel)
    for number, seconds, keys in ((77, 600, [b"leased/1", b"leased/2"]), (-5, 700, [b"leased/3"])):
        response = lease.LeaseTimeToLive(rpc_pb2.LeaseTimeToLiveRequest(ID=number, keys=True))
        assert response.grantedTTL == seconds and sorted(response.keys) == keys
    lease.LeaseRevoke(rpc_pb2.LeaseRevokeRequest(ID=77))
    left = [item[0] for item in content(channel)[0]]
    assert b"leased/1" not in left and b"leased/3" in left


def add_users(call):
    """Adds root, and a user that may read one prefix."""
    call("user", "add", "root:of all")
    call("user", "grant-role", "root", "root")
    call("role", "add", "carer")
    call("role", "grant-permission", "--prefix", "carer", "read", "a/")
    call("user", "add", "ann:password")
    call("user", "grant-role", "ann", "carer")


def test_users_are_imported_with_their_passwords(one_node, tmp_path):
    node = one_node.nodes[0]
    with Etcd(tmp_path / "etcd") as etcd:
        etcd.etcdctl("put", "a/1", "note")
        add_users(etcd.etcdctl)
        etcd.etcdctl("auth", "enable")
        etcd.etcdctl("--user", "root:of all", "snapshot", "save", tmp_path / "snapshot")
    [made] = cli_json(one_node, "cluster", "import-etcd", "--from", tmp_path / "snapshot", "--config", node.config_path)
    assert (made["type"], made["versions"]) == ("created", 1)
    first_id = node.stored_cluster_id()
    node.data_dir.rename(node.dir / "first")
    cli_json(one_node, "cluster", "import-etcd", "--from", tmp_path / "snapshot", "--config", node.config_path)
    assert node.stored_cluster_id() != first_id
    node.start()
    wait_for(
        lambda: one_node.etcdctl("--user", "ann:password", "get", "a/1", check=False).stdout == "a/1\nnote\n",
        "ann to read the imported key",
    )
    denied = one_node.etcdctl("--user", "ann:password", "put", "a/1", "x", check=False)
    assert "permission denied" in denied.stderr
    assert "authentication failed" in one_node.etcdctl("--user", "ann:wrong", "get", "a/1", check=False).stderr


def test_imported_values_are_encrypted_by_subject(deployment):
    """An erasure therefore also covers the imported history and its backups."""
    cluster = deployment.cluster
    del cluster.nodes[1:]
    [node] = cluster.nodes
    with Etcd(deployment.path / "etcd") as etcd:
        for key, value in (
            ("person/1/a", "first-secret"),
            ("person/1/a", "second-secret"),
            ("person/2/a", "kept-secret"),
            ("person/2/empty", ""),
            ("other", "plain-value"),
        ):
            etcd.etcdctl("put", key, value)
        etcd.etcdctl("del", "person/2/empty")
        etcd.etcdctl("snapshot", "save", deployment.path / "snapshot")
    node.subjects = [PATTERN]
    node.write_config()
    cli_json(cluster, "cluster", "import-etcd", "--from", deployment.path / "snapshot", "--config", node.config_path)
    cluster.start()
    Command(cluster)("import", "-", stdin=b'{"key": "person/1/b", "value": "third-secret"}')
    assert records(node, revision=2) == {b"person/1/a": b"first-secret"}
    assert records(node, revision=5)[b"person/2/empty"] == b""
    deployment.wait_backed_up()
    before = Investigator(deployment.key).read_target(deployment.target)
    assert before.finds({"subject": b"-secret", "other": b"plain-value"}) == {"other"}
    assert set(before.decrypts(b"person/1/")) == {b"first-secret", b"second-secret", b"third-secret"}

    assert erase(cluster, "person/1/")["complete"]
    assert records(node, revision=3) == {}
    assert records(node) == {b"person/2/a": b"kept-secret", b"other": b"plain-value"}
    assert node.stop() == 0
    after = Investigator(deployment.key).read_target(deployment.target).read_node(node)
    assert after.decrypts(b"person/1/") == {} and not after.finds({"subject": b"-secret"})
    assert b"kept-secret" in after.decrypts(b"person/2/")


def test_an_unencrypted_snapshot_requires_the_export_role(one_node, tmp_path):
    one_node.start()
    add_users(one_node.etcdctl)
    one_node.etcdctl("role", "add", "export")
    one_node.etcdctl("auth", "enable")
    save = ("--user", "root:of all", "snapshot", "save", tmp_path / "snapshot")
    assert "requires the role `export`" in one_node.etcdctl(*save, check=False).stderr
    one_node.etcdctl("--user", "root:of all", "user", "grant-role", "root", "export")
    one_node.etcdctl(*save)
    etcdctl("snapshot", "status", tmp_path / "snapshot")


def test_an_export_keeps_its_revision_and_an_import_its_authentication(one_node, tmp_path):
    """The last revision has only hidden records, and etcd cannot verify root's password."""
    node, root = one_node.nodes[0], ("--user", "root:of all")
    node.subjects, node.grace_period_ms = [PATTERN], None
    node.write_config()
    one_node.start()
    one_node.put("a/1", "note")
    one_node.put("person/1/a", "hidden")
    one_node.strongroom("erase", "person/1/", "--reason", "request", "--yes")
    revision = node.status().header.revision
    add_users(one_node.etcdctl)
    for words in (
        "role add export",
        "user grant-role root export",
        "role add people",
        "role grant-permission people read person/ --prefix",
        "user grant-role root people",
        "auth enable",
    ):
        one_node.etcdctl(*words.split())
    one_node.etcdctl(*root, "snapshot", "save", tmp_path / "snapshot")

    node.kill()
    node.data_dir.rename(node.dir / "old")
    [made] = cli_json(one_node, "cluster", "import-etcd", "--from", tmp_path / "snapshot", "--config", node.config_path)
    node.start()
    wait_for(
        lambda: "note" in one_node.etcdctl("--user", "ann:password", "get", "a/1", check=False).stdout, "ann's read"
    )
    assert "user name is empty" in one_node.etcdctl("get", "a/1", check=False).stderr
    assert made["revision"] == revision

    etcdctl("snapshot", "restore", tmp_path / "snapshot", "--data-dir", tmp_path / "etcd")
    with Etcd(tmp_path / "etcd") as etcd:
        assert content(etcd.channel) == ([(b"a/1", b"note", 2, 2, 1, 0)], revision)
        assert "Roles: carer" in etcd.etcdctl("user", "get", "ann")
        assert "[a/, a0)" in etcd.etcdctl("role", "get", "carer")
        etcd.etcdctl("compact", str(revision), "--physical")
        etcd.etcdctl("put", "next", "1")


def content(channel, revision=0):
    """Returns all keys at a revision and the current revision, or the error text."""
    try:
        response = rpc_pb2_grpc.KVStub(channel).Range(
            rpc_pb2.RangeRequest(key=b"\0", range_end=b"\0", revision=revision), timeout=WAIT_TIMEOUT_S
        )
        return [
            (kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version, kv.lease) for kv in response.kvs
        ], response.header.revision
    except grpc.RpcError as error:
        return error.details()


def check_same(ours, theirs):
    """Compares the content at every past revision and at one future revision."""
    last = content(theirs)[1]
    for revision in range(last + 2):
        assert content(ours, revision) == content(theirs, revision), revision


def test_import_from_an_etcd_snapshot(one_node, tmp_path):
    """Keys, revisions, and history are kept, and the next write gets the same revision as in etcd."""
    node = one_node.nodes[0]
    with Etcd(tmp_path / "etcd") as etcd:
        write_history(etcd.channel, seed=1)
        grant_leases(etcd.channel)
        etcd.etcdctl("snapshot", "save", tmp_path / "snapshot")
        made = one_node.strongroom(
            "cluster", "import-etcd", "--from", tmp_path / "snapshot", "--config", node.config_path
        )
        assert "start strongroomd" in made.stdout
        one_node.start()
        with node.channel() as channel:
            check_same(channel, etcd.channel)
            put = rpc_pb2.PutRequest(key=b"next", value=b"one")
            ours, theirs = (rpc_pb2_grpc.KVStub(at).Put(put) for at in (channel, etcd.channel))
            assert ours.header.revision == theirs.header.revision
            check_leases(channel)


def test_export_to_etcd(one_node, tmp_path):
    """etcdctl saves, checks, and restores Strongroom's state as if it were etcd's."""
    one_node.start()
    node = one_node.nodes[0]
    with node.channel() as channel:
        write_history(channel, seed=2)
        grant_leases(channel)
        one_node.etcdctl("snapshot", "save", tmp_path / "snapshot")
        status = json.loads(etcdctl("snapshot", "status", tmp_path / "snapshot", "-w", "json"))
        assert status["revision"] == content(channel)[1]
        etcdctl("snapshot", "restore", tmp_path / "snapshot", "--data-dir", tmp_path / "etcd")
        with Etcd(tmp_path / "etcd") as etcd:
            check_same(channel, etcd.channel)
            check_leases(etcd.channel)


def hash_of(channel, token=None):
    call = channel.unary_unary("/etcdserverpb.Maintenance/HashKV", None, messages.HashKVResponse.FromString)
    response = call(b"", metadata=[("token", token)] if token else [], timeout=LONG_TIMEOUT_S)
    return response.hash, response.header.revision, response.compact_revision


def hash_as_root(channel):
    request = rpc_pb2.AuthenticateRequest(name="root", password="of all")
    return hash_of(channel, rpc_pb2_grpc.AuthStub(channel).Authenticate(request, timeout=WAIT_TIMEOUT_S).token)


def test_import_from_a_live_etcd_and_export_again(one_node, tmp_path):
    """Includes users, roles, leases, and 100,000 keys. HashKV is the same at every step."""
    node = one_node.nodes[0]
    root = ("--user", "root:of all")
    (tmp_path / "password").write_text("of all\n")
    with Etcd(tmp_path / "first") as etcd:
        kv = rpc_pb2_grpc.KVStub(etcd.channel)
        for first in range(0, 100000, 125):
            kv.Txn(
                rpc_pb2.TxnRequest(
                    success=[
                        rpc_pb2.RequestOp(request_put=rpc_pb2.PutRequest(key=b"a/%d" % i, value=b"%100d" % i))
                        for i in range(first, first + 125)
                    ]
                )
            )
        kv.DeleteRange(rpc_pb2.DeleteRangeRequest(key=b"a/777", range_end=b"a/778"))
        grant_leases(etcd.channel)
        add_users(etcd.etcdctl)
        etcd.etcdctl("auth", "enable")
        first = hash_as_root(etcd.channel)
        command = (
            "cluster",
            "import-etcd",
            "--config",
            node.config_path,
            "--endpoints",
            f"127.0.0.1:{free_port()},http://127.0.0.1:{etcd.port}",
        )
        denied = one_node.strongroom(*command, check=False)
        assert "user name is empty" in denied.stderr and not node.data_dir.exists()
        made = one_node.strongroom(*command, "--user", "root", "--password-file", tmp_path / "password")
        assert "STILL RECEIVING WRITES" not in made.stderr
    node.start()
    wait_for(lambda: one_node.etcdctl(*root, "role", "add", "export", check=False).returncode == 0, "root to log in")
    with node.channel() as channel:
        assert hash_as_root(channel) == first
    one_node.etcdctl(*root, "user", "grant-role", "root", "export")
    one_node.etcdctl(*root, "snapshot", "save", tmp_path / "snapshot")
    etcdctl("snapshot", "restore", tmp_path / "snapshot", "--data-dir", tmp_path / "second")
    with Etcd(tmp_path / "second") as etcd:
        assert hash_as_root(etcd.channel) == first
        assert etcd.etcdctl("--user", "ann:password", "get", "a/5").split() == ["a/5", "5"]
        etcd.etcdctl(*root, "auth", "disable")
        check_leases(etcd.channel)


def test_import_from_a_live_etcd_over_tls(one_node, tmp_path):
    node, pki, port = one_node.nodes[0], one_node.pki, free_port()
    with Etcd(
        tmp_path / "etcd",
        "--client-cert-auth",
        "--trusted-ca-file",
        pki.path("ca.crt"),
        "--cert-file",
        pki.path("n1.crt"),
        "--key-file",
        pki.path("n1.key"),
        also_at=f"https://127.0.0.1:{port}",
    ) as etcd:
        etcd.etcdctl("put", "a/1", "note")
        command = (
            "cluster",
            "import-etcd",
            "--config",
            node.config_path,
            "--endpoints",
            f"127.0.0.1:{port}",
            "--cert",
            pki.path("app.crt"),
            "--key",
            pki.path("app.key"),
        )
        assert "certificate" in one_node.strongroom(*command, check=False).stderr
        one_node.strongroom(*command, "--cacert", pki.path("ca.crt"))
    one_node.start()
    assert one_node.get("a/1") == "note"


def test_invalid_imports_are_rejected(one_node, tmp_path):
    node = one_node.nodes[0]

    def import_error(file):
        result = one_node.strongroom(
            "cluster", "import-etcd", "--from", file, "--config", node.config_path, check=False
        )
        assert result.returncode == 1 and not node.data_dir.exists()
        return result.stderr

    with Etcd(tmp_path / "etcd") as etcd:
        rpc_pb2_grpc.KVStub(etcd.channel).Put(rpc_pb2.PutRequest(key=b"k" * 32769, value=b"v"))
        etcd.etcdctl("snapshot", "save", tmp_path / "snapshot")
    assert "revision 2 has a key of 32769 bytes; the limit is 32768" in import_error(tmp_path / "snapshot")
    assert "it has no SHA-256 at its end" in import_error(tmp_path / "etcd/member/snap/db")
    assert "No such file" in import_error(tmp_path / "none")
