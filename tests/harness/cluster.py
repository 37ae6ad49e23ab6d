# SPDX-License-Identifier: Apache-2.0
"""Runs and controls a cluster of real strongroomd processes on this machine."""

import contextlib
import functools
import json
import os
import pathlib
import random
import re
import signal
import socket
import ssl
import subprocess
import time

import grpc
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import messages, policy, readiness
from harness.install import bootstrap
from harness.runner.report import last_line

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("STRONGROOM_BUILD", ROOT / "build" / "release")).resolve()
STRONGROOMD = BUILD / "node" / "strongroomd"
STRONGROOM = BUILD / "cli" / "strongroom"
UNSTABLE_KEYS = (
    "index_buffer_entries",
    "log_buffered_io",
    "log_segment_bytes",
    "max_db_bytes",
    "memtable_bytes",
    "memtable_entries",
    "sweep_min_subjects",
)

# These only bound how long a failing test takes. A test has a deadline of its own only if that is its subject.
WAIT_TIMEOUT_S = 60
LONG_TIMEOUT_S = 600  # for work that takes many seconds on an idle machine: bulk requests, downloads, and builds
ATTEMPT_TIMEOUT_S = 2  # for one attempt of a loop that repeats it, because the node may be paused or partitioned
# The default of the product. A shorter one causes elections when other tests and builds occupy the processors.
ELECTION_TIMEOUT_MS = 1000
STANDBY_ZONES = "xyz"
EXIT_UNKNOWN = 5
EXIT_PENDING = 9


def is_unwitnessed(result):
    """Whether the command has changed access, and a target or a region of standbys lacks the change."""
    return result.returncode == EXIT_UNKNOWN and "this is in effect, but not yet at the " in result.stderr


def wait_for(condition, what, timeout=WAIT_TIMEOUT_S):
    """Calls condition() until it returns something true, and returns that. what describes the condition in the error,
    and may be a function that returns the description."""
    first_started = time.monotonic()
    deadline = first_started + timeout
    while True:
        started = time.monotonic()
        result = condition()
        if result:
            return result
        if started > deadline:
            raise AssertionError(f"timed out waiting for {what() if callable(what) else what}")
        # Many conditions start a process or a TLS connection. Polling them must not take the nodes' processors.
        # The longer a wait has lasted, the less a late check adds to it.
        cost_s, waited_s = time.monotonic() - started, started - first_started
        time.sleep(min(max(0.05, 5 * cost_s, min(waited_s / 2, 20 * cost_s)), 1))


QUICKSTART_PORTS = range(23790, 23990)  # the user may start a quickstart cluster or its tour at any time
_reservations = []  # abstract sockets that reserve ports until this process exits


def free_port():
    """Returns a free port that no other test process on this machine has reserved. It is below the ephemeral range,
    so that it is still free when its node restarts."""
    while True:
        port = random.SystemRandom().randrange(12000, 32000)
        if port in QUICKSTART_PORTS:
            continue
        reservation = socket.socket(socket.AF_UNIX)
        with socket.socket() as probe:
            try:
                reservation.bind(f"\0strongroom-test-port-{port}")
                probe.bind(("127.0.0.1", port))
            except OSError:
                reservation.close()
                continue
        _reservations.append(reservation)
        return port


def is_free(port):
    """Whether nothing listens on the port."""
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) != 0


class Pki:
    """A certificate authority in a directory."""

    def __init__(self, directory):
        self.dir = pathlib.Path(directory)
        self.make("create-ca")

    def make(self, *words):
        subprocess.run(
            [STRONGROOM, "cert", words[0], "--dir", self.dir, *words[1:]], check=True, capture_output=True, text=True
        )

    def node(self, name, address="127.0.0.1"):
        self.make("create-node", name, "--ip", address, "--dns", "localhost")

    def client(self, name):
        self.make("create-client", name)

    def path(self, file):
        return str(self.dir / file)

    def read(self, file):
        return (self.dir / file).read_bytes()


