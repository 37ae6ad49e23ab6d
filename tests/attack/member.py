# SPDX-License-Identifier: Apache-2.0
"""Simulates a compromised member, which has a valid certificate and IDs and sends arbitrary peer messages."""

import socket
import ssl
import struct
import threading
import urllib.request

from attack.tools import listen, tls_connect
from harness.cluster import WAIT_TIMEOUT_S

# Of strongroom.Envelope, in proto/peer.proto.
HELLO, FORWARD, MEMBERS = 1, 7, 15
FORMAT = 2


def varint(value):
    out = bytearray()
    while value >= 0x80:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    out.append(value)
    return bytes(out)


def message(fields):
    """Encodes a protobuf message from {field number: integer, string, bytes, or list}."""
    packed = b""
    for number, value in fields.items():
        if isinstance(value, int):
            packed += varint(number << 3) + varint(value)
        else:
            if isinstance(value, (bytes, str)):
                value = [value]
            elif all(isinstance(one, int) for one in value):
                value = [b"".join(map(varint, value))]
            for content in value:
                content = content.encode() if isinstance(content, str) else content
                packed += varint(number << 3 | 2) + varint(len(content)) + content
    return packed


def frame(kind, fields, payload=b""):
    envelope = message({kind: message(fields)})
    return struct.pack(">II", 4 + len(envelope) + len(payload), len(envelope)) + envelope + payload


def speak_as(cluster, name, node, *frames):
    """Connects to @node as the member @name and sends @frames. The caller closes the returned stream."""
    members = {member["name"]: member["ID"] for member in cluster.etcdctl_json("member", "list")["members"]}
    hello = frame(
        HELLO, {1: node.status().header.cluster_id, 2: members[name], 3: members[node.name], 4: FORMAT, 5: 1, 7: 1}
    )
    stream = tls_connect(cluster, "peer", (cluster.pki.path(f"{name}.crt"), cluster.pki.path(f"{name}.key")), node)
    stream.sendall(hello + b"".join(frames))
    return stream


def forward(term, *commands):
    """Commands for the leader of a term."""
    return frame(FORWARD, {1: 1, 2: [len(command) for command in commands], 3: term}, b"".join(commands))


def fields_of(packed):
    """Decodes a protobuf message into {field number: value}. The last occurrence of a field wins."""
    fields, at = {}, 0

    def number():
        nonlocal at
        value, shift = 0, 0
        while True:
            byte = packed[at]
            at += 1
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return value

    while at < len(packed):
        key = number()
        if key & 7 == 0:
            fields[key >> 3] = number()
        else:
            size = 8 if key & 7 == 1 else number()
            fields[key >> 3] = packed[at : at + size]
            at += size
    return fields


class Impostor:
    """Context manager that accepts peer connections in place of a stopped member. It responds to each hello with a
    valid one, plus the fields that response(hello) returns, and then passes the stream to reader."""

    def __init__(self, cluster, node, response, reader=listen):
        self.reader = reader
        self.response = response
        self.greeted = 0
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(cluster.pki.path(f"{node.name}.crt"), cluster.pki.path(f"{node.name}.key"))
        self.context.load_verify_locations(cluster.pki.path("ca.crt"))
        self.context.verify_mode = ssl.CERT_REQUIRED
        self.context.set_alpn_protocols(["strongroom-peer"])
        self.listener = socket.create_server((node.address, node.peer_port))
        self.thread = threading.Thread(target=self._run)

    def _greet(self, stream):
        stream.settimeout(WAIT_TIMEOUT_S)
        (size,) = struct.unpack(">I", read(stream, 4))
        envelope = fields_of(read(stream, size)[4:])
        hello = fields_of(envelope[HELLO])
        stream.sendall(
            frame(HELLO, {1: hello[1], 2: hello[3], 3: hello[2], 4: FORMAT, 5: 1, 7: hello[7], **self.response(hello)})
        )
        self.greeted += 1
        self.reader(stream)

    def _run(self):
        while True:
            try:
                connection, _ = self.listener.accept()
            except OSError:
                return
            try:
                with self.context.wrap_socket(connection, server_side=True) as stream:
                    self._greet(stream)
            except OSError:
                pass

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.thread.join()


def read(stream, size):
    """Exactly so many bytes."""
    data = b""
    while len(data) < size:
        more = stream.recv(size - len(data))
        if not more:
            raise ConnectionError("ended early")
        data += more
    return data


def rejected_count(node):
    """How many messages of other members a node has rejected."""
    url = f"http://127.0.0.1:{node.admin_port}/metrics"
    with urllib.request.urlopen(url, timeout=WAIT_TIMEOUT_S) as page:
        return next(
            int(line.split()[1])
            for line in page.read().decode().splitlines()
            if line.startswith("strongroom_peer_rejected_messages_total")
        )
