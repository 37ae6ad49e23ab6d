# SPDX-License-Identifier: Apache-2.0
"""The HTTP server, clock, and fault injection of both models.

Each connection has a thread. One lock protects all state, so each request is atomic. A request passes through the
test's hook, the injected faults, and then the service. An exception in the model fails the test when the server is
closed; otherwise, the client's retries would hide it.
"""

import contextlib
import dataclasses
import email.utils
import http.server
import re
import socket
import ssl
import threading
import time
import traceback
import urllib.parse

from harness.backup.ceph import make_certificates
from harness.cloud.bucket import TOKEN, Server

DAY_S = 24 * 3600
LOSE_REQUEST = "close the connection without executing the request"
LOSE_RESPONSE = "execute the request, and close the connection without a response"


@dataclasses.dataclass
class Request:
    method: str
    path: str  # percent-encoded
    query: dict
    headers: dict  # with lowercase names
    body: bytes = dataclasses.field(repr=False)  # dropped from the log
    operation: str = ""  # the vendor's name, such as "PutBlock" or "objects.list"
    key: str = ""  # of the object, if the URL names one
    status: int = 0  # 0 if no response was sent

    @property
    def token(self):
        scheme, _, token = self.headers.get("authorization", "").partition(" ")
        return token if scheme == "Bearer" else None


@dataclasses.dataclass
class Response:
    status: int
    headers: dict = dataclasses.field(default_factory=dict)
    body: bytes = b""


class ServiceError(Exception):
    """An error that the model sends in the format of its service."""

    def __init__(self, status, code, message=None):
        super().__init__(status, code)
        self.status, self.code, self.message = status, code, message or code


def require(condition, status, code, message=None):
    if not condition:
        raise ServiceError(status, code, message)


def http_date(seconds):
    return email.utils.formatdate(seconds, usegmt=True)


def download(content, byte_range, headers, error_code):
    """Returns the response with the part of @content that the Range header @byte_range (or None) selects."""
    match = re.fullmatch(r"bytes=(\d+)-(\d*)", byte_range or "")
    if not match:
        return Response(200, headers, content)
    first = int(match[1])
    require(first < len(content), 416, error_code)
    last = min(int(match[2] or len(content)), len(content) - 1)
    return Response(
        206, {**headers, "Content-Range": f"bytes {first}-{last}/{len(content)}"}, content[first : last + 1]
    )


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        self.server.connections.add(self.connection)
        with contextlib.suppress(OSError):  # tests kill clients
            super().handle()
        self.server.connections.discard(self.connection)

    def serve(self):
        path, _, query = self.path.partition("?")
        size = int(self.headers.get("content-length", 0))
        headers = {name.lower(): ",".join(self.headers.get_all(name)) for name in self.headers}
        request = Request(
            self.command,
            path,
            dict(urllib.parse.parse_qsl(query, keep_blank_values=True)),
            headers,
            self.rfile.read(size),
        )
        response = self.server.model.respond(request) if len(request.body) == size else None
        request.body = b""
        if response is None:
            self.close_connection = True
            return
        request.status = response.status
        self.send_response_only(response.status)
        defaults = {"Date": http_date(self.server.model.now()), "Content-Length": len(response.body)}
        for name, value in {**defaults, **response.headers}.items():
            if value is not None:
                self.send_header(name, str(value))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(response.body)

    do_GET = do_HEAD = do_PUT = do_POST = do_PATCH = do_DELETE = serve


class Listener(http.server.ThreadingHTTPServer):
    request_queue_size = 128


class Model(Server):
    """Tests may use these attributes at any time:

    log: all requests, in order of arrival.
    tokens: the valid bearer tokens. To decide per request, replace accepts_token(request).
    hook: a function that gets each Request first, without the lock, so it may block. It returns None to continue, or a
        fault: a Response, a ServiceError (such as THROTTLED or DENIED), LOSE_REQUEST, or LOSE_RESPONSE.

    Subclasses provide classify(request), which sets its operation and key, execute(request), and render(error).
    """

    def __init__(self, directory, tls=False):
        super().__init__(directory)
        self.ca = self.dir / "ca.pem" if tls else None
        self.lock = threading.RLock()
        self.buckets, self.log, self.tokens = {}, [], {TOKEN}
        self.hook = None
        self._listener, self._offset_s, self._faults, self._failures = None, 0, {}, []

    def start(self):
        listener = Listener(("127.0.0.1", 0), Handler)
        listener.model, listener.connections = self, set()
        if self.ca:
            make_certificates(self.dir)
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(self.dir / "server.pem", self.dir / "server.key")
            listener.socket = context.wrap_socket(listener.socket, server_side=True, do_handshake_on_connect=False)
        self.port = listener.server_address[1]
        self.endpoint = f"{'https' if self.ca else 'http'}://127.0.0.1:{self.port}"
        threading.Thread(target=listener.serve_forever, args=(0.02,), daemon=True).start()
        self._listener = listener

    def close(self):
        listener, self._listener = self._listener, None
        if listener:
            listener.shutdown()
            listener.server_close()
            for connection in list(listener.connections):
                with contextlib.suppress(OSError):
                    connection.shutdown(socket.SHUT_RDWR)
        assert not self._failures, self._failures[0]

    def now(self):
        """The time in seconds for Date, locks, and expiry. Authentication uses the real time, as clients do."""
        return time.time() + self._offset_s

    def advance(self, seconds=0, days=0):
        self._offset_s += seconds + days * DAY_S

    def accepts_token(self, request):
        return request.token in self.tokens

    def inject(self, operation, *faults):
        """Applies one of @faults (see hook) to each of the next requests of @operation. None lets one pass."""
        with self.lock:
            self._faults.setdefault(operation, []).extend(faults)

    def requests(self, operation):
        return [request for request in self.log if request.operation == operation]

    def respond(self, request):
        """Returns the Response, or None to close the connection."""
        try:
            self.classify(request)
            self.log.append(request)
            hook = self.hook
            fault = hook(request) if hook else None
            with self.lock:
                if fault is None and self._faults.get(request.operation):
                    fault = self._faults[request.operation].pop(0)
                return self._apply(request, fault)
        except Exception:
            self._failures.append(f"{request}\n{traceback.format_exc()}")
            return Response(500)

    def _apply(self, request, fault):
        if fault is LOSE_REQUEST:
            return None
        if isinstance(fault, Response):
            return fault
        if isinstance(fault, ServiceError):
            return self.render(fault)
        if request.method in ("PUT", "POST") and "content-length" not in request.headers:
            return Response(411, {"Connection": "close"})
        try:
            response = self.execute(request)
        except ServiceError as error:
            response = self.render(error)
        return None if fault is LOSE_RESPONSE else response
