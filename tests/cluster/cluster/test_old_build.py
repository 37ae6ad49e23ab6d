# SPDX-License-Identifier: Apache-2.0
"""A cluster of an older build is upgraded to this one, node by node, under load.

STRONGROOM_OLD_BUILD names the build directory of that version; without it there is nothing to do."""

import json
import os
import pathlib
import subprocess

import pytest

from harness import cluster as helpers
from harness.backup.restore import Shipped, write
from harness.cluster import BUILD, STRONGROOM, Cluster, free_port, wait_for
from harness.consistency import wait_equal
from harness.workload import Workload

OLD = os.environ.get("STRONGROOM_OLD_BUILD")

pytestmark = pytest.mark.skipif(OLD is None, reason="STRONGROOM_OLD_BUILD names no older build")


@pytest.fixture
def old(tmp_path):
    cluster = Cluster(tmp_path, 3, storage={"memtable_entries": 32, "unindexed_entries": 64})
    (tmp_path / "vault").mkdir()
    subprocess.run([STRONGROOM, "keygen", "--recovery", "--out", tmp_path / "recovery.pub"],
                   check=True, capture_output=True)
    for node in cluster.nodes:
        node.offsite = {"recovery_keys": [tmp_path / "recovery.pub"],
                        "targets": [{"name": "vault", "url": f"file://{tmp_path}/vault"}]}
        node.bootstrap_delay_ms = None
        node.write_config()
    try:
        yield cluster
    finally:
        cluster.close()


def start(node, build, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(helpers, "STRONGROOMD", pathlib.Path(build) / "node" / "strongroomd")
        node.start()


def level(cluster, node):
    return json.loads(cluster.strongroom("status", "--json", nodes=[node]).stdout)["feature_level"]


def test_an_older_cluster_is_upgraded_under_load(old, monkeypatch):
    for node in old.nodes:
        start(node, OLD, monkeypatch)
    old.wait_ready()
    before = level(old, old.nodes[0])
    with Workload(old) as workload:
        workload.wait_writes(50)
        for number, node in enumerate(old.nodes):
            assert node.stop() == 0, node.log()
            node.start()
            old.wait_ready()
            if number == 0:  # and back: nothing has been said yet that it would not know
                workload.wait_writes(50)
                assert node.stop() == 0, node.log()
                start(node, OLD, monkeypatch)
                old.wait_ready()
                workload.wait_writes(50)
                assert node.stop() == 0, node.log()
                node.start()
                old.wait_ready()
            workload.wait_writes(200)
        for node in old.nodes:
            wait_for(lambda node=node: level(old, node) > before, f"{node.name} to act anew")
        workload.wait_writes(200)
        old.wait_leader().kill()
        workload.wait_writes(50)
        for node in old.nodes:
            if node.process is None:
                node.start()
        old.wait_ready()
        workload.wait_writes(50)
        assert workload.violations == []
    for node in old.nodes:
        workload.check_end(node)
    wait_equal(old.nodes)


def test_an_older_member_is_believed_where_it_moved(old, monkeypatch):
    """It refuses what it is asked there, since it does not know the question; but it is there."""
    moved = old.nodes[2]
    for node in old.nodes:
        start(node, OLD if node is moved else BUILD, monkeypatch)
    old.wait_ready()
    old.wait_caught_up()
    assert moved.stop() == 0
    moved.peer_port = free_port()
    moved.write_config()
    start(moved, OLD, monkeypatch)
    old.strongroom("member", "update", moved.name, "--peer-address", moved.peer_address,
                   nodes=old.nodes[:2])
    old.wait_ready()
    old.wait_caught_up()


def test_what_an_older_cluster_has_shipped_is_restored(tmp_path, monkeypatch):
    there = Shipped(tmp_path)
    try:
        for node in there.cluster.nodes:
            start(node, OLD, monkeypatch)
        there.cluster.wait_ready()
        write(there.cluster, 0, 50)
        there.wait_shipped()
        write(there.cluster, 50, 50)  # in changes behind the snapshot
        there.wait_shipped()
        there.end()
        restored = there.restore()
        assert restored.returncode == 0, restored.stderr
        there.start()
        keys = there.cluster.etcdctl("get", "k/", "--prefix", "--keys-only").stdout.split()
        assert len(keys) == 98
    finally:
        there.cluster.close()
