# SPDX-License-Identifier: Apache-2.0
"""Ages a backup target with real nodes, for tests/bench/backups.

1. A voter and a standby get their records. The uploads until then are not counted.
2. The wall clock jumps from one scheduled time to the next. After each scheduled backup, a few records are replaced, and
   each gets an incremental backup of its own.
3. The last period gets as many incremental backups as a real one. Meanwhile, the standby's disk is copied several times.
4. Each copy is promoted with a copy of the target, which now delays its responses.
"""

import collections
import contextlib
import itertools
import json
import os
import pickle
import re
import shutil
import signal
import struct
import sys
import time
import urllib.parse

from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import failover
from harness.admin import wait_durable
from harness.backup.fake_bucket import serving
from harness.backup.takeover import digest_of, losses
from harness.cluster import LONG_TIMEOUT_S, Cluster, free_port, wait_for
from harness.settings import configure
from lifetime.machine import CREDENTIALS
from lifetime.storage import REGION, Storage, folder_of

HOUR_S = 3600
SCHEDULED_HOURS = (1, 6, 11, 16, 21)  # the default of backup.full_times
JITTER_S = 1800  # the default of backup.jitter
INTERVALS_PER_DAY = 8640  # of incremental backups, and of heartbeats, by default
DAYS_PER_REWRITE = 1000  # 0.1 % of the records change in a day
RECORDS_PER_PERSON = 100
SHORT_LAG = 6  # the incremental backups of a minute
MEMTABLE_ENTRIES = 16  # the minimum
BUCKET = "backups"
USER = "former-employee"
USAGE_FILE = "usage.json"
SITE_FILE = "site.pickle"


class Target(Storage):
    """Also counts the uploads, and can delay and record the requests."""

    def __init__(self, directory):
        super().__init__(directory)
        self.uploaded_bytes = collections.Counter()  # by folder_of
        self.uploaded_objects = collections.Counter()
        self.backups = collections.Counter()
        self.full_bytes = 0  # of the last full backup
        self.incremental_revision = 0  # of the last incremental backup
        self.latency_s = 0
        self.delayed = collections.defaultdict(list)  # kind of request: the monotonic start and end of each

    def put(self, bucket, key, body):
        super().put(bucket, key, body)
        folder = folder_of(key)
        self.uploaded_bytes[folder] += len(body)
        self.uploaded_objects[folder] += 1
        self.backups[folder] += key.endswith(".srm")
        if folder == "full" and key.endswith(".sra"):
            self.full_bytes = len(body)
        if folder == "incremental" and key.endswith(".srm"):
            self.incremental_revision = int(key.removesuffix(".srm").rpartition("-")[2])

    def respond(self, method, path, query, body, headers):
        started = time.monotonic()
        response = super().respond(method, path, query, body, headers)
        if self.latency_s:
            time.sleep(max(0, started + self.latency_s - time.monotonic()))
            key, prefix = path[len(BUCKET) + 2 :], dict(urllib.parse.parse_qsl(query)).get("prefix", "")
            kind = f"{method} {folder_of(key)} {os.path.splitext(key)[1]}" if key else f"LIST {folder_of(prefix)}"
            self.delayed[kind].append((started, time.monotonic()))
        return response


def put_all(kv, puts):
    """Returns the revision."""
    return kv.Txn(rpc_pb2.TxnRequest(success=[rpc_pb2.RequestOp(request_put=put) for put in puts])).header.revision


def key_of(number):
    return b"person/%d/%d" % divmod(number, RECORDS_PER_PERSON)


