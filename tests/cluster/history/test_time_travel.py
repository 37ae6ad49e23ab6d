# SPDX-License-Identifier: Apache-2.0
"""Tests reads by time and the history of records, through the command, also after a restore."""

import datetime
import json
import time

from harness.audit import cluster as audited
from harness.erasure.cluster import deployment as deployment, restore_new_cluster

KEY = "person/1/plan"


def changes(cluster, *words):
    return [json.loads(line) for line in cluster.strongroom("history", *words, "--json").stdout.splitlines()]


def write(cluster, *words):
    """Runs a command, and returns a time between its commit and any later one."""
    cluster.strongroom(*words)
    time.sleep(0.002)
    now = datetime.datetime.now(datetime.timezone(datetime.timedelta(hours=1))).isoformat(timespec="milliseconds")
    time.sleep(0.002)
    return now


def value_at(cluster, when):
    result = cluster.strongroom("get", KEY, "--at", when, check=False)
    assert result.returncode in (0, 3), result.stderr
    return result.stdout if result.returncode == 0 else None


def test_history_and_reads_by_time_survive_a_restore(deployment):
    cluster, node = deployment.cluster, deployment.nodes[0]
    cluster.nodes = [node]
    audited.configure([node])
    cluster.start()
    times = [
        write(cluster, *words)
        for words in (
            ("put", "other", "x"),
            ("put", KEY, "rest"),
            ("put", KEY, "walk" * 2000),
            ("del", KEY),
            ("put", KEY, "run"),
        )
    ]

    def check():
        assert [value_at(cluster, when) for when in times] == [None, "rest", "walk" * 2000, None, "run"]
        assert cluster.strongroom("list", "person/", "--at", times[1]).stdout == f"{KEY}\trest\n"
        listed = changes(cluster, KEY, "--values")
        assert [(one.get("value"), one["size"], one["deleted"], one["author"]) for one in listed] == [
            ("run", 3, False, "app"),
            (None, 0, True, "app"),
            ("walk" * 2000, 8000, False, "app"),
            ("rest", 4, False, "app"),
        ]
        assert [value_at(cluster, one["time"]) for one in listed] == [one.get("value") for one in listed]
        for order, step in (([], 1), (["--oldest-first"], -1)):
            assert changes(cluster, KEY, "--values", *order) == listed[::step]
            for bounds in (
                ["--since", times[1], "--until", times[3]],
                ["--min-revision", str(listed[2]["mod_revision"]), "--max-revision", str(listed[1]["mod_revision"])],
            ):
                assert changes(cluster, KEY, "--values", *order, *bounds) == listed[1:3][::step]
        return listed

    before = check()
    for bounds in (
        ["--since", "yesterday"],
        ["--since", times[3], "--until", times[1]],
        ["--min-revision", "3", "--max-revision", "2"],
    ):
        assert cluster.strongroom("history", KEY, *bounds, check=False).returncode == 2
    cluster.strongroom("history", KEY, "--oldest-first", "--min-revision", "4", "--purpose", "bounded")
    entry = cluster.strongroom("audit", "search", "--key", KEY, "--reads").stdout.splitlines()[-1]
    assert all(text in entry for text in ("bounded", "history.list", "min_revision=4", "oldest_first"))
    deployment.wait_backed_up()
    assert restore_new_cluster(deployment).returncode == 0
    cluster.start()
    assert check() == before

    # Revisions that the restore skipped cannot be read, and every watcher must read again.
    last = before[0]["mod_revision"]
    assert "compacted" in cluster.strongroom("get", KEY, "--revision", str(last + 1), check=False).stderr
    assert "compacted" in cluster.etcdctl("watch", KEY, "--rev", str(last), check=False).stderr

    after = write(cluster, "put", KEY, "swim")
    assert (value_at(cluster, times[-1]), value_at(cluster, after)) == ("run", "swim")
    cluster.etcdctl("compact", str(last))
    failure = cluster.strongroom("get", KEY, "--at", times[1], check=False).stderr
    assert f"the oldest available time is {before[0]['time']}" in failure and "takeover restore" in failure
    assert [one["size"] for one in changes(cluster, KEY)] == [4, 3]
    assert cluster.strongroom("history", "absent", check=False).returncode == 3
