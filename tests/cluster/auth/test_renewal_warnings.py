# SPDX-License-Identifier: Apache-2.0
"""Tests that automatic renewal causes no warning, and that a late one does, also for the certificates of clients."""

import contextlib
import json
import pathlib

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.admin import admin
from harness.audit.report import Report
from harness.auth.issuing import create_intermediate, empty_crl, issue
from harness.auth.tls import can_call
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.faults import inject as faults
from harness.settings import configure

HOUR_S, DAY_S = 3600, 86400


@pytest.fixture
def cluster(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 1)) as made:
        faults.give_clocks(made)
        made.start()
        yield made


def age(cluster, name, lifetime_s, share_left):
    left_s = lifetime_s * share_left
    issue(cluster.pki.dir, cluster.pki.path(f"{name}.crt"), age_s=lifetime_s - left_s, left_s=left_s)


def due(node):
    """Returns the ports and clients that are due, without connecting to the client port."""
    certificates = json.loads(admin(node, "/status")[1])["certificates"]
    return {one.get("client", one["port"]) for one in certificates if one["needs_renewal"]}


def expiring(cluster):
    return {subject: one for (name, subject), one in cluster.findings().items() if name == "certificate_expiring"}


@pytest.mark.parametrize("lifetime_s", [DAY_S, 90 * DAY_S, 730 * DAY_S])
def test_only_a_late_renewal_needs_attention(cluster, lifetime_s):
    for name in "n1", "app":
        age(cluster, name, lifetime_s, 0.05)  # the latest point at which Vault Agent renews
    cluster.strongroom("cluster", "reload")
    assert not expiring(cluster)
    assert Report(cluster).sections["tls"]["result"] == "proved"
    assert "due" not in cluster.strongroom("cert", "list", "--dir", cluster.pki.dir).stdout.split()
    for name in "n1", "app":
        age(cluster, name, lifetime_s, 0.015)
    cluster.strongroom("cluster", "reload")
    assert set(expiring(cluster)) == {"n1/client/own", "n1/peer/own", "n1/client/client"}
    assert Report(cluster).sections["tls"]["result"] == "not met"
    assert cluster.strongroom("cert", "list", "--dir", cluster.pki.dir).stdout.split().count("due") == 2


def test_the_warning_about_a_client_ends_when_it_renews_or_leaves(cluster):
    node = cluster.nodes[0]
    age(cluster, "app", 730 * DAY_S, 0.03)
    assert "the certificate of app, or its CA, expires in 21 days" in cluster.status()
    assert 'timestamp_seconds{port="client",certificate="client"}' in admin(node, "/metrics")[1]
    age(cluster, "app", 730 * DAY_S, 0.9)
    assert not expiring(cluster)
    assert 'certificate="client"' not in admin(node, "/metrics")[1]

    age(cluster, "app", 730 * DAY_S, 0.03)
    assert expiring(cluster)
    faults.set_clock(node, 23 * HOUR_S)
    assert due(node) == {"app"}
    faults.set_clock(node, 25 * HOUR_S)  # it may have presented its next certificate to another node
    assert due(node) == set()


def test_a_replica_that_has_renewed_does_not_hide_one_that_has_not(cluster):
    node, path = cluster.nodes[0], pathlib.Path(cluster.pki.path("app.crt"))
    age(cluster, "app", 730 * DAY_S, 0.03)
    old = path.read_text()
    age(cluster, "app", 730 * DAY_S, 0.9)
    new = path.read_text()

    def due_after_call_with(certificate):
        path.write_text(certificate)
        assert can_call(node)
        return due(node)

    assert [due_after_call_with(one) for one in (old, new, old, new)] == [{"app"}, set(), {"app"}, {"app"}]
    faults.set_clock(node, 25 * HOUR_S)
    assert due_after_call_with(new) == set()


def test_an_open_connection_must_show_its_current_certificate(cluster):
    node = cluster.nodes[0]
    age(cluster, "app", DAY_S, 0.05)
    with node.channel() as channel:

        def is_reported():
            rpc_pb2_grpc.KVStub(channel).Range(rpc_pb2.RangeRequest(key=b"k"), timeout=WAIT_TIMEOUT_S)
            return due(node) == {"app"}

        assert not is_reported()
        faults.set_clock(node, HOUR_S // 2)
        wait_for(is_reported, "the warning")


def test_many_due_clients_use_bounded_memory_and_the_first_to_expire_is_named(cluster):
    for number in range(40):
        cluster.caller = f"job{number}"
        cluster.pki.client(cluster.caller)
        age(cluster, cluster.caller, 730 * DAY_S, 0.03 - number / 10000)
        assert can_call(cluster.nodes[0])
    assert "the certificate of job39, or its CA, expires in 19 days (client port; 32 clients" in cluster.status()


def test_an_unknown_certificate_of_the_ca_raises_no_warning(cluster):
    for name in "root", "laptop":
        cluster.pki.client(name)
        age(cluster, name, DAY_S, 0.03)
    cluster.etcdctl("user", "add", "root:a-long-password-1")
    cluster.etcdctl("user", "grant-role", "root", "root")
    cluster.etcdctl("auth", "enable")
    assert cluster.strongroom("get", "k", client="laptop", check=False).returncode != 0
    assert due(cluster.nodes[0]) == set()
    cluster.strongroom("member", "list", client="root")
    assert due(cluster.nodes[0]) == {"root"}


@pytest.mark.parametrize(("name", "subject"), [("n1", "n1/peer/own"), ("app", "n1/client/client")])
def test_a_short_lived_certificate_does_not_hide_its_intermediate(cluster, name, subject):
    issuer, path = cluster.dir / "issuer", pathlib.Path(cluster.pki.path(f"{name}.crt"))
    create_intermediate(cluster.pki.dir, issuer, age_s=1800 * DAY_S, left_s=3 * DAY_S)
    cluster.strongroom("cluster", "reload")
    issue(issuer, path, left_s=DAY_S)
    path.write_text(path.read_text() + (issuer / "ca.crt").read_text())
    cluster.strongroom("cluster", "reload")
    assert subject in expiring(cluster)


def test_a_short_lived_revocation_list_does_not_hide_another(tmp_path):
    lists = tmp_path / "lists.crl"
    with contextlib.closing(Cluster(tmp_path, 1)) as cluster:
        issuer, trusted = tmp_path / "issuer", pathlib.Path(cluster.pki.path("ca.crt"))
        create_intermediate(cluster.pki.dir, issuer, age_s=DAY_S, left_s=1800 * DAY_S)
        lists.write_bytes(empty_crl(cluster.pki.dir, 364 * DAY_S, DAY_S) + empty_crl(issuer, 60, 4 * HOUR_S))
        trusted.write_text(trusted.read_text() + (issuer / "ca.crt").read_text())
        configure(cluster.nodes[0], {"client.tls.crl": lists})
        cluster.start()
        assert "the revocation list of the client port expires in" in cluster.status()
