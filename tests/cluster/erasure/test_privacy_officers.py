# SPDX-License-Identifier: Apache-2.0
"""Tests holds, retain-until dates, erasures, and purges as those run them whose job they are, none of whom is an administrator:

- ann and bea have the role privacy-officer;
- portal has only the rule `erase`;
- app and ward read and write the records.
"""

import base64
import contextlib
import datetime
import http.client
import json
import os
import pty
import shlex
import subprocess

import pytest

from harness import messages
from harness.audit import cluster as audited
from harness.audit.report import Report
from harness.cluster import EXIT_PENDING, STRONGROOM, WAIT_TIMEOUT_S, wait_for
from harness.erasure.cluster import deployment as deployment, send, start_with_subjects

PERIOD = datetime.timedelta(days=3000)
POLICY = {
    "auth.required": True,
    "storage.retention": [{"keys": "person/a-", "period": f"{PERIOD.days}d"}, {"keys": "person/old-", "period": "1s"}],
    "access": {
        "users": [
            {"name": "app", "roles": ["care"]},
            {"name": "ward", "roles": ["care"]},
            {"name": "portal", "roles": ["eraser"]},
            {"name": "ann", "roles": ["privacy-officer"]},
            {"name": "bea", "roles": ["privacy-officer"]},
        ],
        "roles": [{"name": "care", "readwrite": [""]}, {"name": "eraser", "erase": ["person/a-"]}],
    },
}


class Office:
    def __init__(self, cluster):
        self.cluster = cluster

    def text(self, client, line):
        return self.cluster.strongroom(*shlex.split(line), client=client).stdout

    def rows(self, client, line):
        return [json.loads(row) for row in self.text(client, line + " --json").splitlines()]

    def error(self, client, line):
        done = self.cluster.strongroom(*shlex.split(line), client=client, check=False)
        assert done.returncode != 0, done.stdout
        return done.stderr

    def request(self, client, line):
        """Requests an erasure that needs an approval, and returns the output."""
        done = self.cluster.strongroom(*shlex.split(line), client=client, check=False)
        assert done.returncode == EXIT_PENDING, done.stderr
        return done.stdout

    def hide(self, client, subject, reason="request"):
        self.request(client, f"erase {subject} --reason {reason} --yes")
        self.text("bea", f"erase approve {subject} --reason checked --yes")

    def release(self, subject, case):
        self.text("ann", f"hold release {subject} --case {case} --reason closed")
        [action] = [one for one in self.rows("bea", "pending list") if one["kind"] == "release"]
        assert action["case"] == case
        self.text("bea", f"pending confirm {action['id']}")

    def details(self, operation):
        """Returns the details of the last audit entry of this operation."""
        return audited.search(self.cluster, "--operation", operation, client="ann")[-1]["detail"]

    def end_of_retention(self, key):
        return datetime.datetime.fromisoformat(self.rows("app", f"history {key}")[0]["time"]) + PERIOD


@pytest.fixture
def office(deployment):
    cluster, node = deployment.cluster, deployment.nodes[0]
    cluster.nodes = [node]
    node.grace_period_ms, node.administrators = None, ["root", "app"]
    audited.configure([node])
    for name in "root", "ann", "bea", "portal", "ward":
        cluster.pki.client(name)
    start_with_subjects(cluster)
    cluster.apply_policy(POLICY)
    made = Office(cluster)
    for key in "a-1/notes", "a-1/plan", "a-2/notes", "b-1/notes":
        made.text("app", f"put person/{key} confidential")
    return made


def milliseconds(time):
    return round(time.timestamp() * 1000)


def test_closing_one_case_leaves_the_hold_of_another(office):
    office.text("ann", "hold place person/a-1/ --case inquest --reason order")
    office.text("bea", "hold place person/a-1/ --case lawsuit --reason letter")
    assert [hold["case"] for hold in office.rows("ann", "hold list")] == ["inquest", "lawsuit"]
    assert [hold["reason"] for hold in office.rows("ann", "hold list --case inquest")] == ["order"]
    placed = office.rows("ann", "hold list")
    office.text("root", "hold place person/a-1/ --case inquest --reason obsolete")
    assert office.rows("ann", "hold list") == placed
    office.release("person/a-1/", "lawsuit")
    assert "legal hold" in office.error("ann", "erase person/a-1/ --reason request --yes")
    assert office.rows("portal", "erase status person/a-1/")[0]["held"]
    office.release("person/a-1/", "inquest")
    office.hide("ann", "person/a-1/")