def nested(settings, config=None):
    """Puts settings with dotted names, such as {"client.tls.crl": value}, into config or into a new dict."""
    config = {} if config is None else config
    for name, value in settings.items():
        *sections, key = name.split(".")
        parent = config
        for section in sections:
            parent = parent.setdefault(section, {})
        parent[key] = value
    return config


def to_yaml(value, indent=0):
    """Serializes the YAML subset that a configuration needs: mappings, lists, strings, and numbers."""
    pad = "  " * indent
    lines = []
    if isinstance(value, dict):
        for key, item in value.items():
            if key == "issuers":  # it has PEM and JSON texts, which need quotes
                lines.append(f"{pad}{key}: {json.dumps(item)}")
            elif isinstance(item, (dict, list)):
                lines.append(f"{pad}{key}:")
                lines.append(to_yaml(item, indent + 1))
            else:
                lines.append(f"{pad}{key}: {item}")
    else:
        for item in value:
            if isinstance(item, dict):
                lines.append(f"{pad}-" + to_yaml(item, indent + 1)[len(pad) + 1 :])
            else:
                lines.append(f"{pad}- {item}")
    return "\n".join(lines)


def is_busy(pid, name):
    """Returns whether a thread with this name is running, or waits for a processor or for the disk."""
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        for thread in os.listdir(f"/proc/{pid}/task"):
            with (
                contextlib.suppress(FileNotFoundError, ProcessLookupError),
                open(f"/proc/{pid}/task/{thread}/stat", "rb") as stat,
            ):
                _, found, state = stat.read().partition(f"({name}) ".encode())
                if found:
                    return state[:1] in (b"R", b"D")
    return False


