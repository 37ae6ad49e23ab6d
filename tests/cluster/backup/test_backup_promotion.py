# SPDX-License-Identifier: Apache-2.0
"""Tests backups, erasure, and moved audit entries across a promotion, and fencing through the target (decision 0135)."""

import json
import os
import shutil

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import messages
from harness.audit import cluster as audited
from harness.backup.recover import RecoverySource, move, recover
from harness.backup.remainders import wait_inherited
from harness.backup.restore import BackedUpCluster, listing
from harness.backup.takeover import JUST_STOPPED, UNKNOWN_MEMBER, UNREADABLE_BACKUPS, accept_losses
from harness.cluster import WAIT_TIMEOUT_S, free_port, wait_for
from harness.erasure.cluster import PATTERN, erase, method, put, record_wipes, records, wait_complete
from harness.erasure.investigator import Investigator
from harness.failover import EXIT_SUPERSEDED, REVISION_BUMP, lose, promote, step


@pytest.fixture
def deployment(tmp_path, request):
    made = BackedUpCluster(tmp_path, size=getattr(request, "param", 3), standbys=1)
    made.nodes[0].backup["claim_timeout"] = "2s"
    nodes = list(made.nodes)
    yield made
    made.cluster.nodes = nodes
    made.cluster.close()


def backups(cluster):
    return json.loads(cluster.strongroom("backup", "status", "--json").stdout)


def move_audit_entries(deployment):
    """Exceeds the log's budget. Deleting keys that do not exist adds only audit entries."""
    with deployment.cluster.wait_leader().channel() as channel:
        for _ in range(20):
            rpc_pb2_grpc.KVStub(channel).Txn(
                rpc_pb2.TxnRequest(
                    success=[
                        rpc_pb2.RequestOp(
                            request_delete_range=rpc_pb2.DeleteRangeRequest(key=os.urandom(200).hex().encode())
                        )
                        for _ in range(70)
                    ]
                ),
                timeout=WAIT_TIMEOUT_S,
            )
    wait_for(lambda: audited.status(deployment.cluster)["log"]["moved"] > 0, "a move")


def test_backups_and_erasures_continue_after_a_promotion(deployment):
    cluster, [standby], source = deployment.cluster, deployment.cluster.secondary, ("--from", deployment.url)
    n1, n2, n3 = cluster.primary
    for node in cluster.nodes:
        node.subjects = [PATTERN]
    audited.configure(cluster.nodes, budget_bytes=512 * 1024)
    cluster.start()
    for number in (1, 2):
        put(n1, b"person/%d/notes" % number, b"notes of %d" % number)
    move_audit_entries(deployment)
    revision = deployment.wait_backed_up()
    old, old_signer = n1.stored_cluster_id(), backups(cluster)["fingerprint"]
    n3.kill()  # so that the erasure stays pending
    cluster.wait_ready()
    erased = erase(cluster, "person/1/", "--wait", "0")["revision"]
    wait_for(lambda: standby.status().header.revision >= erased, "the standby to have the erasure")
    lose([n1, n2])
    stored = listing(deployment.target / old)

    promote(cluster, "--i-know-they-are-gone")
    cluster.nodes = [standby]
    put(standby, b"person/3/notes", b"notes of 3")
    assert deployment.wait_backed_up() > revision + REVISION_BUMP
    found = backups(cluster)
    new = f"{standby.status().header.cluster_id:016x}"
    assert new != old and found["retired_fingerprints"] == [old_signer]
    assert len(list((deployment.target / new).glob("full/*.srm"))) == 1
    assert listing(deployment.target / old) == stored

    # The successor deletes the old subject keys, and keeps the backups and the audit segments.
    before = deployment.path / "before"
    shutil.copytree(deployment.target / old, before / old)
    verified = cluster.strongroom("backup", "verify", *source, "--recovery-key", deployment.key).stdout
    assert f"using cluster {new}, the successor of cluster {old}, which was signed by {old_signer}" in verified
    restored = deployment.restore("--rehearsal", "--to", deployment.path / "restored")
    assert restored.returncode == 0 and f"source       cluster {new}" in restored.stdout, restored.stderr
    assert "may be forged" not in restored.stdout  # a promotion needs no takeover key
    wait_inherited(cluster, old)
    assert record_wipes(cluster) == [("cluster", "")] + [("member", name) for name in ("n1", "n2", "n3")]
    wait_complete(standby, 1)
    left = Investigator(deployment.key).read_target(deployment.target)
    assert not left.decrypts(b"person/1/") and left.decrypts(b"person/2/")
    assert listing(deployment.target / old) == stored
    entries = audited.search(cluster, *source, "--recovery-key", deployment.key)
    assert [entry["entry"] for entry in entries] == list(range(1, len(entries) + 1))
    assert audited.verify(cluster, *source, "--recovery-key", deployment.key)[0]["first"] == 1

    # An old member that reaches neither a quorum nor the new cluster stops for good.
    standby.kill()
    n3.start()
    assert n3.wait_exit() == EXIT_SUPERSEDED and "has taken over" in n3.log()
    assert n3.run_once().returncode == EXIT_SUPERSEDED

    # Without a backup of the successor, the predecessor is used. A cluster that only claims to be one is not.
    shutil.copytree(deployment.target / "generations", before / "generations")
    planned = cluster.strongroom(
        "backup", "restore", "--dry-run", "--from", f"file://{before}", "--from", deployment.url
    ).stdout
    assert f"cluster {new} (" in planned and "is current, but has no full backup here yet" in planned
    shutil.copytree(deployment.target / new, before / ("f" * 16))
    assert (
        "--cluster ID is required"
        in cluster.strongroom("backup", "restore", "--dry-run", "--from", f"file://{before}", check=False).stderr
    )

    shutil.rmtree(standby.data_dir)
    standby.standby = False
    standby.write_config()  # without the old voters, which are no longer members
    assert deployment.restore().returncode == 0
    assert records(deployment.start()) == {b"person/2/notes": b"notes of 2", b"person/3/notes": b"notes of 3"}
    wait_for(
        lambda: {f"{backup.cluster_id:016x}" for backup in catalog(standby).inherited} == {old, new},
        "both to be inherited",
    )


