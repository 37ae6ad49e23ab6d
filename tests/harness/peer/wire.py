# SPDX-License-Identifier: Apache-2.0
"""Builds and sends raw frames of the peer protocol."""

import socket
import ssl
import struct

from harness import http2
from harness.cluster import WAIT_TIMEOUT_S


def varint(value):
    out = bytearray()
    while value >= 0x80:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    out.append(value)
    return bytes(out)


ALPN = ("strongroom-peer",)
FORMAT = 2


def ids(shared):
    """Returns the cluster ID, and the member IDs by name."""
    status = shared.nodes[0].status()
    members = shared.etcdctl_json("member", "list")["members"]
    return status.header.cluster_id, {member["name"]: member["ID"] for member in members}


def hello(cluster, member, target, form=FORMAT, session=1, purpose=0):
    """A frame: total, length of the envelope, envelope with a Hello in field 1."""
    message = b""
    for field, value in ((1, cluster), (2, member), (3, target), (4, form), (5, 1), (7, session), (8, purpose)):
        message += varint(field << 3) + varint(value)
    envelope = b"\x0a" + varint(len(message)) + message
    return struct.pack(">II", 4 + len(envelope), len(envelope)) + envelope


# What each port responds to on a connection that it has accepted. Silence would end any connection, only later.
GREETINGS = {"client": http2.PREFACE + http2.settings(), "peer": hello(1, 2, 3, form=99)}


def exchange(shared, certificate, data):
    """Sends data to n1 with a certificate, and returns what it receives until n1 disconnects."""
    context = shared.tls_context(certificate, alpn=ALPN)
    connection = socket.create_connection(("127.0.0.1", shared.nodes[0].peer_port), timeout=WAIT_TIMEOUT_S)
    received = b""
    with context.wrap_socket(connection, server_hostname="localhost") as stream:
        try:
            stream.sendall(data)
            while True:
                more = stream.recv(4096)
                if not more:
                    return received
                received += more
        except (ssl.SSLError, ConnectionError):
            return received
