# SPDX-License-Identifier: Apache-2.0
"""Tests that standbys reject the certificates that only the backups have revoked or removed, and that reading the
backups for this blocks no honest promotion (decision 0514)."""

import grpc
import pytest

from harness import failover, messages
from harness.auth.tls import connect
from harness.backup.access import back_up_changes, run
from harness.backup.site import unreachable
from harness.backup.standbys import dry_run, promote, promote_without_later_writes, site, start_standbys, stop_standbys
from harness.backup.takeover import UNREACHABLE_TARGET
from harness.backup.witnesses import unwitnessed
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.command import cli_json
from harness.process import preload
from harness.settings import reload

__all__ = ["site"]  # a fixture

OPERATORS = ["failover", "approver"]


@pytest.mark.parametrize("revoked", OPERATORS)
def test_the_source_rejects_a_certificate_that_the_backups_revoke(site, revoked):
    cluster, [standby] = site.cluster, site.standbys
    site.run()
    stop_standbys(site)
    failover.second_certificate(cluster)
    cluster.pki.make("revoke", cluster.pki.path(f"{revoked}.crt"))
    cluster.nodes = [site.first, standby]  # the new configuration must have the same members
    reload(site.first, {"client.tls.crl": cluster.pki.path("ca.crl")})
    cluster.nodes = [site.first]
    cluster.wait_revoked()
    back_up_changes(cluster)
    site.first.kill()
    start_standbys(site)
    with pytest.raises(grpc.RpcError, match="certificate has been revoked"):  # its holder need not use the command
        failover.call(standby, "Detach", failover.new_decision([standby]), approver="approver")
    if revoked == "failover":
        assert "has been revoked" in dry_run(site)["obstacle"] and "has been revoked" in promote(site).stderr
    assert not failover.step(standby, "Status").detached


@pytest.mark.parametrize("revoked", ["failover", "leaver"])
def test_a_promotion_follows_the_identities_that_the_backups_revoke(site, revoked):
    site.run()
    stop_standbys(site)
    unwitnessed(site.cluster, f"identity revoke {revoked}")
    back_up_changes(site.cluster)
    site.first.kill()
    start_standbys(site)
    if revoked == "failover":
        assert "has been revoked" in promote(site).stderr
    else:
        failover.promote(site.cluster)
        assert [row["identity"] for row in cli_json(site.cluster, "identity", "list")] == [revoked]


def miss_policy(site, settings):
    """Changes the policy while the standbys are down, and loses the voter."""
    site.run()
    stop_standbys(site)
    site.cluster.apply_policy(settings)
    back_up_changes(site.cluster)
    site.first.kill()
    start_standbys(site)


def binding(cluster, name, key_of):
    """Returns the entry of cluster.public_keys that binds the name to the key of the client key_of."""
    if not (cluster.pki.dir / f"{key_of}.crt").exists():
        cluster.pki.client(key_of)
    return cli_json(cluster, "cert", "binding", name, cluster.pki.path(f"{key_of}.crt"))[0]["binding"]


def test_a_promoted_cluster_rejects_a_key_that_a_later_policy_has_replaced(site):
    cluster, [standby] = site.cluster, site.standbys
    cluster.pki.client("ann")
    bindings = [binding(cluster, "ann", "replacement"), *(binding(cluster, one, one) for one in OPERATORS)]
    miss_policy(site, {"cluster.public_keys": bindings})
    stolen = cluster.tls_context("ann", alpn=())
    assert connect(stolen, standby.client_port)
    failover.promote(cluster, "--force")  # with both certificates, whose keys are the bound ones
    wait_for(lambda: not connect(stolen, standby.client_port), "the stolen key to be rejected")


@pytest.mark.parametrize("name", OPERATORS)
def test_the_source_rejects_a_key_that_a_later_policy_has_replaced(site, name):
    cluster, [standby] = site.cluster, site.standbys
    miss_policy(site, {"cluster.public_keys": [binding(cluster, name, "replacement")]})
    with pytest.raises(grpc.RpcError, match="certificate has been revoked"):
        failover.call(standby, "Detach", failover.new_decision([standby]), approver="approver")
    if name == "failover":
        assert "has been revoked" in dry_run(site)["obstacle"] and "has been revoked" in promote(site).stderr
    assert not failover.step(standby, "Status").detached


