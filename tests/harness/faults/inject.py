# SPDX-License-Identifier: Apache-2.0
"""Faults for a cluster on a network (network.py).

A fault is a function of (cluster, chooser). It injects the fault and returns (description, heal function). A
fault with a fixed duration is listed in LASTS_S.
"""

import fcntl
import os
import random
import shutil
import signal
import socket
import struct
import subprocess
import threading

import grpc
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.cluster import ATTEMPT_TIMEOUT_S, wait_for
from harness.process import preload


def leader_of(cluster):
    """Returns the leader according to most running nodes, or any running node."""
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

    def heal():
        for node in nodes:
            node.start()

    return f"kill -9 of {who} ({', '.join(node.name for node in nodes)})", heal


def kill_leader(cluster, _):
    return _kill([leader_of(cluster)], "the leader")


def kill_follower(cluster, chooser):
    return _kill([follower_of(cluster, chooser)], "a follower")


def kill_all(cluster, _):
    return _kill(list(cluster.nodes), "all")


def _stop(nodes, who):
    processes = [node.process for node in nodes]

    def heal():
        for process in processes:
            process.send_signal(signal.SIGCONT)

    for process in processes:
        process.send_signal(signal.SIGSTOP)
    return f"SIGSTOP of {who} ({', '.join(node.name for node in nodes)})", heal


def pause(node):
    """Pauses the node and returns a function that resumes it."""
    return _stop([node], "a node")[1]


def stop_leader(cluster, _):
    return _stop([leader_of(cluster)], "the leader")


def stop_follower(cluster, chooser):
    return _stop([follower_of(cluster, chooser)], "a follower")


def stop_all(cluster, _):
    """Pauses all nodes, as a snapshot of all virtual machines does."""
    return _stop(list(cluster.nodes), "all")


def stop_one_for_long(cluster, chooser):
    """Pauses a node for longer than any timeout."""
    return _stop([chooser.choice(cluster.nodes)], "a node, for long")


def stop_all_for_long(cluster, _):
    return _stop(list(cluster.nodes), "all, for long")


def unread_log(cluster, chooser):
    """Restarts a node with a full pipe as its standard error."""
    node = chooser.choice(cluster.nodes)
    reader, writer = os.pipe()
    fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
    os.write(writer, b"." * 4095 + b"\n")
    node.kill()
    node.start(writer)
    os.close(writer)  # the node now has the only write end

    def copy():
        with open(reader, "rb") as pipe, open(node.log_path, "ab", buffering=0) as log:
            while data := pipe.read1(65536):
                log.write(data)

    def heal():
        threading.Thread(target=copy, daemon=True).start()

    return f"{node.name} restarted with a blocked log pipe", heal


def roll_back(node, copy=None):
    """Replaces the data directory of a stopped node with an older copy, or deletes it."""
    shutil.rmtree(node.data_dir)
    if copy is not None:
        shutil.copytree(copy, node.data_dir)


def _disturb(cluster, chooser, but):
    """Restarts another node, or pauses it for the duration of the fault."""
    other = chooser.choice([node for node in cluster.nodes if node is not but])
    if chooser.random() < 0.5:
        return f"SIGSTOP of {other.name}", pause(other)
    other.kill()
    other.start()
    return f"restart of {other.name}", lambda: None


def put_old_copy_back(cluster, chooser):
    """Saves a copy of the last node's data directory, or rolls the node back to the saved copy."""
    node, copy = cluster.nodes[-1], cluster.dir / "copy"
    if not copy.exists():
        node.kill()
        shutil.copytree(node.data_dir, copy)
        return f"{node.name} copied", node.start
    node.kill()
    what, resume = _disturb(cluster, chooser, node)
    roll_back(node, copy)
    node.start()
    if chooser.random() < 0.5:
        shutil.rmtree(copy)
    return f"{node.name} rolled back, {what}", resume


def lose_disk(cluster, chooser):
    """Restarts a node with an empty disk, as its supervisor would. Healing rebuilds the node."""
    node = cluster.nodes[-1]
    node.kill()
    what, resume = _disturb(cluster, chooser, node)
    roll_back(node)
    shutil.rmtree(cluster.dir / "copy", ignore_errors=True)  # it belongs to the lost member
    node.start()

    def heal():
        resume()
        others = [other for other in cluster.nodes if other is not node]
        node.kill()
        wait_for(
            lambda: (
                cluster.strongroom(
                    "node", "rebuild", "--config", node.config_path, "--force", nodes=others, check=False
                ).returncode
                == 0
            ),
            "the node to be rebuilt",
        )
        node.start()
        wait_for(
            lambda: (
                cluster.strongroom(
                    "member", "wait", node.name, "--wait-timeout", "10", nodes=others, check=False
                ).returncode
                == 0
            ),
            "the node to become a voter",
            600,
        )  # a snapshot yields the CPU to all other work

    return f"disk of {node.name} lost, {what}", heal


