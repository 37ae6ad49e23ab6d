# SPDX-License-Identifier: Apache-2.0
"""Does each task of a privacy officer in Chromium, and checks the result in the store and in the audit log."""

import datetime
import re

import pytest
from etcd3 import etcdrpc

from harness.audit.cluster import search
from harness.audit.report import Report
from harness.cluster import wait_for
from harness.console.office import DANA, Office, approve, carry_out_erasure, place_hold, request_erasure
from harness.console.scripts import ADVANCE_CLOCK, LOSE_RESPONSE
from harness.faults.clock import fast_forward, prepare_fast_forward


@pytest.fixture(scope="module")
def shared_office(tmp_path_factory):
    with Office(tmp_path_factory.mktemp("office"), 3, prepare=prepare_fast_forward) as office:
        yield office


@pytest.fixture
def office(shared_office):
    yield shared_office
    assert [error for browser in shared_office.browsers.values() for error in browser.script_errors()] == []


def test_a_person_is_found_by_an_index_and_values_are_read_only_on_request(office):
    office.admit("ada", "9434765919")
    office.put("person/ada/dose", '{"mg":1.50,"batch":12345678901234567890}')
    office.cluster.error("rota", "get person/ada/allergy")
    office.cluster.call(
        None,
        "kv/range",
        client="app",
        key=b"person/ada/patient",
        headers={"strongroom-end-user-token": office.provider.end_user_token("dr-shah"), "purpose": "referral"},
    )
    dana = office.sign_in("dana")
    dana.submit("Find", {"Search by": "nhs-number", "Value": "9434765919"})
    dana.press("person/ada/")
    dana.see(
        r"Records\s+3\s+4 versions.*Retained until.*Counted from the last change.*Legal holds\s+None.*None in effect"
    )
    rows = [row[1:] for row in dana.rows("Accesses")]
    assert rows[-1][2].startswith("Build an index") and rows[-2] == [
        "app",
        "nurse-amin claimed",
        "Write patient",
        "treatment",
    ]
    assert ["app", "oidc:corp:dr-shah verified", "Read patient", "referral"] in rows
    dana.submit("Filter", {"On behalf of": "dr-jones"})
    assert [row[3:] for row in dana.rows("Accesses")] == [["Read allergy", "ward-round"]]
    dana.submit("Filter", {"On behalf of": "", "Show": "Denied or failed", "Account": "rota"})
    assert ["PERMISSION_DENIED" in row[3] for row in dana.rows("Accesses")] == [True]
    dana.submit("Filter", {"To": "2020-01-01"})
    assert dana.rows("Accesses") == [] and office.entries("ada", "history.list") == []

    dana.press("View records")
    dana.submit("List the records", {"Purpose": "inquiry-4"})
    assert len(dana.rows("Versions")) == 4 and "penicillin" not in dana.page_source
    dana.press("Show", "dose")
    dana.see(r'"mg": 1\.50,\s+"batch": 12345678901234567890')
    last = office.entries("ada", "history.list")[-1]
    assert (last["user"], last["purpose"], last["keys"]) == (
        DANA,
        "inquiry-4",
        [{"use": "read", "key": "person/ada/dose"}],
    )
    dana.press("Close")
    dana.open_person("ada")
    assert ["without the contents" in row[3] for row in dana.rows("Accesses")[:2]] == [False, True]


def test_each_role_is_offered_only_what_it_may_do(office):
    office.admit("bea", "111")
    noor = office.sign_in("noor")
    assert "You may not read these records" in noor.open_person("bea")
    assert (
        noor.offers("Request erasure")
        and not noor.offers("View records")
        and not noor.offers("Respond to an access request")
    )
    assert "no records under this ID" in noor.open_person("Bea") and not noor.offers("Request erasure")
    inspector = office.sign_in("inspector")
    assert "ward-round" in inspector.open_person("person/bea/") and not inspector.offers("Place a hold")
    office.sign_in("nurse", expected="Your account may not use the console")


