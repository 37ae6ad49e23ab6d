# SPDX-License-Identifier: Apache-2.0
"""A privacy office: a cluster with the console and backups, a real identity provider, and people with browsers."""

import contextlib
import json
import subprocess

from harness.audit.cluster import search
from harness.cluster import STRONGROOM
from harness.console.browser import ConsoleBrowser
from harness.console.cluster import CLIENT_ID, ConsoleCluster
from harness.identity.cluster import ROLES, RULES
from harness.identity.oidc_provider import OidcProvider

MARKUP = "<img src=x onerror=alert(1)>\"'&amp;<b>"
# The groups of each account. dana and noor are privacy officers, but only dana may read records.
ACCOUNTS = {
    "dana": ["privacy-officer", "reader"],
    "noor": ["privacy-officer"],
    "inspector": ["audit"],
    "nurse": ["care"],
    "<b>mallory": ["privacy-officer", "reader"],
}
DANA = "oidc:corp:dana"
READER = {"name": "reader", "read": ["person/"], "require_attribution": ["person/"]}


class Office(contextlib.ExitStack):
    """`with` starts and stops everything. prepare(cluster) can change the nodes before they start."""

    def __init__(self, directory, size=1, prepare=None, **options):
        super().__init__()
        self.dir, self.size, self.prepare, self.options, self.browsers = directory, size, prepare, options, {}

    def __enter__(self):
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self.close)
            self.provider = self.enter_context(OidcProvider(self.dir / "provider"))
            self.cluster = self.enter_context(self.new_cluster())
            self.url = self.cluster.nodes[0].console_url
            on_failure.pop_all()
        return self

    def new_cluster(self):
        url = self.provider.url
        settings = self.provider.settings(
            rules=[*RULES, *({"claim": "groups", "value": role, "roles": [role]} for role in ("reader", "audit"))],
            console={
                "client_id": CLIENT_ID,
                "authorization_url": f"{url}/auth",
                "token_url": f"{url}/token",
                "resource": "urn:strongroom",
            },
        )
        cluster = ConsoleCluster(self.dir, self.size, settings=settings, **self.options)
        self.provider.register_console([node.console_url for node in cluster.nodes], ACCOUNTS)
        cluster.auth["client_certificates"] = "required"
        cluster.storage["retention"] = [{"keys": "person/*/", "period": "2922d"}]
        cluster.top_level["access"]["roles"] = [*ROLES, READER]
        cluster.top_level["indexes"] = [
            {"name": "nhs-number", "keys": "person/*/patient", "fields": [{"paths": ["$.nhs"]}]}
        ]
        (self.dir / "target").mkdir()
        subprocess.run(
            [STRONGROOM, "key", "generate", "recovery", "--out", self.dir / "recovery.pub"],
            check=True,
            capture_output=True,
        )
        for node in cluster.nodes:
            node.backup = {
                "recovery_keys": [self.dir / "recovery.pub"],
                "claim_timeout": "5s",
                "targets": [{"name": "remote", "url": f"file://{self.dir / 'target'}"}],
            }
            node.audit["max_subjects_per_hour"] = 20
        if self.prepare:
            self.prepare(cluster)
        for node in cluster.nodes:
            node.write_config()
        return cluster

    def browser(self, certificate=None):
        """Returns the browser that has this certificate, or the one without any."""
        if certificate not in self.browsers:
            pki = self.cluster.pki
            self.browsers[certificate] = self.enter_context(
                ConsoleBrowser(
                    self.dir / f"browser-{certificate}", [pki.path("ca.crt"), self.provider.ca_file], pki, certificate
                )
            )
        return self.browsers[certificate]

    def sign_in(self, who, **options):
        """Returns a browser in which an account or an administrator has just signed in. All accounts use the same one."""
        is_account = who not in self.cluster.nodes[0].administrators
        browser = self.browser(None if is_account else who)
        browser.execute_cdp_cmd("Network.clearBrowserCookies", {})  # the provider's session of the previous account
        browser.sign_in(self.url, who if is_account else None, **options)
        return browser

    def put(self, key, value, end_user="nurse-amin", purpose="treatment"):
        self.cluster.strongroom("put", key, value, "--on-behalf-of", end_user, "--purpose", purpose)

    def admit(self, person_id, nhs="0"):
        """Stores two records with three versions, and reads one of them."""
        self.put(f"person/{person_id}/patient", json.dumps({"nhs": nhs, "ward": 12}))
        self.put(f"person/{person_id}/allergy", "none")
        self.put(f"person/{person_id}/allergy", "penicillin")
        self.cluster.strongroom(
            "get", f"person/{person_id}/allergy", "--on-behalf-of", "dr-jones", "--purpose", "ward-round"
        )

    def entries(self, person_id, operation):
        """Returns the audit entries about a person, as the command finds and verifies them."""
        return search(self.cluster, "--prefix", f"person/{person_id}/", "--operation", operation, client="root")

    def erasure_state(self, person_id):
        return self.cluster.call(
            None, "strongroom/erasure/query", client="root", subject=f"person/{person_id}/".encode()
        ).get("state", "NONE")


def place_hold(browser, case, reason="coroner's order"):
    """This and the next start on a person's page."""
    browser.press("Place a hold")
    browser.submit("Place the hold", {"Case": case, "Reason": reason})


def request_erasure(browser, reason="request 17"):
    browser.press("Request erasure")
    browser.submit("Request the erasure", {"Reason": reason, "Type ERASE to continue": "ERASE"})


def approve(browser, near, reason="checked", button="Approve and carry out"):
    """Approves the request whose description has the text near."""
    browser.press("Approvals")
    browser.press("Approve", near)
    browser.submit(button, {"Reason": reason})
    browser.see(r"Approved\.")


def carry_out_erasure(browser, near, reason="checked"):
    """Approves an erasure, and then ends its grace period."""
    approve(browser, near, reason, "Approve and start the waiting period")
    browser.see("Step 1 of 3")
    approve(browser, near, reason)
