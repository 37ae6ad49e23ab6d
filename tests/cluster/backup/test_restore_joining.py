# SPDX-License-Identifier: Apache-2.0
"""Tests that the other configured nodes join a restored one (decision 0121)."""

import contextlib
import json
import shutil
import subprocess

from harness.backup.restore import BackedUpCluster
from harness.cluster import STRONGROOMD, WAIT_TIMEOUT_S, wait_for
from harness.initialized import Initialized, run, stack as stack


def test_a_cluster_is_restored_with_the_files_of_init(stack, tmp_path):
    (tmp_path / "target").mkdir()
    cluster = Initialized(stack, f"--backup=file://{tmp_path}/target")
    cluster.start_all()
    assert cluster.root("put", "ada", "penicillin").returncode == 0
    wait_for(lambda: cluster.root("backup", "create").returncode == 0, "a backup")
    for name, process in cluster.processes.items():
        process.kill()
        process.wait()
        shutil.rmtree(f"r/{name}/data")

    # While a restore is unfinished, its node cannot bootstrap an empty cluster with the others.
    cluster.start(3)
    config = cluster.configure(2)
    (tmp_path / "r/n2/data.restoring").mkdir()
    early = subprocess.run([STRONGROOMD, "--config", config], capture_output=True, text=True, timeout=WAIT_TIMEOUT_S)
    assert early.returncode == 1 and "its restore is not complete" in early.stderr

    restored = run(
        "backup",
        "restore",
        "--from",
        f"file://{tmp_path}/target",
        "--config",
        config,
        "--recovery-key",
        "r/operator/recovery.key",
    )
    assert restored.returncode == 0, restored.stderr
    cluster.start(2)
    wait_for(lambda: "n1 has not claimed its reserved member slot" in cluster.root("status").stdout, "the finding")
    cluster.start(1)

    def zones_survivable():
        status = cluster.root("member", "list", "--json")
        return status.returncode == 0 and json.loads(status.stdout)["zones_survivable"]

    wait_for(lambda: zones_survivable() == 1, "three healthy voters")
    cluster.processes["n2"].kill()
    assert cluster.root("put", "bob", "aspirin").returncode == 0
    assert "penicillin" in cluster.root("get", "ada").stdout


def test_a_restore_in_the_standby_region_swaps_the_roles(tmp_path):
    deployment = BackedUpCluster(tmp_path, size=1, standbys=2)
    cluster = deployment.cluster
    try:
        cluster.start()
        deployment.wait_backed_up()
        deployment.end()
        cluster.nodes.reverse()
        assert deployment.restore().returncode == 0
        for node in cluster.nodes:
            node.start()
        cluster.wait_leader()
        cluster.strongroom("member", "wait", "s1")
        wait_for(
            lambda: (
                {name: member["role"] for name, member in cluster.members()["members"].items()}
                == {"s1": "voter", "s2": "voter", "n1": "standby"}
            ),
            "the swapped roles",
        )
        cluster.still_serves()
    finally:
        cluster.close()


def test_a_node_of_an_earlier_restore_does_not_start(tmp_path):
    deployment = BackedUpCluster(tmp_path, size=2)
    with contextlib.closing(deployment.cluster) as cluster:
        first, second = cluster.nodes
        cluster.start()
        deployment.wait_backed_up()
        deployment.end()
        for node in second, first:  # the later restore is current
            cluster.strongroom(
                "backup",
                "restore",
                "--from",
                deployment.url,
                "--config",
                node.config_path,
                "--recovery-key",
                deployment.key,
            )
        first.start()
        cluster.wait_leader()
        for _ in range(2):
            rejected = second.run_once()
            assert rejected.returncode == 2 and "n1 runs in another cluster" in rejected.stderr
            assert "rebuild this node instead" in rejected.stderr
        shutil.rmtree(second.data_dir)
        second.start()
        cluster.strongroom("member", "wait", second.name)
        cluster.still_serves()


def test_reserved_slots_follow_a_switchover(tmp_path):
    deployment = BackedUpCluster(tmp_path, size=2, standbys=2)
    with contextlib.closing(deployment.cluster) as cluster:
        n1, n2, s1, s2 = cluster.nodes
        cluster.start()
        deployment.wait_backed_up()
        deployment.end()
        assert deployment.restore().returncode == 0
        for node in n1, s1, n2, s2:
            node.start()
            cluster.wait_leader()
            cluster.strongroom("member", "wait", node.name)
            if node is s1:
                cluster.strongroom("cluster", "switchover", "--region", "secondary")
        assert {name for name, member in cluster.members()["members"].items() if member["role"] == "standby"} == {
            "n1",
            "n2",
        }
