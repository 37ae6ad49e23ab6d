# SPDX-License-Identifier: Apache-2.0
"""Tests membership changes with etcdctl and strongroom, including those that must be rejected."""

import re
import shutil
import subprocess

from harness.cluster import Cluster, Pki, wait_for
from harness.command import cli_json
from harness.members import add, etcdctl_add


def etcd_members(cluster, **options):
    """Returns the members by hexadecimal ID."""
    listed = cluster.etcdctl_json("member", "list", **options)["members"]
    return {f"{member['ID']:016x}": member for member in listed}


def test_etcdctl(cluster):
    """Follows a member's life cycle: it is added, started as a learner, moved, promoted, and removed."""
    for i in range(50):
        cluster.put(f"key/{i}", str(i))
    initial_members = list(cluster.nodes)
    node = cluster.new_node("n4", "a")
    member_id = etcdctl_add(cluster, node, "--learner")
    # Each list comes from the local state of any member, which may lag.
    listed = wait_for(lambda: etcd_members(cluster).get(member_id), "the member to be listed")
    assert listed["peerURLs"] == [f"https://{node.peer_address}"] and listed["isLearner"]
    assert "name" not in listed  # no node has claimed the member slot yet
    result = cluster.etcdctl("member", "promote", member_id, check=False)
    assert result.returncode != 0 and "in sync with leader" in result.stderr

    node.start()
    wait_for(
        lambda: etcd_members(cluster, nodes=initial_members).get(member_id, {}).get("name") == "n4",
        "the member slot to be claimed",
    )
    assert cli_json(cluster, "member", "wait", "n4") == [{"done": "ready", "name": "n4"}]
    assert cli_json(
        cluster, "member", "update", "n4", "--peer-address", f"localhost:{node.peer_port}", nodes=initial_members
    ) == [{"done": "updated", "name": "n4", "id": member_id}]
    cluster.wait_caught_up()
    local = cluster.etcdctl("get", "key/49", "--consistency=s", "--print-value-only", nodes=[node])
    assert local.stdout == "49\n"
    cluster.etcdctl("member", "promote", member_id, nodes=initial_members)
    wait_for(
        lambda: not etcd_members(cluster, nodes=initial_members)[member_id].get("isLearner", False),
        "the member to be listed as a voter",
    )
    cluster.wait_ready()
    assert cluster.get("key/49", nodes=[node]) == "49"
    result = cluster.etcdctl("member", "promote", member_id, nodes=initial_members, check=False)
    assert result.returncode != 0 and "can only promote a learner" in result.stderr

    cluster.etcdctl("member", "remove", member_id, nodes=initial_members)
    assert node.wait_exit() != 0
    assert "removed" in node.log()
    wait_for(lambda: member_id not in etcd_members(cluster, nodes=initial_members), "the member to leave the list")
    result = cluster.etcdctl("member", "remove", member_id, nodes=initial_members, check=False)
    assert result.returncode != 0 and "not found" in result.stderr
    again = node.run_once()
    assert again.returncode != 0 and "removed" in again.stderr
    cluster.untrack(node)
    cluster.still_serves()


def test_an_unclaimed_member_slot_does_not_block_another_join(cluster):
    """An operator adds two members and starts only one. The other, added with etcdctl, has no name yet."""
    output = cluster.etcdctl("member", "add", "later", "--peer-urls=https://127.0.0.1:1").stdout
    later = re.search(r"Member +([0-9a-f]+) added to cluster", output).group(1)
    node = cluster.new_node("n4", "b", cluster.dir / "token")
    add(cluster, node, "--token-file", cluster.dir / "token")
    node.start()
    cluster.strongroom("member", "wait", "n4")
    cluster.etcdctl("member", "remove", later)
    cluster.still_serves()


