# SPDX-License-Identifier: Apache-2.0
"""Tests that a client certificate without a common name is identified by its SPIFFE ID."""

from contextlib import closing

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.audit import cluster as audited
from harness.cluster import WAIT_TIMEOUT_S, Cluster
from harness.encryption.authority import Authority, install
from harness.library.client import connect, identity
from harness.messages import with_id

CA = Authority("spire")
LONGEST = "spiffe://example.org/".ljust(254, "x")
BILLING, OPERATOR = LONGEST + "1", LONGEST + "2"  # they differ in the last of 255 bytes


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with closing(Cluster(tmp_path_factory.mktemp("spiffe"), 1)) as cluster:
        install(cluster, CA)
        for file, uri in ("billing", BILLING), ("operator", OPERATOR):
            CA.client(uris=[uri]).write(cluster.pki.path(file))
        cluster.nodes[0].administrators = ["app", OPERATOR]
        audited.configure(cluster.nodes)
        cluster.start()
        yield cluster


def put(cluster, client, key, **options):
    with cluster.nodes[0].channel(client=client) as channel:
        return rpc_pb2_grpc.KVStub(channel).Put(rpc_pb2.PutRequest(key=key.encode()), timeout=WAIT_TIMEOUT_S, **options)


def test_the_identity_of_a_certificate(cluster):
    short = "spiffe://example.org/a"
    for i, (common_names, uris, expected) in enumerate(
        [
            ([], [BILLING], BILLING),
            (["named"], [BILLING], "named"),
            ([short], [short], short),
            ([short], [BILLING], BILLING),
            ([short], [], ""),
            (["one", "two"], [BILLING], ""),
            ([], [BILLING, OPERATOR], ""),
            ([], [OPERATOR + "3"], ""),
            ([], [short + "\0b"], ""),
            ([], [short + " b"], ""),
            ([], ["root"], ""),
        ]
    ):
        CA.client(*common_names, uris=uris).write(cluster.pki.path("caller"))
        put(cluster, "caller", f"identity/{i}/")
        [entry] = audited.search(cluster, "--prefix", f"identity/{i}/")
        assert entry.get("certificate", "") == expected, (common_names, uris)


def test_a_spiffe_id_can_be_an_administrator(cluster):
    cluster.strongroom("cluster", "reload", client="operator")
    assert "cluster.administrators" in cluster.strongroom("cluster", "reload", client="billing", check=False).stdout


def test_request_ids_are_kept_per_identity(cluster):
    first, other, retry = (
        put(cluster, client, "once", metadata=with_id(1)).header.revision
        for client in ("billing", "operator", "billing")
    )
    assert first == retry < other


def test_the_library_does_not_repeat_a_request_under_another_identity(cluster):
    """The cluster would treat the retry as a new request and apply it twice."""
    with (
        connect(cluster, **identity(cluster.pki, "billing")) as one,
        connect(cluster, **identity(cluster.pki, "operator")) as other,
    ):
        first = one.put("repeated", "v")
        other.put("repeated", "v", repeat=first.request_id, expect="OUTCOME_UNKNOWN")
        assert one.put("repeated", "v", repeat=first.request_id).revision == first.revision == cluster.revision()


def test_a_spiffe_id_can_be_a_user(cluster):
    assert "longer than 64" in cluster.etcdctl("user", "add", BILLING, "--new-user-password", "p", check=False).stderr
    for words in (
        f"user add {BILLING} --no-password",
        "role add care",
        "role grant-permission care readwrite care",
        f"user grant-role {BILLING} care",
        "user add root:p",
        "user grant-role root root",
        "auth enable",
    ):
        cluster.etcdctl(*words.split())
    try:
        put(cluster, "billing", "care")
        assert "denied" in cluster.strongroom("get", "other", client="billing", check=False).stderr
        assert cluster.strongroom("get", "care", client="operator", check=False).returncode == 1
        cluster.caller = "billing"
        with closing(cluster.nodes[0].channel()) as channel:  # a watch is reauthorized by user name
            request = rpc_pb2.WatchRequest(create_request=rpc_pb2.WatchCreateRequest(key=b"care"))
            watch = rpc_pb2_grpc.WatchStub(channel).Watch(iter([request]), timeout=WAIT_TIMEOUT_S)
            assert next(watch).created
            cluster.etcdctl("--user", "root:p", "role", "add", "unrelated")
            put(cluster, "billing", "care")
            assert next(watch).events
    finally:
        cluster.caller = "app"
        cluster.etcdctl("--user", "root:p", "auth", "disable")
