# SPDX-License-Identifier: Apache-2.0
"""Tests that each superseded cluster becomes a former key holder once, even if no takeover could list it (decision 0506)."""

import contextlib
import json

import pytest

from harness.backup.recover import RecoverySource, backdate, recover
from harness.backup.remainders import UNREAD, discard, wait_inherited, wait_remainder
from harness.backup.site import Site, unreachable
from harness.backup.takeover import accept_losses, losses
from harness.cluster import wait_for
from harness.erasure.cluster import PATTERN, record_wipes
from harness.failover import promote, step


@pytest.fixture
def site(tmp_path):
    made = Site(tmp_path, claim_timeout="1s")
    yield made
    made.close()


def former_clusters(cluster):
    holders = json.loads(cluster.strongroom("erase", "status", "--json").stdout)["former_holders"]
    return sorted(holder["id"] for holder in holders if holder["kind"] == "cluster")


def end_first(site):
    """Backs up a person's record, stops the first cluster, and returns its ID."""
    site.run()
    site.cluster.put("person/1/a", "record")
    site.back_up(site.cluster)
    site.first.kill()
    return site.first.stored_cluster_id()


def end(cluster):
    cluster.nodes[0].kill()
    return cluster.nodes[0].stored_cluster_id()


def accept_all(done):
    done = accept_losses(done, "") if losses(done) else done
    assert done.returncode == 0, done.stdout + done.stderr


def recover_first_without_target(site):
    new = site.spare()
    backdate(site.first.data_dir)
    with unreachable(site.target):
        accept_all(recover(new, new.nodes[0], [RecoverySource(site.first)], "--takeover-key", site.key))
    new.start()
    site.back_up(new)
    return new


def test_the_first_pattern_lists_all_earlier_clusters(site):
    first = end_first(site)
    second = end(site.restored())
    new = site.spare()
    accept_all(site.restore_on(new))
    new.start()
    new.apply_policy({"erasure.subjects": [PATTERN]})
    assert former_clusters(new) == sorted([first, second])


def test_the_first_pattern_lists_a_cluster_that_was_abandoned_before_an_earlier_restore(site):
    first = end_first(site)
    abandoned = site.spare()
    accept_all(site.restore_on(abandoned))
    between = site.restored()
    between.strongroom("backup", "create")  # so that the next restore starts from this cluster
    second = end(between)
    new = site.spare()
    accept_all(site.restore_on(new))
    new.start()
    wait_inherited(new, second)  # the first survey would list it if the pattern came earlier
    new.apply_policy({"erasure.subjects": [PATTERN]})
    assert former_clusters(new) == sorted([first, abandoned.nodes[0].stored_cluster_id(), second])


def test_the_parent_of_a_promotion_and_the_promoted_cluster_are_listed(tmp_path):
    with contextlib.closing(Site(tmp_path, standbys=1, claim_timeout="1s")) as site:
        cluster, (primary, standby) = site.cluster, site.nodes
        site.run()
        index = step(primary, "Status").applied_index
        wait_for(lambda: step(standby, "Status").applied_index >= index, "the standby to catch up")
        primary.kill()
        promoted = promote(cluster)["cluster"]
        cluster.nodes = [standby]
        cluster.apply_policy({"erasure.subjects": [PATTERN]})
        assert former_clusters(cluster) == [primary.stored_cluster_id()]

        cluster.put("person/1/a", "record")
        cluster.strongroom("backup", "create")
        standby.kill()
        new = site.spare()
        accept_all(site.restore_on(new))
        new.start()
        assert former_clusters(new) == sorted([primary.stored_cluster_id(), promoted])


def test_a_takeover_that_brings_the_first_pattern_lists_the_earlier_clusters(site):
    first = end_first(site)
    between = site.restored()
    between.apply_policy({"erasure.subjects": [PATTERN]})
    between.put("person/1/b", "record")
    site.back_up(between)
    second = end(between)
    new = site.spare()
    accept_all(site.restore_on(new, "--cluster", first))
    new.start()
    site.back_up(new)
    assert former_clusters(new) == sorted([first, second])


def test_a_survey_lists_a_signed_cluster_once_and_no_forged_one(site):
    site.first.subjects = [PATTERN]
    first = end_first(site)
    second = end(site.restored())
    for path in list((site.target / "generations").glob(f"*{second}*")):
        path.with_name(path.name.replace(second, "1234567812345678")).write_bytes(path.read_bytes())
    new = recover_first_without_target(site)
    wait_remainder(new, second)
    wait_for(lambda: second in former_clusters(new), "the survey to list the second cluster")
    assert former_clusters(new) == sorted([first, second])

    record_wipes(new)
    discard(new, second, UNREAD)
    wait_inherited(new, second)
    assert former_clusters(new) == []


def test_a_discard_lists_a_cluster_that_has_no_announcement(site):
    site.first.subjects = [PATTERN]
    first = end_first(site)
    second = end(site.restored())
    for path in (site.target / "generations").glob(f"*{second}*"):
        path.unlink()
    new = recover_first_without_target(site)
    wait_remainder(new, second)
    assert former_clusters(new) == [first]
    discard(new, second, UNREAD)
    wait_inherited(new, second)
    assert former_clusters(new) == sorted([first, second])