def test_a_prefix_holds_hidden_present_and_future_subjects(office):
    office.hide("ann", "person/a-2/")
    office.text("ann", "hold place person/a- --prefix --case inquiry --reason order")
    office.text("app", "put person/a-3/notes later")
    for line in (
        "erase person/a-1/ --yes",
        "erase person/a-3/ --yes",
        "pending confirm person/a-2/ --yes",
        "purge person/a-1/plan",
    ):
        assert "legal hold" in office.error("bea", line + " --reason request")
    assert [len(office.rows("ann", f"hold list person/{name}/")) for name in ("a-3", "b-1")] == [1, 0]
    office.text("ann", "erase person/b-1/ --reason request --yes")
    office.text("bea", "pending cancel person/a-2/ --reason held")
    office.release("person/a-", "inquiry")
    office.text("ann", "erase approve person/a-1/ --reason checked --yes")  # the request of bea has waited


def test_a_hold_that_covers_nothing_is_rejected(office):
    place = "hold place --case claim --reason order "
    for name, error in [
        ("person/A-1/", "check the spelling"),
        ("person/A- --prefix", "check the spelling"),
        ("person/", "subject"),
        ("staff/ --prefix", "start of a subject"),
        ("person/a-1/no --prefix", "start of a subject"),
        ("person/* --prefix", "without a star"),
    ]:
        assert error in office.error("ann", place + name)
    assert office.rows("ann", "hold list") == []
    office.text("app", "del person/a-2/notes")
    office.text("ann", "erase person/b-1/ --reason request --yes")
    for name in "person/a-2/", "person/b- --prefix", "person/expected/ --allow-empty":
        office.text("ann", place + name)


def test_a_confirmation_shows_the_reason_the_records_and_the_retention(office):
    office.text("app", "put person/a-1/memo x")
    office.text("app", "del person/a-1/memo")
    until = office.end_of_retention("person/a-1/memo")
    office.hide("ann", "person/a-1/", "mistake")
    office.text("ann", "pending cancel person/a-1/ --reason mistake")  # this does not restart the period
    shown = [office.request("ann", "erase person/a-1/ --reason 'request 9' --yes")]
    assert office.cluster.nodes[0].stop() == 0
    office.cluster.start()
    [action] = office.rows("bea", "pending list")
    assert (action["reason"], action["records"], action["retained_until_ms"]) == ("request 9", 2, milliseconds(until))
    confirm = "pending confirm person/a-1/ --reason checked --yes"
    assert "other than its requester" in office.error("ann", confirm)
    shown += [office.text("bea", line) for line in ("pending list", "erase status person/a-1/", confirm)]
    for text in shown:
        assert "request 9" in text and "2 current" in text and f"NOT EXPIRED, retained until {until:%FT%T}" in text
    for operation in "erasure.erase", "erasure.confirm":
        assert f"records=2 retained_until={until:%FT%T}" in office.details(operation)
    assert office.rows("bea", "erase status person/a-1/")[0]["state"] == "complete"


def test_a_confirmation_does_not_apply_to_a_request_that_replaced_the_reviewed_one(office):
    office.request("ann", "erase person/a-1/ --reason first --yes")
    with contextlib.ExitStack() as stack:
        keyboard, terminal = pty.openpty()
        stack.callback(os.close, keyboard)
        stack.callback(os.close, terminal)
        prompt = stack.enter_context(
            subprocess.Popen(
                [STRONGROOM, "pending", "confirm", "person/a-1/", "--reason", "checked"],
                stdin=terminal,
                stderr=subprocess.PIPE,
                text=True,
                env=office.cluster.environment(None, "bea"),
            )
        )
        stack.callback(prompt.kill)
        assert "first" in next(line for line in prompt.stderr if "requested:" in line or "Once their key" in line)
        office.text("ann", "pending cancel person/a-1/ --reason mistake")
        office.request("ann", "erase person/a-1/ --reason second --yes")
        os.write(keyboard, b"person/a-1/\n")
        assert prompt.wait(WAIT_TIMEOUT_S) == 1 and "since it was listed" in prompt.stderr.read()
    assert office.rows("bea", "erase status person/a-1/")[0]["record"]["state"] == "awaiting_approval"


