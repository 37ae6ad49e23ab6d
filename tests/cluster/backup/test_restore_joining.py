# SPDX-License-Identifier: Apache-2.0
"""Tests that the other configured nodes join a restored one (decision 0121)."""

import json
import shutil
import subprocess

from harness.backup.restore import BackedUpCluster
from harness.cluster import STRONGROOMD, WAIT_TIMEOUT_S, wait_for
from harness.initialized import Initialized, run, stack  # noqa: F401


def test_a_cluster_is_restored_with_the_files_of_init(stack, tmp_path):  # noqa: F811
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

    restored = run("backup", "restore", "--config", config, "--recovery-key", "r/operator/recovery.key")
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
        wait_for(lambda: {name: member["role"] for name, member in cluster.members()["members"].items()} ==
                 {"s1": "voter", "s2": "voter", "n1": "standby"}, "the swapped roles")
        cluster.still_serves()
    finally:
        cluster.close()
