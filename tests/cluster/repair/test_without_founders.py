# SPDX-License-Identifier: Apache-2.0
"""Tests a cluster in which every initial member has been replaced (decision 0368)."""

import re

from harness.audit.cluster import pad
from harness.faults.repair import stored_id, wait_repaired, wipe
from harness.members import add
from harness.settings import reload


def replace(cluster, old, name):
    old.kill()
    cluster.untrack(old)
    cluster.wait_leader()
    cluster.strongroom("member", "remove", old.name, "--force")
    token = cluster.dir / f"{name}.token"
    node = cluster.new_node(name, old.zone, token)
    add(cluster, node, "--token-file", token)
    node.start()
    cluster.strongroom("member", "wait", name)
    token.unlink()
    return node


def test_nodes_join_and_repair_themselves_after_the_founders_are_gone(cluster):
    # The log takes several messages, so a new node applies the first membership and policy before it has the last.
    pad(cluster, 20)
    cluster.apply_policy({"client.max_txn_ops": 1000})
    cluster.pki.client("lost")
    cluster.pki.make("revoke", cluster.pki.path("lost.crt"))
    reload(cluster.nodes[0], {"client.tls.crl": cluster.pki.path("ca.crl")})
    cluster.wait_revoked()
    first, _, last = (replace(cluster, old, f"m{number}") for number, old in enumerate(list(cluster.nodes)))
    cluster.wait_ready()
    assert "stopped; restarting" not in last.log(), "it must have replayed the log, and not received a snapshot"
    assert set(re.findall(r'following the cluster\'s policy" version=(\d+)', last.log())) == {"2"}
    assert last.log().index("following the cluster's revocations") < last.log().index("peer link up")

    # Its configuration names only founders, and its token is deleted.
    old_id = stored_id(first)
    wipe(first)
    assert wait_repaired(first, old_id) == "empty"
    cluster.still_serves()