def test_officers_purge_a_record_and_erase_what_is_due(office, tmp_path):
    office.text("app", "put person/a-1/plan corrected")
    office.text("app", "put person/a-1/notes later")  # the period is that of the whole subject
    until = office.end_of_retention("person/a-1/notes")
    for decision in "cancel", "confirm":
        office.text("ann", "purge person/a-1/plan --reason misfiled")
        [action] = office.rows("bea", "pending list")
        assert action["retained_until_ms"] == milliseconds(until)
        office.text("bea", f"pending {decision} {action['id']}")
    assert len(office.rows("app", "history person/a-1/plan")) == 1
    for operation in "policy.purge", "pending.finish":
        assert f"records=1 retained_until={until:%FT%T}" in office.details(operation)

    office.text("app", "put person/old-1/notes x")
    wait_for(lambda: office.rows("ann", "erase due"), "the subject to be due")
    office.text("ann", "erase due --all --reason schedule --yes")
    (tmp_path / "due").write_text("person/old-1/\n")
    assert "retention: expired" in office.text("bea", f"pending confirm --from {tmp_path}/due --reason checked --yes")
    assert office.details("erasure.confirm").endswith("records=1")


def test_an_export_states_what_it_covers_and_marks_misfiled_versions(office):
    def export(subject):
        done = office.cluster.strongroom("export", "--subject", subject, client="app")
        *lines, summary = map(json.loads, done.stdout.splitlines())
        return [(line["key"], line["value"]) for line in lines if line.get("purge_pending")], summary, done.stderr

    office.cluster.apply_policy(
        {
            "access": {
                **POLICY["access"],
                "users": [{"name": "app", "roles": ["care", "compact"]}, *POLICY["access"]["users"][1:]],
            }
        }
    )
    office.text("app", "put person/a-1/plan corrected")
    office.text("ann", "purge person/a-1/plan --reason misfiled")
    revision = office.rows("app", "history person/a-1/plan")[0]["mod_revision"]
    send(office.cluster.nodes[0], messages.CompactionRequest(revision=revision))
    marked, summary, warnings = export("person/a-1/")
    assert marked == [("person/a-1/plan", "confidential")] and "pending purge" in warnings
    assert (summary["purge_pending"], summary["compact_revision"]) == (1, 0)
    assert summary["audit_since"] == audited.search(office.cluster, client="ann")[0]["time"]
    marked, summary, warnings = export("person/b-1/")  # it has no retention
    assert (marked, summary["purge_pending"], summary["compact_revision"]) == (
        [],
        0,
        revision,
    ) and "spelling" not in warnings
    assert "check the spelling" in export("person/A-1/")[2]


def test_the_report_takes_no_request_for_an_erasure_and_no_star_for_a_pattern(office):
    office.hide("ann", "person/a-1/")
    office.cluster.apply_policy({"erasure.grace_period": 0})
    office.text("ann", "erase person/a-1/ --reason repeated --yes")  # this does not end its grace period
    office.text("ann", "pending cancel person/a-1/ --reason withdrawn")
    report = Report(office.cluster, "--prefix", "person/*/", client="ann")
    assert "No erasure is recorded" in report.conclusion("erasure") and "No early removal" in report.conclusion(
        "retention"
    )
    report.expect("record", "not verifiable", "not as a pattern")
    assert "may be incomplete" in office.error("ann", "audit search --prefix person/*/ --writes")


