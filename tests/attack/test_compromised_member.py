# SPDX-License-Identifier: Apache-2.0
"""Tests that two healthy members keep running when a compromised member sends false claims about them."""

import struct
import subprocess
import zlib

import pytest

from attack.member import MEMBERS, Impostor, forward, frame, message, rejected_count, speak_as
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, wait_for

REMOVED = 1  # one of the rejection codes in Hello
SUPERSEDED = 20  # a field of Envelope


@pytest.fixture
def compromised(cluster):
    """The stopped follower that the attacker impersonates."""
    cluster.wait_ready()
    cluster.put("k", "v")
    compromised = cluster.followers()[0]
    compromised.kill()
    yield compromised


def others(cluster, compromised):
    return [node for node in cluster.nodes if node is not compromised]


def test_a_removal_claim_from_one_member_is_ignored(cluster, compromised):
    rest = others(cluster, compromised)

    def reject(_):
        return {6: b"you were removed", 9: REMOVED}

    with Impostor(cluster, compromised, reject):
        for node in rest:
            wait_for(lambda node=node: "reports that this member was removed" in node.log(), "it to hear the lie")
        assert cluster.get("k") == "v"
        for node in rest:  # the claim was not persisted either
            assert node.stop() == 0
            node.start()
        wait_for(lambda: cluster.leader(), "a leader")
        assert all(node.is_running() for node in rest)
    compromised.start()
    cluster.wait_ready()
    cluster.still_serves()


def test_a_successor_is_ignored_without_standbys(cluster, compromised):
    leader = cluster.wait_leader()
    promotion = b"".join(
        [fixed64(1, leader.status().header.cluster_id), fixed64(2, 1), message({3: "r", 5: 1 << 20}), fixed64(12, 1)]
    )
    before = rejected_count(leader)
    with speak_as(
        cluster,
        compromised.name,
        leader,
        frame(SUPERSEDED, {1: promotion}),
        forward(leader.status().raftTerm, b"garbage"),
    ):
        wait_for(lambda: rejected_count(leader) > before, "it to receive both")
    assert "has a successor" not in leader.log()
    cluster.still_serves()


def fixed64(number, value):
    return struct.pack("<BQ", number << 3 | 1, value)


def test_the_data_of_a_removed_node_can_be_recovered(cluster, compromised, tmp_path):
    node = others(cluster, compromised)[0]
    for one in others(cluster, compromised):
        one.kill()
    mark_removed(node.data_dir / "format", 1)  # removed according to its own log; the data is still readable
    old, node.data_dir = node.data_dir, tmp_path / "new"
    node.write_config()
    report = subprocess.run(
        [
            STRONGROOM,
            "cluster",
            "recover",
            "--config",
            node.config_path,
            "--from-dir",
            f"{old}={node.master_key_path}",
            "--report",
        ],
        capture_output=True,
        text=True,
        timeout=WAIT_TIMEOUT_S,
        check=False,
    )
    assert report.returncode == 0, report.stderr
    assert "most recent is" in report.stdout
    node.data_dir = old
    node.write_config()
    (old / "repair-peers").unlink(missing_ok=True)  # or it would wait for another member to confirm the removal
    again = node.run_once()
    assert again.returncode == 3 and "removed" in again.stderr
    mark_removed(node.data_dir / "format", 0)
    for one in cluster.nodes:
        one.start()
    cluster.wait_ready()
    cluster.still_serves()


def mark_removed(path, how):
    """Sets removed= in DIR/format and updates the checksum on its last line."""
    lines = path.read_text().splitlines(keepends=True)
    text = "".join(f"removed={how}\n" if line.startswith("removed=") else line for line in lines[:-1])
    name = lines[-1].split("=")[0]
    path.write_text(f"{text}{name}={zlib.crc32(text.encode()):08x}\n")


def test_forged_membership_does_not_rename_a_member(cluster, compromised):
    """n2 claims that n3 is named n2 and has an unreachable address."""
    leader = cluster.wait_leader()
    other = next(node for node in others(cluster, compromised) if node is not leader)
    ids = {member["name"]: member["ID"] for member in cluster.etcdctl_json("member", "list")["members"]}
    record = {1: 1 << 40, 2: [message({1: ids[other.name], 2: compromised.name, 3: "z", 4: "127.0.0.1:1", 6: 1, 7: 3})]}
    before = rejected_count(leader)
    lie = frame(MEMBERS, {1: message(record)})
    with speak_as(cluster, compromised.name, leader, lie, forward(leader.status().raftTerm, b"garbage")):
        wait_for(lambda: rejected_count(leader) > before, "it to hear all")
        cluster.put("after", "the lie")
    assert f'"peer removed" member={other.name}' not in leader.log()
    assert "the member's address has changed" not in leader.log()
    compromised.start()
    cluster.wait_ready()
    cluster.still_serves()
