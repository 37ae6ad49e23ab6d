# SPDX-License-Identifier: Apache-2.0
"""Tests that an erasure is approved, final, and recorded once (decisions 0399 to 0401)."""

import base64
import contextlib
import hashlib
import json
import shutil
import signal
import time

import pytest

from harness import messages
from harness.admin import metric
from harness.audit.report import Report, days_later
from harness.backup.access import back_up_changes, hidden, run
from harness.backup.recover import backdate, recover
from harness.backup.site import Site
from harness.backup.takeover import JUST_STOPPED, LATER_BACKUPS, SERVED_SINCE, accept_losses
from harness.cluster import EXIT_PENDING, wait_for
from harness.command import cli_json
from harness.erasure.cluster import PATTERN, record_wipes, send, status
from harness.faults.clock import DAY_S, fast_forward, prepare_fast_forward
from harness.faults.inject import give_clocks, set_clock
from harness.identity.cluster import Denied, TokenCluster
from harness.members import wait_level
from harness.settings import configure

RETAINED = {"storage.retention": [{"keys": PATTERN, "period": "2922d"}]}
APPROVERS = [
    {"name": "Dana", "identities": ["oidc:corp:dana", "oidc:corp:dana-admin"]},
    {"name": "Noor", "identities": ["oidc:corp:noor"]},
]


class Office(TokenCluster):
    """Has the people 1 to 5. The accounts dana, dana-admin, noor, and unlisted are privacy officers."""

    def set_up(self, settings):
        for number in range(1, 6):
            self.run("app", f"put person/{number}/notes text")
        self.apply_policy(settings)
        return self

    def do(self, account, path, **request):
        return self.call(self.issuer.token(account, ["privacy-officer"]), "strongroom/" + path, **request)

    def step(self, account, step, number):
        return self.do(account, f"erasure/{step}", subject=f"person/{number}/".encode(), reason=f"by {account}")

    def request(self, number, *options, client="root"):
        words = f"erase person/{number}/ --reason request-{number} --yes".split()
        return self.strongroom(*words, *options, client=client, check=False)

    def record(self, number):
        return self.run("root", f"erase status person/{number}/")[0]["record"]

    def wait_state(self, number, state):
        wait_for(lambda: self.record(number)["state"] == state, lambda: f"{state}: {self.record(number)}")

    def readable(self):
        kvs = self.call(None, "kv/range", client="app", key=b"person/", range_end=b"person0").get("kvs", [])
        return [int(base64.b64decode(kv["key"]).split(b"/")[1]) for kv in kvs]

    def toggle_hold(self, number, verb):
        line = f"hold {verb} person/{number}/ --case claim --reason order"
        return self.agree(line) if verb == "release" else self.run("root", line)


@pytest.fixture
def office(tmp_path):
    made = Office(tmp_path)
    prepare_fast_forward(made)
    with made:
        yield made


def restart_later(office, days):
    node = office.nodes[0]
    set_clock(node, days * DAY_S)
    node.kill()
    now = time.strftime("%FT%TZ", time.gmtime(time.time() + days * DAY_S))
    configure(node, {"cluster.clock_confirmed_at": now})
    office.start()
    wait_for(lambda: metric(node, "clock_jumped") == 0, "the clock to be trusted")


def erasure_section(cluster, **options):
    report = json.loads(cluster.strongroom("audit", "report", "--json", check=False, **options).stdout)
    return next(section for section in report["sections"] if section["id"] == "erasure")


