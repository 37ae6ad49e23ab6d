# SPDX-License-Identifier: Apache-2.0
"""Tests a directory target that is on each member's own disk, instead of on shared storage (decision 0384)."""

import contextlib
import json
import shutil
import subprocess

import pytest

from harness.backup.site import Site
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, wait_for

FINDING = "target_not_shared", "far"
REMEDY = "mount the same storage"
UNMET = 8


@pytest.fixture
def site(tmp_path):
    if subprocess.run(["unshare", "-rm", "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("needs a mount namespace")
    with contextlib.closing(Site(tmp_path, size=2, claim_timeout="1s")) as made:
        for node in made.nodes:
            node.write_config()
        made.own_disk = tmp_path / "own-disk"
        made.own_disk.mkdir()
        yield made


def with_own_disk(site):
    """Returns the prefix for a command that sees another directory at the target's path."""
    return ["unshare", "-rm", "sh", "-ec", 'mount --bind "$0" "$1"; shift; exec "$@"', site.own_disk, site.target]


def check_target(site, *prefix):
    """Returns the exit code, the result of the test `shared`, and the guarantee for backups."""
    done = subprocess.run(
        [*prefix, STRONGROOM, "backup", "check-target", "--target=far", "--config", site.first.config_path, "--json"],
        capture_output=True,
        text=True,
        timeout=WAIT_TIMEOUT_S,
        check=False,
    )
    report = json.loads(done.stdout)
    [shared] = [row for row in report["locations"][0]["tests"] if row["name"] == "shared"]
    return done.returncode, shared["result"], report["guarantees"][0]


def test_the_cluster_names_the_cause_until_the_storage_is_shared(site):
    cluster, odd = site.cluster, site.nodes[1]
    odd.prefix = with_own_disk(site)
    cluster.start()
    finding = wait_for(lambda: cluster.findings().get(FINDING), "the finding")
    assert "does not see backups that other members see" in finding["text"]
    printed = cluster.strongroom("backup", "status", check=False).stdout
    assert "NOT SHARED" in printed and REMEDY in printed
    assert check_target(site)[:2] == (UNMET, "failed")

    for node in cluster.nodes:
        assert node.stop() == 0
    shutil.copytree(site.own_disk, site.target, dirs_exist_ok=True)
    odd.prefix = []
    cluster.start()
    wait_for(lambda: "NOT SHARED" not in cluster.strongroom("backup", "status", check=False).stdout, "the repair")


def test_a_deletion_is_not_mistaken_for_it(site):
    site.run()
    # Each member finds the second loss in a later check than the first.
    for count in 1, 2:
        site.cluster.strongroom("backup", "create")
        min(site.target.glob("*/full/*.srm")).unlink()
        wait_for(
            lambda count=count: f"MISSING: {count} " in site.cluster.strongroom("backup", "status", check=False).stdout,
            "the loss to be found",
        )
    assert not any("is not shared" in node.log() for node in site.nodes)


def test_check_target_compares_this_machine_with_the_catalog(site):
    assert check_target(site)[:2] == (0, "not tested")  # the cluster is not running yet
    site.run()
    assert check_target(site)[:2] == (0, "ok")
    code, result, backups = check_target(site, *with_own_disk(site))
    assert (code, result, backups["result"]) == (UNMET, "failed", "no")
    assert "the target is not shared" in backups["text"] and REMEDY in backups["remedy"]
