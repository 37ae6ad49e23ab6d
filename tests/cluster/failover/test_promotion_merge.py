# SPDX-License-Identifier: Apache-2.0
"""Tests that a promotion has the users, holds, and erasures that only the backups have, or lists them as losses
(decision 0203)."""

import json
import shutil

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness import failover, messages
from harness.audit import cluster as audited
from harness.auth.tls import connect
from harness.backup.access import back_up_changes, erase, hidden, hide, holds, readable, run, users
from harness.backup.purges import KEY, RETENTION, confirm, request_purge, values
from harness.backup.site import Site, unreachable
from harness.backup.takeover import (
    LATER_WRITES,
    UNREACHABLE_TARGET,
    UNREADABLE_BACKUPS,
    digest_of,
    losses,
    wait_announced,
)
from harness.backup.witnesses import unwitnessed
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.command import cli_json
from harness.consistency import checks
from harness.erasure.cluster import PATTERN, status
from harness.process import preload
from harness.settings import reload

NOTES = json.dumps({"ward": "east"}, separators=(",", ":"))
EMPTY = "has none of the backups"
OPERATORS = ["failover", "approver"]


@pytest.fixture
def site(tmp_path, request):
    """One voter and some standbys, with subjects, the default grace period, and the administrators app and root."""
    made = Site(tmp_path, standbys=getattr(request, "param", 1))
    nodes = list(made.nodes)
    for node in nodes:
        node.subjects, node.grace_period_ms, node.administrators = [PATTERN], None, ["root", "app"]
        node.cluster_config = lambda plain=node.cluster_config: {**plain(), "consistency_check_interval": "1s"}
    made.cluster.pki.client("root")
    made.standbys = nodes[1:]
    yield made
    made.cluster.nodes = nodes
    made.close()


def stop_standbys(site):
    """They miss all later changes, and commands go to the voter."""
    index = failover.step(site.first, "Status").applied_index
    for node in site.standbys:
        wait_for(lambda node=node: failover.step(node, "Status").applied_index >= index, f"{node.name} to catch up")
        assert node.stop() == 0
    site.cluster.nodes = [site.first]


def start_standbys(site):
    """After the voter is lost. Commands then go to them."""
    site.cluster.nodes = site.standbys
    for node in site.standbys:
        node.start()
    failover.wait_leaderless(site.standbys)
    wait_for(lambda: "running cluster" not in (dry_run(site)["obstacle"] or ""), "the last heartbeat to time out")


def promote(site, *options, client="failover"):
    return site.cluster.strongroom("cluster", "promote", *options, client=client, check=False)


def promote_without_later_writes(site, client="failover"):
    """Accepts that loss. A standby that has restarted may have it only because it has not applied its whole log."""
    done = promote(site, client=client)
    return promote(site, "--accept", digest_of(done, LATER_WRITES), client=client) if losses(done) else done


def dry_run(site):
    return failover.promote(site.cluster, "--dry-run")


def compare_members(cluster):
    """A check that fails raises an alarm, which stops writes. The first that passes may have begun earlier."""
    passed = checks(cluster)
    wait_for(lambda: checks(cluster) >= passed + 2, "two consistency checks")
    cluster.put("bed/7", "taken")


def merge_entries(cluster):
    return [entry["detail"] for entry in audited.search(cluster) if entry["operation"] == "restore.merge"]


