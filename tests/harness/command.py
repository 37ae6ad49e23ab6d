# SPDX-License-Identifier: Apache-2.0
"""Runs the strongroom command, either with pipes or on a pseudo-terminal."""

import contextlib
import json
import os
import select
import subprocess
import termios

import pytest

from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, Cluster


def becomes_readable(file):
    """Uses poll, because select fails for descriptors above 1,023."""
    poll = select.poll()
    poll.register(file, select.POLLIN)
    return bool(poll.poll(WAIT_TIMEOUT_S * 1000))


class Terminal:
    """Runs a program with a pseudo-terminal as its controlling terminal."""

    def __init__(self, argv, env, cwd=None):
        self.fd, theirs = os.openpty()
        termios.tcsetwinsize(self.fd, (50, 200))
        self.process = subprocess.Popen(
            ["setsid", "--ctty", "env", "--default-signal", *argv],
            stdin=theirs,
            stdout=theirs,
            stderr=theirs,
            env=env,
            cwd=cwd,
        )
        os.close(theirs)
        self.shown = b""
        self.seen = 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        os.close(self.fd)

    def read(self):
        assert becomes_readable(self.fd), self.shown
        try:
            self.shown += os.read(self.fd, 65536)
        except OSError:
            return False
        return True

    def expect(self, text):
        while (at := self.shown.find(text.encode(), self.seen)) < 0:
            assert self.read(), self.shown
        self.seen = at + len(text)

    def type(self, text):
        os.write(self.fd, text.encode())

    def finish(self, code=0):
        while self.read():
            pass
        assert self.process.wait(WAIT_TIMEOUT_S) == code, self.shown
        return self.shown.decode().replace("\r\n", "\n")


class Command:
    """Runs strongroom. Uppercase keyword arguments set environment variables; None unsets one."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.nodes = cluster.nodes

    def environment(self, env):
        env = {**self.cluster.environment(), "TERM": "xterm", "NO_COLOR": None, **env}
        return {name: value for name, value in env.items() if value is not None}

    def run(self, words, code, stdin, env):
        result = subprocess.run(
            [STRONGROOM, *words],
            input=stdin,
            capture_output=True,
            check=False,
            env=self.environment(env),
            timeout=WAIT_TIMEOUT_S,
            start_new_session=True,
        )
        assert result.returncode == code, result.stderr
        return result

    def __call__(self, *words, code=0, stdin=b"", **env):
        return self.run(words, code, stdin, env).stdout

    def json(self, *words, **options):
        return [json.loads(line) for line in self(*words, "-o", "json", **options).splitlines()]

    def fails(self, code, *words, stdin=b"", **env):
        """Expects this exit code and returns stderr, whose last line must be a hint."""
        error = self.run(words, code, stdin, env).stderr.decode()
        assert error.splitlines()[-1].startswith("hint: "), error
        return error

    @contextlib.contextmanager
    def start(self, *words):
        with subprocess.Popen(
            [STRONGROOM, *words],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            bufsize=0,
            env=self.environment({}),
        ) as process:
            try:
                yield process
            finally:
                process.kill()

    def terminal(self, *words, **env):
        return Terminal([STRONGROOM, *words], self.environment(env))

    def shown(self, *words, code=0, **env):
        with self.terminal(*words, **env) as terminal:
            return terminal.finish(code)


def findings(result):
    """Returns the JSON lines that an offline command printed, keyed by type."""
    return {line["type"]: line for line in map(json.loads, result.stdout.splitlines())}


def cli_json(cluster, *words, **options):
    """Runs a command with -o json and returns its parsed lines."""
    return list(map(json.loads, cluster.strongroom(*words, "-o", "json", **options).stdout.splitlines()))


def next_line(process):
    assert becomes_readable(process.stdout)
    return process.stdout.readline().decode().rstrip("\n")


@pytest.fixture(scope="module")
def sr(tmp_path_factory):
    """A Command for a single node that the tests of a module share."""
    cluster = Cluster(tmp_path_factory.mktemp("command"), 1)
    try:
        cluster.start()
        yield Command(cluster)
    finally:
        cluster.close()
