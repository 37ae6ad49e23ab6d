# SPDX-License-Identifier: Apache-2.0
"""Tests certificate expiration. Warnings start 30 days ahead, and nodes load new certificates without a restart,
even after all certificates have expired."""

import json
import re
import shutil
import subprocess
import time

import pytest

from harness.admin import admin
from harness.audit.report import Report
from harness.auth.tls import can_call, connect, is_served
from harness.cluster import STRONGROOM, Cluster, wait_for
from harness.faults import inject as faults

DAY_S = 86400
VALID_DAYS = 825  # the default validity of `strongroom cert`
RENEWED_DAYS = 3000  # for renewed certificates: valid by both the nodes' clocks and the test's clock


@pytest.fixture
def with_clocks(tmp_path):
    """Three nodes with their own CA. `go_to(days)` sets their wall clocks that many days ahead."""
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
    return next(
        one["days_left"] for one in status["certificates"] if (one["port"], one["certificate"]) == (port, certificate)
    )


def renew(cluster, name, *, before_key=lambda: None):
    """Replaces a certificate and its key in place. Calls before_key between the two."""
    fresh = cluster.dir / f"fresh-{name}"
    fresh.mkdir()
    for file in ("ca.crt", "ca.key"):
        shutil.copy(cluster.pki.path(file), fresh)
    kind = ["create-client", name] if name == "app" else ["create-node", name, "--ip", "127.0.0.1"]
    subprocess.run(
        [STRONGROOM, "cert", *kind, "--dir", fresh, "--days", str(RENEWED_DAYS)], check=True, capture_output=True
    )
    (fresh / f"{name}.crt").replace(cluster.pki.path(f"{name}.crt"))
    before_key()
    (fresh / f"{name}.key").replace(cluster.pki.path(f"{name}.key"))


def test_a_new_one_day_certificate_causes_no_warning(one_node):
    node = one_node.nodes[0]
    for kind in ("crt", "key"):
        (one_node.pki.dir / f"n1.{kind}").unlink()
    one_node.pki.make("create-node", "n1", "--ip", "127.0.0.1", "--days", "1")
    one_node.start()
    wait_for(lambda: "certificate_lifetime_seconds" in admin(node, "/metrics")[1], "the metrics")
    expires, lifetime = map(
        int, re.findall(r'_seconds\{port="peer",certificate="own"\} (\d+)', admin(node, "/metrics")[1])
    )
    assert abs(expires - time.time() - 86400) < 600 and 86400 <= lifetime <= 2 * 86400
    assert "[!]" not in admin(node, "/readyz?verbose")[1]
    assert Report(one_node).sections["tls"]["result"] == "proved"


def test_certificates_that_expire_soon_are_reported(with_clocks):
    node = with_clocks.nodes[0]
    # The days left are rounded down, and the cluster can start within the second in which its certificates were
    # issued. The half days keep the result independent of that.
    with_clocks.go_to(0.5)
    assert days_left(node, "client") == VALID_DAYS - 1 and days_left(node, "client", "ca") == 3649
    assert "[!]" not in admin(node, "/readyz?verbose")[1]
    with_clocks.go_to(VALID_DAYS - 19.5)
    assert days_left(node, "peer") == 19
    status, page = admin(node, "/readyz?verbose")
    assert status == 200 and "[!]the certificate of the client port expires in 19 days\n" in page
    wait_for(lambda: "the certificate of the peer port expires in 19 days" in node.log(), "a warning")
    assert "the certificate of the client port expires in 19 days" in with_clocks.status()
    assert {("certificate_expiring", f"n{i}/peer/own") for i in (1, 2, 3)} <= set(with_clocks.findings([node]))
    with_clocks.go_to(VALID_DAYS - 14.1)
    assert Report(with_clocks, env=node.environment).sections["tls"]["result"] == "proved"  # by the node's clock
    with_clocks.go_to(VALID_DAYS - 13.9)
    report = Report(with_clocks, env=node.environment)
    assert report.results("tls", "has less than 14 days left") == ["not met"] * 3  # the CA is not reported
    for one in with_clocks.nodes:
        report.expect("tls", "not met", f"CN={one.name}")


def test_new_certificates_are_loaded_without_a_restart(with_clocks):
    """Every port reloads its files. A new certificate whose key has not arrived yet does not stop the node."""
    with_clocks.go_to(VALID_DAYS - 5)
    first, *others = with_clocks.nodes
    renew(
        with_clocks,
        first.name,
        before_key=lambda: wait_for(
            lambda: "keeping the previous ones" in first.log(), "the certificate without its key to be rejected"
        ),
    )
    for node in others:
        renew(with_clocks, node.name)
    for node in with_clocks.nodes:
        wait_for(
            lambda node=node: min(days_left(node, "client"), days_left(node, "peer")) > 2000,
            "both ports to load the new files",
        )
    assert "[!]" not in admin(with_clocks.nodes[0], "/readyz?verbose")[1]
    renew(with_clocks, "app")
    with_clocks.go_to(VALID_DAYS + 5)  # the old certificates have expired
    leader = with_clocks.wait_leader()
    leader.kill()  # forces new handshakes on all of its peer links
    leader.start()
    with_clocks.wait_ready()
    with_clocks.still_serves()


def test_connections_end_when_their_certificate_expires(with_clocks):
    with_clocks.pki.make("create-client", "brief", "--days", "1")
    brief, lasting = (with_clocks.tls_context(name, alpn=()) for name in ("brief", "app"))
    port = with_clocks.nodes[0].client_port
    first, unaffected = connect(brief, port), connect(lasting, port)
    resumed = connect(brief, port, first.session)
    assert resumed.session_reused
    with_clocks.go_to(2)
    assert not is_served(first) and not is_served(resumed) and is_served(unaffected)
    with_clocks.go_to(VALID_DAYS + 1)
    wait_for(lambda: all(admin(node, "/readyz")[0] != 200 for node in with_clocks.nodes), "the peer links to close")


def test_recovery_after_all_certificates_have_expired(with_clocks):
    """Follows the runbook on nodes that have lost their peer links and that clients cannot reach."""
    with_clocks.put("before", "1")
    with_clocks.go_to(VALID_DAYS + 1)
    restarted, *others = with_clocks.nodes
    restarted.kill()
    restarted.start()  # a restart does not help
    wait_for(lambda: "certificate has expired" in restarted.log(), "the node to log the reason")
    assert not any(can_call(node) for node in with_clocks.nodes)
    with_clocks.strongroom("cert", "renew", "--dir", with_clocks.pki.dir, "--days", str(RENEWED_DAYS))
    with_clocks.wait_ready()
    assert with_clocks.get("before") == "1"
    with_clocks.still_serves()
    # Each port polls its own files, and the old certificates are still valid by the test's clock.
    wait_for(
        lambda: all(days_left(node, "client") > 0 for node in with_clocks.nodes), "the client ports to load the files"
    )
    assert all(node.process.poll() is None for node in others)
