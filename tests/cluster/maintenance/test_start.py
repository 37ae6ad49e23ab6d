# SPDX-License-Identifier: Apache-2.0
"""Tests that a node with an invalid configuration, key, or data directory does not start, and prints the reason on
standard error."""

import os
import shutil
import subprocess
import zlib

import pytest

from harness.cluster import STRONGROOM, Cluster, free_port
from harness.install import bootstrap
from harness.process import preload


def write_config(node, change):
    config = node.config()
    change(config)
    node.write_config(config)


def expect_exit(node, code, *texts):
    result = node.run_once()
    assert result.returncode == code, result.stderr
    for text in texts:
        assert text in result.stderr, result.stderr


# ---- Configuration: exit code 2, with file, line and field ----


@pytest.mark.parametrize(
    "change, field",
    [
        (lambda c: c.update(surprise=1), "surprise"),
        (lambda c: c["client"].update(surprise="x"), "client.surprise"),
        (lambda c: c["client"].update(threads="many"), "client.threads"),
        (lambda c: c["client"].update(threads=99), "client.threads"),
        (lambda c: c["raft"].update(election_timeout="-1s"), "raft.election_timeout"),
        (lambda c: c["log"].update(level="loud"), "log.level"),
        (lambda c: c.update(name="n9"), "name"),
        (lambda c: c.pop("data_dir"), "data_dir"),
        (lambda c: c["cluster"].update(members="n1"), "cluster.members"),
        (lambda c: c["cluster"]["members"][0].pop("zone"), "zone"),
        (lambda c: c.update(unstable={"log_buffered_io": "nope"}), "unstable.log_buffered_io"),
    ],
    ids=[
        "unknown",
        "unknown-nested",
        "not-a-number",
        "too-large",
        "negative",
        "not-a-level",
        "no-such-member",
        "missing",
        "not-a-list",
        "no-zone",
        "neither-true-nor-false",
    ],
)
def test_wrong_configuration(one_node, change, field):
    node = one_node.nodes[0]
    write_config(node, change)
    expect_exit(node, 2, str(node.config_path), field)
    assert not node.data_dir.exists()


def test_configuration_names_the_line(one_node):
    node = one_node.nodes[0]
    lines = node.config_path.read_text().splitlines()
    lines.insert(2, "surprise: 1")
    node.config_path.write_text("\n".join(lines) + "\n")
    expect_exit(node, 2, f"{node.config_path}:3: surprise")


@pytest.mark.parametrize(
    "text",
    ["", "name: [", "\t\tname: x", "name: a\nname: b\n", "- 1\n"],
    ids=["empty", "open", "tabs", "twice", "list"],
)
def test_unparsable_configuration(one_node, text):
    node = one_node.nodes[0]
    node.config_path.write_text(text)
    expect_exit(node, 2, str(node.config_path))


def test_missing_configuration(one_node):
    node = one_node.nodes[0]
    node.config_path.unlink()
    expect_exit(node, 2, str(node.config_path))


# ---- Keys and data: exit code 1; corruption: exit code 4 ----


def stopped_node(one_node):
    """Returns a stopped node that has data."""
    node = one_node.nodes[0]
    one_node.start()
    one_node.put("k", "v")
    assert node.stop() == 0, node.log()
    return node


def expect_intact(cluster, node):
    """Checks that the failed starts have left the data intact."""
    node.write_config()
    node.start()
    cluster.wait_ready()
    assert cluster.get("k") == "v"


@pytest.mark.skipif(os.getuid() != 0, reason="the files have to be root's")
def test_group_readable_keys_owned_by_root_are_accepted(one_node):
    """Kubernetes mounts secrets this way."""
    node = one_node.nodes[0]
    os.chmod(node.master_key_path, 0o440)
    os.chmod(one_node.pki.path(f"{node.name}.key"), 0o440)
    one_node.start()
    one_node.put("k", "v")


def new_master_key(node):
    path = node.dir / "other-master-key"
    subprocess.run([STRONGROOM, "key", "generate", "master", "--out", path], check=True, capture_output=True)
    return path


def test_wrong_missing_and_world_readable_master_key(one_node):
    node = stopped_node(one_node)
    other = new_master_key(node)
    write_config(node, lambda c: c["encryption"]["master_key"].update(file=other))
    expect_exit(node, 1, "failed to start", "keyring")
    write_config(node, lambda c: c["encryption"]["master_key"].update(file=node.dir / "nowhere"))
    expect_exit(node, 1, "failed to start", str(node.dir / "nowhere"))
    os.chmod(node.master_key_path, 0o444)
    node.write_config()
    expect_exit(node, 1, "failed to start", str(node.master_key_path), "mode 444 is too permissive")
    os.chmod(node.master_key_path, 0o400)
    short = node.dir / "short-master-key"
    short.write_text("abc")
    os.chmod(short, 0o400)
    write_config(node, lambda c: c["encryption"]["master_key"].update(file=short))
    expect_exit(node, 1, "failed to start", "expected 32 bytes or 64 hexadecimal digits")
    expect_intact(one_node, node)


