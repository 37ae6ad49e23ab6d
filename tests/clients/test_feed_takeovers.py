# SPDX-License-Identifier: Apache-2.0
"""Tests that a change feed continues after a restore or a recovery, and that its copy then equals the store (decision 0421).

test_change_feed.py and test_mirror.py have most of the promotions.
"""

import contextlib
import shutil

import pytest

from harness import failover
from harness.backup import recover as recovering
from harness.backup.restore import BackedUpCluster
from harness.backup.site import unreachable
from harness.backup.takeover import LATER_BACKUPS, SERVED_SINCE, accept_losses
from harness.erasure import feed
from harness.erasure.cluster import PATTERN, restore_new_cluster


class Consumer:
    """Keeps each version that it receives, so that a missing purge or erasure shows."""

    def __init__(self, client):
        self.position, self.records, self.versions = b"", {}, set()
        self.catch_up(client)

    def apply(self, change):
        match change.type.name:
            case "PUT":
                record = change.version.record
                self.records[record.key] = record.value, record.mod_revision
                self.versions.add((record.key, record.value, record.mod_revision))
            case "DELETE":
                self.records.pop(change.key, None)
            case "PURGE":
                if change.key in self.records and self.records[change.key][1] < change.before_revision:
                    del self.records[change.key]
                self.versions = {
                    one for one in self.versions if one[0] != change.key or one[2] >= change.before_revision
                }
            case kind:
                self.records = {key: one for key, one in self.records.items() if not key.startswith(change.subject)}
                if kind == "ERASE":
                    self.versions = {one for one in self.versions if not one[0].startswith(change.subject)}

    def catch_up(self, client):
        """Returns the changes of subjects, as pairs of their type and the person's name."""
        seen = []
        while True:
            page = client.changes(PATTERN, self.position, page_size=2)
            for change in page.changes:
                self.apply(change)
            seen += [(one.type.name, one.subject.split(b"/")[1].decode()) for one in page.changes if one.subject]
            self.position = page.position
            if not page.more:
                return seen

    def check(self, client):
        seen = self.catch_up(client)
        assert self.records == {one.key: (one.value, one.mod_revision) for one in client.list("person/")}
        assert not [one for one in self.versions if b"erased" in one[0] or one[1] == b"misfiled"]
        return seen


@pytest.fixture
def deployment(tmp_path):
    made = BackedUpCluster(tmp_path, size=1)
    with contextlib.closing(made.cluster):
        yield made


@pytest.fixture
def connect(deployment, strongroom):
    """Each client is new, so that only the server can know of a takeover."""
    with contextlib.ExitStack() as stack:
        yield lambda: stack.enter_context(strongroom.Client(**feed.settings(deployment.cluster)))


def subject(name):
    return f"person/{name}/"


def restore(deployment, *options):
    done = restore_new_cluster(deployment, *options)
    done = accept_losses(done, SERVED_SINCE) if done.returncode != 0 else done
    assert done.returncode == 0, done.stdout + done.stderr
    deployment.start()


def recover_from(cluster, node, source):
    """The cluster has no backups, and so no key that could sign the takeover."""
    recovering.backdate(source.data_dir)
    done = recovering.recover(cluster, node, [source])
    done = accept_losses(done, "takeover key") if done.returncode != 0 else done
    assert done.returncode == 0, done.stdout + done.stderr
    node.start()
    cluster.wait_ready()


def fork_of(client, strongroom, position):
    """Returns the fork_revision with which the position is rejected, or None."""
    with pytest.raises(strongroom.errors.Replaced) as replaced:
        client.changes(PATTERN, position)
    revision = replaced.value.details.get("fork_revision")
    return revision and int(revision)


def change_people(cluster, client, side):
    """Hides, cancels, erases, and purges the people whose names start with side."""
    for name in "hidden", "canceled", "erased":
        feed.hide(cluster, client, subject(f"{side}-{name}"))
    client.cancel_erasure(subject(f"{side}-canceled"), "a mistake")
    feed.confirm_erasure(cluster, subject(f"{side}-erased"), wait_s=0)
    client.put(key := subject(f"{side}-purged") + "note", "corrected")
    feed.purge(cluster, key)


