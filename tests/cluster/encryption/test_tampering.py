# SPDX-License-Identifier: Apache-2.0
"""P4: an attacker without keys modifies the data directory of a stopped node.

The node must then either not serve, or serve exactly the records, history, leases, and permissions that it had. A
single node is used, so that no other member can repair it.
"""

import itertools
import os
import random
import shutil
import time

import grpc
import pytest

from harness import messages as m
from harness.auth.users import grant_all_keys
from harness.cluster import WAIT_TIMEOUT_S, Cluster
from harness.encryption import lmdb_file
from harness.runner.soak import SOAK

# The number of bit flips. Each costs one start of the node.
FLIPS = int(os.environ.get("STRONGROOM_FLIPS", 2000 if SOAK else 60))
LEASE = 7
EVERYTHING = {"key": b"\0", "range_end": b"\0"}
STORED_DATA_ERRORS = (1, 2, 3, 4)  # exit codes that are not crashes


def call(channel, method, request, **options):
    return channel.unary_unary(f"/etcdserverpb.{method}")(
        request.SerializeToString(), timeout=WAIT_TIMEOUT_S, **options
    )


class Victim:
    """A node with every kind of stored data, and copies of its directory from two moments."""

    def __init__(self, directory):
        self.cluster = Cluster(
            directory,
            1,
            storage={
                "index_buffer_entries": 16,
                "memtable_entries": 16,
                "log_segment_bytes": 1 << 20,
                "log_retention_entries": 1,
            },
        )
        self.node = self.cluster.nodes[0]
        self.node.audit = {"enabled": "true"}
        self.node.subjects = ["'person/*/'"]
        self.node.write_config()
        self.data = self.node.data_dir
        self.database = self.data / "state" / "data.mdb"
        self.earlier, self.intact = directory / "earlier", directory / "intact"
        for name in ("root", "outsider"):
            self.cluster.pki.client(name)

    def write(self, round_number):
        with self.node.channel(client="root") as channel:
            for i in range(30):
                value = b"%d" % round_number * (3000 if i == 0 else i)
                key = b"person/%d/note" % i if i % 2 else b"open/%d" % i
                call(
                    channel,
                    "KV/Put",
                    m.PutRequest(key=key, value=value, lease=LEASE if i % 7 == 6 else 0),
                    metadata=[("strongroom-request-id", os.urandom(16).hex())],
                )
            call(channel, "KV/Put", m.PutRequest(key=b"indexed/%d" % round_number, value=b'{"n": 1}'))
            call(channel, "KV/DeleteRange", m.DeleteRangeRequest(key=b"open/%d" % (2 * round_number)))

    def prepare(self):
        def run(*words):
            return self.cluster.strongroom(*words, client="root")

        self.cluster.caller = "root"
        self.cluster.start()
        run("user", "add", "root", "--no-password")
        run("user", "grant-role", "root", "root")
        with self.node.channel() as channel:
            call(channel, "Lease/LeaseGrant", m.LeaseGrantRequest(ID=LEASE, TTL=86400))
        run("index", "create", "n", "--keys", "indexed/", "--field", "$.n", "--allow-empty")
        self.write(1)
        assert self.node.stop() == 0
        shutil.copytree(self.data, self.earlier)
        self.cluster.start()
        run("user", "add", "app", "--no-password")
        run("role", "add", "app")
        run("role", "grant-permission", "app", "read", "open/", "--prefix")
        run("user", "grant-role", "app", "app")
        grant_all_keys(self.cluster, "root", client="root")
        run("auth", "enable")
        self.write(2)
        self.old_revision = self.cluster.revision()
        self.write(3)
        assert self.node.stop() == 0
        self.cluster.start()
        self.cluster.put("open/last", "probably only in the Raft log")
        self.expected = self.observe()
        self.node.kill()
        shutil.copytree(self.data, self.intact)

    def observe(self):
        """Returns the response to each of a fixed set of reads, or None for a read that failed."""

        def read(client, method, request, response_type):
            try:
                response = response_type.FromString(call(channels[client], method, request))
            except grpc.RpcError as error:
                is_denial = error.details().endswith(("permission denied", "user name not found", "user name is empty"))
                return error.details() if is_denial else None
            revision = response.header.revision
            response.ClearField("header")
            return (revision, response.grantedTTL, list(response.keys)) if "Lease" in method else (revision, response)

        channels = {name: self.node.channel(client=name) for name in ("root", "app", "outsider")}
        reads = [
            ("root", EVERYTHING),
            ("root", {**EVERYTHING, "revision": self.old_revision}),
            ("app", {"key": b"open/", "range_end": b"open0"}),
            ("app", {"key": b"person/1/note"}),
            ("outsider", {"key": b"open/4"}),
        ]
        responses = [read(client, "KV/Range", m.RangeRequest(**fields), m.RangeResponse) for client, fields in reads]
        responses.append(
            read(
                "root",
                "Lease/LeaseTimeToLive",
                m.LeaseTimeToLiveRequest(ID=LEASE, keys=True),
                m.LeaseTimeToLiveResponse,
            )
        )
        for channel in channels.values():
            channel.close()
        return responses

    def start_after(self, what, tamper):
        """Runs tamper() on the intact directory and starts the node. Returns whether it served."""
        shutil.rmtree(self.data)
        shutil.copytree(self.intact, self.data)
        self.node.log_path.unlink()
        tamper()
        self.node.start()
        deadline = time.monotonic() + WAIT_TIMEOUT_S
        while self.node.is_running() and 'msg="up"' not in self.node.log():
            assert time.monotonic() < deadline, f"{what}: the node neither starts nor exits"
            time.sleep(0.005)
        responses = self.observe() if self.node.is_running() else [None]
        code = self.node.process.poll()
        self.node.kill()
        assert code is None or code in STORED_DATA_ERRORS, f"{what}: exit code {code}\n{self.node.log()}"
        for response, expected in zip(responses, self.expected):
            assert response in (None, expected), f"{what}\n{self.node.log()}"
        return None not in responses

    def start_with(self, what, tables):
        return self.start_after(what, lambda: lmdb_file.write(self.database, tables))

    def tables(self, copy=None):
        return lmdb_file.read((copy or self.intact) / "state" / "data.mdb")

    def files(self):
        return sorted(path.relative_to(self.intact) for path in self.intact.rglob("*"))


