# SPDX-License-Identifier: Apache-2.0
"""Tests restoring and verifying a cluster from only its backups and a recovery key."""

import contextlib
import fcntl
import os
import re
import shutil
import signal
import subprocess
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.admin import wait_unready
from harness.audit import cluster as audited
from harness.audit.cluster import now
from harness.backup.restore import BackedUpCluster, listing, time_between_writes, write
from harness.backup.takeover import SKIPPED_BACKUPS, UNREADABLE_BACKUPS, accept_losses, wait_announced
from harness.backup.witnesses import unwitnessed
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, wait_for
from harness.command import findings
from harness.consistency import everything, wait_equal
from harness.erasure import cluster as erasing
from harness.erasure.cluster import restore_new_cluster
from harness.faults.repair import stored_id, wait_repaired, wipe
from harness.settings import configure


@pytest.fixture
def backed_up(tmp_path):
    deployment = BackedUpCluster(tmp_path)
    deployment.cluster.start()
    yield deployment
    deployment.cluster.close()


def remove_incremental_backups(target):
    """Also removes the heartbeats, which may show one that is later than the last full backup."""
    for path in [*target.glob("*/incremental"), *target.glob("heartbeats")]:
        shutil.rmtree(path)


def read_at(node, revision):
    """Returns the error of a read at this revision."""
    with node.channel() as channel, pytest.raises(grpc.RpcError) as rejected:
        rpc_pb2_grpc.KVStub(channel).Range(rpc_pb2.RangeRequest(key=b"k/1", revision=revision), timeout=WAIT_TIMEOUT_S)
    return rejected.value.details()


def test_a_cluster_is_restored_from_its_backups(backed_up):
    cluster = backed_up.cluster
    write(cluster, 0, 200)
    backed_up.wait_backed_up()
    write(cluster, 200, 50)
    revision = backed_up.wait_backed_up()
    wait_equal(cluster.nodes)
    before = everything(cluster.nodes[0])
    backed_up.end()
    node = cluster.nodes[0]
    stored = listing(backed_up.target)
    files = listing(backed_up.path)

    result = backed_up.restore("--dry-run")
    assert result.returncode == 0, result.stderr
    assert f"up to        revision {revision}" in result.stdout
    fingerprint = re.search(r"SHA256:[0-9a-f]{64}", result.stdout).group()
    assert findings(backed_up.restore("--dry-run", "-o", "json"))["plan"]["revision"] == revision
    assert listing(backed_up.path) == files  # a dry run changes and creates nothing
    assert not node.data_dir.exists()

    made = findings(backed_up.restore("--to", node.dir / "for-a-program", "-o", "json"))["created"]
    assert made["restored_revision"] == revision < made["revision"]

    result = backed_up.restore("--signed-by", fingerprint, "--known", str(revision))
    assert result.returncode == 0, result.stderr
    assert f"created {node.data_dir}: member" in result.stdout
    assert f"revision {revision}, written at" in result.stdout
    assert "matches the manifest" in result.stdout
    start = int(re.search(r"at revision (\d+), with the history that the backup has", result.stdout)[1])
    assert made["revision"] + 1000 < start < 2**53, "a repeated restore skips the revisions of the first"
    assert not node.data_dir.with_name(node.data_dir.name + ".restoring").exists()
    now_stored = listing(backed_up.target)
    assert stored.items() <= now_stored.items()
    assert [name.split("/")[0] for name in now_stored.keys() - stored] == ["generations"] * 2

    result = backed_up.restore()
    assert result.returncode == 1 and "is not empty" in result.stderr, result.stderr

    backed_up.start()
    after = everything(node)
    assert after == (start, before[1])
    with node.channel() as channel:
        assert (
            rpc_pb2_grpc.KVStub(channel)
            .Range(rpc_pb2.RangeRequest(key=b"k/1", revision=revision), timeout=WAIT_TIMEOUT_S)
            .kvs
        )
    assert "has been compacted" in read_at(node, revision + 1)
    cluster.put("after", "1")
    assert everything(node)[0] == start + 1

    # Other nodes can join the restored cluster.
    cluster.wait_caught_up()
    joined = []
    for name, zone in (("n4", "b"), ("n5", "c")):
        one = cluster.new_node(name, zone, cluster.dir / f"{name}.token")
        cluster.strongroom(
            "member",
            "add",
            name,
            "--zone",
            zone,
            "--peer-address",
            one.peer_address,
            "--client-url",
            one.endpoint,
            "--token-file",
            cluster.dir / f"{name}.token",
            nodes=[node],
        )
        one.start()
        joined.append(one)
        cluster.strongroom("member", "wait", name, nodes=[node])
    wait_equal([node, *joined])
    node.kill()
    cluster.put("without-the-first", "1", nodes=joined)
    records = [one for one in everything(joined[0])[1] if one[0].startswith(b"k/")]
    assert records == before[1]


