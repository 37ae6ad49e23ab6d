# SPDX-License-Identifier: Apache-2.0
"""Tests the packaged alert rules with Prometheus through fifteen minutes of faults.

Each fault must raise its alerts. No alert may fire before its fault, long after it, or without one.
"""

import contextlib
import time

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from harness.alerts import rule_name
from harness.backup.local import BackupCluster
from harness.cluster import wait_for
from harness.consistency import lose_entries
from harness.encryption.authority import in_days
from harness.faults import disk, inject as faults
from harness.faults.repair import turn_off_repairs
from harness.runner.soak import soak_only
from monitoring.watching import Prometheus, light_load, repeating

pytestmark = [soak_only, pytest.mark.skipif(disk.missing() is not None, reason=str(disk.missing()))]

# Each fault is a generator that injects it, yields, and removes it.


def load(_, node):
    with light_load(node):
        yield


def killed(_, *nodes):
    for node in nodes:
        node.kill()
    yield
    for node in nodes:
        node.start()


def leader_killed(there):
    yield from killed(there, there.cluster.wait_leader())


def leader_paused(there):
    go_on = faults.pause(there.cluster.wait_leader())
    yield
    go_on()


def guessed(there, node):
    for words in ("user add root:sesame-opens", "user grant-role root root", "auth enable"):
        there.cluster.etcdctl(*words.split(), nodes=[node])
    for _ in range(25):
        there.cluster.etcdctl("--user", "unknown:guess", "get", "k", nodes=[node], check=False)
    there.cluster.etcdctl("--user", "root:sesame-opens", "auth", "disable", nodes=[node])
    yield


def slow(_, node):
    def stutter():
        node.disk.freeze()
        time.sleep(0.6)
        node.disk.thaw()

    with repeating(stutter, 0.4):
        yield


def full(_, node):
    node.disk.fill(leave=10 * disk.MIB)
    yield
    node.disk.empty()


def frozen(there, node):
    """Freezes the disk of a follower. A leader would hand over, block while it stores the new term, and count as down."""
    if there.cluster.wait_leader() is node:
        there.cluster.strongroom("cluster", "move-leader", there.cluster.followers()[0].name)
        wait_for(lambda: there.cluster.wait_leader() is not node, "another leader")
    node.disk.freeze()
    yield
    node.disk.thaw()


def expiring(there, node):
    """Replaces the node's certificate by one that has five of its 365 days left."""
    pki = there.cluster.pki
    path = pki.dir / f"{node.name}.crt"
    pem = path.read_bytes()
    old = x509.load_pem_x509_certificate(pem)
    builder = x509.CertificateBuilder(
        old.issuer,
        old.subject,
        old.public_key(),
        x509.random_serial_number(),
        in_days(-360),
        in_days(5),
        list(old.extensions),
    )
    key = serialization.load_pem_private_key(pki.read("ca.key"), None)
    path.write_bytes(builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))
    yield
    path.write_bytes(pem)


def target_gone(there):
    there.target.rename(there.target.with_name("gone"))
    yield


def diverged(there):
    there.cluster.wait_ready()
    turn_off_repairs(there.cluster)
    odd = there.cluster.followers()[0]
    lose_entries(there.cluster, odd)
    odd.start()
    time.sleep(35)  # on a busy machine, the steps above use up the time that the plan leaves for the alert
    yield


# From second, to second, fault, nodes, and alerts. "Alert/member" must name just that member.
PLAN = [
    (0, 750, load, [1], []),
    (15, 25, leader_killed, [], []),
    (35, 40, leader_paused, [], []),
    (50, 205, killed, [2], ["MemberDown:unreachable/n2"]),
    (65, 110, guessed, [1], ["AttackSuspected:logins"]),
    (220, 305, killed, [2, 3], ["NoLeader"]),
    (320, 540, slow, [3], ["DiskSlow:syncs/n3"]),
    (330, 425, full, [2], ["SpaceLow:full/n2"]),
    (440, 490, expiring, [1], ["CertificateExpiring:due/n1", "CertificateExpiring:imminent/n1"]),
    (550, 740, frozen, [2], ["DiskSlow:stalled/n2", "MemberLagging:member/n2"]),
    (500, 900, target_gone, [], ["BackupFailing:rejected", "BackupFailing:errors"]),
    (755, 840, killed, [1, 2, 3], ["NotScraped:cluster"]),
    (850, 900, diverged, [], ["ReplicasDiverged:state"]),
]
SETTLES_S = 45  # an alert must resolve within this time after its fault, plus its rate window
WINDOWS_S = {"AttackSuspected:logins": 300, "DiskSlow:syncs/n3": 120}


@pytest.fixture
def there(tmp_path):
    made = BackupCluster(tmp_path, full_interval="1d", incremental_interval="5s", claim_timeout="10s")
    made.cluster.storage = {"log_segment_bytes": disk.MIB, "disk_reserve_bytes": 20 * disk.MIB}
    with contextlib.ExitStack() as stack:
        for node in made.nodes:
            node.disk = disk.Disk(node.dir / "disk", 96 * disk.MIB)
            stack.callback(node.disk.close)
            node.data_dir = node.disk.mountpoint / "data"
            node.cluster_config = lambda plain=node.cluster_config: {**plain(), "consistency_check_interval": "5s"}
            node.write_config()
        stack.callback(made.cluster.close)
        for node in made.nodes:
            stack.callback(node.disk.thaw)
        made.cluster.start()
        wait_for(lambda: any(each["test_passed"] for each in made.list()), "a tested full backup")
        yield made


def play(there, start):
    """Returns, for each alert of the plan, the seconds at which its fault really began and ended."""
    events, spans = [], {}
    with contextlib.ExitStack() as stack:
        for begin, end, fault, numbers, alerts in PLAN:
            steps = fault(there, *(there.nodes[number - 1] for number in numbers))
            stack.callback(steps.close)
            events += [(begin, steps, alerts), (end, steps, alerts)]
        for second, steps, alerts in sorted(events, key=lambda event: event[0]):
            time.sleep(max(0, start + second - time.time()))
            for alert in alerts:
                spans.setdefault(alert, []).append(time.time() - start)
            next(steps, None)
    return spans


def test_just_the_right_alerts_fire(there, record_property):
    with Prometheus(there.cluster, 5) as prometheus:
        prometheus.wait("sum(strongroom:up) == 3")
        start = time.time()
        spans = play(there, start)
        history = prometheus.query('ALERTS{alertstate="firing"}[1h]')
        groups = prometheus.get("rules")["groups"]
    fired = {}
    for series in history:
        name = rule_name(series["metric"]["alertname"], series["metric"].get("condition"))
        name = name if name in spans else f"{name}/{series['metric'].get('member')}"
        fired.setdefault(name, []).extend(at - start for at, _ in series["values"])
    summary = ", ".join(f"{name} {min(at):.0f}-{max(at):.0f} s" for name, at in fired.items())
    record_property("figures", summary)
    assert set(fired) == set(spans), summary
    for name, (begin, end) in spans.items():
        assert begin <= min(fired[name]), summary
        assert max(fired[name]) <= end + SETTLES_S + WINDOWS_S.get(name, 0), summary
    assert all(rule["health"] == "ok" for group in groups for rule in group["rules"])
