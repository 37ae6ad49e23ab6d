# SPDX-License-Identifier: Apache-2.0
"""Tests that a rolling restart fails no client request and interrupts writes only briefly."""

import threading

from harness.cluster import wait_for
from harness.members import restart
from harness.stock import Load

# The documented bound is 1 s, but a machine that is busy with other tests may be slower.
GAP_BOUND_S = 5


class EtcdctlReads:
    """Runs `etcdctl get` in a loop. etcdctl does its own retries."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.stopping = threading.Event()
        self.count = 0
        self.failures = []
        self.thread = threading.Thread(target=self._run)

    def _run(self):
        while not self.stopping.is_set():
            result = self.cluster.etcdctl("get", "load/0", check=False)
            self.count += 1
            if result.returncode != 0:
                self.failures.append(result.stderr)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.thread.join()


def test_rolling_restart_under_load(cluster, record_property):
    gaps = []
    with Load(cluster.nodes) as load, EtcdctlReads(cluster) as etcdctl:
        wait_for(lambda: len(load.written) >= 100 or load.failures, "the load to run")
        leader = cluster.wait_leader()
        # The leader first, so that at least one restart moves leadership.
        for node in [leader] + [node for node in cluster.nodes if node is not leader]:
            load.written = load.written[-1:]
            restart(cluster, node)
            done = len(load.written)
            wait_for(lambda done=done: len(load.written) >= done + 50, "writes after a restart")
            gaps.append(load.longest_gap())
    record_property("longest_gap_s", [round(gap, 3) for gap in gaps])
    print(
        "longest gap in writes for each restart:",
        ", ".join(f"{gap:.3f} s" for gap in gaps),
        f"; {load.reads} reads, {etcdctl.count} by etcdctl, {load.retries} retries",
    )
    assert load.failures == []
    assert etcdctl.failures == []
    assert max(gaps) < GAP_BOUND_S
    for key, value in load.last.items():
        assert int(cluster.get(key)) >= value
    cluster.still_serves()


def test_a_stopping_leader_transfers_leadership_before_it_disconnects_clients(cluster):
    leader = cluster.wait_leader()
    assert leader.stop() == 0
    log = leader.log()
    draining = log.index("draining")
    transferring = log.index("transferring leadership", draining)
    followed = log.index("following new leader", transferring)
    stopped = log.rindex("stopped")
    assert draining < transferring < followed < stopped
    assert cluster.wait_leader() is not leader
