# SPDX-License-Identifier: Apache-2.0
"""Requests that need feature level 2. They are built by hand, so that a node of 0.9.0 can receive them too."""

import os

import grpc

from harness.cluster import WAIT_TIMEOUT_S
from harness.peer.join import number, text

ISSUER = {"name": "corp", "issuer": "https://127.0.0.1:9", "audience": "strongroom", "algorithms": ["RS256"]}
REQUIRE_VERIFIED_END_USER = 3
UPGRADE_INCOMPLETE = "needs a higher feature level"


def send(node, method, request):
    """Returns "ok", or the error. With its request ID, the outcome becomes part of the state."""
    with node.channel() as channel:
        try:
            channel.unary_unary(f"/strongroom.v1.{method}")(
                request, timeout=WAIT_TIMEOUT_S, metadata=[("strongroom-request-id", os.urandom(16).hex())]
            )
        except grpc.RpcError as error:
            return error.details()
    return "ok"


def require_verified_end_user(node, role, revoke=False):
    rule = number(1, REQUIRE_VERIFIED_END_USER) + text(2, b"person/1/notes")
    return send(node, "Auth/RoleChangeRule", text(1, role.encode()) + text(2, rule) + number(3, revoke))
