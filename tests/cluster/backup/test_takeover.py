# SPDX-License-Identifier: Apache-2.0
"""Tests that a restore, a recovery, and a promotion stop every lower generation, and that nothing else does
(docs/reference/takeovers.md)."""

import contextlib
import re
import shutil
import signal
import time

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.admin import metric
from harness.backup.recover import RecoverySource, backdate, move, recover
from harness.backup.site import Site, unreachable
from harness.backup.takeover import JUST_STOPPED, SERVED_SINCE, UNREACHABLE_TARGET, accept_losses, losses
from harness.backup.witnesses import unwitnessed
from harness.cluster import ATTEMPT_TIMEOUT_S, wait_for
from harness.failover import EXIT_SUPERSEDED, lose, promote, replicate, wait_leaderless

GATE_EXPIRED = "serving without having checked every backup target"
GATE_WAIT_S = 10  # SR_GATE_WAIT_MS


@pytest.fixture
def site(tmp_path, request):
    made = Site(tmp_path, **getattr(request, "param", {}))
    yield made
    made.close()


def can_write(node):
    with contextlib.suppress(grpc.RpcError), node.channel() as channel:
        rpc_pb2_grpc.KVStub(channel).Put(rpc_pb2.PutRequest(key=b"bed/7", value=b"taken"), timeout=ATTEMPT_TIMEOUT_S)
        return True
    return False


def assert_writes_wait_for_the_target(node):
    """On a slow machine, the wait can expire during the attempt."""
    wait_for(node.status, f"{node.name} to respond")
    assert not can_write(node) or GATE_EXPIRED in node.log()


def generation(cluster):
    return int(re.search(r"generation: (\d+) of store", cluster.strongroom("backup", "status", check=False).stdout)[1])


def wait_ignored(cluster):
    wait_for(lambda: any(name == "takeover_unverified" for name, _ in cluster.findings()), "the finding")


# ---- The old cluster ----


def test_an_old_quorum_that_is_powered_on_accepts_no_write(site):
    site.run()
    site.first.kill()
    new = site.restored()
    assert (generation(new), new.get("bed/7")) == (100, "free")
    new.nodes[0].kill()
    with unreachable(site.target):
        site.first.start()
        assert_writes_wait_for_the_target(site.first)
    assert site.first.wait_exit() == EXIT_SUPERSEDED
    with unreachable(site.target):  # it remembers
        assert site.first.run_once().returncode == EXIT_SUPERSEDED


def test_an_old_quorum_that_was_paused_accepts_no_write(site):
    site.run()
    site.first.process.send_signal(signal.SIGSTOP)
    paused = time.monotonic()
    site.restored().nodes[0].kill()
    time.sleep(max(0, paused + 6 - time.monotonic()))  # longer than SR_GATE_PAUSE_MS
    with unreachable(site.target):
        site.first.process.send_signal(signal.SIGCONT)
        assert_writes_wait_for_the_target(site.first)
    assert site.first.wait_exit() == EXIT_SUPERSEDED


@pytest.mark.parametrize("site", [{"size": 3}], indirect=True)
def test_an_unreachable_target_stops_no_cluster(site):
    site.run()
    with unreachable(site.target):
        lose(site.nodes)
        started = time.monotonic()
        for node in site.nodes:
            node.start()
        wait_for(lambda: can_write(site.first), "a write")
        assert time.monotonic() - started > GATE_WAIT_S - 0.01  # the node counts whole milliseconds
        # Only the first leader that serves must have waited, and it need not lead any more.
        wait_for(lambda: any(GATE_EXPIRED in node.log() for node in site.nodes), "the warning")


@pytest.mark.parametrize("site", [{"size": 3}], indirect=True)
def test_a_node_that_has_rejoined_leads_without_waiting_for_a_target(site):
    log_starts = {}

    def has_waited(node):
        return GATE_EXPIRED in node.log()[log_starts[node] :]

    def rejoins(node):
        """On a slow machine, the node can be elected, or its wait can expire, before it has followed a leader."""
        assert node.stop() == 0
        log_starts[node] = len(node.log())
        node.start()
        site.cluster.wait_ready()
        # The leader's report of the members' progress also shows a follower that the leader serves.
        wait_for(
            lambda: all(
                member["up"] and member["caught_up"] for member in site.cluster.members([node])["members"].values()
            ),
            f"{node.name} to have the leader's report",
        )
        return not has_waited(node)

    site.run()
    with unreachable(site.target):
        leader = site.cluster.wait_leader()
        for node in site.nodes:
            if node is not leader:
                wait_for(lambda: rejoins(node), f"{node.name} to rejoin as a follower")
        assert leader.stop() == 0
        successor = site.cluster.wait_leader()
        wait_for(lambda: can_write(successor), "a write")
    assert not has_waited(successor)


