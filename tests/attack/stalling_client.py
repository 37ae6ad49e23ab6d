# SPDX-License-Identifier: Apache-2.0
"""A minimal HTTP/2 client that makes a node buffer data: it leaves requests unfinished and responses unread."""

import struct

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, SETTINGS, WINDOW_UPDATE = 0, 1, 4, 8
END_STREAM, END_HEADERS = 1, 4
FIRST_WINDOW = 65535


def frame(kind, flags, stream, payload=b""):
    return struct.pack("!I", len(payload))[1:] + struct.pack("!BBI", kind, flags, stream) + payload


class StallingClient:
    """One connection that respects the node's flow-control windows but never sends WINDOW_UPDATE."""

    def __init__(self, stream):
        self.stream = stream
        self.next_id = 1
        self.received = b""
        stream.sendall(PREFACE + frame(SETTINGS, 0, 0))

    def request(self, path, size, sent):
        """Starts a call with a message of @size bytes and returns its stream ID. Sends only @sent: bytes, or a count
        of zeros."""
        body = sent if isinstance(sent, bytes) else b"\0" * sent
        number, self.next_id = self.next_id, self.next_id + 2
        headers = b"\x83\x87" + b"\x04" + bytes([len(path)]) + path.encode() + b"\x0f\x10\x10application/grpc"
        message = struct.pack("!BI", 0, size) + body
        self.stream.sendall(frame(HEADERS, END_HEADERS, number, headers))
        self._send(number, message[:FIRST_WINDOW])
        if len(message) > FIRST_WINDOW:
            self._wait_for_window(number)
            self._send(number, message[FIRST_WINDOW:])
        return number

    def _send(self, number, data):
        self.stream.sendall(
            b"".join(frame(DATA, 0, number, data[at : at + 16384]) for at in range(0, len(data), 16384))
        )

    def _wait_for_window(self, number):
        while True:
            kind, stream = self.read_frame()
            if kind == WINDOW_UPDATE and stream == number:
                return

    def read_frame(self):
        """(kind, stream) of the next frame."""
        while len(self.received) < 9 or len(self.received) < 9 + self._payload():
            more = self.stream.recv(65536)
            if not more:
                raise ConnectionError("the node has closed the connection")
            self.received += more
        kind, stream = self.received[3], struct.unpack("!I", self.received[5:9])[0]
        self.received = self.received[9 + self._payload() :]
        return kind, stream

    def _payload(self):
        return int.from_bytes(self.received[:3], "big")
