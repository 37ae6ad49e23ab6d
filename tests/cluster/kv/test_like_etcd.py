# SPDX-License-Identifier: Apache-2.0
"""Tests behavior that etcd's clients, tests, alerts, and dashboard rely on, but that cannot be compared against a
single etcd node."""

import queue
import re
import urllib.request

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import messages as m
from harness.cluster import WAIT_TIMEOUT_S, wait_for

ETCD_METRICS = """etcd_server_has_leader etcd_server_leader_changes_seen_total etcd_server_proposals_failed_total
    etcd_mvcc_db_total_size_in_bytes etcd_mvcc_db_total_size_in_use_in_bytes etcd_disk_wal_fsync_duration_seconds_count
    etcd_disk_backend_commit_duration_seconds_count etcd_network_client_grpc_received_bytes_total
    etcd_network_client_grpc_sent_bytes_total etcd_network_peer_received_bytes_total etcd_network_peer_sent_bytes_total
    etcd_network_peer_round_trip_time_seconds_count process_resident_memory_bytes""".split()


def metrics(node):
    with urllib.request.urlopen(f"http://127.0.0.1:{node.admin_port}/metrics") as response:
        return response.read().decode()


def test_the_admin_port_has_the_metrics_of_etcds_alerts(shared):
    node = shared.nodes[0]
    shared.put("metrics", "1", nodes=[node])
    requests = queue.Queue()
    with node.channel() as channel:
        call = rpc_pb2_grpc.WatchStub(channel).Watch(iter(requests.get, None))
        watch = 'grpc_server_started_total{grpc_service="etcdserverpb.Watch",grpc_method="Watch",grpc_type="bidi_stream"} 1\n'
        wait_for(lambda: watch in metrics(node), "the open stream to be counted")
        call.cancel()
        requests.put(None)
    page = metrics(node)
    assert [name for name in ETCD_METRICS if not re.search(rf"^{name}\b", page, re.M)] == []
    assert (
        'grpc_server_handled_total{grpc_service="etcdserverpb.KV",grpc_method="Put",grpc_type="unary",grpc_code="OK"} 1\n'
        in page
    )


def test_calls_are_counted_as_in_etcd(shared):
    node = shared.nodes[0]
    names = [
        'etcd_server_range_duration_seconds_count{success="true"}',
        'etcd_server_range_duration_seconds_count{success="false"}',
        'etcd_server_client_requests_total{client_api_version="unknown",type="unary"}',
    ]

    def counts():
        samples = dict(line.rsplit(" ", 1) for line in metrics(node).splitlines() if line.startswith("etcd_server_"))
        return [int(samples[name]) for name in names]

    before = counts()
    for words in ([], [], ["--rev", 1 << 50]):
        shared.etcdctl("get", "counted", *map(str, words), nodes=[node], check=False)
    wait_for(lambda: [now - then for now, then in zip(counts(), before)] == [2, 1, 3], "the calls to be counted")


def test_an_alarm_for_member_0_is_for_the_cluster(shared):
    def alarm(action):
        with shared.nodes[0].channel() as channel:
            request = rpc_pb2.AlarmRequest(action=action, alarm="NOSPACE")
            return [
                one.memberID
                for one in rpc_pb2_grpc.MaintenanceStub(channel).Alarm(request, timeout=WAIT_TIMEOUT_S).alarms
            ]

    assert alarm("ACTIVATE") == alarm("GET") == [0]
    assert "space exceeded" in shared.etcdctl("put", "alarm", "1", check=False).stderr
    assert "NOSPACE on all members" in shared.status(nodes=shared.nodes[:1])
    alarm("DEACTIVATE")
    shared.put("alarm", "1", nodes=shared.nodes[:1])


def test_a_snapshot_names_its_version(shared):
    with shared.nodes[0].channel() as channel:
        responses = list(channel.unary_stream("/etcdserverpb.Maintenance/Snapshot")(b"", timeout=WAIT_TIMEOUT_S))
    assert m.SnapshotResponse.FromString(responses[0]).version == "3.7.0"


def test_a_learner_returns_the_code_of_the_clients_release(one_node):
    one_node.start()
    learner = one_node.new_node("n2", "b")
    one_node.etcdctl(
        "member", "add", "n2", "--learner", "--peer-urls", f"https://{learner.peer_address}", nodes=one_node.nodes[:1]
    )
    learner.start()
    wait_for(learner.status, "the learner to start")
    old, new = grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.FAILED_PRECONDITION
    for version, code in ((None, old), ("3.5", old), ("3.6", new), ("3.10", new), ("4.0", new)):
        with learner.channel() as channel, pytest.raises(grpc.RpcError) as raised:
            rpc_pb2_grpc.KVStub(channel).Range(
                rpc_pb2.RangeRequest(key=b"a"),
                timeout=WAIT_TIMEOUT_S,
                metadata=version and [("client-api-version", version)],
            )
        assert (raised.value.code(), raised.value.details()) == (code, "etcdserver: rpc not supported for learner")


def test_removing_the_only_member_has_etcds_error(one_node):
    one_node.start()
    member = one_node.members()["members"]["n1"]["id"]
    assert "not enough started members" in one_node.etcdctl("member", "remove", member, check=False).stderr


def test_an_idle_stream_fails_when_there_is_no_leader(cluster):
    node = cluster.followers()[0]
    requests = queue.Queue()
    with node.channel() as channel:

        def open_stream(method):
            return channel.stream_stream(f"/etcdserverpb.{method}")(
                iter(requests.get, None), timeout=WAIT_TIMEOUT_S, metadata=[("hasleader", "true")]
            )

        calls = [open_stream("Watch/Watch"), open_stream("Lease/LeaseKeepAlive")]
        wait_for(lambda: metrics(node).count('grpc_type="bidi_stream"} 1\n') == 2, "the streams to open")
        for other in cluster.nodes:
            if other is not node:
                other.kill()
        assert [call.exception().details() for call in calls] == 2 * ["etcdserver: no leader"]
        assert open_stream("Watch/Watch").exception().details() == "etcdserver: no leader"
        for _ in range(3):
            requests.put(None)
