# SPDX-License-Identifier: Apache-2.0
"""Opens pages in Chromium."""

import os
import re

from selenium import webdriver
from selenium.webdriver.chrome.service import Service

from harness.cluster import wait_for
from harness.process import preload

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
    def __init__(self, options):
        service = Service("/usr/bin/chromedriver", env={**os.environ, **preload("no_netlink")})
        super().__init__(service=service, options=options)

    def value(self, expression):
        return self.execute_script(f"return {expression}")

    def wait(self, pattern):
        wait_for(lambda: re.search(pattern, self.value("document.body.innerText"), re.DOTALL), pattern)

    def device(self, width, scheme):
        self.execute_cdp_cmd(
            "Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": scheme}]}
        )
        for _ in range(2):  # the height follows from the width
            self.execute_cdp_cmd(
                "Emulation.setDeviceMetricsOverride",
                {
                    "width": width,
                    "height": self.value("document.body.offsetHeight"),
                    "deviceScaleFactor": 1,
                    "mobile": width < 500,
                },
            )
        assert self.value("document.documentElement.scrollWidth") <= width
        assert self.execute_script(CONTRAST) >= 4.5

    def picture(self, name):
        if PICTURES:
            self.save_screenshot(f"{PICTURES}/{name}.png")