@pytest.mark.parametrize("site", [2], indirect=True)
def test_every_member_has_the_changes_that_were_backed_up_later(site):
    cluster = site.cluster
    audited.configure(site.nodes)
    site.run()
    run(
        cluster,
        "user add leaver --no-password",
        "user add stayer --no-password",
        *(f"put person/{i}/notes {NOTES}" for i in range(1, 6)),
    )
    before = cluster.revision()
    hide(cluster, 3)
    hide(cluster, 4)
    stop_standbys(site)

    unwitnessed(
        cluster,
        "pending cancel person/3/ --reason mistake",
        "hold place person/4/ --case claim --reason case",
        "user delete leaver",
        "index create ward --keys person/*/notes --field $.ward",
    )
    hide(cluster, 1, "--wait 0")
    erase(cluster, 2)
    back_up_changes(cluster)
    old = site.first.stored_cluster_id()
    site.first.kill()
    start_standbys(site)
    plan = dry_run(site)
    assert plan["merged"] == 8 and [LATER_WRITES in loss["text"] for loss in plan["losses"]] == [True]
    assert failover.promote(cluster)["merged"] == 8

    def assert_has_the_changes(new):
        assert (users(new), holds(new), hidden(new), new.get("mark")) == (["stayer"], ["person/4/"], [1], "")
        assert readable(new) == readable(new, revision=before) == [3, 4, 5]
        wait_for(lambda: cli_json(new, "index", "list")[0]["state"] == "ready", "the index")
        assert sorted(one["key"] for one in cli_json(new, "find", "ward", "east")) == [
            f"person/{i}/notes" for i in (3, 4, 5)
        ]
        audited.verify(new)

    assert_has_the_changes(cluster)
    assert sum(old in detail for detail in merge_entries(cluster)) == 8
    compare_members(cluster)

    # Each member applies the entry again, or has flushed it.
    failover.lose(site.standbys)
    cluster.start()
    assert_has_the_changes(cluster)
    compare_members(cluster)

    site.back_up(cluster)
    wait_announced(site.target, f"{site.standbys[0].status().header.cluster_id:016x}")
    failover.lose(site.standbys)
    assert_has_the_changes(site.restored())


def test_a_unique_index_that_was_redefined_still_rejects_duplicates(site):
    cluster, create = site.cluster, "index create badge --keys staff/* --field $.badge --unique"
    site.run()
    run(cluster, 'put staff/1 {"badge":"a"}', create)
    stop_standbys(site)
    unwitnessed(cluster, "index drop badge")
    unwitnessed(cluster, f"pending confirm {cli_json(cluster, 'pending', 'list')[0]['id']}", client="root")
    wait_for(lambda: not cli_json(cluster, "index", "list"), "the drop")
    unwitnessed(cluster, create + " --ignore-case")
    back_up_changes(cluster)
    site.first.kill()
    start_standbys(site)
    done = promote_without_later_writes(site)  # the later definition is omitted
    assert done.returncode == 1 and "unique index badge is not enforced" in done.stderr, done.stderr
    cluster.wait_ready()
    assert cluster.strongroom("put", "staff/2", '{"badge":"a"}', check=False).returncode == 4


def test_a_later_policy_takes_effect_and_its_targets_are_read(site):
    cluster = site.cluster
    site.run()
    run(cluster, "user add leaver --no-password", "put staff/1/notes a")
    stop_standbys(site)
    second = site.add_target("second")
    cluster.apply_policy(
        {
            "erasure.subjects": [PATTERN, "staff/*/"],
            "audit.enabled": True,
            "backup.targets": site.first.backup["targets"],
        }
    )
    back_up_changes(cluster)
    with unreachable(site.target):
        unwitnessed(cluster, "user delete leaver")
        run(cluster, "erase staff/1/ --reason request --yes --wait 0")
        run(cluster, "pending confirm staff/1/ --reason checked --yes --wait 0", client="root")
        assert not status(site.first).hidden and cluster.get("staff/1/notes") == ""
        back_up_changes(cluster, slice(1, None))
        site.first.kill()
    start_standbys(site)
    with unreachable(second):
        second.mkdir()  # as if it were not mounted
        assert [EMPTY in loss for loss in losses(promote(site)) if LATER_WRITES not in loss] == [True]
        second.rmdir()
    failover.promote(cluster)
    assert (users(cluster), cluster.get("staff/1/notes")) == ([], "")
    assert any("sets=erasure" in detail for detail in merge_entries(cluster))


