# SPDX-License-Identifier: Apache-2.0
"""Uses the console in Chromium as a person does: by the labels on the screen."""

import pathlib
import re
import subprocess
import tempfile
import zipfile

from selenium import webdriver
from selenium.common.exceptions import WebDriverException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.select import Select

from harness.cluster import LONG_TIMEOUT_S, wait_for
from harness.external import npm
from harness.process import preload

# Finds an element of the open dialog, or else of the page. Its row or its card must have the text `near`.
FIND = """
const [selector, label, near] = arguments;
return [...(document.querySelector("dialog[open]") ?? document).querySelectorAll(selector)]
  .find(e => e.textContent === label && (!near || e.closest("tr, section")?.textContent.includes(near)));"""
AXE = """
const tags = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa"];
return axe.run({runOnly: tags, resultTypes: ["violations"], preload: false}).then(result => ({
  passes: result.passes.length,
  violations: result.violations.flatMap(rule => rule.nodes.map(node => `${rule.id}: ${node.html} ${node.failureSummary}`))}));"""


def import_certificates(home, authorities, pki, certificate):
    """Fills the database that Chromium uses on Linux, so that it verifies servers and presents a certificate as it usually does."""
    database = home / ".pki" / "nssdb"
    database.mkdir(parents=True)
    commands = [
        ["certutil", "-d", database, "-N", "--empty-password"],
        *(
            ["certutil", "-d", database, "-A", "-t", "C,,", "-n", f"ca{i}", "-i", path]
            for i, path in enumerate(authorities)
        ),
    ]
    if certificate:
        commands += [
            [
                "openssl",
                "pkcs12",
                "-export",
                "-in",
                pki.path(f"{certificate}.crt"),
                "-inkey",
                pki.path(f"{certificate}.key"),
                "-out",
                home / "own.p12",
                "-passout",
                "pass:",
            ],
            ["pk12util", "-d", database, "-i", home / "own.p12", "-W", ""],
        ]
    for command in commands:
        subprocess.run(command, check=True, capture_output=True)


