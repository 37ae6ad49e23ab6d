# SPDX-License-Identifier: Apache-2.0
"""Reads what the targets have of superseded clusters, and discards remainders (decision 0205)."""

import json

from harness.backup.takeover import digest_of
from harness.cluster import wait_for

MAY_LACK_HOLDS = "may have legal holds that this cluster lacks"
UNREAD = "are unread"
HELD_WITH_RECORDS = "held subjects have records here"


def targets(cluster):
    """Returns the targets of `strongroom backup status` by name, whether or not they are failing."""
    done = cluster.strongroom("backup", "status", "--json", client=cluster.caller, check=False)
    return {target["name"]: target for target in json.loads(done.stdout)["targets"]}


def superseded(cluster, old, target="far"):
    """Returns the target's entry for the cluster with the ID old. It is empty until a survey has found that cluster."""
    return next(
        (entry for entry in targets(cluster)[target]["superseded"] if int(entry["cluster"], 16) == int(old, 16)), {}
    )


def wait_inherited(cluster, old, target="far"):
    """Waits until the target has neither a remainder nor subject keys of that cluster."""
    wait_for(
        lambda: superseded(cluster, old, target).items() >= {"remainder": "none", "has_keys": False}.items(),
        lambda: f"the keys of cluster {old} to be deleted: {superseded(cluster, old, target)}",
    )


def wait_remainder(cluster, old, target="far"):
    """Waits until the target lists a remainder of that cluster, and returns its entry."""
    return wait_for(
        lambda: (entry := superseded(cluster, old, target)).get("remainder", "none") != "none" and entry,
        lambda: f"a remainder of cluster {old}: {superseded(cluster, old, target)}",
    )


def discard(cluster, old, *expected_losses, target="far"):
    """Waits for a remainder of that cluster, requests that it be discarded, and returns the command's JSON."""
    wait_remainder(cluster, old, target)
    done = cluster.change_access("backup", "discard", old, "--json", client=cluster.caller, check=False)
    accept = ["--accept", digest_of(done, *expected_losses)] if expected_losses else []
    if done.returncode == 1:
        done = cluster.change_access("backup", "discard", old, "--json", *accept, client=cluster.caller)
    return json.loads(done.stdout.splitlines()[-1])
