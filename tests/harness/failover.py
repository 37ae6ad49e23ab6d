# SPDX-License-Identifier: Apache-2.0
"""Fails a cluster with standbys over to another region."""

import json

from harness import messages
from harness.cluster import WAIT_TIMEOUT_S

EXIT_SUPERSEDED = 3
REVISION_BUMP = 1_000_000_000


def promote(cluster, *options, nodes=None):
    """Runs `strongroom cluster promote` at the standbys, or at nodes, and returns its result."""
    done = cluster.strongroom("cluster", "promote", "--json", "--wait-timeout", str(WAIT_TIMEOUT_S - 5), *options,
                              nodes=nodes or cluster.secondary, client="failover")
    return json.loads(done.stdout)


def rejected_promotion(cluster, *options, nodes=None, client="failover"):
    """Returns the error of a promotion that must fail."""
    done = cluster.strongroom("cluster", "promote", *options, nodes=nodes or cluster.secondary, client=client,
                              check=False)
    assert done.returncode == 1, done.stdout + done.stderr
    return done.stderr


def step(node, method, timeout=WAIT_TIMEOUT_S, **fields):
    """Calls one method of strongroom.v1.Failover, and returns the node's status."""
    request = getattr(messages, "FailoverStatusRequest" if method == "Status" else f"{method}Request")(**fields)
    with node.channel(client="failover") as channel:
        call = channel.unary_unary(f"/strongroom.v1.Failover/{method}", type(request).SerializeToString,
                                   messages.FailoverStatusResponse.FromString)
        return call(request, timeout=timeout)


def lose(nodes):
    for node in nodes:
        node.kill()