def test_each_restore_makes_a_cluster_that_empty_initial_members_do_not_duplicate(backed_up):
    first, *others = backed_up.nodes
    write(backed_up.cluster, 0, 2)
    backed_up.wait_backed_up()
    wait_announced(backed_up.target, first.stored_cluster_id())
    cluster_ids = {first.stored_cluster_id()}
    backed_up.end()
    for _ in range(2):
        shutil.rmtree(first.data_dir, ignore_errors=True)
        result = backed_up.restore()
        assert result.returncode == 0, result.stderr
        cluster_ids.add(first.stored_cluster_id())
    assert len(cluster_ids) == 3
    # The empty majority starts first.
    cluster = backed_up.cluster
    for node in others:
        node.start()
        wait_unready(node, "has used the backup target far")
    first.start()
    for node in others:
        cluster.strongroom("member", "wait", node.name, nodes=[first])
        assert node.stored_cluster_id() == first.stored_cluster_id()
    wait_equal(cluster.nodes)

    # A slot is claimed once: a voter that loses its data returns only under a new ID.
    cluster.wait_ready()
    old_id = stored_id(others[0])
    wipe(others[0])
    wait_repaired(others[0], old_id)


def test_a_restore_stops_at_the_requested_revision_or_time(backed_up):
    cluster = backed_up.cluster
    node = cluster.nodes[0]
    backed_up.wait_backed_up()
    away = backed_up.target.rename(backed_up.path / "unmounted")
    write(cluster, 0, 30)
    first = everything(node)[0]
    when = now()
    write(cluster, 30, 30)
    for one in cluster.nodes:
        one.stop()
    away.rename(backed_up.target)
    cluster.start()
    last = backed_up.wait_backed_up()
    wait_equal(cluster.nodes)
    backed_up.end()

    result = backed_up.restore("--at", str(last + 1))
    assert result.returncode == 1
    assert f"revision {last + 1} is not available: the backups end at {last}" in result.stderr
    result = backed_up.restore("--at", "2001-01-01T00:00:00Z")
    assert result.returncode == 1
    assert "is before the oldest full backup" in result.stderr, result.stderr
    result = backed_up.restore("--at", "yesterday")
    assert result.returncode == 2 and "a revision, or a time such as" in result.stderr
    for parallel in ("0", "33", "all", ""):
        result = backed_up.restore("--parallel", parallel)
        assert result.returncode == 2 and "must be a number from 1 to 32" in result.stderr
    assert not node.data_dir.exists()

    revisions = {}
    for name, at, parallel in (("revision", str(first + 7), "1"), ("time", when, "32")):
        result = backed_up.restore("--at", at, "--to", backed_up.path / name, "--parallel", parallel)
        assert result.returncode == 0, result.stderr
        revisions[name] = int(re.search(r"revision (\d+), written at", result.stdout).group(1))
    assert revisions == {"revision": first + 7, "time": first}
    node.data_dir = backed_up.path / "revision"
    backed_up.start()
    _, records = everything(node)
    assert sorted(key for key, *_ in records) == sorted(
        [f"k/{i}".encode() for i in range(1, 30)] + [f"k/{30 + i}".encode() for i in range(7)]
    )


