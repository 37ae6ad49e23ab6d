# SPDX-License-Identifier: Apache-2.0
"""Tests the emergency stop: `strongroom cluster seal` and `strongroom node unseal`."""

import os
import shutil
import signal
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import grpc
import pytest
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from harness import messages, search
from harness.admin import admin
from harness.audit import cluster as audited
from harness.cluster import STRONGROOMD, Cluster, wait_for
from harness.command import Command, cli_json
from harness.encryption.seal import is_sealed, unseal, wait_sealed
from harness.faults import disk
from harness.process import start_managed, wait_notification
from harness.runbook import Runbook, blocks
from harness.runner.soak import SOAK
from harness.settings import configure, reload
from harness.workload import Workload

SEALERS = {"cluster.sealers": ["app"], "audit.enabled": True}
RECORD = "a strictly confidential finding"


def secrets_of(node):
    key = load_pem_private_key(node.cluster.pki.read(f"{node.name}.key"), None)
    return {
        **search.node_keys(node),
        "record": RECORD.encode(),
        "tls": key.private_numbers().private_value.to_bytes(32, "little"),
    }


def open_ports(node):
    """Returns the node's listening and connected client and peer sockets."""
    rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
    return [
        row for row in rows if int(row[1][-4:], 16) in (node.client_port, node.peer_port) and row[3] in ("01", "0A")
    ]


def children(node):
    return [
        int(pid)
        for path in Path(f"/proc/{node.process.pid}/task").glob("*/children")
        for pid in path.read_text().split()
    ]


def wait_entry(node, operation, detail):
    wait_for(
        lambda: any(
            (entry["operation"], entry.get("certificate")) == (operation, node.name) and detail in entry["detail"]
            for entry in audited.search(node.cluster, "--user", node.name, nodes=[node])
        ),
        f"{operation} in the audit",
    )


@pytest.fixture
def three(tmp_path):
    with closing(Cluster(tmp_path, 3)) as cluster:
        for node in cluster.nodes:
            configure(node, SEALERS)
        cluster.start()
        yield cluster


class Timed(Workload):
    """A Workload that records the time of the last response."""

    def __setattr__(self, name, value):
        super().__setattr__(name, value)
        if name in ("reads", "writes"):
            self.last_response_at = time.monotonic()

    def wait_all_failed(self):
        """Waits for a new failure in each thread, which has then recorded all of its earlier responses."""
        self.last_errors.clear()
        wait_for(lambda: len(self.last_errors) == len(self.threads), "a call of each client to fail")


def test_sealed_under_load(three, record_property):
    clients = 32 if SOAK else 1
    slowest = 0
    with Timed(three, clients, clients) as workload:
        for _ in range(10 if SOAK else 1):
            three.put("record", RECORD)
            workload.wait_writes(500 if SOAK else 20)
            secrets = {node: secrets_of(node) for node in three.nodes}
            for node in three.nodes:
                wait_for(lambda: three.can_read(node), f"{node.name} to apply the record")
                assert {"data 1", "tls", "record"} <= set(search.in_memory(node.process.pid, secrets[node]))
                assert open_ports(node)
            began = time.monotonic()
            Runbook(three, "seal", None, REASON="an exercise", STRONGROOM_ENDPOINTS=three.nodes[0].endpoint).run_block(
                blocks("seal")[0]
            )
            for node in three.nodes:
                wait_sealed(node)
                wait_for(lambda: not children(node), "the wiper to exit")
            workload.wait_all_failed()
            last_response_at = workload.last_response_at
            for node in three.nodes:
                assert list(search.in_memory(node.process.pid, {**secrets[node], "control": b"an exercise"})) == [
                    "control"
                ]
                assert not open_ports(node)
                assert "data.mdb" not in subprocess.getoutput(f"ls -l /proc/{node.process.pid}/fd")
                assert admin(node, "/livez")[0] == 200 and "strongroom_sealed 1" in admin(node, "/metrics")[1]
            assert workload.last_response_at == last_response_at
            slowest = max(slowest, last_response_at - began)
            for node in three.nodes:
                unseal(node)
            three.wait_ready()
        workload.wait_writes(20)
    for node in three.nodes:
        workload.check_end(node)
        assert "strongroom_sealed 0" in admin(node, "/metrics")[1]
        wait_entry(node, "node.seal", "by app: an exercise")
        wait_entry(node, "node.unseal", f"by uid {os.getuid()}")
    audited.verify(three)
    assert three.nodes[0].stop() == 0
    record_property("figures", f"{workload.writes} writes; the last response {slowest:.2f} s after the command began")
    assert slowest < 1 or not SOAK  # only a soak run has the machine to itself