def test_a_new_member_catches_up_with_a_leader_that_joined_later(cluster):
    """The new member applies the first membership, which lacks the leader, long before the one that includes it."""
    for _ in range(40):
        cluster.etcdctl("put", "large", stdin="x" * 1000000)
    for name, zone in (("n4", "a"), ("n5", "b")):
        node = cluster.new_node(name, zone, cluster.dir / f"token-{name}")
        add(cluster, node, "--token-file", cluster.dir / f"token-{name}")
        node.start()
        cluster.strongroom("member", "wait", name)
        cluster.wait_ready()
        cluster.strongroom("cluster", "move-leader", name)
    cluster.still_serves()


def test_a_new_voter_starts_as_a_learner(cluster):
    """Without --learner, a member is promoted automatically. It does not count toward the quorum until then."""
    node = cluster.new_node("n4", "b", cluster.dir / "token")
    result = add(cluster, node, "--token-file", cluster.dir / "token")
    assert "zones survivable falls from 1 to 0" in result.stderr
    output = result.stdout
    assert "added    n4" in output
    token = (cluster.dir / "token").read_text().strip()
    assert len(token) == 64 and token not in output
    assert (cluster.dir / "token").stat().st_mode & 0o777 == 0o600
    member = wait_for(lambda: cluster.members()["members"].get("n4"), "the member to be listed")
    assert member["desired_role"] == "voter" and member["role"] != "voter" and not member["started"]
    for i in range(20):  # only the existing voters count
        cluster.put("while-waiting", str(i))
    node.start()
    cluster.strongroom("member", "wait", "n4")
    assert cluster.members([node])["members"]["n4"]["role"] == "voter"  # the others may learn of it later
    cluster.wait_ready()
    cluster.still_serves()
    # The token does not appear in any log.
    for other in cluster.nodes:
        assert token not in other.log()


def test_the_leader_can_be_removed(cluster):
    leader = cluster.wait_leader()
    assert cli_json(cluster, "member", "remove", leader.name, "--force")[0]["done"] == "removed"
    assert leader.wait_exit() != 0
    cluster.untrack(leader)
    wait_for(lambda: leader.name not in cluster.members()["members"], "the member to leave the list")
    cluster.still_serves()


def replace(cluster, initial_member):
    """Replaces an initial member with one that is not in the configuration files of the others."""
    node = cluster.new_node("n4", initial_member.zone, cluster.dir / "token")
    add(cluster, node, "--token-file", cluster.dir / "token")
    node.start()
    cluster.strongroom("member", "wait", "n4")
    cluster.strongroom("member", "remove", initial_member.name, "--force")
    initial_member.wait_exit()
    cluster.untrack(initial_member)
    cluster.wait_caught_up()
    return node


def test_a_restarted_node_finds_a_member_that_just_joined(cluster):
    """Of three voters, one is down, one has just joined, and the third has not yet flushed that change to its state.
    The last two need each other for a quorum."""
    first, second, third = cluster.nodes
    assert first.stop() == 0
    shutil.copytree(first.data_dir / "state", cluster.dir / "state")
    first.start()
    cluster.wait_ready()
    wait_for(lambda: cluster.members([first])["has_progress"], "the node to receive the members' progress")
    replace(cluster, third)
    cluster.put("key", "of three")
    second.kill()
    first.kill()
    shutil.rmtree(first.data_dir / "state")
    shutil.copytree(cluster.dir / "state", first.data_dir / "state")
    first.start()
    wait_for(lambda: cluster.can_read(first), "the two running members to serve")
    assert cluster.get("key", nodes=[first]) == "of three"
    second.start()
    cluster.wait_ready()
    cluster.still_serves()