@pytest.mark.parametrize("takeover", ["restore", "earlier time", "recovery"])
def test_the_copy_equals_the_store_after_a_takeover(deployment, connect, strongroom, takeover):
    cluster, [node] = deployment.cluster, deployment.nodes
    feed.start(cluster)
    deployment.wait_backed_up()  # no restore reaches before the first backup
    client = connect()
    names = [f"{side}-{name}" for side in ("before", "after") for name in ("hidden", "canceled", "erased", "purged")]
    for name in *names, "across-canceled", "across-erased":
        for record in "abc":
            client.put(subject(name) + record, name)
    for side in "before", "after":
        client.put(subject(f"{side}-purged") + "note", "misfiled")
    lagging, current = Consumer(client), Consumer(client)
    change_people(cluster, client, "before")
    for name in "across-canceled", "across-erased":
        feed.hide(cluster, client, subject(name))
    current.catch_up(client)
    started_late = Consumer(client)  # it has never seen the hidden people
    fork = deployment.wait_backed_up()
    if takeover == "recovery":
        assert node.stop() == 0
        source = recovering.RecoverySource(node)
        source.data_dir = shutil.copytree(node.data_dir, node.dir / "old")
        cluster.start()

    change_people(cluster, client, "after")
    client.cancel_erasure(subject("across-canceled"), "a mistake")
    feed.confirm_erasure(cluster, subject("across-erased"), wait_s=0)
    client.put("other", "")
    latest = Consumer(client)
    deployment.wait_backed_up()
    if takeover == "recovery":
        deployment.end()
        recovering.backdate(source.data_dir)
        rejected = recovering.recover(cluster, node, [source], "--takeover-key", deployment.key)
        assert accept_losses(rejected, LATER_BACKUPS, SERVED_SINCE).returncode == 0
        deployment.start()
    else:
        restore(deployment, *(["--at", str(fork)] if takeover == "earlier time" else []))

    client = connect()
    visible = {one.key.split(b"/")[1].decode() for one in client.list("person/")}
    assert visible == {name for name in (*names, "across-canceled") if name.endswith(("canceled", "purged"))}
    client.put(subject("across-canceled") + "d", "after the takeover")
    lagging.check(client)
    started_late.check(client)
    seen = current.check(client)
    assert {("HIDE", "after-hidden"), ("RESTORE", "across-canceled"), ("ERASE", "across-erased")} <= set(seen)
    assert not [name for _, name in seen if name.startswith("before")]
    if takeover == "restore":
        assert latest.check(client) == []
    else:
        assert fork_of(client, strongroom, latest.position) == fork


@pytest.mark.parametrize("is_within_an_archive", [False, True])
def test_a_person_returns_although_the_marker_of_the_request_is_compacted(deployment, connect, is_within_an_archive):
    cluster = deployment.cluster
    feed.start(cluster, retained="chart/*/")
    client = connect()
    client.put(subject("a") + "plan", "rest")
    client.erase(subject("a"), "requested")
    feed.compact(cluster, client)
    cluster.strongroom("backup", "create")
    with unreachable(deployment.target) if is_within_an_archive else contextlib.nullcontext():
        fork = client.put(subject("b") + "plan", "walk")
        consumer = Consumer(client)
        if not is_within_an_archive:
            deployment.wait_backed_up()
        client.cancel_erasure(subject("a"), "a mistake")
    deployment.wait_backed_up()
    restore(deployment, "--at", str(fork))
    assert consumer.check(connect()) == [("RESTORE", "a")] and len(consumer.records) == 2