def test_a_retained_person_is_unchanged_until_a_second_person_approves(office):
    office.set_up(RETAINED)
    assert office.request(1, "--reference", "case-17").returncode == EXIT_PENDING
    assert office.readable() == [1, 2, 3, 4, 5]
    office.run("app", "put person/1/later text")
    [listed] = office.run("officer", "pending list")
    assert (listed["id"], listed["state"], listed["reference"]) == ("person/1/", "awaiting_approval", "case-17")
    wait_for(lambda: metric(office.nodes[0], 'pending_actions{kind="erasure"}') == 1, "the metric")
    assert "other than its requester" in office.error("root", "erase approve person/1/ --reason mine --yes")

    office.nodes[0].kill()
    office.start()
    assert "SUBJECT_CHANGED" in office.error("officer", "erase approve person/1/ --reason checked --yes --json")
    assert office.record(1)["records"] == 2
    office.run("officer", "erase approve person/1/ --reason checked --yes")
    assert office.readable() == [2, 3, 4, 5] and office.record(1)["approval"]["author"] == "officer"
    office.run("officer", "erase approve person/1/ --reason again --yes")
    assert office.record(1)["state"] == "hidden" and office.record(1)["approval"]["reason"] == "checked"

    office.run("root", "pending cancel person/1/ --reason mistake")
    assert office.readable() == [1, 1, 2, 3, 4, 5] and office.record(1)["state"] == "canceled"
    assert office.run("root", "pending list") == []


def test_silence_lets_requests_and_actions_expire(office):
    office.set_up({**RETAINED, "erasure.grace_period": "1s"})
    office.toggle_hold(2, "place")
    assert office.request(1).returncode == EXIT_PENDING
    for line in "hold release person/2/ --case claim --reason r", "role grant-permission rota read person/ --prefix":
        done = office.strongroom(*line.split(), "--detailed-exit-code", client="root", check=False)
        assert done.returncode == EXIT_PENDING, done.stderr
    wait_for(lambda: office.run("root", "pending list") == [], "everything to expire")
    assert office.record(1)["state"] == "expired" and office.readable() == [1, 2, 3, 4, 5]
    assert len(office.run("root", "hold list")) == 1
    assert "permission denied" in office.error("rota", "get person/1/notes")
    ended = office.run("root", "audit search --operation pending.timeout,pending.expire,erasure.expire")
    assert sorted(entry["operation"] for entry in ended) == ["erasure.expire", "pending.timeout", "pending.timeout"]
    assert "expired without an approval: person/1/" in str(erasure_section(office, client="root"))


def test_a_closed_request_names_its_subject_only_until_the_next(office):
    def closed():
        return sorted((one["state"], one.get("subject", "")) for one in office.run("root", "erase closed"))

    office.set_up(RETAINED)
    for earlier in [], [("canceled", "")]:
        office.request(1)
        office.run("root", "pending cancel person/1/ --reason mistake")
        assert closed() == [*earlier, ("canceled", "person/1/")]
    office.request(1)
    assert closed() == [("canceled", "")] * 2
    office.run("officer", "pending confirm person/1/ --reason checked --yes")
    assert closed() == [("canceled", ""), ("canceled", ""), ("complete", "")]
    assert "1 complete, 2 canceled, and 0 expired" in erasure_section(office, client="root")["conclusion"]
    assert "PAGE_TOKEN" in office.outcome(None, "strongroom/erasure/list-closed", client="root", page_token=bytes(24))


def test_an_outage_does_not_use_up_the_time_to_approve(tmp_path):
    office = Office(tmp_path)
    give_clocks(office)
    with office:
        office.set_up(RETAINED)
        office.request(1)
        expiry = office.record(1)["expires"]
        restart_later(office, days=8)
        wait_for(lambda: office.record(1)["expires"] != expiry, "the new date")
        office.run("officer", "erase approve person/1/ --reason checked --yes")


def test_only_a_daily_number_of_erasures_needs_no_approver(office):
    office.set_up({"approval.unapproved_erasures_per_day": 2})
    first_day = None
    for number in range(1, 6):
        office.request(number)
        first_day = first_day or office.record(1)["request"]["time"][:10]
    days = 1 + (office.record(5)["request"]["time"][:10] != first_day)
    assert 2 <= len(hidden(office)) <= 2 * days
    (office.dir / "list").write_text("person/3/\nperson/4/\nperson/5/\n")
    office.run("officer", f"erase approve --from {office.dir}/list --reason batch --yes")
    assert office.readable() == []


