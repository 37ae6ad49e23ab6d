# SPDX-License-Identifier: Apache-2.0
"""Tests the steps before the first start: `cluster init`, `node check-disk`, and `strongroomd --check`."""

import glob
import json
import os
import pathlib
import re
import socket
import subprocess
from contextlib import closing

import pytest

from harness.backup.local import backup_settings
from harness.cluster import STRONGROOM, STRONGROOMD, WAIT_TIMEOUT_S, Cluster, Pki, free_port
from harness.faults.inject import give_clocks, set_clock
from harness.process import is_sanitized

INIT = ["cluster", "init", "--name=r", "--out=r", "--node=a,a,a", "--node=b,b,b"]


@pytest.fixture(autouse=True)
def in_tmp_path(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run(*words):
    return subprocess.run([STRONGROOM, *words], input="", capture_output=True, text=True)


def findings(node, *prefix):
    result = subprocess.run(
        [*prefix, STRONGROOMD, "--config", node.config_path, "--check"], capture_output=True, text=True
    )
    assert (result.returncode, result.stdout) == (2, ""), result.stderr
    return result.stderr


def test_init_prints_the_documented_commands():
    page = (pathlib.Path(__file__).parents[3] / "docs/operations/install.md").read_text()
    words, rest = re.search(r"^strongroom (cluster init .*?)\n(.*?)```", page, re.M | re.S).groups()
    assert json.loads(run(*words.split(), "--json").stdout)["commands"] == rest.splitlines()


def test_the_guide_lists_what_its_command_leaves_off():
    page = (pathlib.Path(__file__).parents[3] / "docs/operations/install.md").read_text()
    printed = run(*re.search(r"^strongroom (cluster init .*)", page, re.M)[1].split()).stdout
    assert re.findall("# Off: .*", page) == re.findall("# Off: .*", printed) != []


def test_init_with_standbys():
    three = [*INIT, "--node=c,c,c"]
    standbys = [f"--standby=s{i},z{i},s{i}" for i in range(4)]
    assert "more than three standbys" in run(*three, *standbys).stderr
    assert "--node 3 to 5 times" in run(*INIT, *standbys[:3]).stderr
    assert "two different names" in run(*three, standbys[0], "--standby-region=primary").stderr
    assert "require --standby" in run(*three, "--standby-region=west").stderr
    made = run(*three, *standbys[:3], "--standby-region=west")
    assert made.returncode == 0 and "loses its quorum" not in made.stderr and "install.sh s2" in made.stdout
    text = pathlib.Path("r/s2/strongroom.yaml").read_text()
    assert (text.count('region: "primary"\n    - '), text.count('region: "west"\n      role: standby')) == (3, 3)


def test_init_lists_disabled_features():
    printed = run(*INIT, "--node=c,c,c", "--subjects=person/*/").stdout
    assert re.findall(r"^# Off: .*?\((--.*?)\)", printed, re.M) == ["--backup", "--audit-reads", "--user"]
    made = run(
        *INIT,
        "--node=c,c,c",
        "--out=all",
        "--json",
        "--backup=file:///b",
        "--subjects=person/*/",
        "--subjects=staff/*/",
        '--audit-reads=a": #',
        "--history-days=30",
        "--audit-days=2",
        "--user=care=person/",
    )
    assert json.loads(made.stdout)["off"] == []
    text = pathlib.Path("all/a/policy.yaml").read_text()
    for part in ('["person/*/", "staff/*/"]', r'["a\": #"]', "history_retention: 30d", "retention: 2d"):
        assert part in text


def test_init_with_ipv6_and_backups_passes_the_check(tmp_path):
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("no IPv6")
    keys = "[default]\naws_access_key_id = id\naws_secret_access_key = secret\n"
    (tmp_path / "aws").write_text(keys + keys.replace("default", "other"))
    os.chmod("aws", 0o600)
    made = run(
        *INIT,
        "--node=c,c,::1",
        "--backup=s3://bucket/r",
        "--region=eu-west-3",
        "--endpoint=https://s3.example",
        "--credentials=aws",
    )
    assert (made.returncode, made.stderr) == (0, "") and "root@[::1]:" in made.stdout
    etc = tmp_path / "r/c"
    assert (etc / "backup.credentials").read_text() == keys
    text = (etc / "strongroom.yaml").read_text()
    assert all(part in text for part in ("[::]:2380", "[::1]:2380", "backup.credentials"))
    assert all(
        part in (etc / "policy.yaml").read_text() for part in ("eu-west-3", "s3.example", "strongroom-recovery-public-")
    )
    text = text.replace("/etc/strongroom", str(etc)).replace("/var/lib", str(tmp_path))
    (etc / "here").write_text(re.sub(r":23\d\d", lambda _: f":{free_port()}", text))
    subprocess.run([STRONGROOMD, "--config", etc / "here", "--check"], check=True)


@pytest.mark.parametrize(
    "url, text",
    [
        ("azure://account/container/r", f"AccountName=account;AccountKey={'A' * 86}==\n"),
        ("gs://bucket/r", '{"access_token": "token"}'),
    ],
    ids=["azure", "gs"],
)
def test_init_copies_only_credentials_for_the_cloud_of_the_target(tmp_path, url, text):
    words, path = [*INIT, "--node=c,c,c", f"--backup={url}", "--credentials=keys"], tmp_path / "keys"
    path.touch(0o600)
    path.write_text("[default]\naws_access_key_id = a\naws_secret_access_key = b\n")
    assert "credentials keys" in run(*words).stderr and os.listdir() == ["keys"]
    path.write_text(text)
    made = run(*words)
    assert (made.returncode, made.stderr) == (0, "")
    assert (tmp_path / "r/c/backup.credentials").read_text() == text and url in (
        tmp_path / "r/c/policy.yaml"
    ).read_text()


def test_init_prompts_at_a_terminal():
    keyboard, terminal = os.openpty()
    os.write(keyboard, b"No Name\nr\na,a,a\nb,b,b:1\nb,b,b\nc,c,c\n\n")
    made = subprocess.run(
        [STRONGROOM, "cluster", "init"], stdin=terminal, capture_output=True, text=True, timeout=WAIT_TIMEOUT_S
    )
    os.close(keyboard)
    os.close(terminal)
    assert made.returncode == 0 and made.stderr.count("Name of") == 2 and "not have a port" in made.stderr
    os.rename("r", "prompted")
    assert run(*INIT, "--node=c,c,c").stdout == made.stdout
    assert pathlib.Path("prompted/b/strongroom.yaml").read_text() == pathlib.Path("r/b/strongroom.yaml").read_text()


def test_init_warns():
    made = run(*INIT, "--node=c,b,c")
    assert made.returncode == 0 and "zone b fails" in made.stderr and "--backup" in made.stderr


@pytest.mark.parametrize(
    "word, reason",
    [
        ("--backup=ftp://x", "must be s3://"),
        ("--backup=s3://bucket --credentials=none", "file none"),
        ("--subject-keys-url=gs://keys", "require --backup"),
        ("--backup=gs://bucket --subject-keys-url=s3://keys", "same scheme"),
        ("--backup=gs://bucket --subject-keys-url=keys", "subject_keys_url"),
        ("--region=x", "require --backup"),
        ("--node=d,d,d:1", "not have a port"),
        ("--name=r-", "--name"),
        ("--subjects=person", "--subjects"),
        ("--subjects=a/*/ --subjects=a/b/*/", "overlaps"),
        ("--history-days=366", "1 to 365"),
        ("--ca-cert=x", "each other"),
        ("--ca-cert=x --ca-key=y", "No such file"),
    ],
)
def test_a_failed_init_leaves_nothing(word, reason):
    made = run(*INIT, "--node=c,c,c", *word.split())
    assert made.returncode in (1, 2) and reason in made.stderr and not os.listdir()


def test_key_generate_does_not_mistake_a_format_for_a_file():
    assert json.loads(run("key", "generate", "master", "-o", "json", "--out", "a").stdout) == {"file": "a"}
    assert run("key", "generate", "master", "--output", "b").returncode == 2 and os.listdir() == ["a"]


def test_init_never_overwrites(tmp_path):
    words = ["cluster", "init", "--name=r", f"--out={tmp_path}/r", *(f"--node={n},{n},{n}" for n in "abc")]
    assert run(*words).returncode == 0
    keys = {p: p.read_bytes() for p in tmp_path.glob("r/a/**/*.key")}
    assert {p.name for p in keys} == {"master.key", "node.key"}
    assert run(*words).returncode == 1
    assert all(p.read_bytes() == key for p, key in keys.items())


def test_check_disk(tmp_path):
    assert json.loads(run("node", "check-disk", tmp_path, "--json").stdout)["p50_ms"] > 0
    assert not os.listdir(tmp_path)


def test_check_reports_all_findings(one_node):
    node = one_node.nodes[0]
    one_node.start()
    assert node.run_once("--check").returncode == 0
    os.chmod(node.master_key_path, 0o600)
    with open(node.master_key_path, "w") as key:
        key.write("ab" * 32)
    node.config_path.write_text(node.config_path.read_text().replace("ca.crt", "no.crt"))
    result = node.run_once("--check")
    assert result.returncode == 2 and "encryption.master_key.file" in result.stderr and "no.crt" in result.stderr


@pytest.mark.parametrize("shift", ["-9d", "+900d"])
def test_check_of_dates(one_node, shift):
    libraries = glob.glob("/usr/lib/*/faketime/libfaketime.so.1")
    if not libraries or is_sanitized():
        pytest.skip("needs libfaketime, and a build without sanitizers")
    assert "expired or not yet valid" in findings(
        one_node.nodes[0], "env", f"LD_PRELOAD={libraries[0]}", f"FAKETIME={shift}"
    )


def test_check_of_name_and_chain(one_node):
    other = Pki("other")
    other.node("n2")
    for kind in ("crt", "key"):
        os.replace(other.path(f"n2.{kind}"), one_node.pki.path(f"n1.{kind}"))
    found = findings(one_node.nodes[0])
    assert "not valid for this node's name" in found and "fails verification against the CA" in found


def test_check_of_a_stopped_node(one_node):
    node = one_node.nodes[0]
    one_node.start()
    node.stop()
    with socket.create_server(("127.0.0.1", node.peer_port)):
        assert "peer.listen" in findings(node)
    node.data_dir.chmod(0o500)
    unprivileged = ["setpriv", "--bounding-set=-dac_override"] if os.getuid() == 0 else []
    assert "cannot write" in findings(node, *unprivileged)
    node.data_dir.chmod(0o700)
    (node.data_dir / "log/vote").unlink()
    assert "has lost log/vote" in findings(node)
    one_node.name = "other"
    node.write_config()
    assert "another cluster" in findings(node)


def test_check_of_backup_files(one_node):
    node = one_node.nodes[0]
    node.backup = {
        "recovery_keys": ["/no/key"],
        "targets": [{"name": "t", "url": "s3://bucket", "credentials_file": "/no/login", "ca_file": "/no/ca"}],
    }
    node.write_config()
    assert "/no/key" in findings(node)
    node.backup["recovery_keys"] = backup_settings(node)["backup"]["recovery_keys"]
    node.write_config()
    found = findings(node)
    assert "/no/login" in found and "/no/ca" in found


def test_check_does_not_accept_a_common_name_as_the_node_name(one_node):
    """The other members do not accept a common name either."""
    pki = one_node.pki
    subprocess.run(["openssl", "req", "-x509", "-key", pki.path("n1.key"), "-subj", "/CN=n1", "-out", "cn"], check=True)
    os.replace("cn", pki.path("n1.crt"))
    assert "not valid for this node's name" in findings(one_node.nodes[0])


def test_check_compares_clocks(tmp_path):
    if is_sanitized():
        pytest.skip("needs a build without sanitizers")
    with closing(Cluster(tmp_path, 3)) as cluster:
        first, second, third = cluster.nodes
        give_clocks(cluster)
        cluster.start()
        set_clock(second, 100)
        result = first.run_once("--check")  # the third node agrees, so this node's clock is not at fault
        assert result.returncode == 0 and f"behind that of {second.peer_address}" in result.stderr
        set_clock(third, -30)
        offset = re.search(rf"([\d.]+) s ahead of that of {third.peer_address}", findings(first))
        assert 20 < float(offset[1]) <= 30
        first.kill()
        assert "behind" in findings(cluster.new_node("n4", "a"))
        assert "cluster id" not in second.log()
