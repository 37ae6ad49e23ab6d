# SPDX-License-Identifier: Apache-2.0
"""Certificates end: it is told from 30 days on, and new ones are taken without a restart, also on the
morning after all of them have ended."""

import json
import re
import shutil
import subprocess
import time

import pytest

from harness.admin import admin
from harness.audit.report import Report
from harness.auth.tls import can_call
from harness.cluster import STRONGROOM, Cluster, wait_for
from harness.faults import inject as faults
from harness.runbook import Runbook

DAY_S = 86400
GOOD_FOR = 825  # days, of what strongroom cert makes
DAYS = 3000  # of new ones: good by the clocks of the nodes and by ours


@pytest.fixture
def dated(tmp_path):
    """Three nodes whose wall clocks can be set: pass(days). The certificates are theirs alone."""
    cluster = Cluster(tmp_path, 3)
    faults.give_clocks(cluster)

    def go_to(days):
        for node in cluster.nodes:
            faults.set_clock(node, days * DAY_S)
    cluster.go_to = go_to
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.close()


def days_left(node, port, certificate="own"):
    status = json.loads(admin(node, "/status")[1])
    return next(one["days_left"] for one in status["certificates"] if (one["port"], one["certificate"]) == (port, certificate))


def make_again(cluster, name, *, key_waits_s=0):
    """As the runbook does: new files in the places of the old, the key possibly later."""
    fresh = cluster.dir / f"fresh-{name}"
    fresh.mkdir()
    for file in ("ca.crt", "ca.key"):
        shutil.copy(cluster.pki.path(file), fresh)
    kind = ["create-client", name] if name == "app" else ["create-node", name, "--ip", "127.0.0.1"]
    subprocess.run([STRONGROOM, "cert", *kind, "--dir", fresh, "--days", str(DAYS)], check=True,
                   capture_output=True)
    for kind in ("crt", "key"):
        (fresh / f"{name}.{kind}").replace(cluster.pki.path(f"{name}.{kind}"))
        time.sleep(key_waits_s if kind == "crt" else 0)


def test_a_new_certificate_for_a_day_needs_no_renewal(one_node):
    node = one_node.nodes[0]
    for kind in ("crt", "key"):
        (one_node.pki.dir / f"n1.{kind}").unlink()
    one_node.pki.make("create-node", "n1", "--ip", "127.0.0.1", "--days", "1")
    one_node.start()
    wait_for(lambda: "certificate_lifetime_seconds" in admin(node, "/metrics")[1], "the metrics")
    expires, lifetime = map(int, re.findall(r'_seconds\{port="peer",certificate="own"\} (\d+)', admin(node, "/metrics")[1]))
    assert abs(expires - time.time() - 86400) < 600 and 86400 <= lifetime <= 2 * 86400
    assert "[!]" not in admin(node, "/readyz?verbose")[1]
    assert Report(one_node).sections["tls"]["result"] == "ok"


def test_certificates_that_end_soon_are_told(dated):
    node = dated.nodes[0]
    assert days_left(node, "client") == GOOD_FOR - 1 and days_left(node, "client", "ca") == 3649
    assert "[!]" not in admin(node, "/readyz?verbose")[1]
    dated.go_to(GOOD_FOR - 20)
    assert days_left(node, "peer") == 19
    status, page = admin(node, "/readyz?verbose")
    assert status == 200 and "[!]the certificate of the client port expires in 19 days\n" in page
    wait_for(lambda: "the certificate of the peer port expires in 19 days" in node.log(), "a warning")
    assert "the certificate of the client port expires in 19 days" in dated.strongroom("status").stdout
    assert any("peer port" in warning for warning in dated.members()["warnings"])
    dated.go_to(GOOD_FOR - 14.1)
    assert Report(dated, env=node.environment).sections["tls"]["result"] == "ok"  # by the node's clock
    dated.go_to(GOOD_FOR - 13.9)
    evidence = Report(dated, env=node.environment)
    assert evidence.results("tls", "has less than 14 days left") == ["attention"] * 3  # not the CA
    for one in dated.nodes:
        evidence.expect("tls", "attention", f"CN={one.name}")


def test_new_certificates_are_taken_without_a_restart(dated):
    """On every port; a certificate whose key has not come yet is no reason to stop."""
    dated.go_to(GOOD_FOR - 5)
    for node in dated.nodes:
        make_again(dated, node.name, key_waits_s=6 if node is dated.nodes[0] else 0)
    for node in dated.nodes:
        wait_for(lambda node=node: min(days_left(node, "client"), days_left(node, "peer")) > 2000,
                 "new files to be taken, by one port after the other")
    assert "keeping the previous ones" in dated.nodes[0].log()
    assert "[!]" not in admin(dated.nodes[0], "/readyz?verbose")[1]
    make_again(dated, "app")
    dated.go_to(GOOD_FOR + 5)  # the old ones have ended
    leader = dated.wait_leader()
    leader.kill()  # all links to it are made anew
    leader.start()
    dated.wait_ready()
    dated.still_serves()


def test_the_morning_after_all_certificates_have_ended(dated):
    """The runbook, with nodes that have lost their links and cannot be reached."""
    dated.put("before", "1")
    dated.go_to(GOOD_FOR + 1)
    restarted, *others = dated.nodes
    restarted.kill()
    restarted.start()  # what an operator tries first does not help
    wait_for(lambda: "certificate has expired" in restarted.log(), "the reason to be told")
    assert not any(can_call(node) for node in dated.nodes)
    for node in dated.nodes:
        Runbook(dated, "certificates", node, NAME=node.name, ADDRESS="127.0.0.1",
                DAYS=DAYS, PKI=dated.pki.dir, CERTIFICATE=dated.pki.path(f"{node.name}.crt"),
                PRIVATE_KEY=dated.pki.path(f"{node.name}.key")).run()
    make_again(dated, "app")
    dated.wait_ready()
    assert dated.get("before") == "1"
    dated.still_serves()
    assert all(days_left(node, "client") > 0 for node in dated.nodes)
    assert all(node.process.poll() is None for node in others)
