# SPDX-License-Identifier: Apache-2.0
"""Tests client/python/examples/care.py under real servers, while its clients abort requests and leaders are killed."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import random
import signal
import socket
import sys
import threading
import time
import urllib.parse

import pytest

from harness.audit import cluster as audited
from harness.cluster import LONG_TIMEOUT_S, WAIT_TIMEOUT_S, Cluster, free_port, wait_for
from harness.dev_node import running
from harness.library import python

SERVERS = {
    "uvicorn": "uvicorn --no-access-log --port {}",
    "gunicorn": "gunicorn --preload -w 2 --timeout 0 -k uvicorn.workers.UvicornWorker -b 127.0.0.1:{}",
}
USERS = {"p0": "Zoë", "p1": "李雷", "p2": "dr-jones", "p3": "Ольга"}  # each cares for one person


@pytest.fixture(scope="module", params=SERVERS)
def service(request, tmp_path_factory):
    with contextlib.closing(Cluster(tmp_path_factory.mktemp("web"), 3)) as cluster:
        audited.start_requiring_attribution(cluster, "care")
        cluster.strongroom(
            *"index create care-number --keys care/*/number --field $.number --unique --allow-empty".split(),
            client="root",
        )
        port = free_port()
        env = {**cluster.environment(), "PYTHONPATH": f"{python.package()}:{python.SOURCE / 'examples'}"}
        with running(
            sys.executable,
            "-m",
            *SERVERS[request.param].format(port).split(),
            "care:app",
            env=env,
            limit_s=LONG_TIMEOUT_S,
        ) as server:
            try:
                wait_for(lambda: is_listening(port), "the service")
                yield cluster, port
            finally:
                os.killpg(server.pid, signal.SIGKILL)


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def start(port, user, method, path, body=None, **headers):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=WAIT_TIMEOUT_S)
    connection.request(
        method,
        path,
        json.dumps(body) if isinstance(body, dict) else body,
        {
            "X-User": urllib.parse.quote(user),
            "X-Request-ID": urllib.parse.quote(user),
            "Content-Type": "application/json",
            **headers,
        },
    )
    return contextlib.closing(connection)


def fetch(*arguments):
    """Returns the status and the body. A request that hangs raises TimeoutError."""
    with start(*arguments) as connection:
        response = connection.getresponse()
        try:
            body = response.read()
        except http.client.IncompleteRead:  # a stream has failed
            return 503, {}
        return response.status, json.loads(body) if response.getheader("Content-Type") == "application/json" else body


def test_each_route(service):
    def care(method, path, body=None, status=200):
        response = fetch(service[1], "Zoë", method, path if path == "/search" else f"/people/ada{path}", body)
        assert response[0] == status, response
        return response[1]

    letter = os.urandom(3 << 20)
    with start(service[1], "Zoë", "GET", "/people/ada/changes") as connection:
        (changes := connection.getresponse()).readline()
        care("PUT", "/plan/1", {"text": "rest"})
        assert b'"rest"' in changes.readline()
    time.sleep(0.005)  # commit times are in milliseconds
    care("PUT", "/plan/2", {"text": "walk"})
    care("PUT", "/plan/2", {"text": "run"}, 409)
    assert [care("POST", "/notes", {"text": text})["number"] for text in "abc"] == [1, 2, 3]
    first = care("GET", "/notes?limit=2")
    second = care("GET", f"/notes?limit=2&cursor={first['cursor']}")
    assert [note["text"] for note in first["notes"] + second["notes"]] == list("cba") and second["cursor"] is None
    care("GET", "/notes?cursor=forged", status=400)
    _, plan = care("GET", "/plan")
    assert care("GET", f"/notes?at={urllib.parse.quote(plan['time'])}")["notes"] == []
    care("PUT", "/letters/scan", letter)
    care("PUT", "/number", {"number": "943"})
    assert care("GET", "/letters/scan") == letter and b"walk" in care("GET", "/download")
    assert care("POST", "/search", {"number": "943"}) == ["ada"]
    assert care("DELETE", "", status=202) == {"state": "HIDDEN"}
    assert care("POST", "/search", {"number": "943"}) == care("GET", "/plan") == care("GET", "/notes")["notes"] == []
    care("GET", "/letters/scan", status=404)


def abort_requests(port, person, stopped, chooser):
    requests = [("GET", "download")] * 3 + [
        ("GET", "changes"),
        ("GET", "notes"),
        ("POST", "notes", {"text": "n" * 9000}),
        ("PUT", "letters/scan", b"truncated"),
    ]
    while not stopped.is_set():
        method, path, *body = chooser.choice(requests)
        arguments = port, USERS[person], method, f"/people/{person}/{path}", *body
        if path == "notes" and chooser.random() < 0.5:
            assert fetch(*arguments)[0] in (200, 503)
        else:
            with start(*arguments, **({"Content-Length": "100"} if method == "PUT" else {})):
                time.sleep(chooser.uniform(0, 0.2) ** 2)
            time.sleep(0.02)


def save_summaries(port, person, stopped, chooser, outcomes):
    """Saves increasing numbers. The service cancels many of these writes."""
    for number in itertools.takewhile(lambda _: not stopped.is_set(), itertools.count()):
        path = f"/people/{person}/summary?seconds={chooser.choice([1e-6, 0.001, 0.003, 0.01, 0.1, 5])}"
        status, body = fetch(port, USERS[person], "PUT", path, {"text": str(number)})
        assert status in (200, 503), body
        outcomes.append(body.get("code", "OK"))


def test_aborted_requests_while_leaders_are_killed(service):
    cluster, port = service
    seed, stopped, outcomes = os.environ.get("STRONGROOM_RUN_SEED"), threading.Event(), {person: [] for person in USERS}

    def wait_for_progress():
        marks = {person: len(codes) for person, codes in outcomes.items()}
        wait_for(
            lambda: (
                any(job.done() for job in jobs)
                or all(codes[marks[person] :].count("OK") >= 15 for person, codes in outcomes.items())
            ),
            "saved summaries",
        )

    with concurrent.futures.ThreadPoolExecutor(2 * len(USERS)) as pool:
        jobs = [
            pool.submit(job, port, person, stopped, random.Random(f"{seed}{person}"), *more)
            for person in USERS
            for job, *more in ([abort_requests], [save_summaries, outcomes[person]])
        ]
        try:
            for loses_quorum in (False, True):
                wait_for_progress()
                victims = {cluster.wait_leader(), *cluster.followers()[:loses_quorum]}
                for node in victims:
                    node.kill()
                time.sleep(1)
                for node in victims:
                    node.start()
            wait_for_progress()
        finally:
            stopped.set()
    for job in jobs:
        job.result()

    assert any({"TIMEOUT", "CANCELLED"} & set(codes) for codes in outcomes.values())
    for person, codes in outcomes.items():
        wait_for(lambda: fetch(port, USERS[person], "GET", f"/people/{person}/download")[0] == 200, "a free lock")
        history = cluster.strongroom("history", f"care/{person}/summary", "--values", "--json", client="root").stdout
        saved = [int(json.loads(line)["value"]) for line in reversed(history.splitlines())]
        assert [number for number in saved if codes[number] != "OUTCOME_UNKNOWN"] == [
            number for number, code in enumerate(codes) if code == "OK"
        ]
    entries = audited.search(cluster, "--user", "app", client="root")
    assert {"put", "txn", "range"} <= {entry["operation"] for entry in entries}
    for entry in entries:
        owners = {USERS[key["key"][5:7]] for key in entry["keys"] if key.get("key", "").startswith("care/p")}
        assert {entry["on_behalf_of"]} == owners | {urllib.parse.unquote(entry["correlation_id"])} != {""}, entry
