# SPDX-License-Identifier: Apache-2.0
"""The clusters that are compared: three nodes each, on this machine, the others frozen while one
is measured.

All get certificates of the same kind from `strongroom cert`, require client certificates, use TLS
between the nodes, and keep their data in the same file system.
"""

import json
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = ROOT / "build" / "release"
LOAD = BUILD / "tests" / "bench" / "strongroom-load"
TOOL = BUILD / "client" / "strongroom"
NEWEST_ETCD = BUILD / "tests" / "peers" / "etcd"
NODES = 3
FILL_PIECE = 500000


def run(*command, **options):
    return subprocess.run([str(part) for part in command], check=True, text=True, **options)


def log(text):
    print(text, file=sys.stderr, flush=True)


def read_into_cache(path):
    piece = bytearray(1 << 20)
    with open(path, "rb", buffering=0) as file:
        while file.readinto(piece):
            pass


def disk_bytes(*paths):
    return sum(path.stat().st_blocks * 512 for path in paths)


class Usage:
    """What processes and the disk have done so far, or between two moments: a - b.

    Bytes written are the disk's own count: write_bytes in /proc/PID/io counts a whole folio of the
    page cache, up to 256 KiB, for every small write to a file that was read before.
    """

    def __init__(self, cpu_s=0.0, written_bytes=0):
        self.cpu_s = cpu_s
        self.written_bytes = written_bytes

    def __sub__(self, other):
        return Usage(self.cpu_s - other.cpu_s, self.written_bytes - other.written_bytes)

    @staticmethod
    def of(pids, directory):
        device = os.stat(directory).st_dev
        disk = pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
        # A file system such as overlayfs or Btrfs has no device of its own. The count stays 0 there.
        total = Usage(written_bytes=int(disk.read_text().split()[6]) * 512 if disk.exists() else 0)
        for pid in pids:
            total.cpu_s += time.clock_gettime(~pid << 3 | 2)  # as clock_getcpuclockid(3) makes it
        return total


def anonymous_mib(pid):
    for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith("RssAnon:"):
            return int(line.split()[1]) / 1024
    return 0.0


class Cluster:
    """Base class of the compared clusters. Subclasses start the nodes and locate their files."""

    name = ""

    def __init__(self, directory):
        self.dir = pathlib.Path(directory)
        self.endpoints = []
        self.ca = self.certificate = self.key = None

    def pids(self):
        raise NotImplementedError

    def usage(self):
        return Usage.of(self.pids(), self.dir)

    def freeze(self):
        """Pauses the nodes, so that they use no CPU time."""
        for pid in self.pids():
            os.kill(pid, signal.SIGSTOP)

    def thaw(self, wait_s=1):
        for pid in self.pids():
            os.kill(pid, signal.SIGCONT)
        time.sleep(wait_s)  # there may be an election
        for endpoint in self.endpoints:
            self.wait_until_serving(endpoint)

    def databases(self):
        """The database file of each node."""
        raise NotImplementedError

    def warm(self):
        for path in self.databases():
            read_into_cache(path)

    def restart_seconds(self, i):
        """Kills and restarts node @i. Returns the time from its start until it serves."""
        self.kill_node(i)
        started = time.monotonic()
        self.start_node(i)
        self.wait_until_serving(self.endpoints[i - 1], within_s=1800)
        return time.monotonic() - started

    def etcdctl(self, *arguments, endpoints=None, timeout=10):
        environment = {name: value for name, value in os.environ.items()
                       if not name.startswith("ETCDCTL_")}
        environment["ETCDCTL_API"] = "3"
        return subprocess.run(
            ["etcdctl", "--endpoints", ",".join(endpoints or self.endpoints),
             "--cacert", str(self.ca), "--cert", str(self.certificate), "--key", str(self.key),
             "--command-timeout", "3s", *arguments],
            text=True, capture_output=True, env=environment, timeout=timeout, check=False)

    def load_command(self, *arguments, endpoints=None):
        return [str(LOAD), "--endpoints", ",".join(endpoints or self.endpoints),
                "--cacert", str(self.ca), "--cert", str(self.certificate), "--key", str(self.key),
                *(str(argument) for argument in arguments)]

    def load(self, *arguments, endpoints=None, env=None):
        return subprocess.run(self.load_command(*arguments, endpoints=endpoints), env=env,
                              text=True, capture_output=True, check=False)

    def measure(self, op, clients, keys, seconds, *more, endpoints=None):
        """Returns the load generator's results. Some calls may have failed, but not all."""
        done = self.load("--op", op, "--clients", clients, "--keys", keys, "--seconds", seconds,
                         "--seed", time.monotonic_ns(), *more, endpoints=endpoints)
        if not done.stdout or json.loads(done.stdout)["calls"] == 0:
            raise RuntimeError(f"{self.name}: {op} with {clients} clients: {done.stderr}")
        if done.stderr:
            log(f"{self.name}: {done.stderr.strip()}")
        return json.loads(done.stdout)

    def fill(self, first, end, *more, per_call=100, clients=16):
        """Writes the keys in [@first, @end). A batch in which a call fails is written again."""
        for at in range(first, end, FILL_PIECE):
            for _ in range(3):
                if self.measure("fill", clients, min(FILL_PIECE, end - at), 0, "--first-key", at,
                                "--per-call", per_call, *more,
                                endpoints=self.leader_first()[:1])["errors"] == 0:
                    break
            else:
                raise RuntimeError(f"{self.name}: the keys from {at:,} on cannot be written")

    def wait_until_serving(self, endpoint, within_s=300, has_keys=True):
        """Waits until a linearizable read through @endpoint succeeds. (etcdctl would wait one second after each
        failed connection.)"""
        end = time.monotonic() + within_s
        while time.monotonic() < end:
            if has_keys:
                done = self.load("--op", "get", "--keys", 1, "--seconds", 0.01,
                                 endpoints=[endpoint])
                if done.returncode == 0 and json.loads(done.stdout)["errors"] == 0:
                    return
            elif self.etcdctl("get", "none", endpoints=[endpoint]).returncode == 0:
                return
            time.sleep(0.01)
        raise RuntimeError(f"{self.name}: {endpoint} does not serve after {within_s} s")

    def leader_first(self):
        """Returns the endpoints with the leader first, so that a single client uses the leader in both systems."""
        done = self.etcdctl("endpoint", "status", "-w", "json")
        leaders = []
        if done.returncode == 0:
            for status in json.loads(done.stdout):
                if status["Status"].get("leader") == status["Status"]["header"]["member_id"]:
                    leaders.append(status["Endpoint"])
        return sorted(self.endpoints, key=lambda endpoint: endpoint not in leaders)


