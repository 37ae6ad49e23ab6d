# SPDX-License-Identifier: Apache-2.0
"""Builds raw HTTP/2 frames, to send what no client library would."""

import struct

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE, CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9
END_STREAM, END_HEADERS = 1, 4
INITIAL_WINDOW_SIZE = 4


def frame(kind, flags=0, stream=0, payload=b""):
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


def settings(*pairs):
    return frame(SETTINGS, payload=b"".join(struct.pack(">HI", *pair) for pair in pairs))


def field(name, value):
    """Encodes a literal header field without HPACK indexing."""
    return b"".join([b"\0", bytes([len(name)]), name, bytes([len(value)]), value])


def request(path):
    """The header block of a gRPC call."""
    return b"".join(
        field(name, value)
        for name, value in (
            (b":method", b"POST"),
            (b":scheme", b"https"),
            (b":path", path),
            (b":authority", b"x"),
            (b"content-type", b"application/grpc"),
            (b"te", b"trailers"),
        )
    )


def call(stream, path, message):
    """A whole unary call."""
    body = b"\0" + struct.pack(">I", len(message)) + message
    return frame(HEADERS, END_HEADERS, stream, request(path)) + frame(DATA, END_STREAM, stream, body)


def frames(data):
    """(kind, flags, stream, payload) of each whole frame."""
    while len(data) >= 9:
        size = int.from_bytes(data[:3], "big")
        kind, flags, stream = struct.unpack(">BBI", data[3:9])
        if len(data) < 9 + size:
            return
        yield kind, flags, stream, data[9 : 9 + size]
        data = data[9 + size :]


def receive(stream):
    """Yields each frame that arrives on a socket, like frames(). Raises ConnectionError when the socket closes."""
    data = b""
    while more := stream.recv(65536):
        data += more
        for found in frames(data):
            data = data[9 + len(found[3]) :]
            yield found
    raise ConnectionError("the node closed the connection")