class Node:
    """One strongroomd. Its directory has config.yaml, policy.yaml (its initial policy), master.key, data/ and log."""

    def __init__(self, cluster, name, zone, region=None, standby=False):
        self.cluster = cluster
        self.join = None  # cluster.join, for a node that is not an initial member
        self.listed = None  # the nodes in its cluster.members; None: the initial members among Cluster.nodes
        self.name = name
        self.zone = zone
        self.region = region
        self.standby = standby  # the role in its configuration
        self.address = cluster.network.address(zone) if cluster.network else "127.0.0.1"
        self.prefix = cluster.network.prefix(zone) if cluster.network else []  # command prefix
        self.program = None  # runs instead of STRONGROOMD
        self.environment = {}  # added to os.environ
        self.dir = cluster.dir / name
        self.dir.mkdir()
        self.client_port = free_port()
        self.peer_port = free_port()
        self.admin_port = free_port()
        self.data_dir = self.dir / "data"
        self.log_path = self.dir / "log"
        self.config_path = self.dir / "config.yaml"
        self.policy_path = self.dir / "policy.yaml"
        self.policy = None  # the content of that file, by dotted names
        self.master_key_path = self.dir / "master.key"
        self.master_key = None  # the source of the master key, such as {"command": ...}; None: the file
        self.encryption = None  # keys of that section, such as {"data_key.max_uses": 5}
        self.process = None
        self.backup = None
        self.audit = None
        self.console = None
        self.subjects = None  # erasure.subjects
        self.grace_period_ms = 0  # erasure.grace_period; None: the default
        self.address_overrides = None  # peer.address_overrides
        self.certificate_names = None  # peer.certificate_names
        self.administrators = None  # cluster.administrators
        self.takeover_keys = None  # cluster.takeover_keys
        self.max_feature_level = None  # cluster.max_feature_level
        self.bootstrap_delay_ms = 0
        cluster.pki.node(name, self.address)
        self.master_key_path.write_text(os.urandom(32).hex() + "\n")
        self.master_key_path.chmod(0o400)

    @property
    def endpoint(self):
        return f"https://{self.address}:{self.client_port}"

    def config(self):
        """Returns the settings of the node and those of the policy, in one dict."""
        pki = self.cluster.pki
        tls = {
            "certificate": pki.path(f"{self.name}.crt"),
            "private_key": pki.path(f"{self.name}.key"),
            "ca": pki.path("ca.crt"),
        }
        master_key = self.master_key or {"file": self.master_key_path}
        # Tests fill logs and disks with repetitive values, and count on their size.
        storage = {"disk_reserve_bytes": 1 << 20, "compression_min_bytes": 0, **self.cluster.storage}
        # Each start fills or reads two segments, which at the default size takes much of its processor time.
        storage.setdefault("log_segment_bytes", 2 << 20)
        unstable = {key: storage.pop(key) for key in UNSTABLE_KEYS if key in storage}
        return {
            "name": self.name,
            "data_dir": self.data_dir,
            **self.cluster.top_level,
            "encryption": nested(
                {**{f"master_key.{key}": value for key, value in master_key.items()}, **(self.encryption or {})}
            ),
            "cluster": self.cluster_config(),
            "client": {"listen": f"{self.address}:{self.client_port}", "tls": tls, "threads": 2, **self.cluster.client},
            "peer": {
                "listen": f"{self.address}:{self.peer_port}",
                "tls": tls,
                **({"address_overrides": self.address_overrides} if self.address_overrides else {}),
                **(
                    {"certificate_names": list(map(json.dumps, self.certificate_names))}
                    if self.certificate_names
                    else {}
                ),
            },
            "raft": {
                "election_timeout": f"{self.cluster.election_timeout_ms}ms",
                **{key: value for key, value in storage.items() if key.startswith("log_")},
                **self.cluster.raft,
            },
            "admin": {"listen": f"127.0.0.1:{self.admin_port}"},
            "storage": {key: value for key, value in storage.items() if not key.startswith("log_")},
            **({"unstable": unstable} if unstable else {}),
            "erasure": {
                **({"subjects": self.subjects} if self.subjects else {}),
                "grace_period": "7d" if self.grace_period_ms is None else f"{self.grace_period_ms}ms",
            },
            **({"backup": self.backup} if self.backup else {}),
            **({"audit": self.audit} if self.audit else {}),
            **({"console": self.console} if self.console else {}),
            **({"auth": self.cluster.auth} if self.cluster.auth else {}),
            "log": {"level": "info"},
        }

    @property
    def peer_address(self):
        return f"{self.address}:{self.peer_port}"

    def cluster_config(self):
        """Returns the cluster section: all initial members, or only this node and its join settings."""
        nodes = [self] if self.join else self.listed or [node for node in self.cluster.nodes if not node.join]
        members = [
            {
                "name": node.name,
                "zone": node.zone,
                "peer_address": node.peer_address,
                "client_urls": [node.endpoint],
                **({"region": node.region} if node.region else {}),
                **({"role": "standby"} if node.standby else {}),
            }
            for node in nodes
        ]
        config = {"name": self.cluster.name, "members": members}
        if self.bootstrap_delay_ms is not None:
            config["bootstrap_delay"] = f"{self.bootstrap_delay_ms}ms"
        if self.administrators:
            config["administrators"] = self.administrators
        if self.max_feature_level:
            config["max_feature_level"] = self.max_feature_level
        if self.takeover_keys:
            config["takeover_keys"] = self.takeover_keys
        if self.region:
            config["failover_operators"] = ["failover", "approver"]
        return {**config, "join": self.join} if self.join else config

    def write_config(self, config=None):
        """Writes config, or else self.config(), to the node's file and its initial policy. Once the cluster has
        started, changes of the policy are also noted for Cluster.apply_policy."""
        own, new = policy.split(config or self.config())
        if isinstance(own.get("cluster"), dict):
            own["cluster"]["initial_policy"] = self.policy_path
        if self.policy is not None and self.cluster.has_started:
            for name in {*self.policy, *new}:
                if self.policy.get(name) != new.get(name):  # values are written as YAML, and may have its quotes
                    self.cluster.policy_changes[name] = (
                        policy.parse(to_yaml({name: new[name]}))[name] if name in new else None
                    )
        self.policy = new
        self.policy_path.write_text(to_yaml(nested(new)) + "\n")
        self.config_path.write_text(to_yaml(own) + "\n")

    def start(self, stderr=None):
        """stderr: a file that receives the log instead of the node's log file."""
        assert self.process is None
        self.cluster.has_started = True
        bootstrap.permit_if_new(self)
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                [*self.prefix, self.program or STRONGROOMD, "--config", self.config_path],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=stderr or log,
                env={**os.environ, **self.environment},
            )

    def kill(self):
        """kill -9"""
        self.process.kill()
        self.process.wait()
        self.process = None
        # While a node opens a database, such as that of a restore test, lock.mdb is a link to one of its file descriptors. A kill
        # at that moment leaves it dangling, and a test that copies or reads all files would then fail by chance.
        # repair/test_lock_link.py shows that the programs tolerate such a link.
        for folder, _, files in os.walk(self.data_dir):  # Path.rglob skips a dangling link in Python 3.11
            if "lock.mdb" in files:
                os.unlink(os.path.join(folder, "lock.mdb"))

    def stop(self):
        """Sends SIGTERM and returns the exit code."""
        self.process.send_signal(signal.SIGTERM)
        code = self.process.wait(timeout=WAIT_TIMEOUT_S)
        self.process = None
        return code

    def wait_exit(self):
        """Waits for the node to exit by itself, and returns the exit code."""
        code = self.process.wait(timeout=WAIT_TIMEOUT_S)
        self.process = None
        return code

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def stored_cluster_id(self):
        """The cluster ID in its data directory, in hexadecimal."""
        return re.search(r"^cluster=(\w+)", (self.data_dir / "format").read_text(), re.M)[1]

    def log(self):
        """Returns the lines that the node has logged so far. A thread of its own writes them, so a line can follow the
        response or the metric that implies it. That thread is runnable from when a line is queued until it is written."""
        deadline = time.monotonic() + ATTEMPT_TIMEOUT_S  # a node may log without a pause
        while self.process and is_busy(self.process.pid, "sr-log") and time.monotonic() < deadline:
            time.sleep(0.002)
        return self.log_path.read_text(errors="replace") if self.log_path.exists() else ""

    def run_once(self, *arguments, config=None):
        """Runs strongroomd in the foreground. It is expected to exit immediately."""
        return subprocess.run(
            [self.program or STRONGROOMD, "--config", config or self.config_path, *arguments],
            capture_output=True,
            text=True,
            timeout=WAIT_TIMEOUT_S,
        )

    def channel(self, **options):
        return self.cluster.channel(self.client_port, host=self.address, **options)

    def status(self, timeout=WAIT_TIMEOUT_S):
        """The Status of this node, or None."""
        with self.channel() as channel:
            try:
                return rpc_pb2_grpc.MaintenanceStub(channel).Status(rpc_pb2.StatusRequest(), timeout=timeout)
            except grpc.RpcError:
                return None

    def policy_version(self, client=None):
        """The version of the policy that this node follows; 0 if it does not respond."""
        with self.channel(client=client) as channel:
            try:
                return messages.PolicyGetResponse.FromString(
                    channel.unary_unary("/strongroom.v1.Policy/Get")(
                        messages.PolicyGetRequest(local=True).SerializeToString(), timeout=ATTEMPT_TIMEOUT_S
                    )
                ).active_version
            except grpc.RpcError:
                return 0


