# SPDX-License-Identifier: Apache-2.0
"""Reads the description of the pending actions that the console shows."""

import json
import urllib.request

from harness.cluster import WAIT_TIMEOUT_S


def pending_effects(cluster):
    """Returns the sentences of the first page of Review.ListPending, one on each line."""
    url = f"https://127.0.0.1:{cluster.nodes[0].client_port}/v3/strongroom/review/list-pending"
    with urllib.request.urlopen(
        url, b"{}", WAIT_TIMEOUT_S, context=cluster.tls_context(cluster.caller, alpn=None)
    ) as response:
        return "\n".join(effect["text"] for action in json.load(response)["actions"] for effect in action["effects"])
