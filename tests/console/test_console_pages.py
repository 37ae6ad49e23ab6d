# SPDX-License-Identifier: Apache-2.0
"""Visits every page and dialog, with markup in each field that a client can choose, and checks its accessibility too."""

import json

import pytest
from selenium.common.exceptions import JavascriptException

from harness.console.office import MARKUP, Office, approve, carry_out_erasure, place_hold, request_erasure

SUBJECT = f"person/{MARKUP}/"


def check(browser, *fields):
    """The page must show the markup after each of these labels as text."""
    text = browser.settle().replace(r"\x22", '"')  # the effects of an action escape a quotation mark in a name
    assert [field for field in fields if field + MARKUP not in text] == [], text
    assert browser.value("document.querySelectorAll('img, b').length") == 0 and "\u202e" not in text
    assert browser.script_errors() == []
    browser.check_accessibility()


def check_dialog(browser, button, *fields, near=None):
    browser.press(button, near)
    check(browser, *fields)
    browser.press("Cancel")


def store_markup(office):
    def run(client, *words):
        office.cluster.strongroom(*words, client=client)

    office.put(f"{SUBJECT}patient", json.dumps({"nhs": MARKUP}))
    office.put(f"{SUBJECT}key{MARKUP}\u202e", f"</pre>value{MARKUP}", f"staff{MARKUP}", f"purpose{MARKUP}")
    office.cluster.call(None, "kv/put", client="app", key=SUBJECT.encode() + b"\xff", value=b"\xff")
    run("app", "blob", "put", f"{SUBJECT}scan{MARKUP}", "--file", __file__, "--media-type", "text/html")
    run("deputy", "emergency", "open", SUBJECT, "--reason", f"emergency{MARKUP}")
    run("root", "user", "add", f"user{MARKUP}", "--no-password")
    run("root", "user", "grant-role", f"user{MARKUP}", "care")


def visit_person(browser):
    """Returns the downloaded summary."""
    browser.submit("Find", {"Search by": "nhs-number", "Value": MARKUP})
    check(browser, "person/")
    browser.press(SUBJECT)
    browser.press("View records")
    browser.submit("List the records", {"Purpose": MARKUP})
    check(browser, "key", "staff")
    browser.press("Show", "key<")
    check(browser, "value")
    browser.press("Close")
    browser.back()
    browser.press("Respond to an access request")
    check(browser, "person/")
    browser.submit("Prepare the export", {"Your reference for the request": "<b>"})
    browser.press("Choose everything")
    browser.press("Fields of Patient")
    browser.see("Nhs ")  # the browser reports the opening later
    check(browser, "Scan", "Nhs ")
    summary = browser.unpack_archive("access-request--b-.zip") / "summary.html"
    browser.back()
    check_dialog(browser, "Request erasure", "person/")
    check_dialog(browser, "Place a hold", "person/")
    place_hold(browser, f"case{MARKUP}", f"hold{MARKUP}")
    browser.see("The hold is in place")
    browser.press("Show the numbers")
    check(browser, "person/", "key", "staff", "purpose", "case", "hold")
    return summary


def visit_decisions(browser, officer):
    browser.press("Legal holds")
    check(browser, "case", "hold")
    browser.press("Release")
    check(browser, "case")
    browser.submit("Request the release", {"Reason": f"release{MARKUP}"})
    browser.see("The release now waits")
    officer.press("Approvals")
    check(officer, "person/", "case", "release", "user")
    check_dialog(officer, "Approve", "user")
    check_dialog(officer, "Reject", "user")
    approve(officer, "Widen access")
    approve(officer, "Release a legal hold")
    browser.open_person(MARKUP)
    request_erasure(browser, f"request{MARKUP}")
    browser.see("waits for approval")
    browser.press("Erasures")
    browser.press("List the people whose retention has passed")
    check(browser, "person/", "request")
    carry_out_erasure(officer, "Erase a person", f"approval{MARKUP}")
    officer.see("Certificate of erasure.*oidc:corp:<b>mallory")
    check(officer, "person/", "request", "approval")


def visit_reviews(browser):
    browser.press("Access review")
    browser.press("All permissions")
    check(browser, "user", "emergency")
    browser.press("People read")
    browser.submit("List the people", {"Account": "oidc:corp:<b>mallory"})
    check(browser, "person/")
    browser.press("Compliance report")
    browser.press("Open the report")
    browser.press("Emergency accesses, including denied requests (1 row)")
    browser.see("emergency<img")
    check(browser, "user", "person/")


def test_every_page_is_accessible_and_shows_markup_as_text(tmp_path):
    with Office(tmp_path) as office:
        store_markup(office)
        check(office.sign_in(MARKUP, expected="has not completed the sign-in"), "account ")
        browser = office.sign_in("<b>mallory")
        summary = visit_person(browser)
        visit_decisions(browser, office.sign_in("officer"))
        visit_reviews(browser)
        # If a page did insert markup, or tried to send data elsewhere, the browser would stop it.
        with pytest.raises(JavascriptException, match="TrustedHTML"):
            browser.execute_script("document.body.innerHTML = '<b>'")
        browser.value("fetch('https://elsewhere.invalid/').catch(() => null)")
        assert "connect-src" in "".join(browser.script_errors())
        browser.get(summary.as_uri())
        check(browser, "person/", "key", "value", "staff", "purpose")
