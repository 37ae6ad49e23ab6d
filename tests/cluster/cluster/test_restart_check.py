# SPDX-License-Identifier: Apache-2.0
"""Tests that a running node detects that it could not restart, and that --check agrees with a real start."""

import fcntl
import re
import shutil
import signal
import subprocess
from contextlib import closing, suppress

import pytest

from harness.admin import metric
from harness.backup.restore import BackedUpCluster
from harness.cluster import Cluster, wait_for
from harness.faults.inject import preload
from harness.settings import configure


@pytest.fixture(scope="module")
def saved(tmp_path_factory):
    """A stopped node with several log segments and subject keys, and a copy of its data directory."""
    storage = {"log_segment_bytes": 65536, "scrub_interval": "1s"}
    with closing(Cluster(tmp_path_factory.mktemp("saved"), 1, storage=storage)) as cluster:
        node = cluster.nodes[0]
        node.subjects = ["person/*/"]
        node.write_config()
        cluster.start()
        cluster.put("person/1/a", "v")
        assert node.stop() == 0
        shutil.copytree(node.data_dir, node.dir / "older")
        cluster.start()
        for i in range(3):
            cluster.put(f"large/{i}", "v" * 50000)
        assert node.stop() == 0
        shutil.copytree(node.data_dir, node.dir / "saved")
        yield node


@pytest.fixture
def node(saved):
    shutil.rmtree(saved.data_dir, ignore_errors=True)
    shutil.copytree(saved.dir / "saved", saved.data_dir)
    saved.log_path.unlink(missing_ok=True)
    yield saved
    saved.cluster.close()


def change(node, script):
    subprocess.run(["sh", "-ec", script], cwd=node.data_dir, check=True)


def contents(node):
    return {path: path.is_file() and path.read_bytes() for path in node.data_dir.rglob("*")}


@pytest.mark.parametrize(
    "script, code, reason",
    [
        (
            "rm -rf ../moved; mv $PWD ../moved; rm -rf ../moved",
            4,
            "data_dir changed|was removed|is missing",
        ),  # the scrub may be first
        ("rm -rf ../moved; mv $PWD ../moved; cp -a ../moved $PWD", 4, "was removed, replaced, or unmounted"),
        ("rm state/data.mdb", 4, "data.mdb was removed"),
        ("printf x | dd of=keyring bs=1 seek=3 conv=notrunc", 4, "keyring was modified"),
        ("rm format", 4, "format was removed"),
        ("rm lock", 1, "lock was removed"),
    ],
    ids=["deleted", "replaced", "database", "keyring", "format", "lock"],
)
def test_a_node_stops_when_its_files_are_lost(node, script, code, reason):
    node.cluster.start()
    change(node, script)
    assert node.wait_exit() == code
    assert re.search(f"level=fatal.*({reason})", node.log()), node.log()


def test_a_node_spares_the_subject_keys_of_a_directory_that_replaced_its_own(node):
    """As when a volume is mounted late. The node's last flush must not write or destroy keys there."""
    node.cluster.start()
    node.cluster.put("person/2/a", "v")
    change(
        node,
        "rm -rf ../moved; mv $PWD ../moved; cp -a ../saved $PWD; "
        "for f in $PWD/state/subjects.*; do mv $f $PWD/state/subjects.99; done",
    )
    assert node.wait_exit() == 4
    assert [path.name for path in node.data_dir.glob("state/subjects.*")] == ["subjects.99"]


def test_a_corrupt_lineage_file_is_detected_before_the_restart(node):
    node.cluster.start()
    change(node, "echo corrupt >lineage")
    assert node.run_once("--check").returncode != 0
    wait_for(lambda: metric(node, "restart_check_failed") == 1, "the check to fail")


def test_a_corrupt_use_count_is_reported(node):
    change(node, "echo corrupt >key-uses")
    node.cluster.start()
    wait_for(lambda: "failed to read the use count" in node.log(), "the warning")


