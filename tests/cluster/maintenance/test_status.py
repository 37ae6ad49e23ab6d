# SPDX-License-Identifier: Apache-2.0
"""Tests the findings and the exit code of `strongroom status`, and the members while a node's information is incomplete."""

import json
import re
import signal
import urllib.request
from contextlib import closing

from harness.admin import admin
from harness.backup.local import backup_cluster as backup_cluster
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.runbook import blocks
from harness.stock import Load


def wait_healthy(cluster):
    return cluster.strongroom("status", "--wait-timeout", str(WAIT_TIMEOUT_S - 10)).stdout


def follow_runbook(cluster):
    (command,) = blocks("troubleshooting")
    return cluster.strongroom(*command.split()[1:], check=False)


def page_findings(node):
    return {(one["name"], one["subject"]): one for one in json.loads(admin(node, "/status")[1])["findings"]}


def test_the_command_and_the_page_show_what_is_wrong_under_load(backup_cluster):
    backups = backup_cluster(full_interval="1d")
    cluster = backups.cluster
    backups.target.rmdir()
    cluster.start()
    leader, (follower, dead) = cluster.wait_leader(), cluster.followers()
    with Load([leader, follower], writers=2, readers=1, pause_s=0.02) as load:
        cluster.strongroom("member", "add", "n4", "--zone", "a", "--peer-address", "127.0.0.1:9", "--learner")
        dead.kill()
        expected = {("backup_failing", "far"), ("member_unclaimed", "n4"), ("member_down", dead.name)}
        wait_for(
            lambda: set(found := cluster.findings()) == expected and found == page_findings(follower),
            lambda: f"the same findings: {cluster.findings()}, {page_findings(follower)}",
        )
        # Until a backup has failed, the finding has the failure of the announcement instead.
        wait_for(lambda: "are failing" in page_findings(follower)["backup_failing", "far"]["text"], "a failed backup")
        shown = follow_runbook(cluster)
        assert shown.returncode == 8 and re.search(r"^revision +\d+$", shown.stdout, re.M)
        assert re.search(
            r"backups to far are failing: .*No such file.*\n +remedy +run `strongroom backup status`", shown.stdout
        )
        assert re.search(r"^n4 .* not joined ", shown.stdout, re.M)

        backups.target.mkdir()
        dead.start()
        cluster.strongroom("member", "remove", "n4")
        assert "health            healthy" in wait_healthy(cluster)
    assert load.written and load.failures == []


def test_without_a_quorum_the_reachable_node_reports_what_it_knows(cluster):
    cluster.put("a", "1")
    assert "notice    n1 makes no backups" in wait_healthy(cluster)
    survivor, dead, hung = cluster.nodes
    assert cluster.get("a", nodes=[survivor]) == "1"  # so its revision no longer changes
    revision = survivor.status().header.revision
    dead.kill()
    hung.process.send_signal(signal.SIGSTOP)
    expected = {("no_leader", "n1"), ("member_down", "n2"), ("member_down", "n3")}
    wait_for(lambda: expected <= set(page_findings(survivor)), "the node to miss the others")
    shown = follow_runbook(cluster)
    assert (
        shown.returncode == 8
        and "critical  n1 has no leader" in shown.stdout
        and "n2 is unreachable from n1" in shown.stdout
    )
    assert re.findall(r"^n\d .* voter +(.*?)  ", shown.stdout, re.M) == [
        f"up, revision {revision}",
        "no response",
        "no response",
    ]
    assert cluster.strongroom("status", "--wait-timeout", "1", check=False).returncode == 8


def test_a_finding_of_one_node_is_reported_through_any_endpoint(cluster):
    first, _, last = cluster.nodes
    last.config_path.write_text("wrong: 1\n")
    cluster.strongroom("cluster", "reload", check=False)
    wait_for(lambda: ("reload_rejected", "n3") in cluster.findings([first]), "the finding")
    assert ("reload_rejected", "n3") in page_findings(last)


