# SPDX-License-Identifier: Apache-2.0
"""Tests the network commands of `strongroom` and their error messages."""

import json
import pathlib
import re
import shutil
import subprocess
from concurrent import futures

import grpc
import pytest

from harness.cluster import ROOT, WAIT_TIMEOUT_S, Pki, free_port, wait_for
from harness.command import Command
from harness.errors import abort
from harness.faults import disk
from harness.faults.repair import turn_off_repairs


def test_status(shared):
    leader = shared.wait_leader()
    status = json.loads(shared.status("--json"))
    members = {member["name"]: member for member in status["members"]}
    assert sorted(members) == ["n1", "n2", "n3"]
    for node in shared.nodes:
        member = members[node.name]
        assert member["zone"] == node.zone
        assert member["peer_address"] == f"127.0.0.1:{node.peer_port}"
        assert member["client_urls"] == [node.endpoint]
        assert member["role"] == member["desired_role"] == "voter"
    assert status["leader"] == members[leader.name]["id"]
    table = shared.status()
    assert f"leader            {leader.name}, zone {leader.zone}" in table
    assert shared.strongroom("version").stdout.split()[1] == status["version"]
    wait_for(lambda: shared.status().count(f" {status['version']} ") == 3, "all versions")
    wait_for(lambda: f"leader={status['leader']} " in shared.followers()[0].log(), "the id in the log")
    # The IDs match those that etcdctl shows, which omits leading zeros.
    listed = shared.etcdctl("member", "list").stdout
    for member in members.values():
        assert member["id"].lstrip("0") in listed


def test_member_list(shared):
    lines = shared.strongroom("member", "list").stdout.splitlines()
    assert len(lines) == 4
    assert [line.split()[0] for line in lines[1:]] == ["n1", "n2", "n3"]


def test_endpoints_are_tried_in_order(shared):
    dead = f"https://127.0.0.1:{free_port()}"
    endpoints = f"{dead},{shared.nodes[1].endpoint}"
    assert len(json.loads(shared.status("--endpoints", endpoints, "--json"))["members"]) == 3
    result = shared.strongroom("status", "--endpoints", dead, check=False)
    assert result.returncode == 1
    assert dead in result.stderr and "onnect" in result.stderr


def test_a_long_command_shows_progress_only_on_a_terminal(shared):
    words = "member", "wait", "n9", "--wait-timeout"
    with Command(shared).terminal(*words, "10m") as terminal:
        terminal.expect("] n9: no member has this name")
        terminal.expect("\r[0:")  # the line is redrawn in place
        assert b"\n" not in terminal.shown
    with Command(shared).terminal(*words, "3") as terminal:
        *_, erased, error = ["", *terminal.finish(1).split("\r")]
        assert erased.strip() == "" and "stopped waiting" in error
    assert shared.strongroom(*words, "3", check=False).stderr.startswith("strongroom member wait: stopped waiting")


def test_move_leader(shared):
    leader = shared.wait_leader()
    target = shared.followers()[0]
    assert shared.strongroom("cluster", "move-leader", target.name).stdout == f"{target.name} is the leader\n"
    wait_for(lambda: shared.leader() is target, "the new leader")
    assert "is already the leader" in shared.strongroom("cluster", "move-leader", target.name).stdout
    member_id = shared.members()["members"][leader.name]["id"]
    shared.strongroom("cluster", "move-leader", member_id)
    wait_for(lambda: shared.leader() is leader, "the old leader")


@pytest.mark.parametrize(
    "words, message",
    [
        (["status", "extra"], "too many arguments"),
        (["status", "--timeout", "0"], "not a number of seconds"),
        (["status", "--endpoints", "http://127.0.0.1:1"], "not an https:// address"),
        (["member"], "missing command"),
        (["member", "add", "n9"], "missing option: --zone"),
        (["member", "remove"], "missing argument: NAME|ID"),
        (["member", "list", "--zone", "a"], "unknown option: --zone"),
        (["member", "drain"], "missing argument: NAME|ID"),
        (["cluster", "move-leader", "n1", "--force"], "unknown option: --force"),
    ],
)
def test_usage(shared, words, message):
    result = shared.strongroom(*words, check=False)
    assert result.returncode == 2
    assert message in result.stderr


@pytest.mark.parametrize("words", [["status"], ["member", "list"], ["member", "drain"], ["cluster", "move-leader"]])
def test_help(shared, words):
    result = shared.strongroom(*words, "--help")
    assert result.stdout.startswith(f"usage: strongroom {words[0]}")
    assert "--endpoints" in result.stdout and "STRONGROOM_CACERT" in result.stdout


def test_a_client_certificate_is_required(shared, tmp_path):
    result = shared.strongroom("status", check=False, env={"STRONGROOM_CERT": ""})
    assert result.returncode == 2 and "STRONGROOM_CERT" in result.stderr
    result = shared.strongroom("status", "--key", tmp_path / "none", check=False)
    assert result.returncode == 2 and "No such file" in result.stderr


