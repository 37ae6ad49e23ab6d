# SPDX-License-Identifier: Apache-2.0
"""Tests a node that backs up to a real S3 server under faults: it keeps serving, reports the failure, and catches
up. Pruning removes expired backups in a safe order and never locked ones."""

import itertools
import json
import random
import subprocess
import urllib.request

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.backup.ceph import REGION, SECRET_KEY
from harness.backup.proxy import Fault, Faults, error
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, Cluster, wait_for

ACCESS_KEY = "NODETESTACCESSKEY001"
DAY_MS = 24 * 3600 * 1000
MIB = 1 << 20


class BackupNode:
    """One node with two targets: "far", behind a fault-injecting proxy, and "vault", with object lock."""

    def __init__(self, ceph, path):
        self.ceph, self.path = ceph, path
        self.faults = Faults(ceph)
        self.numbers = itertools.count(1)
        ceph.add_user("node", ACCESS_KEY, SECRET_KEY)
        self.client = ceph.client(ACCESS_KEY)
        self.client.make_bucket("far")
        self.client.make_bucket("vault", lock=True)
        self.credentials = path / "credentials"
        self.write_credentials()
        self.cluster = Cluster(path, 1)
        self.node = self.cluster.nodes[0]
        subprocess.run(
            [STRONGROOM, "key", "generate", "recovery", "--out", path / "recovery.pub"], check=True, capture_output=True
        )
        self.configure()
        self.cluster.start()
        wait_for(lambda: self.backed_up() and self.backed_up("vault"), "the first full backups")

    def configure(self):
        common = {
            "region": REGION,
            "ca_file": self.ceph.ca,
            "credentials_file": self.credentials,
            "part_bytes": 5 * MIB,
        }
        self.node.backup = {
            "recovery_keys": [self.path / "recovery.pub"],
            "full_interval": "1d",
            "jitter": "0",
            "incremental_interval": "200ms",
            "claim_timeout": "2s",
            "retention": {"last": 1, "daily": 0, "monthly": 0, "yearly": 0, "incremental_days": 0},
            "targets": [
                {"name": "far", "url": "s3://far/db", "endpoint": self.faults.endpoint, **common, "max_attempts": 2},
                {
                    "name": "vault",
                    "url": "s3://vault/db",
                    "endpoint": self.ceph.endpoint,
                    **common,
                    "object_lock_mode": "governance",
                    "object_lock_days": 1,
                },
            ],
        }
        self.node.write_config()

    def close(self):
        self.cluster.close()
        self.faults.close()

    @property
    def nodes(self):  # for the log of a failed test
        return self.cluster.nodes

    def write_credentials(self, access_key=ACCESS_KEY, secret_key=SECRET_KEY, token=None):
        self.credentials.touch(0o600)
        self.credentials.write_text(
            f"[default]\naws_access_key_id = {access_key}\naws_secret_access_key = {secret_key}\n"
            + (f"aws_session_token = {token}\n" if token else "")
        )

    def restart(self):
        self.node.kill()
        self.node.start()
        self.cluster.wait_ready()

    # ---- Operations and status ----

    def serves(self):
        """Checks a write and a read, which also creates data to back up."""
        value = str(next(self.numbers))
        self.cluster.put("key", value)
        assert self.cluster.get("key") == value

    def command(self, *words):
        return json.loads(self.cluster.strongroom("backup", *words, "--json").stdout)

    def status(self, target="far"):
        return next(one for one in self.command("status")["targets"] if one["name"] == target)

    def catalog(self, target="far"):
        return [one["sequence"] for one in self.command("list") if one["target"] == target]

    def backed_up(self, target="far"):
        """Whether the target has every write."""
        status = self.status(target)
        return self.catalog(target) and status["lag_revisions"] == 0

    def failures(self, reason, kind="incremental"):
        url = f"http://127.0.0.1:{self.node.admin_port}/metrics"
        with urllib.request.urlopen(url, timeout=WAIT_TIMEOUT_S) as response:
            page = response.read().decode()
        labels = f'{{target="far",type="{kind}",reason="{reason}"}} '
        line = next(line for line in page.splitlines() if line.startswith("strongroom_backup_failures_total" + labels))
        return float(line.rpartition(" ")[2])

    def objects(self, bucket):
        """Returns the object names of the full backups."""
        return [key.rpartition("/")[2] for key in self.client.keys(bucket) if "/full/" in key]


@pytest.fixture(scope="module")
def backup_node(ceph, tmp_path_factory):
    backup_node = BackupNode(ceph, tmp_path_factory.mktemp("backups"))
    try:
        yield backup_node
    finally:
        backup_node.close()


@pytest.fixture
def backups(backup_node):
    yield backup_node
    backup_node.faults.plan = lambda request: None
    print(backup_node.node.log()[-4000:])  # shown with a failure


def survives(backups, reason, harm, cure):
    harm()
    before = backups.failures(reason)
    backups.serves()
    wait_for(lambda: backups.failures(reason) > before, f"failures by {reason}")
    assert "s3://far/db" in backups.status()["incremental"]["failure"]
    backups.serves()
    wait_for(lambda: backups.backed_up("vault"), "the other target to have everything")
    assert not backups.backed_up()
    cure()
    wait_for(backups.backed_up, "all to be backed up")
    # At midnight, the daily full backup can take all changes. Only an incremental one clears its own failure.
    backups.serves()
    wait_for(lambda: backups.status()["incremental"]["failure"] == "", "an incremental backup")
    assert SECRET_KEY not in backups.node.log()


