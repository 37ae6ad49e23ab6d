# SPDX-License-Identifier: Apache-2.0
"""Runs the runbooks for regions and restores twice on the same machines, with failback, in each kind of layout that
`strongroomd --check` accepts."""

import json
import re
import shutil

import pytest

from harness import members
from harness.admin import wait_durable
from harness.backup.disasters import recover, rejoin, restore, undo_takeover
from harness.backup.restore import BackedUpCluster
from harness.backup.takeover import LATER_WRITES, losses, wait_announced
from harness.cluster import wait_for
from harness.erasure.cluster import PATTERN, erase, put, record_wipes, records, wait_complete
from harness.failover import (
    EXIT_SUPERSEDED,
    lose,
    promote,
    rejected_promotion,
    replicate,
    step,
    wait_leaderless,
    writes,
)
from harness.runbook import Runbook, blocks

# The regions of the voters, and of the initial standbys. Without the latter, one joins later.
LAYOUTS = {
    "three and three": (["primary"] * 3, ["secondary"] * 3),
    "one voter, a standby that joins, and no backups": (["primary"], []),
    "even and unequal numbers in four regions": (["primary", "annex"], ["secondary"] * 3 + ["third"]),
}


@pytest.fixture
def make(tmp_path):
    made = []

    def configure(voters, standbys):
        made.append(BackedUpCluster(tmp_path, size=len(voters), standbys=len(standbys)))
        for node, region in zip(made[0].nodes, voters + standbys):
            node.region, node.subjects = region, [PATTERN]
            node.backup["targets"][0]["region"] = "vault"
            node.backup.update(claim_timeout="2s", allowed_regions=sorted({*voters, *standbys, "vault"}))
            if not standbys:
                node.backup, node.takeover_keys = None, [made[0].public_key]
        for node in made[0].nodes:
            node.write_config()
        return made[0]

    yield configure
    print(*(f"--- {node.name}\n{node.log()[-6000:]}" for node in made[0].nodes), sep="\n")
    made[0].cluster.close()


def run(cluster, block, node=None, **variables):
    Runbook(
        cluster,
        "regions",
        node,
        STRONGROOM_ENDPOINTS=cluster.endpoints(cluster.secondary),
        FAILOVER_CERT=cluster.pki.path("failover.crt"),
        FAILOVER_KEY=cluster.pki.path("failover.key"),
        **variables,
    ).run_block(block)


def switch_over(cluster, block, region):
    cluster.wait_caught_up()
    has_fewer_zones = sum(node.region == region for node in cluster.nodes) < len(cluster.secondary)
    run(cluster, block + " --force" * has_fewer_zones, REGION=region)
    assert cluster.wait_ready().region == region


def fail_over_and_back(cluster, number):
    preview, promotion, export, rebuild, failback = blocks("failover")
    voters = [node for node in cluster.nodes if not cluster.is_standby(node)]
    others = [node for node in cluster.nodes if node not in voters + cluster.secondary]
    for node in others:  # one that is ahead of the source would stop
        node.stop()
    put(cluster.wait_leader(), b"before/%d" % number, b"1")
    replicate(cluster)
    lose(voters)
    for node in others:
        node.start()
    run(cluster, preview)
    run(cluster, promotion)
    put(cluster.secondary[0], b"after/%d" % number, b"1")
    for node in voters:
        node.start()
    for node in voters:
        assert node.wait_exit() == EXIT_SUPERSEDED
    for node in voters:
        lost = node.dir / "lost.jsonl"
        run(cluster, export, node, CONFIG=node.config_path, LOST=lost)
        assert writes(map(json.loads, lost.read_text().splitlines())) == []
        lost.unlink()
        run(cluster, rebuild, node, CONFIG=node.config_path, NAME=node.name)
        shutil.rmtree(*node.dir.glob("data.*"))
    record_wipes(cluster)
    switch_over(cluster, failback, "primary")


def start_cluster(deployment):
    """A promotion lists a target that has nothing of the cluster yet as a loss."""
    deployment.cluster.start()
    if deployment.nodes[0].backup:
        wait_announced(deployment.target, deployment.nodes[0].stored_cluster_id())
    return deployment.cluster