def test_a_seal_needs_no_quorum_and_lists_unreachable_nodes(three):
    hung, dead, last = three.nodes
    hung.process.send_signal(signal.SIGSTOP)
    dead.kill()
    with Command(three).start("cluster", "seal", "--timeout", "600", "--user", "root") as command:
        wait_sealed(last)  # while the first endpoint hangs
        hung.kill()
        output, errors = command.communicate()
    assert command.returncode == 1 and b"2 of the nodes MAY STILL BE SERVING" in errors
    assert [line.split(b": ")[:2] for line in output.splitlines()] == [
        [b"n1", b"NOT CONFIRMED"],
        [b"n2", b"NOT CONFIRMED"],
        [b"n3", b"sealed"],
    ]
    (dead.data_dir / "sealed").touch()
    dead.start()
    wait_sealed(dead)
    unseal(last)
    last.kill()  # before there is a quorum
    last.start()
    unseal(dead)
    hung.start()
    three.wait_ready()
    wait_entry(last, "node.seal", "by app")


def test_a_rebuild_keeps_the_seal(three):
    *others, node = three.nodes
    node.kill()
    (node.data_dir / "sealed").write_text("incident 4711")
    (node.data_dir / "audit-spool").write_bytes(
        b"node.unseal_failed".ljust(32, b"\0") + b"before the rebuild".ljust(992, b"\0")
    )
    result = three.strongroom("node", "rebuild", "--config", node.config_path, nodes=others)
    assert "n3 stays sealed" in result.stderr
    node.start()
    wait_sealed(node)
    unseal(node)
    three.wait_ready()
    wait_entry(node, "node.seal", "incident 4711")
    wait_entry(node, "node.unseal", "by uid")
    wait_entry(node, "node.unseal_failed", "before the rebuild")


def test_a_malicious_member_cannot_confirm_for_another(tmp_path):
    with closing(Cluster(tmp_path, 3)) as cluster:
        honest, away, liar = cluster.nodes
        cluster.bootstrap()
        configure(honest, SEALERS)
        honest.start()
        wait_for(honest.status, "its port")
        victim = {
            "id": int(cluster.members([honest])["members"]["n2"]["id"], 16),
            "name": "n2",
            "client_urls": [away.endpoint, f"https://127.0.0.1:{liar.peer_port}"],
        }
        pair = grpc.ssl_server_credentials([(cluster.pki.read("n3.key"), cluster.pki.read("n3.crt"))])

        def pose(port, member):
            def confirm(*_):
                server.stop(10)
                return messages.SealResponse(header={"member_id": member}, members=[victim]).SerializeToString()

            server = grpc.server(
                ThreadPoolExecutor(1),
                [
                    grpc.method_handlers_generic_handler(
                        "strongroom.v1.Node", {"Seal": grpc.unary_unary_rpc_method_handler(confirm)}
                    )
                ],
            )
            server.add_secure_port(f"127.0.0.1:{port}", pair)
            server.start()
            return server

        servers = [pose(liar.client_port, 1), pose(liar.peer_port, victim["id"])]
        result = cluster.strongroom("cluster", "seal", nodes=[honest], check=False)
        for server in servers:
            server.stop(0)
        assert "n2: sealed" in result.stdout and "n2: NOT CONFIRMED" in result.stdout and result.returncode == 1


def test_sealing_is_a_separate_permission(one_node):
    [node] = one_node.nodes
    one_node.pki.client("officer")
    one_node.start()

    def seals(client):
        [result] = cli_json(one_node, "cluster", "seal", client=client, check=False)
        assert result["sealed"] or "cluster.sealers" in result["error"]
        return result["sealed"]

    assert not seals("app") and not seals("n1")
    reload(node, {"cluster.administrators": ["app"], "cluster.sealers": ["officer"]})
    assert not seals("app") and not seals("n1")
    assert one_node.strongroom("cluster", "reload", client="officer", check=False).returncode == 1
    assert seals("officer")
    configure(node, {"cluster.administrators": ["app"]})
    unseal(node)
    one_node.wait_ready()
    assert not seals("officer") and seals("app")