# ---- Faults ----


@pytest.mark.parametrize(
    "reason,fault",
    [
        ("overloaded", error(500, "InternalError")),
        ("overloaded", error(503, "SlowDown", Retry_After=1)),
        ("rejected", error(403, "AccessDenied")),
        ("network", Fault(cut_request_at=100)),
    ],
)
def test_backups_recover_from_a_fault(backups, reason, fault):
    def plan(request):
        return fault if request.method == "PUT" else None

    def harm():
        backups.faults.plan = plan

    def cure():
        backups.faults.plan = lambda request: None

    survives(backups, reason, harm, cure)


def test_the_server_is_gone(backups):
    def cure():
        backups.faults = Faults(backups.ceph, port=backups.faults.port)

    survives(backups, "network", lambda: backups.faults.close(), cure)


def test_the_target_is_full(backups):
    def harm():
        backups.ceph.set_quota("node", 1)

    def cure():
        backups.ceph.set_quota("node", 0)

    before = backups.failures("full")
    harm()
    try:
        backups.serves()
        wait_for(lambda: backups.failures("full") > before, "failures by full")
        backups.serves()
    finally:
        cure()
    wait_for(backups.backed_up, "all to be backed up")


def test_wrong_credentials_and_an_expired_session(backups, role):
    """The node reloads the corrected credentials file without a restart."""
    expired = backups.ceph.expired_session(role)
    for wrong in ((ACCESS_KEY, "another/secret+key0123456789abcdefghijkl"), expired):
        backups.write_credentials(*wrong)
        backups.restart()
        backups.serves()
        wait_for(lambda: backups.failures("rejected") > 0, "failures by rejected")
        backups.serves()
        assert not backups.backed_up()
        backups.write_credentials()
        wait_for(backups.backed_up, "all to be backed up")
        assert not any(secret in backups.node.log() for secret in wrong[1:])


def test_an_interrupted_full_backup(backups):
    """Cuts part uploads at random offsets, more often than the retry limit."""
    chance = random.Random(5)
    with backups.node.channel() as channel:
        for i in range(7):
            rpc_pb2_grpc.KVStub(channel).Put(
                rpc_pb2.PutRequest(key=f"large-{i}".encode(), value=chance.randbytes(1_000_000)), timeout=WAIT_TIMEOUT_S
            )
    left = [chance.randrange(1, 5 * MIB) for _ in range(4)]

    def plan(request):
        if "/full/" in request.path and "partNumber=" in request.query and left:
            return Fault(cut_request_at=left.pop() % request.size)
        return None

    before = backups.failures("network", "full")
    backups.faults.plan = plan
    made = backups.catalog()
    backups.cluster.strongroom("backup", "create")
    assert not left and backups.catalog()[-1] > made[-1]
    assert backups.failures("network", "full") > before
    assert backups.client.uploads("far") == []


# ---- Pruning ----


def sequences(names):
    return sorted({int(name.partition("-")[0]) for name in names})


def newest_is_tested(backups):
    return next(one for one in reversed(backups.command("list")) if one["target"] == "far")["test_passed"]


def wait_pruned(backups):
    """Creates a full backup, and waits until only it and the last tested one remain."""
    wait_for(lambda: newest_is_tested(backups), "a restore test of the one before")
    before = backups.catalog()[-1]
    backups.cluster.strongroom("backup", "create")

    def two_are_left():
        kept = backups.catalog()
        return len(kept) == 2 and kept[0] == before and sequences(backups.objects("far")) == kept

    wait_for(two_are_left, "the others to be gone")


def test_expired_backups_are_pruned(backups):
    wait_pruned(backups)
    backups.faults.seen.clear()
    wait_pruned(backups)
    gone = [
        request.path.rpartition("/")[2]
        for request in backups.faults.seen
        if request.method == "DELETE" and "/full/" in request.path
    ]
    assert [name[-4:] for name in gone] == [".srm", ".sra"]
    assert gone[0][:-4] == gone[1][:-4]
    locked = backups.catalog("vault")  # each is stored and in the catalog
    assert len(locked) >= 3
    assert set(locked) <= set(sequences(backups.objects("vault")))


def test_a_manifest_is_deleted_before_its_archive(backups):
    """The target temporarily allows deleting archives but not manifests."""
    wait_pruned(backups)
    old, _ = backups.catalog()
    wait_for(lambda: newest_is_tested(backups), "a restore test of the newest")

    def plan(request):
        return error(403, "AccessDenied") if request.method == "DELETE" and request.path.endswith(".srm") else None

    backups.faults.plan = plan
    backups.faults.seen.clear()
    backups.cluster.strongroom("backup", "create")
    wait_for(lambda: any(map(plan, list(backups.faults.seen))), "a manifest to be removed")
    backups.faults.plan = lambda request: None
    assert old not in backups.catalog()
    assert [name[-4:] for name in backups.objects("far") if sequences([name]) == [old]] == [".sra", ".srm"]
    wait_pruned(backups)
