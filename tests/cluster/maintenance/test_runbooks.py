# SPDX-License-Identifier: Apache-2.0
"""Tests the runbooks in docs/operations by running their commands, under load where possible."""

import contextlib
import os
import re
import shutil
import time

import pytest

from harness import members
from harness.backup.restore import BackedUpCluster
from harness.cluster import ROOT, free_port, wait_for
from harness.consistency import wait_equal
from harness.faults.repair import turn_off_repairs
from harness.runbook import Runbook, blocks
from harness.stock import Load


def zones_survivable(cluster, expected):
    """Waits until the cluster reports that it can survive the loss of this many zones."""
    wait_for(lambda: cluster.members()["zones_survivable"] == expected, f"{expected} zones to be survivable")


def run_under_load(cluster, runs):
    """Calls each of `runs` in order while clients read and write. No client call may fail."""
    zones_survivable(cluster, 1)
    with Load([node for node in cluster.nodes if node.is_running()], writers=2, readers=1) as load:
        wait_for(lambda: len(load.written) >= 20 or load.failures, "the load to run")
        for run in runs:
            run()
    assert load.failures == []
    cluster.still_serves()
    for key, value in load.last.items():
        assert int(cluster.get(key)) >= value


def add(cluster, name, zone):
    """Adds a node with a handwritten configuration."""
    token_file = cluster.dir / f"{name}.token"
    node = cluster.new_node(name, zone, token_file)
    members.add(cluster, node, "--token-file", token_file)
    assert node.run_once("--check").returncode == 0
    node.start()
    cluster.strongroom("member", "wait", name)
    token_file.unlink()


def expect_removed(node):
    """Checks that a removed member exits, logs why, and cannot start again."""
    assert node.wait_exit() == 3
    assert "removed" in node.log()
    again = node.run_once()
    assert again.returncode == 3 and "removed" in again.stderr


def test_rolling_restart(cluster):
    run_under_load(cluster, [Runbook(cluster, "rolling-restart", node, NAME=node.name).run for node in cluster.nodes])


def test_rolling_upgrade(cluster):
    run_under_load(
        cluster,
        [
            Runbook(cluster, "rolling-upgrade", node, NAME=node.name, CONFIG=node.config_path).run
            for node in cluster.nodes
        ],
    )


def test_drain(cluster):
    node = cluster.wait_leader()

    def work(number):
        if number == 1:  # a drained node exits with code 0
            assert node.wait_exit() == 0

    run_under_load(cluster, [lambda: Runbook(cluster, "drain", node, NAME=node.name).run(work)])
    wait_for(lambda: cluster.leader() is node, "leadership to return")


def test_change_an_address(cluster):
    node = cluster.followers()[0]
    port = free_port()

    def move(number):
        if number == 2:  # the node is stopped: configure the new address
            node.peer_port = port
            node.write_config()

    run_under_load(
        cluster,
        [lambda: Runbook(cluster, "change-address", node, NAME=node.name, PEER_ADDRESS=f"127.0.0.1:{port}").run(move)],
    )
    assert cluster.members()["members"][node.name]["peer_address"] == f"127.0.0.1:{port}"
    zones_survivable(cluster, 1)


def test_a_moved_node_may_be_the_first_endpoint(cluster):
    """The moved node receives no peer messages, so it cannot validate the change."""
    zones_survivable(cluster, 1)
    leader, node = cluster.wait_leader(), cluster.followers()[0]
    assert node.stop() == 0
    node.peer_port = free_port()
    node.write_config()
    ups = node.log().count('msg="up"')
    node.start()
    wait_for(lambda: node.log().count('msg="up"') > ups, "the node to be up")
    cluster.strongroom("member", "update", node.name, "--peer-address", node.peer_address, nodes=[node, leader])
    zones_survivable(cluster, 1)


