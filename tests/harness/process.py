# SPDX-License-Identifier: Apache-2.0
"""Inspects a node process, and starts one as systemd would."""

import pathlib
import re
import time

from harness.cluster import WAIT_TIMEOUT_S, STRONGROOMD


def is_sanitized():
    return re.search(b"__[at]san_init", pathlib.Path(STRONGROOMD).read_bytes())


def peak_mib(node):
    """Returns peak memory use without mapped files, which the kernel can reclaim. Returns 0 under a sanitizer, which
    needs more."""
    process = pathlib.Path(f"/proc/{node.process.pid}")
    if re.search(rb"__[at]san_init", (process / "exe").read_bytes()):
        return 0
    sizes = dict(re.findall(r"(\w+):\s+(\d+) kB", (process / "status").read_text()))
    return (int(sizes["VmHWM"]) - int(sizes["RssFile"]) - int(sizes["RssShmem"])) // 1024


def wait_notification(manager, word):
    end = time.monotonic() + WAIT_TIMEOUT_S
    manager.settimeout(WAIT_TIMEOUT_S)
    while word not in manager.recv(999).decode():
        assert time.monotonic() < end, word


def start_managed(node, manager):
    manager.bind("")
    node.environment = {"NOTIFY_SOCKET": "@" + manager.getsockname()[1:].decode(), "WATCHDOG_USEC": "800000"}
    node.write_config()
    node.start()
