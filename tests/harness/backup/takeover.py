# SPDX-License-Identifier: Apache-2.0
"""Reads and accepts the losses that a takeover lists (docs/reference/takeovers.md)."""

import json
import re
import subprocess

from harness import messages
from harness.cluster import WAIT_TIMEOUT_S, wait_for

JUST_STOPPED = "a file was changed in the last minute"
SERVED_SINCE = "has served since"
TAKEN_OVER_SINCE = "has taken over since"
LATER_BACKUPS = "has later backups"
LATER_WRITES = "later writes are not included"
UNKNOWN_MEMBER = "is in cluster.members, but was not a member"
UNCONFIRMED_MEMBER = "was a member, but may have been removed since"
OMITTED_MEMBER = "was a member, but is not in cluster.members"
OTHER_HISTORY = "has backups that are not known to be of the disks' history"
DIVERGED_BACKUPS = "has another history of cluster"
# Also listed within one history, if a restriction was lifted after the disk was copied and a full backup has followed, or if the
# disk has lifted it and has not recorded the last backup. Both can depend on timing, so such tests must allow it.
CONFLICT = "the disk and the backups disagree: this drops "
UNREACHABLE_TARGET = "cannot be read: any later changes"
UNREADABLE_BACKUPS = "that cannot be read: their changes"
SKIPPED_BACKUPS = "has corrupt or missing backups"
MISSING_BACKUPS = "has lost the last backups"
STALE_KEYS = "the newest subject keys are lost"
LOST_KEYS = "subject keys are lost. They"
KEYLESS = "records or retained versions have no key"


def read_manifest(path):
    """Returns the body of the manifest in that file, without verifying its signature."""
    return messages.Manifest.FromString(messages.SignedDocument.FromString(path.read_bytes()[16:]).payload)


def wait_announced(target, cluster_id):
    """Waits until the directory target has the cluster's announcement and a heartbeat. A node stores them independently of
    its backups, and in either order, so neither a backup nor one of the two shows that a takeover will find both."""
    wait_for(
        lambda: any(target.glob(f"generations/*-{cluster_id}")) and any(target.glob(f"heartbeats/*-{cluster_id}-*")),
        f"the announcement and a heartbeat of cluster {cluster_id}",
    )


def wait_heartbeat(target, cluster_id):
    """Waits until the directory target has a heartbeat that shows all of the cluster's backups so far."""
    pattern = f"heartbeats/*-{cluster_id}-*"
    for _ in range(2):  # the first one may have been prepared before the last backup
        newest = max(target.glob(pattern))
        wait_for(lambda newest=newest: max(target.glob(pattern)) > newest, "another heartbeat")


def losses(result):
    """Returns the text of each loss that the command printed, as text or as JSON."""
    lines = [json.loads(line) for line in result.stdout.splitlines() if line.startswith("{")]
    return [line["text"] for line in lines if line["type"] == "loss"] + re.findall(
        r"^  LOSS +(.*)", result.stdout, re.M
    )


def digest_of(rejected, *expected):
    """Returns the --accept that a rejected command has printed. Each loss must contain one of the expected texts, so
    that a test never accepts a loss that it did not cause."""
    digest = re.search(r"--accept ([0-9a-f]+)", rejected.stderr)
    assert rejected.returncode == 1 and digest and losses(rejected), rejected.stdout + rejected.stderr
    assert all(any(text in loss for text in expected) for loss in losses(rejected)), losses(rejected)
    return digest[1]


def accept_losses(rejected, *expected):
    """Runs a rejected command again with that digest and without its environment, and returns the result."""
    return subprocess.run(
        [*rejected.args, "--accept", digest_of(rejected, *expected)],
        capture_output=True,
        text=True,
        timeout=WAIT_TIMEOUT_S,
        check=False,
    )
