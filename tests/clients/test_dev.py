# SPDX-License-Identifier: Apache-2.0
"""`strongroom dev` gives a node that works, and leaves nothing behind."""

import os
import pathlib
import shutil
import signal
import socket
import urllib.request

import pytest

from harness.cluster import STRONGROOM, STRONGROOMD, free_port, wait_for
from harness.dev_node import dev_node, run, running


def is_gone(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] in "ZX"
    except (FileNotFoundError, ProcessLookupError):
        return True


def test_leases_and_users_work_once_it_is_ready(tmp_path, record_property):
    with dev_node(tmp_path) as (_, info):
        for command in (
            "lease grant 60",
            "user add root --no-password",
            "user grant-role root root",
            "auth enable",
            "put a b",
        ):
            run("etcdctl", *command.split(), env=info["environment"])
        run(STRONGROOM, "status", "--wait-timeout", "30", env=info["environment"])
        urllib.request.urlopen(info["admin_url"] + "/readyz").close()
    record_property("figures", f"ready after {info['ready_ms']} ms")


def test_options_for_audit_subjects_and_users():
    script = """
        nurse() { strongroom "$@" --cert "$STRONGROOM_DEV_DIR/nurse.crt" --key "$STRONGROOM_DEV_DIR/nurse.key"; }
        nurse put person/1/a penicillin; nurse get person/1/a; nurse put invoice/1 x 2>&1 || true
        strongroom audit search --user nurse --operation range
        strongroom erase person/1/ --reason test --yes; nurse get person/1/a || echo "exit code $?"
    """
    printed = run(
        STRONGROOM,
        "dev",
        "--audit-reads=person/",
        "--subjects=person/*/",
        "--retention-years=0",
        "--user=nurse=person/",
        "--",
        "sh",
        "-ec",
        script,
        env={"PATH": f"{os.path.dirname(STRONGROOM)}:{os.environ['PATH']}"},
    ).stdout
    for part in ("penicillin", "permission denied", "read person/1/a", "exit code 3"):
        assert part in printed


@pytest.mark.parametrize("options", [["--grace-period=0"], [], ["--user=nurse=person/"]])
def test_an_index_is_dropped_and_a_person_is_erased_without_waiting(options):
    as_officer = (
        'strongroom pending confirm "$1" --reason checked --yes --cert "$keys/officer.crt" --key "$keys/officer.key"'
    )
    script = f"""
        keys=$STRONGROOM_DEV_DIR
        confirm() {{ {"true" if "--grace-period=0" in options else as_officer}; }}
        strongroom index create nhs --keys 'person/*/' --field '$.NHS' --unique
        strongroom index drop nhs; confirm 1
        until strongroom index create nhs --keys 'person/*/' --field '$.nhs' --unique; do sleep 0.1; done
        strongroom put person/1/a penicillin
        strongroom erase person/1/ --reason test --yes || [ $? = 9 ]; confirm person/1/
        strongroom erase certificate person/1/ # this fails unless the erasure is complete
    """
    run(
        STRONGROOM,
        "dev",
        "--subjects=person/*/",
        *options,
        "--",
        "sh",
        "-ec",
        script,
        env={"PATH": f"{os.path.dirname(STRONGROOM)}:{os.environ['PATH']}"},
    )


def test_a_node_in_a_container_has_a_known_directory_and_is_reachable_from_outside(tmp_path):
    with dev_node(tmp_path, 0, "--all-interfaces", "--dir", tmp_path / "dev") as (_, info):
        socket.create_connection(
            ("127.0.0.2", int(info["environment"]["STRONGROOM_ENDPOINTS"].rpartition(":")[2]))
        ).close()
        assert "does not exist yet" in run(STRONGROOM, "dev", "--dir", tmp_path / "dev", "--", "true", code=1).stderr
        assert (tmp_path / "dev/root.key").exists()
    assert "any host" in run(STRONGROOM, "dev", "--all-interfaces", "--plaintext", code=2).stderr


def test_audit_has_the_first_write():
    script = f"etcdctl put first x; '{STRONGROOM}' audit search --operation put"
    assert "put first" in run(STRONGROOM, "dev", "--audit", "--", "sh", "-ec", script).stdout


def test_subjects_are_retained_as_in_a_cluster():
    policy = run(STRONGROOM, "dev", "--subjects=person/*/", "--", STRONGROOM, "policy", "show").stdout
    assert 'keys: "person/*/"' in policy


