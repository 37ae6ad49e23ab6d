# SPDX-License-Identifier: Apache-2.0
"""Tests that writes continue after the loss of any zone, with five nodes in zones of two, two, and one."""

import time

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import Cluster, wait_for
from harness.consistency import wait_equal
from harness.faults.chaos import check_run, needs_network
from harness.faults.inject import leader_of
from harness.faults.network import Network
from harness.linearizability.recorded import RecordedLoad

ROUNDS = 3
# The goal is 2 s on an idle machine; this bound allows for busy ones. The test prints its measurements.
GAP_MAX_S = 10
AFTER_S = 2


@pytest.fixture
def five(tmp_path):
    network = Network("abc")
    cluster = Cluster(tmp_path, zones="aabbc", network=network)
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()
        network.close()


def lead_from(cluster, zone):
    """Moves leadership to the zone, so that losing the zone also loses the leader."""

    def leads():
        leader = leader_of(cluster)
        if leader.zone == zone:
            return True
        target = next(node for node in cluster.nodes if node.zone == zone).status()
        if target is not None:
            with leader.channel() as channel:
                rpc_pb2_grpc.MaintenanceStub(channel).MoveLeader.future(
                    rpc_pb2.MoveLeaderRequest(targetID=target.header.member_id), timeout=6
                ).exception()
        return False

    wait_for(leads, f"a leader in zone {zone}")


def lose_zone(cluster, load, zone):
    """Disconnects the zone and kills its nodes. Returns the longest time without a write, in seconds."""
    nodes = [node for node in cluster.nodes if node.zone == zone]
    lost_ns = time.monotonic_ns()
    cluster.network.cut(zone)
    for node in nodes:
        node.kill()
    load.wait_writes(20)
    time.sleep(max(0.0, AFTER_S - (time.monotonic_ns() - lost_ns) / 1e9))
    gap_s = load.longest_gap_s(lost_ns, time.monotonic_ns())
    cluster.network.heal()
    for node in nodes:
        node.start()
    cluster.wait_ready()
    load.wait_writes(20)
    return gap_s


@needs_network
def test_writes_survive_the_loss_of_any_zone(five, record_property):
    gaps = []
    with RecordedLoad(five, "zones") as load:
        load.wait_writes(50)
        for number in range(ROUNDS):
            for zone in five.network.zones:
                if number < ROUNDS - 1:  # the last round leaves the leader where it is
                    lead_from(five, zone)
                leads = leader_of(five).zone == zone
                gap_s = lose_zone(five, load, zone)
                gaps.append(gap_s)
                print(f"zone {zone}{', which led,' if leads else ''} lost: no write for {gap_s:.2f} s", flush=True)
    for node in five.nodes:
        load.read_all(node)
    wait_equal(five.nodes)
    check_run("zones", load.history.ops, record_property)
    gaps.sort()
    record_property(
        "figures",
        f"{len(gaps)} times a zone lost: no write for "
        f"{gaps[len(gaps) // 2]:.2f} s at the median, {gaps[-1]:.2f} s at most",
    )
    assert gaps[-1] <= GAP_MAX_S
