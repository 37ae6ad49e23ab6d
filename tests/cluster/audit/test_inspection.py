# SPDX-License-Identifier: Apache-2.0
"""Tests the compliance report as an inspector uses it: with only the role audit, on the cluster that install.md recommends."""

import base64
import contextlib
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess

import pytest

from harness.audit.cluster import now
from harness.audit.report import Report, days_later
from harness.cluster import EXIT_PENDING, wait_for
from harness.initialized import Initialized, run

INSTALL = (pathlib.Path(__file__).parents[3] / "docs/operations/install.md").read_text()
CA = "r/operator/ca.crt"
EARLY = "Erasures and purges before the retention expired, including requests"


class Inspected(Initialized):
    def strongroom(self, *words, client="inspector", check=True):
        done = self.call(f"r/operator/{client}", *words)
        assert not check or done.returncode == 0, done.stderr
        return done

    def do(self, client, line, check=True):
        return self.strongroom(*shlex.split(line), client=client, check=check)

    def confirm_all(self):
        for line in self.do("officer", "pending list --json").stdout.splitlines():
            self.do("officer", f"pending confirm {json.loads(line)['id']} --reason checked --yes")

    def add_user(self, name, role):
        self.do("root", f"user add {name} --no-password")
        self.do("root", f"role add {role}")
        self.do("root", f"user grant-role {name} {role}", check=False)  # it fails if the grant is pending
        self.confirm_all()


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    directory = tmp_path_factory.mktemp("inspection")
    (directory / "target").mkdir()
    with contextlib.chdir(directory), contextlib.ExitStack() as stack:
        options = shlex.split(re.search(r"^    (--subjects .*)", INSTALL, re.M)[1])
        made = Inspected(stack, *options, f"--backup=file://{directory}/target")
        made.start_all()
        for person in 1, 1, 2, 3:
            made.do("care", f"put person/{person}/notes text")
        made.do("root", "cert create-client inspector --dir r/operator")
        made.add_user("inspector", "audit")
        wait_for(
            lambda: not {"restores", "zones"} & Report(made).not_proved().keys(), "a restore test, and all members"
        )
        yield made


def verify(path, *words, ca=CA, **options):
    return run("audit", "verify-report", path, "--cacert", ca, "--json", *words, **options)


def test_the_role_audit_gets_the_whole_report(site):
    assert "# Off" not in site.made.stdout
    report = Report(site, "--prefix", "person/1/")
    assert report.not_proved() == {"encryption": "not met", "standbys": "not met"}  # everything is on one disk
    report.expect("standbys", "not met", "its only backups are on the disk of its data")
    assert not [
        one for section in report.sections.values() for one in section["findings"] if one["result"] == "not verifiable"
    ]
    assert report.tables.keys() == Report(site, "--prefix", "person/1/", client="root").tables.keys()
    for table in report.tables.values():
        if table["command"].startswith("strongroom "):
            for command in table["command"].split(" | ")[0].split("; "):
                assert site.do("inspector", command.removeprefix("strongroom "), check=False).returncode in (0, 8), (
                    command
                )
    for line in "get person/1/notes", "put a b", "key rotate data", "erase person/1/ --reason x --yes":
        assert site.do("inspector", line, check=False).returncode == 1


def test_privileged_identities_are_listed_with_their_methods(site):
    site.add_user("apiserver", "compact")
    report = Report(site)
    rows = {row["source"]: row for row in report["Privileges"]}
    for source, name, method in (
        ("cluster.administrators", "officer", "Policy/Apply"),
        ("role compact", "apiserver", "KV/Compact"),
        ("cluster.failover_operators", "failover", "Failover/Promote"),
        ("role audit", "inspector", "Audit/Read"),
    ):
        assert (
            name in rows[source]["identities"]
            and method in rows[source]["methods"]
            and name in report.conclusion("privileges")
        )


