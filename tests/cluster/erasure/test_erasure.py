# SPDX-License-Identifier: Apache-2.0
"""Tests that no copy yields an erased subject's records, and that all other records stay intact."""

import concurrent.futures
import os
import re
import shutil
import signal

from harness import messages, search
from harness.audit import cluster as audited
from harness.backup.restore import listing
from harness.backup.takeover import KEYLESS, LOST_KEYS, SERVED_SINCE, STALE_KEYS, accept_losses, digest_of
from harness.cluster import wait_for
from harness.encryption.seal import unseal, wait_sealed
from harness.erasure.cluster import (
    deployment as deployment,
    erase,
    put,
    record_wipes,
    records,
    restore_new_cluster,
    send,
    start_with_subjects,
    status,
    wait_complete,
)
from harness.erasure.investigator import Investigator, derive
from harness.faults.inject import give_clocks, set_clock
from harness.runbook import Runbook
from harness.runner.soak import SOAK, soak_only
from harness.settings import reload

SUBJECT = b"person/4711/"
SECRET = b"diagnosis of 4711"


def others(state):
    return {key: value for key, value in state.items() if not key.startswith(SUBJECT)}


def back_up_for_a_year(deployment, count):
    """Spreads count full backups over a year, and returns {revision: records} for them."""
    states = {}
    for i in range(count):
        for node in deployment.nodes:
            set_clock(node, i * 366 * 86400 / (count - 1))
        node = deployment.nodes[i % 3]
        put(node, b"person/%d/notes" % i, b"notes of %d" % i)
        put(node, b"person/47110/notes", b"a neighbor in %d" % i)
        put(node, b"ward/1", b"ward data in %d" % i)
        put(node, SUBJECT + b"notes", SECRET + b" before %d" % i)
        # The subject's value is also in a compare, in a branch that is not taken, and in a deduplication entry.
        write = {"request_put": {"key": SUBJECT + b"notes", "value": SECRET + b" %d" % i, "prev_kv": True}}
        expected = {"key": SUBJECT + b"notes", "target": "VALUE", "value": SECRET + b" before %d" % i}
        response = send(
            node,
            messages.TxnRequest(compare=[expected], success=[write], failure=[write]),
            metadata=[("strongroom-request-id", f"{i:032x}")],
        )
        assert response.succeeded
        revision = response.header.revision
        states[revision] = records(node)
        deployment.cluster.strongroom("backup", "create")
        wait_for(lambda: list(deployment.target.glob(f"*/full/*-{revision}.srm")), "its backup")
    return states


def test_only_the_erased_subject_is_unreadable_in_a_year_of_backups(deployment, record_property):
    cluster = deployment.cluster
    give_clocks(cluster)
    deployment.nodes[0].backup.update(retention={"last": 200, "incremental_days": 400}, restore_test={"enabled": SOAK})
    audited.configure(cluster.nodes)
    start_with_subjects(cluster)
    deployment.wait_backed_up()
    states = back_up_for_a_year(deployment, 53 if SOAK else 3)
    last = deployment.wait_backed_up()

    # Control: before the erasure, the same search finds everything.
    away = cluster.followers()[0]
    here = [node for node in cluster.nodes if node is not away]
    assert away.stop() == 0
    before = Investigator(deployment.key).read_target(deployment.target).read_node(away)
    values = before.decrypts(SUBJECT)
    assert len(values) == 2 * len(states) and all(SECRET in value for value in values)
    keys = {"subject key": values[SECRET + b" 0"], "epoch key": derive(bytes(32), b"E", before.seed())}
    needles = {**keys, "seed": before.seed(), "subject value": SECRET, "no subject": b"ward data"}
    assert before.finds(needles) == set(needles) - {"subject value"}
    traces = os.geteuid() == 0
    assert not traces or set(search.in_memory(here[0].process.pid, keys)) == set(keys)
    backups = {name: digest for name, digest in listing(deployment.target).items() if name.endswith((".sra", ".srm"))}

    result = erase(cluster, SUBJECT.decode(), "--wait", "1", code=5)
    assert result["records"] == 1 and result["had_key"] and not result["complete"]
    wait_for(
        lambda: [one.name for one in status(here[0]).holders if not one.destroyed] == [away.name],
        "all but the member that is away",
    )
    assert status(here[0]).state.completed == 0
    away.start()
    wait_complete(here[0], 1)
    for node in cluster.nodes:
        assert records(node) == records(node, revision=last) == others(states[last])
        assert not traces or search.in_memory(node.process.pid, keys) == {}

    if traces:  # a seal also wipes the other subjects' keys, and freed memory
        kept = {"a kept key": before.decrypts(b"person/0/")[b"notes of 0"], "seed": needles["seed"]}
        assert "a kept key" in search.in_memory(here[0].process.pid, kept)
        here[0].process.send_signal(signal.SIGUSR2)
        wait_sealed(here[0])
        wait_for(lambda: not search.in_memory(here[0].process.pid, kept), "its memory to be wiped")
        unseal(here[0])
        cluster.wait_ready()
        assert records(here[0]) == others(states[last])

    requested, completed = [
        entry
        for entry in audited.search(cluster, "--key", SUBJECT.decode() + "notes")
        if entry["operation"].startswith("erasure")
    ]
    assert requested["operation"] == "erasure.erase" and "article 17" in requested["detail"]
    assert completed["operation"] == "erasure.complete" and completed["outcome"] == "ok"

    after = Investigator(deployment.key)
    cluster.close()
    for node in cluster.nodes:
        after.read_node(node)
    after.read_target(deployment.target)
    assert backups.items() <= listing(deployment.target).items(), "no backup has changed"
    cluster.strongroom("backup", "verify", "--from", deployment.url, "--recovery-key", deployment.key)
    set_clock(deployment.nodes[0], 0)  # a year after the restore, its history would have expired
    for revision, state in states.items():
        done = restore_new_cluster(deployment, "--at", str(revision))
        assert "1 records of erased subjects, and 0" in done.stdout, done.stderr
        assert "matches the manifest" in done.stdout
        after.read_node(deployment.nodes[0])
        node = deployment.start()
        assert records(node) == records(node, revision=revision) == others(state)
    audited.verify(cluster)
    assert after.encrypted >= before.encrypted
    assert after.finds(needles) == {"no subject"} and after.decrypts(SUBJECT) == {}
    assert len(after.decrypts(b"person/47110/")) == len(states)
    record_property(
        "figures",
        f"{len(backups) // 2} archives, {len(states)} restored; 0 of "
        f"{len(values)} erased values decrypt with any of {len(after.keys)} keys",
    )


