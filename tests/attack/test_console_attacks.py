# SPDX-License-Identifier: Apache-2.0
"""Attacks on the console port, by other websites and by anyone who can reach it."""

import contextlib
import json
import pathlib
import select
import socket

import pytest

from harness import http2
from harness.admin import metric
from harness.audit.cluster import now, search
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.console.cluster import JSON, ConsoleCluster, connect_console, fetch

OPENAPI = pathlib.Path(__file__).parents[2] / "proto/public/openapi.json"
DESCRIBE = "/v3/strongroom/auth/describe-caller"
LISTED = "https://console.example"
SERVED = {
    f"/v3/strongroom/{name}"
    for name in (
        "auth/describe-caller",
        "index/list",
        "index/find",
        "history/list",
        "subject/export",
        "policy/confirm",
        "policy/cancel",
        "policy/hold",
        "policy/release-hold",
        "policy/list-holds",
        "erasure/erase",
        "erasure/cancel",
        "erasure/approve",
        "erasure/confirm",
        "erasure/status",
        "erasure/list-due",
        "backup/witnesses",
    )
}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with ConsoleCluster(tmp_path_factory.mktemp("console"), console={"urls": [LISTED]}) as cluster:
        yield cluster


def connect(port):
    return socket.create_connection(("127.0.0.1", port), WAIT_TIMEOUT_S)


@pytest.mark.parametrize(
    "host, origin, status",
    [
        ("console.example", LISTED, 200),
        ("localhost:7", "http://localhost:7", 200),
        ("[::1]:7", "https://[::1]:7", 200),
        ("127.9.8.7:7", "http://127.9.8.7:7", 200),
        ("127.9.8.7:7", "http://127.9.8.6:7", 403),
        ("128.0.0.1", "http://128.0.0.1", 403),
        ("127.0.0.1.evil", "http://127.0.0.1.evil", 403),
        ("127.1", "http://127.1", 403),
        ("console.example", "https://evil.example", 403),
        ("console.example", "null", 403),
        ("console.example", LISTED + ".evil", 403),
        ("console.example", "http://console.example", 403),
        ("localhost:7", "http://localhost:8", 403),
        ("evil.example", "https://evil.example", 403),
        ("evil.example", LISTED, 403),
        ("localhost.evil", "http://localhost.evil", 403),
    ],
)
def test_other_sites_cannot_use_the_certificate_of_a_browser(site, host, origin, status):
    for method, path in (("POST", DESCRIBE), ("OPTIONS", DESCRIBE), ("GET", "/config.json")):
        response = fetch(site, method, path, {**JSON, "Host": host, "Origin": origin}, client="root")
        assert response.status == status
        assert response.headers["access-control-allow-origin"] == (LISTED if origin == LISTED else None)


def test_forms_and_links_cannot_call(site):
    for kind in ("text/plain", "text/plain; application/json", "application/jsonp", "application/grpc", ""):
        assert fetch(site, "POST", DESCRIBE, {"Content-Type": kind}, client="root").status == 415
    assert fetch(site, "GET", DESCRIBE, JSON, client="root").status == 405


def test_even_an_administrator_gets_only_the_methods_of_the_console(site):
    paths = [
        path
        for path, item in json.loads(OPENAPI.read_text())["paths"].items()
        if "post" in item and "/review/" not in path
    ]
    assert {
        path for path in paths if b"NOT_ON_CONSOLE" not in fetch(site, "POST", path, JSON, client="root").body
    } == SERVED
    for path in ("/health", "/version", "/metrics", "/v3/blobs/a", "/../site.c"):
        assert fetch(site, "GET", path, client="root").body == b"Not Found\n"
    with site.tls_context("root").wrap_socket(
        connect(site.nodes[0].console_port), server_hostname="localhost"
    ) as stream:
        stream.sendall(http2.PREFACE + http2.settings() + http2.call(1, b"/strongroom.v1.Auth/DescribeCaller", b""))
        assert b"console.urls" in next(payload for kind, _, _, payload in http2.receive(stream) if kind == http2.DATA)


