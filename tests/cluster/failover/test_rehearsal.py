# SPDX-License-Identifier: Apache-2.0
"""Tests promotions beside a running primary region that shares only the backup target (decisions 0137 and 0200)."""

import contextlib
import itertools
import json
import shutil

import pytest

from harness import messages
from harness.audit import cluster as audited
from harness.backup.disasters import undo_takeover
from harness.backup.recover import RecoverySource, recover
from harness.backup.remainders import discard, wait_inherited
from harness.backup.restore import BackedUpCluster, listing, time_between_writes
from harness.backup.site import Site
from harness.backup.takeover import SERVED_SINCE, accept_losses, losses, wait_announced
from harness.cluster import WAIT_TIMEOUT_S, free_port, wait_for
from harness.erasure.cluster import PATTERN, erase, put, record_wipes, records, restore_new_cluster, wait_complete
from harness.failover import EXIT_SUPERSEDED, call, new_decision, promote, rejected_promotion, step, wait_leaderless
from harness.runbook import Runbook, blocks


@pytest.fixture
def deployment(tmp_path):
    made = BackedUpCluster(tmp_path, size=1, standbys=1)
    primary, standby = nodes = list(made.nodes)
    primary.backup["claim_timeout"] = "15s"  # so that a loaded machine does not make it silent
    audited.configure(nodes)
    try:
        made.cluster.start()
        put(primary, b"person/1/before", b"1")
        made.copied = made.wait_backed_up()
        wait_for(lambda: standby.status().header.revision >= made.copied, "the standby to catch up")
        yield made
    finally:
        made.cluster.nodes = nodes
        made.cluster.close()


def test_the_restore_of_a_promoted_cluster_names_it_as_the_source(deployment):
    cluster, (primary, standby) = deployment.cluster, deployment.nodes
    index = step(primary, "Status").applied_index
    wait_for(lambda: step(standby, "Status").applied_index >= index, "the standby to catch up")
    primary.kill()
    promoted_id = promote(cluster)["cluster"]
    cluster.nodes = [standby]
    wait_inherited(cluster, primary.stored_cluster_id())
    put(standby, b"later", b"")
    deployment.wait_backed_up()
    wait_announced(deployment.target, promoted_id)
    standby.kill()
    shutil.rmtree(primary.data_dir)
    cluster.nodes = [primary]
    restored = deployment.restore("--rehearsal")
    assert f"source       cluster {promoted_id}" in restored.stdout, restored.stderr
    deployment.start()
    found = cluster.strongroom("audit", "search", "--operation", "restore", check=False)
    assert f"from_cluster={promoted_id}" in found.stdout


def start_isolated(primary, standby):
    """Starts the stopped standby where it and the primary cannot reach each other."""
    standby.peer_port = free_port()
    standby.address_overrides = [{"name": primary.name, "peer_address": f"127.0.0.1:{free_port()}"}]
    standby.write_config()
    standby.start()
    wait_leaderless([standby])


def store_of(node):
    """Returns the ID of the store, as the node reports it to the client libraries."""
    with node.channel() as channel:
        packed = channel.unary_unary("/strongroom.v1.Cluster/MemberStatus")(b"", timeout=WAIT_TIMEOUT_S)
    return int(messages.MemberStatusResponse.FromString(packed).generation.partition("-")[0], 16)


def test_a_running_cluster_allows_only_a_rehearsal(deployment):
    cluster, (primary, standby) = deployment.cluster, deployment.nodes
    peer_port, evidence = standby.peer_port, deployment.path / "evidence.json"
    assert standby.stop() == 0
    disk = standby.data_dir.rename(deployment.path / "disk")
    assert primary.stop() == 0
    primary.client_port = free_port()  # so that the command cannot reach it either
    primary.write_config()
    primary.start()
    for is_first in True, False:
        shutil.copytree(disk, standby.data_dir)
        start_isolated(primary, standby)
        if is_first:
            wait_for(
                lambda: (found := step(standby, "Status")).heartbeat_ms > found.contact_ms + 6000, "a later heartbeat"
            )
            assert f"cluster {primary.stored_cluster_id()} (" in rejected_promotion(cluster)
            with pytest.raises(Exception, match="needs a second certificate"):
                call(standby, "Detach", new_decision([standby]))
        book = Runbook(
            cluster,
            "rehearsal",
            standby,
            STRONGROOM_ENDPOINTS=standby.endpoint,
            REPORT=evidence,
            FAILOVER_CERT=cluster.pki.path("failover.crt"),
            FAILOVER_KEY=cluster.pki.path("failover.key"),
        )
        for block in blocks("rehearsal")[1:]:
            book.run_block(block)
        report = json.loads(evidence.read_text())
        assert (report["rehearsal"], report["revision"]) == ("promotion", deployment.copied)
        assert report["rto_ms"] > 0 and report["rpo_ms"] > 0
        put(standby, b"person/1/rehearsed", b"1")
        assert cluster.status(nodes=[standby]).startswith("rehearsal")
        assert store_of(standby) != store_of(primary), "the clients of production would follow the rehearsal"
        assert standby.stop() == 0
        if is_first:
            shutil.rmtree(standby.data_dir)

    # Production ignores the rehearsal even if the isolation fails.
    standby.peer_port, standby.address_overrides = peer_port, None
    standby.write_config()
    standby.start()
    wait_for(lambda: "cluster id mismatch" in primary.log(), "the primary to reach the rehearsal")
    put(primary, b"person/1/after", b"1")
    cluster.strongroom("backup", "create", nodes=[primary])
    assert ("takeover_unverified", primary.name) not in cluster.findings([primary])
    assert not [name for name in listing(deployment.target) if report["cluster"] in name]


