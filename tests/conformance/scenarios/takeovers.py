# SPDX-License-Identifier: Apache-2.0
"""A client follows its store through new members and takeovers, and follows no other. Each test has its own cluster."""

import contextlib
import pathlib
import shutil
import threading

import pytest

from conformance.proxy import Proxy
from conformance.proxy.messages import bad_gateway
from conformance.store import Store
from harness import failover, members
from harness.auth.users import grant_all_keys
from harness.backup.recover import backdate
from harness.backup.restore import BackedUpCluster
from harness.cluster import WAIT_TIMEOUT_S, Cluster, wait_for
from harness.erasure.cluster import start_with_subjects

OUTAGE_MS = 8 * WAIT_TIMEOUT_S * 1000  # a call that is open during a takeover must outlast all of its steps
ESTABLISHED = "01"  # in /proc/net/tcp


def recover(cluster):
    """Replaces a cluster of one node with a successor that has its records, its certificates, and its address."""
    [node] = cluster.nodes
    assert node.stop() == 0
    old = node.data_dir.rename(node.dir / "old")
    backdate(old)
    cluster.strongroom(
        "cluster", "recover", "--config", node.config_path, "--from-dir", f"{old}={node.master_key_path}"
    )
    cluster.start()


def bootstrap_again(cluster):
    """Replaces a cluster of one node with an empty one that has its certificates and its address."""
    [node] = cluster.nodes
    node.kill()
    shutil.rmtree(node.data_dir)
    cluster.start()