def test_an_import_does_not_bring_an_erased_subject_back(office, tmp_path):
    def state():
        return office.rows("portal", "erase status person/a-1/")[0]["state"]

    office.text("app", f"export person/ --file {tmp_path}/old")
    office.hide("ann", "person/a-1/")
    assert "erase status SUBJECT" in office.error("app", "put person/a-1/notes x")
    office.text("bea", "pending confirm person/a-1/ --reason checked --yes")
    assert state() == "complete"
    office.text("app", "del person/a-2/notes")
    imported = office.cluster.strongroom("import", tmp_path / "old", client="ward")
    assert "person/a-1/ was erased, so its records are skipped" in imported.stderr
    assert state() == "complete" and "confidential" in office.text("app", "get person/a-2/notes")


def test_a_list_of_confirmations_fails_for_a_canceled_request(office, tmp_path):
    office.hide("portal", "person/a-1/")
    office.text("ann", "hold place person/a-1/ --case inquest --reason order")
    assert "hold list SUBJECT" in office.error("ann", "erase person/a-1/ --reason again --yes")
    office.release("person/a-1/", "inquest")
    office.text("ann", "pending cancel person/a-1/ --reason withdrawn")
    (tmp_path / "list").write_text("person/a-1/\n")
    done = office.cluster.strongroom(
        *f"pending confirm --from {tmp_path}/list --reason checked --yes --json".split(), client="bea", check=False
    )
    assert done.returncode == 1 and "NOT erased" in done.stderr and not json.loads(done.stdout)["complete"]


def test_an_officer_lists_but_does_not_decide_other_actions(office):
    office.cluster.strongroom("user", "grant-role", "portal", "care", client="root", check=False)
    [action] = office.rows("ann", "pending list")
    for decision in "confirm", "cancel":
        office.error("ann", f"pending {decision} {action['id']}")
    assert len(office.rows("ann", "pending list")) == 1
    assert "permission denied" in office.error("ann", "get person/a-1/notes")


def test_the_rule_erase_suffices_for_the_command(office, tmp_path):
    def state():
        return office.rows("portal", "erase status person/a-1/")[0]["state"]

    office.hide("portal", "person/a-1/")
    assert state() == "hidden"
    office.text("portal", "pending cancel person/a-1/ --reason mistake")
    assert state() == "none"
    office.cluster.apply_policy({"erasure.grace_period": 0})
    assert office.rows("portal", "erase person/a-1/ --reason request --yes")[0]["complete"] and state() == "complete"
    (tmp_path / "list").write_text("person/a-1/\nperson/a-2/\n")
    assert office.rows("portal", f"erase --from {tmp_path}/list --reason request --yes")[0]["complete"]
    assert {entry["outcome"] for entry in audited.search(office.cluster, "--user", "portal", client="ann")} == {"ok"}
    for line in "erase person/b-1/ --reason request --yes", "erase status person/b-1/", "erase status", "hold list":
        assert "administrator" in office.error("portal", line)


def test_an_application_extends_a_retention_and_an_officer_confirms_a_shortening(office):
    assert office.text("ward", "retention set person/a-1/ --until 2151-03-14 --reason child") == "set\n"
    assert (
        json.loads(office.text("ward", "export --subject person/a-1/ --no-audit").splitlines()[-1])["retain_until"]
        == "2151-03-14"
    )
    assert "permission denied" in office.error("portal", "retention set person/a-1/ --until 2152-01-01 --reason child")
    office.text("ward", "retention set person/a-1/ --until 2001-02-03 --reason death")
    [action] = office.rows("bea", "pending list")
    assert (action["kind"], action["current"], action["requested"]) == ("retention", "2151-03-14", "2001-02-03")
    assert office.rows("ward", "retention show person/a-1/") == [
        {"retain_until": "2151-03-14", "pending_id": action["id"]}
    ]
    assert office.rows("ann", "erase due") == []
    office.error("ward", f"pending confirm {action['id']}")
    office.text("bea", f"pending confirm {action['id']}")
    assert [(due["subject"], due["retain_until"]) for due in office.rows("ann", "erase due")] == [
        ("person/a-1/", "2001-02-03")
    ]

    office.request("ann", "erase due --all --reason schedule --yes")  # the period is still running
    office.text("bea", "erase approve person/a-1/ --reason checked --yes")
    extend = "retention set person/a-1/ --until 2151-03-14 --reason inquiry"
    assert "first cancel its erasure" in office.error("ward", extend)
    assert "being erased" in office.error("ward", "retention show person/a-1/")
    office.text("ann", "pending cancel person/a-1/ --reason inquiry")
    office.text("app", "put person/a-1/plan corrected")
    office.text("ann", "purge person/a-1/plan --reason misfiled")
    office.text("ann", extend)
    assert "NOT EXPIRED" in office.request("ann", "erase person/a-1/ --reason order --yes")
    assert office.text("bea", "pending list").count("NOT EXPIRED") == 2
    office.text("bea", "erase approve person/a-1/ --reason checked --yes")
    assert office.text("bea", "pending list").count("NOT EXPIRED, retained until 2151-03-14") == 2
    assert "until 2151-03-14" in office.text("bea", "pending confirm person/a-1/ --reason checked --yes")

    report = Report(office.cluster, client="ann")
    report.expect_event("retention", "before the retention period expired: person/a-1/")
    assert report.results("retention", "retain-until date: person/a-1/") == ["event"]
    assert "effect=extends" in office.details("retention.set")
    log = json.dumps(audited.search(office.cluster, client="ann"))
    assert "retention.get" in log and not any(date in log for date in ("2151-03-14", "2152-01-01", "2001-02-03"))


