# SPDX-License-Identifier: Apache-2.0
"""Runs the files of deploy/siem with a real syslog-ng as the forwarder."""

import http.server
import json
import os
import pathlib
import re
import shlex
import signal
import ssl
import subprocess
import threading

import pytest

from harness import messages as m
from harness.audit.cluster import configure, search
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, wait_for
from harness.erasure.cluster import call
from harness.external import debian

SETUP = pathlib.Path(__file__).resolve().parents[3] / "deploy/siem"
OTHER_ACCOUNT = 65534
FORWARDER_FILES = {"cfgfile": "conf", "persist-file": "positions", "pidfile": "pid", "control": "control"}


class Siem(http.server.ThreadingHTTPServer):
    """Stores the lines of each request, unless its status is that of an error. It requires a client certificate."""

    def __init__(self, pki):
        super().__init__(("127.0.0.1", 0), SiemRequest)
        self.status, self.rejections, self.lines = 200, 0, []
        pki.node("siem")
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=pki.path("ca.crt"))
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_cert_chain(pki.path("siem.crt"), pki.path("siem.key"))
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def wait_rejections(self, count):
        wanted = self.rejections + count
        wait_for(lambda: self.rejections >= wanted, "further attempts of the forwarder")


class SiemRequest(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        size, status = int(self.headers["Content-Length"]), self.server.status
        body = self.rfile.read(size)
        if status == 200 and len(body) == size:
            self.server.lines += body.splitlines()
        else:
            self.server.rejections += 1
        self.send_response(status)
        self.send_header("Content-Length", "0")
        self.end_headers()


class Service:
    """A process that a test stops and starts."""

    def __init__(self, words, log, environment=None):
        self.words, self.log, self.environment, self.process = words, log, environment, None

    def start(self):
        with self.log.open("a") as log:
            self.process = subprocess.Popen(self.words, stdout=log, stderr=log, env=self.environment)

    def stop(self, how=signal.SIGTERM):
        if self.process is not None:
            self.process.send_signal(how)
            self.process.wait(WAIT_TIMEOUT_S)


def forwarder(directory, files, pki, port):
    """Returns syslog-ng with the original configuration, in which only places and the pause between attempts are replaced."""
    root = debian.unpack("syslog-ng-core", "syslog-ng-mod-http")
    configuration = (SETUP / "syslog-ng.conf").read_text()
    for original, ours in {
        "siem.example": f"127.0.0.1:{port}",
        "time-reopen(10)": "time-reopen(1)",
        "/etc/strongroom-audit/siem-ca.crt": pki.path("ca.crt"),
        "/etc/strongroom-audit": str(pki.dir),
        "/var/log/strongroom-audit": str(files),
    }.items():
        assert original in configuration
        configuration = configuration.replace(original, ours)
    pki.client("forwarder")
    directory.mkdir()
    (directory / "conf").write_text(f"@version: current\n{configuration}")
    modules = next(root.rglob("libhttp.so")).parent
    words = [root / "usr/sbin/syslog-ng", "--foreground", "--stderr", f"--module-path={modules}"]
    words += ["--no-caps"] if os.geteuid() != 0 else []
    words += [f"--{option}={directory / name}" for option, name in FORWARDER_FILES.items()]
    libraries = {str(path.parent) for path in root.rglob("lib*.so.*")}
    return Service(words, directory / "log", {"LD_LIBRARY_PATH": ":".join(libraries)})


def feed(cluster, directory):
    """Returns the command of the unit, with the variables that systemd would set."""
    line = re.search(r"^ExecStart=(.*)", (SETUP / "strongroom-audit-feed.service").read_text(), re.MULTILINE)[1]
    environment = {
        **cluster.environment(),
        "PATH": f"{pathlib.Path(STRONGROOM).parent}:/usr/bin:/bin",
        "STATE_DIRECTORY": str(directory),
        "LOGS_DIRECTORY": str(directory),
    }
    return Service(shlex.split(line.replace("$$", "$").replace("%%", "%")), directory / "log", environment)


class Pipeline:
    def __init__(self, cluster, path):
        self.cluster, self.files = cluster, path / "files"
        self.files.mkdir()
        self.siem = Siem(cluster.pki)
        self.feed = feed(cluster, self.files)
        self.forwarder = forwarder(path / "forwarder", self.files, cluster.pki, self.siem.server_port)
        self.services = [self.forwarder, self.feed]
        self.batches = 0

    def write(self):
        """Adds 20 short entries and one of 20 KB, and waits until the feed has stored them."""
        self.batches += 1
        keys = [f"person/{self.batches}/{number}/{'x' * 200}".encode() for number in range(100)]
        with self.cluster.nodes[0].channel() as channel:
            for key in keys[:20]:
                call(channel, m.PutRequest(key=key))
            call(channel, m.TxnRequest(success=[{"request_put": {"key": key}} for key in keys]))
        cursor, last = self.files / "cursor", search(self.cluster, "--after", "1")[-1]["entry"]
        wait_for(lambda: cursor.exists() and int(cursor.read_text().split(":")[0]) >= last, "the feed")

    def set_owner_and_modes(self):
        """Leaves the files as the unit does. Only root can give them to another account."""
        settings = dict(re.findall(r"^(\w+)=(.*)", (SETUP / "strongroom-audit-feed.service").read_text(), re.MULTILINE))
        self.files.chmod(int(settings["LogsDirectoryMode"], 8))
        for path in self.files.glob("*.jsonl"):
            path.chmod(0o666 & ~int(settings["UMask"], 8))
        for path in [self.files, *self.files.glob("*.jsonl")] if os.geteuid() == 0 else []:
            os.chown(path, OTHER_ACCOUNT, OTHER_ACCOUNT)

    def wait_delivered(self):
        """Waits until the SIEM has each entry so far with all of its keys. Every line there must be valid JSON."""
        expected = {entry["entry"]: entry["keys"] for entry in search(self.cluster)}

        def has_all():
            lines = list(self.siem.lines)
            parts = {(line["entry"], line.get("part", 1)): line["keys"] for line in map(json.loads, lines)}
            found = {}
            for (number, _), keys in sorted(parts.items()):
                found.setdefault(number, []).extend(keys)
            return all(found.get(number) == keys for number, keys in expected.items())

        wait_for(has_all, "the entries at the SIEM")


@pytest.fixture
def pipeline(one_node, tmp_path):
    configure(one_node.nodes)
    one_node.start()
    made = Pipeline(one_node, tmp_path)
    yield made
    made.siem.shutdown()
    made.siem.server_close()
    for service in made.services:
        service.stop(signal.SIGKILL)
        print(service.log.read_text()[-3000:] if service.log.exists() else "")


def test_no_restart_loses_an_entry(pipeline):
    pipeline.feed.start()
    pipeline.write()
    pipeline.feed.stop()
    pipeline.set_owner_and_modes()
    with max(pipeline.files.glob("*.jsonl")).open("a") as file:
        file.write('{"entry":99,"keys":[{"use":"put"}')  # as a full disk leaves it
    for service in pipeline.services:
        service.start()
    pipeline.write()
    pipeline.wait_delivered()

    for status, how in (504, signal.SIGTERM), (401, signal.SIGKILL):
        pipeline.siem.status = status
        pipeline.write()
        pipeline.siem.wait_rejections(4)  # one more than syslog-ng attempts by default
        for service in pipeline.services:
            service.stop(how)
            service.start()
        pipeline.write()
        pipeline.siem.status = 200
        pipeline.wait_delivered()
