# SPDX-License-Identifier: Apache-2.0
"""Tests the programs in client/examples."""

import signal

import pytest

from harness.cluster import BUILD, LONG_TIMEOUT_S
from harness.dev_node import dev_node, run, running

EXAMPLES = BUILD / "client" / "examples"


@pytest.fixture(scope="module")
def env(tmp_path_factory):
    with dev_node(tmp_path_factory.mktemp("dev"), 0, limit_s=LONG_TIMEOUT_S) as (_, info):
        yield info["environment"]


def test_a_paused_leader_is_replaced_and_fenced(env):
    def until(process, word):
        """Returns the last word of the next line that contains the given word."""
        return next(line for line in process.stdout if word in line).split()[-1]

    with running(EXAMPLES / "election", "a", env=env) as a:
        first = int(until(a, "leads"))
        until(a, "round")
        a.send_signal(signal.SIGSTOP)
        with running(EXAMPLES / "election", "b", env=env) as b:
            second = int(until(b, "leads"))
            taken_over = int(until(b, "round"))
            a.send_signal(signal.SIGCONT)
            for line in iter(a.stdout.readline, "a waits\n"):
                assert int(line.split()[-1]) < taken_over
            b.terminate()
            assert b.wait() == 0
        assert first < second < int(until(a, "leads"))


def test_bulk_import(env, tmp_path):
    records = [(f"bulk/{i:04}", f"value\t{i}") for i in range(2500)]
    (tmp_path / "file").write_text("\n".join(map("\t".join, records)))
    done = run(EXAMPLES / "bulk-import", tmp_path / "file", env=env)
    assert (done.stdout, done.stderr) == ("2500 records imported\n", "1000 so far\n2000 so far\n")
    stored = run("etcdctl", "get", "--prefix", "bulk/", env=env).stdout.splitlines()
    assert list(zip(stored[::2], stored[1::2])) == records


@pytest.mark.parametrize("line", ["missing tab", "\tno key", pytest.param(40000 * "k" + "\tv", id="long key")])
def test_bulk_import_names_a_bad_line(env, line):
    done = run(EXAMPLES / "bulk-import", "/dev/stdin", input=f"good\t1\n{line}\n", env=env, code=1)
    assert "line 2: " in done.stderr and done.stdout == "1 records imported\n"