def test_a_hold_suspends_a_request_until_a_person_decides_it(office):
    office.set_up({"erasure.grace_period": "7d"})
    assert office.request(1).returncode == 0  # no retention opposes it
    for number in 1, 2:
        office.toggle_hold(number, "place")
    assert "under a legal hold" in office.request(2).stderr
    assert office.readable() == [1, 2, 3, 4, 5]
    assert "under a legal hold" in office.error("officer", "erase approve person/1/ --reason r --yes")
    for number in 1, 2:
        assert office.record(number)["state"] == "suspended"
        office.toggle_hold(number, "release")
        record = office.record(number)
        assert (record["state"], record["expires"]) == ("awaiting_approval", None)
        assert record["request"]["reason"] == f"request-{number}"
    assert office.request(1).returncode == EXIT_PENDING, "a retry is no decision"
    assert office.readable() == [1, 2, 3, 4, 5]
    office.run("officer", "pending confirm person/1/ --reason checked --yes")
    assert office.record(1)["state"] == "complete"


@pytest.mark.parametrize("days", [0, 402])
def test_the_report_names_who_requested_an_erasure_during_a_hold(tmp_path, days):
    office = Office(tmp_path)
    give_clocks(office)
    with office:
        office.set_up(RETAINED)
        for number in 1, 2:
            office.toggle_hold(number, "place")
            rejected = office.request(number).stderr
            assert "under a legal hold" in rejected
        for number in 1, 2:
            office.toggle_hold(number, "release")
        restart_later(office, days)
        since = time.strftime("%FT%TZ", time.gmtime(time.time() + days * DAY_S - 60))
        assert office.request(2, client="officer").returncode == EXIT_PENDING  # a repetition
        for number in 1, 2:
            office.run("officer", f"pending confirm person/{number}/ --reason checked --yes")
        report = Report(office, "--since", since, client="root", env=days_later(days, tmp_path))
        assert "2 early removals in the period, by root and officer," in report.conclusion("retention")
        assert report.results("retention", "that lacks a second person") == ["proved"]
        assert "the request is recorded, and suspended" in rejected


def test_a_hold_on_a_prefix_suspends_a_hidden_subject(office):
    office.set_up({})
    assert office.request(1).returncode == 0
    office.run("root", "hold place person/ --prefix --case inquiry --reason order")
    office.wait_state(1, "suspended")
    assert office.readable() == [1, 2, 3, 4, 5] and office.record(1)["approval"] is None


def test_a_held_subject_does_not_stop_a_list(office):
    office.set_up({"approval.unapproved_erasures_per_day": 0})
    office.toggle_hold(1, "place")
    (office.dir / "list").write_text("".join(f"person/{number}/\n" for number in range(1, 101)))
    for client, command, count in ("root", "erase", 0), ("officer", "erase approve", 99):
        assert "person/1/ is under a legal hold" in office.error(
            client, f"{command} --from {office.dir}/list --reason r --yes"
        )
        assert len(office.run("root", "pending list")) == 100 and len(hidden(office)) == count


@pytest.fixture
def office_with_clock(tmp_path):
    made = Office(tmp_path)
    give_clocks(made)
    prepare_fast_forward(made)
    with made:
        yield made.set_up({"storage.retention": [{"keys": PATTERN, "period": "2d"}]})


def test_a_clock_that_has_jumped_does_not_end_a_retention(office_with_clock):
    office, node = office_with_clock, office_with_clock.nodes[0]
    set_clock(node, 4 * DAY_S)
    wait_for(lambda: metric(node, "clock_jumped") == 1, "the node to notice the jump")
    assert office.request(1).returncode == EXIT_PENDING
    assert office.record(1)["request"]["time"] < time.strftime("%FT%TZ", time.gmtime(time.time() + DAY_S))


def test_a_date_that_one_person_has_set_does_not_remove_the_approval(office_with_clock):
    office = office_with_clock
    day = time.strftime("%Y-%m-%d", time.gmtime(time.time() + 3 * DAY_S))
    for number in 1, 3:
        assert not office.run("root", f"retention set person/{number}/ --until {day} --reason r")[0].get("pending_id")
    restart_later(office, days=6)
    office.run("app", "put person/1/today text")
    assert [office.request(number).returncode for number in (1, 2, 3)] == [EXIT_PENDING, 0, 0]

    office.run("app", "put person/1/today readmitted")
    assert "SUBJECT_CHANGED" in office.error("officer", "pending confirm person/1/ --reason r --yes --json")
    office.apply_policy(RETAINED)
    with fast_forward(office):
        office.wait_state(3, "awaiting_approval")


