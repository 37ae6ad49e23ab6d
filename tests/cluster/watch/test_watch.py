# SPDX-License-Identifier: Apache-2.0
"""Tests watches with real clients, including during node failures."""

import queue
import re
import subprocess
import threading

import etcd3
import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import LONG_TIMEOUT_S, WAIT_TIMEOUT_S, wait_for


class Watch:
    """One Watch stream. A thread queues its responses."""

    def __init__(self, node, **create):
        self.channel = node.channel()
        self.requests = queue.Queue()
        self.responses = queue.Queue()
        self.call = rpc_pb2_grpc.WatchStub(self.channel).Watch(iter(self.requests.get, None))
        self.create(**create)
        threading.Thread(target=self._read, daemon=True).start()

    def create(self, **create):
        self.requests.put(rpc_pb2.WatchRequest(create_request=rpc_pb2.WatchCreateRequest(**create)))

    def _read(self):
        try:
            for response in self.call:
                self.responses.put(response)
        except grpc.RpcError as error:
            self.responses.put(error)

    def next(self):
        response = self.responses.get(timeout=WAIT_TIMEOUT_S)
        assert not isinstance(response, grpc.RpcError), response
        return response

    def events_until(self, revision):
        """Returns all events up to this revision, as (revision, key, value)."""
        events = []
        while not events or events[-1][0] < revision:
            events += [(event.kv.mod_revision, event.kv.key, event.kv.value) for event in self.next().events]
        return events

    def close(self):
        self.call.cancel()
        self.channel.close()


class Ctl:
    """Runs `etcdctl watch` and reads its output line by line."""

    def __init__(self, cluster, *arguments, **options):
        self.process = subprocess.Popen(
            cluster.etcdctl_command("watch", *arguments, **options),
            text=True,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env={"ETCDCTL_API": "3", "PATH": "/usr/bin:/bin"},
        )
        self.lines = queue.Queue()
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self):
        for line in self.process.stdout:
            self.lines.put(line.rstrip("\n"))

    def expect(self, *lines):
        for line in lines:
            assert self.lines.get(timeout=WAIT_TIMEOUT_S) == line

    def send(self, line):
        self.process.stdin.write(line + "\n")
        self.process.stdin.flush()

    def close(self):
        self.process.kill()
        self.process.wait()


def test_etcdctl_watch(shared):
    first = shared.etcdctl_json("put", "w/a", "1")["header"]["revision"]
    shared.put("w/b", "2")
    ctl = Ctl(shared, "w/", "--prefix", "--prev-kv", f"--rev={first}", nodes=[shared.nodes[1]])
    ctl.expect("PUT", "w/a", "1")
    ctl.expect("PUT", "w/b", "2")
    shared.put("w/a", "3")
    ctl.expect("PUT", "w/a", "1", "w/a", "3")
    shared.put("other", "4")
    shared.etcdctl("del", "w/b")
    ctl.expect("DELETE", "w/b", "2", "w/b", "")
    ctl.close()


def test_etcdctl_progress(shared):
    ctl = Ctl(shared, "-i")
    first = shared.etcdctl_json("put", "i", "1")["header"]["revision"]
    ctl.send(f"watch i --rev={first}")
    ctl.expect("PUT", "i", "1")
    last = shared.revision()
    revisions = []

    def has_progress():
        ctl.send("progress")  # there is no response until the watcher is in sync
        while not ctl.lines.empty():
            revisions.append(int(re.fullmatch(r"progress notify: (\d+)", ctl.lines.get())[1]))
        return revisions and revisions[-1] >= last

    wait_for(has_progress, "a progress notification")
    assert revisions == sorted(revisions)
    ctl.close()


# The library's thread tries to watch again when the client is closed.
@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
def test_python_etcd3(shared):
    pki = shared.pki
    client = etcd3.client(
        host="127.0.0.1",
        port=shared.nodes[2].client_port,
        ca_cert=pki.path("ca.crt"),
        cert_cert=pki.path("app.crt"),
        cert_key=pki.path("app.key"),
        timeout=WAIT_TIMEOUT_S,
    )
    events, cancel = client.watch_prefix("pw/")
    client.put("pw/a", "1")
    client.put("pw/b", "2")
    client.delete("pw/a")
    got = [next(events) for _ in range(3)]
    assert [(type(event).__name__, event.key, event.value) for event in got] == [
        ("PutEvent", b"pw/a", b"1"),
        ("PutEvent", b"pw/b", b"2"),
        ("DeleteEvent", b"pw/a", b""),
    ]
    cancel()
    with pytest.raises(StopIteration):
        next(events)
    client.close()