def test_the_source_rejects_the_approval_of_a_former_administrator(site):
    [standby] = site.standbys
    miss_policy(site, {"cluster.administrators": ["app", "successor"]})
    with pytest.raises(grpc.RpcError, match="not that of an administrator"):
        failover.call(standby, "Detach", failover.new_decision([standby]), approver="root")
    assert not failover.step(standby, "Status").detached
    failover.call(standby, "Detach", failover.new_decision([standby]), approver="app")
    assert failover.step(standby, "Status").detached


@pytest.mark.parametrize("site", [3], indirect=True)
def test_a_former_administrator_cannot_approve_a_minority_after_the_proposal(site):
    source = site.standbys[0]
    miss_policy(site, {"cluster.administrators": ["app", "successor"]})
    decision = failover.new_decision([source])
    failover.call(source, "Detach", decision)  # a majority takes part, so this needs no approval

    def alone():
        return {"statuses": [failover.step(source, "Status")], "allows_minority": True}

    with pytest.raises(grpc.RpcError, match="not that of an administrator"):
        failover.call(source, "Decide", decision, approver="root", **alone())
    failover.call(source, "Decide", decision, approver="app", **alone())
    with pytest.raises(grpc.RpcError, match="not that of an administrator"):
        failover.call(source, "Promote", decision, approver="root", **alone())
    failover.execute(source, decision, approver="app", **alone())


@pytest.mark.parametrize("site", [4], indirect=True)
def test_a_former_administrator_cannot_approve_at_another_standby_or_cancel(site):
    miss_policy(site, {"cluster.administrators": ["app", "successor"]})
    pair = sorted(site.standbys[:2], key=lambda node: -failover.step(node, "Status").last_index)
    decision = failover.new_decision(pair)
    for node in pair:
        failover.call(node, "Detach", decision)
    for node in site.standbys[2:]:
        node.kill()
    half = {"statuses": [failover.step(node, "Status") for node in pair], "allows_minority": True}
    with pytest.raises(grpc.RpcError, match="not that of an administrator"):
        failover.call(pair[1], "Decide", decision, approver="root", **half)

    for node in pair:
        failover.call(node, "Decide", decision, approver="app", **half)
    done = promote(site, "--cancel", "--i-know-they-are-gone", *failover.second_certificate(site.cluster, "root"))
    assert done.returncode != 0 and "not that of an administrator" in done.stderr
    assert all(failover.step(node, "Status").detached for node in pair)


def read_backups(channel, run_id):
    """Starts the call, and returns its future."""
    call = channel.unary_unary(
        "/strongroom.v1.Failover/ReadBackups",
        messages.FailoverReadRequest.SerializeToString,
        messages.FailoverReadResponse.FromString,
    )
    return call.future(messages.FailoverReadRequest(run_id=run_id), timeout=WAIT_TIMEOUT_S)


def test_a_promotion_does_not_wait_for_an_administrator_who_reads_the_backups(site):
    [standby] = site.standbys
    rules = standby.dir / "faults"
    standby.environment = {**preload("faults"), "STRONGROOM_FAULTS": str(rules)}
    miss_policy(site, {"cluster.administrators": ["app", "successor"]})
    with standby.channel(client="failover") as operator, standby.channel(client="root") as administrator:
        first = read_backups(operator, run_id=1).result()
        rules.write_text("read .srm 0\n")  # from now on, each read of a manifest hangs
        try:
            hung = read_backups(administrator, run_id=2)
            wait_for(rules.with_suffix(".blocked").exists, "the administrator's read to hang")
            assert read_backups(operator, run_id=1).result().rows == first.rows > 0
            assert failover.call(standby, "Detach", failover.new_decision([standby])).detached
        finally:
            rules.unlink()
        hung.result()  # it can list a loss, because the node abandons a hung target after 30 s


