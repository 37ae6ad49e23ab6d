# SPDX-License-Identifier: Apache-2.0
"""Tests the disaster runbook: all three zones are lost under load, and the cluster is restored from a bucket and a
recovery key."""

import datetime
import re
import subprocess
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.backup.ceph import REGION
from harness.backup.fleet import Fleet, Journal, records_of
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, Cluster
from harness.failover import REVISION_BUMP
from harness.runbook import Runbook


def is_backup(name):
    return not {"generations", "heartbeats"} & set(name.split("/"))


class Disaster:
    """What survives the disaster: the bucket, the recovery key, and the journal of acknowledged writes."""

    def __init__(self, fleet):
        self.fleet = fleet
        self.spare_key = fleet.secret("spare.key", fleet.recovery_key.read_text())
        fleet.start()
        nodes = fleet.cluster.nodes
        with Journal(nodes) as early:
            early.wait_more(150)
        self.quiet_revision = max(early.acknowledged)[0]
        fleet.wait_backed_up(self.quiet_revision)
        self.quiet_time = datetime.datetime.now(datetime.timezone.utc)
        self.journal = Journal(nodes)
        self.journal.acknowledged = early.acknowledged
        with self.journal as journal:
            self.middle_revision = journal.wait_more(100)
            fleet.cluster.strongroom("backup", "create")
            self.stated_revision = fleet.wait_backed_up(journal.wait_more(100))
            journal.wait_more(20)
            fleet.destroy()
            self.end = time.monotonic()
            journal.join()
        self.last_revision = max(journal.acknowledged)[0]
        self.objects = {name: content for name, content in fleet.objects().items() if is_backup(name)}
        (self.cluster_id,) = {self.part(name, 0) for name in self.objects}
        self.manifests = [
            content
            for name, content in sorted(self.objects.items(), key=lambda one: self.part(one[0], 2))
            if name.endswith(".srm")
        ]

    def part(self, name, number):
        """0: cluster, 1: kind, 2: file."""
        return name.split("/")[-3:][number]


@pytest.fixture(scope="module")
def disaster(new_s3, tmp_path_factory):
    path = tmp_path_factory.mktemp("disaster")
    fleet = Fleet(new_s3(path), path)
    try:
        yield Disaster(fleet)
    finally:
        fleet.cluster.close()


def number_in(pattern, text):
    return int(re.search(pattern, text).group(1))


def read_as_of(node, revision):
    """Returns the error for a read at this revision."""
    with node.channel() as channel, pytest.raises(grpc.RpcError) as rejected:
        rpc_pb2_grpc.KVStub(channel).Range(
            rpc_pb2.RangeRequest(key=b"k/0/1", revision=revision), timeout=WAIT_TIMEOUT_S
        )
    return rejected.value.details()


