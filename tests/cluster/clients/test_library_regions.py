# SPDX-License-Identifier: Apache-2.0
"""Tests libstrongroom with standbys, through a switchover, and through a promotion."""

import concurrent.futures
import contextlib
import json
import os
import subprocess
import sys

import pytest

from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.failover import promote
from harness.library import python
from harness.library.client import PREFIX, STALE, Repeating, connect, is_from
from harness.library.relay import Relay
from harness.settings import configure

SETTINGS = {"auth.client_certificates": "optional", "auth.required": True, "cluster.administrators": ["root"]}
PASSWORD = {"user": "nurse", "password": "secret"}
PASSWORD_ONLY = {**PASSWORD, "certificate": None, "private_key": None}

FOLLOWER = """
import asyncio, contextvars, queue, strongroom

async def main():
    messages, contexts = queue.Queue(), asyncio.Queue()

    async def check(_):
        await aio.get("python")
        contexts.put_nowait(contextvars.copy_context())

    aio = strongroom.AsyncClient(timeout=60, on_promoted=check)
    with strongroom.Client(region="secondary", timeout=60, on_promoted=messages.put) as client:
        client.put("python", "before")
        with strongroom.on_behalf_of("first-user"):
            await aio.get("python")
        print("ready", flush=True)
        print(await asyncio.to_thread(messages.get, timeout=60))
        assert not await asyncio.wait_for(contexts.get(), 60), "on_promoted has the end user of the first call"
        client.put("python", "after")

asyncio.run(main())
"""


@pytest.fixture
def stack():
    with contextlib.ExitStack() as made:
        yield made


def make_cluster(stack, directory, size):
    cluster = stack.enter_context(contextlib.closing(Cluster(directory, size, standbys=size)))
    cluster.pki.client("root")
    cluster.caller = "root"
    return cluster


def start(cluster):
    for node in cluster.nodes:
        configure(node, SETTINGS)
    cluster.start()
    admin(cluster, "role", "add", "care")
    cluster.etcdctl("user", "add", "nurse:secret", nodes=cluster.primary)
    admin(cluster, "role", "grant-permission", "care", "readwrite", "care/", "--prefix")
    admin(cluster, "user", "grant-role", "nurse", "care")


def admin(cluster, *words, **options):
    return cluster.strongroom(*words, client="root", **options)


def open_client(stack, cluster, nodes, **config):
    identity = {"certificate": cluster.pki.path("root.crt"), "private_key": cluster.pki.path("root.key")}
    return stack.enter_context(connect(cluster, nodes, **{**identity, **config}))


def is_from_any(result, nodes):
    return any(is_from(result, node) for node in nodes)


def test_standbys_serve_only_local_stale_reads_and_a_switchover_fails_no_call(stack, tmp_path):
    cluster = make_cluster(stack, tmp_path, 3)
    start(cluster)
    remote = open_client(stack, cluster, cluster.secondary, **PASSWORD_ONLY)
    local = open_client(stack, cluster, cluster.primary[:1], region="secondary")
    for client in remote, local:
        assert is_from_any(client.put("care/a", "1"), cluster.primary)
        assert is_from_any(client.get("care/a"), cluster.primary)
    assert is_from_any(remote.get("care/a", flags=STALE, expect=None), cluster.primary)
    wait_for(lambda: is_from_any(local.get("care/a", flags=STALE, expect=None), cluster.secondary), "a local read")

    # The command addresses a standby for its member list, and otherwise behaves like the library.
    standby = cluster.secondary[:1]
    status = json.loads(admin(cluster, "member", "list", "--json", nodes=standby).stdout)
    assert int(status["member_id"], 16) == standby[0].status().header.member_id
    assert admin(cluster, "get", "care/a", nodes=standby).stdout.strip() == "1"
    assert all(node.name in admin(cluster, "cluster", "reload", nodes=standby).stdout for node in cluster.nodes)

    local.watch("care/n")
    lease = local.acquire("care/lock", ttl=600).lease
    with Repeating(lambda: remote.counter_add("care/n")) as adding:
        admin(cluster, "cluster", "switchover", "--region", "secondary")
        adding.wait_more()
    count = len(adding.times)
    assert local.values(count) == [str(n + 1) for n in range(count)]
    # A former voter forwards calls until the next probe shows its role.
    wait_for(lambda: is_from_any(local.put("care/a", "2", fence=True), cluster.secondary), "a write to a new voter")
    local.lease_wait(id=lease, timeout_ms=10, expect="TIMEOUT")

    # Without the voters, only a client in the standbys' region can read.
    home = open_client(stack, cluster, cluster.nodes, region="primary")
    wait_for(lambda: is_from_any(home.get("care/a", flags=STALE), cluster.primary), "a read from a former voter")
    wait_for(
        lambda: all(
            admin(cluster, "member", "list", nodes=[node]).stdout.count(" standby ") == 3 for node in cluster.primary
        ),
        "the new roles",
    )
    for node in cluster.secondary:
        node.kill()
    home.get("care/a", flags=STALE)
    wait_for(lambda: local.get("care/a", flags=STALE, timeout_ms=300, expect=None).code == "TIMEOUT", "a timeout")
    stale = ("get", "care/a", "--stale")
    assert admin(cluster, *stale, env={"STRONGROOM_REGION": "primary"}).stdout.strip() in ("1", "2")
    assert admin(cluster, *stale, "--timeout", "1", check=False).returncode != 0


