# SPDX-License-Identifier: Apache-2.0
"""The page of the admin port in headless Chromium. STRONGROOM_PICTURES=DIR keeps screenshots."""

import json
import os
import re

import pytest
from cluster import wait_for
from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from test_offsite import Shipping
from watching import light_load

PICTURES = os.environ.get("STRONGROOM_PICTURES")

# The lowest contrast of any text, as WCAG 2 defines it.
CONTRAST = """
const light = color => color.match(/[\\d.]+/g).slice(0, 3).map(v => v / 255)
  .map(v => v <= .04045 ? v / 12.92 : ((v + .055) / 1.055) ** 2.4)
  .reduce((sum, v, i) => sum + v * [.2126, .7152, .0722][i], .05);
const behind = e => (c => c.startsWith("rgba") ? behind(e.parentElement) : light(c))(getComputedStyle(e).backgroundColor);
const ratios = [...document.querySelectorAll("body :not(input)")].map(e => light(getComputedStyle(e).color) / behind(e));
return Math.min(...ratios.map(r => Math.max(r, 1 / r)));"""


class Browser(webdriver.Chrome):
    def value(self, expression):
        return self.execute_script(f"return {expression}")

    def wait(self, pattern):
        wait_for(lambda: re.search(pattern, self.value("document.body.innerText"), re.DOTALL), pattern)

    def device(self, width, scheme):
        self.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": scheme}]})
        for _ in range(2):  # the height follows from the width
            self.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
                "width": width, "height": self.value("document.body.offsetHeight"), "deviceScaleFactor": 1,
                "mobile": width < 500})
        assert self.value("document.documentElement.scrollWidth") <= width
        assert self.execute_script(CONTRAST) >= 4.5

    def picture(self, name):
        if PICTURES:
            self.save_screenshot(f"{PICTURES}/{name}.png")


@pytest.fixture(scope="module")
def there(tmp_path_factory):
    made = Shipping(tmp_path_factory.mktemp("page"))
    made.cluster.name = "care-records"
    made.configure()
    try:
        made.cluster.start()
        with light_load(made.nodes[0]):
            wait_for(lambda: len(json.loads(made.page(made.nodes[0], "history"))) >= (12 if PICTURES else 2), "samples", 200)
            yield made
    finally:
        made.cluster.close()


@pytest.fixture
def page(there):
    options = webdriver.ChromeOptions()
    for flag in ("--headless", "--no-sandbox", "--disable-gpu", "--hide-scrollbars"):
        options.add_argument(flag)
    with Browser(service=Service("/usr/bin/chromedriver"), options=options) as browser:
        browser.get(f"http://127.0.0.1:{there.nodes[0].admin_port}/")
        browser.wait("Zone a")
        yield browser


def test_a_healthy_cluster_for_eyes_and_screen_readers(there, page):
    assert page.value("[...document.querySelectorAll('.curve')].map(path => path.getBBox().width > 0)") == [True] * 3
    version = json.loads(there.page(there.nodes[0], "status"))["version"]
    page.wait(rf"Healthy\s+1 zone may be lost(.*{version}, feature){{3}}.*proven restore\s+\d+ \w+ ago.*82\d days left")
    page.wait(rf"{there.cluster.wait_leader().name}\s+leader")
    tree = [(node["role"]["value"], node.get("name", {}).get("value"))
            for node in page.execute_cdp_cmd("Accessibility.getFullAXTree", {})["nodes"] if not node["ignored"]]
    assert {("main", ""), ("status", ""), ("region", "Backups"), ("heading", "Zone b"), ("heading", "n2")} <= set(tree)
    assert ["peak" in name for role, name in tree if role in ("img", "image")] == [True] * 3
    assert page.get_log("browser") == []
    page.device(1200, "light")
    page.picture("page")


def test_names_never_become_markup(page):
    shown = page.execute_async_script("""
        const status = JSON.parse(await (await fetch("status")).text(), (_, v) => typeof v === "string" ? "<img src=x>" : v);
        status.alarms.push({member: "<img src=x>", alarm: "NOSPACE"});
        render(status, [], "");
        arguments[0]([document.images.length, document.body.innerText]);""")
    assert shown[0] == 0 and "Alarm NOSPACE on <img src=x>" in shown[1]
    with pytest.raises(Exception, match="TrustedHTML"):
        page.value("document.body.innerHTML = '<b>'")


def test_a_cluster_without_backups_is_not_called_healthy(there, page):
    status = {**json.loads(there.page(there.nodes[0], "status")), "offsite": None}
    shown = page.execute_script("render(arguments[0], [], ''); return document.title + document.body.innerText", status)
    assert shown.startswith("Running without backups") and "Healthy" not in shown


def test_a_leader_without_news_of_a_majority_is_not_healthy(there, page):
    status = {**json.loads(there.page(there.nodes[0], "status")), "leader": "1", "zones_survivable": None}
    assert "Needs attention" in page.execute_script("render(arguments[0], [], ''); return document.title", status)


def test_a_cluster_that_falls_apart_on_a_phone_in_the_dark(there, page):
    there.nodes[2].kill()
    page.wait("Needs attention.*No zone may be lost.*n3 is down")
    page.device(320, "dark")
    assert max(map(int, re.findall(r"\d+", page.value("getComputedStyle(document.body).backgroundColor")))) < 50
    page.picture("page-phone")
    there.nodes[1].kill()
    page.wait("No leader")
    there.nodes[0].kill()
    page.wait("This node does not answer")
    there.cluster.start()
    page.wait("1 zone may be lost")