def test_the_evidence_of_a_rehearsal_does_not_pass_for_that_of_production(deployment):
    cluster, (primary, standby) = deployment.cluster, deployment.nodes
    path = deployment.path / "evidence"

    def printed(node, *words):
        return cluster.strongroom(*words, nodes=[node], check=False).stdout

    def verified_report(node):
        path.write_text(printed(node, "audit", "report", "--since", "1s"))
        words = "audit", "verify-report", path, "--cacert", cluster.pki.path("ca.crt"), "--signed-by", fingerprint
        return cluster.strongroom(*words).stdout

    cluster.apply_policy({"erasure.subjects": [PATTERN]})
    put(primary, b"person/2/notes", b"1")
    erase(cluster, "person/2/", "--wait", "0")
    wait_complete(primary, 1)  # only the certificate of a complete erasure is signed
    assert "rehearsal" not in printed(primary, "erase", "certificate", "person/2/")
    fingerprint = json.loads(printed(primary, "audit", "status", "--json"))["log"]["signed_by"]
    assert "rehearsal" not in verified_report(primary)
    assert "rehearsal" not in printed(primary, "audit", "status")
    index = step(primary, "Status").applied_index
    wait_for(lambda: step(standby, "Status").applied_index >= index, "the standby to catch up")
    assert primary.stop() == 0 and standby.stop() == 0
    start_isolated(primary, standby)
    rehearsal_id = promote(cluster, "--rehearsal")["cluster"]
    cluster.nodes = [standby]

    verified = verified_report(standby)
    assert f"checkpoint of cluster {rehearsal_id} " in verified and "\nrehearsal: " in verified
    assert "this cluster is not production" in path.read_text()[:1000]
    assert "  rehearsal  " in printed(standby, "audit", "verify", "--signed-by", fingerprint)

    path.write_text(printed(standby, "erase", "certificate", "person/2/", "--json"))
    signer = json.loads(path.read_text())["signed_by"]
    assert "is a rehearsal" in cluster.strongroom("erase", "verify", path, "--signed-by", signer).stdout


def test_the_report_of_a_rehearsal_has_its_mark_without_an_audit_log(tmp_path):
    with contextlib.closing(Site(tmp_path, claim_timeout="1s")) as site:
        site.run()
        rehearsal, path = site.spare(), tmp_path / "report"
        assert site.restore_on(rehearsal, "--rehearsal").returncode == 0
        rehearsal.start()
        for cluster, options in itertools.product([site.cluster, rehearsal], [[], ["--json"], ["--html"]]):
            path.write_text(cluster.strongroom("audit", "report", *options, check=False).stdout)
            verified = cluster.strongroom("audit", "verify-report", path, "--cacert", cluster.pki.path("ca.crt")).stdout
            assert "no audit checkpoint" in verified and ("\nrehearsal: " in verified) == (cluster is rehearsal)