def test_a_hold_is_released_by_case_and_by_two_people(office):
    def cases():
        return sorted(
            hold["case"] for hold in office.cluster.run("root", "hold list") if hold["subject"] == "person/dev/"
        )

    office.admit("dev")
    dana = office.sign_in("dana")
    for case in ("inquest-17", "claim-3"):
        dana.open_person("dev")
        place_hold(dana, case)
        dana.see("The hold is in place")
    assert not dana.offers("Request erasure")
    dana.press("Legal holds")
    dana.press("Release", "inquest-17")
    dana.submit("Request the release", {"Reason": "inquest closed"})
    dana.see("The release now waits.*Release requested")
    assert cases() == ["claim-3", "inquest-17"]
    approve(office.sign_in("officer"), "inquest closed")
    assert cases() == ["claim-3"]
    assert [
        (entry["operation"], entry["user"] or entry["certificate"])
        for entry in office.entries("dev", "policy.hold,policy.release_hold,pending")
        if "dev" in entry["keys"][0]["key"]
    ] == [("policy.hold", DANA)] * 2 + [("policy.release_hold", DANA), ("pending.confirm", "officer")]


def test_an_erasure_is_followed_to_its_certificate(office):
    office.admit("eve")
    dana = office.sign_in("dana")
    dana.open_person("eve")
    request_erasure(dana)
    dana.see("waits for approval.*The records are unchanged")
    assert not dana.offers("Print the certificate") and office.erasure_state("eve") == "NONE"
    dana.press("See who can approve")
    dana.see(rf"person/eve/.*{DANA}.*request 17.*Due.*a different person must approve it.*officer")
    noor = office.sign_in("noor")
    noor.press("Approvals")
    noor.see("needs an administrator's certificate and key")
    assert not noor.offers("Approve", "person/eve/")

    officer = office.sign_in("officer")
    carry_out_erasure(officer, "person/eve/")
    officer.see("Certificate of erasure")
    noor.press("Erasures")
    noor.press("person/eve/")
    noor.see(
        rf"Certificate of erasure.*2 current records.*by {DANA}.*request 17.*by officer.*checked.*Completed\s+\d.*Limitations"
    )
    places = noor.rows("Copies of the key")
    assert sorted(row[1] for row in places) == ["n1", "n2", "n3", "remote"] and all(
        row[2] == "Destroyed" and "UTC" in row[3] for row in places
    )
    assert "can verify the signed certificate" in noor.text() and office.erasure_state("eve") == "COMPLETE"
    assert "kvs" not in office.cluster.call(None, "kv/range", client="app", key=b"person/eve/allergy")
    noor.execute_cdp_cmd("Emulation.setEmulatedMedia", {"media": "print"})
    printed = noor.text()
    noor.execute_cdp_cmd("Emulation.setEmulatedMedia", {"media": ""})
    assert printed.startswith("Certificate of erasure") and "person/eve/" in printed and "Print the" not in printed


def test_an_erasure_needs_a_current_page_and_can_be_rejected(office):
    office.admit("fay")
    dana = office.sign_in("dana")
    dana.open_person("fay")
    office.put("person/fay/admission", "today")
    request_erasure(dana)
    dana.see(r"have changed since you opened the page.*Nothing was changed")
    dana.press("Cancel")
    dana.open_person("fay")
    request_erasure(dana)
    dana.see("waits for approval.*The records are unchanged")
    noor = office.sign_in("noor")
    noor.press("Approvals")
    noor.press("Reject", "person/fay/")
    noor.submit("Reject the request", {"Reason": "still in our care"})
    noor.see("will not be carried out")
    assert office.cluster.strongroom("get", "person/fay/allergy").stdout.strip() == "penicillin"
    assert [entry["user"] for entry in office.entries("fay", "erasure.cancel")] == ["oidc:corp:noor"]


def test_a_privacy_officer_is_the_second_person_of_an_engineer(office):
    office.admit("gus")
    office.cluster.error("root", "erase person/gus/ --reason ticket-9 --yes")  # it needs an approval
    office.cluster.run("root", "user add locum --no-password")
    office.cluster.run("root", "user grant-role locum care")
    dana = office.sign_in("dana")
    carry_out_erasure(dana, "ticket-9")
    dana.see("Certificate of erasure")
    assert [entry["user"] for entry in office.entries("gus", "erasure.confirm")] == [DANA]
    dana.press("Approvals")
    dana.see(r"Widen access.*locum.*readwrite on person/.*Your roles do not permit")
    approve(office.sign_in("officer"), "locum")
    assert office.cluster.run("root", "user get locum")[0]["roles"] == ["care"]


