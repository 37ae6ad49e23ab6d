# SPDX-License-Identifier: Apache-2.0
"""The page of the admin port in headless Chromium. STRONGROOM_PICTURES=DIR keeps screenshots."""

import json
import re

import pytest
from selenium import webdriver

from harness.backup.local import BackupCluster
from harness.cluster import wait_for
from monitoring.browser import PICTURES, Browser
from monitoring.watching import light_load


@pytest.fixture(scope="module")
def there(tmp_path_factory):
    made = BackupCluster(tmp_path_factory.mktemp("page"))
    made.cluster.name = "care-records"
    made.configure()
    try:
        made.cluster.start()
        with light_load(made.nodes[0]):
            wait_for(
                lambda: len(json.loads(made.page(made.nodes[0], "history"))) >= (12 if PICTURES else 2), "samples", 200
            )
            yield made
    finally:
        made.cluster.close()


@pytest.fixture
def page(there):
    options = webdriver.ChromeOptions()
    for flag in ("--headless", "--no-sandbox", "--disable-gpu", "--hide-scrollbars"):
        options.add_argument(flag)
    with Browser(options) as browser:
        browser.get(f"http://127.0.0.1:{there.nodes[0].admin_port}/")
        browser.wait("Zone a")
        yield browser


def test_a_healthy_cluster_for_eyes_and_screen_readers(there, page):
    assert page.value("[...document.querySelectorAll('.curve')].map(path => path.getBBox().width > 0)") == [True] * 3
    version = json.loads(there.page(there.nodes[0], "status"))["version"]
    page.wait(
        rf"Healthy\s+Tolerates 1 zone failure(.*{version}, feature){{3}}.*successful restore test\s+\d+ \w+ ago.*82\d days left"
    )
    page.wait(rf"{there.cluster.wait_leader().name}\s+leader")
    tree = [
        (node["role"]["value"], node.get("name", {}).get("value"))
        for node in page.execute_cdp_cmd("Accessibility.getFullAXTree", {})["nodes"]
        if not node["ignored"]
    ]
    assert {("main", ""), ("status", ""), ("region", "Backups"), ("heading", "Zone b"), ("heading", "n2")} <= set(tree)
    assert ["peak" in name for role, name in tree if role in ("img", "image")] == [True] * 3
    assert page.get_log("browser") == []
    page.device(1200, "light")
    page.picture("page")


def test_names_never_become_markup(page):
    shown = page.execute_async_script("""
        const status = JSON.parse(await (await fetch("status")).text(), (_, v) => typeof v === "string" ? "<img src=x>" : v);
        status.findings.push({severity: "critical", text: "<img src=x> is out of space", remedy: "<img src=y>"});
        render(status, []);
        arguments[0]([document.images.length, document.body.innerText]);""")
    assert shown[0] == 0 and "<img src=x> is out of space" in shown[1] and "Remedy: <img src=y>" in shown[1]
    with pytest.raises(Exception, match="TrustedHTML"):
        page.value("document.body.innerHTML = '<b>'")


def test_a_cluster_without_backups_is_not_called_healthy(there, page):
    status = {**json.loads(there.page(there.nodes[0], "status")), "backup": None}
    shown = page.execute_script("render(arguments[0], []); return document.title + document.body.innerText", status)
    assert shown.startswith("Running without backups") and "Healthy" not in shown


def test_a_standby_shows_the_writes_at_risk(there, page):
    status = json.loads(there.page(there.nodes[0], "status"))
    status["members"].append(
        {
            **status["members"][0],
            "name": "s1",
            "region": "west",
            "id": "0000000000000051",
            "role": "standby",
            "desired_role": "standby",
            "lag_ms": 45000,
        }
    )
    shown = page.execute_script("render(arguments[0], []); return document.body.innerText", status)
    assert "Region west, zone" in shown and re.search(r"Writes at risk\s+the last 45 seconds", shown)


def test_a_leader_without_quorum_is_not_healthy(there, page):
    status = {**json.loads(there.page(there.nodes[0], "status")), "leader": "1", "zones_survivable": None}
    assert "Needs attention" in page.execute_script("render(arguments[0], []); return document.title", status)


def test_a_failing_cluster_on_a_phone_in_dark_mode(there, page):
    there.nodes[2].kill()
    page.wait("Needs attention.*Cannot tolerate a zone failure.*n3 is down.*Remedy: start or unseal it")
    page.device(320, "dark")
    assert max(map(int, re.findall(r"\d+", page.value("getComputedStyle(document.body).backgroundColor")))) < 50
    page.picture("page-phone")
    there.nodes[1].kill()
    page.wait("No leader")
    there.nodes[0].kill()
    page.wait("This node is not responding")
    there.cluster.start()
    page.wait("Tolerates 1 zone failure")
