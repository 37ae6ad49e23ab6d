# SPDX-License-Identifier: Apache-2.0
"""A cluster with every feature that the compliance report covers."""

import os
import time

import pytest

from harness.audit import cluster as audited
from harness.backup.restore import BackedUpCluster
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.command import cli_json
from harness.erasure import cluster as erasing
from harness.settings import reload

RECORD = "person/1/<script>'$(x)"
VALUE = "a strictly confidential finding"


def add_users(cluster):
    for line in (
        "user add root --no-password",
        "user grant-role root root",
        "user add app --no-password",
        "user grant-role app root",
        "role add care",
        "role grant-permission care readwrite person/ --prefix",
        "user grant-role app care",
        "user add ann",
        "role add carer",
        "user grant-role ann carer",
        "role grant-permission carer read person/1/ --prefix",
        "role grant-permission carer write a --end c",
        "auth enable",
    ):
        cluster.strongroom(*line.split(), env={"STRONGROOM_NEW_PASSWORD": "right"} if line.endswith("ann") else {})


def as_ann(cluster, *words, password="right"):
    """On a busy machine, hashing the password can take longer than the command's default timeout."""
    return cluster.strongroom(
        *words, "--user", "ann", "--timeout", str(WAIT_TIMEOUT_S), check=False, env={"STRONGROOM_PASSWORD": password}
    )


def change_master_key(node):
    new = os.urandom(32).hex() + "\n"
    node.master_key_path.write_text(new + node.master_key_path.read_text())
    node.cluster.strongroom("key", "rewrap", node.name)
    node.master_key_path.write_text(new)


@pytest.fixture(scope="module")
def deployment(tmp_path_factory):
    made = BackedUpCluster(tmp_path_factory.mktemp("report"))
    cluster = made.cluster
    cluster.storage["log_segment_bytes"] = 1 << 20
    made.began = time.time()
    try:
        audited.configure(cluster.nodes)
        erasing.start_with_subjects(cluster)
        add_users(cluster)
        made.written = erasing.put(cluster.nodes[0], RECORD.encode(), VALUE.encode())
        for key in (b"person/2/a", b"ward/unheard-of"):
            erasing.put(cluster.nodes[0], key, VALUE.encode())
        made.middle = time.time()
        assert VALUE in as_ann(cluster, "get", RECORD).stdout
        assert as_ann(cluster, "get", RECORD, password="wrong").returncode != 0
        change_master_key(cluster.nodes[0])
        cluster.strongroom("key", "rotate", "backup")
        erasing.erase(cluster, "person/2/")
        cluster.pki.client("lost")
        cluster.pki.make("revoke", cluster.pki.path("lost.crt"))
        for node in cluster.nodes:
            reload(node, {"client.tls.crl": cluster.pki.path("ca.crl")})
        cluster.wait_revoked()
        cluster.apply_policy({"erasure.grace_period": "1s"})
        made.wait_backed_up()
        wait_for(lambda: any(one["test_passed"] for one in cli_json(cluster, "backup", "list")[0]), "a restore test")
        yield made
    finally:
        cluster.close()