@pytest.mark.parametrize("site", [{"size": 3}], indirect=True)
def test_without_backups_the_old_members_learn_of_a_recovery_from_the_new_one(site):
    for node in site.nodes:
        node.backup, node.takeover_keys = None, [site.public_key]
        node.write_config()
    site.cluster.start()
    lose(site.nodes)
    n1, n2, n3 = site.nodes
    source = RecoverySource(n1)
    move(n1, "recovered")
    assert any("no takeover key" in loss for loss in losses(recover(site.cluster, n1, [source])))
    assert accept_losses(recover(site.cluster, n1, [source], "--takeover-key", site.key), JUST_STOPPED).returncode == 0
    n1.start()
    wait_for(lambda: can_write(n1), "the new cluster")
    for node in n2, n3:
        node.start()
    assert [node.wait_exit() for node in (n2, n3)] == [EXIT_SUPERSEDED] * 2
    assert can_write(n1)


# ---- Takeovers that do not descend from each other ----


def test_the_second_restore_of_a_backup_stops_the_first(site):
    site.run()
    lost = site.first.stored_cluster_id()
    site.first.kill()
    first = site.restored()
    first.nodes[0].kill()
    second = site.spare()
    assert accept_losses(site.restore_on(second, "--cluster", lost), SERVED_SINCE).returncode == 0
    first.nodes[0].start()  # before the second has ever run
    assert first.nodes[0].wait_exit() == EXIT_SUPERSEDED
    second.start()
    site.back_up(second)
    assert generation(second) == 200


@pytest.mark.parametrize("site", [{"standbys": 1}], indirect=True)
def test_a_restore_supersedes_a_later_promotion_that_has_not_seen_it(site):
    """The restored cluster has another CA and no failover operators, so it could not verify the promotion."""
    site.run()
    [standby] = site.cluster.secondary
    replicate(site.cluster)
    lose(site.nodes)
    restored = site.restored()
    with unreachable(site.target):  # so the regions do not see each other
        standby.start()
        wait_leaderless([standby])
        promote(site.cluster, loss=UNREACHABLE_TARGET)
        wait_for(lambda: can_write(standby), "the promoted cluster")
    assert standby.wait_exit() == EXIT_SUPERSEDED
    site.back_up(restored)


# ---- What stops nothing ----


def test_a_key_that_the_policy_does_not_list_stops_nothing(site):
    site.first.takeover_keys = [site.new_key("safe")[1]]
    site.run()
    site.first.kill()
    site.restored("no takeover key").nodes[0].kill()
    site.cluster.start()
    wait_ignored(site.cluster)
    site.cluster.still_serves()


def test_a_forged_announcement_raises_an_alert_and_stops_nothing(site):
    site.run()
    assert metric(site.first, "takeover_unverified") == 0
    [genuine] = (site.target / "generations").iterdir()
    store = genuine.name.split("-")[0]
    shutil.copy(genuine, genuine.with_name(f"{store}-{2:016x}-{0:016x}-{7:016x}"))
    genuine.with_name(f"{store}-{2**52:016x}-{0:016x}-{8:016x}").write_text("not an announcement")
    wait_ignored(site.cluster)
    assert metric(site.first, "takeover_unverified") == 1
    site.cluster.put("bed/7", "taken")
    site.back_up(site.cluster)
    site.first.kill()
    new = site.restored()
    assert (generation(new), new.get("bed/7")) == (100, "taken")
    site.first.start()
    assert site.first.wait_exit() == EXIT_SUPERSEDED


def add_invalid_announcements(site, count):
    store = next(site.target.glob("generations/*")).name[:16]
    for cluster_id in range(1, count + 1):
        (site.target / "generations" / f"{store}-{1 << 30:016x}-{1:016x}-{cluster_id:016x}").touch()


def test_invalid_announcements_do_not_hide_a_valid_one(site):
    site.run()
    site.first.kill()
    site.restored()
    add_invalid_announcements(site, 60)
    site.first.start()
    assert site.first.wait_exit() == EXIT_SUPERSEDED


def test_with_too_many_announcements_nothing_is_witnessed_and_a_takeover_lists_a_loss(site):
    site.run()
    add_invalid_announcements(site, 64)
    unwitnessed(site.cluster, "user add joiner --no-password")
    site.cluster.still_serves()
    site.first.kill()
    source = RecoverySource(site.first)
    backdate(source.data_dir)
    move(site.first, "recovered")
    rejected = recover(site.cluster, site.first, [source], "--takeover-key", site.key)
    assert any("too many announcements" in loss for loss in losses(rejected)), rejected.stdout + rejected.stderr
