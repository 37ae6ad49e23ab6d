# SPDX-License-Identifier: Apache-2.0
"""Cuts the power at each stage of the upgrade of a data directory that the real release 0.9.0 has written.

A client changes indexed records throughout. Most cuts happen while one write or sync of the node is held back, so that
they interrupt a known step. Each round changes only some of the records, so the later ones also meet rows that 0.9.0
has written next to rows of the current level.
"""

import concurrent.futures
import contextlib
import itertools
import json
import random
import threading

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.admin import wait_durable
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.faults import disk
from harness.members import LEVEL, feature_level, wait_level
from harness.process import preload
from upgrade import previous_release

pytestmark = pytest.mark.skipif(disk.missing() is not None, reason=str(disk.missing()))

SUBJECTS = [f"person/{number}/" for number in range(6)]
KEYS = [f"{subject}{number:03}" for subject in SUBJECTS for number in range(100)]
WARDS = "east", "north", "west"
MEMTABLE_ENTRIES = 16
# The calls that a cut interrupts, as rules of harness/programs/faults.c.
LOG_WRITE, DATABASE_WRITE, DATABASE_SYNC = "write .seg", "write data.mdb", "sync data.mdb"


class Records:
    """Changes records, and knows what each may be afterward. A value of None stands for no record."""

    def __init__(self):
        self.acknowledged = dict.fromkeys(KEYS)
        self.unknown = {}  # the value of each write whose outcome is unknown
        self.count = 0  # of acknowledged writes
        self.freed_ids = []  # that no record has any more
        self.chooser, self.numbers = random.Random(0), itertools.count()

    def new_value(self):
        """The IDs are unique, and in another order than the keys and the writes."""
        return {"id": f"{self.chooser.randrange(1000):03}-{next(self.numbers)}", "ward": self.chooser.choice(WARDS)}

    def write(self, stub, key, value):
        self.unknown[key] = value
        options = {"timeout": WAIT_TIMEOUT_S, "wait_for_ready": True}
        if value is None:
            stub.DeleteRange(rpc_pb2.DeleteRangeRequest(key=key.encode()), **options)
        else:
            stub.Put(rpc_pb2.PutRequest(key=key.encode(), value=json.dumps(value).encode()), **options)
        self.settle(key, self.unknown.pop(key))
        self.count += 1

    def settle(self, key, value):
        if self.acknowledged[key] not in (None, value):
            self.freed_ids.append(self.acknowledged[key]["id"])
        self.acknowledged[key] = value

    def write_until(self, stub, is_done):
        while not is_done.is_set():
            key = self.chooser.choice([key for key in KEYS if key not in self.unknown])
            try:
                self.write(stub, key, None if self.chooser.random() < 0.25 else self.new_value())
            except (grpc.RpcError, ValueError):  # the second is for a closed channel
                is_done.wait(0.1)  # the node is starting, or has lost its disk

    def compare(self, stored):
        """Checks all records of the node, and returns them."""
        for key, value in self.unknown.items():
            if stored.get(key) == value:
                self.settle(key, value)
        self.unknown.clear()
        assert stored == {key: value for key, value in self.acknowledged.items() if value}
        return stored


