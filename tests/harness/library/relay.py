# SPDX-License-Identifier: Apache-2.0
"""A TCP relay between a client and one server that can break connections and corrupt responses."""

import contextlib
import socket
import threading


def _shut(*sockets):
    for each in sockets:
        with contextlib.suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)


class Relay(contextlib.AbstractContextManager):
    def __init__(self, port, scheme="https"):
        self.port = port  # the destination of new connections; None: they fail
        self.spoil = None  # a function that transforms the server's bytes
        self.accepted = 0
        self.open = set()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.config = {"endpoints": f"{scheme}://127.0.0.1:{self.listener.getsockname()[1]}", "only_endpoints": True}
        threading.Thread(target=self._accept, daemon=True).start()

    def __exit__(self, *_):
        _shut(self.listener, *self.open)

    def lead_to(self, port):
        """Changes the destination and breaks all connections."""
        self.port = port
        _shut(*self.open)

    def _accept(self):
        with self.listener, contextlib.suppress(OSError):
            while True:
                client = self.listener.accept()[0]
                self.accepted += 1
                self.open.add(client)
                threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client):
        with client, contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.port or 0)) as server:
            requests = threading.Thread(target=self._copy, args=(client, server, False))
            requests.start()
            self._copy(server, client, True)
            requests.join()
        self.open.discard(client)

    def _copy(self, source, sink, from_server):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                spoil = from_server and self.spoil
                sink.sendall(spoil(data) if spoil else data)
        _shut(source, sink)
