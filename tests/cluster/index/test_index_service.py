# SPDX-License-Identifier: Apache-2.0
"""Tests the Index service with permissions, auditing, erasure, and every way in which a state is copied."""

import concurrent.futures
import http.client
import json

import grpc

from harness import members, messages as m
from harness.audit import cluster as audited
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.encryption.rotation import wait_destroyed
from harness.erasure.cluster import (
    call,
    deployment as deployment,
    erase,
    put,
    rejection,
    restore_new_cluster,
    send,
    start_with_subjects,
)
from harness.erasure.investigator import Investigator

NUMBER = "9434765919"


def key(person):
    return b"person/%d/Patient" % person


def patient(number, padding=0):
    return json.dumps({"text": "x" * padding, "identifier": [{"value": number}]}).encode()


def load(node, people):
    for at in range(0, len(people), 100):
        send(
            node,
            m.TxnRequest(
                success=[
                    m.RequestOp(request_put=m.PutRequest(key=key(i), value=patient(i))) for i in people[at : at + 100]
                ]
            ),
        )


def status(node):
    return send(node, m.IndexListRequest()).indexes[0]


def create(node, keys="person/*/Patient", path="$.identifier[*].value", unique=True, allow_empty=False):
    send(
        node,
        m.IndexCreateRequest(
            name="nhs", keys=keys, fields=[m.IndexField(paths=[path])], unique=unique, allow_empty=allow_empty
        ),
    )
    wait_for(lambda: status(node).state != m.IndexStatus.BUILDING, "the build")


def find(node, value=None, **options):
    return [
        kv.key
        for kv in send(
            node, m.FindRequest(index="nhs", **options, **({"values": [value]} if value else {"all": True}))
        ).kvs
    ]


def is_taken(node, number):
    return "unique index" in rejection(node, m.PutRequest(key=key(99999), value=patient(number)))


def test_a_missing_value_finds_no_one_and_a_rejection_names_its_cause(one_node):
    one_node.start()
    node = one_node.nodes[0]
    create(node)
    load(node, range(3))
    assert "takes a value" in rejection(node, m.FindRequest(index="nhs"))  # null or undefined in JavaScript
    for value in (patient(1), patient("1"), patient("7"), b'{"a": 1, "a": 2}'):
        puts = [
            m.RequestOp(request_put=m.PutRequest(key=key(i), value=value if i == 8 else patient(i)))
            for i in range(5, 10)
        ]
        assert rejection(node, m.TxnRequest(success=puts)).endswith(": index nhs rejects person/8/Patient")


def test_a_page_token_needs_the_same_definition_and_prefix(one_node):
    one_node.start()
    node = one_node.nodes[0]
    load(node, range(3))
    create(node)
    token = send(node, m.FindRequest(index="nhs", all=True, limit=1)).next_page_token
    assert "page_token" in rejection(node, m.FindRequest(index="nhs", all=True, page_token=token, prefix=b"person/0/"))
    for changes in {"path": "$.id", "allow_empty": True}, {"unique": False}, {"keys": "person/*/"}, {}:
        send(node, m.IndexDropRequest(name="nhs"))
        wait_for(lambda: not send(node, m.IndexListRequest()).indexes, "the drop")
        create(node, **changes)
        if changes:
            assert "page_token" in rejection(node, m.FindRequest(index="nhs", all=True, page_token=token))
    assert find(node, page_token=token) == [key(1), key(2)]