def test_the_read_of_an_administrator_does_not_change_who_may_approve(site):
    [standby] = site.standbys
    miss_policy(site, {"cluster.administrators": ["app", "successor"]})
    with unreachable(site.target), standby.channel(client="root") as administrator:
        assert read_backups(administrator, run_id=1).result().losses
    with pytest.raises(grpc.RpcError, match="not that of an administrator"):
        failover.call(standby, "Detach", failover.new_decision([standby]), approver="root")


def remove_root(site):
    """Removes that administrator while the first standby is detached. The others are a majority, so the removal is
    witnessed."""
    site.cluster.nodes = [site.first, *site.standbys[1:]]
    site.cluster.apply_policy({"cluster.administrators": ["app", "successor"]})
    run(site.cluster, "access wait")


@pytest.mark.parametrize("method", ["Decide", "Promote"])
@pytest.mark.parametrize("site", [3], indirect=True)
def test_a_witnessed_removal_stops_a_minority_that_has_just_read_the_backups(site, method):
    source = site.standbys[0]

    def call(method, decision):
        own = [failover.step(source, "Status")]
        return failover.call(source, method, decision, own, approver="root", allows_minority=True, round=2)

    site.run()
    failover.replicate(site.cluster, site.standbys)
    own = [failover.step(source, "Status")]
    failover.call(source, "Detach", failover.new_decision([source]), own, approver="root", allows_minority=True)
    decision = failover.new_decision([source])  # the log is final only now
    call("Detach", decision)
    if method == "Promote":
        call("Decide", decision)
    remove_root(site)
    with pytest.raises(grpc.RpcError, match="not that of an administrator"):
        call(method, decision)


def test_a_standby_remembers_a_removal_when_the_target_becomes_unreadable(site):
    [standby] = site.standbys
    miss_policy(site, {"cluster.administrators": ["app", "successor"]})
    decision = failover.new_decision([standby])
    with unreachable(site.target), standby.channel(client="failover") as operator:
        for run_id in (1, 2):  # the second read must keep what the first one has kept
            assert read_backups(operator, run_id).result().losses
        with pytest.raises(grpc.RpcError, match="not that of an administrator"):
            failover.call(standby, "Detach", decision, approver="root")
        failover.call(standby, "Detach", decision, approver="app")


def test_a_standby_remembers_what_the_dry_run_of_an_administrator_has_read(site):
    [standby] = site.standbys
    site.run()
    stop_standbys(site)
    site.cluster.apply_policy({"cluster.administrators": ["app", "successor"]})
    back_up_changes(site.cluster)
    site.first.kill()
    standby.start()
    failover.wait_leaderless([standby])
    with standby.channel(client="app") as administrator:
        assert read_backups(administrator, run_id=1).result().rows > 0
    with unreachable(site.target), pytest.raises(grpc.RpcError, match="not that of an administrator"):
        failover.call(standby, "Detach", failover.new_decision([standby]), approver="root")


def test_a_standby_forgets_a_removal_that_its_log_has_reversed(site):
    [standby] = site.standbys
    miss_policy(site, {"cluster.administrators": ["app", "successor"]})
    site.cluster.nodes = [site.first, standby]
    site.first.start()
    site.cluster.wait_leader()
    site.cluster.apply_policy({"cluster.administrators": ["app", "root"]})
    failover.replicate(site.cluster, [standby])
    site.first.kill()
    failover.wait_leaderless([standby])

    def detach():
        """The standby compares what it has read with its flushed state, so it denies this until its next flush."""
        try:
            return failover.call(standby, "Detach", failover.new_decision([standby]), approver="root").detached
        except grpc.RpcError as error:
            assert "not that of an administrator" in error.details()
            return False

    with unreachable(site.target), standby.channel(client="failover") as operator:
        assert read_backups(operator, run_id=1).result().losses
        wait_for(detach, "the reinstated administrator to be accepted")


def test_an_operator_whom_the_backups_revoke_cannot_cancel(site):
    [standby] = site.standbys
    miss_policy(site, {"cluster.public_keys": [binding(site.cluster, "approver", "replacement")]})
    failover.call(standby, "Detach", failover.new_decision([standby]))
    done = site.cluster.strongroom("takeover", "promote", "--cancel", client="approver", check=False)
    assert done.returncode != 0 and "has been revoked" in done.stderr
    assert failover.step(standby, "Status").detached


