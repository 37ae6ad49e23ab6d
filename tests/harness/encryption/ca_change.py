# SPDX-License-Identifier: Apache-2.0
"""Replaces the CA of a running cluster by following the runbook."""

import shutil
import tempfile

from harness.runbook import Runbook, blocks


def change_ca(cluster, reconnect=lambda: None, clients=("app",)):
    """Replaces all files of cluster.pki. Calls reconnect() when clients must reload their certificates;
    libstrongroom does that automatically."""
    make, trust_both, reload, for_node, for_client, drop_old = blocks("change-ca")
    new = tempfile.mkdtemp(prefix="ca-", dir=cluster.dir)
    path = cluster.pki.path

    def run(block, name=""):
        Runbook(
            cluster,
            "change-ca",
            None,
            NEW=new,
            CA=path("ca.crt"),
            NAME=name,
            CERTIFICATE=path(f"{name}.crt"),
            PRIVATE_KEY=path(f"{name}.key"),
        ).run_block(block)

    for block in (make, trust_both, reload):
        run(block)
    reconnect()
    for node in cluster.nodes:
        run(for_node, node.name)
    for name in clients:
        run(for_client, name)
    reconnect()
    run(drop_old)
    shutil.copy(f"{new}/ca.key", path("ca.key"))