def test_a_revocation_closes_an_open_connection(site):
    with connect_console(site, client="deputy") as web:
        site.describe(None, connection=web, headers=JSON)
        site.run("root", "identity revoke deputy --reason stolen")
        with contextlib.suppress(ConnectionError):
            assert web.sock.recv(1) == b""
    assert site.console_outcome(None, client="deputy") == "ADMINISTRATOR_REVOKED"


def test_anonymous_connections_do_not_evict_those_of_the_client_port(site):
    with contextlib.ExitStack() as stack:
        waiting = stack.enter_context(site.connect())
        assert site.outcome(None, connection=waiting).startswith("USER_EMPTY")
        closed = select.poll()
        for _ in range(300):
            stream = stack.enter_context(connect(site.nodes[0].console_port))
            closed.register(stream, select.POLLIN)
            with contextlib.suppress(ConnectionError):
                stream.sendall(b"\x16")  # silent connections would be evicted first in any case
        wait_for(lambda: len(closed.poll(0)) >= 300 - 64, "the evictions")
        assert site.outcome(site.issuer.token(), connection=waiting) == "ok"
        assert site.console_outcome(None, client="root") == "ok"


def test_unread_responses_are_limited(site):
    head = (
        http2.field(b":method", b"GET") + http2.field(b":path", b"/main.js") + http2.field(b":authority", b"localhost")
    )
    requests = [http2.frame(http2.HEADERS, http2.END_HEADERS | http2.END_STREAM, 2 * i + 1, head) for i in range(129)]
    with site.tls_context(certificate=False).wrap_socket(
        connect(site.nodes[0].console_port), server_hostname="localhost"
    ) as stream:
        stream.sendall(http2.PREFACE + http2.settings((http2.INITIAL_WINDOW_SIZE, 0)) + b"".join(requests))
        assert next(number for kind, _, number, _ in http2.receive(stream) if kind == http2.RST_STREAM) == 2 * 128 + 1
        assert metric(site.nodes[0], "client_response_bytes") == 0  # files do not use the budget of the client port


def test_only_a_signed_token_gets_an_audit_entry(site):
    since = now()
    for token in "x", site.issuer.token(iss="forged"), site.issuer.token("nurse"):
        assert site.console_outcome(token, "kv/range", key=b"person/1/a") == "NOT_ON_CONSOLE"
        assert site.console_outcome(token) != "ok"

    def users():
        return [entry["user"] for entry in search(site, "--denied", "--since", since, client="root")]

    wait_for(lambda: users() == ["oidc:corp:nurse"] * 2, "entries for only the signed token")
    assert "console call denied" in site.nodes[0].log()


def test_an_unidentified_caller_of_the_client_port_does_not_affect_a_person(site):
    since = now()
    with site.connect() as web:
        options = {"connection": web, "headers": {"on-behalf-of": "planted", "purpose": "planted"}}
        site.outcome(None, "auth/authenticate", name="app", password="wrong", **options)
        for token in site.issuer.token(iss=") planted ("), "session.1":
            site.outcome(
                token,
                "strongroom/policy/open-emergency-access",
                subject=b"person/planted/",
                reason="planted",
                **options,
            )
        for _ in range(220):
            site.outcome("session.1", "kv/range", key=b"person/planted/a", **options)
    wait_for(lambda: search(site, "--operation", "audit.left_out", client="root"), "the count of the flood")
    entries = search(site, "--denied", "--since", since, client="root")
    assert {"AUTHENTICATION_FAILED", "TOKEN_REJECTED"} < {entry["outcome"] for entry in entries}
    assert "planted" not in json.dumps(entries)
    found = site.strongroom("audit", "search", "--prefix", "person/planted/", "--since", since, client="root")
    assert "only counted" not in found.stdout + found.stderr
    report = site.strongroom(
        "audit", "report", "--unsigned", "--record", "person/planted/a", "-o", "json", client="root", check=False
    )
    assert "unidentified clients were only counted" in report.stdout
