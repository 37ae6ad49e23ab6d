# SPDX-License-Identifier: Apache-2.0
"""Tests names that are bound to keys, revocation by name, and the authors of changes."""

import hashlib
import json
import pathlib
import shutil
import signal
import subprocess

import pytest

from harness.admin import page
from harness.audit import cluster as audited
from harness.auth.tls import connect, is_served
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, wait_for
from harness.command import cli_json, next_line
from harness.erasure.cluster import PATTERN
from harness.initialized import NODES, Initialized, run, stack as stack
from harness.policy import parse
from harness.settings import configure

PASSWORD = "Twelve-ch4rs"
LOGIN = {"STRONGROOM_USER": "ann", "STRONGROOM_PASSWORD": PASSWORD}


def call(cluster, client, line, **options):
    return cli_json(cluster, *line.split(), client=client, **options)


def error_of(cluster, client, line, **options):
    done = cluster.strongroom(*line.split(), client=client, check=False, **options)
    assert done.returncode != 0, done.stdout
    return done.stderr


def confirm_all(cluster):
    for action in call(cluster, "officer", "pending list"):
        call(cluster, "officer", f"pending confirm {action['id']}")


def request_policy(cluster, client, section, **settings):
    policy = parse(cluster.strongroom("policy", "show", client=client).stdout)
    policy[section].update(settings)
    (cluster.dir / "edited.yaml").write_text(json.dumps(policy))
    return call(cluster, client, f"policy apply {cluster.dir}/edited.yaml")[0]["pending_id"]


def issue_again(cluster, name, stem):
    """Does what the holder of the CA can: STEM.crt gets this name, and a new key."""
    directory = cluster.dir / stem
    directory.mkdir()
    for file in "ca.crt", "ca.key":
        shutil.copy(cluster.pki.path(file), directory)
    cluster.strongroom("cert", "create-client", name, "--dir", directory)
    for suffix in "crt", "key":
        shutil.copy(directory / f"{name}.{suffix}", cluster.pki.path(f"{stem}.{suffix}"))


def connection(cluster, stem):
    return connect(cluster.tls_context(stem, alpn=()), cluster.nodes[0].client_port)


def wait_closed(*connections):
    wait_for(lambda: not any(map(is_served, connections)), "the node to close the connections")


@pytest.fixture
def site(one_node):
    """The administrators root and officer, and the privacy officer ann, who has a password and may use all keys."""
    for name in "root", "officer", "ann":
        one_node.pki.client(name)
    one_node.auth, one_node.caller = {"required": True}, "root"
    [node] = one_node.nodes
    node.administrators, node.subjects, node.grace_period_ms = ["root", "officer"], [PATTERN], None
    audited.configure(one_node.nodes)
    one_node.start()
    for line in (
        "user add ann",
        "role add care",
        "role add privacy-officer",
        "role grant-permission care readwrite person/ --prefix",
        "user grant-role ann care",
        "user grant-role ann privacy-officer",
    ):
        call(one_node, "root", line, env={"STRONGROOM_NEW_PASSWORD": PASSWORD})
        confirm_all(one_node)
    return one_node


def test_the_ca_cannot_issue_a_bound_name(site):
    issue_again(site, "officer", "forged")
    [made] = call(site, "root", f"cert binding officer {site.pki.path('officer.crt')}")
    assert request_policy(site, "root", "cluster", public_keys=[made["binding"]])
    forged, honest = connection(site, "forged"), connection(site, "officer")
    assert forged
    confirm_all(site)
    error_of(site, "forged", "pending list --timeout 2")
    wait_closed(forged)
    assert is_served(honest) and not connection(site, "forged")
    assert request_policy(site, "root", "cluster", public_keys=[])
    assert site.nodes[0].stop() == 0
    site.start()
    assert connection(site, "officer") and not connection(site, "forged")