def test_data_of_another_cluster_and_member(one_node):
    node = stopped_node(one_node)
    write_config(node, lambda c: c["cluster"].update(name="other"))
    expect_exit(node, 1, "failed to start", "belongs to another cluster", "cluster.name", r"as \"test\"")
    expect_intact(one_node, node)


def test_data_of_another_member(tmp_path):
    cluster = Cluster(tmp_path, 3)
    try:
        cluster.start()
        cluster.put("k", "v")
        one, two, _ = cluster.nodes
        one.kill()
        two.kill()
        kept = one.dir / "kept"
        shutil.move(one.data_dir, kept)
        shutil.copytree(two.data_dir, one.data_dir)
        result = one.run_once()
        assert result.returncode == 1
        assert "belongs to another member" in result.stderr
        shutil.rmtree(one.data_dir)
        shutil.move(kept, one.data_dir)
        one.start()
        two.start()
        cluster.wait_ready()
        cluster.still_serves()
    finally:
        cluster.close()


def test_data_of_a_newer_format(one_node):
    node = stopped_node(one_node)
    path = node.data_dir / "format"
    text = path.read_text()

    def write(lines):
        path.write_text(f"{lines}crc32={zlib.crc32(lines.encode()):08x}\n")

    lines = text[: text.index("crc32=")]
    write(lines.replace("format=4", "format=3"))
    expect_exit(node, 1, "written by an earlier build", "etcdctl snapshot save", "strongroom cluster import-etcd")
    write(lines.replace("format=4", "format=5"))
    expect_exit(node, 1, "failed to start", "has format 5, written by a newer version")
    write(lines.replace("incompatible=0", "incompatible=8"))
    expect_exit(node, 1, "failed to start", "uses features 0x8 that this version does not support")
    path.write_text("something else\n")
    expect_exit(node, 1, "failed to start", "is not a Strongroom format file")
    path.write_text(lines.replace("started=1", "started=0") + text[text.index("crc32=") :])
    expect_exit(node, 4, "failed to start", "truncated or corrupt", "rebuild")
    path.write_text(text)
    expect_intact(one_node, node)


@pytest.mark.parametrize("part", ["keyring", "log", "state", "format"])
def test_missing_files_in_the_data_directory(one_node, part):
    node = stopped_node(one_node)
    path = node.data_dir / part
    kept = node.dir / "kept"
    shutil.move(path, kept)
    expect_exit(node, 4, "failed to start", "data_dir", "rebuild it from its peers")
    if path.is_dir():
        shutil.rmtree(path)
    shutil.move(kept, path)
    expect_intact(one_node, node)


def flip_byte(path, offset):
    with open(path, "r+b") as file:
        file.seek(offset)
        byte = file.read(1)
        file.seek(offset)
        file.write(bytes([byte[0] ^ 1]))


def test_corrupt_keyring(one_node):
    node = stopped_node(one_node)
    path = node.data_dir / "keyring"
    os.chmod(path, 0o600)
    offset = path.stat().st_size // 2
    flip_byte(path, offset)
    expect_exit(node, 1, "failed to start", "keyring")
    flip_byte(path, offset)
    expect_intact(one_node, node)


def test_directory_in_use(one_node):
    node = one_node.nodes[0]
    one_node.start()
    expect_exit(node, 1, "failed to start", "is in use by another strongroomd")
    one_node.still_serves()


def test_port_in_use(one_node):
    node = one_node.nodes[0]
    one_node.start()
    write_config(node, lambda c: c.update(data_dir=node.dir / "other-data"))
    expect_exit(node, 1, "failed to start", "peer port", str(node.peer_port))
    write_config(
        node,
        lambda c: (
            c.update(data_dir=node.dir / "other-data"),
            c["peer"].update(listen=f"127.0.0.1:{free_port()}"),
            c["admin"].update(listen=f"127.0.0.1:{free_port()}"),
        ),
    )
    bootstrap.permit(node.dir / "other-data")
    expect_exit(node, 1, "failed to start", "client port", str(node.client_port))
    one_node.still_serves()


def test_tls_files(one_node):
    node = one_node.nodes[0]
    missing = node.dir / "missing.crt"
    write_config(node, lambda c: c["client"]["tls"].update(certificate=missing))
    expect_exit(node, 1, "failed to start", str(missing))
    one_node.pki.client("other")
    write_config(node, lambda c: c["client"]["tls"].update(private_key=one_node.pki.path("other.key")))
    expect_exit(node, 1, "failed to start", "client port")


# ---- The command line ----


def test_arguments(one_node):
    node = one_node.nodes[0]
    assert node.run_once("--check").stdout == f"{node.config_path}: ok\n"
    assert not node.data_dir.exists()
    result = node.run_once("surplus")
    assert result.returncode == 2 and "surplus" in result.stderr
    assert node.run_once("--version").stdout.startswith("strongroomd ")
    assert node.run_once("--nonsense").returncode == 2


def test_another_version_of_lmdb(one_node):
    node = one_node.nodes[0]
    node.environment = preload("lmdb_version")
    node.start()
    assert node.wait_exit() != 0 and "LMDB 1.0 is not supported" in node.log()
    assert not (node.data_dir / "state" / "data.mdb").exists()
