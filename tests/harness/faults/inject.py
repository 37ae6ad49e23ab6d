# SPDX-License-Identifier: Apache-2.0
"""Ways to hurt a cluster on a network (network.py), each with its cure.

A fault is a function of (cluster, chooser); it does the harm and returns (what it did, cure). One that
is to last for a certain time has it as LASTS_S[fault].
"""

import fcntl
import os
import shutil
import signal
import socket
import struct
import subprocess
import threading

import grpc
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import BUILD, wait_for

CLOCK_SHIFT = BUILD / "tests" / "harness" / "programs" / "libclock_shift.so"


def leader_of(cluster):
    """The node that most running nodes take for the leader, or any that runs."""
    votes, by_id = {}, {}
    for node in cluster.nodes:
        status = node.status(timeout=1) if node.is_running() else None
        if status is not None:
            by_id[status.header.member_id] = node
            votes[status.leader] = votes.get(status.leader, 0) + 1
    known = [member for member in votes if member in by_id]
    if not known:
        return next(node for node in cluster.nodes if node.is_running())
    return by_id[max(known, key=votes.get)]


def follower_of(cluster, chooser):
    leader = leader_of(cluster)
    return chooser.choice([node for node in cluster.nodes if node is not leader])


# ---- Processes ----

def _kill(nodes, who):
    for node in nodes:
        node.kill()

    def cure():
        for node in nodes:
            node.start()
    return f"kill -9 of {who} ({', '.join(node.name for node in nodes)})", cure


def kill_leader(cluster, _):
    return _kill([leader_of(cluster)], "the leader")


def kill_follower(cluster, chooser):
    return _kill([follower_of(cluster, chooser)], "a follower")


def kill_all(cluster, _):
    return _kill(list(cluster.nodes), "all")


def _stop(nodes, who):
    processes = [node.process for node in nodes]

    def cure():
        for process in processes:
            process.send_signal(signal.SIGCONT)
    for process in processes:
        process.send_signal(signal.SIGSTOP)
    return f"SIGSTOP of {who} ({', '.join(node.name for node in nodes)})", cure


def pause(node):
    """Returns what lets it go on."""
    return _stop([node], "a node")[1]


def stop_leader(cluster, _):
    return _stop([leader_of(cluster)], "the leader")


def stop_follower(cluster, chooser):
    return _stop([follower_of(cluster, chooser)], "a follower")


def stop_all(cluster, _):
    """As when all virtual machines are snapshotted together."""
    return _stop(list(cluster.nodes), "all")


def stop_one_for_long(cluster, chooser):
    """Longer than any timeout."""
    return _stop([chooser.choice(cluster.nodes)], "a node, for long")


def stop_all_for_long(cluster, _):
    return _stop(list(cluster.nodes), "all, for long")


def unread_log(cluster, chooser):
    """A node whose standard error is a pipe that is full, from its start on."""
    node = chooser.choice(cluster.nodes)
    reader, writer = os.pipe()
    fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
    os.write(writer, b"." * 4095 + b"\n")
    node.kill()
    node.start(writer)
    os.close(writer)  # the node's is the last one

    def copy():
        with open(reader, "rb") as pipe, open(node.log_path, "ab", buffering=0) as log:
            while data := pipe.read1(65536):
                log.write(data)

    def cure():
        threading.Thread(target=copy, daemon=True).start()
    return f"nobody reads the log of {node.name}, started anew", cure


def roll_back(node, copy=None):
    """Of a node that is down: an older copy of its directory is put back, or an empty one."""
    shutil.rmtree(node.data_dir)
    if copy is not None:
        shutil.copytree(copy, node.data_dir)


def _disturb(cluster, chooser, but):
    """Another one restarts, or pauses for as long as the fault lasts."""
    other = chooser.choice([node for node in cluster.nodes if node is not but])
    if chooser.random() < 0.5:
        return f"SIGSTOP of {other.name}", pause(other)
    other.kill()
    other.start()
    return f"restart of {other.name}", lambda: None


def put_old_copy_back(cluster, chooser):
    """It is always the same member, and its copy some faults old."""
    node, copy = cluster.nodes[-1], cluster.dir / "copy"
    if not copy.exists():
        node.kill()
        shutil.copytree(node.data_dir, copy)
        return f"{node.name} copied", node.start
    node.kill()
    what, go_on = _disturb(cluster, chooser, node)
    roll_back(node, copy)
    node.start()
    if chooser.random() < 0.5:
        shutil.rmtree(copy)
    return f"{node.name} set back, {what}", go_on


