# SPDX-License-Identifier: Apache-2.0
"""Tests that data keys and the backup secret rotate while the cluster serves, and that old keys are destroyed."""

import contextlib
import os
import random
import re
import shutil
import time
import urllib.request

import pytest
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from harness import search
from harness.audit import cluster as audited
from harness.cluster import Cluster, wait_for
from harness.encryption.ca_change import change_ca
from harness.encryption.rotation import change_data_keys, change_master_key, keys, start, wait_destroyed
from harness.faults import disk
from harness.runner.soak import SOAK, soak_only
from harness.settings import reload
from harness.stock import Load, connect

SMALL = {"log_segment_bytes": 1 << 20}


@pytest.fixture
def three(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 3, storage=SMALL)) as cluster:
        audited.configure(cluster.nodes, read_prefixes=["load/"])
        yield cluster


def fill(cluster, count):
    records = {f"record/{i}".encode(): os.urandom(10000) for i in range(count)}
    with contextlib.closing(connect(cluster.nodes[0])) as client:
        lease = client.lease(3600)
        for i, (key, value) in enumerate(records.items()):
            client.put(key, value, lease=lease if i % 2 else None)
    return records


def assert_intact(cluster, records, load=None):
    """Kills all nodes first, so that each must read its disk with the remaining keys."""
    cluster.close()
    for node in cluster.nodes:
        cluster.strongroom("node", "check", "--config", node.config_path)
    cluster.start()
    for node in cluster.nodes:
        with contextlib.closing(connect(node)) as client:
            assert all(client.get(key)[0] == value for key, value in records.items())
            assert all(int(client.get(key)[0]) >= value for key, value in (load.last if load else {}).items())
        assert "failed to install" not in node.log()


def previous_key(node):
    return next((key for key in reversed(keys(node.cluster, "data", node)) if key["state"] != "active"), {})


def log_keys(node):
    """Returns the IDs of the data keys in the preambles of the node's Raft log files."""
    found = set()
    for path in (node.data_dir / "log").iterdir():
        with open(path, "rb") as file:
            found.add(int.from_bytes(file.read(24)[20:], "big"))
    return found - {0}


def assert_restarts_did_not_overlap(cluster):
    absences = sorted(
        absence
        for node in cluster.nodes
        for absence in re.findall(r'ts=(\S+)[^\n]*msg="?draining.*?ts=(\S+)[^\n]*msg="?up\b', node.log(), re.S)
    )
    assert len(absences) == len(cluster.nodes)
    assert all(back < gone for (_, back), (gone, _) in zip(absences, absences[1:]))


def test_all_keys_rotate_under_load(three, record_property):
    start(three)
    records = fill(three, 3000 if SOAK else 30)
    old = {node: search.node_keys(node) for node in three.nodes}
    for node, needles in old.items():  # control: the searches find the current keys
        found = search.in_memory(node.process.pid, needles)
        assert {name.split()[0] for name in found} >= {"data", "names", "log", "records"}
        assert set(search.in_directory(node.dir, needles)) == {"master as text"}
        check = (node.data_dir / "log" / "vote").read_bytes()[40:48]
        needles["check value of the old key"] = check  # every Raft log file has it
        assert search.in_directory(node.data_dir, needles)

    for node, needles in old.items():
        secret = load_pem_private_key(three.pki.read(f"{node.name}.key"), None).private_numbers().private_value
        needles.update({f"tls {order}": secret.to_bytes(32, order) for order in ("big", "little")})
        assert "tls little" in search.in_memory(node.process.pid, needles)

    with Load(three.nodes, *((48, 16) if SOAK else (2, 1, 0.05))) as load:
        wait_for(lambda: len(load.written) > 10, "the load to run")
        for node in three.nodes:
            change_master_key(node)
        change_data_keys(three)
        change_ca(three, load.reconnect)
    assert load.failures == []
    record_property(
        "figures",
        f"{len(load.threads)} clients, {len(load.written)} writes, {load.reads} reads, "
        f"{load.retries} retries, longest gap {load.longest_gap():.2f} s",
    )

    assert_restarts_did_not_overlap(three)
    for node, needles in old.items():
        assert search.in_directory(node.dir, needles) == {}
        del needles["check value of the old key"]  # it is not a secret
        wait_for(
            lambda: "tls little" not in search.in_memory(node.process.pid, needles) or time.sleep(1),
            "the connections of the old certificate to close",
        )
        assert search.in_memory(node.process.pid, needles) == {}
        assert list(search.data_keys(node)) == [2] and log_keys(node) == {2}
        with pytest.raises(InvalidTag):
            search.data_keys(node, needles["master"])
        assert not (node.data_dir / "reencrypt").exists()
        assert "needs a snapshot" not in node.log()
    assert_intact(three, records, load)
    assert len(audited.verify(three)) == 3
    for change in ("rewrap", "rotate", "destroy"):
        entries = audited.search(three, "--operation", f"keys.{change}")
        assert set(re.findall(r"node=\w+(?= previous=)", str(entries))) == {"node=n1", "node=n2", "node=n3"}