def test_an_interrupted_restore_resumes(backed_up):
    cluster = backed_up.cluster
    node = cluster.nodes[0]
    with cluster.wait_leader().channel() as channel:
        stub = rpc_pb2_grpc.KVStub(channel)
        for i in range(40):
            stub.Put(rpc_pb2.PutRequest(key=f"large/{i}".encode(), value=os.urandom(1000000)), timeout=WAIT_TIMEOUT_S)
    revision = backed_up.wait_backed_up()
    cluster.strongroom("backup", "create")
    wait_for(lambda: len(list(backed_up.target.glob("*/full/*.srm"))) >= 2, "a large full backup")
    wait_equal(cluster.nodes)
    before = everything(node)
    backed_up.end()
    work = node.data_dir.with_name(node.data_dir.name + ".restoring")

    # Interrupt the restore later each time, until it completes.
    interrupted = 0
    for wait_s in (0.05, 0.1, 0.15, 0.2, 0.3, 0.4, 0.5):
        with subprocess.Popen(backed_up.words(), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
            time.sleep(wait_s)
            process.terminate()
            process.communicate(timeout=WAIT_TIMEOUT_S)
        if process.returncode == 0:
            break
        assert process.returncode == -signal.SIGTERM
        if node.data_dir.exists():  # the signal came during the cleanup, so the directory must be complete
            break
        interrupted += 1
    assert interrupted > 0
    if not node.data_dir.exists():
        assert process.returncode != 0
        process = backed_up.restore()
        assert process.returncode == 0, process.stderr
    assert process.returncode == -signal.SIGTERM or not work.exists()
    backed_up.start()
    assert everything(node)[1] == before[1] and everything(node)[0] > revision


def test_invalid_input_is_rejected_and_nothing_is_created(backed_up):
    cluster = backed_up.cluster
    node = cluster.nodes[0]
    write(cluster, 0, 20)
    backed_up.wait_backed_up()
    cluster.put("k/last", "1")
    revision = backed_up.wait_backed_up()
    wait_announced(backed_up.target, node.stored_cluster_id())
    backed_up.end()
    work = node.data_dir.with_name(node.data_dir.name + ".restoring")

    def assert_rejected(message, *options, code=1, **others):
        result = backed_up.restore(*options, **others)
        assert result.returncode == code, result.stdout + result.stderr
        assert message in result.stderr, result.stderr
        assert not node.data_dir.exists() and not (work / "new").exists()

    other = backed_up.path / "other.key"
    made = subprocess.run(
        [STRONGROOM, "key", "generate", "recovery", "--out", backed_up.path / "x.pub"],
        check=True,
        capture_output=True,
        text=True,
    )
    other.touch(mode=0o600)
    other.write_text(re.search(r"strongroom-recovery-private-\d \S+", made.stdout).group())
    assert_rejected("is not encrypted for recovery key", key=other)
    assert_rejected("No such file", key=backed_up.path / "missing.key")
    assert_rejected("signed by", "--signed-by", "SHA256:" + "ab" * 32)
    assert_rejected("there are no backups of cluster 00000000000000aa", "--cluster", "aa")
    assert_rejected("is known to have been backed up", "--known", "1000000")
    archive = next(iter(backed_up.target.glob("*/full/*.sra")))
    good = archive.read_bytes()
    archive.write_bytes(good[:-1])
    assert_rejected("truncated: ")
    flipped = bytearray(good)
    flipped[len(good) // 2] ^= 1
    archive.write_bytes(flipped)
    assert_rejected("edited: ")
    archive.unlink()
    assert_rejected("is missing, although its manifest exists")
    archive.write_bytes(good)
    (backed_up.target / "00000000000000aa/full").mkdir(parents=True)
    for path in archive.parent.iterdir():
        shutil.copy(path, backed_up.target / "00000000000000aa/full" / path.name)
    assert "is current; --cluster selects another" in backed_up.restore("--dry-run").stdout
    shutil.rmtree(backed_up.target / "generations")
    assert_rejected("there are 2 clusters: specify which one")
    assert_rejected("foreign: it belongs to cluster", "--cluster", "00000000000000aa")
    shutil.rmtree(backed_up.target / "00000000000000aa")

    # With consent, it restores up to the first corrupt backup.
    shutil.rmtree(work)  # it has intact downloads, which would be reused
    newest = sorted(backed_up.target.glob("*/incremental/*.sra"))[-1]
    newest.write_bytes(newest.read_bytes()[:-1])
    assert_rejected("add --accept")
    work.mkdir(exist_ok=True)
    lock = os.open(work, os.O_RDONLY)
    fcntl.flock(lock, fcntl.LOCK_EX)
    assert_rejected("another restore is running in")
    assert work.exists()
    os.close(lock)
    result = accept_losses(backed_up.restore(), SKIPPED_BACKUPS)
    assert result.returncode == 0, result.stderr
    assert "truncated: " in result.stderr and "skipped: the backup of" in result.stdout
    assert f"revision {revision - 1}, written at" in result.stdout


def test_verify_checks_every_backup(backed_up):
    """Verifies the backups in place, while the cluster continues to write new ones."""
    write(backed_up.cluster, 0, 20)
    backed_up.wait_backed_up()
    backed_up.cluster.put("k/last", "1")
    backed_up.wait_backed_up()

    def verify(*options, key=backed_up.key, url=backed_up.url):
        keys = ["--recovery-key", key] if key else []
        return subprocess.run(
            [str(word) for word in (STRONGROOM, "backup", "verify", "--from", url, *keys, *options)],
            capture_output=True,
            text=True,
            timeout=WAIT_TIMEOUT_S,
            check=False,
        )

    result = verify()
    assert result.returncode == 0, result.stdout + result.stderr
    assert "good full backup 1: revision " in result.stdout and "BAD" not in result.stdout
    assert re.search(r"signed by    SHA256:[0-9a-f]{64}\n", result.stdout)
    result = verify(key=None)
    assert result.returncode == 0 and "nothing was decrypted" in result.stdout
    archive = sorted(backed_up.target.glob("*/incremental/*.sra"))[0]
    good = archive.read_bytes()
    archive.write_bytes(good[:-1])
    for key in (backed_up.key, None):
        result = verify(key=key)
        assert result.returncode == 1 and "VERIFICATION FAILED: 1 fault" in result.stderr
        assert re.search(rf"BAD  \S+/{archive.name}: truncated: ", result.stdout), result.stdout
        assert "good full backup 1: revision " in result.stdout
    archive.write_bytes(good)
    assert verify("--known", 1000000).returncode == 1
    for words, code, message in (
        (("--known", "0"), 2, "--known 0: must be a number from 1 to"),
        (("--parallel", "33"), 2, "--parallel 33: must be a number from 1 to 32"),
        (("more",), 2, "too many arguments"),
        (("--cluster", "00000000000000aa"), 1, "there are no backups of cluster 00000000000000aa"),
        (("--signed-by", "SHA256:" + "ab" * 32), 1, "VERIFICATION FAILED"),
    ):
        result = verify(*words)
        assert (result.returncode, message in result.stderr) == (code, True), result.stderr
    result = verify(url=f"file://{backed_up.path}/missing")
    assert result.returncode == 1 and "No such file" in result.stderr


def test_changes_of_users_after_the_full_backup_are_restored(tmp_path):
    deployment = BackedUpCluster(tmp_path, 1)
    with contextlib.closing(deployment.cluster) as cluster:
        cluster.start()
        cluster.etcdctl("user", "add", "former", "--no-password")
        write(cluster, 0, 1)
        deployment.wait_backed_up()
        cluster.strongroom("backup", "create")
        write(cluster, 1, 1)
        before = deployment.wait_backed_up()
        cluster.etcdctl("user", "delete", "former")
        cluster.etcdctl("user", "add", "current", "--no-password")
        write(cluster, 2, 1)
        deployment.wait_backed_up()
        for options in (), ("--at", str(before)):
            assert restore_new_cluster(deployment, *options).returncode == 0
            deployment.start()
            assert cluster.etcdctl("user", "list").stdout.split() == ["current"]


def access(cluster):
    """Returns the roles of each user, and the permissions and rules of each role."""

    def lines(*words):
        return sorted(" ".join(line.split()) for line in cluster.strongroom(*words).stdout.splitlines())

    return {
        f"{kind} {name}": lines(kind, "get", name)
        for kind in ("user", "role")
        for name in lines(kind, "list")
        if name != "root"
    }


@pytest.mark.parametrize("newest", ["full", "incremental", "without a revision"])
def test_a_restore_to_an_earlier_point_revives_no_access(tmp_path, newest):
    deployment = BackedUpCluster(tmp_path, 1)
    with contextlib.closing(deployment.cluster) as cluster:

        def run(*lines, password="first"):
            for line in lines:
                cluster.strongroom(
                    *line.split(), env={"STRONGROOM_NEW_PASSWORD": password} if line.endswith("ann") else {}
                )

        def can_log_in(password):
            return (
                cluster.strongroom(
                    "put", "k/1", "x", "--user", "ann", check=False, env={"STRONGROOM_PASSWORD": password}
                ).returncode
                == 0
            )

        audited.configure(cluster.nodes)
        erasing.start_with_subjects(cluster)
        run(
            "user add root --no-password",
            "user grant-role root root",
            "user add app --no-password",
            "user grant-role app root",
            "user add ann",
            "user add leaver --no-password",
            "role add care",
            "role add billing",
            "role add obsolete",
            *(f"user grant-role ann {role}" for role in ("care", "billing", "obsolete")),
            *(f"role grant-permission care readwrite {prefix} --prefix" for prefix in ("k/", "narrowed/", "revoked/")),
            "role grant-permission care erase person/ --prefix",
            "role add root",
            "role grant-permission root readwrite person/ --prefix",
            "auth enable",
        )
        write(cluster, 0, 2)
        point, before = deployment.wait_backed_up(), access(cluster)
        cluster.strongroom("backup", "create")
        run(
            "user delete leaver",
            "user revoke-role ann billing",
            "role delete obsolete",
            "role revoke-permission care revoked/ --prefix",
            "role grant-permission care read narrowed/ --prefix",
            "role revoke-permission care person/ --prefix --erase",
            "user passwd ann",
            password="second",
        )
        run(
            "user add joiner --no-password",
            "user grant-role joiner root",
            "role grant-permission billing read k/ --prefix",
        )
        latest = access(cluster)
        if newest == "without a revision":
            for _ in range(2):  # the first backup may have started before the changes
                known = set(deployment.target.glob("*/incremental/*.srm"))
                cluster.strongroom("get", "person/1/audited", check=False)
                wait_for(
                    lambda known=known: set(deployment.target.glob("*/incremental/*.srm")) - known, "another backup"
                )
        else:
            write(cluster, 2, 1)
            deployment.wait_backed_up()
        if newest == "full":
            for _ in range(10):  # the restore downloads only the first 8 MiB
                erasing.put(cluster.nodes[0], b"large", os.urandom(1 << 20))
            cluster.strongroom("backup", "create")
            cluster.nodes[0].kill()
            remove_incremental_backups(deployment.target)

        restored = restore_new_cluster(deployment, "--at", str(point))
        assert "later changes: 11 of users and roles, 0 of the policy" in restored.stdout, (
            restored.stdout + restored.stderr
        )
        deployment.start()
        assert access(cluster) == latest != before and not can_log_in("first") and can_log_in("second")

        # The records need only the full backup of the point. Without the later ones, access returns only with consent.
        manifests = (
            [max(deployment.target.glob("*/full/*.srm"))]
            if newest == "full"
            else deployment.target.glob("*/incremental/*.srm")
        )
        for archive in (manifest.with_suffix(".sra") for manifest in manifests):
            archive.write_bytes(archive.read_bytes()[::-1])
        rejected = restore_new_cluster(deployment, "--at", str(point))
        assert "edited" in rejected.stdout
        assert accept_losses(rejected, UNREADABLE_BACKUPS).returncode == 0
        deployment.start()
        assert access(cluster) == before and can_log_in("first")


@pytest.mark.parametrize("is_audited", [False, True])
def test_users_that_change_between_writes_are_restored(tmp_path, is_audited):
    deployment = BackedUpCluster(tmp_path, size=1)
    cluster = deployment.cluster

    def restored_users(*options):
        restored = restore_new_cluster(deployment, *options)
        assert restored.returncode == 0, restored.stderr
        deployment.start()
        return cluster.etcdctl("user", "list").stdout.split()

    with contextlib.closing(cluster):
        configure(cluster.nodes[0], {"audit.enabled": is_audited})
        cluster.start()
        cluster.put("a", "1")
        deployment.wait_backed_up()
        cluster.strongroom("user", "add", "ann", "--no-password")
        point = time_between_writes()
        cluster.strongroom("user", "add", "bob", "--no-password")
        cluster.put("a", "2")
        deployment.wait_backed_up()
        cluster.strongroom("user", "delete", "ann")
        assert restored_users() == ["bob"]
        assert restored_users("--at", point) == ["bob"]


@pytest.mark.parametrize("stops_within", [False, True])
def test_a_restore_within_a_backup_keeps_authentication_enabled(tmp_path, stops_within):
    deployment = BackedUpCluster(tmp_path, size=1)
    with contextlib.closing(deployment.cluster) as cluster:
        cluster.pki.client("unknown")
        cluster.start()
        cluster.strongroom("backup", "create")
        away = deployment.target.rename(tmp_path / "away")  # so that one backup has all that follows
        for name in "root", "app":
            unwitnessed(cluster, f"user add {name} --no-password", f"user grant-role {name} root")
        unwitnessed(cluster, "auth enable")
        cluster.put("a", "1")
        point = cluster.revision() if stops_within else time_between_writes()
        if stops_within:
            cluster.put("a", "2")
        assert cluster.nodes[0].stop() == 0  # ends an attempt that started before the point
        away.rename(deployment.target)
        cluster.start()
        deployment.wait_backed_up()
        restored = restore_new_cluster(deployment, "--at", point)
        assert restored.returncode == 0, restored.stderr
        deployment.start()
        assert cluster.etcdctl("get", "a").stdout.split() == ["a", "1"]
        assert "user name is empty" in cluster.strongroom("get", "a", client="unknown", check=False).stderr


@pytest.mark.parametrize("kind", ["incremental", "full", "only full"])
def test_a_restore_to_a_time_has_the_latest_users(tmp_path, kind):
    deployment = BackedUpCluster(tmp_path, size=1)
    cluster, node = deployment.cluster, deployment.nodes[0]

    def run(*lines):
        return [cluster.strongroom(*line.split(), client="root").stdout for line in lines]

    with contextlib.closing(cluster):
        cluster.pki.client("root")
        configure(node, {"backup.incremental_interval": "500ms" if kind == "full" else "1h"})
        cluster.start()
        run(
            "user add root --no-password",
            "user grant-role root root",
            "user add app --no-password",
            "user grant-role app root",
            "user add gone --no-password",
            "auth enable",
            "put a 0",
            "backup create",
            "put a 1",
        )
        if kind == "full":
            deployment.wait_backed_up()
        point = time_between_writes()
        run("user add late --no-password", "user delete gone")
        if kind != "incremental":
            run("backup create")
        node.kill()
        if kind == "only full":
            remove_incremental_backups(deployment.target)
        restored = restore_new_cluster(deployment, "--at", point)
        assert restored.returncode == 0, restored.stderr
        deployment.start()
        assert cluster.etcdctl("get", "a").stdout.split() == ["a", "1"]
        assert cluster.etcdctl("user", "list").stdout.split() == ["app", "late", "root"]


def test_a_restore_logs_each_phase_with_the_remaining_time(tmp_path):
    deployment = BackedUpCluster(tmp_path, size=1)
    with contextlib.closing(deployment.cluster) as cluster:
        erasing.start_with_subjects(cluster)
        cluster.strongroom("index", "create", "n", "--keys", "person/*/visit/*", "--field", "$.n", "--allow-empty")
        erasing.put(cluster.nodes[0], b"person/1/visit/1", b'{"n": "1"}')
        deployment.wait_backed_up()
        restored = restore_new_cluster(deployment)
    assert restored.returncode == 0, restored.stderr
    phases = re.findall(r"^strongroom takeover restore: (.*): \d+%, about \w+ left in total$", restored.stderr, re.M)
    assert list(dict.fromkeys(phases)) == [  # a slow phase has several lines
        "downloading archives",
        "storing records",
        "sorting keys",
        "verifying the database",
        "checking subjects",
        "building indexes",
    ]
