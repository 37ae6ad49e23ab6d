# SPDX-License-Identifier: Apache-2.0
"""Tests that no command needs the CA's key: each writes signing requests, which the test has signed elsewhere."""

import json
import pathlib
import shutil

import pytest
from cryptography import x509

from harness.auth.issuing import issue
from harness.cluster import wait_for
from harness.initialized import NODES, Initialized, run, stack

__all__ = ["stack"]  # a fixture

RULE = "--certificate-name={name}.records.corp.example"


def must(*words):
    done = run(*words)
    assert done.returncode == 0, done.stderr
    return done


def request_names(path):
    request = x509.load_pem_x509_csr(pathlib.Path(path).read_bytes())
    names = request.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    return request.subject.rfc4514_string(), sorted(str(name.value) for name in names)


def sign_all(ca="company"):
    """Signs and deletes the requests in r, and returns their number."""
    requests = list(pathlib.Path("r").rglob("*.csr"))
    for path in requests:
        issue(ca, path)
        path.unlink()
    return len(requests)


def succeeds(cluster, *words):
    done = cluster.root(*words)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture
def company(stack):
    must("cert", "create-ca", "--dir=company")
    return stack


def test_a_cluster_is_created_renewed_and_grown_without_the_key_of_its_ca(company):
    must("cert", "create-key", "officer", "--dir=own")
    options = ["--csr", "--ca-cert=company/ca.crt", RULE, "--public-key=officer=own/officer.pub", "--json"]
    cluster = Initialized(company, *options)
    assert json.loads(cluster.made.stdout)["requests"] == [
        *(f"r/n{i}/tls/node.csr" for i in (1, 2, 3)),
        *("r/operator/root.csr", "r/operator/failover.csr"),
    ]
    assert not pathlib.Path("r/operator/ca.key").exists() and not pathlib.Path("r/n1/tls/node.crt").exists()
    assert request_names("r/n1/tls/node.csr") == (
        "CN=n1.records.corp.example",
        ["127.0.0.1", "n1.records.corp.example"],
    )
    assert sign_all() == 5
    must("cert", "create-client", "officer", "--dir=own", "--csr")
    issue("company", "own/officer.csr")
    shutil.copy("own/officer.crt", "r/operator")
    cluster.start_all()
    succeeds(cluster, "put", "a", "b")
    assert cluster.call("own/officer", "policy", "show").returncode == 0  # so the request had the bound key

    assert "--csr" in run("cert", "renew", "--dir=r").stderr
    old = pathlib.Path("r/n1/tls/node.crt").read_bytes()
    assert "skipped r/operator/officer.crt" in must("cert", "renew", "--dir=r", "--csr").stderr
    assert sign_all() == 5
    assert pathlib.Path("r/n1/tls/node.crt.1").read_bytes() == old != pathlib.Path("r/n1/tls/node.crt").read_bytes()
    assert "send n2 127.0.0.2\n" in pathlib.Path("r/renew.sh").read_text()
    succeeds(cluster, "cluster", "reload")

    added = succeeds(
        cluster, "member", "add", "n4", "--zone=z1", "--host=db4.corp.example", "--out=r", "--csr", "--learner"
    )
    assert "r/n4/tls/node.csr" in added
    assert request_names("r/n4/tls/node.csr")[1] == ["db4.corp.example", "n4.records.corp.example"]
    assert '"{name}.records.corp.example"' in pathlib.Path("r/n4/strongroom.yaml").read_text()
    uri = "--certificate-name=spiffe://corp.example/{name}"
    succeeds(cluster, "member", "replace", "n4", "n5", "--host=127.0.0.5", "--out=r", "--csr", uri)
    assert request_names("r/n5/tls/node.csr") == ("CN=n5", ["127.0.0.5", "spiffe://corp.example/n5"])


def test_a_cluster_changes_to_a_ca_whose_key_it_never_sees(company):
    cluster = Initialized(company)
    cluster.start_all()
    succeeds(cluster, "put", "a", "b")
    new_ca = pathlib.Path("company/ca.crt").read_text()
    trusted = pathlib.Path("r/operator/ca.crt")  # the nodes' files are links to it
    trusted.write_text(new_ca + trusted.read_text())
    wait_for(lambda: cluster.root("cluster", "reload").returncode == 0, "all nodes to reload")
    must("cert", "renew", "--dir=r", "--csr", "n1", "n2", "n3", "root")
    assert sign_all() == 4
    succeeds(cluster, "cluster", "reload")
    for path in [trusted, *pathlib.Path("r").glob("n*/tls/ca.crt")]:
        path.write_text(new_ca)
    succeeds(cluster, "cluster", "reload")
    assert succeeds(cluster, "get", "a").strip() == "b"
    assert cluster.call("r/operator/officer", "policy", "show", "--timeout=1").returncode != 0


def test_a_request_keeps_the_key_and_the_hosts(company):
    must("cert", "create-node", "n1", "--dir=company", "--ip=10.0.0.1", "--dns=db.corp.example")
    words = ["cert", "create-node", "n1", "--dir=new", "--csr", "--names-from=company/n1.crt", RULE]
    must(*words)
    key = pathlib.Path("new/n1.key").read_bytes()
    must(*words)
    assert pathlib.Path("new/n1.key").read_bytes() == key and pathlib.Path("new/n1.key").stat().st_mode & 0o77 == 0
    assert request_names("new/n1.csr")[1] == ["10.0.0.1", "db.corp.example", "n1.records.corp.example"]
    assert run("cert", "create-node", "n2", "--dir=new", "--csr", "--ip=x").returncode != 0
    assert sorted(path.name for path in pathlib.Path("new").iterdir()) == ["n1.csr", "n1.key"]


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ("--csr", "requires --ca-cert"),
        ("--csr --ca-cert=company/ca.crt --ca-key=company/ca.key", "excludes --ca-key"),
        ("--csr --ca-cert=company/ca.crt", "requires --certificate-name"),
        (f"--csr --ca-cert=company/ca.key {RULE}", "not a CA certificate"),
        ("--certificate-name=db.example", "must contain {name}"),
        ("--certificate-name=n1=db.example", "applies to the member n2"),
    ],
)
def test_bad_options_create_nothing(company, options, error):
    done = run("cluster", "init", "--name=r", "--out=r", *NODES, *options.split())
    assert done.returncode != 0 and error in done.stderr and not pathlib.Path("r").exists()
