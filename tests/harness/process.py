# SPDX-License-Identifier: Apache-2.0
"""Inspects a node process, and starts one as systemd would."""

import functools
import os
import pathlib
import re
import time

from harness.cluster import BUILD, STRONGROOMD, WAIT_TIMEOUT_S


@functools.cache
def is_sanitized():
    return re.search(b"__[at]san_init", STRONGROOMD.read_bytes()) is not None


def preload(name):
    """Returns the variables that preload a library of tests/harness/programs. LD_PRELOAD cannot hold a path with a
    space, so it has only the name."""
    return {"LD_LIBRARY_PATH": str(BUILD / "tests/harness/programs"), "LD_PRELOAD": f"lib{name}.so"}


def peak_mib(node):
    """Returns peak memory use without mapped files, which the kernel can reclaim. Returns 0 under a sanitizer, which
    needs more."""
    process = pathlib.Path(f"/proc/{node.process.pid}")
    if is_sanitized():
        return 0
    sizes = dict(re.findall(r"(\w+):\s+(\d+) kB", (process / "status").read_text()))
    return (int(sizes["VmHWM"]) - int(sizes["RssFile"]) - int(sizes["RssShmem"])) // 1024


def cpu_seconds(node):
    """Returns the processor time that the node has used."""
    fields = pathlib.Path(f"/proc/{node.process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")  # utime and stime in proc(5)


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
