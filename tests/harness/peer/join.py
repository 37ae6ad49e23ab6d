# SPDX-License-Identifier: Apache-2.0
"""Sends hand-built join requests to the peer port."""

import socket
import ssl
import struct

from harness.cluster import WAIT_TIMEOUT_S
from harness.members import LEVEL, add, etcdctl_add
from harness.peer.wire import ALPN, FORMAT, varint

JOIN = 2  # purpose of a hello
HELLO, REQUEST, REPLY = 1, 34, 35  # message types in an envelope
REJECTION, RETRYABLE, MEMBER_ID = 1, 2, 4  # fields of a reply


def number(field, value):
    return varint(field << 3) + varint(value)


def text(field, value):
    return varint(field << 3 | 2) + varint(len(value)) + value


def frame(kind, message):
    envelope = text(kind, message)
    return struct.pack(">II", 4 + len(envelope), len(envelope)) + envelope


def read_varint(data, at):
    value = shift = 0
    while True:
        byte = data[at]
        value |= (byte & 0x7F) << shift
        at, shift = at + 1, shift + 7
        if byte < 0x80:
            return value, at


def fields_of(message):
    """The last value of each field."""
    found, at = {}, 0
    while at < len(message):
        tag, at = read_varint(message, at)
        if tag & 7 == 0:
            found[tag >> 3], at = read_varint(message, at)
        elif tag & 7 == 1:
            found[tag >> 3], at = message[at : at + 8], at + 8
        else:
            size, at = read_varint(message, at)
            found[tag >> 3], at = message[at : at + size], at + size
    return found


class JoinClient:
    """A join connection that uses the certificate `name` of pki."""

    def __init__(self, member, name, pki):
        context = member.cluster.tls_context(name, pki=pki, alpn=ALPN)
        raw = socket.create_connection((member.address, member.peer_port), timeout=WAIT_TIMEOUT_S)
        self.stream = context.wrap_socket(raw, server_hostname="localhost")
        self.stream.sendall(frame(HELLO, number(4, FORMAT) + number(5, LEVEL) + number(7, 1) + number(8, JOIN)))
        assert HELLO in self.receive()

    def take(self, size):
        data = b""
        while len(data) < size:
            more = self.stream.recv(size - len(data))
            assert more, "hung up"
            data += more
        return data

    def receive(self):
        total, size = struct.unpack(">II", self.take(8))
        return fields_of(self.take(total - 4)[:size])

    def send(self, node, token):
        message = (
            text(1, node.name.encode())
            + text(2, node.zone.encode())
            + text(3, node.peer_address.encode())
            + text(4, node.endpoint.encode())
            + text(5, token)
            + number(6, LEVEL)
        )
        self.stream.sendall(frame(REQUEST, message))

    def reply(self):
        return fields_of(self.receive()[REPLY])

    def has_reply(self):
        self.stream.setblocking(False)
        try:
            return self.stream.recv(1) is not None
        except ssl.SSLWantReadError:
            return False
        finally:
            self.stream.settimeout(WAIT_TIMEOUT_S)

    def close(self):
        self.stream.close()


def request_join(member, node, token, pki=None):
    """Sends one join request and returns the reply."""
    client = JoinClient(member, node.name, pki or member.cluster.pki)
    client.send(node, token)
    reply = client.reply()
    client.close()
    return reply


def add_member_slot(cluster, how):
    """Adds a member that has not joined yet, and returns its node and join token."""
    if how == "address":
        node = cluster.new_node("n4", "a")
        etcdctl_add(cluster, node)
        return node, b""
    token_file = cluster.dir / "token"
    node = cluster.new_node("n4", "a", token_file)
    add(cluster, node, "--token-file", token_file)
    return node, token_file.read_bytes().strip()


def has_joined(cluster, node):
    member = cluster.members().get("members", {}).get(node.name)
    return member is not None and member["started"]
