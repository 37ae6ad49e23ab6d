# SPDX-License-Identifier: Apache-2.0
"""Injects the faults of kv/test_linearizability.py with audit, subjects, backups, and a standby all enabled.

During the faults, a client uses indexes, blobs, and retained history, and a consumer reads its writes from the change feed.
Administrators erase subjects, rotate keys, request backups, and change users and holds. Between two rounds, a promotion, a restore,
or a recovery replaces the cluster. At the end, the promoted standby and a restored backup must each have exactly the cluster's
records, users, and holds, and that client's versions, blobs, and index entries.

The environment variables of kv/test_linearizability.py apply. By default there is only one round, and a soak runs for all of
STRONGROOM_CHAOS_MINUTES.
"""

import collections
import concurrent.futures
import contextlib
import json
import random
import shutil
import threading

from harness import failover
from harness.backup.restore import BackedUpCluster
from harness.cluster import wait_for
from harness.consistency import wait_equal, wait_everything
from harness.erasure.cluster import PATTERN
from harness.faults.access import Access
from harness.faults.chaos import (
    LONG_MINUTES,
    MINUTES,
    make_chaos_cluster as make_chaos_cluster,
    needs_network,
    run_chaos,
    shuffled_forever,
)
from harness.faults.charts import CHARTS, Charts
from harness.faults.consumer import Consumer
from harness.faults.takeovers import TAKEOVERS, take_over
from harness.runner.soak import seed_of_run

IS_LONG = MINUTES >= LONG_MINUTES
# An erasure completes only after the data key rotations, which run at a low priority.
SETTLE_TIMEOUT_S = 900


class Administrator:
    """Runs administrative commands at random nodes. A fault may fail any of them."""

    def __init__(self, cluster, charts):
        self.cluster = cluster
        self.charts = charts
        self.consumer = Consumer(charts)
        self.access = Access(cluster, pause_s=5 if IS_LONG else 1)
        self.takeovers = shuffled_forever(random.Random(seed_of_run()), TAKEOVERS)
        self.chooser = random.Random()
        self.succeeded = collections.Counter()
        self.to_erase = []
        self.erased = []
        self.subjects = 0
        self.tasks = [self.erase, self.back_up, self.rotate_data_key, self.rotate_backup_secret, self.rotate_master_key]

    def run(self, *words):
        node = self.chooser.choice(self.cluster.primary)
        return self.cluster.strongroom(*words, "--timeout", "5", nodes=[node], check=False).returncode == 0

    def erase(self):
        """Erases a new subject, unless an erasure is still due. That of a failed command stays due."""
        if not self.to_erase:
            self.subjects += 1
            self.to_erase.append(f"person/erased-{self.subjects}/")
            self.run("put", self.to_erase[0] + "notes", "a diagnosis")
        if not self.run("erase", self.to_erase[0], "--reason", "chaos", "--yes", "--wait", "10"):
            return False
        self.erased.append(self.to_erase.pop(0))
        return True

    def back_up(self):
        return self.run("backup", "create", "--wait-timeout", "10")

    def rotate_data_key(self):
        return self.run("key", "rotate", "data", self.chooser.choice(self.cluster.nodes).name)

    def rotate_backup_secret(self):
        return self.run("key", "rotate", "backup")

    def rotate_master_key(self):
        """Alternates between two keys. Both stay in the file, because a fault can roll the keyring back."""
        node = self.chooser.choice(self.cluster.nodes)
        keys, new = node.master_key_path.read_text().splitlines(keepends=True), node.dir / "master.new"
        if len(keys) == 1:
            self.cluster.strongroom("key", "generate", "master", "--out", new)
            keys.append(new.read_text())
        new.touch(mode=0o600)
        new.write_text("".join(reversed(keys)))
        new.rename(node.master_key_path)
        return self.run("key", "rewrap", node.name)

    def work(self, stopping):
        for task in shuffled_forever(self.chooser, self.tasks):
            if stopping.wait(self.chooser.uniform(0, 15 if IS_LONG else 1)):
                return
            self.succeeded[task.__name__] += task()

    @contextlib.contextmanager
    def during(self, round_name):
        """Works during the faults of a round. The next round erases the subject that this one's clients wrote."""
        stopping = threading.Event()
        self.to_erase.append(self.charts.next_round())
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            workers = [
                pool.submit(work, stopping)
                for work in (self.work, self.charts.work, self.consumer.work, self.access.work)
            ]
            try:
                yield
            finally:
                stopping.set()
            for worker in workers:
                worker.result()
        self.settle()
        for node in self.cluster.primary:
            self.check(node)
        self.consumer.check()
        self.to_erase.append(f"person/{round_name}/")

    def check(self, node):
        self.charts.check(node)
        self.access.check(node)

    def take_over(self):
        takeover, node = next(self.takeovers), self.cluster.primary[0]
        print(f"takeover: {takeover.__name__}", flush=True)
        take_over(self.cluster.deployment, takeover)
        self.succeeded[takeover.__name__] += 1
        self.check(node)
        self.consumer.check()  # the takeover has lost no write, so the feed continues

    def settle(self):
        """Without faults, all erasures and key rotations must complete."""
        for task in self.tasks:
            while not self.succeeded[task.__name__] or (task == self.erase and self.to_erase):
                self.succeeded[task.__name__] += wait_for(task, f"{task.__name__} to succeed", SETTLE_TIMEOUT_S)
        try:
            wait_for(
                lambda: self.run("key", "wait", "--wait-timeout", "10"),
                "the old keys to be destroyed",
                SETTLE_TIMEOUT_S,
            )
        finally:  # shows what blocks a rotation
            for words in (("key", "list"), ("status",)):
                result = self.cluster.strongroom(*words, check=False)
                print(result.stdout, result.stderr)
        self.cluster.wait_ready()
        for node in self.cluster.nodes:  # an erasure is complete only when every member has applied it
            assert [key for key, *_ in records(node) if key.decode().startswith(tuple(self.erased))] == []


