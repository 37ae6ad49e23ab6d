# SPDX-License-Identifier: Apache-2.0
"""Makes a disk, a link, and a share slow in turn, and checks that the slow-call log names the right stage.

Each call is found by its own traceparent. A stall of the machine can really make another stage the slowest, cause an
election, or use up the allowance of lines. So each experiment is repeated until it has been undisturbed.
tests/unit/node/api/core/test_slow_log.c covers the rate limit and the form of a line.
"""

import contextlib
import errno
import json
import os
import shlex
import time

import pytest

from harness import messages
from harness.admin import metric
from harness.auth.users import run_confirmed
from harness.clients.web import Web
from harness.cluster import BUILD, WAIT_TIMEOUT_S, Cluster, wait_for
from harness.faults.links import Links
from harness.process import preload
from harness.settings import configure, reload

STAGES = ("queue", "share", "replication", "sync", "apply", "read")
FAULT_S = 0.4
SETTINGS = {
    "log.slow_call_threshold": "200ms",
    "auth.required": True,
    "cluster.administrators": ["root", "officer"],
    "audit.enabled": True,
    "audit.read_prefixes": ["app/audited"],
    "raft.election_timeout": "2s",
}
PUT = "Put", messages.PutRequest(key=b"app/planted", value=b"planted")
GET = "Range", messages.RangeRequest(key=b"app/planted")
AUDITED_GET = "Range", messages.RangeRequest(key=b"app/audited/planted")

CAN_PRELOAD = "asan" not in BUILD.name and "tsan" not in BUILD.name
needs_preload = pytest.mark.skipif(not CAN_PRELOAD, reason="a sanitizer's own calls come first")


@pytest.fixture(scope="module")
def three(tmp_path_factory):
    """Three nodes with the applications app and jobs, whose disks and links can be held."""
    cluster = Cluster(tmp_path_factory.mktemp("slow"), 3, storage={"memtable_entries": 64})
    cluster.links = Links(cluster)
    for name in "root", "officer", "jobs":
        cluster.pki.client(name)
    cluster.caller = "root"
    for node in cluster.nodes:
        configure(node, SETTINGS)
        node.environment = {**preload("faults"), "STRONGROOM_FAULTS": str(node.dir / "faults")} if CAN_PRELOAD else {}
    with contextlib.closing(cluster.links), contextlib.closing(cluster), contextlib.ExitStack() as stack:
        cluster.start()
        for name in "app", "jobs":
            for words in (
                f"user add {name} --no-password",
                f"role add {name}",
                f"user grant-role {name} {name}",
                f"role grant-permission {name} readwrite {name}/ --prefix",
            ):
                run_confirmed(cluster, *words.split())
        for node in cluster.nodes:
            node.channels = {name: stack.enter_context(node.channel(client=name)) for name in ("app", "jobs")}
        yield cluster


def new_traceparent():
    return f"00-{os.urandom(16).hex()}-{os.urandom(8).hex()}-01"


def lines_of(node, traceparent):
    log = node.log().rpartition("\n")[0]
    assert "planted" not in log
    lines = [line for line in log.splitlines() if traceparent in line]
    print(*lines, sep="\n")  # shown with a failure
    return [dict(field.split("=", 1) for field in shlex.split(line)) for line in lines]


def await_lines_of(node, traceparent):
    """Another thread writes the log, so a line can follow its response. There is none if the call was not slow."""
    deadline = time.monotonic() + 1
    while not (lines := lines_of(node, traceparent)) and time.monotonic() < deadline:
        time.sleep(0.05)
    return lines


class Call:
    """Starts a call of etcd's KV service."""

    def __init__(self, node, method, request, user="app", timeout=WAIT_TIMEOUT_S):
        self.node, self.traceparent = node, new_traceparent()
        self.expected = {"method": f"/etcdserverpb.KV/{method}", "user": user}
        self.future = (
            node.channels[user]
            .unary_unary(self.expected["method"])
            .future(
                request.SerializeToString(),
                timeout,
                metadata=[("traceparent", self.traceparent), ("on-behalf-of", "planted")],
            )
        )
        self.size = request.ByteSize()

    def succeeds(self):
        return self.future.exception() is None

    def was_slow_in(self, stage, statuses=("OK",)):
        """Whether the log attributes most of the call's time to this stage."""
        if statuses == ("OK",) and not self.succeeds():
            return False
        for line in await_lines_of(self.node, self.traceparent):
            assert self.expected.items() <= line.items()
            assert sum(int(line[f"{each}_ms"]) for each in STAGES) == int(line["total_ms"])
            if line["status"] == "OK" and statuses == ("OK",):
                assert (int(line["request_bytes"]), int(line["response_bytes"])) == (
                    self.size,
                    len(self.future.result()),
                )
            return (
                line["status"] in statuses
                and line["slowest"] == stage
                and 2 * int(line[f"{stage}_ms"]) > int(line["total_ms"])
            )
        return False


