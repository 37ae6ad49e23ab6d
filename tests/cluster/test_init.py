# SPDX-License-Identifier: Apache-2.0
"""What comes before a start: init, check disk and --check."""

import json
import os
import subprocess

from cluster import STRONGROOM


def run(*words):
    return subprocess.run([STRONGROOM, *words], input="", capture_output=True, text=True)


def test_init_never_overwrites(tmp_path):
    words = ["init", "--name=r", f"--out={tmp_path}/r", *(f"--node={n},{n},{n}" for n in "abc")]
    assert run(*words).returncode == 0
    keys = {p: p.read_bytes() for p in tmp_path.glob("r/a/**/*.key")}
    assert {p.name for p in keys} == {"master.key", "node.key"}
    assert run(*words).returncode == 1
    assert all(p.read_bytes() == key for p, key in keys.items())


def test_check_disk(tmp_path):
    assert json.loads(run("check", "disk", tmp_path, "--json").stdout)["p50_ms"] > 0
    assert not os.listdir(tmp_path)


def test_check_tells_all_findings(one_node):
    node = one_node.nodes[0]
    one_node.start()
    assert node.run_once("--check").returncode == 0
    config = node.config()
    os.chmod(config["kek_file"], 0o600)
    with open(config["kek_file"], "w") as key:
        key.write("ab" * 32)
    node.config_path.write_text(node.config_path.read_text().replace("ca.crt", "no.crt"))
    result = node.run_once("--check")
    assert result.returncode == 2 and "kek_file" in result.stderr and "no.crt" in result.stderr