def test_any_client_maintains_an_index_that_is_built_online(deployment):
    cluster = deployment.cluster
    start_with_subjects(cluster)
    node = cluster.followers()[0]
    load(node, range(1500))
    create(node)
    cluster.etcdctl("put", key(1).decode(), patient(NUMBER, padding=8000).decode())  # is compressed
    put(node, key(2), b"not JSON")
    for each in cluster.nodes:
        assert find(each, value=NUMBER) == [key(1)] and find(each, start="0", end="4") == [key(0), key(3)]
        assert (status(each).records, status(each).skipped) == (1499, 1)

    def register(person):
        try:
            return put(cluster.nodes[person % 3], key(person), patient("contested")) > 0
        except grpc.RpcError as error:
            assert error.code() == grpc.StatusCode.FAILED_PRECONDITION
            return False

    with concurrent.futures.ThreadPoolExecutor(9) as pool:
        assert sum(pool.map(register, range(10, 19))) == 1

    connection = http.client.HTTPSConnection(
        "127.0.0.1", node.client_port, timeout=WAIT_TIMEOUT_S, context=cluster.tls_context(alpn=("http/1.1",))
    )
    connection.request("POST", "/v3/strongroom/index/find", json.dumps({"index": "nhs", "values": [NUMBER]}))
    assert len(json.load(connection.getresponse())["kvs"]) == 1
    connection.close()

    send(node, m.IndexDropRequest(name="nhs"))
    wait_for(lambda: not send(node, m.IndexListRequest()).indexes, "the drop")
    assert "no index" in rejection(node, m.FindRequest(index="nhs", all=True))


def test_lookups_are_current_and_audited_while_a_value_moves(deployment):
    cluster = deployment.cluster
    cluster.storage["memtable_entries"] = 16
    audited.configure(cluster.nodes)
    start_with_subjects(cluster)
    create(cluster.nodes[0])
    revisions = [put(cluster.nodes[0], key(0), patient(NUMBER))]

    def move():
        with cluster.nodes[0].channel() as channel:
            for i in range(300):
                revisions.append(
                    call(
                        channel,
                        m.TxnRequest(
                            success=[
                                m.RequestOp(request_put=m.PutRequest(key=key(i + 1), value=patient(NUMBER))),
                                m.RequestOp(request_delete_range=m.DeleteRangeRequest(key=key(i))),
                            ]
                        ),
                    ).header.revision
                )

    seen = set()
    with concurrent.futures.ThreadPoolExecutor(1) as pool, cluster.followers()[-1].channel() as channel:
        mover = pool.submit(move)
        while not mover.done():
            acknowledged = revisions[-1]
            response = call(channel, m.FindRequest(index="nhs", values=[NUMBER]))
            (found,) = response.kvs
            assert found.mod_revision == response.header.revision >= acknowledged
            seen.add(found.key.decode())
        mover.result()
    entries = str(audited.search(cluster, "--operation", "index.find"))
    assert all(one in entries for one in seen)


def test_a_lookup_reveals_and_audits_only_readable_records(one_node):
    node = one_node.nodes[0]
    audited.configure([node])
    one_node.pki.client("root")
    start_with_subjects(one_node)
    create(node)
    load(node, range(1200))
    for line in (
        "user add root --no-password",
        "user grant-role root root",
        "user add app --no-password",
        "role add care",
        "user grant-role app care",
        "role grant-permission care read person/5/ --prefix",
        "role grant-permission care read person/1150/ --prefix",
        "auth enable",
    ):
        one_node.strongroom(*line.split(), client="root")
    one_node.caller = "root"
    with node.channel(client="app") as channel:
        first = call(channel, m.FindRequest(index="nhs", all=True, limit=1))
        last = call(channel, m.FindRequest(index="nhs", all=True, limit=1, page_token=first.next_page_token))
        assert [kv.key for kv in [*first.kvs, *last.kvs]] == [key(5), key(1150)] and not last.next_page_token
        assert call(channel, m.FindRequest(index="nhs", values=["6"])) == call(
            channel, m.FindRequest(index="nhs", values=["-1"])
        )
        assert call(channel, m.FindRequest(index="nhs", values=["5"])).kvs[0].value == patient(5)
    for words, count in (
        ((), 5),
        (("--key", key(5).decode()), 2),
        (("--key", key(1150).decode()), 1),
        (("--key", key(6).decode()), 0),
    ):
        assert len(audited.search(one_node, "--operation", "index.find", *words, client="root")) == count
    one_node.strongroom("role", "require-attribution", "care", "person/5/", "--prefix", client="root")
    one_node.caller = "app"
    for number in "5", "-1":
        assert "behalf" in rejection(node, m.FindRequest(index="nhs", values=[number]))