def test_clients_leave_a_predecessor_that_still_serves(stack, tmp_path):
    cluster = make_cluster(stack, tmp_path, 1)
    (old,), (new,) = cluster.primary, cluster.secondary
    links = []
    for node, other in (old, new), (new, old):
        links.append(stack.enter_context(Relay(other.peer_port)))
        node.address_overrides = [{"name": other.name, "peer_address": links[-1].config["endpoints"].split("//")[1]}]
    start(cluster)

    # No client is configured with the standby's address, except the one that must not return through the old one.
    kept, erased, unleased, overtaking, previous = (
        open_client(stack, cluster, [old], follows_successor=True) for _ in range(5)
    )
    both = open_client(stack, cluster, cluster.nodes, follows_successor=True, follows=True)
    staying, unused = (open_client(stack, cluster, [old], no_follow=True) for _ in range(2))
    script = stack.enter_context(
        subprocess.Popen(
            [sys.executable, "-c", FOLLOWER],
            stdout=subprocess.PIPE,
            text=True,
            env={**cluster.environment([old], "root"), "PYTHONPATH": os.fspath(python.package())},
        )
    )
    stack.callback(script.kill)
    assert script.stdout.readline() == "ready\n"

    staying.put("care/a", "replicated")
    added = kept.counter_add("care/n")
    kept.watch("care/a")
    leases = {kept: kept.acquire("care/kept", ttl=600).lease}
    previous.acquire("care/passed", ttl=600)
    erased.blob_create("care/blob", ttl=600)
    overtaking.get("care/a")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        acquiring = pool.submit(overtaking.acquire, "care/passed", ttl=600)
        wait_for(lambda: len(both.get("care/passed/", flags=PREFIX).records) == 2, "the second candidate")
        revision = both.put("care/last", "").revision
        wait_for(lambda: new.status().header.revision >= revision, "replication")
        for link in links:
            link.lead_to(None)
        previous.release()
        leases[overtaking] = acquiring.result().lease

    leases[unleased] = unleased.lease_grant(ttl=600).lease
    leases[erased] = erased.acquire("care/erased", ttl=600).lease
    before = both.get("care/a").revision
    erased.blob_write(value="x" * (1 << 20))
    wait_for(lambda: both.get("care/a").revision > before, "the chunk")
    lost = kept.put("care/a", "lost")
    logged_in = [
        open_client(stack, cluster, [old], follows_successor=True, **login) for login in (PASSWORD, PASSWORD_ONLY)
    ]
    for client in logged_in:
        client.get("care/a")

    promote(cluster, "--force")
    for client in kept, erased, unleased, overtaking, both:
        wait_for(lambda client=client: client.replacements().number == 1, "the callback")
    assert "successor" in script.communicate(timeout=WAIT_TIMEOUT_S)[0] and script.returncode == 0
    assert cluster.get("care/a", nodes=[old]) == "lost"
    assert cluster.get("python", nodes=[new]) == "after"

    assert kept.get("care/a", flags=STALE).records[0].value == "replicated"
    kept.next(expect="COMPACTED")
    assert kept.counter_add("care/n", repeat=added.request_id).revision == added.revision
    assert kept.put("care/a", "lost", repeat=lost.request_id, fence=True).revision > lost.revision + 10**6
    kept.lease_wait(id=leases.pop(kept), timeout_ms=10, expect="TIMEOUT")
    for client in erased, overtaking:
        client.put("care/a", "fenced", fence=True, expect="EXPIRED")
    for client, lease in leases.items():
        client.lease_wait(id=lease, expect="EXPIRED")
    erased.blob_commit(expect="EXPIRED")

    wait_for(lambda: staying.get("care/a", expect=None).code == "REPLACED", "the client with no_follow to fail")
    assert "promotion" in staying.put("care/a", "doomed", expect="REPLACED").message

    # Even a client that follows any replacement does not return.
    new.kill()
    both.get("care/a", timeout_ms=4000, expect="TIMEOUT")

    # The tokens of these clients were among the lost writes, so they recognize the successor only after a login.
    old.kill()
    new.start()
    assert is_from(unused.get("care/a"), new)  # it had no result to lose
    for client in *logged_in, both:
        assert is_from(client.put("care/a", "moved"), new)
        wait_for(lambda client=client: client.replacements().number == 1, "the callback")
