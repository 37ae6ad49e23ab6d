# SPDX-License-Identifier: Apache-2.0
"""Tests that `strongroom lock` runs its command only while the lock is held."""

import os
import signal
import subprocess

import pytest

from harness.admin import metric
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.command import Command  # noqa: F401
from harness.command import next_line  # noqa: F401
from harness.command import sr  # noqa: F401

HOLD = ("--", "sh", "-c", "echo $STRONGROOM_LOCK_TOKEN $STRONGROOM_LOCK_KEY; read line")
# It ignores SIGTERM, and has an orphan in another session.
STUBBORN = ("--", "sh", "-c", "trap '' TERM; (setsid sleep 100 & echo $!); read line")


def test_the_command_keeps_its_input_umask_signals_and_exit_code(sr):
    assert sr("lock", "a", "--", "sh", "-c", "cat; umask; exit 42", stdin=b"in", code=42) == \
        b"in" + subprocess.check_output(["sh", "-c", "umask"])
    sr("lock", "a", "--", "sh", "-c", "kill $$", code=143)
    assert "No such file" in sr.fails(127, "lock", "a", "--", "/no/such")
    left = int(sr("lock", "a", "--", "sh", "-c", "sleep 100 & echo $!"))
    assert not os.path.exists(f"/proc/{left}")
    with sr.terminal("lock", "a", "--", "sed", "s/^/got /") as terminal:
        terminal.type("it\n")
        terminal.expect("got it")
        terminal.type("\x03")
        terminal.finish(130)
    assert sr("list", "a/") == b""


def test_records_below_the_lock_name_are_rejected(sr):
    sr("put", "person/1/name", "Ann")
    for option in (["--try"], []):
        assert "record below it" in sr.fails(2, "lock", "person/1", *option, "--", "true")
    wait_for(lambda: sr("list", "person/1/", "--count") == b"1\n", "the candidates' keys to go")


def test_holders_are_exclusive_and_fenced(sr):
    def queue_has(count):
        wait_for(lambda: int(sr("list", "b/", "--count")) == count, "the queue")

    lock = ("lock", "b", "--ttl", "600")
    with sr.start(*lock, *HOLD) as first:
        token, key = next_line(first).split()
        fence = {"STRONGROOM_LOCK_TOKEN": token, "STRONGROOM_LOCK_KEY": key}
        sr("put", "fenced", "held", "--fence", **fence)
        sr.fails(4, *lock, "--try", *HOLD)
        sr.fails(4, *lock, "--wait-timeout", "4", *HOLD)  # it exits with 1 unless it has joined the queue by then
        queue_has(1)
        with sr.start(*lock, *HOLD) as impatient, sr.start(*lock, *HOLD) as second:
            queue_has(3)
            impatient.terminate()
            assert impatient.wait(WAIT_TIMEOUT_S) == 143 and impatient.stdout.read() == b""
            first.terminate()
            assert int(next_line(second).split()[0]) > int(token)
            sr.fails(6, "put", "fenced", "too late", "--fence", **fence)
            second.kill()
            assert next_line(second) == ""  # its command was killed with it
    assert sr("get", "fenced") == b"held"


def test_a_deleted_lock_stops_the_command(sr):
    with sr.start("lock", "c", "--ttl", "600", *HOLD) as holder:
        sr("del", next_line(holder).split()[1])
        assert holder.wait(WAIT_TIMEOUT_S) == 6 and b"lost" in holder.stderr.read()


def test_a_failed_renewal_kills_the_command(sr):
    with sr.start("lock", "d", "--ttl", "3", *STUBBORN) as holder:
        orphan = int(next_line(holder))
        sr.nodes[0].process.send_signal(signal.SIGSTOP)
        try:
            assert holder.wait(WAIT_TIMEOUT_S) == 6
        finally:
            sr.nodes[0].process.send_signal(signal.SIGCONT)
        assert not os.path.exists(f"/proc/{orphan}") and b"renewed" in holder.stderr.read()


def is_running(pid):
    try:
        with open(f"/proc/{pid}/stat", encoding="ascii") as stat:
            return stat.read().rpartition(")")[2].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


@pytest.mark.parametrize("victim", ["command", "supervisor"])
def test_a_killed_process_leaves_no_job(sr, victim):
    job = ("--", "sh", "-c", "(setsid sleep 100 & echo $!); echo $PPID; read line")
    with sr.start("lock", f"e-{victim}", "--ttl", "600", *job) as holder:
        orphan, supervisor = int(next_line(holder)), int(next_line(holder))
        os.kill(holder.pid if victim == "command" else supervisor, signal.SIGKILL)
        wait_for(lambda: not is_running(orphan), "the job's child to be killed")
        assert holder.wait(WAIT_TIMEOUT_S) == (-9 if victim == "command" else 137)


def test_the_job_of_a_stopped_command_is_gone_before_the_next_holder(sr):
    # The supervisor has only a twentieth of the TTL to kill the job before the lease expires.
    with sr.start("lock", "f", "--ttl", "40", *STUBBORN) as holder:
        orphan = int(next_line(holder))
        holder.send_signal(signal.SIGSTOP)
        sr("lock", "f", "--", "test", "!", "-e", f"/proc/{orphan}")
        holder.send_signal(signal.SIGCONT)
        assert holder.wait(WAIT_TIMEOUT_S) == 6


def test_a_loss_just_before_the_job_exits_is_reported(sr):
    with sr.start("lock", "g", "--ttl", "600", "--", "sh", "-c", "echo $PPID $STRONGROOM_LOCK_KEY; read line") as holder:
        supervisor, key = next_line(holder).split()
        holder.send_signal(signal.SIGSTOP)
        sr("del", key)
        holder.stdin.write(b"done\n")
        # The command learns of the job's exit only from the supervisor, which records it and then exits too.
        wait_for(lambda: not is_running(supervisor), "the supervisor to exit")
        holder.send_signal(signal.SIGCONT)
        assert holder.wait(WAIT_TIMEOUT_S) == 6 and b"exited with 0" in holder.stderr.read()


def test_a_compacted_watch_is_started_again(sr):
    [node] = sr.nodes
    with sr.start("lock", "h", "--ttl", "600", *HOLD) as holder:
        key = next_line(holder).split()[1]
        wait_for(lambda: metric(node, "watchers") == 1, "the watch")
        holder.send_signal(signal.SIGSTOP)
        node.kill()
        sr.cluster.start()
        for _ in range(3):
            sr("put", "other", "value")
        sr.cluster.etcdctl("compact", str(sr.cluster.revision()))
        holder.send_signal(signal.SIGCONT)
        wait_for(lambda: metric(node, "watchers_canceled_total") == 1, "the watch to fail")
        sr("del", key)
        assert holder.wait(WAIT_TIMEOUT_S) == 6 and b"lost" in holder.stderr.read()


def test_an_outage_is_not_reported_as_a_held_lock(cluster):
    command = Command(cluster)
    with command.start("lock", "i", "--ttl", "600", *HOLD) as holder:
        next_line(holder)
        with command.start("lock", "i", "--ttl", "2", "--", "echo", "runs") as standby:
            wait_for(lambda: int(command("list", "i/", "--count")) == 2, "the queue")
            for node in cluster.nodes[1:]:
                node.kill()
            command.fails(1, "lock", "free", "--wait-timeout", "3", "--", "true")  # outlasts the standby's lease
            for node in cluster.nodes[1:]:
                node.start()
            cluster.wait_ready()
            holder.terminate()
            assert next_line(standby) == "runs" and standby.wait(WAIT_TIMEOUT_S) == 0
