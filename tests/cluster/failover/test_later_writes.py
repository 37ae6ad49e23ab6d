# SPDX-License-Identifier: Apache-2.0
"""Tests that the consent to a promotion covers exactly the writes that it can lose (decision 0501)."""

import pytest

from harness import failover
from harness.backup.site import Site
from harness.backup.takeover import LATER_WRITES, digest_of, losses
from harness.cluster import wait_for
from harness.erasure.cluster import put, records
from harness.faults import disk


@pytest.fixture
def start(tmp_path):
    """Starts a cluster without backups, so that only its members show later writes."""
    made = []

    def start_site(voters, standbys, prepare=lambda _: None):
        made.append(Site(tmp_path, size=voters, standbys=standbys))
        prepare(made[0].cluster)
        for node in made[0].nodes:
            node.backup = None
            node.write_config()
        made[0].cluster.start()
        return made[0].cluster

    yield start_site
    made[0].close()


def promote(cluster, node, *options):
    return cluster.strongroom("takeover", "promote", *options, nodes=[node], client="failover", check=False)


def test_a_write_that_a_voter_has_not_applied_is_a_loss(start):
    cluster = start(2, 1)
    n1, n2, s1 = cluster.nodes
    failover.replicate(cluster)
    assert s1.stop() == 0
    put(cluster.wait_leader(), b"a", b"acknowledged")
    failover.lose([n1, n2])
    n1.start()  # from its last flush, which usually precedes the write
    s1.start()
    failover.wait_leaderless([n1, s1])
    plan = failover.promote(cluster, "--dry-run", nodes=[s1])
    assert plan["obstacle"] == "its losses need your consent"
    rejected = promote(cluster, s1)
    assert losses(rejected) == [loss["text"] for loss in plan["losses"]]
    assert losses(rejected)[0].endswith(f"entry {failover.step(n1, 'Status').last_index}")
    assert "use `takeover recover`" in rejected.stdout and failover.step(s1, "Status").round == 0
    assert promote(cluster, s1, "--accept", digest_of(rejected, LATER_WRITES)).returncode == 0
    assert records(s1) == {}


@pytest.mark.parametrize("is_forced", [False, True])
def test_a_consent_does_not_cover_a_source_with_a_shorter_log(start, is_forced):
    cluster = start(2, 3)
    n1, n2, s1, s2, s3 = cluster.nodes
    options = ("--force", *failover.second_certificate(cluster)) if is_forced else ()
    failover.replicate(cluster)
    assert s2.stop() == s3.stop() == 0
    put(cluster.wait_leader(), b"a", b"on s1")
    failover.replicate(cluster, [s1])
    assert s1.stop() == 0
    last = put(cluster.wait_leader(), b"b", b"on no standby")
    wait_for(lambda: failover.step(n1, "Status").revision == last, "n1 to apply the write")
    n2.kill()
    failover.wait_leaderless([n1])  # or the standbys would catch up
    for node in s1, s2, s3:
        node.start()
    failover.wait_leaderless([s1, s2, s3])
    digest = digest_of(promote(cluster, s2, *options), LATER_WRITES)
    s1.kill()
    assert digest_of(promote(cluster, s2, *options, "--accept", digest), LATER_WRITES) != digest
    assert failover.step(s2, "Status").round == 0


def test_a_forced_promotion_needs_consent_although_its_source_has_caught_up(start):
    cluster = start(1, 1)
    n1, s1 = cluster.nodes
    options = "--force", *failover.second_certificate(cluster)
    failover.replicate(cluster)
    digest = digest_of(promote(cluster, s1, *options), LATER_WRITES)
    put(n1, b"a", b"does not invalidate the digest")
    assert promote(cluster, s1, *options, "--accept", digest).returncode == 0


def lose_voter_with_s1_ahead(cluster):
    n1, s1, s2, s3 = cluster.nodes
    failover.replicate(cluster)
    assert s2.stop() == s3.stop() == 0
    put(n1, b"a", b"on s1")
    failover.replicate(cluster, [s1])
    n1.kill()
    s2.start()
    s3.start()
    failover.wait_leaderless([s1, s2, s3])


@pytest.mark.parametrize("is_decided", [False, True])
def test_the_writes_of_a_source_that_fails_during_the_promotion_are_a_loss(start, is_decided):
    cluster = start(1, 3)
    _, s1, s2, s3 = cluster.nodes
    lose_voter_with_s1_ahead(cluster)
    decision = failover.new_decision([s1, s2, s3])
    for method in ("Detach", "Decide") if is_decided else ("Detach",):
        for node in s1, s2, s3:
            failover.call(node, method, decision)
    s1.kill()
    options = ("--new-source",) if is_decided else ()
    plan = failover.promote(cluster, "--dry-run", *options, nodes=[s2])
    rejected = promote(cluster, s2, *options)
    assert plan["obstacle"] == "its losses need your consent"
    assert losses(rejected) == [loss["text"] for loss in plan["losses"]]
    digest = digest_of(rejected, LATER_WRITES)
    assert losses(rejected)[0].endswith(f"entry {decision.last_index}")
    done = promote(cluster, s2, *options, "--accept", digest)
    assert done.returncode == 0, done.stdout + done.stderr
    assert records(s2) == {}


@pytest.mark.skipif(disk.missing() is not None, reason=str(disk.missing()))
def test_one_digest_is_enough_if_the_first_source_cannot_detach(start, tmp_path):
    """With --force, both the first source and the one that replaces it have a loss, and the two differ."""
    small = disk.Disk(tmp_path / "disk")

    def prepare(cluster):
        cluster.storage = {"log_segment_bytes": disk.MIB, "disk_reserve_bytes": 8 * disk.MIB}
        cluster.nodes[1].data_dir = small.mountpoint / "data"

    try:
        cluster = start(1, 3, prepare)
        try:
            s2 = cluster.nodes[2]
            options = "--force", *failover.second_certificate(cluster)
            lose_voter_with_s1_ahead(cluster)
            small.fill()
            small.exhaust()
            first = digest_of(promote(cluster, s2, *options), LATER_WRITES)
            second = digest_of(promote(cluster, s2, *options, "--accept", first), LATER_WRITES)
            assert second != first
            done = promote(cluster, s2, *options, "--wait-timeout", "15", "--accept", second)
            assert "--accept" not in done.stderr, done.stderr
            wait_for(lambda: cluster.can_read(s2), "s2 to serve")
        finally:
            cluster.nodes[1].kill()
    finally:
        small.close()
