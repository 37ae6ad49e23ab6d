# SPDX-License-Identifier: Apache-2.0
"""Tests that an erasure waits for storage that the cluster no longer uses (decision 0134)."""

import shutil

import pytest

from harness import messages
from harness.audit import cluster as audited
from harness.audit.report import Report
from harness.cluster import wait_for
from harness.erasure.cluster import (
    PATTERN,
    deployment as deployment,
    erase,
    put,
    record_wipes,
    restore_new_cluster,
    send,
    start_with_subjects,
    status,
    wait_complete,
)
from harness.erasure.investigator import Investigator

SUBJECT = "person/1/"


def start(deployment, size):
    cluster = deployment.cluster
    cluster.nodes = cluster.nodes[:size]
    cluster.nodes[0].backup["claim_timeout"] = "2s"
    audited.configure(cluster.nodes)
    start_with_subjects(cluster)
    put(cluster.nodes[0], b"person/1/notes", b"gout")
    deployment.wait_backed_up()
    return cluster, cluster.wait_leader()


def check_waits_for_a_wipe(cluster, node, kind, name):
    assert not erase(cluster, SUBJECT)["complete"]
    Report(cluster).expect("erasure", "not met", f"({kind} {name}) is not recorded as wiped")
    erase(cluster, "person/2/")  # meanwhile, the leader could have completed the first
    assert status(node).state.completed == 0
    assert record_wipes(cluster) == [(kind, name)]
    wait_complete(node, 2)
    Report(cluster).expect_no("erasure", "not recorded as wiped")
    [entry] = audited.search(cluster, "--operation", "erasure.wiped")
    assert name in entry["detail"] and "shredded" in entry["detail"] and entry["certificate"] == "app"


def test_an_erasure_waits_for_a_removed_member(deployment):
    cluster, leader = start(deployment, 3)
    removed = cluster.followers()[0]
    assert removed.stop() == 0
    cluster.nodes.remove(removed)
    cluster.strongroom("member", "remove", removed.name, "--force")
    check_waits_for_a_wipe(cluster, leader, "member", removed.name)
    assert Investigator(deployment.key).read_node(removed).decrypts(SUBJECT.encode())


def test_complete_erasures_are_distinguished_from_more_pending_ones_than_are_listed(deployment):
    cluster, leader = start(deployment, 3)

    def request(*numbers):
        for number in numbers:
            send(leader, messages.EraseRequest(subject=b"person/%d/" % number, reason="article 17"))

    def states(*numbers):
        responses = [send(leader, messages.ErasureQueryRequest(subject=b"person/%d/" % number)) for number in numbers]
        return [response.State.Name(response.state) for response in responses]

    first, second = cluster.followers()
    request(1, 2)
    wait_complete(leader, 2)
    assert first.stop() == 0
    cluster.nodes.remove(first)
    cluster.strongroom("member", "remove", first.name, "--force")
    request(*range(3, 141))
    assert len(status(leader).state.pending) == 128
    assert states(1, 2, 3, 130, 131, 140, 141) == ["COMPLETE"] * 2 + ["DESTROYING"] * 4 + ["NONE"]

    wait_for(lambda: status(leader).destroyed == 140, "the current members to destroy the keys")
    cluster.strongroom("member", "remove", second.name, "--force")
    cluster.nodes.remove(second)
    second.kill()
    request(*range(141, 146))
    [holder] = [one for one in status(leader).former_holders if one.name == first.name]
    cluster.strongroom("erase", "wiped", f"{holder.id:016x}", "--reason", "shredded")
    wait_complete(leader, 140)
    assert states(3, 131, 140, 141, 145) == ["COMPLETE"] * 3 + ["DESTROYING"] * 2
    record_wipes(cluster)
    wait_complete(leader, 145)
    assert states(141, 145) == ["COMPLETE"] * 2