def test_the_access_review_shows_readers_emergencies_and_mass_reads(office):
    cluster = office.cluster
    with cluster.nodes[2].channel(client="app") as channel:
        kv = etcdrpc.KVStub(channel)
        for i in range(40):
            kv.Put(etcdrpc.PutRequest(key=f"person/ward-{i}/bed".encode(), value=b"1"))
        for _ in range(100):
            kv.Range(etcdrpc.RangeRequest(key=b"person/ward-", range_end=b"person/ward."))
    cluster.run("deputy", "emergency open person/ward-1/ --reason unconscious")
    inspector = office.sign_in("inspector")
    inspector.press("Access review")
    inspector.see(r"Open now: deputy can read person/ward-1/")
    readers = {row[0]: row[1] for row in inspector.rows("Protected records")}
    assert "app" in readers["person/"] and "reader" in readers["person/"] and "rota" not in readers["person/"]
    assert [row[1:] for row in inspector.rows("Emergency accesses")[:1]] == [
        ["deputy", "person/ward-1/", "unconscious"]
    ]
    reads = len(search(cluster, "--user", "app", "--reads", client="root"))
    first = inspector.rows("Reads by account")[0]
    assert (first[0].split()[0], first[1], first[3]) == ("app", str(reads), "100")
    assert ("Unusual" in first[0]) == (int(first[2]) >= 100)  # midnight can divide the reads
    assert re.fullmatch(
        r"app n\d \d+ Above the limit ", " ".join(inspector.rows("People read or looked up in an hour")[0])
    )


def test_the_people_whom_an_end_user_has_read_are_listed(office):
    with office.cluster.nodes[0].channel(client="app") as channel:
        kv = etcdrpc.KVStub(channel)
        for name in "abc":
            kv.Put(etcdrpc.PutRequest(key=f"person/listed-{name}/bed".encode(), value=b"1"))
        request = etcdrpc.RangeRequest(key=b"person/listed-", range_end=b"person0", limit=2)
        kv.Range(request, metadata=[("on-behalf-of", "thief")])
    inspector = office.sign_in("inspector")
    inspector.press("People read")
    inspector.submit("List the people", {"On behalf of": "thief"})
    assert [row[:2] for row in inspector.rows("People who were read")] == [
        ["person/listed-a/", "1"],
        ["person/listed-b/", "1"],
    ]
    assert (
        inspector.download("Download the list", "people-read.txt").read_text() == "person/listed-a/\nperson/listed-b/\n"
    )
    assert "inspector" in str(Report(office.cluster, client="root")["Sign-ins to the console"])


def test_the_report_has_the_results_of_the_command_for_any_period(office):
    office.admit("hal")
    inspector = office.sign_in("inspector")
    inspector.press("Compliance report")
    inspector.submit("Open the report", {"From": "2020-01-01"})
    inspector.see(r"Is the audit log intact\? proved\s+3 of 3 members")
    assert Report(office.cluster, client="root").conclusion("access") in inspector.text()
    day = datetime.datetime.strptime(inspector.see(r"Made\s+(\d+ \w{3})\w? (\d+)").expand(r"\1 \2"), "%d %b %Y").date()
    assert (
        "Strongroom compliance report"
        in inspector.download("Download for printing", f"compliance-report-{day}.html").read_text()
    )
    inspector.submit("Open the report", {"To": "2020-12-31"})
    inspector.see("The period ends before the audit log begins")
    assert {entry["user"] for entry in search(office.cluster, "--operation", "review.report", client="root")} == {
        "oidc:corp:inspector"
    }


