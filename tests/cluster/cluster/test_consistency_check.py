# SPDX-License-Identifier: Apache-2.0
"""Tests that the consistency check identifies and quarantines a member whose state has diverged."""

import subprocess

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.admin import metric
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.consistency import checks, lose_entries
from harness.faults.repair import turn_off_repairs


@pytest.fixture
def checked(tmp_path):
    """Three nodes that run the consistency check every second."""
    cluster = Cluster(tmp_path, 3)
    for node in cluster.nodes:
        config = node.config
        node.config = lambda config=config: {
            **config(),
            "cluster": {**config()["cluster"], "consistency_check_interval": "1s"},
        }
        node.write_config()
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


def read(node):
    with node.channel() as channel:
        return rpc_pb2_grpc.KVStub(channel).Range(
            rpc_pb2.RangeRequest(key=b"k", serializable=True), timeout=WAIT_TIMEOUT_S
        )


def test_consistent_members_raise_no_alarm(checked):
    checked.put("k", "1")
    wait_for(lambda: checks(checked) >= 2, "two checks")
    assert checked.etcdctl("alarm", "list").stdout == ""
    assert all(metric(node, "consistency_check_mismatches_total") == 0 for node in checked.nodes)


def test_a_diverged_member_is_identified_and_quarantined(checked):
    turn_off_repairs(checked)
    diverged = checked.followers()[0]
    diverged_id = diverged.status().header.member_id
    others = [node for node in checked.nodes if node is not diverged]
    lose_entries(checked, diverged)
    diverged.start()

    def alarms():
        result = checked.etcdctl("alarm", "list", nodes=others)
        return result.stdout.strip()

    assert wait_for(alarms, "the alarm") == f"memberID:{diverged_id} alarm:CORRUPT"
    wait_for(lambda: "node quarantined" in diverged.log(), "the node to log its quarantine")
    with pytest.raises(grpc.RpcError) as raised:
        read(diverged)
    assert raised.value.code() == grpc.StatusCode.UNAVAILABLE
    assert "differs from the other members" in raised.value.details()
    probe = subprocess.run(
        ["curl", "-s", f"http://127.0.0.1:{diverged.admin_port}/readyz"], capture_output=True, text=True, check=True
    ).stdout
    assert "replica failed" in probe

    # The members that agree keep serving, also without the third.
    assert read(others[0]).kvs[0].value == b"9"
    checked.put("k", "x", nodes=others)
    diverged.kill()
    checked.put("k", "y", nodes=others)

    # Removing the member clears the alarm.
    removed = wait_for(
        lambda: checked.etcdctl("member", "remove", f"{diverged_id:x}", nodes=others, check=False).returncode == 0,
        "the member to be removed",
    )
    assert removed and alarms() == ""
    checked.put("k", "after", nodes=others)
    assert checked.get("k", nodes=others) == "after"