def test_an_untrusted_certificate_is_rejected(shared, tmp_path):
    """The certificate is from another CA."""
    other = Pki(tmp_path / "other")
    other.client("app")
    result = shared.strongroom(
        "status", "--cert", other.path("app.crt"), "--key", other.path("app.key"), nodes=[shared.nodes[0]], check=False
    )
    assert result.returncode == 1 and shared.nodes[0].endpoint in result.stderr
    result = shared.strongroom("status", "--cacert", other.path("ca.crt"), nodes=[shared.nodes[0]], check=False)
    assert result.returncode == 1 and "certificate" in result.stderr


NOT_YET = "strongroom: cluster membership is not initialized yet: try again"


class Starting(grpc.GenericRpcHandler):
    """Imitates a cluster that has just started: MemberAdd fails with NOT_YET `times` times, and then succeeds."""

    def __init__(self, times):
        self.left = times
        self.calls = 0

    def service(self, details):
        if details.method.endswith(".Backup/Status"):
            return grpc.unary_unary_rpc_method_handler(
                lambda _, context: context.abort(grpc.StatusCode.UNAVAILABLE, "etcdserver: request timed out")
            )
        if details.method != "/strongroom.v1.Cluster/MemberAdd":
            return None
        return grpc.unary_unary_rpc_method_handler(self.add_member)

    def add_member(self, request, context):
        assert b"n9" in request
        self.calls += 1
        if self.left > 0:
            self.left -= 1
            abort(
                context,
                grpc.StatusCode.UNAVAILABLE,
                NOT_YET,
                "MEMBERSHIP_UNKNOWN",
                outcome="not_applied",
                retry="any_node",
            )
        member = b"\x08\x07\x12\x02n9\x1a\x01a"
        return b"\x12" + bytes([len(member)]) + member + b"\x1a\x05token"


@pytest.fixture
def starting(tmp_path):
    """A factory for such servers. It returns the handler and the command's connection options."""
    pki = Pki(tmp_path / "pki")
    pki.node("n1")
    pki.client("app")
    servers = []

    def make(times):
        handler = Starting(times)
        server = grpc.server(futures.ThreadPoolExecutor(1))
        server.add_generic_rpc_handlers((handler,))
        credentials = grpc.ssl_server_credentials([(pki.read("n1.key"), pki.read("n1.crt"))], pki.read("ca.crt"), True)
        port = server.add_secure_port("127.0.0.1:0", credentials)
        server.start()
        servers.append(server)
        return handler, [
            "--endpoints",
            f"https://127.0.0.1:{port}",
            "--cacert",
            pki.path("ca.crt"),
            "--cert",
            pki.path("app.crt"),
            "--key",
            pki.path("app.key"),
        ]

    yield make
    for server in servers:
        server.stop(None)


ADD = ("member", "add", "n9", "--zone", "a", "--peer-address", "h:1")


def test_a_command_retries_while_the_cluster_starts(shared, starting):
    handler, options = starting(3)
    result = shared.strongroom(*ADD, *options)
    assert "added    n9 (0000000000000007), zone a" in result.stdout
    assert handler.calls == 4


def test_retries_stop_at_the_timeout(shared, starting):
    handler, options = starting(1000000)
    # There is a second attempt only if the first one ends well before the timeout.
    result = shared.strongroom(*ADD, *options, "--timeout", "4", check=False)
    assert result.returncode == 1
    assert NOT_YET in result.stderr and "UNAVAILABLE" in result.stderr
    assert result.stderr.count(NOT_YET) == 1 and handler.calls > 1


def test_an_unknown_member_name_is_reported(shared):
    result = shared.strongroom("member", "remove", "n9", check=False)
    assert result.returncode == 1
    assert "n9: no member has this name or id; there are n" in result.stderr


def test_drain(cluster):
    leader = cluster.wait_leader()
    result = cluster.strongroom("member", "drain", leader.name)
    assert result.stdout == f"{leader.name} is draining\n"
    assert leader.process.wait(timeout=WAIT_TIMEOUT_S) == 0
    leader.process = None
    assert "drain requested" in leader.log()
    assert cluster.wait_leader() is not leader
    cluster.still_serves()
    leader.start()
    cluster.wait_ready()


@pytest.mark.skipif(disk.missing() is not None, reason=str(disk.missing()))
def test_rebuild_on_a_mount_point(cluster):
    """A mount point cannot be renamed, so its contents are moved aside instead."""
    node = cluster.followers()[0]
    others = [other for other in cluster.nodes if other is not node]
    mounted = disk.Disk(node.dir / "disk")
    try:
        assert node.stop() == 0
        shutil.copytree(node.data_dir, mounted.mountpoint, dirs_exist_ok=True)
        node.data_dir = mounted.mountpoint
        node.write_config()
        member = cluster.members(others)["members"][node.name]
        wait_for(lambda: not cluster.members(others)["members"][node.name]["up"], "the node to be reported as down")
        result = cluster.strongroom("node", "rebuild", "--config", node.config_path, nodes=others)
        aside = pathlib.Path(re.search(r"^moved .* to (.*)$", result.stdout, re.M).group(1))
        assert aside.is_relative_to(mounted.mountpoint) and (aside / "format").exists()
        assert cluster.members(others)["members"][node.name]["id"] != member["id"]
        node.start()
        cluster.strongroom("member", "wait", node.name, nodes=others)
        cluster.wait_ready()  # the node applies its own promotion slightly later
        cluster.still_serves()
    finally:
        cluster.close()
        mounted.close()


