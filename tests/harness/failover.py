# SPDX-License-Identifier: Apache-2.0
"""Fails a cluster with standbys over to another region."""

import hashlib
import json
import ssl
import struct
import subprocess
import time

import grpc

from harness import messages
from harness.backup.takeover import LATER_WRITES, digest_of, losses
from harness.cluster import WAIT_TIMEOUT_S, wait_for

STATUS, PROPOSAL, DECISION, APPROVAL = range(4)  # enum sr_statement_kind
EXIT_SUPERSEDED = 3
STARTED_MS = time.time_ns() // 1_000_000  # constant, so that two decisions with the same voters are equal
REVISION_BUMP = 1_000_000_000  # the first restore or promotion skips more revisions than this


def second_certificate(cluster, name="approver"):
    return "--second-cert", cluster.pki.path(f"{name}.crt"), "--second-key", cluster.pki.path(f"{name}.key")


def promote(cluster, *options, nodes=None, client="failover", loss=None):
    """Runs `strongroom takeover promote` at the standbys, or at nodes, and returns its result. Adds a second certificate
    if an option needs one. With loss, the command must first list a loss with that text, which is then accepted. The loss
    of later writes is always accepted, because whether a lagging standby has it can depend on timing."""
    if {"--force", "--i-know-they-are-gone"} & set(options) and "--second-cert" not in options:
        options += second_certificate(cluster)

    def run(*more, check=True):
        return cluster.strongroom(
            "cluster",
            "promote",
            "--json",
            "--wait-timeout",
            str(WAIT_TIMEOUT_S - 5),
            *options,
            *more,
            nodes=nodes or cluster.secondary,
            client=client,
            check=check,
        )

    done = run(check=False)
    assert not loss or any(loss in text for text in losses(done)), done.stdout + done.stderr
    if done.returncode != 0:
        done = run("--accept", digest_of(done, loss or LATER_WRITES, LATER_WRITES))
    return json.loads(done.stdout.splitlines()[-1])


def rejected_promotion(cluster, *options, nodes=None, client="failover"):
    """Returns the error of a promotion that must fail. It accepts the loss of later writes, which --force always has."""

    def run(*more):
        return cluster.strongroom(
            "cluster", "promote", *options, *more, nodes=nodes or cluster.secondary, client=client, check=False
        )

    done = run()
    if "--force" in options and losses(done):
        done = run("--accept", digest_of(done, LATER_WRITES))
    assert done.returncode == 1, done.stdout + done.stderr
    return done.stderr


def step(node, method, timeout=WAIT_TIMEOUT_S, **fields):
    """Calls one method of strongroom.v1.Failover, and returns the node's status."""
    request = getattr(messages, "FailoverStatusRequest" if method == "Status" else "FailoverRequest")(**fields)
    with node.channel(client="failover") as channel:
        call = channel.unary_unary(
            f"/strongroom.v1.Failover/{method}",
            type(request).SerializeToString,
            messages.FailoverStatusResponse.FromString,
        )
        return call(request, timeout=timeout)


def lose(nodes):
    for node in nodes:
        node.kill()


def wait_leaderless(nodes):
    def is_leaderless(node):
        status = node.status() and step(node, "Status")
        return status and not status.leader and not status.starting

    wait_for(lambda: all(map(is_leaderless, nodes)), "the loss of the leader")


def sign(pki, name, kind, cluster_id, message, member_id=0):
    """Returns a Signature by the client certificate name, as node/failover/statement.c defines it."""
    text = b"strongroom failover\0" + struct.pack(">BQQ", kind, cluster_id, member_id) + message.SerializeToString()
    value = subprocess.run(
        ["openssl", "dgst", "-sha256", "-sign", pki.path(f"{name}.key")],
        input=hashlib.sha256(text).digest(),
        capture_output=True,
        check=True,
    ).stdout
    return messages.Signature(
        name=name, value=value, certificates=ssl.PEM_cert_to_DER_cert(pki.read(f"{name}.crt").decode())
    )


def signed(pki, decision, kind, name="failover"):
    copy = messages.Promotion(signature=sign(pki, name, kind, decision.from_cluster_id, decision))
    copy.MergeFrom(decision)
    return copy


def sign_status(pki, status, name):
    """Replaces the signature of a status."""
    covered = type(status).FromString(status.SerializeToString())
    for field in ("header", "membership", "lineage", "signature"):
        covered.ClearField(field)
    status.signature.CopyFrom(sign(pki, name, STATUS, status.header.cluster_id, covered, status.header.member_id))


def new_decision(voters, cluster_id=0x5EED):
    """Returns an unsigned decision with the first of voters as its source."""
    source = step(voters[0], "Status")
    return messages.Promotion(
        from_cluster_id=source.header.cluster_id,
        cluster_id=cluster_id,
        region=voters[0].region,
        decided_by="failover",
        term=source.term + 1_000_000,
        last_index=source.last_index,
        last_term=source.last_term,
        committed_index=source.applied_index,
        committed_revision=source.revision,
        store_id=source.store_id,
        generation_number=source.generation_number + 1,
        started_ms=STARTED_MS,
        committed_audit_entry=source.audit_entry,
        voters=[node.status().header.member_id for node in voters],
    )


def call(node, method, decision, statuses=None, approver=None, timeout=WAIT_TIMEOUT_S, **fields):
    """Makes one call of the command. By default, it is in round 1, with the statuses of all running standbys.
    For a Promote that must succeed, use execute."""
    pki = node.cluster.pki
    fields = {
        "cluster_id": decision.from_cluster_id,
        "round": 1,
        **fields,
        "decision": signed(pki, decision, DECISION if method == "Promote" else PROPOSAL),
    }
    if approver:
        fields["approval"] = sign(pki, approver, APPROVAL, decision.from_cluster_id, messages.FailoverRequest(**fields))
    statuses = statuses or [step(one, "Status") for one in node.cluster.secondary if one.is_running()]
    return step(node, method, timeout, statuses=statuses, **fields)


def execute(node, decision, **options):
    """Calls Promote with the options of call, and waits until the node is in the new cluster.

    A node restarts as soon as it has accepted that call, perhaps before it has sent the response. So the node's next
    status decides whether the call has succeeded, as it does for the command."""

    def has_entered():
        try:
            return step(node, "Status").header.cluster_id == decision.cluster_id
        except grpc.RpcError:
            return False

    outcome = "succeeded"
    try:
        call(node, "Promote", decision, **options)
    except grpc.RpcError as error:
        if error.code() != grpc.StatusCode.UNAVAILABLE:
            raise
        outcome = f"failed with {error.details()!r}"
    wait_for(has_entered, f"{node.name} to enter the new cluster, after its Promote {outcome}")


def replicate(cluster, nodes=None):
    """Waits until the standbys have applied everything, and returns the revision."""
    revision = cluster.wait_leader().status().header.revision
    for node in nodes or cluster.secondary:
        wait_for(lambda node=node: node.status().header.revision >= revision, f"{node.name} to catch up")
    return revision


def export_lost(cluster, node, *options):
    done = cluster.strongroom(
        "node", "export-lost", "--config", node.config_path, *options, client="failover", nodes=cluster.secondary
    )
    return [json.loads(line) for line in done.stdout.splitlines()]


def writes(lines):
    return [
        (line["type"], line["key"], line.get("value"))
        for line in lines
        if line["type"] != "audit" and line["key"] != "letter"
    ]
