# SPDX-License-Identifier: Apache-2.0
"""Tests that the report from `strongroom node debug` contains the diagnostics and no secrets."""

import json
import pathlib
import re
import signal

import pytest

from harness.cluster import Pki, free_port, wait_for
from harness.command import cli_json

CAP_SYS_PTRACE = 19
MAY_TRACE = (
    int(re.search(r"CapEff:\s*(\w+)", pathlib.Path("/proc/self/status").read_text())[1], 16) >> CAP_SYS_PTRACE & 1
)


def collect(node, name, *options):
    """Returns the report's sections by name, and the names of the missing ones."""
    lines = cli_json(
        node.cluster,
        "node",
        "debug",
        "--config",
        node.config_path,
        "--log",
        node.log_path,
        "--out",
        node.dir / name,
        *options,
    )
    directory = pathlib.Path(lines[-1]["directory"])
    assert directory.stat().st_mode & 0o777 == 0o700
    assert {file.stat().st_mode & 0o777 for file in directory.iterdir()} == {0o600}
    sections = {file.name: file.read_text() for file in directory.iterdir()}
    for text in sections.values():
        assert not re.findall(f".*(?:planted|{b'planted'.hex()}|cGxhbnRl|PRIVATE KEY).*", text)
    missing = {line["section"] for line in lines[:-1]}
    assert missing == {line.split(":")[0] for line in sections.get("missing.txt", "").splitlines()}
    assert str(node.data_dir) in sections["config.yaml"] and "login denied" in sections["log.txt"]
    return sections, missing


def start_with_secrets(cluster, log_format, has_tls):
    node = cluster.nodes[0]
    cluster.strongroom("key", "generate", "recovery", "--out", node.dir / "recovery.pub")
    credentials = node.dir / "credentials"
    credentials.write_text("[default]\naws_access_key_id = plantedid\naws_secret_access_key = plantedkey\n")
    credentials.chmod(0o600)
    s3 = {"endpoint": f"https://127.0.0.1:{free_port()}", "max_attempts": 1}
    node.backup = {
        "recovery_keys": [node.dir / "recovery.pub"],
        "jitter": "0",
        "targets": [
            {
                "name": "a",
                "url": "s3://bucket/a",
                **s3,
                "credentials_file": credentials,
                "proxy": f"http://127.0.0.1:{free_port()}",
            },
            {"name": "b", "url": "s3://bucket/b", **s3, "credentials_command": "/bin/ls /planted"},
        ],
    }
    config = {**node.config(), "log": {"level": "debug", "format": log_format}}
    if has_tls:
        config["admin"]["tls"] = {**config["client"]["tls"], "ca": Pki(node.dir / "monitoring").path("ca.crt")}
    node.write_config(config)
    node.config_path.write_text(node.config_path.read_text() + "# planted\n")
    node.environment = dict.fromkeys(["AWS_SECRET_ACCESS_KEY", "AZURE_STORAGE_KEY", "AZURE_CLIENT_SECRET"], "planted")
    node.log_path.write_text("planted by another program\n")
    cluster.start()
    cluster.pki.client("planted")
    cluster.caller = "planted"
    cluster.etcdctl("defrag")
    cluster.caller = "app"
    cluster.put("planted-key", "planted-value")
    wait_for(
        lambda: all(re.search(f'target(=|":"){name}.*reason', node.log()) for name in "ab"), "both targets to fail"
    )
    for words in ("user add root:planted", "user add planted:planted", "user grant-role root root", "auth enable"):
        cluster.etcdctl(*words.split())
    cluster.etcdctl("--user", "planted:planted-wrong", "get", "planted-key", check=False)
    wait_for(lambda: re.search("login denied.*planted", node.log()), "the name in the log")
    return node


@pytest.mark.parametrize("log_format, has_tls", [("logfmt", False), ("json", True)])
def test_debug_report_of_a_running_hung_and_crashed_node(one_node, log_format, has_tls):
    node = start_with_secrets(one_node, log_format, has_tls)
    sections, missing = collect(node, "runs")
    assert missing <= {"stacks.txt"}  # a thread may exit during the collection
    assert json.loads(sections["status.json"])["version"] in sections["version.txt"]
    assert "strongroom_node_info" in sections["metrics.txt"]
    assert sections["stacks.txt"].count("\nthread ") > 5
    assert not MAY_TRACE or "  uv_run " in sections["stacks.txt"]

    if not has_tls:
        node.process.send_signal(signal.SIGSTOP)
        sections, missing = collect(node, "hangs", "--timeout", "1")
        assert missing - {"stacks.txt"} == {"status.json", "metrics.txt"}
        assert not MAY_TRACE or "  main " in sections["stacks.txt"]
        node.process.send_signal(signal.SIGCONT)
    one_node.etcdctl("--user", "root:planted", "put", "it", "goes on")

    node.process.send_signal(signal.SIGSEGV)
    node.wait_exit()
    sections, missing = collect(node, "crashed")
    assert missing == {"status.json", "metrics.txt", "stacks.txt"}

    again = one_node.strongroom(
        "node", "debug", "--config", node.config_path, "--out", node.dir / "crashed", check=False
    )
    assert again.returncode == 1 and "specify a new directory" in again.stderr