def is_connected(driver, node):
    """Whether the driver has a connection to @node, which shows that its library has discovered that member."""
    process, files = pathlib.Path("/proc", str(driver.process.pid)), set()
    for descriptor in (process / "fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            files.add(str(descriptor.readlink()))
    rows = [line.split() for table in process.glob("net/tcp*") for line in table.read_text().splitlines()[1:]]
    return any(
        row[2].endswith(f":{node.client_port:04X}") and row[3] == ESTABLISHED and f"socket:[{row[9]}]" in files
        for row in rows
    )


def replace_all_members(cluster, driver):
    """Replaces the voter and the standby with nodes at other addresses."""
    old = list(cluster.nodes)
    token = cluster.dir / "m1.token"
    voter = cluster.new_node("m1", "b", token, "primary")
    members.add(cluster, voter, "--token-file", token)
    voter.start()
    cluster.strongroom("member", "wait", "m1")
    standby = members.join_standby(cluster, "t1", "y")
    wait_for(lambda: is_connected(driver, voter) and is_connected(driver, standby), "the discovery of the new members")
    for node in reversed(old):
        cluster.change_access("member", "remove", node.name, "--force")
        node.kill()
        cluster.untrack(node)
    cluster.primary, cluster.secondary = [voter], [standby]
    cluster.wait_ready()


def start_withheld(proxy, client, op, **fields):
    """Starts a write that the cluster applies, and withholds its responses until the test deletes the proxy's rule. So
    only its request ID keeps the next cluster from applying it again."""
    applied = threading.Event()

    def withhold(request):
        response = proxy.forward(request)
        if not response.is_ok:
            return response
        applied.set()
        return bad_gateway()

    proxy.rules[op] = withhold
    write = client.start(op, timeout_ms=OUTAGE_MS, **fields)
    assert applied.wait(WAIT_TIMEOUT_S)
    return write


def start_withheld_put(proxy, client, key):
    return start_withheld(proxy, client, "put", key=key, value=b"")


class Takeovers:
    def test_one_client_survives_new_members_a_promotion_and_a_restore(self, driver, connect, tmp_path):
        deployment = BackedUpCluster(tmp_path, size=1, standbys=1)
        cluster, first = deployment.cluster, deployment.cluster.nodes[0]
        with contextlib.closing(cluster), contextlib.ExitStack() as stack:
            cluster.start()
            client, revisions = connect([first.endpoint], pki=cluster.pki, discover=True), {}

            def put(key):
                revisions[key] = client.put(key=key, value=b"")["revision"]

            put("care/first")
            replace_all_members(cluster, driver)
            put("care/new-members")
            position = client.changes(keys="care/")["position"]

            # A client that discovers the members would bypass a proxy, so the lost responses need a second one.
            [voter], [standby] = cluster.primary, cluster.secondary
            proxy = stack.enter_context(Proxy([voter, standby, first]))
            unlucky = connect(proxy.endpoints, pki=cluster.pki)
            open_puts = {"care/before-promotion": start_withheld_put(proxy, unlucky, "care/before-promotion")}
            deployment.wait_backed_up()
            failover.replicate(cluster)
            failover.lose([voter])
            cluster.untrack(voter)
            del proxy.rules["put"]
            open_puts["care/outage"] = client.start("put", key="care/outage", value=b"", timeout_ms=OUTAGE_MS)
            failover.wait_leaderless([standby])
            failover.promote(cluster)
            revisions |= {key: each.result()["revision"] for key, each in open_puts.items()}

            # The promotion has lost nothing, so the feed continues.
            page = client.changes(keys="care/", position=position)
            assert [change["key"] for change in page["changes"]] == list(open_puts)

            cluster.strongroom("backup", "create")  # a restore reaches back only to the first full backup
            open_puts = {"care/before-restore": start_withheld_put(proxy, unlucky, "care/before-restore")}
            fork = cluster.revision()
            kept = client.changes(keys="care/", position=page["position"])["position"]
            client.put(key="care/lost", value=b"")
            position = client.changes(keys="care/", position=page["position"])["position"]
            deployment.wait_backed_up()
            deployment.end()
            del proxy.rules["put"]
            cluster.nodes = [first]
            first.write_config()  # without the standby that was replaced
            shutil.rmtree(first.data_dir)
            open_puts["care/disaster"] = client.start("put", key="care/disaster", value=b"", timeout_ms=OUTAGE_MS)
            done = deployment.restore("--at", str(fork))
            assert done.returncode == 0, done.stdout + done.stderr
            deployment.start()
            revisions |= {key: each.result()["revision"] for key, each in open_puts.items()}

            error = client.start("changes", keys="care/", position=position).error(kind="replaced")
            assert error["details"] == {"fork_revision": str(fork)}
            page = client.changes(keys="care/", position=kept)
            assert [change["key"] for change in page["changes"]] == ["care/disaster"]
            stored = {
                one["key"]: (one["mod_revision"], one["version"]) for one in client.list(prefix="care/")["records"]
            }
            assert stored == {key: (revision, 1) for key, revision in revisions.items()}
            for each in client, unlucky:
                wait_for(lambda each=each: each.takeovers()["count"] == 2, "one callback for each takeover")

    def test_an_open_erasure_stays_with_its_cluster(self, connect, tmp_path):
        """A takeover can merge an erasure without its request ID. A library cannot know whether this one has."""
        with contextlib.closing(Cluster(tmp_path, 1)) as cluster, Proxy(cluster.nodes) as proxy:
            cluster.nodes[0].grace_period_ms = None
            start_with_subjects(cluster)
            client, request = connect(proxy.endpoints, pki=cluster.pki), {"subject": "person/1/", "reason": "consent"}
            client.put(key="person/1/plan", value=b"")

            # At the same cluster, even a new client can repeat it.
            closed = connect(proxy.endpoints, pki=cluster.pki)
            first = start_withheld(proxy, closed, "erase", **request)
            closed.close()
            first.error(outcome="unknown")
            del proxy.rules["erase"]
            assert connect(proxy.endpoints, pki=cluster.pki).erase(repeat=first.id, **request)["state"] == "hidden"
            client.cancel_erasure(**request)

            erase = start_withheld(proxy, client, "erase", **request)
            recover(cluster)
            del proxy.rules["erase"]
            assert "check the state" in erase.error(kind="outcome_unknown", outcome="unknown")["message"]
            client.cancel_erasure(**request)
            for each in client, connect(proxy.endpoints, pki=cluster.pki):
                for earlier in first, erase:
                    error = each.start("erase", repeat=earlier.id, **request).error(kind="outcome_unknown")
                    assert "check the state" in error["message"]
            assert client.erasure(subject="person/1/")["state"] == "none"

    def test_a_password_without_a_certificate_also_after_a_takeover(self, connect, tmp_path):
        with contextlib.closing(
            Cluster(tmp_path, 1, auth={"client_certificates": "optional", "required": True})
        ) as cluster:
            cluster.pki.client("root")
            cluster.caller, cluster.nodes[0].administrators = "root", ["root"]
            cluster.nodes[0].write_config()
            cluster.start()
            cluster.etcdctl("user", "add", "writer:www")
            grant_all_keys(cluster, "writer", client="root")
            client = connect([cluster.endpoints()], None, cluster.pki, user="writer", password="www")
            client.put(key="care/plan", value=b"rest")
            recover(cluster)
            assert client.get(key="care/plan")["record"]["value"] == b"rest"

    @pytest.mark.parametrize(
        ("replace", "settings"), [(recover, {"no_follow": True}), (bootstrap_again, {})], ids=["no_follow", "unrelated"]
    )
    def test_a_cluster_that_is_not_followed(self, connect, subject, tmp_path, replace, settings):
        with contextlib.closing(Cluster(tmp_path, 1)) as cluster:
            store, key = Store(cluster), f"{subject}plan"
            writer, reader = (connect([cluster.endpoints()], pki=cluster.pki, **settings) for _ in range(2))
            writer.put(key=key, value=b"before")
            position = reader.changes(keys=subject)["position"]
            replace(cluster)

            # A write on the old connection may have arrived, as far as the library can know.
            put, get = writer.start("put", key=key, value=b"misrouted"), reader.start("get", key=key)
            assert put.error()["kind"] in ("replaced", "outcome_unknown")
            get.error(kind="replaced")
            writer.rejected("put", key=key, value=b"misrouted").error(kind="replaced", outcome="not_applied")

            new = connect([cluster.endpoints()], pki=cluster.pki)
            new.put(key=key, value=b"after")
            if replace is recover:  # the recovery has kept the position's revision
                assert new.changes(keys=subject, position=position)["position"] != position
            else:
                new.start("changes", keys=subject, position=position).error(kind="replaced", reason="POSITION_REPLACED")
            assert store.values(key) == ([b"before", b"after"] if replace is recover else [b"after"])