def test_a_mistyped_subject_or_date_is_rejected_in_json(office):
    def call(verb, subject="person/a-1/", **request):
        with contextlib.closing(
            http.client.HTTPSConnection(
                "127.0.0.1",
                office.cluster.nodes[0].client_port,
                timeout=WAIT_TIMEOUT_S,
                context=office.cluster.tls_context(alpn=("http/1.1",)),
            )
        ) as connection:
            connection.request(
                "POST",
                f"/v3/strongroom/policy/{verb}-retention",
                json.dumps({"subject": base64.b64encode(subject.encode()).decode(), **request}),
            )
            return json.load(connection.getresponse())

    assert call("set", retain_until="2151-03-14", reason="child")["changed"]
    for date in (
        "",
        "2151-02-29",
        "2151-14-03",
        "14.03.2151",
        "2151",
        "5718038400",
        "1969-12-31",
        "9151-03-14",
        "2151-03-14T00:00:00Z",
    ):
        assert "YYYY-MM-DD" in call("set", retain_until=date, reason="child")["message"], date
    assert "YYYY-MM-DD" in call("set", retain_until="2151-03-14", remove=True, reason="child")["message"]
    for subject, error in (
        ("person/A-1/", "spelling"),
        ("person/*/", "spelling"),
        ("person/a-1", "pattern"),
        ("person/", "pattern"),
    ):
        assert error in call("set", subject, retain_until="2151-03-14", reason="child")["message"]
        assert error in call("get", subject)["message"]
    assert call("get")["retain_until"] == "2151-03-14"


def test_the_rule_erase_does_not_reveal_a_date(office):
    office.text("ward", "retention set person/a-1/ --until 2151-03-14 --reason child")
    assert "2151-03" not in office.request("portal", "erase person/a-1/ --reason request --yes")
    assert "2151-03" not in office.text("portal", "erase status person/a-1/")
    office.text("bea", "erase approve person/a-1/ --reason checked --yes")
    assert "2151-03" not in office.text("portal", "erase status person/a-1/")
    assert "2151-03-14" in office.text("ann", "erase status person/a-1/")


def test_a_user_who_may_only_write_cannot_probe_for_a_date(office):
    office.cluster.apply_policy(
        {
            "access": {
                **POLICY["access"],
                "roles": [{"name": "care", "readwrite": [""]}, {"name": "eraser", "write": ["person/"]}],
            }
        }
    )
    office.text("portal", "put person/a-1/letter text")
    office.text("ward", "retention set person/a-1/ --until 2151-03-14 --reason child")
    for change in *(f"set person/a-1/ --until 2151-03-{day}" for day in (13, 14, 15)), "remove person/a-1/":
        assert "permission denied" in office.error("portal", f"retention {change} --reason probe")


def test_the_export_of_a_wider_prefix_does_not_omit_a_hidden_subject(office):
    office.hide("ann", "person/a-1/")
    assert "being erased" in office.error("ward", "export --subject person/ --no-audit")