def catalog(node):
    request = messages.BackupStatusRequest()
    with node.channel() as channel:
        return method(channel, "/strongroom.v1.Backup/Status", request)(request, timeout=WAIT_TIMEOUT_S).catalog


@pytest.mark.parametrize("deployment", [1], indirect=True)
def test_the_announcement_stops_a_running_cluster_that_has_rotated_its_secret_since(deployment):
    cluster, (primary, standby) = deployment.cluster, deployment.nodes
    cluster.start()
    deployment.wait_backed_up()
    cluster.strongroom("key", "rotate", "backup", nodes=[primary])
    wait_for(
        lambda: catalog(primary).retired_keys and not catalog(primary).unconfirmed_keys,
        "the standby to have the second key",
    )
    assert standby.stop() == 0
    cluster.strongroom("key", "rotate", "backup", nodes=[primary])
    assert (len(catalog(primary).retired_keys), catalog(primary).unconfirmed_keys) == (2, 1)
    wait_for(
        lambda: cluster.strongroom("backup", "create", nodes=[primary], check=False).returncode == 0,
        "a backup that the standby cannot decrypt",
    )

    # The two can no longer reach each other.
    standby.peer_port = free_port()
    standby.address_overrides = [{"name": primary.name, "peer_address": f"127.0.0.1:{free_port()}"}]
    standby.write_config()
    standby.start()
    wait_for(standby.status, "the standby to start")
    promote(cluster, "--force", "--i-know-they-are-gone", loss=UNREADABLE_BACKUPS)
    assert primary.wait_exit() == EXIT_SUPERSEDED and "has taken over" in primary.log()

    # A recovered cluster has no lineage that an old member could follow.
    assert len(step(standby, "Status").membership.lineage.promotions) == 1
    standby.kill()
    source = RecoverySource(standby)
    move(standby, "recovered")
    rejected = recover(cluster, standby, [source], "--takeover-key", deployment.key)
    assert accept_losses(rejected, JUST_STOPPED, UNKNOWN_MEMBER).returncode == 0  # its file still lists the old voter
    standby.start()
    wait_for(standby.status, "the recovered node to start")
    found = step(standby, "Status")
    assert not found.lineage.promotions and not found.membership.lineage.promotions
