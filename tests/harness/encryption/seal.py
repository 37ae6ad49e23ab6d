# SPDX-License-Identifier: Apache-2.0
"""Waits for nodes to be sealed, and unseals them."""

from contextlib import suppress

from harness.admin import admin
from harness.cluster import wait_for
from harness.runbook import Runbook, blocks


def is_sealed(node, word="sealed"):
    with suppress(OSError):
        return admin(node, "/readyz") == (503, f"{word}\n")
    return False


def wait_sealed(node):
    wait_for(lambda: is_sealed(node), f"{node.name} to be sealed")


def unseal(node):
    Runbook(node.cluster, "seal", node, CONFIG=node.config_path).run_block(blocks("seal")[1])
