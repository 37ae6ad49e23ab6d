# SPDX-License-Identifier: Apache-2.0
"""Runs the clusters that are compared, on this machine.

All systems get their certificates from `strongroom cluster init`, require client certificates, use TLS between nodes,
and keep their data in the same file system. Node i uses the ten ports from port + 10 * i. Nodes 1 to 3 form the
cluster, node 4 is a new member, and node 5 is restored from a backup.
"""

import contextlib
import ctypes
import http.client
import json
import mmap
import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = ROOT / "build" / "release"
LOAD = BUILD / "tests" / "bench" / "strongroom-load"
DELAY = BUILD / "tests" / "bench" / "strongroom-delay"
VOTERS, NEW, RESTORED = (1, 2, 3), 4, 5
CLIENT, PEER, ADMIN, PAGE, DELAYED_PEER = range(5)
TIMEOUT_S = 600


class Failure(Exception):
    """A row cannot be measured, or has a wrong result."""


def require(condition, what):
    if not condition:
        raise Failure(what)


def run(*command, codes=(0,), **options):
    done = subprocess.run(
        [str(word) for word in command],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
        **options,
    )
    require(done.returncode in codes, f"{' '.join(done.args[:3])}: {(done.stderr or done.stdout).strip()[-600:]}")
    return done.stdout


def go_program(name, package):
    """Builds the version of a program that tests/peers/go.mod names, unless it exists."""
    path = BUILD / "tests" / "peers" / name
    if not path.exists():
        run("go", "build", "-buildvcs=false", "-o", path, package, cwd=ROOT / "tests" / "peers")
    return path


def read_into_cache(path):
    piece = bytearray(1 << 20)
    with open(path, "rb", buffering=0) as file:
        while file.readinto(piece):
            pass


