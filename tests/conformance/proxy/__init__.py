# SPDX-License-Identifier: Apache-2.0
"""A faulty proxy with one endpoint for each node, for gRPC and for JSON over HTTP/1.1 and HTTP/2.

A fault must hit an exact moment, such as that between a commit and its response, however busy the machine is. So the
proxy ends TLS, reads a whole request, and passes it to a *rule*: a function of the test that returns a response,
DISCONNECT, or SILENCE. The rule decides whether and when the node gets the request, by calling Proxy.forward.

One event loop owns the connections of clients. Each call of a rule has its own thread, so it may block.
"""

import asyncio
import collections
import contextlib
import socket
import ssl
import threading

import h2.exceptions

from conformance.proxy.messages import Message, Request
from conformance.proxy.protocols import Http1, Http2
from harness.cluster import WAIT_TIMEOUT_S

DISCONNECT = Message({":status": "disconnect"})  # breaks the client's connection
SILENCE = Message({":status": "silence"})  # leaves the request without a response


class _Upstream:
    """A connection to a node, for one request at a time."""

    def __init__(self, node, certificate):
        plain = socket.create_connection((node.address, node.client_port), WAIT_TIMEOUT_S)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket = node.cluster.tls_context(certificate).wrap_socket(plain, server_hostname=node.address)
        self.http = Http2(is_client=True)

    def exchange(self, request):
        stream = self.http.connection.get_next_available_stream_id()
        self.http.send(stream, request)
        while True:
            self.socket.sendall(self.http.output())
            if not (data := self.socket.recv(1 << 16)):
                raise ConnectionResetError
            for number, response in self.http.receive(data):
                if number == stream:
                    return response or DISCONNECT


class _Downstream(asyncio.Protocol):
    """A connection from a client."""

    def __init__(self, proxy, node):
        self.proxy, self.node = proxy, node

    def connection_made(self, transport):
        tls = transport.get_extra_info("ssl_object")
        self.transport = transport
        self.certificate = dict(part[0] for part in tls.getpeercert()["subject"])["commonName"]
        self.serial_number = int(tls.getpeercert()["serialNumber"], 16)
        self.http = Http2() if tls.selected_alpn_protocol() == "h2" else Http1()
        self.proxy.connections.add(self)
        transport.write(self.http.output())

    def connection_lost(self, _):
        self.proxy.connections.discard(self)

    def data_received(self, data):
        if self.node in self.proxy.frozen:
            return
        for stream, message in self.http.receive(data):
            if message is not None:
                request = Request(message.headers, message.body, node=self.node, certificate=self.certificate)
                self.proxy.requests.append(request)
                threading.Thread(target=self._apply_rule, args=(stream, request), daemon=True).start()
        self.transport.write(self.http.output())

    def _apply_rule(self, stream, request):
        try:
            response = self.proxy.rules.get(request.method, self.proxy.forward)(request)
        except Exception as error:
            self.proxy.failures.append(error)
            response = DISCONNECT
        with contextlib.suppress(RuntimeError):  # the proxy is closed
            self.proxy.loop.call_soon_threadsafe(self._respond, stream, response)

    def _respond(self, stream, response):
        if response is SILENCE or self.node in self.proxy.frozen or self not in self.proxy.connections:
            return
        if response is DISCONNECT:
            self.abort()
        else:
            self.http.send(stream, response)
            self.transport.write(self.http.output())

    def abort(self):
        self.proxy.connections.discard(self)
        self.transport.abort()


class Proxy(contextlib.AbstractContextManager):
    def __init__(self, nodes):
        self.rules = {}  # by Request.method; other requests are forwarded
        self.requests = []  # all that have arrived
        self.frozen = set()  # the nodes whose endpoints have stopped: no handshake, no PING, and no response
        # The metadata that no node gets. Without a deadline, a node also executes a request that a rule has delayed.
        self.removed = {"grpc-timeout"}
        self.failures = []  # the exceptions of rules
        self.connections = set()
        self.loop = asyncio.new_event_loop()
        self._idle = collections.defaultdict(list)  # of _Upstream, by node and certificate
        self._listeners = {node: socket.create_server(("127.0.0.1", 0)) for node in nodes}
        self.endpoints = [f"https://127.0.0.1:{listener.getsockname()[1]}" for listener in self._listeners.values()]
        self._closing = asyncio.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def __exit__(self, *_):
        self.loop.call_soon_threadsafe(self._closing.set)
        self._thread.join()
        for listener in self._listeners.values():
            listener.close()
        for upstream in sum(list(self._idle.values()), []):
            upstream.socket.close()
        if self.failures:
            raise self.failures[0]

    def forward(self, request):
        """Sends @request to its node with its sender's certificate. Returns the response, or DISCONNECT if the node is down."""
        headers = {
            name: value
            for name, value in request.headers.items()
            if name.removeprefix("grpc-metadata-") not in self.removed
        }
        idle, upstream = self._idle[request.node, request.certificate], None
        with contextlib.suppress(IndexError):
            upstream = idle.pop()
        try:
            upstream = upstream or _Upstream(request.node, request.certificate)
            response = upstream.exchange(Message(headers, request.body))
        except (OSError, h2.exceptions.ProtocolError):
            return DISCONNECT
        idle.append(upstream)
        return response

    def _run(self):
        with asyncio.Runner(loop_factory=lambda: self.loop) as runner:  # at its end, it cancels all tasks
            runner.run(self._serve())

    async def _serve(self):
        self._tasks = [asyncio.create_task(self._accept(*pair)) for pair in self._listeners.items()]
        await self._closing.wait()
        for connection in list(self.connections):
            connection.abort()

    async def _accept(self, node, listener):
        path = node.cluster.pki.path
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=path("ca.crt"))
        context.load_cert_chain(path(f"{node.name}.crt"), path(f"{node.name}.key"))
        context.verify_mode = ssl.CERT_REQUIRED
        context.set_alpn_protocols(["h2", "http/1.1"])
        listener.setblocking(False)
        while True:
            connection, _ = await self.loop.sock_accept(listener)
            self._tasks.append(asyncio.create_task(self._shake_hands(node, connection, context)))

    async def _shake_hands(self, node, connection, context):
        if node in self.frozen:
            with connection:
                await self._closing.wait()
            return
        with contextlib.suppress(OSError):
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            await self.loop.connect_accepted_socket(lambda: _Downstream(self, node), connection, ssl=context)
