# SPDX-License-Identifier: Apache-2.0
"""Tests that the report of a well-run cluster exits with 0, also with single sign-on, a key service, and a lawful erasure."""

import contextlib
import datetime
import json
import pathlib
import re
import shlex
import tempfile
import time

import pytest
import yaml

from harness.audit.cluster import configure, now
from harness.audit.report import Report, days_later, wait_report
from harness.cluster import wait_for
from harness.erasure.cluster import start_with_subjects
from harness.identity.issuer import Issuer
from harness.initialized import Initialized

INSTALL = (pathlib.Path(__file__).parents[3] / "docs/operations/install.md").read_text()
# The section that each control decides, and its result without an attestation.
CONTROLS = {
    "master_keys": ("encryption", "not verifiable"),
    "provider_accounts": ("issuers", "not verifiable"),
    "client_network": ("tls", "not met"),
    "backup_region": ("standbys", "not verifiable"),
}
UNATTESTED = dict(CONTROLS.values())


class Production(Initialized):
    def configure(self, i):
        path = super().configure(i)
        path.write_text(re.sub(r"file: (\S+master\.key)", r"command: cat \1", path.read_text()))
        return path

    def strongroom(self, *words, client="root", check=True, env=None):
        with pytest.MonkeyPatch.context() as patch:
            for name, value in (env or {}).items():
                patch.setenv(name, value)
            done = self.call(f"r/operator/{client}", *words)
        assert not check or done.returncode == 0, done.stderr
        return done

    def request_policy(self, **sections):
        policy = yaml.safe_load(self.strongroom("policy", "show").stdout)
        for name, section in sections.items():
            policy[name] = {**policy.get(name, {}), **section}
        pathlib.Path("policy.json").write_text(json.dumps(policy, default=str))
        return self.strongroom("policy", "apply", "policy.json", check=False)

    def confirm(self):
        [action] = map(json.loads, self.strongroom("pending", "list", "--json").stdout.splitlines())
        self.strongroom("pending", "confirm", str(action["id"]), "--reason", "checked", "--yes", client="officer")


def attestation(days=365):
    until = datetime.datetime.now(datetime.UTC).date() + datetime.timedelta(days)
    return {"statement": "We have checked it.", "until": str(until)}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    directory = tmp_path_factory.mktemp("production")
    (directory / "issuer").mkdir()
    # The report rejects a target on the disk of the data, so one of the two must be in memory.
    other_disk = "/var/tmp" if directory.stat().st_dev == pathlib.Path("/dev/shm").stat().st_dev else "/dev/shm"
    with contextlib.chdir(directory), contextlib.ExitStack() as stack:
        target = stack.enter_context(tempfile.TemporaryDirectory(dir=other_disk))
        issuer = stack.enter_context(contextlib.closing(Issuer(directory / "issuer")))
        options = shlex.split(re.search(r"^    (--subjects .*)", INSTALL, re.M)[1])
        made = Production(stack, *options, f"--backup=file://{target}")
        made.start_all()
        made.strongroom("put", "person/1/notes", "text", client="care")
        rules = [{"claim": "groups", "value": "privacy", "roles": ["privacy-officer"]}]
        made.request_policy(auth={"client_certificates": "optional", "issuers": [issuer.settings(rules=rules)]})
        made.confirm()
        wait_for(
            lambda: Report(made).not_proved() == UNATTESTED, lambda: f"a healthy cluster: {Report(made).not_proved()}"
        )
        yield made


def test_two_administrators_attest_what_the_cluster_cannot_inspect(site, tmp_path):
    site.request_policy(attestations=dict.fromkeys(CONTROLS, attestation()))
    report = Report(site)
    assert report.not_proved() == UNATTESTED
    report.expect_event("grants", "Pending actions")

    site.confirm()
    site.strongroom("erase", "person/1/", "--reason", "request 17", "--yes", check=False)
    site.strongroom("pending", "confirm", "person/1/", "--reason", "checked", "--yes", client="officer")
    assert site.strongroom("get", "person/2/notes", check=False).returncode == 1  # a denial
    report = Report(site)
    assert (report.code, report.not_proved()) == (0, dict.fromkeys(UNATTESTED, "attested"))
    report.expect("encryption", "attested", "Attested by root and officer, until")
    for form in "text", "html":
        summary = re.split("== \\[|<main>", site.strongroom("audit", "report", "-o", form).stdout)[0]
        assert "before the retention period expired: person/1/." in summary

    later = Report(site, env=days_later(367, tmp_path))
    for name, (section, result) in CONTROLS.items():
        later.expect(section, result, f"attestations.{name} does not count: it has expired")
    site.request_policy(attestations={"master_keys": attestation(days=1000)})
    Report(site).expect("encryption", "attested", "by root and officer")  # a mere request changes nothing
    site.confirm()
    Report(site).expect("encryption", "not verifiable", "more than 400 days ahead")