class Site:
    """A cluster and its target. It can be pickled while it is not running."""

    def __init__(self, options, consolidates):
        self.dir, self.options, self.consolidates = options.keep, options, consolidates
        self.target, self.port = Target(self.dir / "target"), free_port()
        self.cluster = Cluster(
            self.dir, 1, standbys=1, election_timeout_ms=500, storage={"memtable_entries": MEMTABLE_ENTRIES}
        )
        self.voter, self.standby = self.cluster.nodes
        self.shift_s = 0
        self.lags = []  # for each copy of the standby's disk, how many incremental backups it lacks
        self.cluster.strongroom("key", "generate", "recovery", "--out", self.dir / "recovery.pub")
        target = {"name": "far", "url": f"s3://{BUCKET}", "endpoint": f"http://127.0.0.1:{self.port}", "region": REGION}
        for node in self.cluster.nodes:
            node.environment = CREDENTIALS
            node.subjects = ["person/*/"]
            node.backup = {
                "recovery_keys": [self.dir / "recovery.pub"],
                "targets": [target],
                "incremental_interval": "200ms",
                **({"consolidation": {"min_bytes": 1 << 20}} if consolidates else {}),
            }
            node.write_config()

    @contextlib.contextmanager
    def running(self, *nodes):
        with serving(self.target.respond, port=self.port), contextlib.closing(self.cluster):
            for node in nodes:
                node.start()
            yield

    def wait(self, condition, what):
        wait_for(lambda: self.cluster.check_alive() or condition(), what, LONG_TIMEOUT_S)

    # ---- Aging ----

    def load(self, kv):
        self.wait(lambda: self.target.backups["full"], "the first backup")
        count = len(SCHEDULED_HOURS) * self.options.incrementals * DAYS_PER_REWRITE
        for first in range(0, count, RECORDS_PER_PERSON):
            revision = put_all(kv, [self.put_request(first + i) for i in range(RECORDS_PER_PERSON)])
        self.wait(lambda: self.target.incremental_revision >= revision, "a backup of all records")

    def put_request(self, number):
        return rpc_pb2.PutRequest(key=key_of(number), value=os.urandom(self.options.record_bytes))

    def back_up(self, kv, puts):
        revision = put_all(kv, puts)
        self.wait(lambda: self.target.incremental_revision >= revision, "an incremental backup")

    def back_up_quickly(self, kv, count):
        """Each change fills a memtable. Its backup would otherwise wait up to two seconds for a flush."""
        for _ in range(count):
            self.back_up(kv, [rpc_pb2.PutRequest(key=key_of(i), value=os.urandom(32)) for i in range(MEMTABLE_ENTRIES)])

    def jump(self, until_s):
        """The nodes get a confirmation of the new time, or their retention would ignore it."""
        for node in self.cluster.nodes:
            configure(node, {"cluster.clock_confirmed_at": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(until_s))})
            node.process.send_signal(signal.SIGHUP)
        self.shift_s += round(until_s - time.time())
        with open(self.dir / "clock", "r+b") as clock:
            clock.write(struct.pack("q", self.shift_s * 10**9))

    def run_period(self, kv):
        """Runs the next scheduled backup, and the incremental backups that follow it."""
        backups, kind = self.target.backups, "consolidated" if self.consolidates else "full"
        before = backups[kind]
        hour = next(hour for hour in itertools.count(int(time.time()) // HOUR_S + 1) if hour % 24 in SCHEDULED_HOURS)
        self.jump(hour * HOUR_S + JITTER_S + 1)
        self.wait(lambda: backups[kind] > before, f"a {kind} backup")
        for _ in range(self.options.incrementals):
            self.back_up(kv, [self.put_request(backups["incremental"])])
        self.wait(self.is_newest_tested, "the restore test of a full backup")

    def is_newest_tested(self):
        """Later tests of the same backup are not awaited. One that spans a jump seems to take hours, and so delays the
        next by days."""
        log = self.voter.log()
        newest = re.findall(r'"backup completed" target=far type=full sequence=(\d+)', log)[-1]
        return f'"restore test passed" target=far sequence={newest} ' in log

    def age(self, kv):
        """Returns the usage of the target. It ends just before a scheduled backup, when the most objects are stored."""
        target = self.target
        earlier = target.objects(BUCKET)
        for counter in (target.uploaded_bytes, target.uploaded_objects, target.backups):
            counter.clear()
        for day in range(self.options.days):
            for _ in SCHEDULED_HOURS:
                self.run_period(kv)
            print(f"day {day + 1}: {dict(+target.backups)}", file=sys.stderr)
        return {
            "days": self.options.days,
            "incrementals": target.backups["incremental"],
            "full_bytes": target.full_bytes,
            "uploaded_bytes": dict(target.uploaded_bytes),
            "uploaded_objects": dict(target.uploaded_objects),
            "stored_objects": collections.Counter(map(folder_of, target.objects(BUCKET).keys() - earlier.keys())),
        }

    # ---- Failovers ----

    def copy_standby(self, lag):
        failover.replicate(self.cluster)
        wait_durable(self.standby)
        self.standby.stop()
        shutil.copytree(self.standby.data_dir, self.dir / f"standby-{lag}")
        self.standby.start()
        self.lags.append(lag)

    def fill_last_period(self, kv, auth):
        """A lagging standby misses the deletion of a user, which it must then find in the backups."""
        count = max(self.options.last_incrementals, SHORT_LAG + 1)
        auth.UserAdd(rpc_pb2.AuthUserAddRequest(name=USER, password=os.urandom(16).hex()))
        self.back_up_quickly(kv, 1)
        self.copy_standby(count)
        self.back_up_quickly(kv, count - SHORT_LAG)
        self.copy_standby(SHORT_LAG)
        auth.UserDelete(rpc_pb2.AuthUserDeleteRequest(name=USER))
        self.back_up_quickly(kv, SHORT_LAG)
        self.copy_standby(0)

    def promote(self):
        """Returns the losses that had to be accepted."""
        command = {"nodes": [self.standby], "client": "failover"}
        first = self.cluster.strongroom("cluster", "promote", check=False, **command)
        if first.returncode == 0:
            return []
        self.cluster.strongroom("cluster", "promote", "--accept", digest_of(first, ""), **command)
        return losses(first)

    def fail_over(self, lag, latency_s):
        """Prints the time from the start of `takeover promote` to the first acknowledged write."""
        replace_tree(self.dir / f"standby-{lag}", self.standby.data_dir)
        self.target.dir = replace_tree(self.target.dir, self.dir / "target-copy")
        with self.running(self.standby):
            failover.wait_leaderless([self.standby])
            self.target.latency_s = latency_s
            started = time.monotonic()
            accepted = self.promote()
            with self.standby.channel() as channel:
                rpc_pb2_grpc.KVStub(channel).Put(self.put_request(0), timeout=LONG_TIMEOUT_S, wait_for_ready=True)
                elapsed_s, self.target.latency_s = time.monotonic() - started, 0
                users = rpc_pb2_grpc.AuthStub(channel).UserList(rpc_pb2.AuthUserListRequest()).users
        print(f"\nfailover of a standby that lacks {lag} incremental backups: {elapsed_s:.1f} s")
        for text in accepted + ["the deleted user has returned"] * (USER in users):
            print(f"  LOSS: {text}")
        kinds = {"all requests": list(itertools.chain(*self.target.delayed.values())), **self.target.delayed}
        for kind, spans in sorted(kinds.items(), key=lambda item: -covered_s(item[1])):
            print(f"  {kind:30}{len(spans):6} during {covered_s(spans):4.1f} s")


def replace_tree(source, destination):
    shutil.rmtree(destination, ignore_errors=True)
    return shutil.copytree(source, destination)


def covered_s(spans):
    """Returns for how long at least one of the requests was in progress."""
    total_s = reached = 0
    for start, end in sorted(spans):
        total_s += max(0, end - max(start, reached))
        reached = max(reached, end)
    return total_s


def age(options, consolidates):
    site = Site(options, consolidates)
    with site.running(*site.cluster.nodes), site.voter.channel() as channel:
        kv = rpc_pb2_grpc.KVStub(channel)
        site.load(kv)
        usage = site.age(kv)
        if consolidates:
            site.fill_last_period(kv, rpc_pb2_grpc.AuthStub(channel))
    (site.dir / SITE_FILE).write_bytes(pickle.dumps(site))
    (site.dir / USAGE_FILE).write_text(json.dumps(usage))


def fail_over(options):
    saved = (options.keep / SITE_FILE).read_bytes()
    for lag in sorted(pickle.loads(saved).lags):
        pickle.loads(saved).fail_over(lag, options.latency_ms / 1000)


STEPS = {
    "age": lambda options: age(options, consolidates=True),
    "age-baseline": lambda options: age(options, consolidates=False),
    "fail-over": fail_over,
}