def lose_disk(cluster, chooser):
    """Its supervisor starts it on the empty one; an operator rebuilds it."""
    node = cluster.nodes[-1]
    node.kill()
    what, go_on = _disturb(cluster, chooser, node)
    roll_back(node)
    shutil.rmtree(cluster.dir / "copy", ignore_errors=True)  # of a member that is no more
    node.start()

    def cure():
        go_on()
        others = [other for other in cluster.nodes if other is not node]
        node.kill()
        wait_for(lambda: cluster.strongroom("node", "rebuild", "--config", node.config_path, "--force",
                                            nodes=others, check=False).returncode == 0,
                 "it to be rebuilt")
        node.start()
        wait_for(lambda: cluster.strongroom("member", "wait", node.name, nodes=others,
                                            check=False).returncode == 0, "it to vote")
    return f"disk of {node.name} lost, {what}", cure


# ---- Network ----

def _other_zones(cluster, zone):
    return [other for other in cluster.network.zones if other != zone]


def part_leader(cluster, _):
    """The zone of the leader hears no other and the other way round; clients reach all. With one
    node in it the leader is alone, with two it keeps a minority."""
    leader = leader_of(cluster)
    cluster.network.partition(leader.zone, _other_zones(cluster, leader.zone))
    return f"zone {leader.zone} of the leader {leader.name} parted", cluster.network.heal


def part_two_zones(cluster, chooser):
    """Two zones hear each other no more, all hear the third: nobody has lost the majority."""
    zone, other = chooser.sample(cluster.network.zones, 2)
    cluster.network.partition(zone, [other])
    return f"zones {zone} and {other} parted from each other", cluster.network.heal


def deafen_leader(cluster, _):
    """It is heard and hears nothing."""
    leader = leader_of(cluster)
    for other in _other_zones(cluster, leader.zone):
        cluster.network.deafen(leader.zone, other)
    return f"zone {leader.zone} of the leader {leader.name} deaf", cluster.network.heal


def mute_leader(cluster, _):
    """It hears and is not heard."""
    leader = leader_of(cluster)
    for other in _other_zones(cluster, leader.zone):
        cluster.network.deafen(other, leader.zone)
    return f"zone {leader.zone} of the leader {leader.name} mute", cluster.network.heal


def deafen_follower(cluster, chooser):
    node = follower_of(cluster, chooser)
    for other in _other_zones(cluster, node.zone):
        cluster.network.deafen(node.zone, other)
    return f"zone {node.zone} of the follower {node.name} deaf", cluster.network.heal


def cut_zone(cluster, chooser):
    """A zone that nobody reaches, clients neither."""
    zone = chooser.choice(cluster.network.zones)
    cluster.network.cut(zone)
    return f"zone {zone} cut off", cluster.network.heal


FLOOD_CONNECTIONS = 300  # to each port of a node


def flood_connections(cluster, chooser):
    """Connections to the leader that say nothing, on the client port and on the peer port."""
    node = leader_of(cluster) if chooser.random() < 0.5 else follower_of(cluster, chooser)
    made = []
    for port in [node.client_port, node.peer_port] * FLOOD_CONNECTIONS:
        silent = socket.socket()
        silent.setblocking(False)
        silent.connect_ex((node.address, port))
        made.append(silent)

    def cure():
        for silent in made:
            silent.close()
    return f"{len(made)} silent connections to {node.name}", cure


# ---- Clocks ----

def give_clocks(cluster):
    """Before the start: wall clocks that can be set, one a node."""
    for node in cluster.nodes:
        node.encryption = {"data_key.max_age": "0"}  # or it starts anew with other keys when a year passes
        node.write_config()
        node.clock_path = node.dir / "clock-shift"
        node.clock_path.write_bytes(struct.pack("q", 0))
        node.environment.update(LD_PRELOAD=str(CLOCK_SHIFT),
                                STRONGROOM_CLOCK_SHIFT=str(node.clock_path))


def set_clock(node, seconds):
    with open(node.clock_path, "r+b") as file:
        file.write(struct.pack("q", int(seconds * 1e9)))


def jump_clocks(cluster, chooser):
    """Each wall clock to a time of its own, and back."""
    shifts = {node: chooser.choice((-600, -30, 0, 5, 600, 86400)) for node in cluster.nodes}
    for node, seconds in shifts.items():
        set_clock(node, seconds)

    def cure():
        for node in cluster.nodes:
            set_clock(node, 0)
    return "clocks off by " + ", ".join(f"{n.name} {s} s" for n, s in shifts.items()), cure


# ---- Disks ----

class SmallDisks:
    """An ext4 of its own under the data directory of each node, so small that it can be filled."""

    def __init__(self, cluster, size_bytes):
        self.mounted = []
        for node in cluster.nodes:
            try:
                self._add(node, size_bytes)
            except subprocess.CalledProcessError as error:
                self.close()
                raise RuntimeError(f"{error}: {error.stderr}") from error

    def _add(self, node, size_bytes):
        image = node.dir / "disk.image"
        with open(image, "wb") as file:
            file.truncate(size_bytes)
        node.disk = node.dir / "disk"
        node.disk.mkdir()
        subprocess.run(["mkfs.ext4", "-q", "-F", "-m", "0", image], check=True,
                       capture_output=True)
        subprocess.run(["mount", "-o", "loop", image, node.disk], check=True,
                       capture_output=True)
        self.mounted.append(node.disk)
        node.data_dir = node.disk / "data"
        node.write_config()

    def thaw(self):
        """Those that are frozen: nobody can be killed who waits for one."""
        for disk in self.mounted:
            subprocess.run(["fsfreeze", "--unfreeze", disk], check=False, capture_output=True)

    def close(self):
        self.thaw()
        for disk in self.mounted:
            subprocess.run(["umount", "-l", disk], check=False)


