# SPDX-License-Identifier: Apache-2.0
"""An application that reads and writes people's records throughout the life, with one client of the Python library.

No call may fail, and each read must match the model. The client gets the endpoints once, and has to follow new members,
new certificates, and a promotion by itself. It is restarted only after a restore.

One thread makes the calls, so the model is exact. Another thread must hold `paused` while it uses the model.
"""

import random
import threading

import strongroom
from lifetime.model import Version
from lifetime.scale import TIMEOUT_S

PAUSE_S = 0.3
RECORDS = "profile", "plan", "allergy"


class Application:
    def __init__(self, life):
        self.life, self.model = life, life.model
        self.random = random.Random(life.seed + life.model.calls)  # its draws must not affect those of the events
        self.paused = threading.RLock()
        self.client = self.connect()
        self.error = None
        self.stopped = threading.Event()
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def connect(self, name="care", endpoints=None):
        files = self.life.operator.files
        return strongroom.Client(
            endpoints or [machine.endpoint for machine in self.life.machines],
            ca=files / "ca.crt",
            certificate=files / f"{name}.crt",
            private_key=files / f"{name}.key",
            timeout=TIMEOUT_S,
            on_promoted=lambda _: None,
        )

    def restart(self):
        self.client.close()
        self.client = self.connect()

    def close(self):
        self.stopped.set()
        self.thread.join(10)  # a call that is in progress should still reach the model
        self.client.close()
        self.thread.join()

    def revision(self):
        return self.client.transaction([], [strongroom.txn.get("person/none/none")]).revision

    def wait_progress(self):
        """Waits for one more successful call, and raises the error of any that has failed."""
        calls = self.model.calls
        self.life.wait(lambda: self.error or self.model.calls > calls, "a call of the application")
        if self.error:
            raise AssertionError(f"a call of the application has failed: {self.error!r}") from self.error

    def resend_scans(self):
        """Adds 24 MB to the Raft log. The scans are duplicates, so they take no space in the small database."""
        is_new = strongroom.txn.mod_revision("scans/first") == 0
        with self.connect("scanner") as client:
            for _ in range(200):
                client.transaction([is_new], [strongroom.txn.put("scans/first", self.random.randbytes(120_000))])

    def admit(self):
        """Creates the records of a new person."""
        with self.paused:
            subject = f"person/{self.life.next_number('person')}/"
            for record in RECORDS:
                self._call("put", subject + record)
            self.model.people.append(subject)

    def work(self, calls):
        with self.paused:
            if not self.model.people:
                self.admit()
            for kind in self.random.choices(["get", "put", "delete"], [5, 4, 1], k=calls):
                # The profile is never deleted, because a hold needs a record.
                record = self.random.choice(RECORDS[1:] if kind == "delete" else RECORDS)
                self._call(kind, self.random.choice(self.model.people) + record)

    def _call(self, kind, key):
        end_user = f"staff-{self.model.calls}"
        client = self.client.on_behalf_of(end_user, purpose="care")
        if kind == "get":
            record = client.get(key)
            assert (record and record.value) == self.model.value(key), f"{key} differs from the model: {record}"
        else:
            value = None if kind == "delete" and self.model.value(key) else self.random.randbytes(40).hex().encode()
            write = strongroom.txn.put(key, value) if value else strongroom.txn.delete(key)
            version = Version(client.transaction([], [write]).revision, value, end_user)
            self.model.versions.setdefault(key, []).append(version)
        self.model.accesses.append((self.life.day, key, end_user))
        self.model.calls += 1

    def _run(self):
        try:
            while not self.stopped.wait(PAUSE_S):
                self.work(1)
        except Exception as error:
            self.error = error