def test_a_purge_waits_for_the_standbys_and_a_lagging_one_repeats_it(site):
    cluster, [standby] = site.cluster, site.standbys
    site.run()
    cluster.apply_policy(RETENTION)
    run(cluster, f"put {KEY} misfiled")
    stop_standbys(site)
    stale = shutil.copytree(standby.data_dir, site.path / "stale")
    run(cluster, f"put {KEY} correct")
    assert "decided, but not yet at the region" in confirm(cluster, request_purge(cluster), check=False).stderr
    back_up_changes(cluster)
    assert values(cluster) == ["correct", "misfiled"]

    standby.start()
    wait_for(lambda: values(cluster) == ["correct"], "the purge")
    back_up_changes(cluster)
    site.first.kill()
    standby.kill()
    shutil.rmtree(standby.data_dir)
    stale.rename(standby.data_dir)
    start_standbys(site)
    failover.promote(cluster)
    assert (values(cluster), cluster.get(KEY), cli_json(cluster, "pending", "list")) == ([], "", [])


def test_a_target_that_cannot_be_read_needs_consent(site):
    cluster = site.cluster
    audited.configure(site.nodes)
    site.run()
    stop_standbys(site)
    site.first.kill()
    start_standbys(site)
    with unreachable(site.target):
        assert [UNREACHABLE_TARGET in loss["text"] for loss in dry_run(site)["losses"]][:1] == [True]
        assert "need your consent" in promote(site, "--dry-run").stdout
        rejected = promote(site)
        assert not failover.step(site.standbys[0], "Status").detached
        assert "are not those" in promote(site, "--accept", "0" * 12).stderr

        site.target.mkdir()  # as if it were not mounted, which is another loss
        assert EMPTY in losses(promote(site))[0]
        site.target.rmdir()

        done = promote(site, "--accept", digest_of(rejected, UNREACHABLE_TARGET, LATER_WRITES))
        assert done.returncode == 0, done.stderr
    assert any(UNREACHABLE_TARGET in detail for detail in merge_entries(cluster))


def test_a_corrupt_later_backup_is_a_loss_and_the_others_are_merged(site):
    cluster = site.cluster
    site.run()
    stop_standbys(site)
    unwitnessed(cluster, "hold place person/1/ --allow-empty --case claim --reason case")
    back_up_changes(cluster)
    earlier = set(site.target.glob("*/incremental/*.sra"))
    unwitnessed(cluster, "hold place person/2/ --allow-empty --case claim --reason case")
    back_up_changes(cluster)
    site.first.kill()
    start_standbys(site)
    for archive in set(site.target.glob("*/incremental/*.sra")) - earlier:
        archive.unlink()
    failover.promote(cluster, loss=UNREADABLE_BACKUPS)
    assert holds(cluster) == ["person/1/"]


def test_the_changes_before_an_unreadable_full_backup_are_merged(site):
    cluster = site.cluster
    site.run()
    stop_standbys(site)
    unwitnessed(cluster, "hold place person/1/ --allow-empty --case claim --reason case")
    back_up_changes(cluster)
    earlier = set(site.target.glob("*/full/*.srm"))
    run(cluster, "key rotate backup")
    wait_for(lambda: set(site.target.glob("*/full/*.srm")) - earlier, "a full backup with the new secret")
    site.first.kill()
    start_standbys(site)
    failover.promote(cluster, loss=UNREADABLE_BACKUPS)
    assert holds(cluster) == ["person/1/"]


def log_in(node, name, password):
    with node.channel() as channel:
        request = rpc_pb2.AuthenticateRequest(name=name, password=password)
        return rpc_pb2_grpc.AuthStub(channel).Authenticate(request, timeout=WAIT_TIMEOUT_S).token


def is_valid(node, token):
    with node.channel() as channel:
        try:
            rpc_pb2_grpc.KVStub(channel).Range(
                rpc_pb2.RangeRequest(key=b"bed/7"), metadata=[("token", token)], timeout=WAIT_TIMEOUT_S
            )
        except grpc.RpcError as error:
            assert error.code() == grpc.StatusCode.UNAUTHENTICATED
            return False
        return True


