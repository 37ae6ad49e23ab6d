# SPDX-License-Identifier: Apache-2.0
"""Tests that takeovers and `takeover merge` do not bring back what was taken from the accounts of an issuer."""

import contextlib
import json
import re
import shutil

import pytest

from harness.backup.access import back_up_changes, run
from harness.backup.recover import RecoverySource, backdate, move, recover
from harness.backup.site import Site, unreachable
from harness.backup.takeover import CONFLICT, LATER_BACKUPS, UNREACHABLE_TARGET, accept_losses, losses
from harness.cluster import wait_for
from harness.command import cli_json
from harness.identity.issuer import Key


def issuer(name):
    return {
        "name": name,
        "issuer": name,
        "audience": "strongroom",
        "algorithms": ["ES256"],
        "keys": json.dumps({"keys": [Key("ES256").jwk]}),
        "rules": [{"claim": "groups", "value": "care", "roles": ["care"]}],
    }


CORP, ROGUE = issuer("corp"), issuer("rogue")


@pytest.fixture
def site(tmp_path):
    """One node with two targets, two issuers, and the administrator app, which has the role root."""
    with contextlib.closing(Site(tmp_path)) as made:
        made.first.administrators = ["app"]
        made.cluster.auth.update(required=True, issuers=[ROGUE, CORP])
        made.cluster.top_level["access"] = {
            "users": [{"name": "app", "roles": ["root"]}],
            "roles": [{"name": "care", "read": ["bed/"]}],
        }
        made.add_target("second")
        made.run()
        yield made


def restrict_at_second_target(site):
    """Stops the cluster after changes that its first target then lacks."""
    back_up_changes(site.cluster)
    stale = site.copy_target("stale")
    run(
        site.cluster,
        "identity revoke oidc:corp:eve --reason left",
        "identity revoke oidc:rogue:* --reason compromised",
        "role require-verified-end-user care bed/ --prefix",
    )
    site.cluster.apply_policy({"auth.issuers": [CORP]})
    back_up_changes(site.cluster)
    site.first.kill()
    shutil.rmtree(site.target)
    stale.rename(site.target)


def issuers(cluster):
    settings = cli_json(cluster, "policy", "show")[0]["settings"]
    return [value for path, value in settings.items() if re.fullmatch(r"auth\.issuers\[\d\]\.name", path)]


def assert_restricted(cluster):
    assert issuers(cluster) == ["corp"]
    assert sorted(row["identity"] for row in cli_json(cluster, "identity", "list")) == ["oidc:corp:eve", "oidc:rogue:*"]
    assert [row["access"] for row in cli_json(cluster, "role", "get", "care")] == ["read", "require-verified-end-user"]


def restore(site, new, loss):
    done = accept_losses(site.restore_on(new), loss)
    assert done.returncode == 0, done.stdout + done.stderr


def test_a_restore_has_the_later_restrictions(site):
    restrict_at_second_target(site)
    new = site.spare()
    restore(site, new, LATER_BACKUPS)
    new.start()
    assert_restricted(new)


def test_a_merge_repeats_the_restrictions_that_a_restore_has_missed(site):
    def merge(*options):
        return new.strongroom(
            "access",
            "merge",
            "--from",
            f"file://{site.path / 'second'}",
            "--recovery-key",
            site.key,
            *options,
            check=False,
        )

    restrict_at_second_target(site)
    new = site.spare()
    with unreachable(site.path / "second"):
        restore(site, new, UNREACHABLE_TARGET)
    new.start()
    assert issuers(new) == ["rogue", "corp"]
    back_up_changes(new)
    done = merge(
        "--accept", wait_for(lambda: re.search(r"--accept ([0-9a-f]+)", merge().stderr), "the remainder to be found")[1]
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert_restricted(new)


def test_a_recovery_lists_an_issuer_that_a_diverged_history_brings_back(site):
    cluster, node = site.cluster, site.first
    assert node.stop() == 0
    folders = node.data_dir, site.target, site.path / "second"
    for folder in folders:
        shutil.copytree(folder, folder.with_suffix(".snapshot"))
    cluster.start()
    cluster.apply_policy({"auth.issuers": [CORP]})
    last_index = node.status().raftIndex
    assert node.stop() == 0
    for folder in folders:
        folder.rename(folder.with_suffix(".kept"))
        folder.with_suffix(".snapshot").rename(folder)
    cluster.start()
    while node.status().raftIndex <= last_index:
        cluster.put("bed/7", "taken")
    cluster.apply_policy({"auth.password_min_length": 30})  # the later policy, which still has both issuers
    back_up_changes(cluster)
    node.kill()
    kept = RecoverySource(node)
    kept.data_dir = move(node, "recovered").with_suffix(".kept")
    backdate(kept.data_dir)
    assert CONFLICT + "the policy that has different auth.issuers" in losses(
        recover(cluster, node, [kept], "--takeover-key", site.key)
    )
