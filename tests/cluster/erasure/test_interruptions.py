# SPDX-License-Identifier: Apache-2.0
"""Tests that a grace period counts only time during which a cancellation is possible (decision 0133)."""

import contextlib
import signal
import time

import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import messages
from harness.audit import cluster as audited
from harness.backup.recover import RecoverySource, move, recover
from harness.backup.takeover import JUST_STOPPED, accept_losses
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.encryption.seal import unseal, wait_sealed
from harness.erasure.cluster import put, records, rejection, send, start_with_subjects, status, wait_complete
from harness.failover import lose, promote

GRACE_PERIOD_S = 3
ELAPSE_INTERVAL_MS = 10000  # of node/cluster/erasure/task.c


def hide(node, subject):
    put(node, subject + b"notes", b"gout")
    send(node, messages.EraseRequest(subject=subject, reason="article 17"))


@contextlib.contextmanager
def seal(node):
    node.process.send_signal(signal.SIGUSR2)
    wait_sealed(node)
    yield
    unseal(node)


@contextlib.contextmanager
def lost_quorum(leader):
    followers = [node for node in leader.cluster.nodes if node is not leader]
    lose(followers)
    yield
    for node in followers:
        node.start()


@contextlib.contextmanager
def corruption_alarm(node):
    with node.channel() as channel:
        alarm = rpc_pb2_grpc.MaintenanceStub(channel).Alarm
        alarm(rpc_pb2.AlarmRequest(action="ACTIVATE", alarm="CORRUPT"), timeout=WAIT_TIMEOUT_S)
        yield
        alarm(rpc_pb2.AlarmRequest(action="DEACTIVATE", alarm="CORRUPT"), timeout=WAIT_TIMEOUT_S)


@pytest.mark.parametrize(("interruption", "size"), [(seal, 1), (lost_quorum, 3), (corruption_alarm, 1)])
def test_an_interruption_does_not_count(tmp_path, interruption, size):
    with contextlib.closing(Cluster(tmp_path, size)) as cluster:
        for node in cluster.nodes:
            node.grace_period_ms = GRACE_PERIOD_S * 1000
        audited.configure(cluster.nodes)
        start_with_subjects(cluster)
        node, started = cluster.wait_leader(), time.monotonic()
        hide(node, b"person/1/")
        with interruption(node):
            time.sleep(GRACE_PERIOD_S)
        cluster.wait_ready()
        wait_for(lambda: status(node).state.erasures == 1, "the grace period to expire")
        assert time.monotonic() - started >= 2 * GRACE_PERIOD_S
        wait_complete(node, 1)
        assert records(node) == {}
        steps = [entry["operation"] for entry in audited.search(cluster, "--operation", "erasure")]
        assert "erasure.destroy" in steps and "erasure.elapse" not in steps
        assert 'requester="app"' in audited.search(cluster, "--operation", "erasure.destroy")[-1]["detail"]


@pytest.mark.parametrize("way", ["promotion", "recovery"])
def test_a_new_cluster_restarts_the_grace_period(tmp_path, way):
    with contextlib.closing(Cluster(tmp_path, 1, standbys=int(way == "promotion"))) as cluster:
        first, survivor = cluster.nodes[0], cluster.nodes[-1]
        cluster.pki.client("officer")
        for node in cluster.nodes:
            node.grace_period_ms, node.administrators = None, ["app", "officer"]
        start_with_subjects(cluster)
        hide(first, b"person/1/")
        cluster.apply_policy({"erasure.grace_period": "1s"})
        hide(first, b"person/2/")  # its expiry makes the leader commit the elapsed time early
        wait_complete(first, 1)
        assert status(first).hidden[0].elapsed_ms > 0
        lose([first])
        started = time.monotonic()
        if way == "promotion":
            promote(cluster, "--i-know-they-are-gone")
            cluster.nodes = [survivor]
            cluster.wait_ready()
        else:
            source = RecoverySource(first)
            move(first, "recovered")
            assert accept_losses(recover(cluster, first, [source]), JUST_STOPPED).returncode == 0
            cluster.start()
            wait_for(lambda: status(first).state.previous_clusters, "the new cluster to take over the state")
        [hidden] = status(survivor).hidden
        assert hidden.elapsed_ms == 0 or ELAPSE_INTERVAL_MS <= hidden.elapsed_ms <= (time.monotonic() - started) * 1000


def test_the_status_needs_a_quorum(tmp_path):
    """A node that is cut off would omit the requests whose grace period is running elsewhere."""
    with contextlib.closing(Cluster(tmp_path, 3)) as cluster:
        start_with_subjects(cluster)
        lose(cluster.nodes[1:])
        assert "etcdserver: " in rejection(cluster.nodes[0], messages.ErasureStatusRequest())
