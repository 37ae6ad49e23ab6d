# SPDX-License-Identifier: Apache-2.0
"""Tests deploy/script.bash, with which our scripts report why they stop, and show that they are running."""

import subprocess

import pytest

from harness.cluster import ROOT, WAIT_TIMEOUT_S


def start(tmp_path, body):
    script = tmp_path / "example"
    script.write_text(f'. "{ROOT}/deploy/script.bash"\n{body}\n')
    return subprocess.Popen(
        ["bash", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    )


@pytest.mark.parametrize(
    "body, code, message",
    [
        (
            'secret=x; step() { grep -q "$secret" /dev/null; }; step',
            1,
            '`grep -q "$secret" /dev/null` exited with code 1; fix the cause',
        ),
        ("remedy=retry; yes | true", 141, "the pipeline that ends with `true` was ended by SIGPIPE; retry"),
        ("exec 3> >(true); while :; do echo x >&3; done", 1, "`echo x 1>&3` exited with code 1"),
        ("with_progress true false", 1, "exited with code 1"),
    ],
)
def test_a_script_that_stops_reports_why(tmp_path, body, code, message):
    script = start(tmp_path, body)
    _, errors = script.communicate(timeout=WAIT_TIMEOUT_S)
    assert script.returncode == code and errors.count("example: stopped at line") == 1 and message in errors


@pytest.mark.parametrize("body", ["false || exit 3", "text=$(false; echo x); exit 3", "set +e; false; exit 3"])
def test_a_handled_failure_is_not_reported(tmp_path, body):
    script = start(tmp_path, body)
    assert script.communicate(timeout=WAIT_TIMEOUT_S) == ("", "") and script.returncode == 3


@pytest.mark.parametrize("is_killed", [False, True])
def test_progress_is_shown_until_the_step_ends(tmp_path, is_killed):
    script = start(tmp_path, "progress_interval_s=0.01; step() { wait; read -r _; }; with_progress 'echo running' step")
    assert [script.stdout.readline() for _ in range(2)] == ["running\n"] * 2
    if is_killed:
        script.kill()
    script.communicate("\n", timeout=WAIT_TIMEOUT_S)  # a reporter that kept running would keep the output open
    assert script.returncode == (-9 if is_killed else 0)


def test_a_reader_that_stops_early_is_no_failure_to_explain(tmp_path):
    script = start(tmp_path, "read -r _; while :; do echo x; done")
    script.stdout.close()
    script.stdin.write("\n")
    script.stdin.close()
    assert "stopped at line" not in script.stderr.read() and script.wait(WAIT_TIMEOUT_S) != 0


def test_a_script_finds_its_support_through_a_symbolic_link(tmp_path):
    (tmp_path / "link").symlink_to(ROOT / "deploy/quickstart")
    done = subprocess.run(
        [tmp_path / "link", "down", "--dir", tmp_path / "none"], capture_output=True, text=True, check=True
    )
    assert done.stderr == ""
