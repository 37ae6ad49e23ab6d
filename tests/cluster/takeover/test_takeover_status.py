# SPDX-License-Identifier: Apache-2.0
"""Tests that `takeover status` and `takeover finish` resolve all that an old cluster has left (decisions 0383, 0394)."""

import json
import re

import pytest

from harness import messages as m
from harness.backup.access import back_up_changes, run
from harness.backup.site import Site
from harness.backup.takeover import accept_losses
from harness.cluster import EXIT_UNKNOWN, WAIT_TIMEOUT_S, wait_for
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

    merge = [site.key if word == "FILE" else word for word in next_command(new, "unread_remainder", "takeover merge")]
    assert re.search("an unread remainder|not been checked", finish(new).stderr)
    listed = new.strongroom(*merge, check=False)
    if listed.returncode != 0:
        new.strongroom(*merge, "--accept", re.search(r"--accept (\w+)", listed.stderr)[1])
    new.strongroom(*next_command(new, "unread_remainder", "pending confirm"), client="root")
    new.strongroom(*next_command(new, "remainder", f"takeover discard {old}"))
    new.strongroom(*next_command(new, "remainder", "pending confirm"), client="root")

    assert next_command(new, "former_key_holder", old)
    for item in items(new):
        if item["type"] == "former_key_holder":
            new.strongroom(*item["command"].split()[1:])
    wait_for(lambda: new.strongroom("takeover", "status").stdout == NOTHING, lambda: f"the end of {items(new)}")


def query(cluster, subject):
    request = m.ErasureQueryRequest(subject=subject).SerializeToString()
    with cluster.nodes[0].channel() as channel:
        packed = channel.unary_unary("/strongroom.v1.Erasure/Query")(request, timeout=WAIT_TIMEOUT_S)
    return m.ErasureQueryResponse.FromString(packed)


def finish(cluster, *options):
    return cluster.strongroom("takeover", "finish", "--reason", "shredded", *options, check=False)


def consent_to(listed):
    assert listed.returncode == 1 and "add --accept" in listed.stderr, listed.stdout + listed.stderr
    return "--accept", re.search(r"add --accept (\w+)", listed.stderr)[1]


def restore_earlier(site, cluster):
    """Returns a cluster that lacks the last write of the given one."""
    site.back_up(cluster)
    point = cluster.revision()
    run(cluster, "put person/1/notes mistake")
    site.back_up(cluster)
    cluster.nodes[0].kill()
    new = site.spare()
    new.pki.client("root")
    done = site.restore_on(new, "--at", str(point))
    assert done.returncode == 0, done.stdout + done.stderr
    new.start()
    run(new, "backup create")
    return new


def test_one_request_and_one_approval_finish_two_takeovers(site):
    site.run()
    run(site.cluster, "put person/1/notes a", "put person/2/notes b")
    new = restore_earlier(site, restore_earlier(site, site.cluster))
    wait_for(lambda: [one["type"] for one in items(new)].count("remainder") == 2, "both remainders")
    wait_for(lambda: all(one["type"] != "unchecked_target" for one in items(new)), "the final survey")

    # Only a person can complete this erasure, so its command must return long before its time has passed.
    run(new, "erase person/2/ --reason request --yes")
    erased = new.strongroom(
        *"pending confirm person/2/ --reason r --yes --wait 3600".split(), client="root", check=False
    )
    assert erased.returncode == EXIT_UNKNOWN and "takeover finish" in erased.stderr, erased.stderr
    assert query(new, b"person/2/").delay == m.ERASURE_DELAY_REMAINDER

    holders = [one["id"] for one in items(new) if one["type"] == "former_key_holder"]
    outdated = consent_to(finish(new))
    run(new, "hold place person/1/ --case claim --reason claim")
    listed = finish(new, *outdated)
    assert "1 held subjects" in listed.stdout
    assert len(holders) >= 2 and all(f"{holder} was wiped" in listed.stdout for holder in holders)
    assert "no action is pending" in new.strongroom("pending", "list").stdout

    confirm = re.search(r"`strongroom (pending confirm \d+ \d+)`", finish(new, *consent_to(listed)).stdout)[1]
    assert confirm in finish(new, *consent_to(finish(new))).stdout  # a repetition keeps the actions
    assert new.strongroom(*confirm.split(), check=False).returncode == 1  # the requester cannot approve
    assert query(new, b"person/2/").state == m.ErasureQueryResponse.DESTROYING
    new.strongroom(*confirm.split(), client="root")
    wait_for(lambda: query(new, b"person/2/").state == m.ErasureQueryResponse.COMPLETE, "the erasure")
    wait_for(lambda: new.strongroom("takeover", "status").stdout == NOTHING, lambda: f"the end of {items(new)}")


def test_a_dropped_target_is_left_until_its_removal(site):
    site.first.grace_period_ms = 0
    site.add_target("second")
    site.run()
    cluster = site.cluster
    run(cluster, "put person/1/notes a", "backup create")
    cluster.apply_policy({"backup.targets": site.first.backup["targets"][:1]})
    erased = cluster.strongroom(*"erase person/1/ --reason request --yes --wait 3600".split(), check=False)
    assert erased.returncode == EXIT_UNKNOWN and "backup remove-target" in erased.stdout
    assert "backup remove-target" in finish(cluster).stderr

    cluster.strongroom(*next_command(cluster, "dropped_target", "remove-target second"))
    listed = finish(cluster)
    assert "DELETE NOTHING" in listed.stdout
    assert finish(cluster, *consent_to(listed)).returncode == 0
    wait_for(lambda: query(cluster, b"person/1/").state == m.ErasureQueryResponse.COMPLETE, "the erasure")
