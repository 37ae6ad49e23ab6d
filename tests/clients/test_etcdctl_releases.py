# SPDX-License-Identifier: Apache-2.0
"""Tests etcdctl 3.4 (Debian 12) and 3.5 (Debian 13) as an authenticated user. A version that is not installed is
downloaded into a temporary directory."""

import contextlib
import json
import signal
import subprocess

import pytest

from harness.cluster import WAIT_TIMEOUT_S
from harness.runner.environment import USER

SUITES = {"3.4": "bookworm", "3.5": "trixie"}


def fetch(suite, directory):
    (directory / "lists" / "partial").mkdir(parents=True)
    (directory / "sources.list").write_text(
        f"deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian {suite} main\n"
    )
    apt = [
        "apt-get",
        "-qq",
        *(
            f"-o{option}"
            for option in (
                f"Dir::Etc::SourceList={directory}/sources.list",
                "Dir::Etc::SourceParts=-",
                f"Dir::State::Lists={directory}/lists",
                "Dir::State::Status=/dev/null",
                f"Dir::Cache={directory}",
                "Acquire::Languages=none",
            )
        ),
    ]
    for command in (["update"], ["download", "etcd-client"]):
        done = subprocess.run(apt + command, cwd=directory, capture_output=True, text=True, env=USER)
        if done.returncode != 0:
            pytest.skip(f"no packages of {suite}: {done.stderr.strip()[-200:]}")
    subprocess.run(["dpkg-deb", "-x", *directory.glob("*.deb"), directory], check=True)
    return directory / "usr/bin/etcdctl"


def is_release(program, release):
    return f"etcdctl version: {release}." in subprocess.check_output([program, "version"], text=True)


class Etcdctl:
    def __init__(self, program, cluster):
        pki = cluster.pki
        self.command = [
            "timeout",
            "--foreground",
            str(WAIT_TIMEOUT_S),
            program,
            "--endpoints",
            cluster.endpoints(),
            f"--dial-timeout={WAIT_TIMEOUT_S}s",
            f"--command-timeout={WAIT_TIMEOUT_S}s",
            "--cacert",
            pki.path("ca.crt"),
            "--cert",
            pki.path("app.crt"),
            "--key",
            pki.path("app.key"),
        ]

    def line(self, words, user="service"):
        return [*self.command, f"--user={user}:only-for-tests", *words.split()]

    def __call__(self, words, user="service", stdin="", fails=False):
        done = subprocess.run(self.line(words, user), input=stdin, capture_output=True, text=True)
        assert (done.returncode != 0) == fails, done.stderr
        return done.stderr if fails else done.stdout

    @contextlib.contextmanager
    def running(self, words):
        """Provides a function that reads a given number of lines."""
        with subprocess.Popen(self.line(words), stdout=subprocess.PIPE, text=True) as process:
            try:
                yield lambda count: [process.stdout.readline().strip() for _ in range(count)]
            finally:
                process.send_signal(signal.SIGTERM)


@pytest.fixture(scope="module", params=SUITES)
def etcdctl(request, guarded, tmp_path_factory):
    program = "etcdctl"
    if not is_release(program, request.param):
        program = fetch(SUITES[request.param], tmp_path_factory.mktemp("apt"))
    assert is_release(program, request.param)
    return Etcdctl(program, guarded)


def test_keys(etcdctl):
    assert etcdctl("put /service/a 1") == "OK\n"
    assert "SUCCESS" in etcdctl("txn", stdin='value("/service/a") = "1"\n\nput /service/a 2\n\n\n')
    assert etcdctl("get /service/a --prefix") == "/service/a\n2\n"
    assert etcdctl("del /service/a") == "1\n"
    assert "permission denied" in etcdctl("get other", fails=True)


def test_a_leased_key_is_watched(etcdctl):
    lease = etcdctl("lease grant 600").split()[1]
    revision = json.loads(etcdctl(f"put /service/l 1 --lease={lease} -w json"))["header"]["revision"]
    with etcdctl.running(f"watch /service/l --rev={revision}") as read:
        assert read(3) == ["PUT", "/service/l", "1"]
        assert "TTL(600)" in etcdctl(f"lease keep-alive --once {lease}")
        assert "/service/l" in etcdctl(f"lease timetolive --keys {lease}")
        etcdctl(f"lease revoke {lease}")
        assert read(2) == ["DELETE", "/service/l"]


def test_lock_and_election(etcdctl):
    assert etcdctl("lock /service/lock echo held") == "held\n"
    with etcdctl.running("elect /service/vote first") as first:
        assert first(2)[1] == "first"
        with etcdctl.running("elect --listen /service/vote") as observer:
            assert observer(2)[1] == "first"
    with etcdctl.running("elect /service/vote second") as second:
        assert second(2)[1] == "second"


def test_administration(etcdctl):
    assert "permission denied" in etcdctl("user add ann:secret", fails=True)
    etcdctl("user add ann:only-for-tests", user="root")
    etcdctl("user grant-role ann service", user="root")
    assert etcdctl("get /service/none", user="ann") == ""
    etcdctl("user delete ann", user="root")
    assert "authentication failed" in etcdctl("get /service/none", user="ann", fails=True)
    assert len(etcdctl("member list").splitlines()) == 3
    assert len(etcdctl("endpoint status", user="root").splitlines()) == 3