def test_rebuild_changes_nothing_without_disk_space(cluster):
    node = cluster.followers()[0]
    others = [other for other in cluster.nodes if other is not node]
    member = cluster.members(others)["members"][node.name]["id"]
    assert node.stop() == 0
    full = node.dir / "full.yaml"
    full.write_text(re.sub(r'(disk_reserve_bytes"?: )\d+', rf"\g<1>{1 << 40}", node.config_path.read_text()))
    if shutil.disk_usage(node.data_dir).free >= 1 << 40:
        pytest.skip("the disk has more free space than the largest reserve")
    result = cluster.strongroom("node", "rebuild", "--config", full, nodes=others, check=False)
    assert result.returncode != 0 and "not enough free space" in result.stderr
    assert cluster.members(others)["members"][node.name]["id"] == member
    node.start()
    cluster.wait_ready()


def test_a_rebuilt_node_reports_the_loss_of_its_identity(cluster):
    turn_off_repairs(cluster)
    node = cluster.followers()[0]
    others = [other for other in cluster.nodes if other is not node]
    assert node.stop() == 0
    cluster.strongroom("node", "rebuild", "--config", node.config_path, nodes=others)
    node.start()
    cluster.strongroom("member", "wait", node.name, nodes=others)
    assert node.stop() == 0
    (node.data_dir / "joined").unlink()
    result = node.run_once()
    assert result.returncode == 4 and "joined is missing" in result.stderr


def test_drain_applies_only_to_the_named_member(cluster):
    """A node rejects a drain request that names another member."""
    first, second = cluster.nodes[:2]
    cluster.wait_leader()
    with second.channel() as channel:
        call = channel.unary_unary("/strongroom.v1.Cluster/Drain")
        member_id = int(cluster.members()["members"][first.name]["id"], 16)
        request = b"\x08"
        while member_id >= 0x80:
            request += bytes([member_id & 0x7F | 0x80])
            member_id >>= 7
        request += bytes([member_id])
        with pytest.raises(Exception, match="this is member"):
            call(request, timeout=WAIT_TIMEOUT_S)
    cluster.check_alive()


def test_a_failed_read_is_not_reported_as_an_unknown_outcome(shared, starting):
    result = shared.strongroom("backup", "list", *starting(0)[1], "--timeout", "1", check=False)
    assert result.returncode == 1 and "may have happened" not in result.stderr


def test_the_only_member_stops_without_a_warning(one_node):
    one_node.start()
    assert one_node.nodes[0].stop() == 0
    assert "rule overridden" not in one_node.nodes[0].log()


def test_quickstart_avoids_the_ports_of_outgoing_connections(tmp_path):
    low = pathlib.Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0]
    result = subprocess.run(
        [ROOT / "deploy/quickstart", "--dir", tmp_path / "q", "--port-base", low],
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.returncode != 0 and "outgoing connections" in result.stderr
    assert not (tmp_path / "q").exists()


def test_a_node_that_has_joined_finds_its_cluster(cluster):
    sr = Command(cluster)
    bare = {f"STRONGROOM_{name}": None for name in ("ENDPOINTS", "CACERT", "CERT", "KEY")}
    node = cluster.new_node("n4", "a", cluster.dir / "token")
    sr(
        "member",
        "add",
        "n4",
        "--zone",
        "a",
        "--peer-address",
        node.peer_address,
        "--learner",
        "--token-file",
        cluster.dir / "token",
        "--node-config",
        cluster.nodes[0].config_path,
        **bare,
    )
    node.start()
    sr("member", "wait", "n4")
    promoted = cluster.strongroom("member", "promote", "n4", "-o", "json")
    assert json.loads(promoted.stdout)["done"] == "promoted"
    assert "from 1 to 0" in json.loads(promoted.stderr)["warning"]
    node.kill()
    sr("put", "a", "b", "--node-config", node.config_path, **bare)
    [shown] = sr.json("profile", "show", "--node-config", node.config_path, **bare)
    assert sorted(shown["endpoints"].split(",")) == sorted(one.endpoint for one in cluster.nodes)
    rebuild = ("node", "rebuild", "--config", node.config_path, "--force")
    sr(*rebuild, **bare)

    # Without its data directory, the command tries the node's client port on the hosts of its peers.
    shutil.rmtree(node.data_dir)
    assert "--endpoints" in sr.fails(1, *rebuild, **bare)
    node.client_port = cluster.nodes[0].client_port
    node.address = "127.0.0.2"
    node.write_config()
    sr(*rebuild, **bare)
    node.join["peers"] = ["127.0.0.1:1"]
    node.write_config()
    assert "none of cluster.join.peers" in sr.fails(1, *rebuild, **bare)