def test_member_progress_is_null_until_a_leader_reports_it(tmp_path):
    with closing(Cluster(tmp_path, 3)) as cluster:
        cluster.bootstrap()
        cluster.nodes[0].start()
        wait_for(cluster.nodes[0].status, "the node to respond")
        status = cluster.members()
        assert status["progress_age_ms"] is None
        assert all(member["up"] is member["lag_entries"] is None for member in status["members"].values())


def test_the_first_report_of_a_new_leader(tmp_path):
    with closing(Cluster(tmp_path, 3, election_timeout_ms=1500)) as cluster:
        cluster.start()
        old, others = cluster.wait_leader(), cluster.followers()
        old.kill()
        # Only the node whose metrics are checked below, because the report may reach the other one first.
        members = wait_for(
            lambda: (found := cluster.members(others[:1])["members"])[old.name]["up"] is False and found,
            "the old leader to be reported as down",
        )
        assert all(members[node.name]["up"] for node in others)
        assert members[old.name]["lag_entries"] is None
        assert members[old.name]["version"] == members[others[0].name]["version"] != ""
        with urllib.request.urlopen(f"http://127.0.0.1:{others[0].admin_port}/metrics") as page:
            assert page.read().count(b"strongroom_member_lag_entries{") == 2


def test_an_id_keeps_its_leading_zeros_and_is_accepted_without_them(tmp_path):
    member_id = "00110b2d7b69f433"  # derived from the names of the cluster and the member
    with closing(Cluster(tmp_path, 1, name="zero-5")) as cluster:
        cluster.start()
        [node] = cluster.nodes
        cluster.wait_caught_up()
        for status in json.loads(admin(node, "/status")[1]), json.loads(cluster.status("--json")):
            assert status["member_id"] == status["leader"] == status["members"][0]["id"] == member_id
            assert status["cluster_id"] == f"{node.status().header.cluster_id:016x}"
        error = cluster.strongroom("cluster", "move-leader", "absent", check=False).stderr
        for text in cluster.status(), error, node.log(), admin(node, "/metrics")[1]:
            assert set(re.findall(f"0*{member_id[2:]}", text)) == {member_id}
        for form in member_id, member_id[2:]:
            assert "already the leader" in cluster.strongroom("cluster", "move-leader", form).stdout


def different_fields(page, command):
    """Returns the names of the fields of `command`, at any depth, that `page` lacks or has with another value."""
    names = set()
    for name, value in command.items():
        if name in ("members", "targets"):
            by_name = {one["name"]: one for one in page[name]}
            names = names.union(*(different_fields(by_name[one["name"]], one) for one in value))
        elif isinstance(value, dict):
            names |= different_fields(page[name], value)
        elif name not in page:
            names.add(name)
        elif page[name] != value and name not in ("progress_age_ms", "match_index"):  # these advance in an idle cluster
            names.add(f"the value of {name}")
    return names


def test_the_admin_port_sorts_members_by_name(cluster):
    assert [member["name"] for member in json.loads(admin(cluster.nodes[0], "/status")[1])["members"]] == [
        "n1",
        "n2",
        "n3",
    ]


def test_the_admin_port_has_the_json_of_the_command_without_the_fields_for_clients(backup_cluster):
    backups = backup_cluster(full_interval="1d")
    cluster, node = backups.cluster, backups.nodes[0]
    cluster.start()
    backups.wait_full_backups(1)

    def differences():
        command = {
            **json.loads(cluster.status("--json", nodes=[node])),
            "backup": backups.command("status", nodes=[node]),
        }
        return different_fields(json.loads(admin(node, "/status")[1]), command)

    merged = {"healthy", "responses"}
    for_clients = {
        "client_urls",
        "rehearsal",
        "fingerprint",
        "retired_fingerprints",
        "url",
        "generation",
        "store",
        "superseded",
        "blocks_erasures",
        "prefix_id",
        "prefix_conflict",
        "restorable_from_ms",
        "restorable_until_ms",
        "claimed_sequence",
        "failed_ms",
    }
    wait_for(
        lambda: differences() == merged | for_clients,
        lambda: f"equal outputs: {differences() ^ (merged | for_clients)}",
    )