def fill_disk(cluster, chooser):
    """Not a byte left."""
    node = leader_of(cluster) if chooser.random() < 0.5 else follower_of(cluster, chooser)
    balloon = node.disk / "balloon"
    with open(balloon, "wb") as file:
        step, size = 1 << 24, 0
        while step >= 4096:
            try:
                os.posix_fallocate(file.fileno(), size, step)
                size += step
            except OSError:
                step //= 2
    return f"disk of {node.name} full", balloon.unlink


def _freeze(nodes, who):
    def cure():
        for node in nodes:
            subprocess.run(["fsfreeze", "--unfreeze", node.disk], check=False, capture_output=True)
    try:
        for node in nodes:
            subprocess.run(["fsfreeze", "--freeze", node.disk], check=True, capture_output=True)
    except subprocess.CalledProcessError:
        cure()
        raise
    return f"disk of {who} frozen ({', '.join(node.name for node in nodes)})", cure


def freeze_leader(cluster, _):
    """Whoever writes there waits, and does not fail."""
    return _freeze([leader_of(cluster)], "the leader")


def freeze_follower(cluster, chooser):
    return _freeze([follower_of(cluster, chooser)], "a follower")


def freeze_all_for_long(cluster, _):
    """The storage behind all of them fails over."""
    return _freeze(list(cluster.nodes), "all")


# ---- In good order ----

def move_leader(cluster, chooser):
    leader = leader_of(cluster)
    target = follower_of(cluster, chooser)
    status = target.status()
    if status is not None:
        with leader.channel() as channel:
            rpc_pb2_grpc.MaintenanceStub(channel).MoveLeader.future(
                rpc_pb2.MoveLeaderRequest(targetID=status.header.member_id), timeout=5).exception()
    return f"leader moved from {leader.name} to {target.name}", lambda: None


def _member_call(cluster, call):
    """Of any node that does it, until one does; what it answered."""
    errors = []

    def done():
        for node in cluster.nodes:
            if node.is_running():
                with node.channel() as channel:
                    try:
                        return call(rpc_pb2_grpc.ClusterStub(channel))
                    except grpc.RpcError as error:
                        errors.append(error.details())
        return None
    try:
        return wait_for(done, "members to be changed")
    except AssertionError as error:
        raise AssertionError(f"{error}: {errors[-3:]}") from None


def add_member(cluster, chooser):
    """One that never comes: it has no vote until it has caught up. Removed again afterwards."""
    url = f"https://{cluster.network.subnet}.200:{chooser.randrange(1, 65536)}"

    def add(stub):
        listed = stub.MemberList(rpc_pb2.MemberListRequest(), timeout=2)
        for member in listed.members:  # the answer of an attempt before was lost
            if url in member.peerURLs:
                return member.ID
        return stub.MemberAdd(rpc_pb2.MemberAddRequest(peerURLs=[url]), timeout=5).member.ID
    member_id = _member_call(cluster, add)

    def remove(stub):
        try:
            stub.MemberRemove(rpc_pb2.MemberRemoveRequest(ID=member_id), timeout=5)
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.NOT_FOUND:
                raise
        return True
    return f"member {member_id:x} added", lambda: _member_call(cluster, remove)


FILLER_BYTES = 300_000
FILLER_VALUES = 70


def leave_behind(cluster, chooser):
    """A follower is away while more is written than the log keeps: it needs an image."""
    node = follower_of(cluster, chooser)
    node.kill()
    with leader_of(cluster).channel() as channel:
        stub = rpc_pb2_grpc.KVStub(channel)
        for i in range(FILLER_VALUES):
            stub.Put(rpc_pb2.PutRequest(key=f"filler/{i}".encode(),
                                        value=chooser.randbytes(FILLER_BYTES)), timeout=30)
    return f"{node.name} killed and left behind", node.start


NETWORK_FAULTS = [part_leader, part_two_zones, deafen_leader, mute_leader, deafen_follower,
                  cut_zone]
PROCESS_FAULTS = [kill_leader, kill_follower, kill_all, stop_leader, stop_follower, stop_all,
                  unread_log]
DISK_FAULTS = [fill_disk, freeze_leader, freeze_follower]
LONG_FAULTS = [stop_one_for_long, stop_all_for_long, freeze_all_for_long]  # for soaks
LASTS_S = {**dict.fromkeys([stop_leader, stop_follower, freeze_leader], 5),
           **dict.fromkeys(LONG_FAULTS, 40)}
MEMORY_FAULTS = [put_old_copy_back, lose_disk]
