# SPDX-License-Identifier: Apache-2.0
"""Tests `cert list`, `cert renew`, and the script that installs the certificates on the nodes."""

import json
import shutil
import ssl
import subprocess

from cryptography import x509

from harness.cluster import Pki
from harness.install.cluster import installed
from harness.runbook import Runbook, blocks
from harness.stock import Load

__all__ = ["installed"]  # a fixture

LEAVES = ["failover", "officer", "root", "monitoring", "n1", "n2", "n3"]


def listed(cluster, directory="records"):
    lines = cluster.strongroom("cert", "list", "--dir", directory, "--json").stdout.splitlines()
    return {one["name"]: one for one in map(json.loads, lines)}


def load_certificate(file):
    with open(file, "rb") as opened:
        return x509.load_pem_x509_certificate(opened.read())


def served(cluster, node):
    context = ssl.create_default_context(cafile=cluster.path("ca.crt"))
    context.load_cert_chain(cluster.path("root.crt"), cluster.path("root.key"))
    with context.wrap_socket(
        ssl.create_connection((node.address, node.client_port)), server_hostname=node.address
    ) as tls:
        return x509.load_der_x509_certificate(tls.getpeercert(binary_form=True))


def contents(directory):
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


def test_the_runbook_renews_all_certificates_under_load(installed):
    installed.install("--service db.example")
    before = listed(installed)
    assert [name for name, one in before.items() if one["kind"] != "ca"] == LEAVES and len(before) == 9
    for one in before.values():
        valid_days = 3650 if one["kind"] == "ca" else 825
        # The days left are rounded down, so all are left only within the second in which a certificate was issued.
        assert one["state"] == "valid" and one["days_left"] in (valid_days - 1, valid_days)
    old = {name: load_certificate(before[name]["file"]) for name in LEAVES}
    with Load(installed.nodes, writers=2, readers=1, pause_s=0.02) as load:
        Runbook(installed, "certificates", None, DIR="records").run()
        load.reconnect()
        installed.wait_healthy()
    assert load.written and load.failures == []
    for name, previous in old.items():
        new = load_certificate(before[name]["file"])
        has_new_key = new.public_key().public_numbers() != previous.public_key().public_numbers()
        assert new != previous and has_new_key == (before[name]["kind"] == "node")
        assert (new.subject, new.issuer) == (previous.subject, previous.issuer)
        assert [*filter(lambda one: one.oid != x509.OID_SUBJECT_KEY_IDENTIFIER, new.extensions)] == [
            *filter(lambda one: one.oid != x509.OID_SUBJECT_KEY_IDENTIFIER, previous.extensions)
        ]
        assert load_certificate(before[name]["file"] + ".1") == previous
    for node in installed.nodes:
        assert served(installed, node) == load_certificate(before[node.name]["file"])
        assert node.log().count('msg="up"') == 1

    # The script continues after a failure, and changes no machine that has become something else.
    n1, n2, n3 = installed.nodes
    installed.strongroom("cert", "renew", "--dir", "records", "--days", "90")
    config = n1.etc / "strongroom.yaml"
    config.write_text(config.read_text().replace('name: "n1"', 'name: "n11"', 1))
    shutil.copy(n2.etc / "tls/monitoring-ca.crt", n2.etc / "tls/ca.crt")
    untouched = contents(n1.etc) | contents(n2.etc)
    done = installed.shell("sh records/renew.sh")
    assert (done.returncode, done.stdout) == (1, "n3: installed\n")
    assert "this machine is not n1" in done.stderr and "n2 trusts another CA" in done.stderr
    assert contents(n1.etc) | contents(n2.etc) == untouched
    assert load_certificate(n3.etc / "tls/node.crt") == load_certificate(before["n3"]["file"])
    unknown = installed.shell("sh records/renew.sh n3 n9")
    assert (unknown.returncode, unknown.stdout) == (2, "") and "n9" in unknown.stderr
    assert installed.shell("sh records/renew.sh n3").returncode == 0


def test_the_script_installs_no_key_whose_request_is_unsigned(installed):
    installed.install()
    (installed.records / "n1/tls/node.key").unlink()
    installed.strongroom("cert", "renew", "--dir", "records", "--csr", "n1", "n2", "n3")
    (installed.records / "n2/tls/node.crt").write_text("")  # as a redirection does if the CA rejects the request
    n1, n2, _ = installed.nodes
    untouched = contents(n1.etc) | contents(n2.etc)
    done = installed.shell("sh records/renew.sh")
    assert (done.returncode, done.stdout) == (1, "n3: installed\n")
    assert "n1/tls/node.crt: not a certificate for the key n1/tls/node.key" in done.stderr
    assert contents(n1.etc) | contents(n2.etc) == untouched