def test_planned_stops_wait_for_the_restart_lock(three):
    rotating, drained, terminated = three.nodes
    start(three)
    fill(three, 2)
    three.strongroom("member", "drain", drained.name)
    assert drained.wait_exit() == 0
    three.strongroom("key", "rotate", "data", rotating.name, nodes=[rotating])
    wait_for(lambda: f"{drained.name} holds the restart lock" in rotating.log(), "the rotation to wait")
    terminated.process.terminate()
    wait_for(lambda: "waiting for the restart lock" in terminated.log(), "the stop to wait")
    three.put("quorum", "kept", nodes=[rotating])

    drained.start()
    assert terminated.wait_exit() == 0
    assert "rule overridden" not in terminated.log() and "re-encrypted state installed" not in rotating.log()
    terminated.start()
    wait_for(lambda: "re-encrypted state installed" in rotating.log(), "the rotation to continue")


@soak_only
def test_a_rotation_waits_for_a_safe_restart_and_resumes_after_crashes(three):
    node, _, other = three.nodes
    node.encryption = {"reencrypt_bytes_per_second": 400000}
    three.client = {"drain_timeout": "1s"}
    start(three)
    records = fill(three, 40)
    other.kill()
    wait_for(lambda: not three.members([node])["members"][other.name]["up"], "the node to be reported as down")
    three.strongroom("key", "rotate", "data", node.name)
    three.put("new", "key", nodes=[node])
    assert log_keys(node) == {1, 2}

    wait_for((node.data_dir / "reencrypt" / "state" / "data.mdb").exists, "re-encryption to start")
    node.kill()
    node.start()
    wait_for(lambda: "cannot safely restart" in previous_key(node).get("blocked_reason", ""), "the node to wait")
    assert previous_key(node)["state"] == "waiting" and "re-encrypted state installed" not in node.log()
    assert (
        "cannot safely restart" in three.strongroom("key", "wait", node.name, "--wait-timeout", "1", check=False).stderr
    )
    three.strongroom("key", "rotate", "data", node.name)  # this makes the re-encrypted copy obsolete

    hidden = node.master_key_path.rename(node.dir / "hidden")
    other.start()
    wait_for(lambda: "key file" in previous_key(node).get("blocked_reason", ""), "the missing key file to be reported")
    assert previous_key(node)["state"] == "waiting"  # it keeps its copy and does not restart
    hidden.rename(node.master_key_path)
    wait_for(lambda: "re-encrypted state installed" in node.log(), "the re-encrypted state to be installed")
    node.kill()
    node.start()
    wait_destroyed(three)
    assert list(search.data_keys(node)) == [3]
    assert_intact(three, records)


@soak_only
def test_crashes_at_any_moment(three):
    start(three)
    records = fill(three, 50)
    for node in three.nodes:
        node.encryption = {"data_key.max_age": "1ms"}  # rotate continuously
        node.write_config()
    three.apply_policy()  # only once, because from then on any node can be restarting
    messages = ["data key rotated", "draining", "re-encrypted state", "storage open", "destroyed"]
    with Load(three.nodes, 4, 0, 0.005) as load:
        for message in messages * 4:
            seen = {node: node.log().count(message) for node in three.nodes}
            node = wait_for(lambda: next((n for n in three.nodes if n.log().count(message) > seen[n]), None), message)
            time.sleep(random.choice([0, random.random() / 10, random.random()]))
            three.check_alive()
            node.kill()
            node.start()
    three.close()
    for node in three.nodes:
        node.encryption = None
        node.write_config()
        node.start()
    three.wait_ready()
    wait_destroyed(three)
    assert len(audited.verify(three)) == 3
    assert all(min(search.data_keys(node)) > 2 for node in three.nodes)
    assert_intact(three, records, load)


@pytest.fixture
def small_disk(one_node):
    node = one_node.nodes[0]
    with contextlib.closing(disk.Disk(node.dir / "disk", 96 * disk.MIB)) as volume, contextlib.closing(one_node):
        node.data_dir = volume.mountpoint / "data"
        yield volume


@pytest.mark.skipif(disk.missing() is not None, reason=str(disk.missing()))
def test_key_uses_persist_across_restarts_and_a_rotation_needs_space(one_node, small_disk):
    node, reserve = one_node.nodes[0], 32 * disk.MIB
    one_node.storage = {**SMALL, "disk_reserve_bytes": reserve}
    start(one_node)
    records = fill(one_node, 800)
    assert node.stop() == 0
    node.encryption = {"data_key.max_uses": 1200}
    small_disk.fill(leave=reserve + 6 * disk.MIB)
    start(one_node)
    wait_for(lambda: "of free disk" in previous_key(node).get("blocked_reason", ""), "the lack of space")
    one_node.put("still", "writes")
    wait_for(
        lambda: any(name.startswith("records 2.") for name in search.node_keys(node)),
        "the old state to be written with the new key",
    )
    with urllib.request.urlopen(f"http://127.0.0.1:{node.admin_port}/metrics") as page:
        assert re.findall(rb'key_overdue{kind="(.*)"} 1', page.read()) == [b"data"]
    assert node.stop() == 0
    node.encryption = None
    node.write_config()
    small_disk.empty()
    small_disk.fill(leave=reserve + 24 * disk.MIB)
    node.start()
    wait_destroyed(one_node)
    assert list(search.data_keys(node)) == [2]
    assert_intact(one_node, records)