def run_backup_command(disaster, command, *options):
    """Runs a backup subcommand with only the recovery key and credentials, without the old configuration."""
    ceph = disaster.fleet.s3.ceph
    done = subprocess.run(
        [
            STRONGROOM,
            "backup",
            command,
            "--from",
            disaster.fleet.s3.url,
            "--endpoint",
            ceph.endpoint,
            "--region",
            REGION,
            "--ca-file",
            ceph.ca,
            "--credentials-file",
            disaster.fleet.path / "credentials",
            "--recovery-key",
            disaster.spare_key,
            "--cluster",
            disaster.cluster_id,
            *options,
        ],
        capture_output=True,
        text=True,
        timeout=2 * WAIT_TIMEOUT_S,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def restore_at(disaster, node, place, at):
    output = run_backup_command(
        disaster, "restore", "--rehearsal", "--config", node.config_path, "--to", place, "--at", str(at)
    )
    node.data_dir = place
    node.write_config()
    node.start()
    node.cluster.wait_ready()
    return number_in(r"revision (\d+), written at", output)


def test_the_runbook(disaster, record_property):
    fleet, journal, cluster = disaster.fleet, disaster.journal, disaster.fleet.cluster
    first, *others = cluster.nodes
    cluster.nodes = [first]

    def look(number):
        if number == 1:
            cluster.strongroom("node", "check", "--config", first.config_path)
        if number == 3:  # it serves
            found_at, records = records_of(first)
            restored = number_in(r"revision (\d+), written at", book.output)
            assert found_at > restored + REVISION_BUMP
            journal.compare(restored, records)
            for node in others:
                node.start()
                cluster.strongroom("member", "wait", node.name)
                cluster.nodes.append(node)

    book = Runbook(
        cluster,
        "disaster",
        first,
        CONFIG=first.config_path,
        RECOVERY_KEY=fleet.recovery_key,
        FROM=fleet.s3.url,
        NAME=first.name,
    )
    book.run(look)
    assert not fleet.recovery_key.exists()

    # Everything reported as backed up is restored, and the state hash matches a signed manifest.
    restored = number_in(r"revision (\d+), written at", book.output)
    assert number_in(r"up to +revision (\d+)", book.output) == restored
    assert disaster.stated_revision <= restored
    state_hash = re.search(r"state hash +([0-9a-f]{64}), matches the manifest", book.output)
    assert any(bytes.fromhex(state_hash.group(1)) in manifest for manifest in disaster.manifests)
    lost = [entry for entry in journal.acknowledged if entry[0] > restored]
    age = disaster.end - min((journal.acknowledged_at[entry[0]] for entry in lost), default=disaster.end)
    record_property(
        "figures",
        f"{len(journal.acknowledged)} writes promised, the last {len(lost)} lost, "
        f"the first of these {age:.1f} s before the end",
    )

    # Revisions that the restore lost cannot be mistaken for new ones.
    for revision in (restored + 1, max(restored + 1, disaster.last_revision)):
        assert "has been compacted" in read_as_of(first, revision)
    cluster.put("after", "1")
    assert records_of(first)[0] > restored + REVISION_BUMP

    # The restored cluster tolerates a failure, and the earlier backups are unchanged.
    for node in cluster.nodes:
        journal.compare(restored, records_of(node)[1])
    first.kill()
    cluster.put("without-the-first", "1", nodes=others)
    assert cluster.get("after", nodes=others) == "1"
    now = fleet.objects()
    assert {name: now.get(name) for name in disaster.objects} == disaster.objects
    assert any(
        disaster.part(name, 0) != disaster.cluster_id and disaster.part(name, 1) == "full"
        for name in now
        if is_backup(name)
    )


def test_point_in_time_restore(disaster, tmp_path):
    """Restores to a revision before the newest full backup, and to a time without writes."""
    apart = Cluster(tmp_path, 1)
    node = apart.nodes[0]
    try:
        when = disaster.quiet_time.strftime("%Y-%m-%dT%H:%M:%S.%f")[:-3] + "Z"
        for at, revision in ((disaster.middle_revision, disaster.middle_revision), (when, disaster.quiet_revision)):
            assert restore_at(disaster, node, tmp_path / f"data-{revision}", at) == revision
            found_at, records = records_of(node)
            assert found_at > revision + REVISION_BUMP
            disaster.journal.compare(revision, records)
            node.kill()
    finally:
        apart.close()


def test_all_backups_verify(disaster):
    """The counts that `backup verify` reports match an independent listing of the bucket."""
    output = run_backup_command(disaster, "verify")
    # The disaster can come between an archive and its manifest, without which it is no backup.
    kinds = [disaster.part(name, 1) for name in disaster.objects if name.endswith(".srm")]
    assert number_in(r"good +(\d+) full", output) == kinds.count("full") > 0
    assert number_in(r"and (\d+) incremental backups: ", output) == kinds.count("incremental") > 0


def test_the_journal_sees_what_is_wrong():
    journal = Journal([])
    journal.acknowledged = [(2, b"a", b"1"), (3, b"b", b"2"), (4, b"a", b"3"), (5, b"b", None)]
    journal.indeterminate = [(b"a", b"9")]
    journal.compare(4, {b"a": (4, b"3"), b"b": (3, b"2")})
    journal.compare(5, {b"a": (4, b"3")})
    journal.compare(5, {b"a": (6, b"9")})
    for revision, records in (
        (4, {b"a": (4, b"3")}),  # lost
        (4, {b"a": (2, b"1"), b"b": (3, b"2")}),  # stale
        (4, {b"a": (4, b"1"), b"b": (3, b"2")}),  # wrong value
        (4, {b"a": (5, b"3"), b"b": (3, b"2")}),  # at another revision
        (5, {b"a": (4, b"3"), b"b": (3, b"2")}),  # deleted
        (5, {b"a": (4, b"3"), b"c": (6, b"1")}),
    ):  # never written
        with pytest.raises(AssertionError, match="was acknowledged"):
            journal.compare(revision, records)