@contextlib.contextmanager
def syncs_held(nodes, path=".seg"):
    for node in nodes:
        (node.dir / "faults").write_text(f"sync {path} 0\nwrite {path} 0\n")
    try:
        yield
    finally:
        for node in nodes:
            (node.dir / "faults").unlink()


def others(node):
    return [other for other in node.cluster.nodes if other is not node]


def check_stage(cluster, role, fault, requests, stage, user="app"):
    """Makes calls to a node with this role during fault(node). The first request is also sent twice more, and then
    times out and is canceled while the fault lasts."""

    def experiment(hold_s):
        node = cluster.wait_leader() if role == "leader" else cluster.followers()[0]
        if not Call(node, *requests[0], user).succeeds():
            return False
        time.sleep(1.1)  # for a new allowance of lines
        with fault(node):
            calls = [Call(node, *request, user) for request in requests]
            expired, canceled = Call(node, *requests[0], user, timeout=0.75 * hold_s), Call(node, *requests[0], user)
            time.sleep(0.75 * hold_s)
            canceled.future.cancel()
            time.sleep(0.25 * hold_s)
        # The client also resets the stream at its deadline, and may be first.
        return (
            all(call.was_slow_in(stage) for call in calls)
            and canceled.was_slow_in(stage, ("Canceled",))
            and expired.was_slow_in(stage, ("DeadlineExceeded", "Canceled"))
            and node
        )

    for attempt in range(20):
        if node := experiment(
            FAULT_S * (1 + attempt % 5)
        ):  # on a slow machine, only a longer fault outlasts the other stages
            assert metric(node, f'slow_calls_total{{stage="{stage}"}}') >= len(requests) + 2
            return
    pytest.fail(f"the log never named the stage {stage}")


@needs_preload
def test_a_slow_disk_of_the_leader_is_sync(three):
    check_stage(three, "leader", lambda node: syncs_held([node]), [PUT, AUDITED_GET], "sync")


@needs_preload
def test_a_slow_disk_of_a_follower_is_sync(three):
    @contextlib.contextmanager
    def fault(node):
        with syncs_held([node]):
            Call(others(node)[0], *PUT).succeeds()  # a linearizable read must wait for this write
            yield

    check_stage(three, "follower", fault, [PUT, AUDITED_GET, GET], "sync")


@needs_preload
def test_slow_disks_everywhere_are_sync_on_the_leader(three):
    """Nothing is committed, so some of the calls are not even in the log yet."""
    check_stage(three, "leader", lambda _: syncs_held(three.nodes), [PUT, AUDITED_GET], "sync")


@needs_preload
def test_the_slow_disks_of_other_members_are_replication(three):
    check_stage(three, "leader", lambda node: syncs_held(others(node)), [PUT, AUDITED_GET], "replication")


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_slow_link_is_replication(three, role):
    check_stage(three, role, lambda _: three.links.held(), [GET, AUDITED_GET, PUT], "replication")


def test_a_streamed_range_is_logged(three):
    """Its response is a single message here, so it can be received like that of a unary call."""
    check_stage(three, "leader", lambda _: three.links.held(), [("RangeStream", GET[1])], "replication")


def test_an_exhausted_share_is_share(three):
    """Three unfinished deletions of ranges use up concurrent_writes. The reads need nothing else from the cluster."""

    @contextlib.contextmanager
    def fault(node):
        with three.links.held():
            request = messages.DeleteRangeRequest(key=b"jobs/a", range_end=b"jobs/b")
            deletions = [Call(node, "DeleteRange", request, "jobs") for _ in range(3)]
            time.sleep(FAULT_S / 4)
            for deletion in deletions:  # they keep their share, but are too short to use up lines
                deletion.future.cancel()
            yield

    check_stage(
        three, "leader", fault, [("Range", messages.RangeRequest(key=b"jobs/k", serializable=True))], "share", "jobs"
    )


def put_many(node, prefix, user):
    puts = [{"request_put": {"key": f"{user}/{prefix}/{i}".encode(), "value": b"v" * 2000}} for i in range(100)]
    return Call(node, "Txn", messages.TxnRequest(success=puts), user).succeeds()


@needs_preload
def test_a_slow_database_is_apply(three):
    @contextlib.contextmanager
    def fault(node):
        with syncs_held([node], ".mdb"):
            for _ in range(3):  # both memtables are then full
                put_many(others(node)[0], "fill", "jobs")
            yield

    check_stage(three, "follower", fault, [GET, AUDITED_GET, PUT], "apply")


