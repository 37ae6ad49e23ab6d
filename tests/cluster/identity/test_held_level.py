# SPDX-License-Identifier: Apache-2.0
"""Tests that nothing of feature level 2 gets into a cluster that cluster.max_feature_level holds at level 1. A member of
0.9.0 could run in that cluster, and would not enforce it."""

import contextlib
import shutil

import pytest

from harness import failover
from harness.auth.protected import ProtectedCluster
from harness.backup.access import back_up_changes, run, users
from harness.backup.recover import backdate
from harness.backup.site import Site
from harness.backup.takeover import LATER_BACKUPS, SERVED_SINCE, UNREADABLE_BACKUPS, accept_losses, losses
from harness.cluster import Cluster, wait_for
from harness.identity.levels import ISSUER, UPGRADE_INCOMPLETE, require_verified_end_user, send
from harness.members import restart, wait_level
from harness.peer.join import text

TOO_LOW = "has reached feature level 2, but cluster.max_feature_level is 1"


def hold(node, level):
    node.max_feature_level = level
    node.write_config()


def test_an_initial_policy_above_the_level_stops_the_start(tmp_path):
    [node] = Cluster(tmp_path, 1, auth={"required": True, "issuers": [ISSUER]}).nodes
    node.administrators = ["app"]
    hold(node, 1)
    failed = node.run_once()
    assert failed.returncode != 0 and "cluster.initial_policy needs feature level 2" in failed.stderr
    assert not node.data_dir.exists()


def test_a_later_setting_cannot_hide_behind_a_gap_in_a_list(one_node):
    """Loading skips that entry, so the policy would pass for level 1. A member of 0.9.0 would reject it, and diverge."""
    one_node.start()
    rules = b"access.roles[1].require_verified_end_user[0]", b"access.roles[1].require_permitted_end_user[0]"
    for path in b"auth.issuers[1].algorithms[0]", *rules:
        assert "without gaps" in send(one_node.nodes[0], "Policy/Apply", text(1, text(1, path) + text(2, b"RS256")))


def test_the_loss_of_a_restriction_waits_only_where_the_previous_release_lets_it(tmp_path):
    with contextlib.closing(ProtectedCluster(tmp_path)) as cluster:
        hold(cluster.nodes[0], 1)
        cluster.start()
        for line in "role add strict", "role require-attribution strict person/ --prefix":
            cluster.run("root", line)
        for user in "app", "rota":
            cluster.run("root", f"user grant-role {user} strict")
        for line in "user revoke-role app strict", "role delete strict":
            assert cluster.run("root", line)[0]["pending_id"]
        for line in "user revoke-role rota strict", "user delete app", "role delete strict":
            assert "pending_id" not in cluster.run("root", line)[0], line


@pytest.mark.parametrize("later", ["rule", "issuer", "pending issuer"])
def test_a_restore_or_recovery_does_not_lower_the_level(tmp_path, later):
    with contextlib.closing(Site(tmp_path)) as site:
        cluster, node = site.cluster, site.first
        node.max_feature_level, node.administrators = 1, ["app"]
        node.grace_period_ms = None if later == "pending issuer" else 0
        site.run()
        run(cluster, "role add care", "user add app --no-password", "user grant-role app root")
        assert UPGRADE_INCOMPLETE in require_verified_end_user(node, "care")
        assert node.stop() == 0
        earlier = shutil.copytree(node.data_dir, tmp_path / "earlier")
        hold(node, None)
        cluster.start()
        wait_level(cluster, [node], 2)
        if later == "rule":
            assert require_verified_end_user(node, "care") == "ok"
        else:
            (tmp_path / "later.yaml").write_text(
                node.policy_path.read_text() + f"auth: {{required: true, issuers: [{ISSUER}]}}\n"
            )
            applied = cluster.strongroom("policy", "apply", tmp_path / "later.yaml").stdout
            assert ("not in effect yet" in applied) == (later == "pending issuer")
        back_up_changes(cluster)
        assert node.stop() == 0
        last = node.data_dir.rename(tmp_path / "last")

        def recover(disk):
            backdate(disk)
            done = cluster.strongroom(
                "cluster",
                "recover",
                "--config",
                node.config_path,
                "--takeover-key",
                site.key,
                "--from-dir",
                f"{disk}={node.master_key_path}",
                check=False,
            )
            return accept_losses(done, LATER_BACKUPS, SERVED_SINCE) if losses(done) else done

        hold(node, 1)
        announced = set(site.target.glob("generations/*"))
        # The earlier disk has level 1. Only the rows in the later backups need more.
        for failed in [recover(earlier), *([recover(last), site.restore()] if later == "rule" else [])]:
            assert failed.returncode == 1 and TOO_LOW in failed.stderr, failed.stdout + failed.stderr
        assert not node.data_dir.exists() and set(site.target.glob("generations/*")) == announced


@pytest.mark.parametrize("is_upgraded", [True, False])
def test_a_promotion_merges_later_rules_only_if_the_standbys_have_their_level(tmp_path, is_upgraded):
    with contextlib.closing(Site(tmp_path, standbys=1)) as site:
        cluster, (voter, standby) = site.cluster, site.nodes
        voter.max_feature_level, standby.max_feature_level = 1, None if is_upgraded else 1
        site.run()
        index = failover.step(voter, "Status").applied_index
        wait_for(lambda: failover.step(standby, "Status").applied_index >= index, "the standby to catch up")
        assert standby.stop() == 0
        earlier = shutil.copytree(standby.data_dir, tmp_path / "earlier")
        hold(standby, None)
        standby.start()
        hold(voter, None)
        restart(cluster, voter)
        wait_level(cluster, [voter], 2)
        run(cluster, "role add care", "user add late --no-password")
        assert require_verified_end_user(voter, "care") == "ok"
        back_up_changes(cluster)
        site.end()

        earlier.rename(standby.data_dir)  # as if it had missed the end of the upgrade
        cluster.nodes = [standby]
        standby.start()
        failover.wait_leaderless([standby])
        wait_for(
            lambda: "running cluster" not in (failover.promote(cluster, "--dry-run")["obstacle"] or ""),
            "the last heartbeat to time out",
        )
        failover.promote(cluster, loss=None if is_upgraded else UNREADABLE_BACKUPS)
        assert users(cluster) == (["late"] if is_upgraded else [])