def start(make, layout):
    deployment = make(*LAYOUTS[layout])
    cluster = deployment.cluster
    assert [node.run_once("--check").returncode for node in cluster.nodes] == [0] * len(cluster.nodes)
    start_cluster(deployment)
    cluster.secondary = [node for node in cluster.nodes if node.region == "secondary"]
    if not cluster.secondary:
        cluster.pki.client("failover")
        cluster.pki.client("approver")
        cluster.secondary = [members.join_standby(cluster, "s1", "x")]
    return deployment


@pytest.mark.parametrize("layout", LAYOUTS)
def test_the_runbooks_run_twice(make, layout):
    deployment = start(make, layout)
    cluster, [switchover] = deployment.cluster, blocks("standby")
    for number in (1, 2):
        put(cluster.wait_leader(), b"person/%d/name" % number, b"Ada")
        if cluster.nodes[0].backup:
            deployment.wait_backed_up()
        fail_over_and_back(cluster, number)
        erase(cluster, f"person/{number}/", "--wait", "0")
    for region in ("secondary", "primary"):
        switch_over(cluster, switchover, region)
    wait_complete(cluster.wait_leader(), 2)
    assert sorted(records(cluster.wait_leader())) == [b"after/1", b"after/2", b"before/1", b"before/2"]


@pytest.mark.parametrize(
    "layout, runbook",
    [
        (layout, runbook)
        for layout in LAYOUTS
        for runbook in (restore, recover)
        if LAYOUTS[layout][1] or runbook is recover
    ],
)
def test_a_new_cluster_is_created_twice(make, layout, runbook):
    deployment = start(make, layout)
    cluster, [switchover] = deployment.cluster, blocks("standby")
    voter, standby = cluster.nodes[0], cluster.secondary[0]
    for number, first in enumerate([voter if standby.join else standby, voter], 1):
        put(voter, b"person/%d/name" % number, b"Ada")
        put(voter, b"kept/%d" % number, b"1")
        replicate(cluster)
        if voter.backup:
            deployment.wait_backed_up()
        runbook(deployment, first)
        for node in cluster.nodes:
            cluster.strongroom("member", "wait", node.name)
        if first is standby:
            switch_over(cluster, switchover, "primary")
        record_wipes(cluster)
        erase(cluster, f"person/{number}/", "--wait", "0")
        wait_complete(voter, number)
    assert all(map(cluster.is_standby, cluster.secondary))
    assert sorted(records(voter)) == [b"kept/1", b"kept/2"]


@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_promotion_is_rehearsed_twice(make, layout):
    cluster = start(make, layout).cluster
    standbys = [node for node in cluster.nodes if node.standby]
    evidence = cluster.dir / "evidence.json"
    for number in (1, 2):
        revision = put(cluster.wait_leader(), b"kept/%d" % number, b"1")
        replicate(cluster)
        for node in reversed(cluster.nodes):  # the copies use production's addresses
            assert node.stop() == 0
        for node in standbys:
            shutil.copytree(node.data_dir, node.dir / "disk")
            node.start()
        wait_leaderless(standbys)
        run(cluster, blocks("rehearsal")[1] + " --region secondary")
        run(cluster, blocks("rehearsal")[2], REPORT=evidence)
        assert json.loads(evidence.read_text())["revision"] == revision
        lose(standbys)
        for node in standbys:
            shutil.rmtree(node.data_dir)
            (node.dir / "disk").rename(node.data_dir)
        cluster.start()
    if cluster.nodes[0].backup:
        cluster.strongroom("backup", "create")
    assert sorted(records(cluster.wait_leader())) == [b"kept/1", b"kept/2"]


