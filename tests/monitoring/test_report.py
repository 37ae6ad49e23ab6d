# SPDX-License-Identifier: Apache-2.0
"""The compliance report in a browser."""

from selenium import webdriver
from selenium.webdriver.chrome.service import Service

from harness.audit.report_cluster import deployment  # noqa: F401
from monitoring.browser import Browser


def test_no_table_is_wider_than_a_laptop_screen(deployment, tmp_path):  # noqa: F811
    report = tmp_path / "report.html"
    report.write_text(deployment.cluster.strongroom("audit", "report", "--prefix", "person/", "-o", "html", check=False).stdout)
    options = webdriver.ChromeOptions()
    for flag in ("--headless", "--no-sandbox", "--disable-gpu", "--window-size=1280,800"):
        options.add_argument(flag)
    with Browser(service=Service("/usr/bin/chromedriver"), options=options) as browser:
        browser.get(report.as_uri())
        excess = browser.value("[...document.querySelectorAll('html, div')].map(e => e.scrollWidth - e.clientWidth)")
    assert len(excess) > 10 and max(excess) <= 0, excess
