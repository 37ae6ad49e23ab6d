# SPDX-License-Identifier: Apache-2.0
"""Determines whether a node has the replicated state that the leader sets up after its first election."""

import grpc
import yaml

from harness import messages as m

STANDBY = 3  # strongroom.v1.Role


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


def missing(node, timeout):
    """Returns None if the node has all that its initial policy enables and, unless it is a standby, serves
    linearizable reads. Otherwise returns what is missing. timeout limits each call, in seconds."""
    config = yaml.safe_load(node.policy_path.read_text())
    with node.channel(client=administrator(node, config)) as channel:
        try:
            return find_missing(channel, config, timeout)
        except grpc.RpcError as error:
            return f"a response ({error.details()})"