def test_a_failed_installation_is_retried_soon(one_node):
    node = one_node.nodes[0]
    start(one_node)
    one_node.put("k", "v")
    obstacle = node.data_dir / "incoming" / "state" / "obstacle"  # fails the last step, as a full disk can
    obstacle.mkdir(parents=True)
    one_node.strongroom("key", "rotate", "data")
    wait_for(lambda: "failed to install the re-encrypted state" in node.log(), "the installation to fail")
    obstacle.rmdir()
    one_node.strongroom("key", "wait", "--wait-timeout", "45")
    assert list(search.data_keys(node)) == [2]


@soak_only
def test_a_seal_wipes_both_keys_and_the_rotation_resumes(one_node):
    node = one_node.nodes[0]
    node.encryption = {"reencrypt_bytes_per_second": 65536}
    start(one_node)
    records = fill(one_node, 100)
    assert node.stop() == 0  # flushes all records to the database
    one_node.start()
    one_node.strongroom("key", "rotate", "data")
    wait_for(lambda: previous_key(node).get("percent"), "re-encryption to make progress")
    needles = search.node_keys(node)
    assert {"data 1", "data 2", "names 1", "names 2"} <= set(search.in_memory(node.process.pid, needles))
    reload(node, {"cluster.sealers": ["app"]})
    one_node.strongroom("cluster", "seal", "--reason", "a test")
    wait_for(lambda: not search.in_memory(node.process.pid, needles), "the keys to be wiped")
    node.encryption = None
    node.write_config()
    one_node.strongroom("node", "unseal", "--config", node.config_path)
    wait_destroyed(one_node)
    assert_intact(one_node, records)


def test_only_administrators_manage_keys(one_node):
    node = one_node.nodes[0]
    node.administrators = ["app"]
    start(one_node)
    one_node.pki.client("outsider")
    for words in (["list"], ["rewrap"], ["rotate", "data"], ["rotate", "backup"]):
        assert "PERMISSION_DENIED" in one_node.strongroom("key", *words, client="outsider", check=False).stderr


def test_a_restore_follows_backup_secret_rotations(one_node):
    node = one_node.nodes[0]
    target, public, private = (one_node.dir / name for name in ("target", "public", "private"))
    target.mkdir()
    private.touch(mode=0o600)
    made = one_node.strongroom("key", "generate", "recovery", "--out", public).stdout
    private.write_text(re.search("^strongroom-recovery-private-.*", made, re.M)[0])
    node.backup = {
        "recovery_keys": [public],
        "jitter": "0",
        "incremental_interval": "500ms",
        "restore_test": {"enabled": "false"},
        "targets": [{"name": "far", "url": f"file://{target}", "region": "elsewhere"}],
    }
    node.encryption = {"backup_secret.max_uses": 8, "backup_secret.max_age": "1d"}
    audited.configure([node])
    start(one_node)
    assert [key["source"] for key in keys(one_node, "recovery")] == ["policy"]
    (first,) = wait_for(lambda: keys(one_node, "backup"), "the first secret")
    one_node.put("k", "first")
    revision = one_node.revision()
    one_node.strongroom("backup", "create")

    one_node.strongroom("key", "rotate", "backup")
    second, old = keys(one_node, "backup")
    assert (old["state"], old["fingerprint"]) == ("retired", first["fingerprint"])
    assert second["fingerprint"] != first["fingerprint"] and second["due_ms"] > second["created_ms"] > 0
    wait_for(
        lambda: one_node.put("k", "last") or time.sleep(0.4) or len(keys(one_node, "backup")) > 2,
        "the secret to be used up",
    )
    one_node.strongroom("backup", "create")
    newest = keys(one_node, "backup")[0]["fingerprint"]
    one_node.strongroom("key", "generate", "recovery", "--out", another := one_node.dir / "another")
    reload(node, {"backup.recovery_keys": [public, another], "encryption.backup_secret.max_age": "0"})
    assert len({key["fingerprint"] for key in keys(one_node, "recovery")}) == 2
    assert keys(one_node, "backup")[0]["due_ms"] == 0

    node.backup = None
    node.write_config()
    for words, value in (([], "last"), (["--signed-by", newest, "--at", str(revision)], "first")):
        node.kill()
        shutil.rmtree(node.data_dir)
        one_node.strongroom(
            "backup",
            "restore",
            "--from",
            f"file://{target}",
            "--recovery-key",
            private,
            "--config",
            node.config_path,
            "--new-policy",
            *words,
        )
        one_node.start()
        assert one_node.get("k") == value
        assert audited.verify(one_node)