@pytest.mark.parametrize("settings", [RETAINED, {"approval.unapproved_erasures_per_day": 0}])
def test_an_approver_must_look_again_if_the_retention_has_grown(office, settings):
    office.set_up(settings)
    assert office.request(1).returncode == EXIT_PENDING
    office.run("app", "retention set person/1/ --until 2099-01-01 --reason readmitted")
    assert "SUBJECT_CHANGED" in office.error("officer", "erase approve person/1/ --reason r --yes --json")
    assert "NOT EXPIRED" in office.strongroom("pending", "list", client="root").stdout
    office.run("officer", "erase approve person/1/ --reason r --yes")


@pytest.mark.parametrize("change", ["retention set person/1/ --until 2099-01-01 --reason r", "put person/1/new x"])
def test_a_voter_does_not_approve_a_person_who_was_admitted_again(office, change):
    def code():
        return office.run("root", "pending list")[0]["confirmation_code"]

    office.set_up({"approval.unapproved_erasures_per_day": 0})
    office.request(1)
    reviewed = code()
    office.run("app", change)
    configure(office.nodes[0], {"cluster.confirmed_actions": [reviewed]})
    office.nodes[0].process.send_signal(signal.SIGHUP)
    wait_for(lambda: code() != reviewed, "the new review")
    assert office.record(1)["state"] == "awaiting_approval"


def test_no_approver_passes_with_a_review_from_before_a_longer_retention(office):
    def confirm(number, client, revision):
        request = {"subject": b"person/%d/" % number, "reason": "r", "unchanged_since": revision}
        return office.outcome(None, "strongroom/erasure/confirm", client=client, **request)

    office.set_up({"approval.unapproved_erasures_per_day": 0})
    office.run("app", "retention set person/2/ --until 2098-01-01 --reason routine")
    office.request(1)
    [listed] = office.call(None, "strongroom/review/list-pending", client="officer")["actions"]
    office.apply_policy(RETAINED)
    for client in "deputy", "officer":
        assert "SUBJECT_CHANGED" in confirm(1, client, listed["revision"])
    office.request(2)
    office.run("app", "retention set person/2/ --until 2099-01-01 --reason readmitted")
    assert "SUBJECT_CHANGED" in confirm(2, "officer", 0)


def test_a_retention_that_is_added_after_the_approval_suspends_the_request(office):
    office.set_up({"erasure.grace_period": "7d"})
    assert office.request(1).returncode == 0
    [listed] = office.call(None, "strongroom/review/list-pending", client="officer")["actions"]
    office.apply_policy(RETAINED)
    stale = {"subject": b"person/1/", "reason": "checked", "unchanged_since": listed["revision"]}
    assert "SUBJECT_CHANGED" in office.outcome(None, "strongroom/erasure/confirm", client="officer", **stale)
    office.wait_state(1, "awaiting_approval")
    assert office.readable() == [1, 2, 3, 4, 5]
    assert "retention: UNKNOWN" in office.strongroom("pending", "list", client="root").stdout


def test_an_earlier_retain_until_date_does_not_hide_the_period_from_the_approver(office):
    day = time.strftime("%Y-%m-%d", time.gmtime(time.time() + 3 * DAY_S))
    office.set_up({"erasure.grace_period": "7d", "storage.retention": [{"keys": PATTERN, "period": "1d"}]})
    for person in 1, 2:
        office.run("root", f"retention set person/{person}/ --until {day} --reason court")
    assert office.request(1).returncode == EXIT_PENDING
    office.run("officer", "erase approve person/1/ --reason checked --yes")
    office.apply_policy(RETAINED)
    office.wait_state(1, "awaiting_approval")
    assert office.request(2).returncode == EXIT_PENDING
    assert all(office.record(person)["retained_until_ms"] > (time.time() + 2900 * DAY_S) * 1000 for person in (1, 2))


def test_an_approval_does_not_cover_a_requester_who_is_revoked_later(office):
    office.set_up(RETAINED)
    office.toggle_hold(1, "place")
    office.request(1, client="deputy")
    office.toggle_hold(1, "release")
    office.run("officer", "erase approve person/1/ --reason checked --yes")
    office.run("root", "identity revoke deputy --reason stolen")
    with fast_forward(office):
        office.wait_state(1, "awaiting_approval")
        office.run("officer", "erase approve person/1/ --reason genuine --yes")
        office.wait_state(1, "complete")


