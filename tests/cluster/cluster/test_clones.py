# SPDX-License-Identifier: Apache-2.0
"""A machine is cloned, and the clone started beside the original: it is told, once, and stays outside."""

import shutil
import subprocess
import time

from harness.cluster import STRONGROOMD, free_port, to_yaml, wait_for
from harness.workload import Workload

TOLD = "duplicate member detected; the machine may have been cloned"


def clone(node):
    """All that is on the machine, on one that has another address."""
    there = node.dir.parent / "clone"
    there.mkdir()
    shutil.copytree(node.data_dir, there / "data")
    config = node.config()
    config["data_dir"] = there / "data"
    for port in ("client", "peer", "admin"):
        config[port]["listen"] = f"127.0.0.1:{free_port()}"
    (there / "config.yaml").write_text(to_yaml(config) + "\n")
    return there


def test_a_clone_is_told_and_does_not_tear_down_links(cluster):
    original = cluster.followers()[0]
    others = [node for node in cluster.nodes if node is not original]
    assert original.stop() == 0
    there = clone(original)
    original.start()
    cluster.wait_ready()
    with Workload(cluster) as workload, open(there / "log", "wb") as log:
        workload.wait_writes(20)
        process = subprocess.Popen([STRONGROOMD, "--config", there / "config.yaml"], stderr=log)
        try:
            for node in others:
                wait_for(lambda node=node: TOLD in node.log(), "the clone to be noticed")
            wait_for(lambda: "another node is also running as member" in (there / "log").read_text(),
                     "the clone to be told")
            links = [node.log().count("link up") for node in others]
            time.sleep(4)
            after = [node.log().count("link up") for node in others]
            assert all(b - a <= 2 for a, b in zip(links, after)), (links, after)
            assert all(node.log().count(TOLD) == 1 for node in others)
            workload.wait_writes(20)
        finally:
            process.kill()
            process.wait()
    cluster.wait_ready()
    for node in cluster.nodes:
        workload.check_end(node)
