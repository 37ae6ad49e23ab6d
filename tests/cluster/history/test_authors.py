# SPDX-License-Identifier: Apache-2.0
"""Tests that versions keep their authors without an audit log, wherever the state is copied."""

import json

from harness.encryption.rotation import wait_destroyed
from harness.erasure.cluster import deployment as deployment, restore_new_cluster, start_with_subjects

KEY = "person/1/plan"


def test_authors_survive_a_data_key_rotation_and_a_restore(deployment):
    cluster = deployment.cluster
    del cluster.nodes[1:]
    start_with_subjects(cluster)
    expected = []

    def write(end_user, purpose, *words):
        cluster.strongroom(
            *words, *(["--on-behalf-of", end_user] if end_user else []), *(["--purpose", purpose] if purpose else [])
        )
        expected.insert(0, ("app", end_user, purpose))

    def listed():
        lines = cluster.strongroom("history", KEY, "--json").stdout.splitlines()
        return [(one["author"], one.get("on_behalf_of"), one.get("purpose")) for one in map(json.loads, lines)]

    write("Zoë 李", "care", "put", KEY, "rest" * 2000)
    write("x" * 255, "y" * 255, "del", "person/", "--prefix")
    write(None, None, "put", KEY, "")
    cluster.strongroom("backup", "create")
    write(None, "billing", "del", KEY)  # from here on, only in incremental backups
    write("dr-jones", None, "txn", "put", KEY, "walk")
    assert listed() == expected
    deployment.wait_backed_up()
    cluster.strongroom("key", "rotate", "data")  # copies the state as a snapshot
    wait_destroyed(cluster)
    cluster.wait_ready()
    assert listed() == expected
    assert restore_new_cluster(deployment).returncode == 0
    deployment.start()
    assert listed() == expected
