# SPDX-License-Identifier: Apache-2.0
"""Holds back the traffic between the members of a cluster, without losing any, and without needing root."""

import contextlib
import socket
import threading

from harness.cluster import free_port


class Links:
    """Makes the nodes reach each other through relays. Create it before they start, and close it after they stop."""

    def __init__(self, cluster):
        self._flowing = threading.Event()
        self._flowing.set()
        ports = {node: free_port() for node in cluster.nodes}
        self._listeners = [socket.create_server((node.address, port)) for node, port in ports.items()]
        for node, listener in zip(ports, self._listeners):
            threading.Thread(target=self._accept, args=(listener, node), daemon=True).start()
            node.address_overrides = [
                {"name": other.name, "peer_address": f"{other.address}:{port}"}
                for other, port in ports.items()
                if other is not node
            ]
            node.write_config()

    def _accept(self, listener, node):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._relay, args=(listener.accept()[0], node), daemon=True).start()

    def _relay(self, incoming, node):
        with (
            contextlib.suppress(OSError),
            incoming,
            socket.create_connection((node.address, node.peer_port)) as outgoing,
        ):
            backward = threading.Thread(target=self._copy, args=(outgoing, incoming), daemon=True)
            backward.start()
            self._copy(incoming, outgoing)
            backward.join()

    def _copy(self, source, destination):
        with contextlib.suppress(OSError):
            destination.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                self._flowing.wait()
                destination.sendall(data)
        with contextlib.suppress(OSError):
            destination.shutdown(socket.SHUT_RDWR)

    @contextlib.contextmanager
    def held(self):
        """Delays all traffic until the end of the block."""
        self._flowing.clear()
        try:
            yield
        finally:
            self._flowing.set()

    def close(self):
        for listener in self._listeners:
            listener.shutdown(socket.SHUT_RDWR)  # ends accept
            listener.close()
