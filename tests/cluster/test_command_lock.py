# SPDX-License-Identifier: Apache-2.0
"""strongroom lock: the command runs only while the lock is held."""

import os
import signal
import subprocess

from cluster import PATIENCE_S, wait_for
from command import next_line, sr  # noqa: F401

HOLD = ("--", "sh", "-c", "echo $STRONGROOM_LOCK_TOKEN $STRONGROOM_LOCK_KEY; read line")
# It ignores SIGTERM, and has an orphan in another session.
STUBBORN = ("--", "sh", "-c", "trap '' TERM; (setsid sleep 100 & echo $!); read line")


def test_the_command_runs_as_without_us(sr):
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
    assert sr("range", "a/") == b""


def test_one_at_a_time(sr):
    def queue_has(count):
        wait_for(lambda: int(sr("range", "b/", "--count")) == count, "the queue")

    lock = ("lock", "b", "--ttl", "600")
    with sr.start(*lock, *HOLD) as first:
        token, key = next_line(first).split()
        fence = {"STRONGROOM_LOCK_TOKEN": token, "STRONGROOM_LOCK_KEY": key}
        sr("put", "fenced", "held", "--fence", **fence)
        sr.fails(4, *lock, "--try", *HOLD)
        sr.fails(4, *lock, "--for", "1", *HOLD)
        queue_has(1)
        with sr.start(*lock, *HOLD) as impatient, sr.start(*lock, *HOLD) as second:
            queue_has(3)
            impatient.terminate()
            assert impatient.wait(PATIENCE_S) == 143 and impatient.stdout.read() == b""
            first.terminate()
            assert int(next_line(second).split()[0]) > int(token)
            sr.fails(6, "put", "fenced", "too late", "--fence", **fence)
            second.kill()
            assert next_line(second) == ""  # its command has died with it
    assert sr("get", "fenced") == b"held"


def test_a_lock_that_is_taken_away(sr):
    with sr.start("lock", "c", "--ttl", "600", *HOLD) as holder:
        sr("del", next_line(holder).split()[1])
        assert holder.wait(PATIENCE_S) == 6 and b"lost" in holder.stderr.read()


def test_a_lock_that_cannot_be_renewed(sr):
    with sr.start("lock", "d", "--ttl", "3", *STUBBORN) as holder:
        orphan = int(next_line(holder))
        sr.nodes[0].process.send_signal(signal.SIGSTOP)
        try:
            assert holder.wait(PATIENCE_S) == 6
        finally:
            sr.nodes[0].process.send_signal(signal.SIGCONT)
        assert not os.path.exists(f"/proc/{orphan}") and b"renewed" in holder.stderr.read()