def evict_from_cache(path, pid):
    """Removes a file that process @pid has mapped from the page cache. Needs CAP_SYS_NICE."""
    libc, process_madvise, madv_pageout = ctypes.CDLL(None, use_errno=True), 440, 21
    size = path.stat().st_size
    with open(path, "rb") as file, open(os.pidfd_open(pid), "rb", buffering=0) as process:
        os.fsync(file.fileno())
        for line in pathlib.Path(f"/proc/{pid}/maps").read_text().splitlines():
            if line.endswith(str(path)):
                begin, end = (int(address, 16) for address in line.split()[0].split("-"))
                for at in range(begin, min(end, begin + size), 1 << 30):
                    vector = (ctypes.c_size_t * 2)(at, min(1 << 30, end - at))
                    result = libc.syscall(
                        process_madvise, process.fileno(), vector, ctypes.c_size_t(1), madv_pageout, 0
                    )
                    require(result != -1, f"process_madvise: {os.strerror(ctypes.get_errno())}")
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        with mmap.mmap(file.fileno(), size, access=mmap.ACCESS_COPY) as mapped:
            pages = ctypes.create_string_buffer(-(-size // mmap.PAGESIZE))
            libc.mincore(ctypes.byref(ctypes.c_char.from_buffer(mapped)), ctypes.c_size_t(size), pages)
    require(pages.raw.count(1) <= len(pages) / 20 + 256, f"{path} is still in the page cache")


def load_words(op, **options):
    """Returns the command of the load generator. Each keyword is one of its options."""
    words = [str(LOAD), "--op", op, "--seed", str(time.monotonic_ns())]
    for name, value in options.items():
        words += [f"--{name.replace('_', '-')}", str(value if isinstance(value, pathlib.Path) else int(value))]
    return words


class Load:
    """A running load generator. Each keyword is one of its options."""

    def __init__(self, cluster, op, nodes=None, user="root", **options):
        words = [
            *load_words(op, **options),
            "--endpoints",
            ",".join(map(cluster.address, nodes or cluster.voters)),
            *cluster.credentials_of(user),
        ]
        if "rate" in options and os.geteuid() == 0:  # or it could not keep its rate on a saturated machine
            words = ["nice", "-n", -10, *words]
        self.op = op
        self.process = subprocess.Popen(
            list(map(str, words)), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
        )

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.__exit__(None, None, None)

    def result(self, may_fail=False, timeout=TIMEOUT_S):
        output, errors = self.process.communicate(timeout=timeout)
        require(self.process.returncode == 0, f"{self.op}: {errors.strip()}")
        result = {**json.loads(output.splitlines()[-1]), "stderr": errors}
        require(
            result["calls"] > 0 and (may_fail or result["errors"] + result["rejected"] == 0),
            f"{self.op}: {result['errors']} calls failed and {result['rejected']} were rejected: {errors.strip()}",
        )
        return result


class Cluster:
    """The part of a cluster that is the same for all systems."""

    voters, init_options = VOTERS, ()

    def __init__(self, name, directory, port, build=BUILD, delays_us=None):
        self.name, self.dir, self.port, self.build = name, directory, port, build
        self.delays_us = delays_us  # of each sync, and of each direction between nodes
        # The build of an older commit, which --against compares with, has the command in client/.
        self.tool = build / ("cli" if (build / "cli").is_dir() else "client") / "strongroom"
        self.operator = directory / "operator"
        self.credentials = self.credentials_of("root")
        self.processes = {}
        self.filled = {}  # for the rows

    def credentials_of(self, user):
        return [
            "--cacert",
            self.operator / "ca.crt",
            "--cert",
            self.operator / f"{user}.crt",
            "--key",
            self.operator / f"{user}.key",
        ]

    def address(self, i, port=CLIENT):
        return f"127.0.0.{i}:{self.port + 10 * i + port}"

    def peer_listen_address(self, i):
        return self.address(i, DELAYED_PEER if self.delays_us else PEER)

    def data(self, i):
        return self.dir / f"n{i}" / "data"

    def create(self):
        nodes = [f"--node=n{i},z{i},127.0.0.{i}" for i in (*VOTERS, NEW, RESTORED)]
        # All connections come from 127.0.0.1, and etcd requires a peer's address in its certificate.
        run(
            self.tool,
            "cluster",
            "init",
            "--name=bench",
            f"--out={self.dir}",
            *nodes,
            "--service=127.0.0.1",
            f"--backup=file://{self.dir}/backups",
            *self.init_options,
        )
        (self.dir / "backups").mkdir()

    def start(self):
        self.create()
        for i in self.voters:
            self.start_node(i)
        self.wait_until_serving()

    def start_node(self, i, wrapper=()):
        command = [*wrapper, *self.command(i)]
        if self.delays_us:
            command = [
                DELAY,
                *self.delays_us,
                *self.address(i, PEER).split(":"),
                self.peer_listen_address(i).split(":")[1],
                *command,
            ]
        with open(self.dir / f"n{i}" / "log", "ab") as log:
            # A node must not outlive this program, even if that is killed while the node is paused.
            self.processes[i] = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", *map(str, command)], stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def kill_node(self, i):
        process = self.processes.pop(i)
        process.kill()
        process.wait()

    def stop(self):
        for i in list(self.processes):
            self.kill_node(i)

    def close(self):
        self.stop()
        shutil.rmtree(self.dir, ignore_errors=True)

    def signal(self, number):
        for process in self.processes.values():
            process.send_signal(number)

    def pause(self):
        self.signal(signal.SIGSTOP)

    def resume(self):
        self.signal(signal.SIGCONT)
        for i in set(self.voters) - set(self.processes):  # a failed row can leave a node down
            self.start_node(i)
        self.wait_until_serving()

    def load(self, op, nodes=None, may_fail=False, **options):
        with Load(self, op, nodes, **options) as load:
            return load.result(may_fail)

    def retry(self, action, interval_s=0.02):
        """Repeats @action until it succeeds, while all nodes run."""
        deadline = time.monotonic() + TIMEOUT_S
        while True:
            try:
                return action()
            except Failure:
                if time.monotonic() > deadline:
                    raise
            for i, process in self.processes.items():
                if process.poll() is not None:
                    raise Failure(f"n{i} exited: {(self.dir / f'n{i}' / 'log').read_text()[-600:]}")
            time.sleep(interval_s)

    def wait_until_serving(self, nodes=None):
        """Waits until a linearizable read succeeds on each node."""
        for i in nodes or self.voters:
            self.retry(lambda node=i: self.load("count", [node], first_key=10**12, stride=0, calls=1))

    def leader_first(self):
        def attempt():
            leaders = [i for i in self.voters if self.load("status", [i], calls=1)["is_leader"]]
            require(len(leaders) == 1, "there is no leader")
            return sorted(self.voters, key=lambda i: i not in leaders)

        return self.retry(attempt)

    def cpu_s(self):
        """The CPU time of all nodes so far. The clock IDs are those of clock_getcpuclockid(3)."""
        return sum(time.clock_gettime(~process.pid << 3 | 2) for process in self.processes.values())

    def memory_mib(self, i):
        status = pathlib.Path(f"/proc/{self.processes[i].pid}/status").read_text()
        return int(re.search(r"RssAnon:\s*(\d+)", status)[1]) / 1024

    def compaction_lag(self):
        """The revisions that compaction has yet to process on the slowest node, or None if that is unknown."""
        return None

    def database_bytes(self):
        return self.database(1).stat().st_blocks * 512


class Etcd(Cluster):
    """etcd with its defaults, except for a larger quota. It is faster with gRPC on a port of its own."""

    def __init__(self, *arguments, program, **options):
        super().__init__(*arguments, **options)
        self.program = program or go_program("etcd", "go.etcd.io/etcd/server/v3")
        self.has_http_port = "--listen-client-http-urls" in run("sh", "-c", '"$0" --help 2>&1', self.program)

    def version(self):
        return "etcd " + run(self.program, "--version").split()[2]

    def database(self, i):
        return self.data(i) / "member" / "snap" / "db"

    def identity(self, i):
        members = {NEW: (*VOTERS, NEW), RESTORED: (RESTORED,)}.get(i, VOTERS)
        return [
            "--name",
            f"n{i}",
            "--data-dir",
            self.data(i),
            "--initial-advertise-peer-urls",
            f"https://{self.address(i, PEER)}",
            "--initial-cluster",
            ",".join(f"n{j}=https://{self.address(j, PEER)}" for j in members),
        ]

    def command(self, i):
        tls = self.dir / f"n{i}" / "tls"
        words = [
            self.program,
            *self.identity(i),
            "--initial-cluster-state",
            "existing" if i == NEW else "new",
            "--listen-client-urls",
            f"https://{self.address(i)}",
            "--advertise-client-urls",
            f"https://{self.address(i)}",
            "--listen-peer-urls",
            f"https://{self.peer_listen_address(i)}",
            "--quota-backend-bytes",
            64 << 30,
            "--logger",
            "zap",
            "--log-level",
            "error",
        ]
        if self.has_http_port:
            words += ["--listen-client-http-urls", f"https://{self.address(i, ADMIN)}"]
        for side in ("--", "--peer-"):
            words += [
                f"{side}client-cert-auth",
                f"{side}trusted-ca-file",
                tls / "ca.crt",
                f"{side}cert-file",
                tls / "node.crt",
                f"{side}key-file",
                tls / "node.key",
            ]
        return words

    def etcdctl(self, node, *words):
        environment = {name: value for name, value in os.environ.items() if not name.startswith("ETCDCTL_")}
        return run(
            "etcdctl", *words, "--endpoints", f"https://{self.address(node)}", *self.credentials, env=environment
        )

    def back_up(self):
        self.etcdctl(self.leader_first()[-1], "snapshot", "save", self.dir / "backups" / "snapshot")

    def restorer(self):
        return [
            go_program("etcdutl", "go.etcd.io/etcd/etcdutl/v3"),
            "snapshot",
            "restore",
            self.dir / "backups" / "snapshot",
            *self.identity(RESTORED),
        ]

    def add_member(self):
        """Returns the member's ID. etcd rejects a change for five seconds after a peer has connected."""
        return self.retry(
            lambda: self.etcdctl(
                1, "member", "add", f"n{NEW}", "--learner", "--peer-urls", f"https://{self.address(NEW, PEER)}"
            ),
            0.5,
        ).split()[1]

    def wait_until_voter(self, member):
        leader = self.leader_first()[0]
        self.retry(lambda: self.etcdctl(leader, "member", "promote", member), 0.25)

    def remove_member(self, member):
        self.retry(lambda: self.etcdctl(1, "member", "remove", member), 0.5)


class Strongroom(Cluster):
    """The configuration of `strongroom cluster init`, with other paths and ports, and with @settings.

    @backups is None for no target, "on request" for one that is otherwise idle, or "scheduled" for the defaults.
    With @subjects, each person/*/ is a subject without a grace period, and its reads are audited.
    """

    def __init__(self, *arguments, backups=None, settings=(), subjects=False, voters=VOTERS, **options):
        super().__init__(*arguments, **options)
        self.backups, self.voters = backups, voters
        self.init_options = ("--subjects=person/*/", "--audit-reads=person/") if subjects else ()
        self.settings = {"cluster.bootstrap_delay": 0, **dict(settings)}

    def version(self):
        return "Strongroom " + run("git", "-C", self.build, "describe", "--always", "--dirty").strip()

    def database(self, i):
        return self.data(i) / "state" / "data.mdb"

    def edit_policy(self, text, i):
        text = text.replace("\nerasure:\n", "\nerasure:\n  grace_period: 0\n")
        if self.backups is None or i == RESTORED:
            return re.sub(r"(?m)^backup:\n( .*\n)*", "", text)
        if self.backups == "on request":
            text += "  incremental_interval: 24h\n  full_interval: 7d\n  restore_test: {enabled: false}\n"
        return text

    def configure(self, i):
        etc = self.dir / f"n{i}"
        text = (etc / "strongroom.yaml").read_text()
        for j in {*VOTERS, NEW, RESTORED} - set(self.voters if i in VOTERS else [i]):
            text = re.sub(rf'    - name: "n{j}"\n(      .*\n)*', "", text)
        text = text.replace("0.0.0.0:2380", self.peer_listen_address(i))
        text = text.replace("127.0.0.1:2382", "0.0.0.0:2382").replace("0.0.0.0", f"127.0.0.{i}")
        text = re.sub(r"127\.0\.0\.(\d):(23\d\d)\b", lambda m: self.address(int(m[1]), int(m[2]) - 2379), text)
        text = text.replace("/etc/strongroom", str(etc)).replace("/var/lib/strongroom", str(self.data(i)))
        settings = dict(self.settings)
        if (etc / "policy.yaml").exists():
            (etc / "policy.yaml").unlink()  # it is a link to the operator's
            (etc / "policy.yaml").write_text(self.edit_policy((self.operator / "policy.yaml").read_text(), i))
        else:  # an older build has these settings in each node's file
            text = self.edit_policy(text, i)
        if i == NEW:
            settings["cluster.join"] = f"{{peers: ['{self.address(1, PEER)}'], token_file: '{etc}/token'}}"
        for key, value in settings.items():
            if "." not in key:
                text += f"{key}: {value}\n"
                continue
            section, name = key.split(".")
            text += "" if f"\n{section}:\n" in text else f"{section}:\n"
            text = text.replace(f"\n{section}:\n", f"\n{section}:\n  {name}: {value}\n")
        (etc / "bench.yaml").write_text(text)
        return etc / "bench.yaml"

    def command(self, i):
        return [self.build / "node" / "strongroomd", "--config", self.configure(i)]

    def create(self):
        super().create()
        for i in self.voters:  # older builds lack `node permit-bootstrap`, and ignore its file
            self.data(i).mkdir(mode=0o700, exist_ok=True)
            (self.data(i) / "bootstrap-permission").touch()

    def start(self):
        super().start()
        # The load runs as root, which needs a grant for protected keys. Unlike a declaration, these calls work in older builds too.
        if self.init_options and "records" not in self.call("role", "list"):
            for line in (
                "role add records",
                "role grant-permission records readwrite person/ --prefix",
                "user grant-role root records",
            ):
                self.call(*line.split())
        if self.backups:  # a new cluster starts with a full backup
            self.retry(lambda: require(json.loads(self.call("backup", "list", "--json")), "there is no backup"), 0.2)

    def call(self, *words, **options):
        environment = {"STRONGROOM_PROFILE": "", "STRONGROOM_ENDPOINTS": ",".join(map(self.address, self.voters))}
        for option, path in zip(self.credentials[::2], self.credentials[1::2]):
            environment[f"STRONGROOM_{option[2:].upper()}"] = str(path)
        return run(self.tool, *words, env={**os.environ, **environment}, **options)

    def audit_entries(self):
        return json.loads(self.call("audit", "status", "--json"))["log"]["last"]

    def index_field(self, field, is_unique=False, waits=True):
        """Creates the index of a top-level @field, unless it exists, and returns its status."""
        if "--time-field" in run(self.tool, "index", "create", "--help"):
            words = ["--time-field" if field == "date" else "--field", f"$.{field}"]
        else:  # an older build has neither JSONPath nor times
            words = ["--field", field]
        words += ["--unique"] * is_unique + ["--no-wait"] * (not waits)
        return json.loads(self.call("index", "create", field, "--keys", "person/*/", "--json", *words))

    def create_index(self):
        index = self.index_field("id", is_unique=True)
        require(index["records"] > 0 and index["skipped"] == 0, "a record was not indexed")

    def metrics(self, i, pattern):
        with contextlib.closing(http.client.HTTPConnection(self.address(i, PAGE))) as page:
            page.request("GET", "/metrics", headers={"Host": "localhost"})
            return re.findall(rf"(?m)^strongroom_{pattern} (\S+)", page.getresponse().read().decode())

    def commits(self):
        return max(int(self.metrics(i, r"\w*applied_index")[0]) for i in self.voters)

    def compaction_lag(self):
        lags = []
        for i in VOTERS:
            found = self.metrics(i, "compact(?:ion_progress)?_revision")
            lags += [int(found[0]) - int(found[1])] if len(found) == 2 else []
        return max(lags, default=None)

    def back_up(self):
        self.call("backup", "create")

    def restorer(self):
        return [
            self.tool,
            "backup",
            "restore",
            "--from",
            f"file://{self.dir}/backups",
            "--recovery-key",
            self.operator / "recovery.key",
            "--config",
            self.configure(RESTORED),
            "--new-policy",
            "--rehearsal",
        ]  # the measured cluster keeps running

    def add_member(self):
        self.call(
            "member",
            "add",
            f"n{NEW}",
            "--zone",
            f"z{NEW}",
            "--peer-address",
            self.address(NEW, PEER),
            "--client-url",
            f"https://{self.address(NEW)}",
            "--token-file",
            self.dir / f"n{NEW}" / "token",
        )
        return f"n{NEW}"

    def wait_until_voter(self, member):
        self.call("member", "wait", member)

    def remove_member(self, member):
        self.retry(lambda: self.call("member", "remove", member), 0.5)
