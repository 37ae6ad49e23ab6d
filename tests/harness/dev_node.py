# SPDX-License-Identifier: Apache-2.0
"""Runs `strongroom dev`, and programs against it."""

import contextlib
import json
import os
import subprocess
import threading
import urllib.request

from harness.cluster import LONG_TIMEOUT_S, STRONGROOM, WAIT_TIMEOUT_S
from harness.runner.report import reason_in


def run(*command, code=0, env=None, **options):
    """Runs a command and expects this exit code. env is added to os.environ."""
    done = subprocess.run(
        command,
        capture_output=True,
        text=True,
        timeout=LONG_TIMEOUT_S,
        check=False,
        env={**os.environ, **(env or {})},
        **options,
    )
    assert done.returncode == code, (
        f"exit code {done.returncode}: {reason_in(done.stdout + done.stderr)}\n{command}\n{done.stdout}{done.stderr}"
    )
    return done


@contextlib.contextmanager
def running(*command, env=None, limit_s=WAIT_TIMEOUT_S):
    """Yields a process in its own session. It is killed after limit_s, so that no read blocks forever."""
    with subprocess.Popen(
        command, stdout=subprocess.PIPE, text=True, start_new_session=True, env={**os.environ, **(env or {})}
    ) as process:
        limit = threading.Timer(limit_s, process.kill)
        limit.start()
        try:
            yield process
        finally:
            limit.cancel()
            process.kill()


@contextlib.contextmanager
def dev_node(directory, port=0, *words, **options):
    """Yields the process and the JSON that it printed at startup."""
    with running(
        STRONGROOM, "dev", "--port", str(port), "-o", "json", *words, env={"TMPDIR": directory}, **options
    ) as process:
        yield process, json.loads(process.stdout.readline())


def caller_at(url):
    """Returns the response of Auth.DescribeCaller through the relay of a console at url."""
    headers = {"Content-Type": "application/json", "Origin": url.rstrip("/")}
    request = urllib.request.Request(url + "v3/strongroom/auth/describe-caller", b"{}", headers)
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=WAIT_TIMEOUT_S) as response:
        return json.load(response)
