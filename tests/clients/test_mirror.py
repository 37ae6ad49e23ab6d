# SPDX-License-Identifier: Apache-2.0
"""Tests client/python/examples/mirror.py with a real PostgreSQL, while the mirror is stopped and killed at random.

A new start would repair any mistake. So the copy is also compared before the takeover, and the starts are counted.
STRONGROOM_MIRROR_SEED selects other operations and faults.
"""

import contextlib
import os
import random
import signal
import subprocess
import sys

import pytest

from clients import postgres
from harness.backup.restore import BackedUpCluster
from harness.backup.witnesses import unwitnessed
from harness.cluster import wait_for
from harness.erasure import feed
from harness.erasure.cluster import PATTERN
from harness.library import python

psycopg2 = pytest.importorskip("psycopg2")
pytestmark = pytest.mark.skipif(postgres.why_not() is not None, reason=str(postgres.why_not()))


class Mirror:
    """The example's process, and a connection to its database."""

    def __init__(self, cluster, address, keys):
        self.command = [
            sys.executable,
            python.SOURCE / "examples" / "mirror.py",
            keys,
            "--database",
            address,
            "--interval",
            "0.02",
            "--page-size",
            "3",
        ]
        self.environment = {**cluster.environment(), "PYTHONPATH": python.package()}
        self.database = psycopg2.connect(address)
        self.database.autocommit = True
        self.process = None

    def sql(self, text):
        with self.database.cursor() as cursor:
            cursor.execute(text)
            return cursor.description and cursor.fetchall()

    def position(self):
        return bytes(self.sql("SELECT position FROM feed")[0][0])

    def run(self):
        """Starts the process, or continues it."""
        self.process = self.process or subprocess.Popen(self.command, env=self.environment)
        self.process.send_signal(signal.SIGCONT)

    def stop(self):
        if self.process:
            self.process.send_signal(signal.SIGSTOP)

    def kill(self):
        process, self.process = self.process, None
        if process:
            process.kill()
            assert process.wait() == -signal.SIGKILL, "the mirror had failed"

    def close(self):
        self.database.close()
        self.kill()

    def wait_until(self, query):
        def is_true():
            assert self.process.poll() is None, "the mirror has failed"
            with contextlib.suppress(psycopg2.errors.UndefinedTable):
                return self.sql(query)[0][0]

        self.run()
        wait_for(is_true, query)

    def catch_up(self, client):
        self.wait_until(f"SELECT complete_revision >= {client.put('other', '')} FROM feed")

    def kill_before_writing(self, table, cause_a_change):
        """Kills the running process within a transaction, which a signal at a random time would seldom hit."""
        self.sql(f"BEGIN; LOCK TABLE {table} IN SHARE MODE")
        cause_a_change()
        self.wait_until("SELECT count(*) FROM pg_locks WHERE NOT granted")
        self.kill()
        self.sql("SELECT pg_terminate_backend(pid) FROM pg_locks WHERE NOT granted; COMMIT")

    def check(self, people, restarts):
        self.catch_up(people.client)
        copy = {
            bytes(key): (bytes(value), revision)
            for key, value, revision in self.sql("SELECT key, value, mod_revision FROM records")
        }
        assert copy and copy == people.records()
        assert not [key for key in copy if key.decode().startswith((*people.erased, *people.hidden))]
        assert self.sql("SELECT restarts FROM feed") == [(restarts,)]


class People:
    """Changes the records of random subjects. Each operation is possible at any time."""

    def __init__(self, cluster, package, chance):
        self.cluster, self.package, self.chance = cluster, package, chance
        self.client = package.Client(**feed.settings(cluster))
        self.visible, self.hidden, self.erased = [], [], []
        for _ in range(8):
            self.admit()

    def close(self):
        self.client.close()

    def reconnect(self):
        self.close()
        self.client = self.package.Client(**feed.settings(self.cluster))

    def records(self):
        return {one.key: (one.value, one.mod_revision) for one in self.client.list("person/")}

    def move_one(self, source, destination):
        destination.append(source.pop(self.chance.randrange(len(source))))
        return destination[-1]

    def any_key(self):
        return self.chance.choice(
            [one.key.decode() for one in self.client.list("person/") if not one.key.endswith(b"/0")]
        )

    def admit(self):
        """The transaction is larger than a page, and one key is too long for an index of PostgreSQL. Record 0 is never
        deleted, so there is always something to erase."""
        self.visible.append(subject := f"person/{self.chance.getrandbits(32):x}/")
        names = [*"0123", self.chance.randbytes(2000).hex()]
        self.client.transaction([], [self.package.txn.put(subject + name, self.chance.randbytes(20)) for name in names])

    def update(self):
        for subject in self.chance.sample(self.visible, 4):
            self.client.put(subject + self.chance.choice("012345"), self.chance.randbytes(20))

    def delete(self):
        self.client.delete(self.any_key())

    def purge_corrected(self):
        self.client.put(key := self.any_key(), "corrected")
        feed.purge(self.cluster, key)

    def purge_deleted(self):
        self.client.delete(key := self.any_key())
        feed.purge(self.cluster, key)

    def hide(self):
        feed.hide(self.cluster, self.client, self.move_one(self.visible, self.hidden))
        self.admit()

    def cancel(self):
        self.hide()
        self.client.cancel_erasure(self.move_one(self.hidden, self.visible), "a mistake")

    def erase(self):
        self.hide()
        feed.confirm_erasure(self.cluster, self.move_one(self.hidden, self.erased), wait_s=0)

    def compact(self):
        feed.compact(self.cluster, self.client)

    def shuffled_operations(self):
        operations = [
            self.purge_corrected,
            self.purge_deleted,
            self.hide,
            self.erase,
            self.compact,
            *[self.update, self.update, self.delete, self.cancel] * 2,
        ]
        return self.chance.sample(operations, len(operations))