def test_two_identities_of_one_listed_person_confirm_nothing(office):
    people = [
        {"name": "Ruth", "identities": ["root", "deputy"]},
        {"name": "Dana", "identities": ["oidc:corp:dana", "officer"]},
    ]
    office.set_up({**RETAINED, "approval.approvers": people})
    office.request(1)
    with pytest.raises(Denied, match="ERASURE_PENDING"):
        office.step("dana", "erase", 2)
    for client, number in ("deputy", 1), ("officer", 2):
        assert "other than its requester" in office.error(client, f"pending confirm person/{number}/ --reason r --yes")
    office.run("officer", "pending confirm person/1/ --reason checked --yes")


def test_two_listed_accounts_approve_with_a_time_to_undo(office):
    office.set_up({**RETAINED, "approval.approvers": APPROVERS})
    with pytest.raises(Denied, match="ERASURE_PENDING"):
        office.step("dana", "erase", 1)
    for account, step in ("dana", "approve"), ("dana-admin", "approve"), ("unlisted", "approve"), ("noor", "confirm"):
        with pytest.raises(Denied, match="SECOND_"):
            office.step(account, step, 1)
    [listed] = office.do("noor", "review/list-pending")["actions"]
    assert listed["eligibility"] == "ALLOWED" and listed["only_approves"]
    office.step("noor", "approve", 1)
    assert hidden(office) == [1]
    with pytest.raises(Denied, match="SECOND_"):
        office.step("noor", "confirm", 1)

    office.toggle_hold(2, "place")
    action = office.do("dana", "policy/release-hold", subject=b"person/2/", case_name="claim", reason="r")["pending_id"]
    assert office.do("noor", "policy/confirm", id=action)["pending_id"] == action
    assert len(office.run("root", "hold list")) == 1
    assert office.run("root", "pending list")[0]["approver"] == "oidc:corp:noor"


def test_an_approval_takes_effect_after_the_grace_period(office):
    office.set_up({**RETAINED, "approval.approvers": APPROVERS})
    office.toggle_hold(2, "place")
    with pytest.raises(Denied, match="ERASURE_PENDING"):
        office.step("dana", "erase", 1)
    office.step("noor", "approve", 1)
    release = {"subject": b"person/2/", "case_name": "claim", "reason": "r"}
    office.do("noor", "policy/confirm", id=office.do("dana", "policy/release-hold", **release)["pending_id"])
    with fast_forward(office):
        office.wait_state(1, "complete")
        wait_for(lambda: office.run("root", "hold list") == [], "the release")
    record = office.record(1)
    assert (record["request"]["author"], record["approval"]["author"]) == ("oidc:corp:dana", "oidc:corp:noor")
    entries = office.run("root", "audit search --operation erasure.destroy,pending.expire")
    assert ["approver=oidc:corp:noor" in entry["detail"].replace('"', "") for entry in entries] == [True, True]


def test_changing_the_approvers_takes_two_certificates(office):
    office.set_up({"approval.approvers": APPROVERS})
    settings = office.call(None, "strongroom/policy/get", client="root")["state"]["settings"]
    # This swap keeps the set of all identities, and makes dana-admin a second person.
    swapped = {"oidc:corp:dana-admin": "oidc:corp:noor", "oidc:corp:noor": "oidc:corp:dana-admin"}
    settings = [{**one, "value": swapped.get(one.get("value"), one.get("value", ""))} for one in settings]
    token = office.issuer.token("olga", ["ops"])
    assert "CERTIFICATE_REQUIRED" in office.outcome(token, "strongroom/policy/apply", settings=settings)
    action = office.call(None, "strongroom/policy/apply", client="root", settings=settings)["pending_id"]
    assert "CERTIFICATE_REQUIRED" in office.outcome(token, "strongroom/policy/confirm", id=action)
    office.run("officer", f"pending confirm {action}")


