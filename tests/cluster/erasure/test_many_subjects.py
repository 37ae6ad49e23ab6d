# SPDX-License-Identifier: Apache-2.0
"""Tests erasure with several pages of subjects (decision 0167), and that subjects do not count forever (decision 0168)."""

import contextlib
import json

from harness import messages
from harness.audit.cluster import configure
from harness.audit.review import pages as review_pages
from harness.backup.takeover import KEYLESS, LOST_KEYS, accept_losses
from harness.cluster import Cluster, wait_for
from harness.erasure.cluster import (
    PATTERN,
    call,
    deployment as deployment,
    erase,
    put,
    records,
    rejection,
    restore_new_cluster,
    send,
    start_with_subjects,
    status,
    wait_complete,
)

PAGE_ROWS = 4096
SHORT_RETENTION = {
    "retention": {"last": 3, "daily": 0, "monthly": 0, "yearly": 0, "incremental_days": 0},
    "restore_test": {"enabled": False},
}


def subject(number):
    return f"person/{number:036}/"


def add(node, numbers):
    with node.channel() as channel:
        for at in range(0, len(numbers), 128):
            puts = [
                {"request_put": {"key": subject(number).encode(), "value": b"v"}} for number in numbers[at : at + 128]
            ]
            revision = call(channel, messages.TxnRequest(success=puts)).header.revision
    return revision


def query(node, number):
    return send(node, messages.ErasureQueryRequest(subject=subject(number).encode()))


def start_alone(deployment, **backup):
    node = deployment.nodes[0]
    deployment.cluster.nodes = [node]
    node.backup.update(backup)
    start_with_subjects(deployment.cluster)
    return node


def test_only_changed_pages_are_replaced_and_lost_ones_are_repaired(deployment):
    cluster, node = deployment.cluster, start_alone(deployment)

    def pages():
        return sorted(deployment.target.glob("subjects/*/*.srs"))

    def files():
        return {(path, path.stat().st_mtime_ns) for path in [*pages(), *node.data_dir.glob("state/subjects.*")]}

    deployment.wait_backed_up()
    early = add(node, range(100))
    add(node, range(100, 3 * PAGE_ROWS))
    deployment.wait_backed_up()
    erase(cluster, subject(0))
    deployment.wait_backed_up()
    before = files()
    erase(cluster, subject(PAGE_ROWS))
    deployment.wait_backed_up()
    assert len(before) == 3 + 4 and len(before - files()) == len(files() - before) == 2

    contents = {path: path.read_bytes() for path in pages()}
    first, second, third = contents
    first.unlink()
    put(node, b"ward/1", b"")
    deployment.wait_backed_up()
    assert first.read_bytes() == contents[first]
    second.write_bytes(contents[third])
    put(node, b"ward/1", b"")
    deployment.wait_backed_up()
    assert second.read_bytes() == contents[second]

    node.kill()
    third.unlink()
    third.with_suffix(".srs.mirror").unlink()  # a restore would read that instead
    assert "is missing" in restore_new_cluster(deployment).stdout and not node.data_dir.exists()
    third.write_bytes(contents[second])
    assert "edited" in cluster.strongroom("backup", "verify", "--from", deployment.url, check=False).stdout
    assert (
        f"{PAGE_ROWS} whose keys are lost" in accept_losses(restore_new_cluster(deployment), LOST_KEYS, KEYLESS).stdout
    )
    third.write_bytes(contents[third])
    assert restore_new_cluster(deployment).returncode == 0
    assert len(records(deployment.start())) == 3 * PAGE_ROWS - 1
    assert restore_new_cluster(deployment, "--at", str(early)).returncode == 0
    assert len(records(deployment.start())) == status(node).subjects == 99


