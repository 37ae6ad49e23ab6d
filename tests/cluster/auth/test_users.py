# SPDX-License-Identifier: Apache-2.0
"""Tests users and roles on three nodes, with Debian's etcdctl and python3-etcd3."""

import concurrent.futures
import contextlib
import subprocess
import threading

import etcd3
import grpc
import pytest
from etcd3 import etcdrpc

from harness.auth.users import ROOT, setup_users
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.search import found_in

READER = ("--user", "reader:rrr")
WRITER = ("--user", "writer:www")
FAILED_LOGIN = "etcdserver: authentication failed, invalid user ID or password"


@pytest.fixture(scope="module")
def with_auth(tmp_path_factory):
    # A login that times out stays in the queue of password checks, and would delay the logins of the next test.
    cluster = Cluster(tmp_path_factory.mktemp("auth"), 3, client={"request_timeout": f"{WAIT_TIMEOUT_S}s"})
    try:
        cluster.start()
        setup_users(cluster)
        yield cluster
    finally:
        cluster.close()


def expect_error(cluster, text, *arguments, **options):
    result = cluster.etcdctl(*arguments, check=False, **options)
    assert result.returncode != 0, result.stdout
    assert text in result.stderr, result.stderr


def test_roles_control_reads_and_writes(with_auth):
    with_auth.etcdctl(*WRITER, "put", "care/a", "1")
    for node in with_auth.nodes:
        assert with_auth.etcdctl(*READER, "get", "care/a", "--print-value-only", nodes=[node]).stdout == "1\n"
        expect_error(with_auth, "permission denied", *READER, "put", "care/a", "2", nodes=[node])
        expect_error(with_auth, "permission denied", *READER, "get", "other", nodes=[node])
        expect_error(with_auth, "permission denied", *READER, "get", "", "--prefix", nodes=[node])
        expect_error(with_auth, "user name is empty", "get", "care/a", nodes=[node])
        expect_error(
            with_auth,
            "authentication failed, invalid user ID or password",
            "--user",
            "reader:wrong",
            "get",
            "care/a",
            nodes=[node],
        )
    with_auth.etcdctl(*ROOT, "put", "other", "1")


def connect(cluster, node, **login):
    pki = cluster.pki
    return etcd3.client(
        host="127.0.0.1",
        port=node.client_port,
        ca_cert=pki.path("ca.crt"),
        cert_cert=pki.path("app.crt"),
        cert_key=pki.path("app.key"),
        timeout=WAIT_TIMEOUT_S,
        **login,
    )


def token_of(cluster, node, name, password):
    stub = etcdrpc.AuthStub(cluster.channel(node.client_port))
    return stub.Authenticate(etcdrpc.AuthenticateRequest(name=name, password=password), timeout=WAIT_TIMEOUT_S).token


def test_a_deduplicated_response_is_returned_only_to_its_user(with_auth):
    node = with_auth.nodes[0]

    def put(user, password, key):
        metadata = [("token", token_of(with_auth, node, user, password)), ("strongroom-request-id", "ab" * 16)]
        return (
            etcdrpc.KVStub(node.channel())
            .Put(etcdrpc.PutRequest(key=key, prev_kv=True), metadata=metadata, timeout=WAIT_TIMEOUT_S)
            .prev_kv.value
        )

    with_auth.etcdctl(*ROOT, "put", "hidden", "secret")
    assert put("root", "open sesame", b"hidden") == b"secret"
    assert put("writer", "www", b"care/new") == b""
    assert put("root", "open sesame", b"hidden") == b"secret"


def test_a_replay_needs_the_permissions_of_its_request(with_auth):
    node = with_auth.nodes[0]
    with_auth.etcdctl(*ROOT, "put", "lent", "secret")
    with_auth.etcdctl(*ROOT, "role", "grant-permission", "writer", "read", "lent")

    def read(key, *metadata):
        request = etcdrpc.TxnRequest(success=[{"request_range": {"key": key}}, {"request_put": {"key": b"care/seen"}}])
        metadata = [("token", token_of(with_auth, node, "writer", "www")), *metadata]
        return etcdrpc.KVStub(node.channel()).Txn(request, metadata=metadata, timeout=WAIT_TIMEOUT_S)

    attempts = (
        [("strongroom-request-id", "cd" * 16)],
        [("strongroom-request-id", "ce" * 16), ("strongroom-request-tag", "01" * 16)],
    )
    for metadata in attempts:
        assert read(b"lent", *metadata).responses[0].response_range.kvs[0].value == b"secret"
    with_auth.etcdctl(*ROOT, "role", "revoke-permission", "writer", "lent")
    for metadata in attempts:
        for key, error in ((b"lent", "permission denied"), (b"care/harmless", "already used")):
            with pytest.raises(grpc.RpcError, match=error):
                read(key, *metadata)


def test_request_ids_with_passwords(with_auth):
    stubs = [etcdrpc.AuthStub(node.channel()) for node in with_auth.nodes]
    once = ("strongroom-request-id", "00112233-4455-6677-8899-aabbccddeeff")
    root = {
        "metadata": [("token", token_of(with_auth, with_auth.nodes[0], "root", "open sesame")), once],
        "timeout": WAIT_TIMEOUT_S,
    }
    for stub in stubs:  # each node hashes the password again
        stub.UserAdd(etcdrpc.AuthUserAddRequest(name="retried", password="first"), **root)
    with pytest.raises(grpc.RpcError, match="already used"):
        stubs[0].UserAdd(etcdrpc.AuthUserAddRequest(name="retried", password="second"), **root)
    for stub in stubs:  # a login ignores the ID: each token is valid
        token = stub.Authenticate(
            etcdrpc.AuthenticateRequest(name="retried", password="first"), metadata=[once], timeout=WAIT_TIMEOUT_S
        ).token
        stub.UserGet(etcdrpc.AuthUserGetRequest(name="retried"), metadata=[("token", token)], timeout=WAIT_TIMEOUT_S)
    stubs[0].UserDelete(
        etcdrpc.AuthUserDeleteRequest(name="retried"), metadata=root["metadata"][:1], timeout=WAIT_TIMEOUT_S
    )


