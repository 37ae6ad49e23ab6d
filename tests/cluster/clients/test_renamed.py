# SPDX-License-Identifier: Apache-2.0
"""A former command or option fails with an error that names its replacement."""

import subprocess

import pytest

from harness.cluster import STRONGROOM

COMMANDS = {
    "range a/": "list", "drain n1": "member drain", "init --help": "cluster init", "reload": "cluster reload",
    "seal": "cluster seal", "move-leader n1": "cluster move-leader", "recover": "cluster recover",
    "import --from a --config=b": "cluster import-etcd", "check --config a": "node check",
    "check disk .": "node check-disk", "rebuild": "node rebuild", "unseal": "node unseal", "debug": "node debug",
    "snapshot": "backup", "snapshot now": "backup create", "snapshot list": "backup list",
    "snapshot status": "backup status", "snapshot forget far": "backup remove-target", "verify": "backup verify",
    "drill": "backup test", "restore": "backup restore", "keygen": "key generate master",
    "keygen --out a --recovery": "key generate recovery", "key rotate archive": "key rotate backup",
    "pki": "cert", "pki ca": "cert create-ca", "pki node n1": "cert create-node",
    "pki --dir a client b": "cert create-client", "pki revoke a": "cert revoke", "pki crl": "cert crl",
    "audit adopt": "policy apply", "evidence": "audit report",
}
OPTIONS = [
    ("backup create", "--for", "--wait-timeout"), ("put a b", "--repeat", "--request-id"),
    ("cluster reload", "--only", "--endpoints-only"), ("cluster recover", "--survivor", "--from-dir"),
    ("audit search", "--refused", "--denied"), ("backup test", "--no-proof", "--no-upload"),
]


def run(line):
    return subprocess.run([STRONGROOM, *line.split()], capture_output=True, text=True, check=False,
                          cwd="/")


@pytest.mark.parametrize("old, new", COMMANDS.items())
def test_command(old, new):
    result = run(old)
    assert result.returncode == 2 and f"renamed to `strongroom {new}`" in result.stderr
    assert run(f"{new} --help").returncode == 0


@pytest.mark.parametrize("command, old, new", OPTIONS)
def test_option(command, old, new):
    result = run(f"{command} {old}")
    assert result.returncode == 2 and f"{old} was renamed to {new}" in result.stderr


def test_a_replacement_is_named_only_where_it_exists():
    assert "unknown option: --for" in run("member remove n1 --for 1").stderr
