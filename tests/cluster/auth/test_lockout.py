# SPDX-License-Identifier: Apache-2.0
"""One administrator causes no lasting outage: a lockout is repaired without a second one, and members keep their addresses."""

import contextlib
import signal

from harness.audit.cluster import search
from harness.audit.report import Report
from harness.auth.protected import ProtectedCluster
from harness.cluster import free_port, wait_for
from harness.settings import configure

PASSWORD = "Twelve-ch4rs"


def pending_codes(cluster):
    return [action["confirmation_code"] for action in cluster.run("officer", "pending list")]


def confirm_on(node, codes):
    configure(node, {"cluster.confirmed_actions": codes})
    node.process.send_signal(signal.SIGHUP)


def succeeds(cluster, client, line, **options):
    return cluster.strongroom(*line.split(), client=client, check=False, **options).returncode == 0


def test_a_voter_confirms_the_repairs_of_the_last_administrator(tmp_path):
    with contextlib.closing(ProtectedCluster(tmp_path)) as cluster:
        [node] = cluster.nodes
        node.administrators = ["root", "officer"]
        node.write_config()
        cluster.start()
        cluster.run("app", "put person/1/notes kept")
        cluster.run("rota", "put rota/monday ann")
        original, hostile = tmp_path / "original.yaml", tmp_path / "hostile.yaml"
        original.write_text(node.policy_path.read_text())
        hostile.write_text(original.read_text().replace("auth:\n", "auth:\n  password_min_length: 128\n"))
        for line in (
            f"policy apply {hostile}",
            "user delete app",
            "role delete care",
            "identity revoke app",
            "user revoke-role rota rota",
        ):
            assert "pending_id" not in cluster.run("root", line)[0]

        cluster.run("officer", "identity revoke root")
        for line in "identity reinstate root", f"policy apply {original}", "identity reinstate app":
            [request] = cluster.run("officer", line)
            assert "other than its requester" in cluster.error("officer", f"pending confirm {request['pending_id']}")
        unwanted, *repairs = pending_codes(cluster)
        # The node goes through the actions in order, so it has skipped the first once the others are gone.
        mistyped = unwanted.split("-")[0] + "-" + repairs[0].split("-")[1]
        confirm_on(node, [mistyped, *repairs])
        wait_for(lambda: pending_codes(cluster) == [unwanted], "the repairs")
        wait_for(lambda: succeeds(cluster, "app", "get person/1/notes"), "the application to be served")
        cluster.run("rota", "get rota/monday")

        wait_for(
            lambda: succeeds(cluster, "officer", "user passwd app", env={"STRONGROOM_NEW_PASSWORD": PASSWORD}),
            "the old login rules",
        )
        confirm_on(node, pending_codes(cluster)[1:])
        wait_for(lambda: pending_codes(cluster) == [unwanted], "the password")
        cluster.run("rota", "get person/1/notes", env={"STRONGROOM_USER": "app", "STRONGROOM_PASSWORD": PASSWORD})
        entries = search(cluster, "--operation", "pending.confirm,auth.user_password", client="officer")
        assert [entry["certificate"] for entry in entries if "confirmed_by" in entry["detail"]] == [node.name] * 4

        cluster.run("officer", f"pending cancel {unwanted.split('-')[0]}")
        report = Report(cluster, client="officer")
        report.expect("grants", "not verifiable", "A voter's configuration confirmed 3 actions.")
        assert f"1 reinstatement in the period, by officer and the configuration of {node.name}," in report.conclusion(
            "grants"
        )


def test_one_administrator_cannot_replace_a_working_address(tmp_path):
    with contextlib.closing(ProtectedCluster(tmp_path, 3)) as cluster:
        cluster.start()
        first, _, moved = cluster.nodes
        # This name leads to the member for now, as one that a thief controls would.
        update = f"member update {moved.name} --force --peer-address "
        assert "still responds" in cluster.error("root", f"{update}localhost:{moved.peer_port}", nodes=[first])

        assert moved.stop() == 0
        moved.peer_port = free_port()
        alias = f"localhost:{first.peer_port}"
        moved.address_overrides = [{"name": first.name, "peer_address": alias}]
        moved.write_config()
        moved.start()
        wait_for(lambda: succeeds(cluster, "root", update + moved.peer_address, nodes=[first]), "the new address")
        cluster.wait_ready()
        wait_for(
            lambda: succeeds(cluster, "root", f"member update {first.name} --peer-address {alias}", nodes=[moved]),
            "the listed address",
        )

        # A follower's confirmation reaches the leader.
        cluster.run("root", "user grant-role rota care")
        confirm_on(cluster.followers()[0], pending_codes(cluster))
        wait_for(lambda: pending_codes(cluster) == [], "the confirmation")