def get(cluster, node, token, key):
    stub = etcdrpc.KVStub(cluster.channel(node.client_port))
    return stub.Range(etcdrpc.RangeRequest(key=key), metadata=[("token", token)], timeout=WAIT_TIMEOUT_S).kvs


def serves(cluster, node, token):
    try:
        get(cluster, node, token, b"care/a")
        return True
    except grpc.RpcError as error:  # the node may still be starting, but must not reject the token
        assert error.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)
        return False


def test_python_etcd3_logs_in(with_auth):
    client = connect(with_auth, with_auth.nodes[0], user="writer", password="www")
    client.put("care/py", "1")
    assert client.get("care/py")[0] == b"1"
    with pytest.raises(Exception, match="permission denied"):
        client.put("other", "1")
    client.close()


def test_a_token_works_everywhere_and_survives_a_restart(with_auth):
    """Also checks that neither a token nor a password is stored on disk or logged."""
    tokens = [token_of(with_auth, node, "writer", "www") for node in with_auth.nodes]
    for token in tokens:
        for node in with_auth.nodes:  # no wait: a node that has not applied the login yet catches up first
            get(with_auth, node, token, b"care/a")
    for node in with_auth.nodes:
        assert node.stop() == 0, node.log()
    for node in with_auth.nodes:
        for needle in (b"open sesame", *(token.encode() for token in tokens)):
            for directory in (node.data_dir, node.log_path.parent):
                assert found_in(directory, needle) == []
    for node in with_auth.nodes:
        node.start()
    for node in with_auth.nodes:
        wait_for(lambda node=node: serves(with_auth, node, tokens[0]), f"{node.name} to serve")


def test_etcdctl_resumes_its_watch_with_a_new_token(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 1, auth={"token_max_age": "2s"})) as cluster:
        cluster.start()
        setup_users(cluster)
        revision = cluster.etcdctl_json(*WRITER, "put", "care/a", "first")["header"]["revision"]
        command = cluster.etcdctl_command(*READER, "watch", "care/a", "--rev", str(revision))
        with subprocess.Popen(["timeout", str(WAIT_TIMEOUT_S), *command], stdout=subprocess.PIPE, text=True) as watch:
            try:
                assert [watch.stdout.readline() for _ in range(3)][2] == "first\n"
                with cluster.nodes[0].channel() as channel:  # this token is no older than etcdctl's
                    token = (
                        etcdrpc.AuthStub(channel)
                        .Authenticate(
                            etcdrpc.AuthenticateRequest(name="reader", password="rrr"), timeout=WAIT_TIMEOUT_S
                        )
                        .token
                    )
                    request = etcdrpc.WatchRequest(create_request=etcdrpc.WatchCreateRequest(key=b"care/a"))
                    with pytest.raises(grpc.RpcError, match="log in again"):
                        list(
                            etcdrpc.WatchStub(channel).Watch(
                                iter([request]), metadata=[("token", token)], timeout=WAIT_TIMEOUT_S
                            )
                        )
                cluster.etcdctl(*WRITER, "put", "care/a", "second")
                assert [watch.stdout.readline() for _ in range(3)][2] == "second\n"
            finally:
                watch.terminate()


def test_simultaneous_logins_succeed_or_can_be_retried(with_auth):
    with_auth.etcdctl(*ROOT, "user", "add", "crowd:only-for-tests")
    stub = etcdrpc.AuthStub(with_auth.channel(with_auth.nodes[0].client_port))
    request = etcdrpc.AuthenticateRequest(name="crowd", password="only-for-tests")
    logins = [stub.Authenticate.future(request, timeout=WAIT_TIMEOUT_S) for _ in range(150)]
    assert {login.code() for login in logins} <= {grpc.StatusCode.OK, grpc.StatusCode.UNAVAILABLE}


def test_a_flood_of_logins_does_not_stop_others(with_auth):
    """Sends 64 concurrent logins for nonexistent users while another client reads."""
    node = with_auth.nodes[0]
    token = token_of(with_auth, node, "writer", "www")
    stub = etcdrpc.AuthStub(with_auth.channel(node.client_port))
    stopping, errors = threading.Event(), []

    def guess(number):
        request = etcdrpc.AuthenticateRequest(name=f"unknown{number}", password="guess")
        while not stopping.is_set():
            errors.append(stub.Authenticate.future(request, timeout=WAIT_TIMEOUT_S).exception().details())

    with concurrent.futures.ThreadPoolExecutor(64) as pool:
        guesses = [pool.submit(guess, number) for number in range(64)]
        try:
            wait_for(lambda: errors, "the first login to fail")
            before = errors.count(FAILED_LOGIN)
            for _ in range(10):
                get(with_auth, node, token, b"care/a")
            checked = errors.count(FAILED_LOGIN) - before
        finally:
            stopping.set()
        for each in guesses:
            each.result()
    assert set(errors) <= {FAILED_LOGIN, "strongroom: too many pending password checks: try again"}
    assert checked < 10 * 32  # a read that waited for the queued logins would follow about 64 checks
