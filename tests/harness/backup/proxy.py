# SPDX-License-Identifier: Apache-2.0
"""A proxy that injects network and server faults between a client and a real S3 server.

It terminates TLS with the server's certificate, reads a request, and calls the test's plan to choose a fault.
Requests are forwarded unchanged, so that signatures stay valid. Each connection carries one request.
"""

import dataclasses
import socket
import ssl
import threading
import time

from harness.cluster import WAIT_TIMEOUT_S


@dataclasses.dataclass
class Fault:
    response: tuple = None  # reply with (status, headers, body) instead of forwarding
    cut_request_at: int = None  # disconnect after this many bytes of the request body
    flip_at: int = None  # alter this byte of the request's body
    drop_response: bool = False  # forward the request, but drop the response
    cut_response_at: int = None  # disconnect after this many bytes of the response body
    stall: bool = False  # do not respond until close()
    bytes_per_second: int = None  # rate limit for the request body


@dataclasses.dataclass
class Request:
    number: int  # sequence number, from 1
    method: str
    path: str
    query: str
    headers: dict
    size: int


def error(status, code, **headers):
    body = f"<Error><Code>{code}</Code><Message>planned</Message></Error>".encode()
    return Fault(response=(status, {name.replace("_", "-"): str(value) for name, value in headers.items()}, body))


class Faults:
    """ceph: the upstream server. plan: maps a Request to a Fault or None; calls are serialized. port: that of a
    closed proxy, to replace it. The attribute seen lists all requests so far."""

    def __init__(self, ceph, plan=lambda request: None, port=0):
        self.ceph, self.plan = ceph, plan
        self.seen = []
        self._lock = threading.Lock()
        self._closed = threading.Event()
        self._server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._server.load_cert_chain(ceph.dir / "server.pem", ceph.dir / "server.key")
        self._client = ssl.create_default_context(cafile=str(ceph.ca))
        self._listener = socket.create_server(("127.0.0.1", port))
        self.port = self._listener.getsockname()[1]
        self.endpoint = f"https://localhost:{self.port}"
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        if self._closed.is_set():
            return
        self._closed.set()
        # Without a shutdown, the thread would stay in accept() and keep the port.
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self):
        while True:
            try:
                raw, _ = self._listener.accept()
            except OSError:
                return
            threading.Thread(target=self._serve, args=(raw,), daemon=True).start()

    def _serve(self, raw):
        try:
            with self._server.wrap_socket(raw, server_side=True) as client:
                self._one(client)
        except (OSError, ValueError):
            pass  # the client sees the disconnect
        finally:
            raw.close()

    # ---- One request ----

    def _one(self, client):
        head, rest = read_head(client)
        if head is None:
            return
        request = self._record(head)
        fault = self._decide(request)
        if "100-continue" in request.headers.get("expect", "") and fault.response is None:
            client.sendall(b"HTTP/1.1 100 Continue\r\n\r\n")
        if fault.stall:
            self._closed.wait()
        elif fault.response is not None:
            drain(client, request.size - len(rest))
            client.sendall(make_response(*fault.response))
        else:
            self._forward(client, head, rest, request, fault)

    def _record(self, head):
        lines = head.decode("latin-1").split("\r\n")
        method, target, _ = lines[0].split(" ")
        headers = {
            name.strip().lower(): value.strip()
            for name, _, value in (line.partition(":") for line in lines[1:] if line)
        }
        path, _, query = target.partition("?")
        with self._lock:
            request = Request(len(self.seen) + 1, method, path, query, headers, int(headers.get("content-length", 0)))
            self.seen.append(request)
        return request

    def _decide(self, request):
        with self._lock:
            return self.plan(request) or Fault()

    def _forward(self, client, head, rest, request, fault):
        raw = socket.create_connection(("127.0.0.1", self.ceph.port), timeout=WAIT_TIMEOUT_S)
        with self._client.wrap_socket(raw, server_hostname="localhost") as server:
            lines = [
                line
                for line in head.split(b"\r\n")
                if line and not line.lower().startswith((b"expect:", b"connection:"))
            ]
            server.sendall(b"\r\n".join(lines) + b"\r\nConnection: close\r\n\r\n")
            if not self._forward_body(client, server, rest, request.size, fault):
                return
            if fault.drop_response:
                read_head(server)
                return
            forward_response(server, client, fault.cut_response_at)

    def _forward_body(self, client, server, piece, size, fault):
        """Returns False if the body was cut off."""
        done = 0
        while True:
            if fault.flip_at is not None and done <= fault.flip_at < done + len(piece):
                piece = bytearray(piece)
                piece[fault.flip_at - done] ^= 1
            if fault.cut_request_at is not None and done + len(piece) >= fault.cut_request_at:
                server.sendall(piece[: fault.cut_request_at - done])
                return False
            server.sendall(piece)
            done += len(piece)
            if done >= size:
                return True
            if fault.bytes_per_second:
                time.sleep(len(piece) / fault.bytes_per_second)
            piece = client.recv(65536)
            if not piece:
                return False


def read_head(peer):
    """Returns (header without the blank line, bytes after it), or (None, b"") at EOF."""
    data = b""
    while b"\r\n\r\n" not in data:
        more = peer.recv(65536)
        if not more:
            return None, b""
        data += more
    head, _, rest = data.partition(b"\r\n\r\n")
    return head, rest


def drain(peer, size):
    while size > 0:
        more = peer.recv(65536)
        if not more:
            return
        size -= len(more)


def make_response(status, headers, body):
    lines = [
        f"HTTP/1.1 {status} Planned",
        f"Content-Length: {len(body)}",
        "Connection: close",
        *(f"{name}: {value}" for name, value in headers.items()),
    ]
    return "\r\n".join(lines).encode() + b"\r\n\r\n" + body


def forward_response(server, client, cut_at):
    head, piece = read_head(server)
    if head is None:
        return
    client.sendall(head + b"\r\n\r\n")
    done = 0
    while piece or done == 0:
        if cut_at is not None and done + len(piece) >= cut_at:
            client.sendall(piece[: cut_at - done])
            return
        client.sendall(piece)
        done += len(piece)
        piece = server.recv(65536)
        if not piece:
            return