def test_a_lone_administrator_approves_from_the_configuration_of_a_voter(office):
    office.set_up(RETAINED)
    office.request(1)
    node = office.nodes[0]
    configure(node, {"cluster.confirmed_actions": [office.run("root", "pending list")[0]["confirmation_code"]]})
    node.process.send_signal(signal.SIGHUP)
    office.wait_state(1, "hidden")
    [entry] = office.run("root", "audit search --operation erasure.approve")
    assert "confirmed_by=cluster.confirmed_actions" in entry["detail"].replace('"', "")


def test_an_officer_takes_over_the_request_of_a_mere_password(office):
    """An administrator could have created that user, so its request must not count as a first person's."""
    office.set_up(RETAINED)
    office.agree("role grant-permission care erase person/ --prefix")
    (office.dir / "password").write_text("Twelve-ch4rs")
    office.agree(f"user passwd app --new-password-file {office.dir}/password")
    token = office.call(None, "auth/authenticate", name="app", password="Twelve-ch4rs")["token"]
    with pytest.raises(Denied, match="ERASURE_PENDING"):
        office.call(
            None, "strongroom/erasure/erase", headers={"Authorization": token}, subject=b"person/1/", reason="r"
        )
    assert "other than its requester" in office.error("root", "erase approve person/1/ --reason r --yes")
    assert office.request(1).returncode == EXIT_PENDING
    assert "other than its requester" in office.error("root", "erase approve person/1/ --reason r --yes")
    office.run("officer", "erase approve person/1/ --reason r --yes")


def test_many_releases_block_no_other_kind(office):
    hold = {"case_name": "claim", "reason": "r"}
    for number in range(20):
        office.do("dana", "policy/hold", subject=b"person/%d/" % number, allow_empty=True, **hold)
        office.do("dana", "policy/release-hold", subject=b"person/%d/" % number, **hold)
    office.run("root", "role grant-permission rota read person/ --prefix")
    ids = [str(action["id"]) for action in office.run("root", "pending list")]
    assert len(ids) == 21
    office.run("root", "pending cancel " + " ".join(ids))
    assert office.run("root", "pending list") == []


# ---- Certificates and takeovers ----


@pytest.fixture
def site(tmp_path):
    with contextlib.closing(Site(tmp_path, claim_timeout="1s")) as made:
        made.first.subjects = [PATTERN]
        yield made


def certificate_of(cluster, number):
    return json.loads(cluster.strongroom("erase", "certificate", f"person/{number}/", "--json", check=False).stdout)


def is_rejected(cluster, number):
    return "cannot be used again" in cluster.strongroom("put", f"person/{number}/late", "x", check=False).stderr


def test_a_record_survives_a_repeated_request_and_a_restore(site):
    site.run()
    cluster = site.cluster
    run(cluster, "put person/1/notes a", "erase person/1/ --reason request --reference case-17 --yes")
    issued = certificate_of(cluster, 1)
    assert is_rejected(cluster, 1)
    run(cluster, "erase person/1/ --reason repeated --yes")
    assert certificate_of(cluster, 1)["record"] == issued["record"]

    back_up_changes(cluster)
    site.first.kill()
    new = site.restored()
    restored = wait_for(lambda: (one := certificate_of(new, 1))["state"] == "complete" and one, "the inherited state")
    assert restored["record"] == issued["record"] and is_rejected(new, 1)
    assert cli_json(new, "erase", "status")[0]["pending"] == []


@pytest.mark.parametrize("was_complete", [True, False])
def test_a_recovery_from_before_a_person_keeps_the_erasure(site, was_complete):
    site.run()
    cluster, node = site.cluster, site.first
    run(cluster, "put person/1/notes stays")
    back_up_changes(cluster)
    assert node.stop() == 0
    snapshot = shutil.copytree(node.data_dir, site.path / "snapshot")
    if not was_complete:  # the members of a lost cluster are former key holders, for which an erasure waits
        cluster = site.restored()
        node = cluster.nodes[0]
    else:
        cluster.start()
    run(cluster, "put person/2/notes goes", "erase person/2/ --reason request --yes")
    issued = certificate_of(cluster, 2)
    assert (issued["certificate"] is not None) == was_complete
    back_up_changes(cluster)
    node.kill()

    site.first.data_dir = snapshot
    backdate(snapshot)
    new = site.spare()
    rejected = recover(new, new.nodes[0], [site.first], "--takeover-key", site.key)
    assert accept_losses(rejected, LATER_BACKUPS, SERVED_SINCE, JUST_STOPPED).returncode == 0
    new.start()
    assert is_rejected(new, 2)
    assert ("1 complete" in erasure_section(new)["conclusion"]) == was_complete
    if was_complete:
        assert certificate_of(new, 2)["certificate"] and certificate_of(new, 2)["record"] == issued["record"]
    else:
        assert certificate_of(new, 2)["state"] == "destroying"


