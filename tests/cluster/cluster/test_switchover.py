# SPDX-License-Identifier: Apache-2.0
"""Tests `strongroom cluster switchover` between two regions that are 100 ms apart."""

import json
import threading
from contextlib import ExitStack, closing

import pytest

from harness.audit import cluster as audited
from harness.cluster import Cluster, wait_for
from harness.consistency import wait_equal
from harness.faults.chaos import check_run
from harness.faults.distance import separate
from harness.linearizability.recorded import RecordedLoad


@pytest.fixture(scope="module")
def regions(tmp_path_factory):
    """Each test leaves the voters in the primary region."""
    tmp_path = tmp_path_factory.mktemp("regions")
    with ExitStack() as stack:
        cluster = stack.enter_context(closing(Cluster(tmp_path, 3, standbys=3)))
        audited.configure(cluster.nodes)
        separate(stack, cluster, round_trip_ms=100)
        cluster.start()
        yield cluster


def switch(cluster, region, *options, **arguments):
    return cluster.strongroom("cluster", "switchover", "--region", region, *options, **arguments)


def with_role(cluster, role):
    return {name for name, member in cluster.members()["members"].items() if member["role"] == role}


def wait_voters(cluster, names):
    """Any node may respond, and the leader's report reaches some later than others."""
    wait_for(lambda: with_role(cluster, "voter") == names, f"the voters to be {sorted(names)}")


def test_a_switchover_and_back_loses_nothing(regions, record_property):
    done, puts = threading.Event(), []

    def put_with_retries():
        while not done.is_set():
            puts.append(regions.strongroom("put", "retried", str(len(puts)), "--timeout", "30", check=False))

    writer = threading.Thread(target=put_with_retries)
    with RecordedLoad(regions, "switchover", clients=6, call_timeout_s=10) as load:
        writer.start()
        try:
            for region, voters in ("secondary", regions.secondary), ("primary", regions.primary):
                load.wait_writes(50)
                leader = json.loads(switch(regions, region, "--json").stdout)["leader"]
                assert leader in {node.name for node in voters}
                load.wait_writes(50)
                assert with_role(regions, "voter") == {node.name for node in voters}
                assert len(with_role(regions, "standby")) == 3
        finally:
            done.set()
            writer.join()
    load.read_all(regions.primary[0])
    wait_equal(regions.nodes)
    check_run("switchover", load.history.ops, record_property)
    assert [put.stderr for put in puts if put.returncode != 0] == []
    assert regions.etcdctl_json("get", "retried")["kvs"][0]["version"] == len(puts)
    entries = [entry for entry in audited.search(regions) if entry["operation"] == "cluster.switchover"]
    assert [("secondary" in entry["detail"], "primary" in entry["detail"]) for entry in entries] == [
        (True, False),
        (False, True),
    ]


def test_an_interrupted_switchover_is_reversed_or_finished(regions):
    assert "has no standby" in switch(regions, "nowhere", check=False).stderr
    first, second, third = regions.secondary
    second.kill()
    third.kill()
    regions.put("k", "before")
    for node in *regions.primary, first:  # any of them may validate the switchover
        wait_for(
            lambda node=node: regions.members([node])["members"]["s2"]["up"] is False,
            f"{node.name} to report s2 as down",
        )
    assert "a voter, but it is down" in switch(regions, "secondary", check=False).stderr
    stuck = switch(regions, "secondary", "--force", "--wait-timeout", "1", check=False)
    assert stuck.returncode == 1 and "run the command again" in stuck.stderr
    wait_voters(regions, {"n1", "n2", "n3", "s1"})
    switch(regions, "primary")
    wait_voters(regions, {"n1", "n2", "n3"})

    switch(regions, "secondary", "--force", "--wait-timeout", "1", check=False)
    leader = regions.wait_leader()
    leader.kill()
    for node in leader, second, third:
        node.start()
    regions.wait_ready()
    switch(regions, "secondary")
    regions.wait_member("n1", role="standby")
    switch(regions, "secondary", nodes=regions.primary[:1])  # a standby accepts the call too
    wait_voters(regions, {"s1", "s2", "s3"})
    assert regions.get("k", nodes=[first]) == "before"
    regions.wait_caught_up()
    switch(regions, "primary")