class ConsoleBrowser(webdriver.Chrome):
    """Keeps its files in the new folder home. It trusts the CA files in authorities, and has the client certificate of that name."""

    def __init__(self, home, authorities=(), pki=None, certificate=None):
        self.home, self.downloads = home, home / "downloads"
        import_certificates(home, authorities, pki, certificate)
        options = webdriver.ChromeOptions()
        for flag in (
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--disable-dev-shm-usage",
            "--no-proxy-server",
            "--hide-scrollbars",
            "--window-size=1200,900",
            f"--user-data-dir={home / 'profile'}",
            "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
        ):
            options.add_argument(flag)
        # Without a window, no person can choose a certificate.
        options.add_experimental_option(
            "prefs",
            {
                "profile.content_settings.exceptions.auto_select_certificate": {
                    "https://127.0.0.1:*,*": {"setting": {"filters": [{}]}}
                }
            },
        )
        environment = {"HOME": str(home), "PATH": "/usr/bin:/bin", **preload("no_netlink")}
        super().__init__(service=Service("/usr/bin/chromedriver", env=environment), options=options)
        self.set_script_timeout(LONG_TIMEOUT_S)
        self.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(self.downloads)})

    def value(self, expression):
        return self.execute_script(f"return {expression}")

    def text(self):
        return self.value("document.body?.innerText ?? ''")

    def until(self, condition, what):
        """Returns the first true result of condition. A failure shows the page."""

        def attempt():
            try:
                return condition()
            except WebDriverException:  # the page or the element was replaced
                return None

        try:
            return wait_for(attempt, what)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.text()}\n{self.get_log('browser')}") from None

    def see(self, pattern):
        return self.until(lambda: re.search(pattern, self.text(), re.DOTALL), pattern)

    def settle(self):
        """Waits until no part of the page is loading, and returns its text."""
        self.until(lambda: self.value("!document.querySelector('.loading')"), "the page to load")
        return self.text()

    def press(self, label, near=None):
        """Activates a button or a link with the keyboard, so every test also shows that it takes the focus."""

        def attempt():
            if element := self.execute_script(FIND, "button, a, summary", label, near):
                element.send_keys(Keys.ENTER)
            return element

        self.until(attempt, f"the button {label}")

    def offers(self, label, near=None):
        self.settle()
        return self.execute_script(FIND, "button", label, near) is not None

    def submit(self, button, fields):
        """Fills in the fields, by their labels, and presses the button."""
        self.settle()
        for label, text in fields.items():
            control = self.until(
                lambda: self.execute_script(FIND, "label", label, None), f"the field {label}"
            ).get_property("control")
            if control.tag_name == "select":
                Select(control).select_by_visible_text(text)
            else:  # the keys for a date would depend on the locale
                self.execute_script(
                    "arguments[0].value = arguments[1]; arguments[0].dispatchEvent(new Event('input'))", control, text
                )
        self.press(button)

    def rows(self, label):
        """Returns the text of each cell of the tables with that label."""
        self.settle()
        return self.value(
            f"""[...document.querySelectorAll('[aria-label="{label}"] tbody tr')].map(row => [...row.cells].map(c => c.innerText))"""
        )

    def download(self, button, name=None):
        """Returns the path of the file, which by default has the name of its button."""
        name = name or button
        self.press(button)
        path = self.downloads / name
        self.until(lambda: path.exists() and path.stat().st_size > 0, f"the download {name}")
        return path

    def toggle(self, label, near=None):
        """Changes a checkbox with the keyboard."""
        found = self.until(lambda: self.execute_script(FIND, "label span bdi, label span", label, near), label)
        self.execute_script("return arguments[0].closest('label').control", found).send_keys(Keys.SPACE)

    def unpack_archive(self, name):
        """Checks and downloads the archive of an access request, and returns the new directory with its files."""
        self.press("Check the archive")
        path = self.download("Download the archive", name)
        directory = pathlib.Path(tempfile.mkdtemp(dir=self.downloads))
        with zipfile.ZipFile(path) as archive:
            archive.extractall(directory)
        path.unlink()
        return directory

    def sign_in(self, url, account=None, expected="Find a person"):
        """Signs in as an account of the issuer corp, or else with the certificate."""
        self.get(url)
        self.press("Sign in with corp" if account else "Sign in with my certificate")
        if account:
            self.see("Log in")
            self.submit("Log in", {"Account": account})
        self.see(expected)

    def open_person(self, person_id):
        self.press("Find a person")
        self.submit("Find", {"Search by": "ID", "ID": person_id})
        self.see("Who has accessed")
        return self.settle()

    def emulate(self, width, scheme, height=900):
        self.execute_cdp_cmd(
            "Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": scheme}]}
        )
        self.execute_cdp_cmd(
            "Emulation.setDeviceMetricsOverride",
            {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False},
        )

    def check_accessibility(self):
        """Runs axe-core's rules for WCAG 2.2 AA on a dark tablet and a light desktop, and checks the reflow at 320 pixels."""
        self.settle()
        if self.value("typeof axe") == "undefined":
            self.execute_script(
                (
                    npm.install("axe-core", pathlib.Path(__file__).parent / "npm") / "node_modules/axe-core/axe.min.js"
                ).read_text()
            )
        self.emulate(320, "light")
        assert self.value("document.documentElement.scrollWidth") <= 320
        for width, scheme in ((768, "dark"), (1200, "light")):
            self.emulate(width, scheme)
            result = self.execute_script(AXE)
            assert result["passes"] > 5 and result["violations"] == [], "\n".join(result["violations"])

    def script_errors(self):
        """Returns the uncaught exceptions and the violations of the content security policy since the last call."""
        return [
            entry["message"]
            for entry in self.get_log("browser")
            if entry["level"] == "SEVERE" and entry["source"] != "network"
        ]
