# SPDX-License-Identifier: Apache-2.0
"""Tests duplicate member detection. A clone that starts next to the original is logged once and is kept out of the
cluster."""

import shutil
import subprocess
import time

from harness import policy
from harness.cluster import STRONGROOMD, free_port, to_yaml, wait_for
from harness.workload import Workload

DETECTED = "duplicate member detected; the machine may have been cloned"


def clone(node):
    """Copies the node's data and configuration, with other listen addresses. Returns the directory of the copy."""
    directory = node.dir.parent / "clone"
    directory.mkdir()
    shutil.copytree(node.data_dir, directory / "data")
    config = node.config()
    config["data_dir"] = directory / "data"
    for port in ("client", "peer", "admin"):
        config[port]["listen"] = f"127.0.0.1:{free_port()}"
    (directory / "config.yaml").write_text(to_yaml(policy.split(config)[0]) + "\n")
    return directory


def test_a_clone_is_detected_and_does_not_tear_down_links(cluster):
    original = cluster.followers()[0]
    others = [node for node in cluster.nodes if node is not original]
    assert original.stop() == 0
    directory = clone(original)
    original.start()
    cluster.wait_ready()
    with Workload(cluster) as workload, open(directory / "log", "wb") as log:
        workload.wait_writes(20)
        process = subprocess.Popen([STRONGROOMD, "--config", directory / "config.yaml"], stderr=log)
        try:
            for node in others:
                wait_for(lambda node=node: DETECTED in node.log(), "the clone to be detected")
            wait_for(
                lambda: "another node is also running as member" in (directory / "log").read_text(),
                "the clone to log the conflict",
            )
            links = [node.log().count("link up") for node in others]
            time.sleep(4)
            after = [node.log().count("link up") for node in others]
            assert all(b - a <= 2 for a, b in zip(links, after)), (links, after)
            assert all(node.log().count(DETECTED) == 1 for node in others)
            workload.wait_writes(20)
        finally:
            process.kill()
            process.wait()
    cluster.wait_ready()
    for node in cluster.nodes:
        workload.check_end(node)