def records(node):
    return wait_everything(node)[1]


def create(directory, zones, **options):
    deployment = BackedUpCluster(directory, standbys=1, zones=zones[:-1], **options)
    cluster = deployment.cluster
    cluster.deployment = deployment
    cluster.moved_audit_options = ["--from", deployment.url, "--recovery-key", deployment.key]
    cluster.nodes = cluster.secondary + cluster.primary  # the faults that replace a disk choose the last node
    for node in cluster.nodes:
        node.subjects = [PATTERN, CHARTS]
    return cluster


def check_backups(deployment):
    """Checks every stored backup, and that no restore test found a corrupt one."""
    deployment.wait_backed_up()
    assert [node.name for node in deployment.nodes if "backup is not restorable" in node.log()] == []
    return deployment.cluster.strongroom(
        "backup", "verify", "--from", deployment.url, "--recovery-key", deployment.key
    ).stdout


@needs_network
def test_all_features_under_faults(make_chaos_cluster, record_property):
    cluster = make_chaos_cluster("abcx", audit=True, create=create)
    deployment, (standby,), restored = cluster.deployment, cluster.secondary, cluster.primary[0]
    charts = Charts(cluster, pause_s=1 if IS_LONG else 0.1)
    administrator = Administrator(cluster, charts)
    run_chaos(
        cluster,
        "all",
        MINUTES * 60 / (1 if IS_LONG else 3),
        record_property,
        administrator.during,
        administrator.take_over,
        clients=8,
        pause_s=0.02,
    )
    record_property("figures", f"commands that succeeded: {json.dumps(administrator.succeeded)}")
    for name, worker in ("charts", charts), ("change feed", administrator.consumer), ("access", administrator.access):
        record_property("figures", f"{name}: {json.dumps(worker.counts)}")

    print(check_backups(deployment))
    wait_equal(cluster.nodes)
    expected, cluster_id = records(standby), restored.stored_cluster_id()
    failover.lose(cluster.primary)
    failover.promote(cluster, "--i-know-they-are-gone")
    wait_for(lambda: cluster.can_read(standby), "the promoted standby to serve")
    assert records(standby) == expected
    administrator.check(standby)
    charts.nodes = [standby]
    administrator.consumer.check()

    standby.kill()
    shutil.rmtree(restored.data_dir)
    cluster.nodes = [restored]
    done = deployment.restore("--rehearsal", "--cluster", cluster_id)
    assert done.returncode == 0, done.stderr
    assert records(deployment.start()) == expected
    administrator.check(restored)