def test_a_revocation_covers_every_credential_of_a_name(site):
    issue_again(site, "ann", "laptop")
    connections = [connection(site, stem) for stem in ("ann", "laptop")]
    assert all(connections)
    revision = call(site, "ann", "put person/1/a b")[0]["revision"]
    with subprocess.Popen(
        [STRONGROOM, "watch", "person/1/a", f"--revision={revision}"],
        stdout=subprocess.PIPE,
        bufsize=0,
        env={**site.environment(), **LOGIN},
    ) as watch:
        try:
            next_line(watch)
            assert "cluster.administrators" in error_of(site, "ann", "identity revoke root")
            assert "check the spelling" in site.strongroom("identity", "revoke", "anne", client="officer").stderr
            assert site.strongroom("identity", "revoke", "ann", client="officer").stderr == ""
            assert watch.wait(WAIT_TIMEOUT_S) != 0
        finally:
            watch.kill()
    wait_closed(*connections)
    assert "authentication failed" in error_of(site, "app", "get person/1/a", env=LOGIN)
    assert [(row["identity"], row["by"]) for row in call(site, "root", "identity list")] == [
        ("anne", "officer"),
        ("ann", "officer"),
    ]

    [request] = call(site, "root", "identity reinstate ann")
    assert "other than its requester" in error_of(site, "root", f"pending confirm {request['pending_id']}")
    assert site.nodes[0].stop() == 0
    site.start()
    assert not connection(site, "laptop")
    confirm_all(site)
    wait_for(lambda: connection(site, "ann"), "the reinstatement")


def test_a_thief_gains_nothing_by_revoking_the_other_administrator(site):
    [node] = site.nodes
    earlier = connection(site, "officer")
    call(site, "root", "identity revoke officer")
    assert request_policy(site, "root", "cluster", administrators=["root"])
    wait_closed(earlier)
    assert "the administrator officer was revoked by root" in page(node, "status")

    earlier = connection(site, "root")
    call(site, "officer", "identity revoke root")
    wait_closed(earlier)
    for line in (
        "identity reinstate root",
        "identity revoke ann",
        "put a b",
        "user delete ann",
        "pending list",
        "emergency open person/1/ --reason theft",
    ):
        assert "administrator is revoked" in error_of(site, "root", line)
    assert "administrator is revoked" in error_of(site, "officer", "identity reinstate officer")
    call(site, "ann", "put person/1/a b")

    site.pki.make("revoke", site.pki.path("root.crt"))
    configure(node, {"client.tls.crl": site.pki.path("ca.crl")})
    node.process.send_signal(signal.SIGHUP)
    wait_for(
        lambda: site.strongroom("identity", "reinstate", "officer", client="officer", check=False).returncode == 0,
        "the cluster to record the CA's revocation",
    )
    assert call(site, "officer", "pending list") == []


def test_a_login_over_another_certificate_names_both_and_is_not_a_second_person(site):
    call(site, "app", "put person/1/a b", env=LOGIN)
    assert [version["author"] for version in call(site, "ann", "history person/1/a")] == ["ann via app"]
    call(site, "app", "erase person/1/ --reason requested --yes", env=LOGIN)
    assert [action["requester"] for action in call(site, "root", "pending list")] == ["ann via app"]
    assert "other than its requester" in error_of(site, "ann", "pending confirm person/1/ --reason checked --yes")
    call(site, "officer", "pending confirm person/1/ --reason checked --yes")


def test_the_keys_of_administrators_never_leave_their_machines(stack):
    for name in "root", "officer":
        assert run("cert", "create-key", name, "--dir=home").returncode == 0
    for keys, reason in (
        (["root=home/root.key"], "neither a public key"),
        (["ann=home/root.pub"], "not NAME=FILE"),
        (["root=home/root.pub", "officer=home/root.pub"], "has the same key"),
    ):
        assert (
            reason
            in run("cluster", "init", "--name=r", "--out=r", *NODES, *(f"--public-key={key}" for key in keys)).stderr
        )
    cluster = Initialized(stack, "--public-key=root=home/root.pub", "--public-key=officer=home/officer.pub")
    encoded = subprocess.check_output("openssl pkey -pubin -in home/root.pub -outform DER".split())
    operator = pathlib.Path("r/operator")
    assert f"root=sha256:{hashlib.sha256(encoded).hexdigest()}" in (operator / "policy.yaml").read_text()
    assert run("cert", "renew", "--dir=r").returncode == 0
    assert sorted(path.stem for path in operator.glob("*.key")) == ["ca", "failover", "recovery"]
    shutil.move(operator / "root.crt", "home")
    assert run("cert", "create-client", "root", f"--dir={operator}").returncode == 0
    cluster.start_all()
    assert cluster.call("home/root", "put", "a", "b").returncode == 0
    assert "revoked" in cluster.root("get", "a", "--timeout=10").stderr

    # The members' own names are no way to stop them.
    for name in cluster.processes:
        assert cluster.call("home/root", "identity", "revoke", name).returncode == 0
    for process in cluster.processes.values():
        process.terminate()
        process.wait(WAIT_TIMEOUT_S)
    cluster.start_all()
    assert cluster.call("home/root", "put", "a", "c").returncode == 0