def test_a_grant_is_reported_as_pending_and_then_as_widened(site):
    def readers(report):
        return report["Protected prefixes"][0]["readers"]

    since = now()
    site.add_user("rota", "rota")
    site.do("root", "role grant-permission rota read rota/ --prefix")
    site.do("root", "role grant-permission rota read person/3/notes", check=False)
    report = Report(site, "--since", since)
    report.expect_event("grants", "Pending actions")
    assert "person/3/notes" in report["Pending actions"][0]["will"] and "requested by root" in report.conclusion(
        "grants"
    )
    assert not report["Widened grants"] and readers(report) == ["care"]
    site.confirm_all()
    report = Report(site, "--since", since)
    assert (
        "1 widened grant in the period, by root and officer" in report.conclusion("grants")
        and "grants" not in report.not_proved()
    )
    assert 'requester="root"' in report["Widened grants"][0]["detail"] and readers(report) == ["care", "rota"]
    site.add_user("dump", "export")
    assert readers(Report(site)) == ["care", "dump", "rota"]
    site.do("root", "identity revoke dump --reason left")
    report = Report(site)
    assert readers(report) == ["care", "rota"] and "Revoked, and so without any: dump." in report.conclusion(
        "privileges"
    )


def test_a_grant_from_the_policy_file_is_reported(site, tmp_path):
    since, path = now(), tmp_path / "policy.yaml"
    access = {"users": [{"name": "ward", "roles": ["care"]}], "roles": [{"name": "care", "readwrite": ["person/"]}]}
    path.write_text(site.do("root", "policy show").stdout + f"access: {json.dumps(access)}\n")
    site.do("root", f"policy apply {path}", check=False)
    site.confirm_all()
    assert [row["operation"] for row in Report(site, "--since", since)["Widened grants"]] == ["auth.user_grant"]


def test_each_emergency_access_is_reported(site):
    site.do("officer", "emergency open person/3/ --reason 'incident 88'")
    Report(site).expect_event("emergency", "officer can read person/3/ without a grant until")
    period = ("--since", now(), "--until", now())
    assert "still open in it: person/3/ by officer." in Report(site, *period).conclusion("emergency")
    site.do("officer", "emergency close person/3/")
    assert "still open in it: person/3/ by officer." in Report(site, *period).conclusion("emergency")
    report = Report(site)
    assert re.fullmatch(
        r"1 use in the period, by officer, on .* UTC\. Subjects: person/3/\.", report.conclusion("emergency")
    )
    assert "incident 88" in report["Emergency accesses, including denied requests"][0]["detail"]
    assert "emergency" not in report.not_proved() and "No use" in Report(site, "--since", now()).conclusion("emergency")


def test_removals_before_the_end_of_the_retention_are_reported(site):
    assert site.do("root", "erase person/2/ --reason 'request 9' --yes", check=False).returncode == EXIT_PENDING
    site.do("root", "purge person/1/notes --reason misfiled")
    report = Report(site)
    assert "person/*/: 8 years" in report.conclusion("retention") and "retention" not in report.not_proved()
    assert [row["operation"] for row in report[EARLY]] == ["erasure.erase", "policy.purge"]
    since = now()
    site.confirm_all()
    report = Report(site, "--since", since)
    assert "by root and officer, on" in report.conclusion("erasure")
    report.expect_event("retention", "before the retention period expired: person/1/notes and person/2/.")
    report.expect("retention", "proved", "that lacks a second person")
    assert "2 early removals in the period, by root and officer, the last" in report.conclusion("retention")