def undo_a_promotion(deployment, voters, standbys):
    """Returns the ID of the promoted cluster. Its first member's disk stays in the directory of that name."""
    cluster = deployment.cluster
    cluster.wait_caught_up()
    mistake = promote(cluster, "--force", "--region", "secondary")["cluster"]
    for node in voters:
        assert node.wait_exit() == EXIT_SUPERSEDED
    lose(standbys)
    shutil.copytree(standbys[0].data_dir, cluster.dir / mistake)
    undo_takeover(deployment, voters)
    voters[0].start()
    rejoin(deployment, voters[0])
    for node in cluster.nodes:
        cluster.strongroom("member", "wait", node.name, nodes=voters)
    if voters[0].backup:
        wait_for(lambda: cluster.strongroom("backup", "create", nodes=voters, check=False).returncode == 0, "a backup")
    return mistake


@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_promotion_is_undone_twice_and_only_its_own_members_stop(make, layout):
    deployment = start(make, layout)
    cluster = deployment.cluster
    standbys = [node for node in cluster.nodes if node.standby]
    voters = [node for node in cluster.nodes if not node.standby]
    mistakes = [undo_a_promotion(deployment, voters, standbys) for _ in range(2)]
    returning = standbys[0]
    returning.kill()
    for mistake in mistakes:
        shutil.rmtree(returning.data_dir)
        (cluster.dir / mistake).rename(returning.data_dir)
        returning.start()
        assert returning.wait_exit() == EXIT_SUPERSEDED
        cluster.check_alive()
    put(cluster.wait_ready(), b"a", b"1")


def test_the_operator_chooses_if_another_region_is_ahead(make):
    cluster = start_cluster(make(["primary"], ["secondary", "secondary", "third"]))
    n1, s1, s2, s3 = cluster.nodes
    for node in s1, s2:  # after a crash, a standby needs the backup secret in its flushed state to read the target
        wait_durable(node)
    lose([s1, s2])
    put(n1, b"late", b"1")
    replicate(cluster, [s3])
    n1.kill()
    s1.start()
    s2.start()
    wait_leaderless([s1, s2, s3])
    assert "--region. It is third" in promote(cluster, "--dry-run", nodes=[s1])["obstacle"]
    assert "--region. It is third" in rejected_promotion(cluster, nodes=[s1])
    plan = promote(cluster, "--dry-run", "--region", "secondary", nodes=[s1])
    assert plan["obstacle"] == "its losses need your consent" and plan["lost_revisions"] >= 1, plan
    promote(cluster, "--region", "third", nodes=[s1])
    for node in s1, s2:
        cluster.strongroom("member", "wait", node.name, nodes=[s3])
    cluster.strongroom("cluster", "switchover", "--region", "secondary", nodes=[s3])
    assert records(s1) == {b"late": b"1"}


def test_a_promotion_explains_that_a_standby_missed_a_switchover(make):
    cluster = start_cluster(make(["primary"], ["secondary", "third"]))
    n1, s1, s2 = cluster.nodes
    assert s2.stop() == 0
    cluster.strongroom("cluster", "switchover", "--region", "secondary")
    put(s1, b"late", b"1")
    replicate(cluster, [n1])
    s1.kill()
    s2.start()
    wait_leaderless([n1, s2])
    assert "missed a change" in rejected_promotion(cluster, "--wait-timeout", "20", nodes=[n1])
    promote(cluster, "--i-know-they-are-gone", nodes=[n1])
    cluster.strongroom("member", "wait", s2.name, nodes=[n1])
    assert records(n1) == {b"late": b"1"}


def test_erasures_complete_without_a_target_that_only_the_old_region_used(make):
    deployment = make(["primary"], ["secondary"])
    cluster, (n1, s1) = deployment.cluster, deployment.nodes
    (deployment.path / "near").mkdir()
    cluster.start()
    put(n1, b"person/1/name", b"Ada")
    wait_for(lambda: cluster.strongroom("backup", "create", nodes=[n1], check=False).returncode == 0, "a backup")
    replicate(cluster)
    n1.kill()
    promote(cluster)
    cluster.apply_policy(
        {"backup.targets": [{"name": "near", "url": f"file://{deployment.path}/near", "region": "vault"}]}
    )
    wait_for(
        lambda: cluster.strongroom("backup", "remove-target", "far", nodes=[s1], check=False).returncode == 0,
        "the removal",
    )
    record_wipes(cluster)
    erase(cluster, "person/1/", "--wait", "0")
    wait_complete(s1, 1)