def test_a_node_stays_sealed_until_an_unseal_succeeds(one_node):
    [node] = one_node.nodes
    one_node.start()
    one_node.put("record", RECORD)
    secrets = secrets_of(node)
    node.config_path.write_text("half: [")
    node.process.send_signal(signal.SIGUSR2)
    wait_for(lambda: 'msg="sealed"' in node.log(), "a seal without a configuration")
    node.write_config()
    wait_sealed(node)
    assert "in use" in node.run_once().stderr
    for end in (node.stop, node.kill):
        assert not end()
        node.start()
        wait_sealed(node)

    def fails():
        return Command(one_node).fails(1, "node", "unseal", "--config", node.config_path)

    away = node.master_key_path.rename(node.dir / "away")
    assert str(node.master_key_path) in fails()
    one_node.strongroom("key", "generate", "master", "--out", node.master_key_path)
    assert "stays sealed" in fails()
    away.replace(node.master_key_path)
    node.config_path.write_text(
        node.config_path.read_text().replace(
            f"file: {node.master_key_path}", f"command: until test -e {away}; do sleep 0.1; done; false"
        )
    )
    with Command(one_node).start("node", "unseal", "--config", node.config_path) as command:
        wait_for(lambda: is_sealed(node, "unsealing"), "the node to report that it is unsealing")
        away.touch()
        assert command.wait() == 1
    node.write_config()
    with socket.create_server((node.address, node.peer_port)):  # the unseal fails after it has loaded the keys
        assert "in use" in fails()
    wait_for(lambda: 'msg="sealed"' in node.log().partition("in use")[2], "a new seal")
    assert not search.in_memory(node.process.pid, secrets)
    for was_sealed in (True, False):
        assert cli_json(one_node, "node", "unseal", "--config", node.config_path)[0]["was_sealed"] == was_sealed
    assert node.stop() == 0
    one_node.start()
    assert one_node.get("record") == RECORD


def test_the_admin_port_opens_if_the_configuration_is_repaired_just_before_an_unseal(one_node):
    [node] = one_node.nodes
    one_node.start()
    go, valid = node.dir / "go", node.config_path.read_text()
    node.config_path.write_text("half: [")
    node.process.send_signal(signal.SIGUSR2)
    wait_for(lambda: "setup is incomplete" in node.log(), "a seal without a configuration")
    # The test can end, and its directory be removed, before the command has seen the file.
    command = f"while test -d {node.dir} && test ! -e {go}; do sleep 0.1; done; false"
    node.config_path.write_text(valid.replace(f"file: {node.master_key_path}", f"command: {command}"))
    with Command(one_node).start("node", "unseal", "--config", node.config_path):
        wait_for(lambda: is_sealed(node, "unsealing"), "the node to report that it is unsealing")
        go.touch()


def test_a_seal_works_under_systemd_after_an_upgrade_with_a_hung_target(one_node, monkeypatch):
    [node] = one_node.nodes
    binary = shutil.copy(STRONGROOMD, node.dir)
    monkeypatch.setattr("harness.cluster.STRONGROOMD", Path(binary))
    one_node.strongroom("key", "generate", "recovery", "--out", node.dir / "recovery")
    node.backup = {
        "recovery_keys": [node.dir / "recovery"],
        "targets": [{"name": "far", "url": "s3://bucket/x", "region": "far", "credentials_command": "sleep 600"}],
    }
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        start_managed(node, manager)
        wait_for(lambda: wait_notification(manager, "") or children(node), "the command for credentials")
        os.unlink(binary)
        node.process.send_signal(signal.SIGUSR2)
        wait_notification(manager, "STATUS=sealed")
        wait_notification(manager, "WATCHDOG=1")
        wait_for(lambda: not children(node), "the command to be killed")
        assert Path(f"/proc/{node.process.pid}/comm").read_text() == "strongroomd\n"


def test_a_seal_works_with_a_hung_disk(one_node):
    if disk.missing() or b"san_init" in STRONGROOMD.read_bytes():
        pytest.skip(disk.missing() or "a sanitized build has no wiper")
    [node] = one_node.nodes
    with closing(disk.Disk(node.data_dir)) as volume, closing(one_node):
        configure(node, {**SEALERS, "unstable.log_segment_bytes": 1 << 20})
        one_node.start()
        key = {"data": search.data_keys(node)[1]}
        assert search.in_memory(node.process.pid, key)
        with Workload(one_node) as workload:
            workload.wait_writes(20)
            volume.freeze()
            try:
                one_node.strongroom("cluster", "seal")
                [wiper] = children(node)  # it shares the old memory
                wait_for(lambda: not open_ports(node), "closed connections")
                wait_for(lambda: not search.in_memory(wiper, key), "the key to be wiped")
            finally:
                volume.thaw()
            wait_sealed(node)
            unseal(node)
            workload.wait_writes(20)
        workload.check_end(node)