def test_a_later_password_or_deletion_ends_the_sessions_of_that_user(site):
    cluster, names, password = site.cluster, ("changed", "deleted", "unchanged"), "old-password-123456"
    site.run()
    run(
        cluster,
        "role add root",
        "user add root --no-password",
        "user add app --no-password",
        "user grant-role root root",
        "user grant-role app root",
        "role add beds",
        "role grant-permission beds read bed/ --prefix",
    )
    for name in names:
        cluster.etcdctl("user", "add", f"{name}:{password}")
        run(cluster, f"user grant-role {name} beds")
    run(cluster, "auth enable")
    tokens = [log_in(site.first, name, password) for name in names]
    stop_standbys(site)
    cluster.etcdctl("user", "passwd", "changed", "--interactive=false", stdin="new-password-654321\n")
    unwitnessed(cluster, "user delete deleted")
    back_up_changes(cluster)
    site.first.kill()
    start_standbys(site)
    failover.promote(cluster)
    run(cluster, "user add deleted --no-password", "user grant-role deleted beds")
    assert [is_valid(site.standbys[0], token) for token in tokens] == [False, False, True]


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
    with unreachable(site.target), standby.channel(client="failover") as operator:
        assert read_backups(operator, run_id=1).result().losses
        assert failover.call(standby, "Detach", failover.new_decision([standby]), approver="root").detached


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
    # Each read of this target fails after 3 s, and the command abandons a step after 2.5 s.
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


def test_a_loss_after_the_consent_is_reported(site):
    [standby] = site.standbys
    site.run()
    stop_standbys(site)
    site.first.kill()
    start_standbys(site)
    decision = failover.new_decision([standby])
    failover.call(standby, "Detach", decision)
    failover.call(standby, "Decide", decision)
    shutil.rmtree(site.target)
    failover.execute(standby, decision)
    done = promote(site)
    assert done.returncode == 0 and UNREACHABLE_TARGET in done.stderr


def test_a_promotion_names_the_subject_of_a_merged_date(site):
    audited.configure(site.cluster.nodes)
    site.run()
    run(site.cluster, "put person/1/notes a")
    stop_standbys(site)
    unwitnessed(site.cluster, "retention set person/1/ --until 2151-03-14 --reason child")
    back_up_changes(site.cluster)
    site.first.kill()
    start_standbys(site)
    failover.promote(site.cluster)
    [entry] = audited.search(site.cluster, "--operation", "restore.merge", "--key", "person/1/notes")
    assert "sets=retain_until" in entry["detail"] and "app" in entry["detail"]


def test_a_promotion_keeps_the_date_of_a_subject_without_a_key_or_warns(site):
    """The standby can derive the key of staff/1/. An erasure replaces the epoch key before staff/2/ gets its key."""
    cluster = site.cluster
    audited.configure(cluster.nodes)
    site.run()
    run(cluster, "put staff/1/notes legacy", "put staff/2/notes legacy")
    cluster.apply_policy({"erasure.subjects": [PATTERN, "staff/*/"]})
    stop_standbys(site)
    run(cluster, "put staff/1/letter new", "put person/1/notes a")
    erase(cluster, 1)
    cluster.put("staff/2/letter", "new")
    unwitnessed(cluster, *(f"retention set staff/{i}/ --until 2151-03-14 --reason claim" for i in (1, 2)))
    back_up_changes(cluster)
    site.first.kill()
    start_standbys(site)
    done = promote_without_later_writes(site)
    assert done.returncode == 1 and "1 later changes from the backups had no effect" in done.stderr, done.stderr
    assert sum("not_set=other_key" in detail for detail in merge_entries(cluster)) == 1
    assert site.standbys[0].stop() == 0
    cluster.start()
    assert "2151-03-14" in cluster.strongroom("retention", "show", "staff/1/").stdout
    assert "a takeover lost its date" in cluster.strongroom("retention", "show", "staff/2/").stdout


def test_a_dry_run_counts_the_backups_that_no_heartbeat_shows(site):
    site.run()
    stop_standbys(site)
    run(site.cluster, "put bed/1 free", "put bed/2 free")
    site.back_up(site.cluster)
    revision = site.cluster.revision()
    site.first.kill()
    shutil.rmtree(site.target / "heartbeats")
    start_standbys(site)
    plan = dry_run(site)
    assert plan["backup_revision"] == revision and plan["lost_revisions"] >= 2
