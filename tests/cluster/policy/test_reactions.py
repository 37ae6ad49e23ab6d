# SPDX-License-Identifier: Apache-2.0
"""Tests that what people wait for does not wait for the controller's next round. In these nodes, that never comes."""

import contextlib

from harness.cluster import BUILD, Cluster
from harness.erasure.cluster import erase, put, start_with_subjects, wait_complete


def test_a_start_a_policy_and_an_erasure_need_no_round(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 3)) as cluster:
        for node in cluster.nodes:
            node.program = BUILD / "tests/harness/programs/strongroomd_only_woken"
        start_with_subjects(cluster)

        for version, length in (2, 20), (3, 21):
            cluster.apply_policy({"auth.password_min_length": length})
            assert [node.policy_version() for node in cluster.nodes] == [version] * 3

        put(cluster.nodes[0], b"person/1/notes", b"penicillin")
        erase(cluster, "person/1/", "--wait", "60")
        wait_complete(cluster.nodes[0], 1)