@pytest.mark.parametrize("option", ["--user=nurse", "--user=root=a/", "--user=../a=b", "--subjects=person"])
def test_a_bad_option_is_rejected(option):
    assert option.split("=")[0] in run(STRONGROOM, "dev", option, "--", "true", code=2).stderr


def test_a_shell_takes_what_it_prints(tmp_path):
    odd = tmp_path / 'it\'s "$odd": \\ #é'
    odd.mkdir()
    env = {"TMPDIR": odd, "ETCDCTL_USER": "of:another-cluster", "STRONGROOM_PROFILE": "production"}
    with running(STRONGROOM, "dev", env=env) as process:
        lines = ""
        while (line := process.stdout.readline()) and not line.startswith("#"):
            lines += line
        lines += f"etcdctl put a b; '{STRONGROOM}' get a; echo $ETCDCTL_USER"
        assert run("sh", "-ec", lines, env=env).stdout == "OK\nb\n"


def test_nothing_is_left_after_ctrl_c(tmp_path):
    with dev_node(tmp_path) as (process, info):
        assert list(tmp_path.iterdir()) == [pathlib.Path(info["directory"])]
        os.killpg(process.pid, signal.SIGINT)
        assert process.wait() == 0
        assert is_gone(info["node_pid"]) and not list(tmp_path.iterdir())


@pytest.mark.parametrize("kill", [os.kill, os.killpg])
def test_nothing_is_left_after_kill_9(tmp_path, kill):
    with dev_node(tmp_path) as (process, info):
        kill(process.pid, signal.SIGKILL)
        wait_for(lambda: is_gone(info["node_pid"]) and not list(tmp_path.iterdir()), "all to be gone")


def test_it_fails_when_its_node_dies(tmp_path):
    with dev_node(tmp_path) as (process, info):
        os.kill(info["node_pid"], signal.SIGKILL)
        assert process.wait() == 1 and not list(tmp_path.iterdir())


def test_a_port_is_given_once(tmp_path):
    port = free_port()
    with dev_node(tmp_path, port) as (_, info):
        assert info["environment"]["STRONGROOM_ENDPOINTS"] == f"https://127.0.0.1:{port}"
        assert "--port 0" in run(STRONGROOM, "dev", f"--port={port}", code=1, env={"TMPDIR": tmp_path}).stderr
        assert len(list(tmp_path.iterdir())) == 1


def test_a_command_runs_as_it_would_without(tmp_path):
    script = "cat; umask; ulimit -Hc; ls /proc/self/fd; exec grep -E 'Sig(Blk|Ign)' /proc/self/status"
    done = run(
        STRONGROOM, "dev", "--", "bash", "-c", "etcdctl put a b;" + script, input="in\n", env={"TMPDIR": tmp_path}
    )
    assert (done.stdout, done.stderr) == ("OK\n" + run("bash", "-c", script, input="in\n").stdout, "")
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("command, code", [(["sh", "-c", "kill -9 $$"], 137), (["/no/such"], 127)])
def test_exit_codes_are_those_of_a_shell(command, code):
    run(STRONGROOM, "dev", "--", *command, code=code)


def test_a_command_gets_the_signal_and_keeps_its_node():
    script = "trap 'etcdctl put a b; exit 7' TERM; echo up; while sleep 0.1; do :; done"
    with running(STRONGROOM, "dev", "--", "sh", "-c", script) as process:
        assert process.stdout.readline() == "up\n"
        process.terminate()
        assert (process.stdout.read(), process.wait()) == ("OK\n", 7)


def test_where_it_looks_for_the_node(tmp_path):
    (tmp_path / "bin").mkdir()
    command = (shutil.copy(STRONGROOM, tmp_path / "bin"), "dev", "--", "/bin/true")
    assert "build or install" in run(*command, env={"PATH": "/none"}, code=1).stderr
    path = {"PATH": f"/none:{STRONGROOMD.parent}"}
    run(*command, env=path)
    (tmp_path / "bin" / "strongroomd").symlink_to("/bin/false")
    assert "the node has exited" in run(*command, env=path, code=1).stderr


@pytest.mark.parametrize("words", ["--port 65536", "--port=", "--port -1", "-o xml"])
def test_wrong_usage(words):
    assert run(STRONGROOM, "dev", *words.split(), code=2).stderr


def test_curl_streams_a_blob_through_the_proxy():
    script = """url=$ETCDCTL_ENDPOINTS/v3/blobs/a; seq 500000 | curl -sSfT- $url >/dev/null; curl -sSf $url | wc -l; curl -sSfr -7 $url"""
    assert run(STRONGROOM, "dev", "--plaintext", "--", "sh", "-ec", script).stdout == "500000\n500000\n"
