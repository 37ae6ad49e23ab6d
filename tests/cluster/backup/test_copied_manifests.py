# SPDX-License-Identifier: Apache-2.0
"""Tests that inherited manifests, copied from another target, hide no remainder (decision 0210)."""

import shutil

import pytest

from harness.backup.access import back_up_changes, run
from harness.backup.remainders import superseded, wait_inherited
from harness.backup.site import Site, unreachable
from harness.backup.takeover import UNREACHABLE_TARGET, accept_losses
from harness.cluster import wait_for
from harness.erasure.cluster import PATTERN, put


@pytest.fixture
def site(tmp_path):
    made = Site(tmp_path)
    made.first.subjects = [PATTERN]
    yield made
    made.close()


def sequence(target, kind):
    return max((path.name for path in target.glob(f"*/{kind}/**/*.srm")), default="").partition("-")[0]


def test_copies_with_higher_sequences_hide_no_remainder(site):
    cluster, second = site.cluster, site.add_target("second")
    first, later = site.first.backup["targets"]
    site.first.backup["targets"] = [first]
    site.run()
    put(site.first, b"person/1/notes", b"gout")
    for _ in range(8):  # the first target gets ahead
        run(cluster, "backup create")
        back_up_changes(cluster)
    cluster.apply_policy({"backup.targets": [first, later]})
    run(cluster, "backup create")
    back_up_changes(cluster)
    assert site.first.stop() == 0
    stale = site.copy_target("stale")
    cluster.start()
    run(cluster, "hold place person/1/ --case claim --reason lawsuit")
    old = site.first.stored_cluster_id()
    site.first.kill()
    shutil.rmtree(site.target)
    stale.rename(site.target)  # only the second target has the hold
    new = site.spare()
    with unreachable(second):
        assert accept_losses(site.restore_on(new), UNREACHABLE_TARGET).returncode == 0

    assert all(sequence(site.target, kind) > sequence(second, kind) for kind in ("full", "incremental"))
    for manifest in site.target.glob(f"{old}/**/*.srm"):
        copy = second / manifest.relative_to(site.target)
        if not copy.exists():
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(manifest, copy)
    new.start()
    assert wait_for(lambda: superseded(new, old, "second"), "the survey")["remainder"] == "unread"
    assert wait_for(lambda: superseded(new, old), "the survey")["remainder"] == "none"


@pytest.mark.parametrize("renamer", ["old cluster", "new cluster"])
def test_a_renamed_target_has_no_remainder(site, renamer):
    def rename(cluster):
        cluster.apply_policy({"backup.targets": [{"name": "renamed", "url": site.url}]})
        run(cluster, "backup remove-target far", "backup create")

    site.run()
    put(site.first, b"person/1/notes", b"gout")
    run(site.cluster, "backup create")
    back_up_changes(site.cluster)
    if renamer == "old cluster":
        rename(site.cluster)
    old = site.first.stored_cluster_id()
    site.first.kill()
    new = site.restored()
    if renamer == "new cluster":
        rename(new)
    wait_inherited(new, old, "renamed")