def test_a_request_for_erasure_is_graded_only_after_its_deadline(site, tmp_path):
    site.strongroom("put", "person/3/notes", "text", client="care")
    site.strongroom("erase", "person/3/", "--reason", "request 18", "--yes", check=False)
    assert "erasure" not in Report(site).not_proved()
    Report(site, env=days_later(31, tmp_path)).expect("erasure", "not met", "after their deadline: person/3/.")
    site.strongroom("pending", "cancel", "person/3/", "--reason", "withdrawn")


def test_a_missed_deadline_stays_in_the_report_of_its_period(one_node):
    configure(one_node.nodes)
    start_with_subjects(one_node)
    one_node.put("person/1/notes", "text")
    one_node.apply_policy({"erasure.grace_period": "1s", "erasure.deadline": "1s"})
    one_node.strongroom("hold", "place", "person/1/", "--case", "inquest", "--reason", "order")
    one_node.strongroom("erase", "person/1/", "--reason", "request 19", "--yes", check=False)
    wait_report(one_node, "erasure", "Open after their deadline").expect_event("erasure", "earlier: person/1/.")
    until = now()
    one_node.strongroom("pending", "cancel", "person/1/", "--reason", "withdrawn")
    report = Report(one_node, "--until", until)
    report.expect_event("erasure", "closed after their deadline: 1.")
    report.expect("privileges", "not met", "The grace period was 0")
    Report(one_node, "--since", now()).expect_no("erasure", "after their deadline")


@pytest.mark.parametrize("held", [("person/1/",), ("person/", "--prefix")], ids=["subject", "prefix"])
def test_a_release_does_not_change_the_report_of_an_earlier_period(one_node, held):
    configure(one_node.nodes)
    start_with_subjects(one_node)
    one_node.put("person/1/notes", "text")
    one_node.apply_policy({"erasure.deadline": "1s"})
    before = now()
    one_node.strongroom("hold", "place", *held, "--case", "inquest", "--reason", "order")
    one_node.strongroom("erase", "person/1/", "--reason", "request 19", "--yes", check=False)
    wait_report(one_node, "erasure", "Open after their deadline")
    until = now()
    one_node.strongroom("hold", "release", held[0], "--case", "inquest", "--reason", "closed")
    report = Report(one_node, "--until", until)
    report.expect_no("erasure", "still open after their deadline")
    report.expect_event("erasure", "earlier: person/1/.")
    Report(one_node, "--until", before).expect_no("erasure", "after their deadline")
    for period in (), ("--until", now()):
        Report(one_node, *period).expect("erasure", "not met", "still open after their deadline: person/1/.")


def test_a_hold_does_not_excuse_a_deadline_that_was_missed_before_it(one_node):
    configure(one_node.nodes)
    start_with_subjects(one_node)
    one_node.put("person/1/notes", "text")
    one_node.apply_policy({"erasure.grace_period": "4s", "erasure.deadline": "4s"})
    one_node.strongroom("erase", "person/1/", "--reason", "request 20", "--yes", "--wait", "0")
    one_node.nodes[0].stop()
    time.sleep(4)  # an outage counts for the deadline, but not for the grace period
    one_node.start()
    until = now()
    one_node.strongroom("hold", "place", "person/1/", "--case", "inquest", "--reason", "order")
    Report(one_node, "--until", until).expect("erasure", "not met", "after their deadline: person/1/.")


def test_a_change_while_the_audit_log_is_disabled_is_not_attested(one_node):
    [node] = one_node.nodes
    one_node.pki.client("root")
    node.grace_period_ms, node.administrators = None, ["root", "app"]
    node.master_key = {"command": f"cat {node.master_key_path}"}
    configure([node])
    one_node.start()
    one_node.apply_policy({"attestations": {"master_keys": attestation()}})
    Report(one_node).expect("encryption", "attested", "Attested by")
    one_node.apply_policy({"erasure.grace_period": "0s"})
    audit = yaml.safe_load(one_node.strongroom("policy", "show").stdout)["audit"]
    one_node.apply_policy({"audit": {"enabled": False}})
    one_node.apply_policy({"attestations": {"master_keys": attestation(days=390)}})
    one_node.apply_policy({"audit": audit})
    Report(one_node).expect("encryption", "not verifiable", "does not show that two people")


def test_an_attestation_outweighs_no_evidence_and_needs_two_administrators(one_node):
    [node] = one_node.nodes
    configure([node])
    one_node.start()
    one_node.apply_policy({"attestations": dict.fromkeys(CONTROLS, attestation())})
    Report(one_node).expect("encryption", "not met", "part of its data disk")
    node.stop()
    node.master_key = {"command": f"cat {node.master_key_path}"}
    node.write_config()
    one_node.start()
    report = Report(one_node)
    report.expect("encryption", "not verifiable", "does not show that two people")
    assert "attested" not in report.not_proved().values()