def test_a_removed_node_is_not_renewed(installed):
    installed.install()
    installed.strongroom("cluster", "init", "--name=records", "--out=other", *(f"--node=n{n},z{n},h{n}" for n in "123"))
    for options, reason in (
        (["--out=records"], "zone"),
        (["--force", "--out=other"], "certificate"),
        (["--force", "--out=."], "cluster init"),
    ):
        assert reason in installed.strongroom("member", "remove", "n3", *options, check=False).stderr
    assert "n3" in listed(installed) and "n3" in listed(installed, "other") and "n3" in installed.members()["members"]

    installed.strongroom("member", "remove", "n3", "--force", "--out=records")
    renewed = installed.strongroom("cert", "renew", "--dir", "records").stdout
    assert "records/n2/" in renewed and "n3" not in renewed and "n3" not in listed(installed)
    assert "send n3" not in (installed.records / "renew.sh").read_text()
    assert "cert renew" in installed.strongroom("member", "remove", "n2", "--force", nodes=installed.nodes[:1]).stdout


def test_a_revocation_covers_the_certificates_from_before_a_renewal(installed):
    installed.machine("none")
    installed.strongroom("cluster", "init", "--name=r", "--out=records", *(f"--node=n{n},z{n},h{n}" for n in "123"))
    operator = installed.records / "operator"
    shutil.copy(operator / "root.crt", "laptop.crt")
    installed.strongroom("cert", "renew", "--dir", "records")
    shutil.copy("records/n1/tls/node.crt", "copy.crt")
    for file, name, state in (
        ("laptop.crt", "root", "revoked"),
        ("copy.crt", "n1", "partly revoked"),
        ("records/n1/tls/node.crt", "n1", "revoked"),
    ):
        installed.strongroom("cert", "revoke", "--dir", operator, file)
        assert listed(installed)[name]["state"] == state
    assert len(x509.load_pem_x509_crl((operator / "ca.crl").read_bytes())) == 4


def test_a_change_of_the_ca_keeps_the_names_and_updates_a_copied_directory(installed, tmp_path):
    installed.machine("none")
    installed.strongroom(
        "cluster",
        "init",
        "--name=r",
        "--out=first",
        "--service=db.example",
        *(f"--node=n{n},z{n},10.0.0.{n}" for n in "123"),
    )
    shutil.copytree("first", "records")  # which loses the hard links
    old = "records/n1/tls/node.crt"
    make, _, _, for_node, *_ = blocks("change-ca")
    Runbook(installed, "change-ca", None, NEW="new", NAME="n1", CERTIFICATE=old).shell(
        f"{make}\n{for_node.splitlines()[0]}"
    )
    before, after = (
        load_certificate(file).extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        for file in (old, "new/n1.crt")
    )
    assert after == before and x509.DNSName("db.example") in after
    other = installed.strongroom("cert", "create-node", "n2", "--dir=new", "--names-from", old, check=False)
    assert other.returncode == 2 and "not a certificate of this member" in other.stderr

    for file in "ca.crt", "ca.key":
        shutil.copy(f"new/{file}", "records/operator")
    installed.strongroom("cert", "renew", "--dir", "records", "n1")
    assert (installed.records / "n1/tls/ca.crt").read_text() == (tmp_path / "new/ca.crt").read_text()
    assert (installed.records / "n1/tls/ca.crt").stat().st_mode & 0o777 == 0o644


def test_what_is_not_renewed(installed, tmp_path):
    installed.machine("none")
    installed.strongroom(
        "cluster", "init", "--name=r", "--out=records", "--node=n1,a,a.example", "--node=n2,b,::1", "--node=n3,c,n3"
    )
    operator = installed.records / "operator"
    installed.strongroom("cert", "revoke", "--dir", operator, operator / "officer.crt")
    other = Pki(tmp_path / "other")
    other.client("planted")
    shutil.copy(other.path("planted.crt"), operator)
    shutil.copytree("records/n1", "records/n0.removed-1")
    (operator / "ca.key").rename("offline.key")

    def renew(*words):
        return installed.strongroom("cert", "renew", "--dir", "records", "--days", "90", *words, check=False)

    before = contents(installed.records)
    for words, reason in [
        ((), "the CA's key"),
        (("--ca-key", other.path("ca.key")), "not a certificate and its key"),
        (("root", "ann", "--ca-key", "offline.key"), "ann: no certificate"),
        (("Strongroom CA",), "change-ca.md"),
    ]:
        assert reason in renew(*words).stderr and contents(installed.records) == before
    (operator / "root.crt.new").write_text("from an interrupted run")
    assert renew("--ca-key", "offline.key").stderr.count("skipped") == 2
    found = listed(installed)
    assert {name: one["state"] for name, one in found.items() if one["kind"] != "ca" and one["days_left"] > 90} == {
        "officer": "revoked",
        "planted": "other CA",
    }
    assert (
        (installed.records / "renew.sh")
        .read_text()
        .endswith("send n1 a.example\nsend n2 ::1\nsend n3 n3\nexit $status\n")
    )
    assert "would keep its key" in renew("officer", "--ca-key", "offline.key").stderr
    assert (
        renew("planted", "--ca-key", "offline.key").returncode == 0 and listed(installed)["planted"]["state"] == "valid"
    )

    subprocess.run(
        [
            "openssl",
            "req",
            "-x509",
            "-key",
            other.path("planted.key"),
            "-subj",
            "/CN=app",
            "-out",
            other.path("app.crt"),
            "-addext",
            "subjectAltName=email:app@example.org",
            "-addext",
            "basicConstraints=CA:FALSE",
        ],
        check=True,
    )
    assert "cannot issue" in installed.strongroom("cert", "renew", "app", "--dir", other.dir, check=False).stderr
