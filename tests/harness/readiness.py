# SPDX-License-Identifier: Apache-2.0
"""Determines whether a node has the replicated state that the leader sets up after its first election."""

import contextlib

import grpc
import yaml

from harness import messages as m

STANDBY = 3  # strongroom.v1.Role


class Channels(contextlib.AbstractContextManager):
    """Keeps the connections of one wait open, because a TLS handshake costs much more than the call that follows it."""

    def __init__(self):
        self.open = {}

    @contextlib.contextmanager
    def to(self, node, client):
        """A failed call closes its channel, which would otherwise pause before it connects again."""
        if (node, client) not in self.open:
            self.open[node, client] = node.channel(client=client)
        try:
            yield self.open[node, client]
        except grpc.RpcError:
            self.open.pop((node, client)).close()
            raise

    def __exit__(self, *_):
        for channel in self.open.values():
            channel.close()


def call(channel, path, name, timeout):
    response = channel.unary_unary(path)(getattr(m, f"{name}Request")().SerializeToString(), timeout=timeout)
    return getattr(m, f"{name}Response").FromString(response)


def administrator(node, config):
    """The client certificate that may read each status."""
    caller, pki = node.cluster.caller, node.cluster.pki
    listed = config.get("cluster", {}).get("administrators") or [caller]
    return next((name for name in (caller, *listed) if name in listed and (pki.dir / f"{name}.key").exists()), caller)


def find_missing(channel, config, timeout):
    status = call(channel, "/strongroom.v1.Cluster/MemberStatus", "MemberStatus", timeout)
    if status.epoch == 0:
        return "the membership"
    own = [member for member in status.members if member.id == status.header.member_id]
    if status.feature_level >= 2 and not all(member.has_repair_key for member in own):
        return "its repair key registered"
    if config.get("backup") and not call(channel, "/strongroom.v1.Backup/Status", "BackupStatus", timeout).fingerprint:
        return "the backup catalog"
    if any(member.id == status.header.member_id and member.role == STANDBY for member in status.members):
        return None  # it rejects the other calls
    channel.unary_unary("/etcdserverpb.KV/Range")(m.RangeRequest(key=b"health").SerializeToString(), timeout=timeout)
    if config.get("audit", {}).get("enabled"):
        if not call(channel, "/strongroom.v1.Audit/Status", "AuditStatus", timeout).checkpoint:
            return "the audit log"
    if patterns := config.get("erasure", {}).get("subjects"):
        state = call(channel, "/strongroom.v1.Erasure/Status", "ErasureStatus", timeout).state
        if not set(patterns) <= {pattern.text for pattern in state.patterns}:
            return "the subject patterns"
    if config.get("auth", {}).get("required"):
        if not call(channel, "/etcdserverpb.Auth/AuthStatus", "AuthStatus", timeout).enabled:
            return "authentication"
    return None


def missing(channels, node, timeout):
    """Returns None if the node has all that its initial policy enables and, unless it is a standby, serves
    linearizable reads. Otherwise returns what is missing. timeout limits each call, in seconds."""
    config = yaml.safe_load(node.policy_path.read_text())
    try:
        with channels.to(node, administrator(node, config)) as channel:
            return find_missing(channel, config, timeout)
    except grpc.RpcError as error:
        return f"a response ({error.details()})"
