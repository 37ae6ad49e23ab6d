# SPDX-License-Identifier: Apache-2.0
"""Tests libstrongroom against one node: broken connections, certificates, and tokens."""

import contextlib
import os
import re
import shutil
import time
import urllib.request

import pytest

from harness.auth.users import ROOT, setup_users
from harness.cluster import Cluster, Pki, free_port, wait_for
from harness.library.client import FAIL_FAST, PREFIX, TRY, connect, identity
from harness.library.relay import Relay
from harness.runner.soak import SOAK


@pytest.fixture(scope="module")
def single(tmp_path_factory):
    with contextlib.closing(Cluster(tmp_path_factory.mktemp("single"), 1)) as cluster:
        cluster.start()
        yield cluster


@pytest.fixture
def relay(single):
    with Relay(single.nodes[0].client_port) as made:
        yield made


@pytest.fixture
def client(single, relay):
    with connect(single, **relay.config) as made:
        made.status()
        yield made


@contextlib.contextmanager
def cut_off(relay):
    port = relay.port
    relay.lead_to(None)
    yield
    relay.lead_to(port)


def test_a_quiet_watch_causes_few_probes(single, client):
    def probes():
        with urllib.request.urlopen(f"http://127.0.0.1:{single.nodes[0].admin_port}/metrics") as page:
            return int(re.search(rb'calls_total{method="[\w./]+/MemberStatus",code="OK"} (\d+)', page.read())[1])

    client.watch("quiet")
    before, started = probes(), time.monotonic()
    client.next(timeout_ms=3000, expect="TIMEOUT")
    assert probes() - before <= 2 * (time.monotonic() - started)


def test_a_client_behind_a_load_balancer_leaves_a_node_without_a_leader(cluster):
    lone, *others = cluster.nodes
    lone.kill()
    # Restart the node with no working peer link in either direction.
    lone.address_overrides = [{"name": other.name, "peer_address": f"127.0.0.1:{free_port()}"} for other in others]
    config = lone.config()
    config["peer"]["listen"] = f"127.0.0.1:{free_port()}"
    lone.write_config(config)
    lone.start()
    wait_for(lone.status, "the isolated node to start")
    with Relay(lone.client_port) as balancer, connect(cluster, **balancer.config) as client:
        client.status()
        balancer.port = others[0].client_port  # for new connections only
        client.put("k", "1")


# ---- Broken connections ----


def test_an_outcome_stays_unknown_until_a_retry_gets_a_response(single, relay, client):
    relay.spoil = lambda _: b""
    # The write must reach the node and be proposed before its deadline cancels it.
    unknown = client.put("once", "1", timeout_ms=3000, expect="OUTCOME_UNKNOWN")
    wait_for(lambda: single.get("once") == "1", "the write")
    revision = single.revision()
    with cut_off(relay):
        for flags in (0, FAIL_FAST):
            again = client.put(
                "once", "1", repeat=unknown.request_id, timeout_ms=50, flags=flags, expect="OUTCOME_UNKNOWN"
            )
            assert again.request_id == unknown.request_id
        client.put("never", timeout_ms=50, expect="TIMEOUT")
    with connect(single) as other:
        other.put("once", "2")
        assert other.put("once", "1", repeat=unknown.request_id).revision == revision
    assert single.get("once") == "2"


@pytest.mark.parametrize("call, code", [("put", "OK"), ("counter_add", "TIMEOUT"), ("journal_append", "TIMEOUT")])
def test_a_request_id_is_valid_for_nine_minutes_and_many_retries(client, call, code):
    def aged(minutes):
        """Returns a request ID of the given age that the cluster has never received."""
        date = int((time.time() - minutes * 60) * 1000).to_bytes(6, "big")
        return [*date, *client.put("other").request_id[6:]]

    write = getattr(client, call)
    result = write(call, repeat=aged(9.1), expect="OUTCOME_UNKNOWN")
    assert not any(result.request_id) and "read" in result.hint.lower()
    client.get(call, expect="NOT_FOUND")
    young = aged(8)
    for _ in range(2):
        write(call, repeat=young, expect=code)
    assert [record.version for record in client.get(call, expect=None).records] == ([1] if code == "OK" else [])


def test_a_watch_reports_compaction(single, relay, client):
    client.put("c/gone")
    client.watch("c/", flags=PREFIX)
    with cut_off(relay), connect(single) as other:
        other.delete("c/gone")
        revision = other.put("c/new", "1").revision
        single.etcdctl("compaction", str(revision))
    assert client.next(expect="COMPACTED").revision == revision


def test_records_below_the_lock_name_are_rejected(client):
    client.put("person/1/name", "Ann")
    for flags in (TRY, 0):
        assert "record below it" in client.acquire("person/1", ttl=600, flags=flags, expect="INVALID").message
    wait_for(lambda: len(client.get("person/1/", flags=PREFIX).records) == 1, "the deletion of the candidates' keys")


def test_an_outage_is_not_reported_as_a_held_lock(single, relay, client):
    with connect(single) as holder:
        holder.acquire("held", ttl=600)
        assert client.acquire("held", ttl=600, flags=TRY, expect="UNAVAILABLE").count == 1
        wait_for(
            lambda: client.acquire("held", ttl=600, timeout_ms=1000, expect=None).count == 1, "a timeout in the queue"
        )
    with cut_off(relay):
        failed = client.acquire("free", ttl=600, timeout_ms=300, expect=None)
    assert failed.code in ("TIMEOUT", "UNAVAILABLE") and failed.count == 0