# ---- Network ----


def _other_zones(cluster, zone):
    return [other for other in cluster.network.zones if other != zone]


def partition_leader(cluster, _):
    """Partitions the leader's zone from the others; clients still reach all zones. The leader is left alone or with
    a minority."""
    leader = leader_of(cluster)
    cluster.network.partition(leader.zone, _other_zones(cluster, leader.zone))
    return f"zone {leader.zone} of the leader {leader.name} partitioned", cluster.network.heal


def partition_two_zones(cluster, chooser):
    """Partitions two zones from each other. Both still reach the third, so each can form a quorum."""
    zone, other = chooser.sample(cluster.network.zones, 2)
    cluster.network.partition(zone, [other])
    return f"zones {zone} and {other} partitioned from each other", cluster.network.heal


def deafen_leader(cluster, _):
    """Drops traffic from the other zones to the leader's zone."""
    leader = leader_of(cluster)
    for other in _other_zones(cluster, leader.zone):
        cluster.network.deafen(leader.zone, other)
    return f"zone {leader.zone} of the leader {leader.name} cannot receive", cluster.network.heal


def mute_leader(cluster, _):
    """Drops traffic from the leader's zone to the other zones."""
    leader = leader_of(cluster)
    for other in _other_zones(cluster, leader.zone):
        cluster.network.deafen(other, leader.zone)
    return f"zone {leader.zone} of the leader {leader.name} cannot send", cluster.network.heal


def deafen_follower(cluster, chooser):
    node = follower_of(cluster, chooser)
    for other in _other_zones(cluster, node.zone):
        cluster.network.deafen(node.zone, other)
    return f"zone {node.zone} of the follower {node.name} cannot receive", cluster.network.heal


def _leader_and_smallest_zone(cluster):
    """Returns the leader's zone, and another one without which the leader keeps its quorum."""
    zone = leader_of(cluster).zone
    return zone, min(_other_zones(cluster, zone), key=[node.zone for node in cluster.nodes].count)


def reject_follower(cluster, _):
    """Makes a minority of followers find the leader's port closed."""
    zone, other = _leader_and_smallest_zone(cluster)
    cluster.network.reject(zone, other)
    return f"zone {other} finds the ports of the leader's zone {zone} closed", cluster.network.heal


def flap_link(cluster, chooser):
    """Like reject_follower, but repeatedly and briefly."""
    zone, other = _leader_and_smallest_zone(cluster)
    pauses, done = random.Random(chooser.random()), threading.Event()

    def flap():
        while not done.is_set():
            cluster.network.reject(zone, other)
            done.wait(pauses.uniform(0.05, 0.3))
            cluster.network.heal()
            done.wait(pauses.uniform(0.05, 0.8))

    thread = threading.Thread(target=flap, daemon=True)
    thread.start()

    def heal():
        done.set()
        thread.join()

    return f"the links between zone {other} and the leader's zone {zone} flap", heal


def cut_zone(cluster, chooser):
    """Disconnects a zone from the other zones and from clients."""
    zone = chooser.choice(cluster.network.zones)
    cluster.network.cut(zone)
    return f"zone {zone} cut off", cluster.network.heal


FLOOD_CONNECTIONS = 300  # to each port of a node


def flood_connections(cluster, chooser):
    """Opens idle connections to the client port and the peer port of a node."""
    node = leader_of(cluster) if chooser.random() < 0.5 else follower_of(cluster, chooser)
    made = []
    for port in [node.client_port, node.peer_port] * FLOOD_CONNECTIONS:
        silent = socket.socket()
        silent.setblocking(False)
        silent.connect_ex((node.address, port))
        made.append(silent)

    def heal():
        for silent in made:
            silent.close()

    return f"{len(made)} silent connections to {node.name}", heal


# ---- Clocks ----


def give_clocks(cluster):
    """Gives each node an adjustable wall clock. Call it before the cluster starts."""
    for node in cluster.nodes:
        node.encryption = {"data_key.max_age": "0"}  # otherwise a jump of a year causes a key rotation and a restart
        node.write_config()
        node.clock_path = node.dir / "clock-shift"
        node.clock_path.write_bytes(struct.pack("q", 0))
        node.environment.update(preload("clock_shift"), STRONGROOM_CLOCK_SHIFT=str(node.clock_path))


def set_clock(node, seconds):
    with open(node.clock_path, "r+b") as file:
        file.write(struct.pack("q", int(seconds * 1e9)))


