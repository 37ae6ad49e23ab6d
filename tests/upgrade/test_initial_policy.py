# SPDX-License-Identifier: Apache-2.0
"""Tests that the initial policy with which the real release 0.9.0 has started a cluster never stops its members."""

import contextlib
import json
import shutil

import pytest

from harness.cluster import Cluster, wait_for
from harness.members import LEVEL, wait_level
from upgrade import previous_release

WARNING = "cluster.initial_policy cannot start a new cluster"
# A file of 0.9.0, the level at which the upgraded node is held, and why that file cannot start a cluster any more.
FILES = {
    "braces": ({"erasure": {"subjects": ["tenant/{org}/*/"]}}, None, "erasure.subjects[0]: only a grant"),
    "star": ({"audit": {"enabled": True, "read_prefixes": ["person/*"]}}, None, "audit.read_prefixes[0]"),
    "level": ({"audit": {"enabled": True, "read_prefixes": ["person/*/"]}}, 1, "needs feature level 2"),
}


def configure(node, policy, level=None):
    node.max_feature_level = level
    node.write_config()
    node.policy_path.write_text(json.dumps(policy))


@pytest.mark.parametrize("name", FILES)
def test_a_newer_rule_stops_only_a_node_without_data(tmp_path, name):
    policy, level, reason = FILES[name]
    with contextlib.closing(Cluster(tmp_path, 1)) as cluster:
        [node] = cluster.nodes
        configure(node, policy)
        node.program = previous_release.build() / "node/strongroomd"
        node.start()
        wait_for(node.policy_version, "the policy")
        cluster.strongroom("put", "k", "v")
        assert node.stop() == 0

        node.program = None
        configure(node, policy, level)
        assert node.run_once("--check").returncode == 0
        node.start()
        wait_for(node.policy_version, "the policy")
        wait_level(cluster, [node], level or LEVEL)
        assert cluster.strongroom("get", "k").stdout.strip() == "v"
        assert WARNING in node.log() and reason in node.log()
        cluster.strongroom("cluster", "reload")
        assert node.stop() == 0
        cluster.strongroom("node", "check", "--config", node.config_path)

        shutil.rmtree(node.data_dir)
        failed = node.run_once()
        assert failed.returncode != 0 and reason in failed.stderr


def test_a_cluster_without_a_policy_never_gets_one_from_such_a_file(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 3)) as cluster:
        cluster.bootstrap()
        for node in cluster.nodes:
            configure(node, FILES["braces"][0])
            node.start()
        cluster.wait_leader()
        for node in cluster.nodes:
            assert WARNING in node.log() and node.stop() == 0
            configure(node, {"erasure": {"subjects": ["tenant/*/"]}})
        for node in cluster.nodes:
            node.start()
        wait_for(cluster.nodes[0].policy_version, "the policy")
        shown = cluster.strongroom("policy", "show").stdout
        assert "tenant/*/" in shown and "{org}" not in shown
