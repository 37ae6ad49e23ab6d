# SPDX-License-Identifier: Apache-2.0
"""A data directory that root makes, where the node is to run as somebody else: whose it is, behind
links, and on a disk that is mounted there."""

import os
import pathlib
import subprocess
import tempfile

import pytest

from harness.backup.restore import BackedUpCluster, write
from harness.cluster import STRONGROOM, wait_for
from harness.consistency import everything

SERVICE = 65534  # a user that owns nothing else here

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to give files away")


@pytest.fixture
def path():
    """The service's user has to come here; pytest's directories are its own user's."""
    with tempfile.TemporaryDirectory(prefix="strongroom-") as name:
        pathlib.Path(name).chmod(0o755)
        yield pathlib.Path(name)


@pytest.fixture
def backed_up(path):
    there = BackedUpCluster(path)
    there.cluster.start()
    yield there
    there.cluster.close()


@pytest.fixture
def mounts():
    """Bind a directory to another, as containers do: neither can be renamed."""
    made = []

    def bind(what, where):
        result = subprocess.run(["mount", "--bind", what, where], capture_output=True, text=True,
                                check=False)
        if result.returncode != 0:
            pytest.skip(f"cannot mount here: {result.stderr.strip()}")
        made.append(where)
    yield bind
    for where in made:
        subprocess.run(["umount", "--lazy", where], check=False)


def all_owners(directory):
    return {(entry.stat().st_uid, entry.stat().st_gid)
            for entry in [directory, *directory.rglob("*")]}


def service_dir(directory):
    directory.mkdir()
    os.chown(directory, SERVICE, SERVICE)
    directory.chmod(0o750)
    return directory


def check(node):
    return subprocess.run([STRONGROOM, "node", "check", "--config", node.config_path], check=True,
                          capture_output=True, text=True)


def run_as_service(node):
    """As its unit does: with User=."""
    subprocess.run(["chown", "-R", str(SERVICE), node.cluster.pki.path("")], check=True)
    node.prefix = ["setpriv", f"--reuid={SERVICE}", f"--regid={SERVICE}", "--clear-groups"]


def made_by(result):
    assert result.returncode == 0, result.stderr


def test_a_restore_by_root_is_for_the_services_own_user(backed_up, mounts, path):
    cluster = backed_up.cluster
    write(cluster, 0, 20)
    backed_up.wait_backed_up()
    before = everything(cluster.nodes[0])
    backed_up.end()
    node = cluster.nodes[0]
    os.chown(node.master_key_path, SERVICE, SERVICE)

    # There is a directory, made with the service.
    service_dir(node.data_dir)
    made_by(backed_up.restore())
    assert all_owners(node.data_dir) == {(SERVICE, SERVICE)}
    assert node.data_dir.stat().st_mode & 0o7777 == 0o750
    check(node)
    assert all_owners(node.data_dir) == {(SERVICE, SERVICE)}

    # There is none: it is for who can read the master key.
    subprocess.run(["rm", "-r", node.data_dir], check=True)
    made_by(backed_up.restore())
    assert all_owners(node.data_dir) == {(SERVICE, SERVICE)}

    # A link to another disk: that is where it is made.
    subprocess.run(["rm", "-r", node.data_dir], check=True)
    disk = path / "disk"
    disk.mkdir()
    node.data_dir.symlink_to(disk / "node")
    made_by(backed_up.restore())
    assert node.data_dir.is_symlink()
    assert (disk / "node" / "format").exists()
    assert all_owners(disk / "node") == {(SERVICE, SERVICE)}

    # A disk that is mounted there: it is filled.
    node.data_dir.unlink()
    whole = service_dir(path / "whole-disk")
    (whole / "lost+found").mkdir()
    node.data_dir.mkdir()
    mounts(whole, node.data_dir)
    made_by(backed_up.restore())
    assert (whole / "format").exists()
    assert not [entry for entry in whole.iterdir() if entry.name.startswith(".")]
    assert all_owners(whole / "state") == {(SERVICE, SERVICE)}
    assert "is not empty" in backed_up.restore().stderr
    run_as_service(node)
    restored = backed_up.start()
    assert everything(restored)[1] == before[1]


def test_check_leaves_no_file_to_root_whose_master_key_it_is(one_node):
    node = one_node.nodes[0]
    one_node.start()
    assert node.stop() == 0
    subprocess.run(["chown", "-R", f"{SERVICE}:{SERVICE}", node.data_dir], check=True)
    check(node)
    assert all_owners(node.data_dir) == {(SERVICE, SERVICE)}


def test_rebuild_fills_the_disk_that_a_link_leads_to(backed_up, mounts, path):
    cluster = backed_up.cluster
    write(cluster, 0, 20)
    node = next(node for node in cluster.nodes if node is not cluster.wait_leader())
    node.kill()
    os.chown(node.master_key_path, SERVICE, SERVICE)
    disk = service_dir(path / "disk")
    mounted = path / "mounted"
    mounted.mkdir()
    mounts(disk, mounted)
    subprocess.run(["cp", "-a", f"{node.data_dir}/.", mounted], check=True)
    os.chown(mounted, SERVICE, SERVICE)
    subprocess.run(["rm", "-r", node.data_dir], check=True)
    node.data_dir.symlink_to(mounted)
    others = [other for other in cluster.nodes if other is not node]

    def know_it(status):
        return status["has_progress"] and not status["members"][node.name]["up"]
    for other in others:  # whichever is asked: it has to have heard of that from the leader
        wait_for(lambda other=other: know_it(cluster.members(nodes=[other])),
                 f"{other.name} to know that it is down")
    output = subprocess.run([STRONGROOM, "node", "rebuild", "--config", node.config_path], check=True,
                            capture_output=True, text=True).stdout
    aside = [entry for entry in disk.iterdir() if entry.name.startswith("before.")]
    assert len(aside) == 1 and (aside[0] / "format").exists()
    assert f"moved    {mounted} to {mounted / aside[0].name}" in output
    assert node.data_dir.is_symlink()
    assert (disk / "join-token").stat().st_uid == SERVICE
    run_as_service(node)
    node.start()
    cluster.wait_ready()
    cluster.put("after", "1")
    assert cluster.get("after", nodes=[node]) == "1"
