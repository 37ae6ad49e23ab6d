# SPDX-License-Identifier: Apache-2.0
"""Tests that a cluster from `strongroom cluster init` is secure from its first call, and that its status page opens
as documented."""

import json
import pathlib
import re
import urllib.request

import pytest
import yaml

from harness.cluster import ROOT
from harness.initialized import NODES, Initialized, openssl, run, stack as stack


def test_a_new_cluster_authenticates_and_audits_from_its_first_call(stack):
    cluster = Initialized(stack, "--audit-reads=person/", "--subjects=person/*/", "--user=care=person/")
    assert run("cert", "create-client", "app", "--dir=r/operator").returncode == 0
    cluster.start_all()
    # The client retries until the first moment at which the cluster serves.
    assert "user name is empty" in cluster.call("r/operator/app", "put", "a", "b").stderr
    assert cluster.call("r/operator/care", "put", "person/1/a", "b").returncode == 0
    assert cluster.call("r/operator/care", "get", "person/1/a").stdout.strip() == "b"
    assert "permission denied" in cluster.root("get", "person/1/a").stderr
    assert cluster.root("policy", "show").stdout.count("8y") == 2  # of the subjects' versions and of the audit log
    entries = [json.loads(line) for line in cluster.root("audit", "search", "--json").stdout.splitlines()]
    assert {"auth.policy", "put", "range"} <= {entry["operation"] for entry in entries}
    assert "person/*/" in cluster.call("r/operator/officer", "erase", "status").stdout
    assert "officer.key to another" in cluster.made.stdout
    assert "auth.required" in cluster.root("auth", "disable").stderr

    def set_password(password):
        return cluster.root("user", "passwd", "root", NEW_PASSWORD=password)

    def log_in(password):
        return cluster.call("r/operator/app", "put", "a", "b", "--user=root", PASSWORD=password)

    assert "authentication failed" in log_in("x").stderr
    assert "12 char" in set_password("Eleven-ch4r").stderr
    assert set_password("only two classes").returncode != 0
    assert "pending confirm 1" in set_password("Twelve-ch4rs").stdout
    assert cluster.call("r/operator/officer", "pending", "confirm", "1").returncode == 0
    assert log_in("Twelve-ch4rs").returncode == 0

    # The documented SSH tunnel leads to the status page.
    tunnel = re.search(r"ssh -N -L \S+", cluster.made.stdout)[0]
    assert tunnel.endswith(":127.0.0.1:2382") and tunnel in (ROOT / "docs/operations/monitoring.md").read_text()
    for path, part in (("", b"<title>"), ("status", b'"n2"'), ("history", b"[")):
        with urllib.request.urlopen(f"http://127.0.0.1:{cluster.page_ports[1]}/{path}") as page:
            assert part in page.read()


def test_there_is_one_default_policy(stack):
    """Helm cannot run `policy generate`, so the chart has a copy, which must not differ."""
    options = ("--audit-reads=person/", "--subjects=person/*/", "--history-days=7")
    Initialized(stack, *options)
    initial = yaml.safe_load(pathlib.Path("r/operator/policy.yaml").read_text())
    del initial["cluster"]["takeover_keys"]  # a new key, because this cluster has no backups
    assert [binding.partition("=")[0] for binding in initial["cluster"].pop("public_keys")] == ["root", "officer"]
    assert initial == yaml.safe_load(run("policy", "generate", *options).stdout)
    default = yaml.safe_load(run("policy", "generate").stdout)
    assert default["audit"].pop("read_prefixes") == []
    assert yaml.safe_load((ROOT / "deploy/kubernetes/chart/values.yaml").read_text())["policy"] == default


@pytest.mark.parametrize("algorithm", ["rsa:2048", "ed25519"])
def test_an_existing_intermediate_ca_issues_the_certificates(stack, algorithm):
    new_ca = "req -x509 -nodes -addext basicConstraints=critical,CA:TRUE"
    openssl(f"{new_ca} -newkey ed25519 -keyout top.key -out top.crt -subj /CN=top")
    openssl(f"{new_ca} -newkey {algorithm} -keyout ca.key -out ca.crt -subj /CN=ca -CA top.crt -CAkey top.key")
    key, certificate, top = (pathlib.Path(name).read_text() for name in ("ca.key", "ca.crt", "top.crt"))
    pathlib.Path("all.pem").write_text(certificate + top + key)
    cluster = Initialized(stack, "--ca-cert=all.pem", "--ca-key=ca.key")
    assert pathlib.Path("r/n1/tls/ca.crt").read_text() == certificate
    assert not any(key in path.read_text() for path in pathlib.Path("r").rglob("*") if path.is_file())
    cluster.start_all()
    assert cluster.root("put", "a", "b").returncode == 0
    leaf = run(
        "cluster",
        "init",
        "--name=r",
        "--out=s",
        *NODES,
        "--ca-cert=r/operator/root.crt",
        "--ca-key=r/operator/root.key",
    )
    assert "not a CA" in leaf.stderr and not pathlib.Path("s").exists()
