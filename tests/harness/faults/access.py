# SPDX-License-Identifier: Apache-2.0
"""An administrator who changes users, their roles, and legal holds during faults, and compares nodes with a model.

A command is repeated until its effect is known. An attempt that timed out can still be applied later, and could undo a
later command. So each name is used once, and what one round grants is only taken away in another. That keeps the model exact.
"""

import collections
import random

from harness.cluster import is_unwitnessed, wait_for
from harness.command import cli_json
from harness.faults.chaos import shuffled_forever
from harness.faults.charts import RETRY_TIMEOUT_S
from harness.runner.soak import seed_of_run

ROLE = "clerk"
WITNESS = "person/witness-"  # the held subjects begin with this


class Access:
    def __init__(self, cluster, pause_s):
        self.cluster = cluster
        self.pause_s = pause_s
        self.chooser = random.Random(seed_of_run())
        self.counts = collections.Counter()
        self.users = {}  # by name: whether the user has the role
        self.holds = set()
        self.old_users, self.old_holds = [], []  # those of earlier rounds that this one has not changed yet
        self.names = 0
        cluster.strongroom("role", "add", ROLE)
        self.add_user()
        self.place_hold()

    def change(self, line, if_repeated=None):
        """Runs a command until it is in effect. if_repeated is in its error if an earlier attempt has had that effect."""
        errors = []

        def attempt():
            done = self.cluster.strongroom(
                *line.split(), "--timeout", "5", nodes=[self.chooser.choice(self.cluster.primary)], check=False
            )
            is_repeated = len(errors) > 0 and if_repeated and if_repeated in done.stderr
            errors.append(done.stderr)
            return done.returncode == 0 or is_unwitnessed(done) or is_repeated

        wait_for(attempt, lambda: f"`{line}` to take effect: {errors[-3:]}", RETRY_TIMEOUT_S)
        self.counts[" ".join(line.split()[:2])] += 1

    def new_name(self, prefix):
        self.names += 1
        return f"{prefix}{self.names}"

    def add_user(self):
        name = self.new_name("clerk-")
        self.change(f"user add {name} --no-password", "already exists")
        self.change(f"user grant-role {name} {ROLE}")
        self.users[name] = True

    def narrow_user(self):
        """Revokes the role of a user, or deletes a user who has lost it."""
        if not self.old_users:
            return
        name = self.old_users.pop(0)
        if self.users[name]:
            self.change(f"user revoke-role {name} {ROLE}", "not granted")
            self.users[name] = False
        else:
            self.change(f"user delete {name}", "not found")
            del self.users[name]

    def place_hold(self):
        subject = self.new_name(WITNESS) + "/"
        self.change(f"hold place {subject} --case inquest --reason chaos --allow-empty")
        self.holds.add(subject)

    def release_hold(self):
        if self.old_holds:
            subject = self.old_holds.pop(0)
            self.change(f"hold release {subject} --case inquest --reason chaos", "not under a legal hold")
            self.holds.remove(subject)

    def work(self, stopping):
        self.old_users, self.old_holds = list(self.users), sorted(self.holds)
        steps = [self.add_user, self.narrow_user, self.narrow_user, self.place_hold, self.release_hold]
        for step in shuffled_forever(self.chooser, steps):
            step()
            if stopping.wait(self.pause_s):
                return

    def check(self, node):
        def words(*command):
            return self.cluster.strongroom(*command, nodes=[node]).stdout.split()

        users = {name: ROLE in words("user", "get", name) for name in words("user", "list")}
        assert users == self.users, f"{node.name} has {users}, instead of {self.users}"
        held = {hold["subject"] for hold in cli_json(self.cluster, "hold", "list", nodes=[node])}
        assert {subject for subject in held if subject.startswith(WITNESS)} == self.holds, (
            f"{node.name} has {held}, instead of {self.holds}"
        )