def test_a_rehearsal_and_a_sibling_share_no_position_with_the_cluster(deployment, connect, strongroom):
    feed.start(deployment.cluster)
    client = connect()
    client.put(subject("a") + "plan", "rest")
    original = Consumer(client)
    fork = deployment.wait_backed_up()
    foreign = []
    for options in ["--rehearsal"], []:
        restore(deployment, *options)
        client = connect()
        if options:
            fork_of(client, strongroom, original.position)
        foreign.append(Consumer(client).position)
        client.put(subject("b") + "plan", "only in this cluster")
        foreign.append(Consumer(client).position)
    restore(deployment, "--at", str(fork))
    client = connect()
    assert [fork_of(client, strongroom, position) for position in foreign] == [fork] * 4
    assert original.check(client) == []


def test_a_position_survives_more_takeovers_than_the_timeline_has_gaps(deployment, connect, strongroom):
    cluster, [node] = deployment.cluster, deployment.nodes
    node.backup = None
    node.write_config()
    feed.start(cluster)
    client = connect()
    kept = Consumer(client)
    fork = client.put(subject("a") + "plan", "rest")
    assert node.stop() == 0
    source = recovering.RecoverySource(node)
    source.data_dir = shutil.copytree(node.data_dir, node.dir / "old")
    cluster.start()
    connect().put(subject("a") + "plan", "lost")
    lost = Consumer(connect())
    for number in range(5):
        assert node.stop() == 0
        recovering.move(node, f"recovered-{number}")
        recover_from(cluster, node, source)
        source = recovering.RecoverySource(node)
        connect().put(subject("b") + "plan", str(number))
    kept.check(connect())
    assert fork_of(connect(), strongroom, lost.position) == fork


@pytest.mark.parametrize("takeover", ["recovery", "promotion"])
def test_an_uncommitted_write_does_not_pass_for_the_one_that_replaced_it(tmp_path, strongroom, takeover):
    """Both have the same revision, and a compaction removes the commit time that distinguishes them."""
    with feed.two_regions(tmp_path, voters=3) as deployment, contextlib.ExitStack() as stack:
        cluster = deployment.cluster

        def connect(**options):
            return stack.enter_context(strongroom.Client(**feed.settings(cluster) | options))

        for node in cluster.nodes:
            node.backup = None
            node.write_config()
        feed.start(cluster)
        leader, [standby] = cluster.wait_leader(), cluster.secondary
        followers = [node for node in cluster.primary if node is not leader]
        connect().put(subject("a") + "plan", "rest")
        kept = Consumer(connect())
        cluster.wait_caught_up()
        failover.replicate(cluster)
        failover.lose(followers)
        # If the leader steps down first, no log has this write, and the position below is simply in the gap.
        with pytest.raises(strongroom.errors.Error):
            connect(endpoints=leader.endpoint, timeout=1).put("other", "never committed")
        failover.lose([leader, standby])

        cluster.nodes = followers
        for node in followers:
            node.start()
        cluster.wait_ready()
        connect().put(subject("a") + "plan", "lost")
        lost = Consumer(connect())
        failover.lose(followers)

        if takeover == "recovery":
            leader.listed = cluster.founders
            cluster.nodes, source = [leader], recovering.RecoverySource(leader)
            recovering.move(leader, "recovered")
            recover_from(cluster, leader, source)
        else:
            cluster.nodes = [standby]
            standby.start()
            failover.wait_leaderless([standby])
            failover.promote(cluster)
            cluster.wait_ready()
        client = connect()
        feed.compact(cluster, client)
        fork_of(client, strongroom, lost.position)
        kept.check(client)


def test_a_position_from_feature_level_1_does_not_survive_a_restore(deployment, connect, strongroom):
    """Release 0.9.0 could have made that restore, without the markers."""
    [node] = deployment.nodes
    node.max_feature_level = 1
    node.write_config()
    deployment.cluster.start()
    client = connect()
    client.put(subject("a") + "plan", "rest")
    consumer = Consumer(client)
    fork = deployment.wait_backed_up()
    restore(deployment)
    assert fork_of(connect(), strongroom, consumer.position) == fork