def test_subject_keys_at_the_target_are_replaced_verified_and_restored(deployment):
    cluster = deployment.cluster
    node, section = deployment.nodes[0], deployment.nodes[0].backup
    cluster.nodes = [node]
    node.write_config()
    cluster.start()
    put(node, SUBJECT + b"old", b"from before the pattern")
    deployment.wait_backed_up()
    # The only full backup predates the pattern.
    reload(node, {"erasure.subjects": ["person/*/"], "erasure.grace_period": "0"})
    wait_for(lambda: status(node).state.patterns, "the pattern")
    put(node, SUBJECT + b"notes", SECRET)
    put(node, b"person/1/notes", b"one")
    put(node, b"ward/1", b"ward data")
    early = deployment.wait_backed_up()
    [first] = deployment.target.glob("subjects/*/*.srk")
    old_keys = first.read_bytes()
    old_pages = {path: path.read_bytes() for path in deployment.target.glob("subjects/*/*.srs")}
    unfinished = deployment.target / ".incoming-keys-0"  # left by a killed upload
    unfinished.write_bytes(old_keys)
    output = Runbook(cluster, "erasure", node, SUBJECT=SUBJECT.decode(), REASON="article 17").run()
    assert "2 records deleted" in output and "the erasure is complete" in output
    assert not first.exists() and not unfinished.exists()

    first.write_bytes(old_keys)  # a delayed upload
    put(node, b"person/returned/notes", b"she is back, with a new ID")
    put(node, b"person/2/notes", b"newer than the keys at the target")
    deployment.wait_backed_up()
    [second] = deployment.target.glob("subjects/*/*.srk")
    second.unlink()  # an operator's mistake
    put(node, b"ward/1", b"ward data")
    deployment.wait_backed_up()
    put(node, b"person/3/notes", b"newer again")
    deployment.wait_backed_up()
    state, old_cluster = records(node), f"{node.status().header.cluster_id:016x}"
    node.kill()

    [second] = deployment.target.glob("subjects/*/*.srk")
    new_keys = second.read_bytes()
    second.with_suffix(".srk.mirror").unlink()  # a restore would read that instead
    for content, word in ((old_keys, "swapped"), (b"\0\0\0\0" + new_keys[4:], "edited"), (b"", "truncated")):
        second.write_bytes(content)
        assert word in restore_new_cluster(deployment).stdout and not node.data_dir.exists()
    second.unlink()
    assert "4 whose keys are lost" in accept_losses(restore_new_cluster(deployment), LOST_KEYS, KEYLESS).stdout
    first.write_bytes(old_keys)  # these keys would restore the erased subject
    for path, content in old_pages.items():
        path.write_bytes(content)
    assert "nor a newer one" in restore_new_cluster(deployment, "--at", str(early), "--dry-run").stderr
    assert "subject keys" in cluster.strongroom("backup", "verify", "--from", deployment.url, check=False).stdout
    assert "3 whose keys are lost" in accept_losses(restore_new_cluster(deployment), STALE_KEYS, KEYLESS).stdout
    first.unlink()
    second.write_bytes(new_keys)

    assert restore_new_cluster(deployment).returncode == 0
    node.subjects = "[]"  # no pattern, but the grace period of 0
    assert records(deployment.start(section)) == state  # the patterns are restored too
    deployment.wait_backed_up()
    record_wipes(cluster)
    erase(cluster, "person/1/", "--wait", "0")
    wait_complete(node, 2)
    assert not list(second.parent.glob(f"{old_cluster}-*"))
    options = ["--cluster", old_cluster]  # with the keys of its successor
    assert accept_losses(restore_new_cluster(deployment, *options, "--at", str(early)), SERVED_SINCE).returncode == 0
    assert records(deployment.start()) == {b"ward/1": b"ward data"}
    assert accept_losses(restore_new_cluster(deployment, *options), SERVED_SINCE).returncode == 0
    del state[b"person/1/notes"]
    assert records(deployment.start()) == state


