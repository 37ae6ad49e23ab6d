# SPDX-License-Identifier: Apache-2.0
"""Delays the traffic between the regions of a cluster on the loopback address."""

import subprocess

from harness.cluster import BUILD, free_port


def separate(stack, cluster, round_trip_ms):
    """Makes each node reach the members of other regions through a proxy. Call before the nodes start."""
    ports = {node: free_port() for node in cluster.nodes}
    for node, port in ports.items():
        proxy = stack.enter_context(
            subprocess.Popen(
                [
                    BUILD / "tests" / "bench" / "strongroom-delay",
                    "0",
                    str(round_trip_ms * 500),
                    node.address,
                    str(port),
                    str(node.peer_port),
                    "sleep",
                    "3600",
                ]
            )
        )
        stack.callback(proxy.kill)
        node.address_overrides = [
            {"name": other.name, "peer_address": f"{other.address}:{ports[other]}"}
            for other in cluster.nodes
            if other.region != node.region
        ]
        node.write_config()