def test_one_command_erases_a_list_of_subjects(tmp_path):
    count = 5500  # more than fit in one message, or in a page
    with contextlib.closing(Cluster(tmp_path, 1)) as cluster:
        [node] = cluster.nodes
        cluster.pki.client("officer")
        node.grace_period_ms, node.administrators = None, ["app", "officer"]
        start_with_subjects(cluster)
        cluster.apply_policy({"approval.unapproved_erasures_per_day": 2 * count})
        add(node, range(count + 1))

        def run(numbers, *options, command="erase", last="", **how):
            (tmp_path / "list").write_text("".join(subject(number) + "\r\n" for number in numbers) + last)
            return cluster.strongroom(
                *command.split(),
                "--from",
                tmp_path / "list",
                "--reason",
                "the provider left",
                "--json",
                *options,
                **how,
            )

        assert "person/typo" in run(range(count), "--yes", last="person/typo", check=False).stderr
        assert run(range(count), check=False).returncode == 2 and not status(node).hidden
        assert json.loads(run([0, *range(count)], "--yes").stdout)["subjects"] == count
        assert node.stop() == 0
        cluster.start()
        assert len(records(node)) == 1 and status(node).state.hidden_count == count
        hidden = json.loads(cluster.strongroom("erase", "status", "--json").stdout)["hidden"]
        assert [one["subject"] for one in hidden] == [subject(number) for number in range(count)]
        assert len(cluster.strongroom("pending", "list", "--json").stdout.splitlines()) == count

        run(range(100), command="pending cancel")
        assert "after 100 of 400" in run(range(400), "--yes", command="pending confirm", check=False).stderr
        assert (
            "100 subjects were not hidden"
            in run(range(200), "--yes", command="pending confirm", client="officer", check=False).stderr
        )
        for changed in 200, 0:
            done = json.loads(run(range(100, 400), "--yes", command="pending confirm", client="officer").stdout)
            assert (done["subjects"], done["skipped"], done["complete"]) == (changed, 300 - changed, True)
        assert "already erased" in run([100], command="pending cancel", check=False).stderr
        cluster.apply_policy({"erasure.grace_period": "1s"})
        run(range(50), "--yes")
        wait_complete(node, 350)
        cluster.apply_policy({"erasure.grace_period": "0"})
        run([400], "--yes")  # it keeps its grace period
        assert len(records(node)) == 51 and status(node).state.hidden_count == count - 400


def test_a_subject_is_removed_when_its_last_backup_has_expired(deployment):
    cluster = deployment.cluster
    cluster.storage["sweep_min_subjects"] = 1
    configure(cluster.nodes)
    node = start_alone(deployment, **SHORT_RETENTION)
    add(node, range(3))
    deployment.wait_backed_up()
    cluster.strongroom("backup", "create")
    erase(cluster, subject(0))
    send(node, messages.DeleteRangeRequest(key=subject(1).encode()))
    revision = put(node, b"ward/1", b"")
    deployment.wait_backed_up()
    cluster.etcdctl("compact", str(revision))
    wait_for(lambda: status(node).state.sweeps >= 2, "two sweeps")

    for count in range(5):
        assert count > 1 or (status(node).subjects, query(node, 0).state) == (2, messages.ErasureQueryResponse.COMPLETE)
        put(node, b"ward/1", b"")
        deployment.wait_backed_up()
        cluster.strongroom("backup", "create")
    wait_for(lambda: status(node).subjects == 1, "the removal")
    evidence = review_pages([node], "DescribeErasure", subject=subject(0).encode())[-1]  # the register still has it
    assert (evidence.state, evidence.records) == (messages.ErasureQueryResponse.COMPLETE, 1)
    assert query(node, 0).state == messages.ErasureQueryResponse.COMPLETE
    put(node, subject(1).encode(), b"back")
    assert "cannot be used again" in rejection(node, messages.PutRequest(key=subject(0).encode(), value=b"back"))
    deployment.wait_backed_up()
    state = records(node)
    assert restore_new_cluster(deployment).returncode == 0 and records(deployment.start()) == state


def test_backups_outside_the_catalog_keep_their_subjects_and_never_undo_an_erasure(deployment):
    cluster, node = deployment.cluster, deployment.nodes[0]
    cluster.nodes, cluster.storage["sweep_min_subjects"] = [node], 1
    node.backup.update(SHORT_RETENTION)
    node.write_config()
    cluster.start()
    put(node, subject(0).encode(), b"older than the pattern")
    node.subjects = [PATTERN]
    node.write_config()
    cluster.apply_policy()
    early = add(node, [1])
    cluster.strongroom("backup", "create")
    node.backup["targets"][0]["name"] = "renamed"
    node.write_config()
    cluster.apply_policy()
    old = {path: path.read_bytes() for path in deployment.target.glob("*/full/*")}
    cluster.strongroom("backup", "create")
    cluster.strongroom("backup", "remove-target", "far")
    send(node, messages.DeleteRangeRequest(key=subject(1).encode()))
    erase(cluster, subject(0))

    def back_up():
        cluster.etcdctl("compact", str(put(node, b"ward/1", b"")))
        cluster.strongroom("backup", "create")

    for _ in range(4):
        back_up()
    add(node, [2])
    send(node, messages.DeleteRangeRequest(key=subject(2).encode()))
    wait_for(lambda: back_up() or not query(node, 2).page, "the removal of a later subject")
    assert query(node, 0).page and query(node, 1).page
    for path in old:
        path.unlink(missing_ok=True)
    wait_for(lambda: back_up() or not query(node, 0).page, "the removal of the erased subject")
    back_up()
    node.kill()
    for path in [*deployment.target.glob("*/*/*.sr[am]"), *deployment.target.glob("heartbeats/*")]:
        path.unlink()
    for path, content in old.items():  # from a copy that has outlived them
        path.write_bytes(content)
    assert f"  2 {KEYLESS}" in restore_new_cluster(deployment, "--at", str(early)).stdout and not node.data_dir.exists()