def test_more_complete_erasures_than_the_state_lists_stay_complete_after_a_restore(site):
    site.run()
    (site.path / "list").write_text("".join(f"person/{number}/\n" for number in range(300)))
    assert cli_json(site.cluster, "erase", "--from", site.path / "list", "--reason", "batch", "--yes")[0]["complete"]
    wait_for(lambda: not send(site.first, messages.ErasureStatusRequest()).requests, "all certificates")
    subject_ids = sorted(hashlib.sha256(b"person/%d/" % number).hexdigest()[:32] for number in range(300))
    assert sorted(one["subject_id"] for one in cli_json(site.cluster, "erase", "closed")) == subject_ids
    back_up_changes(site.cluster)
    site.first.kill()
    new = site.restored()
    wait_for(lambda: status(new.nodes[0]).state.completed == 300, "the inherited state")
    assert certificate_of(new, 299)["state"] == "complete"
    assert sorted(one["subject_id"] for one in cli_json(new, "erase", "closed")) == subject_ids


def test_a_certificate_states_that_a_takeover_has_lost_its_decisions(site):
    cluster, node = site.cluster, site.first
    node.grace_period_ms, node.administrators = None, ["root", "app"]
    cluster.pki.client("root")
    site.run()
    run(cluster, "put person/1/notes a", "erase person/1/ --reason request --yes")
    back_up_changes(cluster)
    earlier = site.copy_target("earlier")
    run(cluster, "pending confirm person/1/ --reason checked --yes", client="root")
    node.kill()
    for path in list(site.target.rglob("*")):  # the keys have reached the target, but the last backups have not
        name = path.relative_to(site.target)
        if path.is_file() and "subjects" not in name.parts and not (earlier / name).exists():
            path.unlink()
    new = site.restored()
    record_wipes(new)
    record = wait_for(
        lambda: (one := cli_json(new, "erase", "status", "person/1/")[0]["record"])["end"] and one, "its end"
    )
    assert "a takeover has lost" in record["end"]["reason"]


def test_an_upgrade_keeps_a_returned_person_and_needs_an_approval_for_a_hidden_one(site):
    cluster, node = site.cluster, site.first
    node.max_feature_level = 1
    prepare_fast_forward(cluster)
    site.run()
    for number in 1, 2, 3:
        run(cluster, f"put person/{number}/notes first", f"erase person/{number}/ --reason old --yes")
    run(cluster, "put person/1/notes returned", "put person/2/notes returned", "erase person/2/ --reason again --yes")
    run(cluster, "put person/4/notes requested")
    cluster.apply_policy({"erasure.grace_period": "7d"})
    run(cluster, "erase person/4/ --reason pending --yes --wait 0")
    node.kill()
    node.max_feature_level = None
    node.write_config()
    cluster.start()
    wait_level(cluster, [node], 2)

    def states(cluster):
        return [one.get("state") for one in cli_json(cluster, "pending", "list")]

    with fast_forward(cluster):
        wait_for(lambda: states(cluster) == ["awaiting_approval"], "the end of the grace period")

    def check(cluster):
        run(cluster, "put person/1/more text")
        assert cluster.strongroom("get", "person/1/notes").stdout.strip() == "returned"
        assert is_rejected(cluster, 2) and is_rejected(cluster, 3)
        assert states(cluster) == ["awaiting_approval"]
        assert cluster.strongroom("get", "person/4/notes").stdout.strip() == "requested"

    check(cluster)
    back_up_changes(cluster)
    node.kill()
    new = site.restored()
    check(new)
    assert record_wipes(new)