class Etcd(Cluster):
    name = "etcd"

    def __init__(self, directory, port_base, options=(), program="etcd"):
        super().__init__(directory)
        self.program = program
        self.port_base = port_base
        self.options = [str(option) for option in options]  # beside ours
        self.processes = {}
        pki = self.dir / "pki"
        self.ca, self.certificate, self.key = (
            pki / "ca.crt", pki / "bench.crt", pki / "bench.key")
        self.endpoints = [f"https://127.0.0.1:{self.client_port(i)}" for i in self.all_nodes()]

    @staticmethod
    def all_nodes():
        return range(1, NODES + 1)

    def client_port(self, i):
        return self.port_base + 10 * (i - 1)

    def version(self):
        return run(self.program, "--version", capture_output=True).stdout.splitlines()[0]

    def start(self):
        pki = self.dir / "pki"
        run(TOOL, "cert", "create-ca", "--dir", pki, stdout=subprocess.DEVNULL)
        run(TOOL, "cert", "create-client", "bench", "--dir", pki, stdout=subprocess.DEVNULL)
        for i in self.all_nodes():
            run(TOOL, "cert", "create-node", f"n{i}", "--dir", pki, "--dns", "localhost",
                "--ip", "127.0.0.1", stdout=subprocess.DEVNULL)
        for i in self.all_nodes():
            self.start_node(i)
        for endpoint in self.endpoints:
            self.wait_until_serving(endpoint, has_keys=False)

    def start_node(self, i):
        pki = self.dir / "pki"
        peers = {j: f"https://127.0.0.1:{self.client_port(j) + 1}" for j in self.all_nodes()}
        log = open(self.dir / f"n{i}.log", "ab")
        self.processes[i] = subprocess.Popen(
            [self.program, "--name", f"n{i}", "--data-dir", str(self.dir / f"n{i}"),
             "--listen-client-urls", self.endpoints[i - 1],
             "--advertise-client-urls", self.endpoints[i - 1],
             "--listen-peer-urls", peers[i], "--initial-advertise-peer-urls", peers[i],
             "--initial-cluster", ",".join(f"n{j}={peers[j]}" for j in self.all_nodes()),
             "--initial-cluster-token", "bench", "--initial-cluster-state", "new",
             "--client-cert-auth", "--trusted-ca-file", str(self.ca),
             "--cert-file", str(pki / f"n{i}.crt"), "--key-file", str(pki / f"n{i}.key"),
             "--peer-client-cert-auth", "--peer-trusted-ca-file", str(self.ca),
             "--peer-cert-file", str(pki / f"n{i}.crt"), "--peer-key-file", str(pki / f"n{i}.key"),
             "--quota-backend-bytes", str(8 << 30), "--log-level", "warn", *self.options],
            stdout=log, stderr=log)
        log.close()

    def pids(self):
        return [process.pid for process in self.processes.values()]

    def databases(self):
        return [self.dir / f"n{i}" / "member" / "snap" / "db" for i in self.all_nodes()]

    def kill_node(self, i):
        """Sends SIGKILL and waits for the process to exit."""
        self.processes[i].kill()
        self.processes[i].wait()

    def stop(self):
        for i in self.processes:
            self.kill_node(i)


