# SPDX-License-Identifier: Apache-2.0
"""The console when nodes die, when a sign-in ends, and with a large audit log."""

import base64
import os
import signal

from etcd3 import etcdrpc

from harness.audit.cluster import flush, pad_through
from harness.cluster import wait_for
from harness.console.cluster import CLIENT_ID
from harness.console.office import DANA, Office, place_hold
from harness.console.scripts import ADVANCE_CLOCK, LOSE_RESPONSE, RECORD_CALLS


def kill_serving_node(office, browser):
    browser.until(lambda: browser.value("window.release !== null"), "the call")
    (node,) = (node for node in office.cluster.nodes if node.console_url == browser.value("servedBy"))
    node.kill()
    office.cluster.wait_leader()
    browser.value("release()")
    return node


def test_tasks_survive_the_serving_node_and_fail_clearly_without_a_quorum(tmp_path):
    with Office(tmp_path, 3) as office:
        office.admit("ada")
        scan = tmp_path / "scan"
        scan.write_bytes(os.urandom(4_000_000))
        office.cluster.run("app", f"blob put person/ada/scan --file {scan}")
        dana = office.sign_in("dana")
        dana.open_person("ada")
        dana.press("Respond to an access request")
        dana.execute_script(LOSE_RESPONSE, "subject/export", 1)
        dana.submit("Prepare the export", {"Your reference for the request": "17"})
        dana.see(r"Exported \d of 4 versions")
        killed = kill_serving_node(office, dana)
        dana.see("The export is complete")
        dana.press("Choose everything")
        archive = dana.unpack_archive("access-request-17.zip")
        assert (archive / "documents/document-1.bin").read_bytes() == scan.read_bytes()
        killed.start()
        office.cluster.wait_ready()

        dana.open_person("ada")
        dana.execute_script(LOSE_RESPONSE, "policy/hold", 0)
        place_hold(dana, "inquest-17")
        kill_serving_node(office, dana)
        dana.see("The hold is in place")
        assert [(entry["user"], entry["outcome"]) for entry in office.entries("ada", "policy.hold")] == [(DANA, "ok")]

        dana.settle()
        office.cluster.wait_leader().kill()
        place_hold(dana, "claim-3")
        dana.see(r"too few of its servers.*operations team.*not known whether your change was made")
        dana.check_accessibility()
        dana.press("Cancel")
        dana.press("Approvals")
        dana.see("too few of its servers")
        assert "Nothing waits" not in dana.text()
        killed = [node for node in office.cluster.nodes if not node.is_running()]
        for node in killed:
            node.start()
        office.cluster.wait_ready()
        dana.press("Try again")
        dana.see("Nothing waits for approval")

        dana.execute_script(RECORD_CALLS)
        dana.press("Legal holds")
        dana.see("inquest-17")
        (frozen,) = (
            node for node in office.cluster.nodes if dana.value("calls.at(-1).url").startswith(node.console_url + "/")
        )
        frozen.process.send_signal(signal.SIGSTOP)
        dana.press("Compliance report")
        dana.press("Open the report")
        assert dana.see(r"by the server (n\d)")[1] != frozen.name
        frozen.kill()


def test_a_session_ends_after_inactivity_and_leaves_nothing_in_the_browser(tmp_path):
    with Office(tmp_path) as office:
        office.admit("zq7f3a", "9434765919")
        dana = office.sign_in("dana")
        dana.execute_script(RECORD_CALLS)
        dana.submit("Find", {"Search by": "nhs-number", "Value": "9434765919"})
        dana.press("person/zq7f3a/")
        dana.press("View records")
        dana.submit("List the records", {"Purpose": "inquiry"})
        dana.press("Show", "allergy")
        dana.see("penicillin")
        token = dana.value("calls[0].token")
        assert dana.value("[location.href, localStorage.length, sessionStorage.length]") == [
            office.url + "/?page=find",
            0,
            0,
        ]

        dana.execute_script(ADVANCE_CLOCK, 14 * 60)
        dana.see("You are about to be signed out")
        dana.execute_script(ADVANCE_CLOCK, 60)
        dana.see("You were signed out after 15 minutes without activity")
        dana.back()
        assert "zq7f3a" not in dana.page_source and "penicillin" not in dana.page_source and not dana.offers("Sign out")
        dana.press("Sign in with corp")
        dana.see("Log in")  # although the provider still has its own session
        dana.get(f"{office.url}/#code=planted&state=guessed")
        dana.see("That sign-in was not started in this tab")
        office.sign_in("unknown", expected="has not completed the sign-in.*there is no account")
    stored = b"".join(path.read_bytes() for path in dana.home.rglob("*") if path.is_file())
    assert office.url.encode() in stored  # the browser has written its profile
    for secret in ("zq7f3a", base64.b64encode(b"person/zq7f3a/").decode(), "9434765919", "penicillin", token[-40:]):
        assert secret.encode() not in stored and secret.encode("utf-16-le") not in stored, secret


def test_a_token_is_renewed_in_time_until_the_provider_revokes_the_sign_in(tmp_path):
    def renewals():
        return dana.value("calls.map(call => call.body).filter(body => body.refresh_token)")

    with Office(tmp_path) as office:
        office.provider.configure(lifetime=600)
        dana = office.sign_in("dana")
        dana.settle()
        dana.execute_script(RECORD_CALLS)
        dana.execute_script(ADVANCE_CLOCK, 500)
        dana.press("Erasures")  # its concurrent calls must share one refresh token
        assert "None are recorded" in dana.settle() and len(renewals()) == 1

        office.provider.configure(lifetime=8)
        dana.execute_script(ADVANCE_CLOCK, 500)
        dana.press("Approvals")
        dana.see("Nothing waits")
        last = renewals()[-1]
        office.provider.revoke(last["refresh_token"], CLIENT_ID)
        wait_for(lambda: office.cluster.console_outcome(last["access_token"]) == "TOKEN_EXPIRED", "the expiry")
        dana.press("Approvals")
        dana.see("Your sign-in has expired")


def test_a_person_with_10000_accesses_opens_without_a_scan_of_the_audit_log(tmp_path):
    def read(key, times):
        for _ in range(times // 200):
            for call in [kv.Range.future(etcdrpc.RangeRequest(key=key)) for _ in range(200)]:
                call.result()

    with Office(tmp_path) as office:
        office.put("person/ada/allergy", "none")
        with office.cluster.nodes[0].channel(client="app") as channel:
            kv = etcdrpc.KVStub(channel)
            for _ in range(5):
                read(b"person/ada/allergy", 2000)
                read(b"person/other/allergy", 4000)
            pad_through(channel, 1.2, b"notes/")  # only complete pages of the log are indexed
        flush(office.cluster)
        noor = office.sign_in("noor")
        noor.settle()
        noor.execute_script(RECORD_CALLS)
        assert "10,001 reads, 1 change" in noor.open_person("ada")  # the build of the index counts as a read
        assert len(noor.rows("Accesses")) == 25
        noor.press("Older")
        noor.see("Page 2")
        calls = noor.value("calls")
        searched, counted = (
            [int(call["body"].get("examined", 0)) for call in calls if call["url"].endswith(method)]
            for method in ("search-audit", "count-audit")
        )
        print(f"of over 30,000 entries, the pages have examined {searched}, and the timeline {counted}")
        assert 25 <= max(searched) < 3000 and 10001 <= sum(counted) < 15000
        numbers = [int(entry["number"]) for call in calls for entry in call["body"].get("entries", [])]
        assert numbers == [entry["entry"] for entry in reversed(office.entries("ada", "range"))][:50]