def test_a_restarted_node_finds_a_member_that_is_being_removed(cluster):
    """Of three voters, one is down, and the removal of another must wait for it. The third knows the departing
    member only from the replicated membership, and needs its vote to lead."""
    first, second, third = cluster.nodes
    leaving = replace(cluster, third)
    second.kill()
    wait_for(lambda: not cluster.members([first])["members"][second.name]["up"], "the node to be reported as down")
    cluster.strongroom("member", "remove", "n4", "--force", nodes=[first])
    assert "n4" not in cluster.members([first])["members"]
    # The others would drop their links to it, and so lose the quorum.
    taken = cluster.strongroom(
        "member",
        "add",
        "n5",
        "--zone",
        "c",
        "--peer-address",
        leaving.peer_address,
        "--force",
        "--timeout",
        "1",
        nodes=[first],
        check=False,
    )
    assert taken.returncode != 0 and "n5" not in cluster.members([first])["members"]
    cluster.put("key", "while it leaves", nodes=[first])

    assert first.stop() == 0
    first.start()
    wait_for(lambda: cluster.can_read(first), "the two running members to serve")
    assert cluster.get("key", nodes=[first]) == "while it leaves"
    assert leaving.is_running()
    second.start()
    assert leaving.wait_exit() != 0
    cluster.untrack(leaving)
    cluster.still_serves()


def test_a_change_that_reduces_zone_tolerance_is_rejected(cluster):
    first, second, third = cluster.nodes
    result = cluster.strongroom("member", "remove", first.name, check=False)
    assert result.returncode == 1
    assert "FAILED_PRECONDITION" in result.stderr and "zone" in result.stderr
    result = cluster.etcdctl("member", "remove", cluster.members()["members"][first.name]["id"], check=False)
    assert result.returncode != 0 and "zone" in result.stderr
    assert len(cluster.members()["members"]) == 3

    first.kill()
    for node in second, third:  # each applies the rules to its own copy of the leader's report
        wait_for(
            lambda node=node: not cluster.members([node])["members"][first.name]["up"],
            "the node to be reported as down",
        )
    for verb in (["member", "drain"], ["member", "remove"]):
        result = cluster.strongroom(*verb, second.name, nodes=[third], check=False)
        assert result.returncode == 1 and "FAILED_PRECONDITION" in result.stderr, result.stderr
    cluster.check_alive()
    # The drain can be forced, which is logged with the caller's name.
    assert cli_json(cluster, "member", "drain", second.name, "--force", nodes=[third])[0]["done"] == "draining"
    assert second.wait_exit() == 0
    assert 'actor="app"' in second.log() and "rule overridden" in second.log()
    first.start()
    second.start()
    cluster.wait_ready()


def test_an_unsafe_stop_is_logged_but_never_rejected(cluster):
    first, second, third = cluster.nodes
    first.kill()
    wait_for(lambda: not cluster.members([second])["members"][first.name]["up"], "the node to be reported as down")
    assert second.stop() == 0
    assert "rule overridden" in second.log()
    first.start()
    second.start()
    cluster.wait_ready()


def test_names_and_addresses_are_unique(cluster):
    node = cluster.new_node("n4", "a")
    result = cluster.strongroom("member", "add", "n1", "--zone", "a", "--peer-address", node.peer_address, check=False)
    assert result.returncode == 1 and "name" in result.stderr
    result = cluster.strongroom(
        "member", "add", "n4", "--zone", "a", "--peer-address", cluster.nodes[0].peer_address, check=False
    )
    assert result.returncode == 1 and "already exists" in result.stderr
    result = cluster.strongroom("member", "add", "N4", "--zone", "a", "--peer-address", node.peer_address, check=False)
    assert result.returncode == 1 and "INVALID_ARGUMENT" in result.stderr
    cluster.untrack(node)