def test_grow_to_five_and_shrink_to_three(cluster):
    run_under_load(cluster, [lambda: add(cluster, "n4", "a"), lambda: add(cluster, "n5", "b")])
    listed = cluster.members()["members"]
    assert [listed[f"n{i}"]["role"] for i in range(1, 6)] == ["voter"] * 5
    # Remove two of the initial members, to show that nothing depends on them.
    leaving = cluster.nodes[:2]
    survivors = cluster.nodes[2:]
    with Load(survivors, writers=2, readers=1) as load:
        Runbook(cluster, "shrink-to-three", leaving[0], FIRST=leaving[0].name, SECOND=leaving[1].name).run()
    assert load.failures == []
    for node in leaving:
        expect_removed(node)
        cluster.untrack(node)
    zones_survivable(cluster, 1)
    cluster.still_serves()


def test_remove_a_node(cluster):
    """Four voters tolerate no more failures than three, so one is removed."""
    run_under_load(cluster, [lambda: add(cluster, "n4", "a")])
    node = cluster.nodes[0]

    def check_removed(number):
        if number == 2:
            expect_removed(node)

    Runbook(cluster, "remove-a-node", node, NAME=node.name).run(check_removed)
    cluster.untrack(node)
    zones_survivable(cluster, 1)
    cluster.still_serves()


def corrupt_log(node):
    """Flips one bit of the node's Raft log, as a faulty disk would."""
    segment = sorted((node.data_dir / "log").glob("*.seg"))[0]
    data = bytearray(segment.read_bytes())
    data[600] ^= 1
    segment.write_bytes(data)


@pytest.mark.parametrize("what", ["corrupt", "lost"])
def test_rebuild(cluster, what):
    turn_off_repairs(cluster)
    zones_survivable(cluster, 1)
    node = cluster.wait_leader() if what == "lost" else cluster.followers()[0]
    cluster.put("before", "1")
    node.kill()
    if what == "lost":
        shutil.rmtree(node.data_dir)
    else:
        corrupt_log(node)
        assert node.run_once().returncode == 4
    old_id = cluster.members([n for n in cluster.nodes if n is not node])["members"][node.name]["id"]
    output = Runbook(cluster, "rebuild", node, NAME=node.name, CONFIG=node.config_path, FILE=node.dir / "join").run()
    assert f"removed  {node.name} ({old_id})" in output
    assert cluster.members([node])["members"][node.name]["id"] != old_id
    assert cluster.get("before", nodes=[node]) == "1"
    zones_survivable(cluster, 1)
    cluster.still_serves()
    # The rebuilt node restarts normally without the old directory.
    assert node.stop() == 0
    node.start()
    cluster.wait_ready()


def test_lost_quorum(tmp_path):
    deployment = BackedUpCluster(tmp_path)
    with contextlib.closing(deployment.cluster) as cluster:
        cluster.start()
        for i in range(20):
            cluster.put(f"key/{i}", str(i))
        deployment.wait_backed_up()
        wait_equal(cluster.nodes)
        node = cluster.nodes[0]
        for other in cluster.nodes:
            other.kill()
        old = node.data_dir
        for path in [*(old / "log").iterdir(), *(old / "state").iterdir()]:
            os.utime(path, (time.time() - 120,) * 2)  # as if two minutes had passed
        node.data_dir = node.dir / "new"
        node.write_config()
        cluster.nodes = [node]
        Runbook(
            cluster,
            "lost-quorum",
            node,
            CONFIG=node.config_path,
            DATA_DIR=old,
            MASTER_KEY=node.master_key_path,
            TAKEOVER_KEY=deployment.key,
        ).run()
        cluster.wait_ready()
        assert cluster.get("key/19") == "19"
        cluster.still_serves()


def test_no_runbook_without_a_test():
    tested = {
        name
        for test in (ROOT / "tests").rglob("*.py")
        for name in re.findall(r'(?:Runbook\(\s*[\w.]+,|blocks\()\s*"([\w-]+)"', test.read_text())
    }
    for path in (ROOT / "docs" / "operations").glob("*.md"):
        if "```sh" in path.read_text():
            assert blocks(path.stem) and path.stem in tested, f"{path.name} is not tested"