def test_compacted(shared):
    first = shared.etcdctl_json("put", "cw", "1")["header"]["revision"]
    last = shared.etcdctl_json("put", "cw", "2")["header"]["revision"]
    shared.etcdctl("compaction", str(last))
    for node in shared.nodes:
        # A compaction has no revision of its own. A linearizable read shows that the node has applied it.
        wait_for(lambda node=node: shared.can_read(node), "the node to apply the compaction")
        watch = Watch(node, key=b"cw", start_revision=first)
        assert watch.next().created
        canceled = watch.next()
        assert canceled.canceled and canceled.compact_revision == last
        watch.create(key=b"cw", start_revision=last)
        assert watch.next().created
        assert [event.kv.value for event in watch.next().events] == [b"2"]
        watch.close()


def test_no_event_is_lost_when_the_leader_dies(cluster):
    """Watches on the surviving nodes continue, with no missing, duplicated, or reordered events."""
    leader = cluster.wait_ready()
    others = [node for node in cluster.nodes if node is not leader]
    watches = [Watch(node, key=b"n/", range_end=b"n0", start_revision=1) for node in others]
    written = {}
    stop = threading.Event()

    def write():
        number = 0
        while not stop.is_set():
            number += 1
            key = b"n/%d" % (number % 7)
            with others[number % 2].channel() as channel:
                kv = rpc_pb2_grpc.KVStub(channel)
                while not stop.is_set():
                    try:
                        response = kv.Put(rpc_pb2.PutRequest(key=key, value=b"%d" % number), timeout=5)
                        written[response.header.revision] = (key, b"%d" % number)
                        break
                    except grpc.RpcError:
                        pass  # if the put took effect, both watches see it twice

    writer = threading.Thread(target=write)
    writer.start()
    wait_for(lambda: len(written) > 50, "writes")
    leader.kill()
    before = len(written)
    wait_for(lambda: len(written) > before + 50, "writes with another leader")
    leader.start()
    before = len(written)
    wait_for(lambda: len(written) > before + 50, "writes with all nodes")
    stop.set()
    writer.join()
    last = max(written)
    seen = [watch.events_until(last) for watch in watches]
    assert seen[0] == seen[1]
    revisions = [revision for revision, _, _ in seen[0]]
    assert revisions == sorted(set(revisions))
    by_revision = {revision: (key, value) for revision, key, value in seen[0]}
    for revision, change in written.items():
        assert by_revision[revision] == change
    late = Watch(leader, key=b"n/", range_end=b"n0", start_revision=1)
    assert late.events_until(last) == seen[0]
    for watch in [*watches, late]:
        watch.close()


def memory_of(node):
    """Returns the node's anonymous resident memory in MiB."""
    with open(f"/proc/{node.process.pid}/status", encoding="ascii") as status:
        return int(re.search(r"RssAnon:\s+(\d+)", status.read())[1]) / 1024


def test_a_watcher_that_does_not_read(one_node, record_property):
    """A million events (250 MB) are written. The node does not buffer them, and the watcher gets them all once it
    reads."""
    events = 1000000
    one_node.start()
    node = one_node.nodes[0]
    channels = [node.channel(), node.channel()]
    requests = queue.Queue()
    requests.put(rpc_pb2.WatchRequest(create_request=rpc_pb2.WatchCreateRequest(key=b"m", range_end=b"n")))
    call = rpc_pb2_grpc.WatchStub(channels[0]).Watch(iter(requests.get, None))
    assert next(call).created
    kv = rpc_pb2_grpc.KVStub(channels[1])

    txn = rpc_pb2.TxnRequest(
        success=[
            rpc_pb2.RequestOp(request_put=rpc_pb2.PutRequest(key=b"m%03d" % key, value=bytes(200)))
            for key in range(100)
        ]
    )

    def put(count):
        """Writes `count` keys: 100 per transaction, 20 transactions at a time."""
        for _ in range(count // 2000):
            for call in [kv.Txn.future(txn, timeout=LONG_TIMEOUT_S) for _ in range(20)]:
                call.result()

    put(events // 5)  # until the memtables reach their full size
    before = memory_of(node)
    most = 0
    for _ in range(8):
        put(events // 10)
        most = max(most, memory_of(node))
    got = 0
    revision = 0
    for response in call:
        for event in response.events:
            assert event.kv.mod_revision >= revision
            revision = event.kv.mod_revision
        got += len(response.events)
        if got == events:
            break
    record_property("figures", f"{before:.0f} MiB after a fifth of the events, then {most:.0f}")
    assert most < before + 100
    call.cancel()
    for channel in channels:
        channel.close()


def test_an_idle_watch_frees_the_buffer_of_its_largest_message(one_node):
    one_node.start()
    node = one_node.nodes[0]
    with node.channel() as channel:
        rpc_pb2_grpc.KVStub(channel).Put(rpc_pb2.PutRequest(key=b"large", value=bytes(1 << 20)))
        request = rpc_pb2.WatchRequest(create_request=rpc_pb2.WatchCreateRequest(key=b"large", start_revision=1))
        before = memory_of(node)
        calls = []
        for _ in range(100):
            calls.append(rpc_pb2_grpc.WatchStub(channel).Watch(iter([request])))
            assert next(calls[-1]).created and len(next(calls[-1]).events) == 1
        assert memory_of(node) < before + 50