class Cluster:
    """Has size nodes in distinct zones, or one node for each element of zones, which may repeat. With a network
    (faults/network.py) each zone is a separate host; otherwise all nodes use the loopback address.

    With standbys, those nodes (self.primary) are in the region "primary". The standbys s1, s2, ... (self.secondary) are
    in the region "secondary" and the zones x, y, and z, which a network must then have too."""

    def __init__(
        self,
        directory,
        size=0,
        name="test",
        election_timeout_ms=ELECTION_TIMEOUT_MS,
        storage=None,
        zones=None,
        network=None,
        auth=None,
        client=None,
        standbys=0,
    ):
        assert STRONGROOM.exists(), f"{STRONGROOM} is missing: build first, or set STRONGROOM_BUILD"
        self.top_level = {}  # settings outside the sections
        self.raft = {}
        self.has_started = False
        self.founders = []  # the initial members at the first call of start
        self.permits_bootstrap = True  # False: Node.start never gives that permission
        self.policy_changes = {}  # not applied yet, by dotted names; None: the default
        self.client = client or {}
        self.storage = (
            storage or {}
        )  # keys of the storage section, UNSTABLE_KEYS, and the log_* keys of the raft section
        self.auth = auth or {}
        self.network = network
        self.dir = pathlib.Path(directory)
        self.name = name
        self.election_timeout_ms = election_timeout_ms
        self.pki = Pki(self.dir / "pki")
        self.pki.client("app")
        self.caller = "app"  # the client certificate that channels and etcdctl use
        self.moved_audit_options = []  # let `audit search` read the entries that moved to a backup target
        self.nodes = []
        for i, zone in enumerate(zones or "abcdefghi"[:size]):
            self.nodes.append(Node(self, f"n{i + 1}", zone, "primary" if standbys else None))
        self.primary = list(self.nodes)
        self.secondary = [Node(self, f"s{i + 1}", STANDBY_ZONES[i % 3], "secondary", True) for i in range(standbys)]
        self.nodes += self.secondary
        if standbys:
            self.pki.client("failover")
            self.pki.client("approver")
        for node in self.nodes:
            node.write_config()

    def start(self):
        """Returns when the cluster is completely set up, and all members have caught up. A test of startup itself
        starts the nodes instead."""
        self.founders = self.founders or [node for node in self.nodes if not node.join]
        for node in self.nodes:
            node.start()
        self.wait_ready()
        self.wait_caught_up()

    def bootstrap(self):
        """Initializes all data directories, and stops the nodes before they elect a leader. The first election follows
        an eighth of the election timeout after all nodes are up, so this uses the longest timeout."""
        configs = {node: node.config_path.read_text() for node in self.nodes}
        for node, text in configs.items():
            node.config_path.write_text(re.sub(r"election_timeout: \w+", "election_timeout: 1m", text))
            node.start()
        for node in self.nodes:
            wait_for(node.status, f"{node.name} to bootstrap")
        for node, text in configs.items():
            node.kill()
            node.config_path.write_text(text)

    def new_node(self, name, zone, token_file=None, region=None, standby=False):
        """Creates a node that is configured to join through the running nodes. It is neither added as a member nor
        started."""
        node = Node(self, name, zone, region, standby)
        node.join = {"peers": [other.peer_address for other in self.nodes if other.is_running()]}
        if token_file is not None:
            node.join["token_file"] = token_file
        node.write_config()
        self.nodes.append(node)
        return node

    def untrack(self, node):
        """Removes the node from this object only; the membership does not change."""
        self.nodes.remove(node)

    def close(self):
        for node in self.nodes:
            if node.process is not None and os.environ.get("STRONGROOM_COVERAGE"):
                node.process.terminate()  # a node writes its line counters only when it exits by itself
                with contextlib.suppress(subprocess.TimeoutExpired):
                    node.process.wait(timeout=WAIT_TIMEOUT_S)
            if node.process is not None:
                node.kill()

    # ---- State ----

    def channel(self, port, client=None, pki=None, host="127.0.0.1"):
        client = client or self.caller
        pki = pki or self.pki
        credentials = grpc.ssl_channel_credentials(
            pki.read("ca.crt"), pki.read(f"{client}.key"), pki.read(f"{client}.crt")
        )
        return grpc.secure_channel(
            f"ipv4:{host}:{port}",
            credentials,
            options=[
                ("grpc.max_receive_message_length", -1),
                ("grpc.max_send_message_length", -1),
                ("grpc.use_local_subchannel_pool", 1),
                ("grpc.initial_reconnect_backoff_ms", 50),
                ("grpc.max_reconnect_backoff_ms", 200),
            ],
        )

    def leader(self):
        """Returns the leader if all running nodes agree on it, otherwise None."""
        with readiness.Channels() as channels:
            return self._leader(channels)

    def _leader(self, channels):
        self.check_alive()
        leaders = set()
        by_id = {}
        for node in self.nodes:
            if not node.is_running():
                continue
            try:
                with channels.to(node, self.caller) as channel:
                    status = rpc_pb2_grpc.MaintenanceStub(channel).Status(
                        rpc_pb2.StatusRequest(), timeout=ATTEMPT_TIMEOUT_S
                    )
            except grpc.RpcError:
                return None
            if status.leader == 0:
                return None
            leaders.add(status.leader)
            by_id[status.header.member_id] = node
        return by_id.get(leaders.pop()) if len(leaders) == 1 else None

    def wait_leader(self):
        with readiness.Channels() as channels:
            return self._wait_leader(channels)

    def _wait_leader(self, channels):
        return wait_for(lambda: self._leader(channels), "a leader that all running nodes know")

    def can_read(self, node):
        with node.channel() as channel:
            try:
                rpc_pb2_grpc.KVStub(channel).Range(rpc_pb2.RangeRequest(key=b"health"), timeout=ATTEMPT_TIMEOUT_S)
                return True
            except grpc.RpcError:
                return False

    def is_standby(self, node):
        """Whether the node is a standby, according to its own membership. False while it does not respond."""
        if not node.region:
            return False
        members = json.loads(self.strongroom("member", "list", "--json", nodes=[node], check=False).stdout or "{}").get(
            "members", []
        )
        return any(member["name"] == node.name and member.get("role") == "standby" for member in members)

    def wait_ready(self):
        """Waits until every running node knows the leader, has the membership and all else that its configuration
        enables, and, unless it is a standby, serves linearizable reads. Applies changes of the policy first. Returns the leader."""
        with readiness.Channels() as channels:
            leader = self._wait_leader(channels)
            self.apply_policy()
            for node in [node for node in self.nodes if node.is_running()]:
                missing = functools.partial(readiness.missing, channels, node, ATTEMPT_TIMEOUT_S)
                wait_for(lambda: missing() is None, lambda: f"{node.name} to have {missing()}")
        return leader

    def administrators(self):
        """The clients that the cluster accepts as administrators, starting with the caller."""
        nodes = [node for node in self.nodes if node.is_running()]
        listed = [name for node in self.nodes for name in node.policy.get("cluster.administrators", [])]
        for name in dict.fromkeys([self.caller, *listed, *(path.stem for path in sorted(self.pki.dir.glob("*.key")))]):
            if self.strongroom("policy", "show", "--local", nodes=nodes, client=name, check=False).returncode == 0:
                yield name

    def apply_policy(self, settings=None, nodes=None):
        """Applies settings, such as {"audit.retention": "1d"}, and the changes that Node.write_config has noted. If
        that weakens the policy, a second administrator confirms it, or else a voter's configuration. Returns when the
        nodes follow it, by default all that run."""
        changes, self.policy_changes = {**self.policy_changes, **(settings or {})}, {}
        if not changes:
            return
        nodes = nodes or [node for node in self.nodes if node.is_running()]
        client = wait_for(lambda: next(self.administrators(), None), "an administrator")
        wanted = policy.parse(self.strongroom("policy", "show", nodes=nodes, client=client).stdout)
        if "storage.history_retention_revisions" in changes:
            policy.pop(wanted, "storage.history_retention")
        if "erasure.subjects" in changes.keys() - (settings or {}):  # the cluster keeps its patterns
            added = changes["erasure.subjects"] or []
            changes["erasure.subjects"] = list(dict.fromkeys([*wanted["erasure"].get("subjects", []), *added]))
        for name, value in changes.items():
            policy.pop(wanted, name)
            nested({} if value is None else {name: value}, wanted)
        path = self.dir / "applied.yaml"
        path.write_text(json.dumps(wanted, default=str))
        version = wait_for(lambda: self._try_policy(path, nodes, client), "the policy to take effect")[0]
        if "cluster.administrators" in changes:
            client = next(self.administrators(), None)
        for node in nodes if client else []:
            wait_for(lambda node=node: node.policy_version(client) >= version, f"{node.name} to follow the policy")

    def _try_policy(self, path, nodes, client):
        """Returns the version of the policy in a list once it is in effect, or else None. With a short grace period, the
        action can expire before its confirmation."""
        result = json.loads(self.change_access("policy", "apply", path, "--json", nodes=nodes, client=client).stdout)
        if "pending_id" not in result:
            return [result["version"]]
        second = next((name for name in self.administrators() if name != client), None)
        if second is not None:
            done = self.change_access(
                "pending", "confirm", str(result["pending_id"]), "--json", nodes=nodes, client=second, check=False
            )
            if done.returncode == 0 or is_unwitnessed(done):
                return [json.loads(done.stdout)["version"]]
        self.confirm_from_voters(result["pending_id"], nodes, client)
        return None  # the next attempt finds nothing to change, unless the action has expired

    def confirm_from_voters(self, action_id, nodes=None, client=None):
        """Lists a pending action in the files of nodes, as a lone administrator does. Returns when it is confirmed or has expired."""

        def codes():
            listed = self.strongroom("pending", "list", "--json", nodes=nodes, client=client or self.caller).stdout
            return [one["confirmation_code"] for one in map(json.loads, listed.splitlines()) if one["id"] == action_id]

        confirmed = {"cluster.confirmed_actions": codes()}
        for node in nodes or [node for node in self.nodes if node.is_running()]:
            node.config_path.write_text(json.dumps(nested(confirmed, policy.parse(node.config_path.read_text()))))
            node.process.send_signal(signal.SIGHUP)
        wait_for(lambda: not codes(), f"the end of the action {action_id}")

    def followers(self):
        leader = self.wait_leader()
        return [node for node in self.nodes if node is not leader]

    # ---- etcdctl ----

    def endpoints(self, nodes=None):
        return ",".join(node.endpoint for node in nodes or self.nodes)

    def etcdctl_command(self, *arguments, nodes=None, timeout=WAIT_TIMEOUT_S):
        """timeout, in seconds, replaces etcdctl's default deadlines of 2 s to log in and 5 s for the request."""
        return [
            "etcdctl",
            "--endpoints",
            self.endpoints(nodes),
            f"--dial-timeout={timeout}s",
            f"--command-timeout={timeout}s",
            "--cacert",
            self.pki.path("ca.crt"),
            "--cert",
            self.pki.path(f"{self.caller}.crt"),
            "--key",
            self.pki.path(f"{self.caller}.key"),
            *arguments,
        ]

    def etcdctl(self, *arguments, nodes=None, check=True, stdin="", timeout=WAIT_TIMEOUT_S):
        result = subprocess.run(
            self.etcdctl_command(*arguments, nodes=nodes, timeout=timeout),
            input=stdin,
            capture_output=True,
            text=True,
            timeout=2 * WAIT_TIMEOUT_S,
            check=False,
            env={**os.environ, "GOMAXPROCS": "1"},  # Go's idle threads would add a fifth to the cost of each call
        )
        if nodes is None and "call a voter" in result.stderr:  # etcdctl has picked a standby
            voters = [node for node in self.nodes if node.is_running() and not self.is_standby(node)]
            return self.etcdctl(*arguments, nodes=voters, check=check, stdin=stdin, timeout=timeout)
        if check:
            assert result.returncode == 0, f"etcdctl {arguments}: {result.stderr}"
        return result

    def etcdctl_json(self, *arguments, **options):
        return json.loads(self.etcdctl(*arguments, "--write-out=json", **options).stdout)

    def get(self, key, **options):
        return self.etcdctl("get", key, "--print-value-only", **options).stdout.rstrip("\n")

    def put(self, key, value, **options):
        assert self.etcdctl("put", key, value, **options).stdout == "OK\n"

    def revision(self):
        """Returns the latest revision. The read is linearizable, so any node may serve it."""
        return self.etcdctl_json("get", "none")["header"]["revision"]

    # ---- strongroom ----

    def environment(self, nodes=None, client="app"):
        """Returns the environment for strongroom's network commands and the runbooks."""
        return {
            **os.environ,
            "PATH": f"{STRONGROOM.parent}:{STRONGROOMD.parent}:{os.environ['PATH']}",
            "STRONGROOM_PROFILES": self.pki.path("no-profiles"),
            "STRONGROOM_ENDPOINTS": self.endpoints(nodes),
            "STRONGROOM_CACERT": self.pki.path("ca.crt"),
            "STRONGROOM_CERT": self.pki.path(f"{client}.crt"),
            "STRONGROOM_KEY": self.pki.path(f"{client}.key"),
        }

    def strongroom(self, *arguments, nodes=None, check=True, client="app", env=None):
        """A successful `cluster reload` also applies the changes of the policy."""
        try:
            result = subprocess.run(
                [STRONGROOM, *arguments],
                capture_output=True,
                text=True,
                timeout=WAIT_TIMEOUT_S,
                check=False,
                env={**self.environment(nodes, client), **(env or {})},
            )
        except subprocess.TimeoutExpired:
            self.check_alive()  # the likely cause
            raise
        if check:
            assert result.returncode == 0, f"strongroom {arguments}: {result.stderr}"
        if arguments[:2] == ("cluster", "reload") and result.returncode == 0:
            self.apply_policy()
        return result

    def change_access(self, *arguments, check=True, **options):
        """Runs a command that must take effect, whether or not all targets and standbys can get the change. It waits for
        them only as long as the default request timeout."""
        result = self.strongroom(*arguments, "--timeout", "10", check=False, **options)
        assert not check or result.returncode == 0 or is_unwitnessed(result), f"strongroom {arguments}: {result.stderr}"
        return result

    def members(self, nodes=None):
        """Returns the output of `strongroom member list`, with the members keyed by name."""
        status = json.loads(self.strongroom("member", "list", "--json", nodes=nodes, client=self.caller).stdout)
        status["members"] = {member["name"]: member for member in status["members"]}
        return status

    def status(self, *options, nodes=None):
        """Returns the text of `strongroom status`, whether or not the cluster is healthy."""
        result = self.strongroom("status", *options, nodes=nodes, check=False)
        assert result.returncode in (0, 8), result.stderr
        return result.stdout

    def findings(self, nodes=None):
        """Returns the findings of `strongroom status` by (name, subject)."""
        return {
            (one["name"], one["subject"]): one for one in json.loads(self.status("--json", nodes=nodes))["findings"]
        }

    def wait_revoked(self):
        """Waits until the cluster has recorded the entries of all revocation lists that the nodes have loaded."""
        wait_for(
            lambda: all(name != "revocation_local" for name, _ in self.findings()), "the revocations to be recorded"
        )

    def wait_caught_up(self):
        """Waits until the leader reports that every member is up and has caught up."""

        def caught_up():
            status = self.members()
            return status["epoch"] and all(
                member["up"] and member["caught_up"] for member in status["members"].values()
            )

        wait_for(caught_up, "all members to be caught up")

    def wait_member(self, name, **fields):
        """Waits until the member has these values in `strongroom member list`, and returns all its fields."""

        def matching():
            member = self.members()["members"].get(name, {})  # a lagging node may not list it yet
            return fields.items() <= member.items() and member

        return wait_for(matching, f"{name} to have {fields}")

    def check_alive(self):
        """Asserts that no started node has exited unexpectedly."""
        for node in self.nodes:
            assert node.process is None or node.is_running(), (
                f"{node.name} exited with {node.process.returncode}: {last_line(node.log())}\n{node.log()}"
            )

    def still_serves(self):
        """Asserts that a write through each running node can be read from all of them, except for standbys."""
        self.check_alive()
        running = [node for node in self.nodes if node.is_running() and not self.is_standby(node)]
        channels = [node.channel() for node in running]
        stubs = [rpc_pb2_grpc.KVStub(channel) for channel in channels]
        for stub in stubs:
            value = str(random.random()).encode()
            stub.Put(rpc_pb2.PutRequest(key=b"still-serves", value=value), timeout=WAIT_TIMEOUT_S)
            for other in stubs:
                response = other.Range(rpc_pb2.RangeRequest(key=b"still-serves"), timeout=WAIT_TIMEOUT_S)
                assert response.kvs[0].value == value
        for channel in channels:
            channel.close()
        self.check_alive()

    # ---- TLS without gRPC ----

    def tls_context(self, client="app", pki=None, alpn=("h2",), certificate=True):
        pki = pki or self.pki
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.pki.path("ca.crt"))
        if certificate:
            context.load_cert_chain(pki.path(f"{client}.crt"), pki.path(f"{client}.key"))
        if alpn:
            context.set_alpn_protocols(list(alpn))
        return context
