# SPDX-License-Identifier: Apache-2.0
"""Tests that the commands which `takeover status` prints resolve all that an old cluster has left (decision 0383)."""

import json
import re

import pytest

from harness.backup.access import back_up_changes, run
from harness.backup.site import Site
from harness.backup.takeover import accept_losses
from harness.cluster import wait_for
from harness.erasure.cluster import PATTERN

NOTHING = "nothing is left of a superseded cluster\n"


@pytest.fixture
def site(tmp_path):
    made = Site(tmp_path)
    made.first.subjects, made.first.grace_period_ms, made.first.administrators = [PATTERN], None, ["root", "app"]
    made.cluster.pki.client("root")
    yield made
    made.close()


def items(cluster):
    return [json.loads(line) for line in cluster.strongroom("takeover", "status", "--json").stdout.splitlines()]


def next_command(cluster, kind, start):
    """Waits for an item of that kind whose command has that start, and returns the command's arguments."""
    item = wait_for(
        lambda: next((one for one in items(cluster) if one["type"] == kind and start in one["command"]), None),
        lambda: f"{kind} with {start}: {items(cluster)}",
    )
    assert f"{item['text']}\n  next: {item['command']}\n" in cluster.strongroom("takeover", "status").stdout
    return item["command"].split()[1:]


def test_its_commands_resolve_everything(site):
    site.run()
    run(site.cluster, "put person/1/notes a")
    site.back_up(site.cluster)
    point, old = site.cluster.revision(), site.first.stored_cluster_id()
    back_up_changes(site.cluster)
    assert site.cluster.strongroom("takeover", "status").stdout == NOTHING
    site.first.kill()
    new = site.spare()
    new.pki.client("root")
    assert accept_losses(site.restore_on(new, "--at", str(point), "--distrust", old), "is distrusted").returncode == 0
    new.start()

    merge = [site.key if word == "FILE" else word for word in next_command(new, "unread_remainder", "access merge")]
    listed = new.strongroom(*merge, check=False)
    if listed.returncode != 0:
        new.strongroom(*merge, "--accept", re.search(r"--accept (\w+)", listed.stderr)[1])
    new.strongroom(*next_command(new, "unread_remainder", "pending confirm"), client="root")
    new.strongroom(*next_command(new, "remainder", f"backup discard {old}"))
    new.strongroom(*next_command(new, "remainder", "pending confirm"), client="root")

    assert next_command(new, "former_key_holder", old)
    for item in items(new):
        if item["type"] == "former_key_holder":
            new.strongroom(*item["command"].split()[1:])
    wait_for(lambda: new.strongroom("takeover", "status").stdout == NOTHING, lambda: f"the end of {items(new)}")