def disturb(mirror, people, chance):
    """Runs each operation, and stops, kills, or continues the mirror before each."""
    for operation in people.shuffled_operations():
        chance.choice([mirror.stop, mirror.kill, mirror.run, mirror.run, lambda: mirror.catch_up(people.client)])()
        operation()
    for table in "records", "feed":
        mirror.catch_up(people.client)
        mirror.kill_before_writing(table, people.admit)


@pytest.fixture(scope="module")
def server():
    with postgres.single_server() as address:
        yield address


@contextlib.contextmanager
def mirrored(cluster, strongroom, server, keys):
    feed.start(cluster)
    chance = random.Random(int(os.environ.get("STRONGROOM_MIRROR_SEED", "1")))
    with (
        contextlib.closing(People(cluster, strongroom, chance)) as people,
        contextlib.closing(Mirror(cluster, server, keys)) as mirror,
    ):
        mirror.sql("DROP TABLE IF EXISTS feed, records")
        yield mirror, people, chance


@pytest.fixture
def regions(tmp_path):
    with feed.two_regions(tmp_path, voters=3) as made:
        yield made


@pytest.fixture
def deployment(tmp_path):
    made = BackedUpCluster(tmp_path, size=1)
    with contextlib.closing(made.cluster):
        yield made


def fail_over_with_losses(regions, mirror, people):
    """The mirror has writes that the promoted standby lacks, and a person of whose erasure it never learns."""
    cluster, subject = regions.cluster, people.visible.pop()
    surviving = {key: record for key, record in people.records().items() if not key.startswith(subject.encode())}
    feed.stop_standby(cluster)
    people.client.put("person/lost/0", "")
    people.update()
    people.delete()
    mirror.check(people, [])
    mirror.stop()
    people.erased.append(subject)
    unwitnessed(cluster, f"erase {subject} --reason requested --yes")
    feed.confirm_erasure(cluster, subject, wait_s=0)
    feed.fail_over(regions)
    people.reconnect()
    assert people.records() == surviving


def test_the_mirror_starts_again_only_after_a_failover(regions, strongroom, server):
    cluster = regions.cluster
    with mirrored(cluster, strongroom, server, PATTERN) as (mirror, people, chance):
        disturb(mirror, people, chance)
        mirror.check(people, [])

        # All of these changes must come from retained history.
        mirror.kill()
        for operation in *people.shuffled_operations(), people.compact:
            operation()
        mirror.check(people, [])

        (leader := cluster.wait_leader()).kill()
        people.update()
        mirror.check(people, [])
        leader.start()  # an erasure is not complete without it
        cluster.wait_ready()
        disturb(mirror, people, chance)
        mirror.check(people, [])

        fail_over_with_losses(regions, mirror, people)
        with pytest.raises(strongroom.errors.Replaced) as replaced:  # as a mirror would find that was started only now
            people.client.changes(PATTERN, mirror.position())
        assert "fork_revision" in replaced.value.details
        mirror.check(people, ["REPLACED"])
        mirror.kill()
        for operation in people.update, people.cancel, people.erase, people.purge_deleted, people.compact:
            operation()
        mirror.check(people, ["REPLACED"])


def test_the_mirror_continues_after_a_promotion_and_learns_of_its_merged_erasure(tmp_path, strongroom, server):
    with (
        feed.two_regions(tmp_path, voters=1) as regions,
        mirrored(regions.cluster, strongroom, server, PATTERN) as (mirror, people, _),
    ):
        cluster = regions.cluster
        mirror.check(people, [])
        mirror.stop()
        feed.stop_standby(cluster)
        subject = people.move_one(people.visible, people.erased)
        unwitnessed(cluster, f"erase {subject} --reason requested --yes")
        feed.confirm_erasure(cluster, subject, wait_s=0)
        feed.fail_over(regions)
        people.reconnect()
        assert not any(key.startswith(subject.encode()) for key in people.records())
        people.update()
        mirror.check(people, [])


def test_the_mirror_starts_again_after_a_restore(deployment, strongroom, server):
    cluster = deployment.cluster
    with mirrored(cluster, strongroom, server, PATTERN) as (mirror, people, _):
        deployment.wait_backed_up()  # no restore reaches before the first backup
        # The mirror has a record that the restore loses, and a person of whose erasure it never learns.
        restored_revision = people.client.put("other", "")
        people.client.put("person/lost/0", "")
        mirror.catch_up(people.client)
        mirror.stop()
        feed.hide(cluster, people.client, subject := people.move_one(people.visible, people.erased))
        feed.confirm_erasure(cluster, subject)
        deployment.wait_backed_up()
        deployment.end()
        done = deployment.restore("--at", str(restored_revision))
        assert done.returncode == 0, done.stderr
        deployment.start()
        people.reconnect()
        assert people.client.get("person/lost/0") is None
        with pytest.raises(strongroom.errors.Replaced):
            people.client.changes(PATTERN, mirror.position())
        mirror.check(people, ["REPLACED"])


def test_the_mirror_starts_again_after_a_compaction_without_a_retention(one_node, strongroom, server):
    with mirrored(one_node, strongroom, server, "person/") as (mirror, people, _):
        mirror.check(people, [])
        mirror.kill()
        people.erase()
        people.compact()
        mirror.check(people, ["COMPACTED"])