def test_a_promotion_is_undone_by_an_audited_recovery(deployment):
    cluster, (primary, standby) = deployment.cluster, deployment.nodes
    peer_port = standby.peer_port
    assert standby.stop() == 0
    before = audited.now()  # the gap of a recovery starts at the last entry on the disks
    put(primary, b"person/1/after", b"1")
    start_isolated(primary, standby)
    mistake = promote(cluster, "--force")["cluster"]
    assert primary.wait_exit() == EXIT_SUPERSEDED
    during = audited.now()  # until it exits, the primary can add entries
    cluster.strongroom("backup", "create", nodes=[standby])
    source = RecoverySource(primary)
    source.data_dir = primary.data_dir.rename(primary.dir / "fenced")
    rejected = recover(cluster, primary, [source], "--takeover-key", deployment.key)
    assert rejected.returncode == 1 and f"cluster {mistake} (" in rejected.stderr and "is running" in rejected.stderr
    source.data_dir.rename(primary.data_dir)

    standby.kill()
    cluster.nodes = [primary]
    assert all(mistake in loss for loss in losses(undo_takeover(deployment, [primary])))
    primary.start()
    cluster.wait_ready()
    assert set(records(primary)) == {b"person/1/before", b"person/1/after"}
    [entry] = wait_for(lambda: audited.search(cluster, "--operation", "restore"), "the audit entry")
    assert entry["certificate"].startswith("local:")
    for moment in (before, during):  # only the successor has the entries of its time
        found = cluster.strongroom("audit", "search", "--since", moment, "--until", moment, check=False)
        assert ("may have dropped entries" in found.stderr) == (moment == during)
    cluster.strongroom("backup", "create")
    restored = deployment.restore("--rehearsal", "--to", deployment.path / "restored")
    assert f"source       cluster {primary.stored_cluster_id()}" in restored.stdout, restored.stderr
    discard(cluster, mistake)
    standby.peer_port, standby.address_overrides = peer_port, None
    cluster.nodes.append(standby)
    standby.write_config()
    cluster.strongroom("node", "rebuild", "--config", standby.config_path)
    standby.start()
    cluster.strongroom("member", "wait", standby.name)


@pytest.fixture
def promoted(tmp_path):
    """The primary is down, and the standby has been promoted and has deleted its subject keys."""
    made = BackedUpCluster(tmp_path, size=1, standbys=1)
    primary, standby = made.all = list(made.nodes)
    primary.backup["claim_timeout"] = "2s"
    for node in made.all:
        node.subjects = [PATTERN]
        node.write_config()
    try:
        made.cluster.start()
        made.wait_backed_up()
        put(primary, b"person/1/notes", b"right")
        put(primary, b"person/2/notes", b"right")
        made.before = time_between_writes()
        put(primary, b"person/1/notes", b"wrong")
        made.wait_backed_up()
        index = step(primary, "Status").applied_index
        wait_for(lambda: step(standby, "Status").applied_index >= index, "the standby to catch up")
        primary.kill()
        promote(made.cluster)
        made.cluster.nodes = [standby]
        wait_inherited(made.cluster, primary.stored_cluster_id())
        yield made
    finally:
        made.cluster.nodes = made.all
        made.cluster.close()


def test_a_restore_to_a_time_before_the_failover_uses_the_successors_keys(promoted):
    primary, standby = promoted.all
    record_wipes(promoted.cluster)
    erase(promoted.cluster, "person/2/", "--wait", "0")
    wait_complete(standby, 1)
    for _ in range(32):  # as many retired keys as an incremental backup lists
        promoted.cluster.strongroom("key", "rotate", "backup")
    promoted.cluster.strongroom("backup", "create")
    promoted.cluster.strongroom("hold", "place", "person/1/", "--case", "claim", "--reason", "case 17")
    put(standby, b"later", b"")
    promoted.wait_backed_up()
    wait_announced(promoted.target, standby.stored_cluster_id())
    standby.kill()
    old = primary.stored_cluster_id()
    shutil.rmtree(primary.data_dir)
    promoted.cluster.nodes = [primary]
    restored = promoted.restore("--rehearsal", "--cluster", old, "--at", promoted.before)
    assert restored.returncode == 0, restored.stderr
    assert records(promoted.start()) == {b"person/1/notes": b"right"}
    assert "case 17" in promoted.cluster.strongroom("hold", "list").stdout

    restored = accept_losses(restore_new_cluster(promoted, "--cluster", old, "--at", promoted.before), SERVED_SINCE)
    assert restored.returncode == 0, restored.stderr
    assert records(promoted.start()) == {b"person/1/notes": b"right"}
    assert "case 17" in promoted.cluster.strongroom("hold", "list").stdout


def test_a_promotion_is_undone_from_a_disk_that_has_not_seen_it(promoted):
    cluster, (primary, standby) = promoted.cluster, promoted.all
    standby_cluster = f"{standby.status().header.cluster_id:016x}"
    wait_announced(promoted.target, standby_cluster)
    standby.kill()
    cluster.nodes = [primary]
    assert f"cluster {standby_cluster} (" in str(losses(undo_takeover(promoted, [primary])))
    primary.start()
    cluster.wait_ready()
    cluster.strongroom("backup", "create")