def test_an_erased_value_is_in_no_log_and_no_backup(deployment):
    cluster, node = deployment.cluster, deployment.nodes[0]
    cluster.nodes = [node]
    audited.configure([node])
    start_with_subjects(cluster)
    create(node)
    put(node, key(2), patient("kept"))
    before = send(node, m.PutRequest(key=key(1), value=patient(NUMBER)), metadata=m.with_id(1)).header.revision
    assert find(node, value=NUMBER) == find(node, start=NUMBER, limit=1) == [key(1)] and is_taken(node, NUMBER)
    rejection(node, m.FindRequest(index=NUMBER, values=[NUMBER], end=NUMBER))
    cluster.strongroom("backup", "create")
    erase(cluster, "person/1/")
    assert find(node) == [key(2)]
    deployment.wait_backed_up()
    assert NUMBER not in str(audited.search(cluster)) + node.log()
    assert node.stop() == 0
    investigator = Investigator(deployment.key).read_target(deployment.target)
    investigator.read_node(node)
    needles = {"key": key(1), "value": NUMBER.encode(), "entry": bytes(byte + 1 for byte in NUMBER.encode())}
    assert investigator.finds(needles) == {"key"}

    assert restore_new_cluster(deployment, "--at", before).returncode == 0
    node = deployment.start()
    assert find(node) == [key(2)] and is_taken(node, "kept")
    put(node, key(3), patient(NUMBER))


def test_each_copy_of_the_state_derives_its_entries(deployment, tmp_path):
    cluster, node = deployment.cluster, deployment.nodes[0]
    cluster.nodes = [node]
    start_with_subjects(cluster)
    deployment.wait_backed_up()
    empty = put(node, key(0), b"{}")
    load(node, range(1500))
    deployment.wait_backed_up()
    duplicated = put(node, key(2), patient(1))
    put(node, key(2), patient(2))
    create(node)
    put(node, key(3), patient(NUMBER))
    deployment.wait_backed_up()
    cluster.close()

    assert restore_new_cluster(deployment, "--at", duplicated).returncode == 0
    node = deployment.start()
    wait_for(lambda: status(node).state != m.IndexStatus.BUILDING, "the list of conflicts")
    failed = status(node)
    assert failed.state == m.IndexStatus.FAILED and [(one.key, one.duplicate_key) for one in failed.conflicts] == [
        (key(2), key(1))
    ]
    assert failed.records == 0  # as on a member that joins now
    # The index was ready, so it accepts no duplicate before, during, or after its repair.
    assert ("index_suspended", "nhs") in cluster.findings()
    assert "built again" in rejection(node, m.PutRequest(key=key(99999), value=patient(5)))
    create(node)
    assert status(node).state == m.IndexStatus.FAILED and status(node).was_ready
    put(node, key(2), b"{}")
    create(node)
    assert status(node).state == m.IndexStatus.READY and not status(node).was_ready
    assert "another record has" in rejection(node, m.PutRequest(key=key(2), value=patient(1)))
    put(node, key(2), patient(2))
    assert find(node, "1") == [key(1)] and status(node).records == 1500

    # The index has proved its path, so it also guards a state from before the first value.
    assert restore_new_cluster(deployment, "--at", empty).returncode == 0
    restored = status(deployment.start())
    assert (restored.state, restored.records, restored.skipped) == (m.IndexStatus.READY, 0, 1)

    assert restore_new_cluster(deployment).returncode == 0
    node = deployment.start()
    cluster.strongroom("key", "rotate", "data", node.name)
    wait_destroyed(cluster)
    cluster.wait_ready()
    joined = cluster.new_node("n4", "z4", tmp_path / "token")  # it needs a snapshot
    members.add(cluster, joined, "--token-file", tmp_path / "token")
    joined.start()
    wait_for(lambda: cluster.can_read(joined), "the new member to catch up")
    for each in node, joined:
        assert find(each, value=NUMBER) == [key(3)] and is_taken(each, 1499) and status(each).records == 1500
