# SPDX-License-Identifier: Apache-2.0
"""Calls the methods of the Review service that have pages."""

import grpc
import pytest

from harness import messages
from harness.cluster import WAIT_TIMEOUT_S
from harness.erasure.cluster import method


def review(node, name, client="app", metadata=(), **fields):
    request = getattr(messages, name + "Request")(**fields)
    with node.channel(client=client) as channel:
        return method(channel, "/strongroom.v1.Review/" + name, request)(
            request, timeout=WAIT_TIMEOUT_S, metadata=metadata
        )


def review_error(node, name, **fields):
    with pytest.raises(grpc.RpcError) as rejected:
        review(node, name, **fields)
    return rejected.value.details()


def pages(nodes, name, page_token=b"", **fields):
    """Returns all pages, each from the next of the nodes."""
    found = [review(nodes[0], name, page_token=page_token, **fields)]
    while found[-1].next_page_token:
        found.append(review(nodes[len(found) % len(nodes)], name, page_token=found[-1].next_page_token, **fields))
    return found
