# SPDX-License-Identifier: Apache-2.0
"""Gives test nodes the permission to bootstrap. It writes the file directly, which saves a process for each node, and
also works for earlier versions, which lack the command and ignore the file."""

import os
import time

PERMISSION = "bootstrap-permission"
FUTURE_S = 100 * 365 * 86400


def permit(data_dir):
    """The permission also holds for a node that starts with a broken backup target, or with its clock ahead."""
    data_dir.mkdir(mode=0o700, exist_ok=True)
    path = data_dir / PERMISSION
    path.touch(mode=0o600)
    path.write_text("ignore-unreadable-targets\n")
    os.utime(path, (time.time() + FUTURE_S,) * 2)


def permit_if_new(node):
    """Permits an initial member to bootstrap while none of them has data. So a member that has lost its disk next to
    others has no permission, as in production."""
    if node.join or not node.cluster.permits_bootstrap:
        return
    if not any((each.data_dir / "format").exists() for each in (node, *node.cluster.nodes) if not each.join):
        permit(node.data_dir)
