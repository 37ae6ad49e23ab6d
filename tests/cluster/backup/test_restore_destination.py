# SPDX-License-Identifier: Apache-2.0
"""Tests data directories that root creates for a service user: ownership, symbolic links, and mount points."""

import os
import pathlib
import subprocess
import tempfile

import pytest

from harness.backup.restore import BackedUpCluster, write
from harness.cluster import STRONGROOM, wait_for
from harness.consistency import everything

SERVICE = 65534  # a user that owns nothing else here

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to change file owners")


@pytest.fixture
def path():
    """A directory that the service user can reach; those of pytest are private."""
    with tempfile.TemporaryDirectory(prefix="strongroom-") as name:
        pathlib.Path(name).chmod(0o755)
        yield pathlib.Path(name)


@pytest.fixture
def backed_up(path):
    deployment = BackedUpCluster(path)
    deployment.cluster.start()
    yield deployment
    deployment.cluster.close()


@pytest.fixture
def mounts():
    """Makes bind mounts, as containers do. A mount point cannot be renamed."""
    made = []

    def bind(what, where):
        result = subprocess.run(["mount", "--bind", what, where], capture_output=True, text=True, check=False)
        if result.returncode != 0:
            pytest.skip(f"cannot mount here: {result.stderr.strip()}")
        made.append(where)

    yield bind
    for where in made:
        subprocess.run(["umount", "--lazy", where], check=False)


def all_owners(directory):
    return {(entry.stat().st_uid, entry.stat().st_gid) for entry in [directory, *directory.rglob("*")]}


def service_dir(directory):
    directory.mkdir()
    os.chown(directory, SERVICE, SERVICE)
    directory.chmod(0o750)
    return directory


def check(node):
    return subprocess.run(
        [STRONGROOM, "node", "check", "--config", node.config_path], check=True, capture_output=True, text=True
    )


def run_as_service(node):
    """Runs the node as the service user, like User= in its systemd unit."""
    subprocess.run(["chown", "-R", str(SERVICE), node.cluster.pki.path("")], check=True)
    node.prefix = ["setpriv", f"--reuid={SERVICE}", f"--regid={SERVICE}", "--clear-groups"]


def assert_succeeded(result):
    assert result.returncode == 0, result.stderr


def test_a_restore_by_root_is_owned_by_the_service_user(backed_up, mounts, path):
    cluster = backed_up.cluster
    write(cluster, 0, 20)
    backed_up.wait_backed_up()
    before = everything(cluster.nodes[0])
    backed_up.end()
    node = cluster.nodes[0]
    os.chown(node.master_key_path, SERVICE, SERVICE)

    # The nodes must be able to read the result of a restore test too.
    os.chown(backed_up.target, SERVICE, SERVICE)
    cluster.strongroom(
        "backup", "test", "--from", f"file://{backed_up.target}", "--recovery-key", backed_up.key, "--work", path
    )
    assert SERVICE in {result.stat().st_uid for result in backed_up.target.rglob("*.srp")}
    os.chown(backed_up.target, 0, 0)

    # An existing directory keeps its owner and mode.
    service_dir(node.data_dir)
    assert_succeeded(backed_up.restore())
    assert all_owners(node.data_dir) == {(SERVICE, SERVICE)}
    assert node.data_dir.stat().st_mode & 0o7777 == 0o750
    check(node)
    assert all_owners(node.data_dir) == {(SERVICE, SERVICE)}

    # A new directory belongs to the owner of the master key.
    subprocess.run(["rm", "-r", node.data_dir], check=True)
    assert_succeeded(backed_up.restore())
    assert all_owners(node.data_dir) == {(SERVICE, SERVICE)}

    # A symbolic link is followed.
    subprocess.run(["rm", "-r", node.data_dir], check=True)
    disk = path / "disk"
    disk.mkdir()
    node.data_dir.symlink_to(disk / "node")
    assert_succeeded(backed_up.restore())
    assert node.data_dir.is_symlink()
    assert (disk / "node" / "format").exists()
    assert all_owners(disk / "node") == {(SERVICE, SERVICE)}

    # A mount point is filled in place.
    node.data_dir.unlink()
    volume = service_dir(path / "whole-disk")
    (volume / "lost+found").mkdir()
    node.data_dir.mkdir()
    mounts(volume, node.data_dir)
    assert_succeeded(backed_up.restore())
    assert (volume / "format").exists()
    assert not [entry for entry in volume.iterdir() if entry.name.startswith(".")]
    assert all_owners(volume / "state") == {(SERVICE, SERVICE)}
    assert "is not empty" in backed_up.restore().stderr
    run_as_service(node)
    restored = backed_up.start()
    assert everything(restored)[1] == before[1]


def test_check_keeps_the_owner_when_root_owns_the_master_key(one_node):
    node = one_node.nodes[0]
    one_node.start()
    assert node.stop() == 0
    subprocess.run(["chown", "-R", f"{SERVICE}:{SERVICE}", node.data_dir], check=True)
    check(node)
    assert all_owners(node.data_dir) == {(SERVICE, SERVICE)}


def test_rebuild_follows_a_link_to_a_mount_point(backed_up, mounts, path):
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

    def reports_down(status):
        return status["has_progress"] and not status["members"][node.name]["up"]

    for other in others:  # rebuild may query either, so both must have the leader's report
        wait_for(
            lambda other=other: reports_down(cluster.members(nodes=[other])), f"{other.name} to report the node as down"
        )
    output = subprocess.run(
        [STRONGROOM, "node", "rebuild", "--force", "--config", node.config_path],
        check=True,
        capture_output=True,
        text=True,
    ).stdout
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