class Machine:
    """The only node of a cluster, with its data on a disk of its own."""

    def __init__(self, stack, path):
        self.old_daemon = previous_release.build() / "node/strongroomd"
        self.cluster = Cluster(path, 1, storage={"memtable_entries": MEMTABLE_ENTRIES})
        [self.node] = self.cluster.nodes
        self.disk = stack.enter_context(contextlib.closing(disk.Disk(path / "disk")))
        stack.callback(self.cluster.close)
        self.rules, self.blocked = path / "faults", path / "faults.blocked"
        self.node.environment = {**preload("faults"), "STRONGROOM_FAULTS": str(self.rules)}
        self.node.data_dir = self.disk.mountpoint / "data"
        self.node.subjects = ["person/*/"]
        self.records = Records()

    def start(self, program=None, held=False):
        """None stands for the new version, which @held keeps at level 1."""
        self.node.program, self.node.max_feature_level = program, 1 if held else None
        self.node.write_config()
        self.node.start()

    def block(self, call):
        """Replaces the rule in one step, so that no call passes between two rules."""
        with contextlib.suppress(FileNotFoundError):
            self.blocked.rmdir()
        next_rules = self.rules.with_suffix(".next")
        next_rules.write_text(f"{call} 0\n" if call else "")
        next_rules.replace(self.rules)

    def start_and_block(self, call, held=False):
        """Lets the node open its database, which takes a transaction, and blocks @call from its first flush on."""
        self.block(LOG_WRITE)
        self.start(held=held)
        self.wait_blocked()
        self.block(call)

    def wait_blocked(self):
        wait_for(self.blocked.exists, "the node to make the blocked call")

    def wait_flushed(self):
        """Waits until the database has several memtables of new writes."""
        count = self.records.count + 3 * MEMTABLE_ENTRIES
        wait_for(lambda: self.records.count >= count, "more writes")
        wait_durable(self.node)

    @contextlib.contextmanager
    def writes_until_a_cut(self):
        """Cuts the power at the end of the block, and checks the directory without a start, which could repair it."""
        is_done = threading.Event()
        with concurrent.futures.ThreadPoolExecutor() as pool, self.node.channel() as channel:
            writer = pool.submit(self.records.write_until, rpc_pb2_grpc.KVStub(channel), is_done)
            try:
                yield
                self.disk.cut_power()
            finally:
                is_done.set()
                self.node.kill()
        writer.result()
        self.disk.power_on()
        self.block(None)
        self.check_directory()

    def check_directory(self):
        self.cluster.strongroom("node", "check", "--config", self.node.config_path)

    def find(self, *words):
        done = self.cluster.strongroom("find", *words, "--keys-only", check=False)
        assert done.returncode in (0, 3), done.stderr
        return done.stdout.split()

    def check_records(self):
        """Waits until the node serves, and compares its records with the writes, and its lookups with the records."""
        self.cluster.wait_ready()
        with self.node.channel() as channel:
            request = rpc_pb2.RangeRequest(key=b"person/", range_end=b"person0")
            listed = rpc_pb2_grpc.KVStub(channel).Range(request, timeout=WAIT_TIMEOUT_S).kvs
        stored = self.records.compare({kv.key.decode(): json.loads(kv.value) for kv in listed})

        by_id = sorted(stored, key=lambda key: stored[key]["id"])
        assert self.find("id", "--all") == by_id
        for ward in WARDS:
            assert sorted(self.find("ward", ward)) == [key for key in stored if stored[key]["ward"] == ward]
        for subject, ward in zip(SUBJECTS, itertools.cycle(WARDS)):
            own = [key for key in by_id if key.startswith(subject)]
            assert self.find("id", "--all", "--prefix", subject) == own
            found = self.find("ward", ward, "--prefix", subject)
            assert sorted(found) == sorted(key for key in own if stored[key]["ward"] == ward)
        newest = max(stored, key=lambda key: int(stored[key]["id"].partition("-")[2]))
        assert self.find("id", stored[newest]["id"]) == [newest]
        assert self.find("id", self.records.freed_ids[-1]) == []
        duplicate = self.cluster.strongroom("put", "person/0/duplicate", json.dumps(stored[newest]), check=False)
        assert "unique" in duplicate.stderr

    def fill_with_previous_release(self):
        self.start(self.old_daemon)
        self.cluster.wait_ready()
        self.cluster.strongroom("index", "create", "id", "--keys", "person/*/", "--field", "$.id", "--unique")
        self.cluster.strongroom("index", "create", "ward", "--keys", "person/*/", "--field", "$.ward")
        with self.node.channel() as channel:
            for key in KEYS:
                self.records.write(rpc_pb2_grpc.KVStub(channel), key, self.records.new_value())
        with self.writes_until_a_cut():
            self.wait_flushed()

    def go_back(self):
        """The previous release serves the same records, and leaves new ones for the next upgrade."""
        self.start(self.old_daemon)
        self.check_records()
        with self.writes_until_a_cut():
            self.wait_flushed()


@pytest.fixture
def machine(tmp_path):
    with contextlib.ExitStack() as stack:
        made = Machine(stack, tmp_path)
        made.fill_with_previous_release()
        yield made


def test_the_previous_release_takes_over_after_each_cut_before_the_level_rises(machine):
    for call in DATABASE_WRITE, DATABASE_SYNC:  # while the new version opens the database
        machine.block(call)
        machine.start(held=True)
        with machine.writes_until_a_cut():
            machine.wait_blocked()
        machine.go_back()

    machine.start_and_block(DATABASE_SYNC, held=True)
    with machine.writes_until_a_cut():
        machine.wait_blocked()
    machine.start(held=True)
    machine.check_records()
    with machine.writes_until_a_cut():
        machine.wait_flushed()
        machine.block(DATABASE_SYNC)
        machine.wait_blocked()
    machine.go_back()

    machine.block(LOG_WRITE)  # so the command that raises the level is not stored
    machine.start()
    with machine.writes_until_a_cut():
        machine.wait_blocked()
    machine.start(machine.old_daemon)
    machine.check_records()


def test_nothing_is_lost_in_a_cut_while_the_level_rises_or_afterward(machine):
    # The level rises in the Raft log, but the database is still that of 0.9.0. After a stop, no flush is due.
    machine.start(machine.old_daemon)
    machine.check_records()
    assert machine.node.stop() == 0
    machine.start_and_block(DATABASE_SYNC)
    wait_for(machine.node.status, "the node to start")
    wait_level(machine.cluster, [machine.node], LEVEL)
    with machine.writes_until_a_cut():
        machine.wait_blocked()

    for call in DATABASE_WRITE, DATABASE_SYNC:  # in the first flush at the new level, which each start repeats
        machine.start_and_block(call)
        with machine.writes_until_a_cut():
            machine.wait_blocked()

    for call in DATABASE_SYNC, DATABASE_WRITE, LOG_WRITE, None:
        machine.start()
        machine.check_records()
        assert feature_level(machine.cluster, machine.node) == LEVEL
        with machine.writes_until_a_cut():
            machine.wait_flushed()
            if call:
                machine.block(call)
                machine.wait_blocked()

    machine.start()
    machine.check_records()
    assert machine.node.stop() == 0
    machine.check_directory()