def test_only_the_intended_node_can_claim_a_member_slot(cluster, tmp_path):
    token_file = tmp_path / "token"
    node = cluster.new_node("n4", "a", token_file)
    # There is no member slot yet.
    token_file.write_text("0" * 64 + "\n")
    token_file.chmod(0o600)
    result = node.run_once()
    assert result.returncode != 0 and "rejected by the member" in result.stderr, result.stderr
    token_file.unlink()
    add(cluster, node, "--token-file", token_file)
    # The token is wrong.
    right = token_file.read_text()
    token_file.write_text("0" * 64 + "\n")
    result = node.run_once()
    assert result.returncode != 0 and "token" in result.stderr, result.stderr
    # The certificate is from another CA.
    token_file.write_text(right)
    other = Pki(tmp_path / "foreign")
    other.node("n4", node.address)
    config = node.config()
    config["peer"]["tls"] = {
        "certificate": other.path("n4.crt"),
        "private_key": other.path("n4.key"),
        "ca": cluster.pki.path("ca.crt"),
    }
    node.write_config(config)
    node.start()
    wait_for(
        lambda: 'component=join msg="failed to join the cluster; retrying"' in node.log(), "the join to be rejected"
    )
    node.kill()
    assert not (node.data_dir / "joined").exists()
    node.write_config()
    # The intended node joins.
    node.start()
    cluster.strongroom("member", "wait", "n4")
    cluster.wait_ready()
    # The token cannot be used again.
    thief = cluster.new_node("n5", "a", token_file)
    result = thief.run_once()
    assert result.returncode != 0
    cluster.untrack(thief)
    cluster.still_serves()


def test_another_clusters_data_is_rejected(cluster, tmp_path):
    node = cluster.nodes[0]
    (tmp_path / "other").mkdir()
    other = Cluster(tmp_path / "other", 1, name="other")
    try:
        other.start()
        assert other.nodes[0].stop() == 0
        assert node.stop() == 0
        node.data_dir.rename(tmp_path / "mine")
        other.nodes[0].data_dir.rename(node.data_dir)
        master_key = node.master_key_path.read_bytes()
        node.master_key_path.chmod(0o600)
        node.master_key_path.write_bytes(other.nodes[0].master_key_path.read_bytes())
        result = node.run_once()
        assert result.returncode == 1 and "cluster" in result.stderr, result.stderr
        node.data_dir.rename(tmp_path / "theirs")
        (tmp_path / "mine").rename(node.data_dir)
        node.master_key_path.write_bytes(master_key)
        node.start()
        cluster.wait_ready()
    finally:
        other.close()


def make_expired(pki, name):
    """Returns the path of a certificate that is correct except that it expired a day ago."""
    request = pki.dir / f"{name}.csr"
    extensions = pki.dir / f"{name}.ext"
    extensions.write_text(f"subjectAltName=DNS:{name},IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth\n")
    subprocess.run(
        ["openssl", "req", "-new", "-key", pki.path(f"{name}.key"), "-subj", f"/CN={name}", "-out", request],
        check=True,
        capture_output=True,
    )
    subprocess.run(
        [
            "openssl",
            "x509",
            "-req",
            "-in",
            request,
            "-CA",
            pki.path("ca.crt"),
            "-CAkey",
            pki.path("ca.key"),
            "-CAcreateserial",
            "-days",
            "-1",
            "-extfile",
            extensions,
            "-out",
            pki.dir / f"{name}-expired.crt",
        ],
        check=True,
        capture_output=True,
    )
    return pki.path(f"{name}-expired.crt")


def test_an_expired_certificate_is_rejected(cluster):
    """The other members reject it, the reason is logged, and the cluster keeps serving."""
    node = cluster.followers()[0]
    assert node.stop() == 0
    config = node.config()
    expired = make_expired(cluster.pki, node.name)
    config["peer"]["tls"] = {**config["peer"]["tls"], "certificate": expired}
    node.write_config(config)
    node.start()
    others = [other for other in cluster.nodes if other is not node]
    wait_for(lambda: "expired" in node.log() or not node.is_running(), "the node to log the reason")
    assert "certificate" in node.log() and "expired" in node.log()
    cluster.put("without-it", "1", nodes=others)
    node.kill()
    node.write_config()
    node.start()
    cluster.wait_ready()
