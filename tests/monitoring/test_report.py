# SPDX-License-Identifier: Apache-2.0
"""The compliance report in a browser."""

import base64
import re

from selenium import webdriver

from harness.audit.report_cluster import deployment as deployment
from monitoring.browser import Browser

EXCESS = "[...document.querySelectorAll('html, div')].map(e => e.scrollWidth - e.clientWidth)"
A4_POINTS = (595, 842)
PRINTABLE_PIXELS = {"width": 680, "height": 1009}  # A4 without the report's margins


def test_the_report_fits_a_laptop_screen_and_a4(deployment, tmp_path):
    report = tmp_path / "report.html"
    report.write_text(
        deployment.cluster.strongroom("audit", "report", "--prefix", "person/", "-o", "html", check=False).stdout
    )
    options = webdriver.ChromeOptions()
    for flag in ("--headless", "--no-sandbox", "--disable-gpu", "--window-size=1280,800"):
        options.add_argument(flag)
    with Browser(options) as browser:
        browser.get(report.as_uri())
        on_screen = browser.value(EXCESS)
        pdf = base64.b64decode(browser.execute_cdp_cmd("Page.printToPDF", {"preferCSSPageSize": True})["data"])
        browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {"media": "print"})
        browser.execute_cdp_cmd(
            "Emulation.setDeviceMetricsOverride", {**PRINTABLE_PIXELS, "deviceScaleFactor": 1, "mobile": False}
        )
        on_paper = browser.value(EXCESS)
    assert len(on_screen) > 10 and max(on_screen + on_paper) <= 0, (on_screen, on_paper)
    size = re.search(rb"/MediaBox \[0 0 ([\d.]+) ([\d.]+)", pdf).groups()
    assert all(abs(float(found) - wanted) < 2 for found, wanted in zip(size, A4_POINTS))