def test_an_erasure_that_a_hold_has_suspended_is_not_forgotten(site):
    site.do("root", "erase person/3/ --reason 'request 10' --yes", check=False)
    site.do("officer", "erase approve person/3/ --reason checked --yes")
    site.do("root", "hold place person/3/ --case inquest --reason order")
    report = Report(site)
    assert [row["state"] for row in report["Undecided requests for erasure"]] == ["suspended by a legal hold"]
    report.expect_no("erasure", "await an approval")
    [release] = site.do("root", "hold release person/3/ --case inquest --reason closed --json").stdout.splitlines()
    site.do("officer", f"pending confirm {json.loads(release)['pending_id']}")
    Report(site, "--since", now()).expect_event("erasure", "await an approval: 1.")
    site.do("root", "pending cancel person/3/ --reason withdrawn")
    report = Report(site)
    assert "Canceled requests: person/3/." in report.conclusion("erasure")
    report.expect_no("erasure", "await an approval")


def test_a_name_cannot_pass_for_a_field_of_an_entry(site):
    since = now()
    site.strongroom("user", "add", 'x" widens="y', "--no-password", client="root")
    assert not Report(site, "--since", since)["Widened grants"]


@pytest.mark.parametrize("form", ["text", "json", "html"])
def test_any_change_breaks_the_signature(site, tmp_path, form):
    signed, path = site.do("inspector", f"audit report -o {form}", check=False).stdout, tmp_path / "report"
    path.write_text(signed)
    assert "CN=inspector" in json.loads(verify(path).stdout)["author"]
    unsigned = site.do("inspector", f"audit report -o {form} --unsigned", check=False).stdout
    assert "(not signed)" in unsigned
    for forged in (
        signed.replace("not met", "proved", 1),
        signed + "<style>b{display:none}</style>\n",
        " " + signed,
        signed[:-40],
        signed + signed,
        signed[:-5] + "--><p>x<!--" + signed[-5:],
        unsigned,
        "",
    ):
        path.write_text(forged)
        done = verify(path)
        assert (done.returncode, done.stdout) == (1, "") and "signature" in done.stderr


def test_a_report_of_a_revoked_author_is_rejected(site, tmp_path):
    path, pki = tmp_path / "report", shutil.copytree("r/operator", tmp_path / "pki")
    path.write_text(site.do("inspector", "audit report", check=False).stdout)
    assert run("cert", "crl", "--dir", pki).returncode == 0
    assert verify(path, "--crl", pki / "ca.crl").returncode == 0
    assert verify(path, "--crl", pki / "ca.crl", env={**os.environ, **days_later(3000, tmp_path)}).returncode == 0
    assert run("cert", "crl", "--dir", pki / "monitoring").returncode == 0
    for useless in pki / "monitoring/ca.crl", pki / "ca.crt", pki / "absent":
        assert verify(path, "--crl", useless).returncode == 1
    assert run("cert", "revoke", "--dir", pki, pki / "inspector.crt").returncode == 0
    done = verify(path, "--crl", pki / "ca.crl")
    assert (done.returncode, done.stdout) == (1, "") and "certificate revoked" in done.stderr


def test_the_signature_binds_the_author_and_the_audit_log(site, tmp_path):
    signed, path = site.do("inspector", "audit report", check=False).stdout, tmp_path / "report"
    path.write_text(signed)
    fingerprint = re.search(r"SHA256:\w+", site.do("root", "backup status", check=False).stdout)[0]
    site.do("inspector", f"audit verify --anchor {json.loads(verify(path, '--signed-by', fingerprint).stdout)['head']}")
    assert verify(path, "--signed-by", "SHA256:" + "0" * 64).returncode == 1
    assert "issuer" in verify(path, ca="r/operator/monitoring/ca.crt").stderr
    assert (
        verify(path, env={**os.environ, **days_later(3000, tmp_path)}).returncode == 0
    )  # the certificate has expired by then

    body, marker, signature = signed.rpartition("signature: ")
    path.write_text(body + marker)
    subprocess.run(
        [
            "openssl",
            "cms",
            "-verify",
            "-binary",
            "-inform",
            "DER",
            "-content",
            path,
            "-CAfile",
            CA,
            "-purpose",
            "sslclient",
        ],
        input=base64.b64decode(signature),
        check=True,
        capture_output=True,
    )