def test_a_disconnected_lock_holder_is_notified_and_fenced(single, relay, client):
    lease = client.acquire("lock", ttl=5).lease  # the lease must outlast the acquisition
    with cut_off(relay), connect(single) as other:
        other.acquire("lock", ttl=60)
        client.lease_wait(id=lease, expect="EXPIRED")
    client.put("fenced", fence=True, expect="EXPIRED")
    client.get("fenced", expect="NOT_FOUND")


def test_no_call_ignores_a_fence(client):
    client.acquire("own-lock", ttl=60)
    for call in client.range, client.watch, client.blob_create, client.acquire:
        assert call("other", ttl=60, fence=True, expect="INVALID").message == "this call cannot be fenced"
    client.blob_create("blob")
    client.blob_write(value="x", fence=True, expect="INVALID")
    client.put("under-own-lock", fence=True)
    client.release(fence=True)
    client.put("under-own-lock", fence=True, expect="EXPIRED")


def test_reconnects_leak_no_resources(relay, client, record_property):
    def after(reconnects):
        """Returns the minimum usage over the last rounds, because any one round may see a half-open connection."""
        usage = []
        for _ in range(reconnects):
            relay.lead_to(relay.port)
            number = client.counter_add("reconnects").number
            assert client.values(1) == [str(number)]
            usage.append(
                [
                    client.heap().number,
                    *(len(os.listdir(f"/proc/{client.process.pid}/{what}")) for what in ("fd", "task")),
                ]
            )
        return [min(column) for column in zip(*usage[-10:])]

    count = 10_000 if SOAK else 300
    client.watch("reconnects")
    client.lease_grant(ttl=30)
    before, now = after(30), after(count)
    record_property("figures", f"heap, descriptors, threads: {before}; {count} later: {now}")
    assert relay.accepted > count
    assert now[0] < before[0] + (32 << 10)  # a few more calls may be kept as spares
    assert now[1:] == before[1:]


# ---- Certificates, cluster identity, and logins ----


def connect_error(client):
    result = client.put("rejected", flags=FAIL_FAST, expect="UNAVAILABLE")
    assert "127.0.0.1" in result.message and result.hint
    return result.message


def test_certificate_errors_name_their_cause(single, tmp_path):
    with connect(single, ca=Pki(tmp_path / "other").path("ca.crt")) as client:
        assert "certificate" in connect_error(client)
        assert "certificate" in client.get("k", timeout_ms=100, expect="TIMEOUT").message
    with connect(single, certificate=None, private_key=None) as client:
        assert "certificate required" in connect_error(client)
    with connect(single, endpoints=f"[::ffff:127.0.0.1]:{single.nodes[0].client_port}") as client:
        assert "mismatch" in connect_error(client)


def test_replaced_certificates_are_reloaded(single, relay, tmp_path):
    own = Pki(tmp_path / "own")
    own.client("app")
    with connect(single, **relay.config, **identity(own)) as client:
        for file in ("ca.crt", "app.crt", "app.key"):
            connect_error(client)
            shutil.copy(single.pki.path(file), own.dir)
        client.put("replaced")


def test_an_address_that_leads_to_another_cluster_is_not_used(single, relay, client, tmp_path):
    with contextlib.closing(Cluster(tmp_path, 1, name="other")) as other:
        shutil.copytree(single.pki.dir, other.pki.dir, dirs_exist_ok=True)
        other.start()
        relay.lead_to(other.nodes[0].client_port)
        wait_for(
            lambda: "another cluster" in client.put("misrouted", timeout_ms=100, expect=None).message, "the reason"
        )
        assert other.revision() == 1
    relay.lead_to(single.nodes[0].client_port)
    client.put("home")


@pytest.fixture(scope="module")
def with_auth(tmp_path_factory):
    with contextlib.closing(
        Cluster(tmp_path_factory.mktemp("auth"), 1, auth={"token_max_age": "2s", "max_login_attempts": 4})
    ) as cluster:
        cluster.start()
        setup_users(cluster)
        yield cluster


def earliest_expiry(cluster, lease):
    """Returns a monotonic time in seconds, before which @lease does not expire."""
    queried_at = time.monotonic()
    return queried_at + cluster.etcdctl_json(*ROOT, "lease", "timetolive", f"{lease:x}")["ttl"]


def test_tokens_are_renewed(with_auth):
    with (
        connect(with_auth, user="writer", password="www") as writer,
        connect(with_auth, user="reader", password="rrr") as reader,
    ):
        reader.watch("care/n")
        lease = writer.lease_grant(ttl=30).lease  # a short one would expire whenever the machine stalls
        first_expiry = time.monotonic() + 30
        writer.counter_add("care/n")
        wait_for(
            lambda: earliest_expiry(with_auth, lease) > first_expiry + 4,
            "a keep-alive after the first token has expired",
        )
        writer.lease_wait(id=lease, timeout_ms=1, expect="TIMEOUT")
        writer.counter_add("care/n")
        assert reader.values(2) == ["1", "2"]
        with_auth.etcdctl(*ROOT, "user", "passwd", "writer", "--interactive=false", stdin="new\n")
        writer.put("care/n", expect="UNAUTHENTICATED")
        writer.set_password(password="new")
        writer.counter_add("care/n")
        assert reader.values(1) == ["3"]


def test_a_wrong_password_does_not_lock_its_user_out(with_auth):
    with connect(with_auth, user="reader", password="mistaken") as client:
        for _ in range(50):
            assert "mistaken" not in str(client.get("care/none", expect="UNAUTHENTICATED"))
            time.sleep(0.2 if SOAK else 0.01)
        client.set_password(password="rrr")
        client.get("care/none", expect="NOT_FOUND")