def test_a_node_warns_while_other_files_would_fail_a_start(node):
    node.cluster.start()
    for path in node.master_key_path, node.config_path:
        away = path.rename(node.dir / "away")
        try:
            wait_for(lambda: metric(node, "restart_check_failed") == 1, "the check to fail")
            node.cluster.still_serves()
        finally:
            away.rename(path)
        wait_for(lambda: metric(node, "restart_check_failed") == 0, "the check to pass")
        assert any("the next restart may fail" in line and str(path) in line for line in node.log().splitlines())


def test_a_blocked_check_does_not_block_a_stop(node):
    """A file lease blocks the node's open() of its configuration, as a hung mount would."""

    def take_lease():
        with suppress(BlockingIOError):  # the node has the file open
            return fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK) == 0

    def is_blocked():
        return fcntl.fcntl(file, fcntl.F_GETLEASE) == fcntl.F_RDLCK

    node.cluster.start()
    with node.config_path.open() as file:
        fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)  # SIGIO would terminate this process
        wait_for(take_lease, "the lease")
        wait_for(is_blocked, "the check to open the file")
        assert node.stop() == 0
    assert "a restart check is blocked" in node.log()


@pytest.mark.parametrize(
    "script",
    [
        "rm $(ls log/*.seg | head -1)",
        "printf corrupt | dd of=log/vote bs=1 seek=100 conv=notrunc",
        "echo >log/manifest",
        "rm -r log; cp -a ../older/log log",
        ": >state/data.mdb",
        "truncate -s 8192 state/data.mdb",
        "rm state/subjects.*",
    ],
    ids=["segment", "vote", "manifest", "older-log", "empty-database", "truncated-database", "subjects"],
)
def test_check_rejects_what_a_start_rejects(node, script):
    change(node, script)
    assert node.run_once("--check").returncode == 2
    assert node.run_once().returncode == 4


def test_check_accepts_what_a_start_accepts_and_changes_nothing(node):
    node.cluster.start()
    node.cluster.put("person/2/a", "v")
    node.kill()
    change(node, "touch state/needs-check state/subjects.99 log/manifest.tmp")
    before = contents(node)
    result = node.run_once("--check")
    assert result.returncode == 0, result.stderr
    assert contents(node) == before
    node.cluster.start()
    assert node.cluster.get("person/2/a") == "v"


def test_check_needs_the_join_token(one_node):
    node = one_node.nodes[0]
    node.join = {"peers": ["127.0.0.1:1"], "token_file": node.dir / "token"}
    node.write_config()
    for result in node.run_once("--check"), node.run_once():
        assert result.returncode != 0 and "token_file" in result.stderr


@pytest.mark.parametrize("setting", ["peer.listen", "admin.listen"])
def test_check_rejects_two_listeners_on_one_port(one_node, setting):
    node = one_node.nodes[0]
    configure(node, {setting: f"127.0.0.1:{node.client_port}"})
    assert "client.listen uses the same port" in node.run_once("--check").stderr
    node.start()
    assert node.wait_exit() != 0
    for host, code in ("0.0.0.0", 2), ("127.0.0.2", 0):
        configure(node, {setting: f"127.0.0.1:{node.client_port}", "client.listen": f"{host}:{node.client_port}"})
        assert node.run_once("--check").returncode == code


def test_check_detects_a_removal_while_the_node_was_stopped(cluster):
    *others, node = cluster.nodes
    node.stop()
    assert node.run_once("--check").returncode == 0
    cluster.strongroom("member", "remove", node.name, "--force", nodes=others)
    assert node.run_once().returncode == 3
    result = node.run_once("--check")
    assert result.returncode == 2 and "was removed" in result.stderr


def test_check_and_start_name_a_missing_algorithm(tmp_path, monkeypatch):
    node = BackedUpCluster(tmp_path).nodes[0]
    node.write_config()
    (tmp_path / "openssl.cnf").write_text(
        "openssl_conf = a\n[a]\nalg_section = b\n[b]\ndefault_properties = provider=none\n"
    )
    for algorithm, environment in (
        ("X25519", preload("no_x25519")),
        ("SHA-256", {"OPENSSL_CONF": tmp_path / "openssl.cnf"}),
    ):
        for name, value in environment.items():
            monkeypatch.setenv(name, str(value))
        for result in node.run_once("--check"), node.run_once():
            assert result.returncode == 2 and f"does not provide {algorithm}" in result.stderr