class Strongroom(Cluster):
    name = "Strongroom"

    def __init__(self, directory, port_base, settings=None, checkout=ROOT, nodes=NODES):
        super().__init__(directory)
        self.checkout = checkout
        self.nodes = range(1, nodes + 1)
        if checkout != ROOT:
            self.name = "before"
        self.port_base = port_base
        self.settings = settings or {}  # configuration values to override
        self.is_up = False
        self.commands = {}  # of nodes that are down

    def quickstart(self, command, *arguments):
        return run(self.checkout / "deploy" / "quickstart", command, "--dir", self.dir, *arguments, capture_output=True).stdout

    def version(self):
        commit = run("git", "-C", self.checkout, "describe", "--always", "--dirty", capture_output=True)
        return f"Strongroom {commit.stdout.strip()}"

    def start(self):
        self.is_up = True
        try:
            # As etcd: no backups, audit, or authentication. An older checkout has no other mode.
            plain = ["--plain"] if "--plain" in self.quickstart("--help") else []
            self.quickstart("up", "--port-base", self.port_base, "--nodes", len(self.nodes), *plain)
        except subprocess.CalledProcessError as failure:
            raise RuntimeError(f"quickstart up: {failure.stderr}") from failure
        words = shlex.split(self.quickstart("env"))
        values = dict(word.split("=", 1) for word in words if "=" in word)
        self.endpoints = values["ETCDCTL_ENDPOINTS"].split(",")
        self.ca, self.certificate, self.key = (
            values["ETCDCTL_CACERT"], values["ETCDCTL_CERT"], values["ETCDCTL_KEY"])
        if self.settings:
            self.change_settings()

    def change_settings(self):
        def changed(text):
            for name, value in self.settings.items():
                text, count = re.subn(rf"^( *{name}:).*$", rf"\1 {value}", text, flags=re.MULTILINE)
                if count != 1:
                    raise RuntimeError(f"strongroom.yaml: {name} is there {count} times")
            return text

        self.reconfigure(changed)

    def reconfigure(self, changed):
        """Restarts all nodes after rewriting their configuration text with @changed."""
        for i in self.nodes:
            self.kill_node(i)
            path = self.dir / f"n{i}" / "strongroom.yaml"
            path.write_text(changed(path.read_text()))
        for i in self.nodes:
            self.start_node(i)
        for endpoint in self.endpoints:
            self.wait_until_serving(endpoint, has_keys=False)

    def pid_of(self, i):
        return int((self.dir / f"n{i}" / "pid").read_text().split()[0])

    def pids(self):
        return [self.pid_of(i) for i in self.nodes]

    def databases(self):
        return [self.dir / f"n{i}" / "data" / "state" / "data.mdb" for i in self.nodes]

    def kill_node(self, i):
        """Sends SIGKILL and waits for the process to exit."""
        pid = self.pid_of(i)
        self.commands[i] = pathlib.Path(
            f"/proc/{pid}/cmdline").read_bytes().decode().split("\0")[:-1]
        os.kill(pid, signal.SIGKILL)
        while self.runs(pid):
            time.sleep(0.001)

    def start_node(self, i):
        """Restarts a killed node with its original command."""
        with open(self.dir / f"n{i}" / "log", "ab") as log:
            process = subprocess.Popen(self.commands[i], stdout=log, stderr=log,
                                       start_new_session=True)
        start_time = pathlib.Path(f"/proc/{process.pid}/stat").read_text().rpartition(") ")[2]
        (self.dir / f"n{i}" / "pid").write_text(f"{process.pid} {start_time.split()[19]}\n")

    @staticmethod
    def runs(pid):
        """A process whose main thread is a zombie keeps its locks until the others are gone."""
        try:
            stat = pathlib.Path(f"/proc/{pid}/stat").read_text()
            threads = len(os.listdir(f"/proc/{pid}/task"))
        except (FileNotFoundError, ProcessLookupError):
            return False
        return stat.rpartition(") ")[2][0] not in "ZX" or threads > 1

    def stop(self):
        if self.is_up:
            for pid in self.pids():
                if self.runs(pid):
                    os.kill(pid, signal.SIGCONT)
            self.quickstart("down")