@pytest.mark.parametrize("change", ["removed", "copied to another URL", "replaced"])
def test_an_erasure_waits_for_a_former_location(deployment, change):
    cluster, node = start(deployment, 1)
    old, other = deployment.target, deployment.path / "other"
    assert node.stop() == 0
    if change == "removed":
        other.mkdir()
        node.backup["targets"] = [{"name": "other", "url": f"file://{other}"}]
    elif change == "replaced":
        old = old.rename(other)
        deployment.target.mkdir()
        node.backup["targets"][0]["name"] = "replaced"
    else:
        node.backup["targets"] = [{"name": "copy", "url": f"file://{shutil.copytree(old, other)}"}]
    start_with_subjects(cluster)
    wait_for(lambda: cluster.strongroom("backup", "remove-target", "far", check=False).returncode == 0, "the removal")
    check_waits_for_a_wipe(cluster, node, "location", deployment.url)
    assert Investigator(deployment.key).read_target(old).decrypts(SUBJECT.encode())


def test_the_cluster_destroys_the_keys_at_a_location_that_returns(deployment):
    cluster, node = start(deployment, 1)
    [in_use] = status(node).state.copies
    rejected = cluster.strongroom("erase", "wiped", f"{in_use.id:x}", "--reason", "false", check=False)
    assert "not a former key holder" in rejected.stderr

    assert node.stop() == 0
    unmounted = deployment.target.rename(deployment.path / "unmounted")
    deployment.target.mkdir()
    cluster.start()
    erase(cluster, SUBJECT, "--wait", "0")
    wait_for(lambda: any("mount it" in holder.error for holder in status(node).holders), "the error of the target")
    certificate = cluster.strongroom("erase", "certificate", SUBJECT, check=False).stdout
    assert "target far: NOT destroyed" in certificate and "mount it" in certificate
    assert status(node).state.completed == 0 and node.stop() == 0
    shutil.rmtree(deployment.target)
    unmounted.rename(deployment.target)
    cluster.start()
    wait_complete(node, 1)
    assert not Investigator(deployment.key).read_target(deployment.target).decrypts(SUBJECT.encode())


def test_an_erasure_waits_for_a_member_that_left_before_the_pattern(deployment):
    cluster = deployment.cluster
    for node in cluster.nodes:
        node.backup, node.subjects = None, []
        node.write_config()
    cluster.start()
    removed, node = cluster.followers()
    put(removed, b"person/1/notes", b"gout")
    assert removed.stop() == 0
    node.subjects = [PATTERN]
    node.write_config()
    cluster.nodes.remove(removed)
    cluster.strongroom("member", "remove", removed.name, "--force")
    node.kill()
    node.start()
    cluster.wait_ready()
    send(node, messages.EraseRequest(subject=SUBJECT.encode(), reason="article 17"))
    wait_for(lambda: status(node).destroyed == 1, "the members to destroy the key")
    assert status(node).state.completed == 0
    assert record_wipes(cluster) == [("member", "")]
    wait_complete(node, 1)


def test_an_erasure_waits_for_the_copy_of_an_interrupted_recovery(deployment):
    cluster, node = start(deployment, 1)
    assert node.stop() == 0
    cluster.strongroom(
        "cluster",
        "recover",
        "--report",
        "--config",
        node.config_path,
        "--from-dir",
        f"{node.data_dir}=command:kill -KILL $PPID",
        check=False,
    )
    work = node.data_dir.with_suffix(".recovering")
    assert list(work.rglob("subjects.*"))
    cluster.start()
    erase(cluster, SUBJECT, "--wait", "0")
    wait_for(lambda: str(work) in node.log() or status(node).state.completed, "the warning")
    assert status(node).state.completed == 0
    shutil.rmtree(work)
    wait_complete(node, 1)


def test_a_target_is_no_former_holder_before_the_first_backup_of_a_restored_cluster(deployment):
    _, node = start(deployment, 1)
    assert restore_new_cluster(deployment, "--rehearsal").returncode == 0  # it never makes one
    deployment.start(node.backup)
    assert sorted(holder.name for holder in status(node).former_holders) == ["", node.name]