def jump_clocks(cluster, chooser):
    """Shifts each node's wall clock by a random offset."""
    shifts = {node: chooser.choice((-600, -30, 0, 5, 600, 86400)) for node in cluster.nodes}
    for node, seconds in shifts.items():
        set_clock(node, seconds)

    def heal():
        for node in cluster.nodes:
            set_clock(node, 0)

    return "clocks off by " + ", ".join(f"{n.name} {s} s" for n, s in shifts.items()), heal


# ---- Disks ----


class SmallDisks:
    """Puts each node's data directory on its own ext4 file system, small enough to fill."""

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
        subprocess.run(["mkfs.ext4", "-q", "-F", "-m", "0", image], check=True, capture_output=True)
        subprocess.run(["mount", "-o", "loop", image, node.disk], check=True, capture_output=True)
        self.mounted.append(node.disk)
        node.data_dir = node.disk / "data"
        node.write_config()

    def thaw(self):
        """Unfreezes the disks. A process that is blocked on a frozen disk cannot be killed."""
        for disk in self.mounted:
            subprocess.run(["fsfreeze", "--unfreeze", disk], check=False, capture_output=True)

    def close(self):
        self.thaw()
        for disk in self.mounted:
            subprocess.run(["umount", "-l", disk], check=False)


def fill_disk(cluster, chooser):
    """Fills a node's disk completely."""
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
    def heal():
        for node in nodes:
            subprocess.run(["fsfreeze", "--unfreeze", node.disk], check=False, capture_output=True)

    try:
        for node in nodes:
            subprocess.run(["fsfreeze", "--freeze", node.disk], check=True, capture_output=True)
    except subprocess.CalledProcessError:
        heal()
        raise
    return f"disk of {who} frozen ({', '.join(node.name for node in nodes)})", heal


def freeze_leader(cluster, _):
    """Makes the leader's disk writes block without failing."""
    return _freeze([leader_of(cluster)], "the leader")


def freeze_follower(cluster, chooser):
    return _freeze([follower_of(cluster, chooser)], "a follower")


def freeze_all_for_long(cluster, _):
    """Freezes all disks, as the failover of shared storage does."""
    return _freeze(list(cluster.nodes), "all")


# ---- Planned operations ----


def move_leader(cluster, chooser):
    leader = leader_of(cluster)
    target = follower_of(cluster, chooser)
    status = target.status(ATTEMPT_TIMEOUT_S)
    if status is not None:
        with leader.channel() as channel:
            rpc_pb2_grpc.MaintenanceStub(channel).MoveLeader.future(
                rpc_pb2.MoveLeaderRequest(targetID=status.header.member_id), timeout=5
            ).exception()
    return f"leader moved from {leader.name} to {target.name}", lambda: None


def _member_call(cluster, call):
    """Tries the call on each running node until it succeeds, and returns its result."""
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
    """Adds a member that never starts, and so never becomes a voter. Healing removes it."""
    url = f"https://{cluster.network.subnet}.200:{chooser.randrange(1, 65536)}"

    def add(stub):
        listed = stub.MemberList(rpc_pb2.MemberListRequest(), timeout=ATTEMPT_TIMEOUT_S)
        for member in listed.members:  # the response to an earlier attempt may have been lost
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
    """Kills a follower and writes more than the log retains, so that the follower needs a snapshot."""
    node = follower_of(cluster, chooser)
    node.kill()
    with leader_of(cluster).channel() as channel:
        put = rpc_pb2_grpc.KVStub(channel).Put
        for i in range(FILLER_VALUES):
            request = rpc_pb2.PutRequest(key=f"filler/{i}".encode(), value=chooser.randbytes(FILLER_BYTES))
            wait_for(lambda: put.future(request, timeout=30).exception() is None, "a filler value to be written")
    return f"{node.name} killed and left behind", node.start


NETWORK_FAULTS = [
    partition_leader,
    partition_two_zones,
    deafen_leader,
    mute_leader,
    deafen_follower,
    reject_follower,
    flap_link,
    cut_zone,
]
PROCESS_FAULTS = [kill_leader, kill_follower, kill_all, stop_leader, stop_follower, stop_all, unread_log]
DISK_FAULTS = [fill_disk, freeze_leader, freeze_follower]
LONG_FAULTS = [stop_one_for_long, stop_all_for_long, freeze_all_for_long]  # for soak tests
LASTS_S = {**dict.fromkeys([stop_leader, stop_follower, freeze_leader], 5), **dict.fromkeys(LONG_FAULTS, 40)}
MEMORY_FAULTS = [put_old_copy_back, lose_disk]
