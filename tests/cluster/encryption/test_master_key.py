# SPDX-License-Identifier: Apache-2.0
"""Tests the sources of the master key, and its rotation."""

import contextlib
import http.client
import http.server
import os
import re
import shutil
import signal
import socket
import socketserver
import subprocess
import threading
import time

import pytest
from cryptography.exceptions import InvalidTag

from harness import search
from harness.admin import metric
from harness.audit import cluster as audited
from harness.audit.report import Report
from harness.backup.takeover import JUST_STOPPED, accept_losses
from harness.cloud.kms import CloudKms, KeyVault
from harness.cluster import ROOT, STRONGROOM, STRONGROOMD, WAIT_TIMEOUT_S, free_port, wait_for
from harness.encryption.rotation import change_master_key, keys
from harness.runner.environment import user_program
from harness.runner.soak import soak_only

EXAMPLES = ROOT / "deploy" / "master-key"
SOFTHSM = "/usr/lib/softhsm/libsofthsm2.so"


def run(*words):
    done = subprocess.run(words, capture_output=True, text=True, timeout=WAIT_TIMEOUT_S, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def start_with(cluster, **setting):
    node = cluster.nodes[0]
    node.master_key = setting
    node.write_config()
    cluster.start()
    cluster.put("kept", "yes")
    return node


def crash(node):
    node.kill()
    node.cluster.start()
    assert node.cluster.get("kept") == "yes"


def write_keys(path, *lines):
    path.unlink()
    path.touch(mode=0o600)
    path.write_text("".join(line.hex() + "\n" for line in lines))


def rotate_key(node, *options):
    return node.cluster.strongroom(
        "node",
        "rotate-key",
        "--config",
        node.config_path,
        *options,
        check=False,
        env={"STRONGROOM_CERT": "", "STRONGROOM_KEY": ""},
    )


def test_the_runbook_replaces_the_key_without_a_restart(one_node):
    audited.configure(one_node.nodes)
    node = start_with(one_node)
    old, pid = search.master_key(node), node.process.pid
    before = search.data_keys(node, old)
    with open(node.data_dir / "keyring", "rb") as old_keyring:
        change_master_key(node)
        assert set(old_keyring.read()) == {0}
    assert node.process.pid == pid and node.log().count('msg="up"') == 1
    assert len(node.master_key_path.read_text().split()) == 1 and node.master_key_path.stat().st_mode & 0o777 == 0o400
    assert "a local command" in str(audited.search(one_node, "--operation", "keys.rewrap"))
    crash(node)
    assert search.data_keys(node) == before
    with pytest.raises(InvalidTag):
        search.data_keys(node, old)


@pytest.mark.parametrize("step", ["request", "rewrap"])
def test_an_interrupted_rotation_survives_a_crash_and_is_finished(one_node, step):
    node = start_with(one_node)
    old, request = search.master_key(node), node.data_dir / "rewrap"
    node.process.send_signal(signal.SIGSTOP)
    with subprocess.Popen([STRONGROOM, "node", "rotate-key", "--config", node.config_path]) as command:
        try:
            wait_for(request.exists, "the request")
            assert "another rotation is running" in rotate_key(node).stderr
        finally:
            command.kill()
    new, kept = map(bytes.fromhex, node.master_key_path.read_text().split())
    assert kept == old
    if step == "request":
        request.unlink()
    else:
        node.process.send_signal(signal.SIGCONT)
        wait_for(lambda: not request.exists(), "the rewrap")
    crash(node)
    assert "finished an earlier rotation" in rotate_key(node).stdout
    assert node.master_key_path.read_text() == new.hex() + "\n"
    crash(node)


def test_a_rotation_keeps_the_old_key_unless_the_node_has_switched(one_node):
    node = start_with(one_node)
    old = node.master_key_path.read_text()
    assert node.stop() == 0
    assert "n1 is not running" in rotate_key(node).stderr and node.master_key_path.read_text() == old

    copy = shutil.copy(node.master_key_path, node.dir / "copy")  # like the one that systemd makes at a start
    start_with(one_node, file=copy)
    node.master_key = None
    node.write_config()
    assert "does not see the new key" in rotate_key(node).stderr
    os.unlink(copy)
    assert "No such file" in rotate_key(node).stderr  # the node's own error
    assert node.master_key_path.read_text().endswith(old)
    crash(node)
    assert rotate_key(node).returncode == 0 and old not in node.master_key_path.read_text()
    crash(node)


def test_the_packaged_key_file_is_preferred_to_the_copy_of_systemd(one_node):
    node = start_with(one_node)
    node.master_key = {"file": "/etc/strongroom/master.key"}
    node.write_config()
    stale = node.dir / "stale"
    stale.mkdir()
    (stale / "master.key").touch(mode=0o600)
    (stale / "master.key").write_text("ab" * 32)

    def check(credentials, prepare):
        return subprocess.run(
            [
                "unshare",
                "-rm",
                "sh",
                "-ec",
                f'mount -t tmpfs none /etc; mkdir /etc/strongroom; {prepare}; exec "$@"',
                "-",
                STRONGROOMD,
                "--config",
                node.config_path,
                "--check",
            ],
            capture_output=True,
            text=True,
            env={**os.environ, "CREDENTIALS_DIRECTORY": str(credentials)},
            check=False,
        )

    if subprocess.run(["unshare", "-rm", "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("needs a mount namespace")
    assert "failed to decrypt keyring" in check(stale, "true").stderr
    for done in check(node.dir, "true"), check(stale, f"cp -p {node.master_key_path} /etc/strongroom"):
        assert done.returncode == 0, done.stderr


def test_a_systemd_credential_changes_only_on_restart(one_node, monkeypatch):
    node = one_node.nodes[0]
    node.environment = {"CREDENTIALS_DIRECTORY": str(node.dir)}
    start_with(one_node, credential="master.key")
    stays = one_node.strongroom("key", "rewrap", check=False)
    assert stays.returncode == 1 and "master key unchanged" in stays.stderr and "restart" in stays.stderr
    assert keys(one_node, "master")[0]["source"] == "encryption.master_key.credential"
    Report(one_node).expect("encryption", "not verifiable", "The master key of n1 is provided by its machine")
    assert "systemd-run" in node.run_once("--check").stderr
    monkeypatch.setenv("CREDENTIALS_DIRECTORY", str(node.dir))
    assert node.run_once("--check").returncode == 0


def test_the_report_does_not_vouch_for_a_key_command(one_node):
    start_with(one_node, command=f"env TOKEN=hunter2 cat {one_node.nodes[0].master_key_path}")
    report = Report(one_node)
    report.expect(
        "encryption",
        "not verifiable",
        "The master key of n1 comes from a command, whose source this report cannot determine",
    )
    report.expect_no("encryption", "by its machine")
    assert [row["source"] for row in report["Decryption keys"]] == ["encryption.master_key.command"]
    assert "hunter2" not in str(report.report)
    report = Report(one_node, "--key-service", "Vault in London")
    report.expect(
        "encryption",
        "not verifiable",
        "The operator states that it uses the following service, which this report has not verified: Vault in London",
    )


def test_a_command_that_misbehaves_changes_nothing(one_node):
    script = one_node.dir / "source"
    script.write_text(good := f"cat {one_node.nodes[0].master_key_path}")
    node = start_with(one_node, command=f"sh {script}")
    keyring = (node.data_dir / "keyring").read_bytes()
    for text, reason in (
        (f"{good}; echo hunter2 >&2; exit 3", "exit code 3"),
        ("echo hunter2", "8 bytes"),
        ("true", "0 bytes"),
        ("yes", "too large"),
        (f"{good};" * 5, "up to 4 lines"),
        ("head -c 32 /dev/urandom", "a different master key each time"),
    ):
        script.write_text(text)
        rejected = one_node.strongroom("key", "rewrap", check=False)
        checked = node.run_once("--check")
        assert rejected.returncode == 1 and reason in rejected.stderr
        assert checked.returncode == 2 and "encryption.master_key.command" in checked.stderr
        assert "hunter2" not in rejected.stderr + checked.stderr + node.log()
    wait_for(
        lambda: "could not restart" in one_node.strongroom("key", "rotate", "data", check=False).stderr,
        "a new data key to be rejected",
    )
    assert (node.data_dir / "keyring").read_bytes() == keyring

    script.write_text(good)
    assert node.stop() == 0
    one_node.strongroom("node", "check", "--config", node.config_path)
    survivor = node.data_dir.rename(node.dir / "survivor")
    rejected = one_node.strongroom(
        "cluster", "recover", "--config", node.config_path, "--from-dir", f"{survivor}=command:A=b {good}", check=False
    )
    assert accept_losses(rejected, JUST_STOPPED).returncode == 0
    one_node.start()
    assert one_node.get("kept") == "yes"


def test_an_overdue_key_is_replaced_once_the_source_has_another(one_node):
    one_node.nodes[0].encryption = {"master_key.max_age": "1ms"}
    node = start_with(one_node)
    wait_for(lambda: "overdue" in keys(one_node, "master")[0]["blocked_reason"], "the key to be overdue")
    obstacle = keys(one_node, "master")[0]["blocked_reason"]
    Report(one_node).expect("keys", "not met", f"The rotation of the master key of n1 is blocked: {obstacle}")
    write_keys(node.master_key_path, new := os.urandom(32), search.master_key(node))
    wait_for(lambda: "keyring rewrapped" in node.log(), "the new key")
    assert search.data_keys(node, new)
    assert [one_node.strongroom("key", "rewrap", check=False).returncode for _ in range(2)] == [0, 1]


def test_a_rotation_keeps_trying_a_source_that_is_down(one_node):
    """With pauses that keep doubling, ten attempts would take a quarter of an hour."""
    node, down = one_node.nodes[0], one_node.dir / "down"
    node.encryption = {"master_key.max_age": "1s", "master_key.check_interval": "1ms"}
    start_with(one_node, command=f"if [ -e {down} ]; then echo >>{down}; exit 1; fi; cat {node.master_key_path}")
    down.touch()
    wait_for(lambda: down.stat().st_size >= 10, "ten attempts")


def test_a_failed_check_of_the_command_is_repeated_soon(one_node):
    node, calls = one_node.nodes[0], one_node.dir / "calls"
    one_node.storage["scrub_interval"] = "200ms"
    node.encryption = {"master_key.check_interval": "1d"}
    # The first call is that of the start, and the second is the first check.
    start_with(one_node, command=f"echo >>{calls}; [ $(wc -l <{calls}) != 2 ] && cat {node.master_key_path}")
    wait_for(lambda: "a restart check passes again" in node.log(), "the second check")


def test_a_running_node_tests_its_command(one_node):
    script, running = one_node.dir / "source", one_node.dir / "running"
    script.write_text(good := f"cat {one_node.nodes[0].master_key_path}")
    one_node.storage["scrub_interval"] = "200ms"
    one_node.nodes[0].encryption = {"master_key.check_interval": "1ms"}
    node = start_with(one_node, command=f"sh {script}")

    def replace_script(text):
        """Atomically, because an empty script fails too, and only the first reason of a failure is logged."""
        new = script.with_suffix(".new")
        new.write_text(text)
        new.replace(script)

    for text, reason in (
        ("echo hunter2 >&2; exit 3", "exit code 3"),
        ("head -c 32 /dev/zero", "failed to decrypt keyring"),
    ):
        replace_script(text)
        wait_for(lambda: metric(node, "restart_check_failed") == 1, "the check to fail")
        wait_for(lambda reason=reason: reason in node.log(), "its reason")
        replace_script(good)
        wait_for(lambda: metric(node, "restart_check_failed") == 0, "the check to pass")
    replace_script(f"touch {running}; sleep 600")
    wait_for(running.exists, "a command that hangs")
    assert node.stop() == 0
    assert "hunter2" not in node.log() and "timed out after" not in node.log()


def test_a_failed_check_persists_while_the_command_fails(one_node):
    runs = one_node.dir / "runs"
    one_node.storage["scrub_interval"] = "100ms"
    node = start_with(one_node)
    node.kill()
    node.master_key = {
        "command": f"echo >>{runs}; test $(wc -l <{runs}) = 1 && cat {node.master_key_path}"
    }  # works once
    node.write_config()
    node.start()
    wait_for(lambda: "the next restart may fail" in node.log(), "the check to fail")
    missing = node.config_path.rename(node.dir / "away")
    wait_for(lambda: node.log().count("the next restart may fail") == 2, "another check to fail")
    missing.rename(node.config_path)
    wait_for(lambda: "passes again" in node.log(), "the other check to pass")
    assert metric(node, "restart_check_failed") == 1 and node.log().count("passes again") == 1


def test_a_retired_key_that_is_put_back_keeps_its_age(one_node):
    audited.configure(one_node.nodes)
    node = start_with(one_node)
    first, second = search.master_key(node), os.urandom(32)

    def since():
        [row] = [row for row in Report(one_node)["Keys"] if row["key"] == "master"]
        return row["since"]

    created = since()
    time.sleep(2.5)  # the node reports the age of its key once a second, and the report shows seconds
    for order in (second, first), (first, second):
        write_keys(node.master_key_path, *order)
        assert rotate_key(node).returncode == 0
        assert (since() == created) == (order[0] == first)
    crash(node)
    assert since() == created


def test_a_rewrap_waits_for_a_slow_command(one_node):
    """The command runs twice, and 11 s exceeds the timeout of other calls."""
    slow = one_node.dir / "slow"
    node = start_with(one_node, command=f"test -e {slow} && sleep 5.5; cat {one_node.nodes[0].master_key_path}")
    write_keys(node.master_key_path, os.urandom(32), search.master_key(node))
    slow.touch()
    one_node.strongroom("key", "rewrap")


# ---- The scripts in deploy/master-key ----


def serve_and_rotate(cluster, example, *words):
    wrapped = cluster.dir / "wrapped"
    wrapped.write_text(old := run(EXAMPLES / example, "new", *words))
    node = start_with(cluster, command=f"{EXAMPLES / example} open {wrapped}")
    wrapped.write_text((new := run(EXAMPLES / example, "new", *words)) + old)
    cluster.strongroom("key", "rewrap")
    wrapped.write_text(new)
    crash(node)
    wrapped.write_text(old)
    assert "failed to decrypt keyring" in node.run_once("--check").stderr
    wrapped.write_text(new)
    return node


def need(monkeypatch, *programs):
    """Skips the test unless the programs are installed, and adds their directories to PATH."""
    for program in programs:
        if (path := shutil.which(program) or user_program(program)) is None:
            pytest.skip(f"{program} is not installed")
        monkeypatch.setenv("PATH", f"{os.environ['PATH']}:{os.path.dirname(path)}")


def export(monkeypatch, **variables):
    for name, value in variables.items():
        monkeypatch.setenv(name, str(value))


@contextlib.contextmanager
def server(port, *words):
    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            wait_for(listens, words[0])
            yield
        finally:
            process.kill()


def test_the_tpm_command_fails_without_a_tpm(tmp_path, monkeypatch):
    need(monkeypatch, "systemd-creds")
    if subprocess.run(["systemd-creds", "has-tpm2"], capture_output=True, check=False).returncode == 0:
        pytest.skip("this machine has a TPM")
    command = re.search(r"systemd-creds encrypt .*", (ROOT / "docs/operations/keys.md").read_text())[0]
    (tmp_path / "KEY_FILE").write_bytes(os.urandom(32))
    done = subprocess.run(
        command.replace("/etc/strongroom/", "").split(),
        cwd=tmp_path,
        capture_output=True,
        text=True,
        env={**os.environ, "SYSTEMD_CREDENTIAL_SECRET": str(tmp_path / "secret")},
        check=False,
    )
    assert done.returncode != 0 and not (tmp_path / "master.cred").exists()


def test_vault_transit_prints_the_reason_of_the_server(tmp_path, monkeypatch):
    need(monkeypatch, "curl", "jq")
    responses = [(403, b'{"errors":["permission denied"]}'), (200, b'{"data":{"plaintext":"AAEC"}}\n')]

    class Vault(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            status, body = responses.pop(0)
            self.send_response(status)
            self.end_headers()
            self.wfile.write(body)

    (file := tmp_path / "file").write_text("text\n")
    with http.server.HTTPServer(("127.0.0.1", 0), Vault) as vault:
        threading.Thread(target=lambda: [vault.handle_request() for _ in range(2)], daemon=True).start()
        export(monkeypatch, VAULT_ADDR=f"http://127.0.0.1:{vault.server_port}", VAULT_TOKEN_FILE=file)
        done = subprocess.run([EXAMPLES / "vault-transit", "open", file], capture_output=True, text=True, check=False)
        assert done.returncode != 0 and "403" in done.stderr and "permission denied" in done.stderr
        assert run(EXAMPLES / "vault-transit", "open", file) == "000102\n"


@pytest.mark.parametrize(
    "name, address, prefix",
    [
        ("VAULT_ADDR", "http://127.0.0.1:{port}/", ""),
        ("VAULT_ADDR", "http://127.0.0.1:{port}/vault/", "/vault"),
        ("VAULT_ADDR", "unix://{path}", ""),
        ("VAULT_AGENT_ADDR", "unix://{path}", ""),
        ("BAO_ADDR", "http://127.0.0.1:{port}", ""),
    ],
)
def test_vault_transit_accepts_the_addresses_of_the_vault_command(tmp_path, monkeypatch, name, address, prefix):
    need(monkeypatch, "curl", "jq")
    requests = []

    class Vault(socketserver.StreamRequestHandler):
        def handle(self):
            requests.append(self.rfile.readline().split()[1].decode())
            self.rfile.read(int(http.client.parse_headers(self.rfile)["Content-Length"]))
            self.wfile.write(b'HTTP/1.0 200 OK\r\n\r\n{"data":{"plaintext":"AAEC"}}')

    monkeypatch.chdir(tmp_path)  # the path of a socket must be short
    (file := tmp_path / "file").write_text("text\n")
    with socketserver.TCPServer(("127.0.0.1", 0), Vault) as tcp, socketserver.UnixStreamServer("socket", Vault) as unix:
        threading.Thread(target=(unix if address.startswith("unix") else tcp).handle_request, daemon=True).start()
        export(monkeypatch, VAULT_TOKEN_FILE=file, **{name: address.format(port=tcp.server_address[1], path="socket")})
        assert run(EXAMPLES / "vault-transit", "open", file) == "000102\n"
    assert requests == [prefix + "/v1/transit/decrypt/strongroom"]


def test_pkcs11(one_node, tmp_path, monkeypatch):
    need(monkeypatch, "softhsm2-util", "pkcs11-tool")
    (tmp_path / "tokens").mkdir()
    (tmp_path / "softhsm").write_text(f"directories.tokendir = {tmp_path}/tokens\n")
    (tmp_path / "pin").write_text("123456\n")
    export(
        monkeypatch,
        SOFTHSM2_CONF=tmp_path / "softhsm",
        PKCS11_MODULE=SOFTHSM,
        PKCS11_PIN_FILE=tmp_path / "pin",
        PKCS11_HASH="SHA-1",
    )
    run(*"softhsm2-util --init-token --free --label strongroom --pin 123456 --so-pin 654321".split())
    run(*f"pkcs11-tool --module {SOFTHSM} --pin 123456 --keypairgen --key-type rsa:2048 --id 01".split())
    node = serve_and_rotate(one_node, "pkcs11")
    (tmp_path / "pin").write_text("000000\n")
    assert "exit code" in node.run_once("--check").stderr


@soak_only
def test_aws_kms(one_node, monkeypatch):
    need(monkeypatch, "moto_server", "aws")
    port = free_port()
    export(
        monkeypatch,
        AWS_ENDPOINT_URL=f"http://127.0.0.1:{port}",
        AWS_DEFAULT_REGION="eu-west-2",
        AWS_ACCESS_KEY_ID="a",
        AWS_SECRET_ACCESS_KEY="b",
    )
    with server(port, "moto_server", "-p", str(port)):
        key = run(*"aws kms create-key --query KeyMetadata.KeyId --output text".split())
        serve_and_rotate(one_node, "aws-kms", key.strip())


@pytest.fixture(params=[KeyVault, CloudKms])
def kms(request, tmp_path, monkeypatch):
    need(monkeypatch, "curl", "jq")
    with request.param().running(tmp_path / "kms") as service:
        export(monkeypatch, **service.environment)
        yield service


def test_key_vault_and_cloud_kms(one_node, kms):
    node = serve_and_rotate(one_node, kms.script, kms.key)
    kms.token = "another"
    assert "exit code" in node.run_once("--check").stderr


def test_a_cloud_script_survives_rotation_and_has_no_secret_in_an_argument(kms, tmp_path, monkeypatch):
    script, wrapped, arguments = EXAMPLES / kms.script, tmp_path / "wrapped", tmp_path / "arguments"
    for program in ("curl", "jq"):
        (tmp_path / program).write_text(f'#!/bin/sh\necho "$@" >>{arguments}\nexec {shutil.which(program)} "$@"\n')
        (tmp_path / program).chmod(0o700)
    export(monkeypatch, PATH=f"{tmp_path}:{os.environ['PATH']}")
    old = run(script, "new", kms.key)
    kms.rotate()
    wrapped.write_text(old + run(script, "new", kms.key).strip())

    first_token, kms.token = kms.token, "token-of-a-command"
    done = subprocess.run([script, "open", wrapped], capture_output=True, text=True, check=False)
    assert done.returncode != 0 and "HTTP status 401" in done.stderr and done.stdout == ""
    export(monkeypatch, KMS_TOKEN_COMMAND=f"echo {kms.token}")
    assert [bytes.fromhex(line) for line in run(script, "open", wrapped).split()] == list(kms.plaintexts.values())
    for secret in (first_token, kms.token, *kms.plaintexts):
        assert secret not in arguments.read_text() + wrapped.read_text() + done.stderr


@soak_only
def test_vault_transit(one_node, tmp_path, monkeypatch):
    vault = "bao" if user_program("bao") else "vault"
    need(monkeypatch, vault, "curl", "jq")
    port = free_port()
    (tmp_path / "token").write_text("root")
    export(monkeypatch, VAULT_ADDR=f"http://127.0.0.1:{port}", VAULT_TOKEN="root", VAULT_TOKEN_FILE=tmp_path / "token")
    with server(
        port,
        vault,
        "server",
        "-dev",
        "-dev-no-store-token",
        "-dev-root-token-id=root",
        f"-dev-listen-address=127.0.0.1:{port}",
    ):
        wait_for(
            lambda: subprocess.run([vault, "secrets", "enable", "transit"], check=False).returncode == 0,
            "the transit engine",
        )
        run(vault, "write", "-f", "transit/keys/strongroom")
        node = serve_and_rotate(one_node, "vault-transit")
    assert "exit code" in node.run_once("--check").stderr