def test_a_decision_applies_only_to_what_its_dialog_has_shown(office):
    run = office.cluster.run
    office.admit("ivy")
    for case in "ab":
        run("root", f"hold place person/ivy/ --case {case} --reason order")
    first, second = (
        run("root", f"hold release person/ivy/ --case {case} --reason closed-{case}")[0]["pending_id"] for case in "ab"
    )
    officer = office.sign_in("officer")
    officer.press("Approvals")
    officer.press("Approve", "closed-a")
    run("deputy", f"pending confirm {second}")
    officer.submit("Approve and carry out", {"Reason": "another hold remains"})
    officer.see("The effect of this request has changed")
    officer.press("Cancel")
    run("deputy", f"pending confirm {first}")

    office.cluster.error("root", "erase person/ivy/ --reason mistaken --yes")  # it needs an approval
    officer.press("Approvals")
    officer.press("Reject", "mistaken")
    run("root", "pending cancel person/ivy/ --reason withdrawn")
    office.cluster.error("deputy", "erase person/ivy/ --reason court-order --yes")
    officer.submit("Reject the request", {"Reason": "it was a mistake"})
    officer.see("have changed since you opened the page")
    assert run("root", "erase status person/ivy/")[0]["record"]["state"] == "awaiting_approval"


def test_an_erasure_is_not_forgotten_after_leaving_its_page_or_placing_a_hold(office):
    office.admit("jo")
    dana = office.sign_in("dana")
    dana.open_person("jo")
    dana.execute_script(LOSE_RESPONSE, "erasure/erase", 0)
    request_erasure(dana)
    dana.until(lambda: dana.value("window.release !== null"), "the call")
    dana.back()
    dana.see("Start here")
    dana.value("release()")
    dana.see("The erasure is requested")
    dana.open_person("jo")
    place_hold(dana, "appeal")
    dana.see("An erasure is requested, but a legal hold suspends it")
    place_hold(dana, "appeal")
    dana.see("This case already holds this person")


def test_a_client_cannot_disguise_its_reads_and_a_slow_export_finishes(office):
    office.admit("kim")
    decoys = [{"request_range": {"key": f"person/kim/{name}".encode()}} for name in (*range(20), "patient")]
    office.cluster.call(None, "kv/txn", client="app", success=decoys)
    for target in ("KEY", "VALUE"):
        office.cluster.call(
            None,
            "kv/range",
            client="app",
            key=b"person/kim/",
            range_end=b"person/kim0",
            keys_only=True,
            sort_target=target,
        )
    office.cluster.run("deputy", "emergency open person/kim/ --reason fall")
    dana = office.sign_in("dana")
    dana.open_person("kim")
    assert ["without the contents" in row[3] for row in dana.rows("Accesses")[:2]] == [False, True]
    dana.press("Show all of its records")
    dana.see(", patient")

    dana.press("Respond to an access request")
    dana.execute_script(LOSE_RESPONSE, "subject/export", 0)
    dana.submit("Prepare the export", {"Your reference for the request": "18"})
    dana.until(lambda: dana.value("window.release !== null"), "the call")
    dana.execute_script(ADVANCE_CLOCK + "; release()", 600)
    dana.see("The export is complete")
    dana.execute_script(ADVANCE_CLOCK, 600)
    dana.press("Choose everything")
    summary = (dana.unpack_archive("access-request-18.zip") / "summary.html").read_text()
    assert summary.count("without the contents") == 1 and "Open emergency access" in summary


def test_two_listed_officers_finish_an_erasure_in_the_console_alone(office):
    office.admit("kit")
    office.cluster.apply_policy(
        {"approval.approvers": [{"name": name, "identities": [f"oidc:corp:{name}"]} for name in ("dana", "noor")]}
    )
    try:
        dana = office.sign_in("dana")
        dana.open_person("kit")
        request_erasure(dana, "request 44")
        dana.see("waits for approval")
        noor = office.sign_in("noor")
        noor.press("Erasures")
        noor.see(rf"Register.*person/kit/.*request 44.*{DANA}.*Waits for an approval")
        noor.press("Approvals")
        noor.press("Approve", "request 44")
        noor.submit("Approve and start the waiting period", {"Reason": "checked"})
        noor.see("Step 1 of 3")
        with fast_forward(office.cluster):
            wait_for(lambda: office.erasure_state("kit") == "COMPLETE", "the end of the grace period")
        noor.press("Check again")
        noor.see(rf"Certificate of erasure.*by {DANA}.*Approved.*by oidc:corp:noor")
    finally:
        office.cluster.apply_policy({"approval.approvers": None})  # the other tests share the cluster