@pytest.fixture(scope="module")
def victim(tmp_path_factory):
    prepared = Victim(tmp_path_factory.mktemp("tampering"))
    try:
        prepared.prepare()
        assert None not in prepared.expected and all(isinstance(denial, str) for denial in prepared.expected[3:5])
        yield prepared
    finally:
        prepared.cluster.close()


def test_an_unmodified_copy_serves(victim):
    assert victim.start_after("nothing", lambda: None)
    assert victim.start_with("the same rows in new pages", victim.tables())


def test_tables_are_removed_emptied_renamed_swapped_and_replayed(victim):
    tables, earlier = victim.tables(), victim.tables(victim.earlier)
    assert {"meta", "epoch", "idx", "log", "request", "lease", "attached", "audit"} <= {n for n in tables if tables[n]}
    for name, rows in tables.items():
        others = {other: tables[other] for other in tables if other != name}
        assert not victim.start_with(f"{name} removed", others)
        assert not victim.start_with(f"{name} renamed", {**others, name + "2": rows})
        victim.start_with(f"{name} emptied", {**others, name: []})
        victim.start_with(f"{name} replayed", {**others, name: earlier[name]})
    for a, b in itertools.combinations(tables, 2):
        assert not victim.start_with(f"{a} and {b} swapped", {**tables, a: tables[b], b: tables[a]})


def test_system_records_are_removed_renamed_swapped_and_replayed(victim):
    tables, earlier = victim.tables(), dict(victim.tables(victim.earlier)["meta"])
    meta = dict(tables["meta"])
    assert {b"users", b"cluster", b"erasure", b"audit-record", b"subjects", b"leases"} <= set(meta)

    def rejected(what, rows):
        assert not victim.start_with(what, {**tables, "meta": sorted(rows.items())}), what

    names = list(meta)
    for name, following in zip(names, names[1:] + names[:1]):
        others = {other: meta[other] for other in meta if other != name}
        rejected(f"{name} removed", others)
        rejected(f"{name} renamed", {**others, name + b"2": meta[name]})
        rejected(f"{name} swapped with {following}", {**meta, name: meta[following], following: meta[name]})
        if earlier.get(name, meta[name]) != meta[name]:
            rejected(f"{name} replayed", {**meta, name: earlier[name]})


def test_rows_are_removed(victim):
    tables = victim.tables()
    for name in ("idx", "log", "request", "lease", "attached"):
        for position in {0, len(tables[name]) // 2, len(tables[name]) - 1}:
            rows = tables[name][:position] + tables[name][position + 1 :]
            victim.start_with(f"row {position} of {name} removed", {**tables, name: rows})
    for rows in tables["entries"][1:], tables["entries"][:-1], victim.tables(victim.earlier)["entries"]:
        assert not victim.start_with("index entries removed", {**tables, "entries": rows})
    # The newest version of the first key, from the index and from the log.
    revision = bytes(byte ^ 0xFF for byte in tables["idx"][0][0][-8:])
    log = [row for row in tables["log"] if not row[0].startswith(revision)]
    assert len(log) < len(tables["log"])
    assert not victim.start_with("a version removed", {**tables, "idx": tables["idx"][1:], "log": log})


def test_files_are_removed_emptied_swapped_and_replayed(victim):
    def remove(path):
        return shutil.rmtree(path) if path.is_dir() else path.unlink()

    def swap(a, b):
        a.rename(victim.data / "swapped")
        b.rename(a)
        (victim.data / "swapped").rename(b)

    files = [name for name in victim.files() if (victim.intact / name).is_file()]
    for name in victim.files():
        path = victim.data / name
        victim.start_after(f"{name} removed", lambda: remove(path))
        victim.start_after(f"{name} renamed", lambda: path.rename(f"{path}2"))
        if name in files:
            victim.start_after(f"{name} emptied", lambda: path.write_bytes(b""))
        if (victim.earlier / name).is_file():
            victim.start_after(f"{name} replayed", lambda: shutil.copy(victim.earlier / name, path))
    for a, b in itertools.combinations(files, 2):
        victim.start_after(f"{a} and {b} swapped", lambda: swap(victim.data / a, victim.data / b))


def test_random_bits_are_flipped(victim):
    contents = {
        name: (victim.intact / name).read_bytes() for name in victim.files() if (victim.intact / name).is_file()
    }
    # Preallocated and unused space is mostly zeros. Flip bits where there is content.
    used = {name: [at for at in range(0, len(data), 16) if any(data[at : at + 16])] for name, data in contents.items()}
    names = [name for name in used if used[name]]
    generator = random.Random(FLIPS)
    rejected = 0
    for _ in range(FLIPS):
        (name,) = generator.choices(names, [len(used[name]) ** 0.5 for name in names])
        data = bytearray(contents[name])
        at, bit = min(generator.choice(used[name]) + generator.randrange(16), len(data) - 1), generator.randrange(8)
        data[at] ^= 1 << bit
        rejected += not victim.start_after(
            f"bit {bit} of byte {at} in {name}", lambda: (victim.data / name).write_bytes(data)
        )
    print(f"{FLIPS} flips: {rejected} rejected, {FLIPS - rejected} without effect")
    assert rejected > 0
