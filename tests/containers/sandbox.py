# SPDX-License-Identifier: Apache-2.0
"""Isolates container engines in namespaces. Closing the sandbox kills every process in it."""

import os
import pathlib
import subprocess
import time

from harness.cluster import ROOT, STRONGROOM

CACHE = pathlib.Path(os.environ.get("STRONGROOM_ROOTS", "/var/cache/strongroom-roots"))
TOOLS = CACHE / "kubernetes"
HERE = pathlib.Path(__file__).resolve().parent
IMAGE = "localhost/strongroom:0.10.0"
ENVIRONMENT = {
    "PATH": f"{TOOLS}/bin:{STRONGROOM.parent}:/usr/sbin:/usr/bin",
    "SOURCE": str(ROOT),
    "CHART": str(ROOT / "deploy/kubernetes/chart"),
    "IMAGE": IMAGE,
    "CONTAINERS_CONF": str(ROOT / "deploy/container/containers.conf"),
}
WAIT_TIMEOUT_S = 600


class Sandbox:
    def __init__(self, directory):
        self.dir = directory
        self.holder = subprocess.Popen(
            ["unshare", "--net", "--pid", "--mount-proc", "--kill-child", "catatonit", "--", "sh", "-c", "echo; cat"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        assert self.holder.stdout.readline(), "no namespaces"
        self.run("""ip link set lo up
                    for place in /run /var/lib /var/log; do mount -t tmpfs none $place; done""")

    def attempt(self, script, **variables):
        spaces = f"/proc/{self.holder.pid}/ns"
        return subprocess.run(
            [
                "nsenter",
                f"--net={spaces}/net",
                f"--mount={spaces}/mnt",
                f"--pid={spaces}/pid_for_children",
                "bash",
                "-euo",
                "pipefail",
                "-c",
                f"cd\n{script}",
            ],
            env={**ENVIRONMENT, "HOME": str(self.dir), **variables},
            input="",
            capture_output=True,
            text=True,
            timeout=WAIT_TIMEOUT_S,
        )

    def run(self, script, **variables):
        done = self.attempt(script, **variables)
        assert done.returncode == 0, f"{script}\n{done.stdout}{done.stderr}"
        return done.stdout.strip()

    def run_failing(self, script, **variables):
        done = self.attempt(script, **variables)
        assert done.returncode != 0, f"{script}\n{done.stdout}"
        return done.stdout + done.stderr

    def wait(self, script):
        """Run it until it succeeds."""
        deadline = time.monotonic() + WAIT_TIMEOUT_S
        while (done := self.attempt(script)).returncode != 0:
            assert time.monotonic() < deadline, f"{script}\n{done.stdout}{done.stderr}"
            time.sleep(2)
        return done.stdout.strip()

    def close(self):
        self.holder.communicate()
