# SPDX-License-Identifier: Apache-2.0
"""Attacker's tools: invalid certificates, raw connections to any port, and connection floods."""

import socket
import ssl
import subprocess
import threading
import time

from harness.cluster import WAIT_TIMEOUT_S

CONFIG = """
[ca]
default_ca = strongroom
[strongroom]
database = index.txt
serial = serial
new_certs_dir = .
default_md = sha256
policy = policy
unique_subject = no
[policy]
commonName = supplied
[req]
distinguished_name = name
prompt = no
[name]
CN = name
"""
ALPN = {"client": ("h2",), "peer": ("strongroom-peer",), "admin": ()}


class Issuer:
    """Uses a CA's key to issue certificates that `strongroom cert` would reject."""

    def __init__(self, pki, directory):
        self.pki, self.dir = pki, directory
        self.dir.mkdir()
        (self.dir / "ca.cnf").write_text(CONFIG)
        (self.dir / "index.txt").touch()
        (self.dir / "serial").write_text("01\n")

    def _openssl(self, *words):
        subprocess.run(["openssl", *words], cwd=self.dir, check=True, capture_output=True)

    def make(self, file, name, dns=(), begins="20200101000000Z", ends="20400101000000Z", usage="clientAuth,serverAuth"):
        """file.crt and file.key, for the common name name; returns their paths."""
        names = ",".join(f"DNS:{one}" for one in dns)
        (self.dir / "extensions").write_text(
            (f"subjectAltName={names}\n" if dns else "") + f"extendedKeyUsage={usage}\n"
        )
        self._openssl(
            "req",
            "-new",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-nodes",
            "-utf8",
            "-keyout",
            f"{file}.key",
            "-subj",
            f"/CN={name}",
            "-config",
            "ca.cnf",
            "-out",
            f"{file}.csr",
        )
        self._openssl(
            "ca",
            "-batch",
            "-utf8",
            "-notext",
            "-config",
            "ca.cnf",
            "-cert",
            self.pki.path("ca.crt"),
            "-keyfile",
            self.pki.path("ca.key"),
            "-startdate",
            begins,
            "-enddate",
            ends,
            "-extfile",
            "extensions",
            "-in",
            f"{file}.csr",
            "-out",
            f"{file}.crt",
        )
        return str(self.dir / f"{file}.crt"), str(self.dir / f"{file}.key")


def port_of(node, port):
    return {"client": node.client_port, "peer": node.peer_port, "admin": node.admin_port}[port]


def dial(node, port, source="127.0.0.1"):
    """Opens a TCP connection. A node treats each source address in 127.0.0.0/8 as a separate machine."""
    return socket.create_connection(
        (node.address, port_of(node, port)), timeout=WAIT_TIMEOUT_S, source_address=(source, 0)
    )


def tls_connect(cluster, port, certificate=None, node=None, source="127.0.0.1"):
    """A TLS stream to a port of a node, with a pair of files as the certificate."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cluster.pki.path("ca.crt"))
    if certificate:
        context.load_cert_chain(*certificate)
    if ALPN[port]:
        context.set_alpn_protocols(list(ALPN[port]))
    return context.wrap_socket(dial(node or cluster.nodes[0], port, source), server_hostname="localhost")


def listen(stream):
    """Reads until the connection closes. Returns b"" if the node rejected it."""
    received = b""
    try:
        while more := stream.recv(65536):
            received += more
    except (ssl.SSLError, ConnectionError):
        pass
    return received


def send_slowly(context, connection, words, pause_s):
    """Performs the TLS handshake and sends @words, pausing between flights. Returns the first response."""
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    stream = context.wrap_bio(incoming, outgoing, server_hostname="localhost")

    def step(call):
        while True:
            try:
                return call()
            except ssl.SSLWantReadError:
                connection.sendall(outgoing.read())
                time.sleep(pause_s)
                data = connection.recv(65536)
                if not data:
                    return b""
                incoming.write(data)

    with connection:
        step(stream.do_handshake)
        stream.write(words)
        return step(lambda: stream.read(65536))


FAR = "127.0.0.66"  # a machine of the attacker's own


class Flood:
    """Context manager that keeps @held connections open, each silent or after sending @words. It replaces those that
    the node closes, at up to @rate per second."""

    def __init__(self, node, port, held, words=b"", source=FAR, rate=1000):
        self.node, self.port, self.held, self.rate = node, port, held, rate
        self.words, self.source = words, source
        self.opened = 0
        self.open = []
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self._run)

    def _is_closed(self, connection):
        try:
            return connection.recv(1) == b""
        except BlockingIOError:
            return False
        except OSError:
            return True

    def _replace_closed(self):
        kept = []
        for connection in self.open:
            if self._is_closed(connection):
                connection.close()
            else:
                kept.append(connection)
        self.open = kept

    def _run(self):
        while not self.ended.wait(0.1):
            self._replace_closed()
            for _ in range(min(self.held - len(self.open), self.rate // 10)):
                try:
                    connection = dial(self.node, self.port, self.source)
                    self.open.append(connection)
                    self.opened += 1
                    connection.sendall(self.words)
                    connection.setblocking(False)
                except OSError:
                    break

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()
        for connection in self.open:
            connection.close()