@soak_only
def test_subject_keys_follow_a_new_recovery_key(deployment):
    cluster, node, newer = deployment.cluster, deployment.nodes[0], deployment.path / "newer.key"
    start_with_subjects(cluster)
    put(node, b"person/1/notes", b"one")
    early = deployment.wait_backed_up()
    put(node, b"person/2/notes", b"two")
    cluster.close()
    made = cluster.strongroom("key", "generate", "recovery", "--out", deployment.path / "newer.pub")
    newer.touch(0o600)
    newer.write_text(re.search(r"strongroom-recovery-private-\d \S+", made.stdout)[0])
    node.backup["recovery_keys"] = [deployment.path / "newer.pub"]
    start_with_subjects(cluster)
    erase(cluster, "person/3/")
    cluster.strongroom("backup", "create")
    cluster.close()
    assert "another --recovery-key" in restore_new_cluster(deployment, "--at", str(early)).stderr
    both = "--at", str(early), "--recovery-key", newer
    digest_of(restore_new_cluster(deployment, *both), "no takeover key of")  # only the key of the full backup signs
    assert restore_new_cluster(deployment, *both, "--takeover-key", newer).returncode == 0
    assert records(deployment.start()) == {b"person/1/notes": b"one"}
    again = restore_new_cluster(deployment, "--recovery-key", newer)
    assert again.returncode == 0, again.stdout + again.stderr
    assert len(records(deployment.start())) == 2


def test_a_rolled_back_cluster_does_not_destroy_newer_subject_keys(deployment):
    cluster, node = deployment.cluster, deployment.nodes[0]
    cluster.nodes = [node]
    start_with_subjects(cluster)
    put(node, SUBJECT + b"notes", SECRET)
    deployment.wait_backed_up()
    assert node.stop() == 0
    shutil.copytree(node.data_dir, node.dir / "monday")
    cluster.start()
    for _ in range(5):
        put(node, b"person/tuesday/notes", b"only in backups")
    deployment.wait_backed_up()
    node.kill()
    shutil.rmtree(node.data_dir)
    (node.dir / "monday").rename(node.data_dir)
    cluster.start()
    erase(cluster, SUBJECT.decode(), "--wait", "0")
    wait_for(lambda: "rolled back" in status(node).holders[-1].error, "the rollback to be detected")
    for _ in range(10):  # past the old revisions
        put(node, b"ward/1", b"")
    assert node.stop() == 0
    cluster.start()
    logged = len(node.log())
    cluster.strongroom("backup", "create", "--no-wait")
    wait_for(lambda: "is of another history" in node.log()[logged:], "the backup to be rejected")
    wait_for(lambda: "rolled back" in status(node).holders[-1].error, "the rollback to be detected again")
    assert Investigator(deployment.key).read_target(deployment.target).decrypts(b"person/tuesday/")
    assert status(node).state.completed == 0


@soak_only
def test_erasures_complete_during_key_rotations(deployment):
    cluster, node = deployment.cluster, deployment.nodes[0]
    start_with_subjects(cluster)
    for number in range(20):
        put(node, b"person/%d/notes" % number, b"notes")
    deployment.wait_backed_up()
    old = set(search.data_keys(node))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        changes = pool.submit(lambda: [cluster.strongroom("key", "rotate", kind) for kind in ("data", "backup")])
        for number in range(8):
            while (
                cluster.strongroom(
                    "erase", f"person/{number}/", "--reason", "x", "--yes", "--wait", str(number % 2), check=False
                ).stdout
                == ""
            ):
                cluster.check_alive()
        changes.result()
    wait_for(lambda: not any(old & set(search.data_keys(one)) for one in cluster.nodes), "new keys")
    cluster.wait_ready()
    erase(cluster, "person/8/")
    assert all(len(records(one)) == 11 for one in cluster.nodes)
    cluster.close()
    left = Investigator(deployment.key).read_target(deployment.target).read_node(node)
    assert [number for number in range(20) if not left.decrypts(b"person/%d/" % number)] == [*range(9)]
    assert restore_new_cluster(deployment).returncode == 0 and len(records(deployment.start())) == 11