def test_check_rejects_a_layout_in_which_a_runbook_would_fail(make):
    n1, s1 = make(["primary"], ["secondary"]).nodes
    n1.config_path.write_text(re.sub(r"  failover_operators:\n(    - .*\n)+", "", n1.config_path.read_text()))
    assert "cluster.failover_operators: required" in n1.run_once("--check").stderr
    s1.region = "primary"
    n1.write_config()
    assert "has a voter" in n1.run_once("--check").stderr
    s1.region = "secondary"
    n1.backup["allowed_regions"].remove("primary")
    n1.write_config()
    assert '"primary" is not in backup.allowed_regions' in n1.run_once("--check").stderr


def test_a_promotion_needs_consent_to_lose_writes_that_the_backups_have(make):
    deployment = make(["primary"], ["secondary"])
    cluster, (n1, s1) = deployment.cluster, deployment.nodes
    cluster.start()
    kept = put(n1, b"a", b"1")
    replicate(cluster)
    assert "still has a quorum" in promote(cluster, "--dry-run")["obstacle"]
    s1.stop()
    put(n1, b"a", b"2")
    last = put(n1, b"a", b"3")
    wait_for(lambda: step(n1, "Status").backed_up_revision == last, "the backup")
    n1.kill()
    s1.start()
    wait_leaderless([s1])
    wait_for(lambda: step(s1, "Status").backed_up_revision, "the standby to read the target")
    plan = promote(cluster, "--dry-run")
    assert (plan["source"], plan["last_revision"], plan["backup_revision"]) == ("s1", kept, last)
    assert (plan["lost_revisions"], plan["obstacle"]) == (2, "its losses need your consent")
    rejected = cluster.strongroom("takeover", "promote", client="failover", check=False)
    assert losses(rejected) == [loss["text"] for loss in plan["losses"]] and f"revision {last}" in losses(rejected)[0]
    assert rejected.returncode == 1 and "use `takeover restore`" in rejected.stdout
    assert step(s1, "Status").round == 0
    promote(cluster, loss=LATER_WRITES)
    assert records(s1) == {b"a": b"1"}


def test_a_promotion_needs_consent_to_lose_writes_that_a_running_member_has(make):
    deployment = make(["primary"] * 2, ["secondary"])
    cluster, (n1, n2, s1) = deployment.cluster, deployment.nodes
    for node in cluster.nodes:
        node.backup = None  # so that only a member has the write
        node.write_config()
    cluster.start()
    put(n1, b"a", b"1")
    replicate(cluster, [s1])
    assert s1.stop() == 0
    last = put(n1, b"a", b"2")
    n2.kill()
    wait_leaderless([n1])  # or the standby would catch up
    s1.start()
    wait_leaderless([s1])
    rejected = cluster.strongroom("takeover", "promote", nodes=[s1], client="failover", check=False)
    assert rejected.returncode == 1 and f"reach revision {last}" in losses(rejected)[0], rejected.stdout
    assert "use `takeover recover`" in rejected.stdout and step(s1, "Status").round == 0
    promote(cluster, nodes=[s1], loss=LATER_WRITES)
    assert records(s1) == {b"a": b"1"}


def test_entries_that_the_source_has_not_applied_are_no_loss(make):
    deployment = make(["primary"], ["secondary"])
    cluster, (n1, s1) = deployment.cluster, deployment.nodes
    cluster.start()
    deployment.wait_backed_up()
    replicate(cluster)
    wait_durable(s1)
    put(n1, b"a", b"1")
    deployment.wait_backed_up()
    replicate(cluster)
    index = step(n1, "Status").last_index
    wait_for(lambda: step(s1, "Status").last_index >= index, "the standby's log")
    lose([n1, s1])
    s1.start()  # from its last flush, which usually precedes the write
    wait_leaderless([s1])
    wait_for(lambda: "running cluster" not in (promote(cluster, "--dry-run")["obstacle"] or ""), "the last heartbeat")
    cluster.strongroom("takeover", "promote", client="failover")
    assert records(s1) == {b"a": b"1"}
