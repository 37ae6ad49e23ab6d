# SPDX-License-Identifier: Apache-2.0
"""The people who operate the cluster. Their commands are counted, unlike those with which the test checks or waits.

All commands and their output go to commands.log. They run in the directory of the life, so paths can be relative.
"""

import json
import os
import shlex
import subprocess
import time

import yaml

from harness.cluster import nested
from lifetime.machine import CREDENTIALS, build_of
from lifetime.scale import TIMEOUT_S


def json_lines(result):
    return [json.loads(line) for line in result.stdout.splitlines()]


class Operator:
    def __init__(self, directory, machines):
        self.dir = directory
        self.files = directory / "records/operator"
        self.machines = machines  # the list of the Life
        self.administrators = ["root", "officer"]  # the first requests, and the second confirms
        self.is_upgraded = False
        self.commands = 0

    def environment(self, client=None):
        client = client or self.administrators[0]
        return {
            **os.environ,
            **CREDENTIALS,
            "PATH": f"{build_of(self.is_upgraded)}/cli:{os.environ['PATH']}",
            "STRONGROOM_ENDPOINTS": ",".join(machine.endpoint for machine in self.machines if machine.process),
            "STRONGROOM_CACERT": f"{self.files}/ca.crt",
            "STRONGROOM_CERT": f"{self.files}/{client}.crt",
            "STRONGROOM_KEY": f"{self.files}/{client}.key",
            "STRONGROOM_TIMEOUT": str(TIMEOUT_S // 3),
        }

    def _log(self, text):
        with open(self.dir / "commands.log", "a") as log:
            print(time.strftime("%FT%TZ", time.gmtime(time.time())), text, file=log)

    def query(self, line, client=None, check=True):
        """Runs `strongroom LINE` for the test itself, and returns the CompletedProcess."""
        self._log(f"$ strongroom {line}")
        done = subprocess.run(
            ["strongroom", *shlex.split(line)],
            cwd=self.dir,
            env=self.environment(client),
            input="",
            capture_output=True,
            text=True,
            timeout=2 * TIMEOUT_S,
        )
        output = done.stdout[-4000:] + done.stderr
        self._log(f"exit code {done.returncode}\n{output}")
        assert not check or done.returncode == 0, f"`strongroom {line}` exited with {done.returncode}: {output}"
        return done

    def json(self, line, **options):
        """Like query, but returns the last line of the JSON output, or {} if there is none."""
        return [{}, *json_lines(self.query(f"{line} --json", **options))][-1]

    def run(self, line, **options):
        """Like query, for a command that a person has to run."""
        self.commands += 1
        return self.query(line, **options)

    def by_hand(self, what, count=1):
        """Counts other commands of a person, such as scp or systemctl, whose work the caller does."""
        self.commands += count
        self._log(f"# {what}")

    def run_confirmed(self, line):
        """Runs a command. If that creates a pending action, the second administrator confirms it."""
        if pending := json_lines(self.run(f"{line} --json"))[-1].get("pending_id"):
            self.run(f"pending confirm {pending}", client=self.administrators[1])

    def edit_policy(self, settings):
        """Changes settings, which have dotted names, in every copy of the policy on the workstation."""
        text = yaml.safe_dump(nested(settings, yaml.safe_load((self.files / "policy.yaml").read_text())), width=9999)
        for path in self.dir.glob("records/*/policy.yaml"):
            path.write_text(text)

    def apply_policy(self, settings):
        self.by_hand("edit the policy")
        self.edit_policy(settings)
        self.run_confirmed("policy apply records/operator/policy.yaml")

    def record_wipes(self):
        """States that all former key holders are wiped. No erasure would complete otherwise."""
        for holder in self.json("erase status", check=False)["former_holders"]:
            self.run_confirmed(f"erase wiped {holder['id']} --reason shredded")
