# SPDX-License-Identifier: Apache-2.0
"""Tests that a target gets a last backup when the policy drops or moves it (decision 0210)."""

import json
from contextlib import closing

import pytest

from harness import policy
from harness.backup.access import back_up_changes, run, users
from harness.backup.remainders import targets
from harness.backup.site import Site, unreachable
from harness.backup.takeover import UNREACHABLE_TARGET, losses, wait_announced
from harness.cluster import wait_for

NOT_RECEIVED = "the former location of the target far has not received this policy"


def use_target(site, name):
    """Replaces the only target by the directory "new", and returns the result of the command."""
    (site.path / "new").mkdir()
    wanted = policy.parse(site.cluster.strongroom("policy", "show").stdout)
    wanted["backup"]["targets"] = [{"name": name, "url": f"file://{site.path}/new"}]
    path = site.path / "moved.yaml"
    path.write_text(json.dumps(wanted, default=str))
    return site.cluster.strongroom("policy", "apply", path)


def kill_claimant(site):
    """Kills the member that would make the next incremental backup, so that none follows a change at once."""

    def claimant():
        back_up_changes(site.cluster)
        return targets(site.cluster)["far"]["incremental"].get("claimed_by")

    member, members = wait_for(claimant, "a follower that keeps its claim"), site.cluster.members()["members"]
    next(node for node in site.nodes if members[node.name]["id"] == member).kill()


@pytest.mark.parametrize(("name", "size"), [("new", 1), ("far", 1), ("new", 3)])
def test_a_restore_from_a_former_target_finds_its_successor(tmp_path, name, size):
    with closing(Site(tmp_path, size)) as site:
        site.run()
        run(site.cluster, "user add leaver --no-password", "user add stayer --no-password")
        if size > 1:
            kill_claimant(site)
        assert NOT_RECEIVED not in use_target(site, name).stderr
        assert list(tmp_path.glob("new/*/full/*.srm"))  # the command has waited for the new witness
        run(site.cluster, "user delete leaver")
        wait_announced(tmp_path / "new", site.first.stored_cluster_id())
        for node in site.nodes:
            if node.is_running():
                node.kill()
        new = site.spare()
        with unreachable(tmp_path / "new"):
            [loss] = losses(site.restore_on(new))
            assert f"{tmp_path}/new {UNREACHABLE_TARGET}" in loss
        done = site.restore_on(new)
        assert done.returncode == 0, done.stdout + done.stderr
        new.start()
        assert users(new) == ["stayer"]


def test_an_unreachable_target_is_dropped_with_a_warning(tmp_path):
    with closing(Site(tmp_path)) as site:
        site.run()
        with unreachable(site.target):
            assert NOT_RECEIVED in use_target(site, "new").stderr
            run(site.cluster, "backup remove-target far", "user add joiner --no-password")