def miss_revocation(site, name):
    """Revokes that identity while the standbys are down, and loses the voter."""
    failover.second_certificate(site.cluster)
    site.run()
    stop_standbys(site)
    unwitnessed(site.cluster, f"identity revoke {name}")
    back_up_changes(site.cluster)
    site.first.kill()
    start_standbys(site)


@pytest.mark.parametrize("is_accepted", [False, True])
@pytest.mark.parametrize("site", [3], indirect=True)
def test_only_an_accepted_proposal_of_a_revoked_operator_is_finished(site, is_accepted):
    miss_revocation(site, "failover")
    for node in site.standbys:
        assert node.stop() == 0  # it forgets the revocation
    with unreachable(site.target):
        for node in site.standbys:
            node.start()
        failover.wait_leaderless(site.standbys)
        # Of equal logs, the source has the last, so that the command does not call it first by chance.
        voters = sorted(site.standbys[::-1], key=lambda node: -failover.step(node, "Status").last_index)
        stolen = failover.new_decision(voters)
        for node in voters:
            failover.call(node, "Detach", stolen, approver="app")
        if is_accepted:
            failover.call(voters[1], "Decide", stolen, approver="app")
    if is_accepted:
        assert int(failover.promote(site.cluster, client="approver")["cluster"], 16) == stolen.cluster_id
    else:
        assert "that began this promotion" in promote_without_later_writes(site, client="approver").stderr
        assert not any(failover.step(node, "Status").accepted_round for node in voters)


def test_concurrent_runs_each_keep_the_result_of_their_read(site):
    [standby] = site.standbys
    site.run()
    failover.replicate(site.cluster)
    site.first.kill()
    with standby.channel(client="failover") as operator:
        with unreachable(site.target):
            assert read_backups(operator, run_id=1).result().losses
        assert not read_backups(operator, run_id=2).result().losses
        assert read_backups(operator, run_id=1).result().losses  # another read would have found none


@pytest.mark.parametrize("site", [3], indirect=True)
def test_a_cancellation_ends_the_part_of_an_operator_whom_the_backups_revoke(site):
    cluster = site.cluster
    miss_revocation(site, "failover")
    source, *others = voters = sorted(site.standbys, key=lambda node: -failover.step(node, "Status").last_index)
    stolen = failover.new_decision(voters)
    for node in others:  # they have not read the backups yet
        failover.call(node, "Detach", stolen)
    with pytest.raises(grpc.RpcError, match="this certificate has been revoked"):
        failover.call(source, "Decide", stolen)

    denied = promote_without_later_writes(site, client="approver").stderr
    assert "the certificate that began this promotion has been revoked: use --cancel" in denied
    failover.promote(cluster, "--cancel", client="approver")
    for node in others:
        with pytest.raises(grpc.RpcError, match="this certificate has been revoked"):
            failover.call(node, "Detach", stolen, round=9)
    promoted = failover.promote(cluster, client="approver")
    assert promoted["voters"] == 3 and int(promoted["cluster"], 16) != stolen.cluster_id


def test_an_approved_run_outlasts_a_target_that_is_slower_than_its_calls(site):
    cluster, [standby] = site.cluster, site.standbys
    # Each read of this target takes at least 3 s to fail, and the command abandons a step after 2.5 s.
    slow = {"name": "slow", "url": "s3://bucket", "region": "lost", "credentials_command": "sleep 3"}
    site.first.backup["targets"].append(slow)  # all nodes share this section
    for node in site.nodes:
        node.write_config()
    cluster.start()
    wait_for(site.first.policy_version, "the policy, which the backup must include")
    back_up_changes(cluster, slice(1))
    failover.replicate(cluster)
    site.first.kill()
    failover.wait_leaderless([standby])
    failover.call(standby, "Detach", failover.new_decision([standby]), approver="approver")
    assert failover.promote(cluster, "--cancel", "--i-know-they-are-gone") == {"attached": 1}
    assert failover.promote(cluster, "--force", loss=UNREACHABLE_TARGET)["source"] == standby.name
