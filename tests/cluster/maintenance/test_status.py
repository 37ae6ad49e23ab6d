# SPDX-License-Identifier: Apache-2.0
"""Tests `strongroom status` while a node's information is incomplete: after startup and after an election."""

import urllib.request
from contextlib import closing

from harness.cluster import Cluster, wait_for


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
        members = wait_for(lambda: (found := cluster.members(others)["members"])[old.name]["up"] is False and found,
                           "the old leader to be reported as down")
        assert all(members[node.name]["up"] for node in others)
        assert members[old.name]["lag_entries"] is None
        assert members[old.name]["version"] == members[others[0].name]["version"] != ""
        with urllib.request.urlopen(f"http://127.0.0.1:{others[0].admin_port}/metrics") as page:
            assert page.read().count(b"strongroom_member_lag_entries{") == 2
