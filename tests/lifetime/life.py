# SPDX-License-Identifier: Apache-2.0
"""The state of a life, which every event receives. All of it but the application is pickled with a kept cluster.

Between two events, every machine in the list runs, the voters are in the primary region, and the cluster is healthy.
"""

import collections
import random
import shutil

from harness.cluster import wait_for
from lifetime import storage
from lifetime.machine import Machine
from lifetime.model import Model
from lifetime.operations import Operator
from lifetime.scale import TIMEOUT_S


class Life:
    def __init__(self, directory, seed, years):
        self.dir, self.seed, self.years = directory, seed, years
        self.random = random.Random(seed)
        self.remaining = []  # the names of the events to come
        self.day = 0
        self.numbers = collections.Counter()  # see next_number
        self.machines = []
        self.operator = Operator(directory, self.machines)
        self.storage = storage.Storage(directory / "buckets")
        self.target = "backup"  # the name of the current target, and of its bucket
        self.recovery_keys = ["records/operator/recovery.key"]  # the newest is last
        self.certificates_day = 0  # when the oldest certificate in use was issued
        self.crl_day = None  # when the revocation list was issued; None: there is none
        self.model = Model()
        self.application = None
        self.measurements = []  # {name: number} for each year
        self.commands_by_event = collections.Counter()

    def next_number(self, kind):
        """Returns 1, 2, and so on for each kind, so that no name or address is used twice."""
        self.numbers[kind] += 1
        return self.numbers[kind]

    @property
    def voters(self):
        return [machine for machine in self.machines if not machine.is_standby]

    def new_machine(self, zone, is_standby=False):
        number = self.next_number("machine")
        name = f"{'s' if is_standby else 'n'}{number}"
        return Machine(self.dir / "machines" / name, f"127.0.1.{number}", zone, is_standby)

    def install(self, machine):
        self.operator.by_hand(f"copy the files to {machine.name}, and run install.sh", 2)
        machine.is_upgraded = self.operator.is_upgraded
        machine.install(self.dir / "records" / machine.name)
        if self.crl_day is not None:
            self.install_crl(machine)
        self.machines.append(machine)

    def install_crl(self, machine):
        self.operator.by_hand(f"copy the revocation list to {machine.name}")
        path = shutil.copy(self.operator.files / "ca.crl", machine.etc / "tls")
        machine.configure({"client.tls.crl": path, "peer.tls.crl": path})

    def from_target(self):
        """Returns the options with which a command reads the backups or the moved audit entries."""
        keys = " ".join(f"--recovery-key {key}" for key in reversed(self.recovery_keys))
        return f"--from s3://{self.target} --endpoint {storage.ENDPOINT} --region {storage.REGION} {keys}"

    def cluster_option(self):
        """Returns the option that names the running cluster. Once a recovery key has been retired, a restore does not select one
        among several by itself (decision 0498)."""
        [target] = self.operator.json("backup status", check=False)["targets"]
        return f"--cluster {target['prefix_id']}"

    # ---- Waiting ----

    def wait(self, condition, what):
        """Like wait_for, but fails at once if a node has exited."""

        def checked():
            for machine in self.machines:
                machine.check_alive()
            return condition()

        return wait_for(checked, what, TIMEOUT_S)

    def wait_healthy(self):
        def status():
            return self.operator.query("status --wait-timeout 5s", check=False)

        self.wait(lambda: status().returncode == 0, lambda: f"a healthy cluster:\n{status().stdout}")

    def metrics(self, machine):
        """Returns the metrics of a node once it serves. It restarts by itself to finish a key rotation."""
        return self.wait(lambda: "db_limit_bytes" in (found := machine.metrics()) and found, f"{machine.name} to serve")

    def wait_flushed(self):
        """A node measures its size when it flushes."""
        applied = max(self.metrics(machine)["applied_index"] for machine in self.machines)
        for machine in self.machines:
            self.wait(lambda: self.metrics(machine)["durable_index"] >= applied, f"{machine.name} to flush")

    def wait_backed_up(self):
        """Waits until the target has every acknowledged write. The application must be paused."""
        revision = self.application.revision()

        def is_backed_up():
            [target] = self.operator.json("backup status", check=False)["targets"]
            return max(target[kind].get("revision", 0) for kind in ("full", "incremental")) >= revision

        self.wait(is_backed_up, f"a backup of revision {revision}")

    def create_backup(self):
        self.operator.query("backup create")

    def has_tested_backup(self):
        """Whether the newest full backup has passed its restore test."""
        return "passed" in self.operator.query("backup list").stdout.splitlines()[-1]