def test_a_large_range_is_read_and_the_threshold_is_reloaded(three):
    node = three.nodes[0]
    for i in range(30):
        wait_for(lambda i=i: put_many(node, f"many/{i}", "app"), "a write")
    large = "Range", messages.RangeRequest(key=b"app/many/", range_end=b"app/many0", serializable=True)

    def is_logged_from_json():
        traceparent = new_traceparent()
        with three.links.held():
            Web(node).send(
                "POST", "kv/range", '{"key": "YXBwL2s="}', {"traceparent": traceparent, "Grpc-Timeout": "50m"}
            )
        return [line["method"] for line in await_lines_of(node, traceparent)] == ["/etcdserverpb.KV/Range"]

    try:
        assert reload(node, {**SETTINGS, "log.slow_call_threshold": "1ms"}, client="root")["changed"] == [
            "log.slow_call_threshold"
        ]
        wait_for(lambda: Call(node, *large).was_slow_in("read"), "a slow read")
        wait_for(is_logged_from_json, "the traceparent of an HTTP header")
        reload(node, {**SETTINGS, "log.slow_call_threshold": "0"}, client="root")
        assert not is_logged_from_json()
    finally:
        reload(node, SETTINGS, client="root")


def test_calls_that_wait_by_design_are_not_logged(three):
    node = three.nodes[0]
    channel = node.channels["app"]
    lock = channel.unary_unary("/v3lockpb.Lock/Lock")
    watch = messages.WatchRequest(create_request={"key": b"app/idle"}).SerializeToString()

    def waits_without_a_line():
        traceparent = new_traceparent()
        options = {"timeout": 1.5, "metadata": [("traceparent", traceparent)]}
        request = b"\x0a\x0capp/" + os.urandom(4).hex().encode()  # a LockRequest with a new name
        stream = channel.stream_stream("/etcdserverpb.Watch/Watch")(iter([watch]), **options)
        first, second = lock.future(request, **options), lock.future(request, **options)
        codes = [call.code().name for call in (first, second, stream)]
        Call(node, *GET).succeeds()  # the node has now seen their end
        return sorted(codes) == ["DEADLINE_EXCEEDED", "DEADLINE_EXCEEDED", "OK"] and not any(
            line["method"].endswith(("/Lock", "/Watch")) for line in lines_of(node, traceparent)
        )

    wait_for(waits_without_a_line, "a lock and a watch that are not logged")


def test_status_shows_the_busiest_identities_to_administrators(three):
    """The reads go to another member than the command's endpoint, and leave no trace in the Raft log."""
    endpoint, other, _ = three.nodes

    def status(*options, client="root"):
        return three.strongroom("status", *options, nodes=[endpoint], client=client, check=False)

    def is_listed():
        request = messages.RangeRequest(key=b"jobs/", range_end=b"jobs0", serializable=True)
        for _ in range(50):
            Call(other, "Range", request, "jobs").succeeds()
        busiest = json.loads(status("--busiest", "--json").stdout or "{}").get("busiest", [])
        times = [each["apply_us_per_second"] + each["loop_us_per_second"] for each in busiest]
        assert times == sorted(times, reverse=True)
        # Its rank depends on the earlier tests, and on whose call was running when the machine stalled.
        return any(
            each["name"] == "jobs" and each["calls_per_minute"] > 30 and each["loop_us_per_second"] > 0
            for each in busiest
        )

    wait_for(lambda: put_many(other, "fill", "jobs"), "a write")
    wait_for(is_listed, "the calls of jobs")
    wait_for(lambda: "\njobs " in status("--busiest").stdout.partition("IDENTITY")[2], "the table")
    denied = status("--busiest", client="app")
    assert denied.returncode == 1 and "PERMISSION_DENIED" in denied.stderr and not denied.stdout
    assert "busiest" not in json.loads(status("--json", client="app").stdout)


@needs_preload
def test_the_cause_of_an_exit_is_still_the_last_line(one_node):
    """A disk hangs, and then fails. The calls that have waited for it end while the node stops."""
    [node] = one_node.nodes
    configure(node, {"log.slow_call_threshold": "1ms"})
    node.environment = {**preload("faults"), "STRONGROOM_FAULTS": str(node.dir / "faults")}
    one_node.start()
    with node.channel() as channel, syncs_held([node]):
        node.channels = {"app": channel}
        calls = [Call(node, *PUT) for _ in range(10)]
        time.sleep(FAULT_S)
        (node.dir / "errors").write_text(f"sync .seg {errno.EIO}\nwrite .seg {errno.EIO}\n")
        (node.dir / "errors").replace(node.dir / "faults")
        wait_for(lambda: not Call(node, *PUT).succeeds() and not node.is_running(), "the node to exit")
        assert not any(call.succeeds() for call in calls)
    assert node.wait_exit() == 5
    assert "check the disk" in node.log().splitlines()[-1]
