# SPDX-License-Identifier: Apache-2.0
"""The cluster owns its policy: no node's file changes it, and no single administrator weakens it."""

import contextlib
import copy
import json
import re
import shutil
import time

import grpc
import pytest
import yaml

from harness import messages as m, policy
from harness.admin import metric, page, wait_unready
from harness.alerts import RULES, promtool
from harness.audit import cluster as audited
from harness.audit.report import Report
from harness.auth.pending import pending_effects
from harness.auth.tls import connect
from harness.auth.users import run_confirmed
from harness.backup.remainders import discard, superseded, wait_inherited
from harness.backup.restore import BackedUpCluster, listing
from harness.backup.takeover import losses
from harness.cluster import WAIT_TIMEOUT_S, Cluster, nested, to_yaml, wait_for
from harness.command import cli_json
from harness.erasure.cluster import PATTERN
from harness.failover import lose, promote
from harness.runbook import Runbook
from harness.settings import reload

AUTH = {"required": True, "password_min_length": 12, "password_min_classes": 3}
WEAKEST = {
    "auth.max_login_attempts": 0,
    "erasure.grace_period": 0,
    "storage.history_retention": "1s",
    "client.share_percent": 0,
    "encryption.data_key.max_age": 0,
    "auth.required": True,
    "auth.client_certificates": "optional",
}


def protect(cluster):
    """Starts the cluster with the administrators root and officer, and all protections."""
    for name in ("root", "officer"):
        cluster.pki.client(name)
    cluster.auth, cluster.caller = AUTH, "root"
    cluster.top_level["access"] = {
        "users": [{"name": "root", "roles": ["care"]}],
        "roles": [{"name": "care", "readwrite": ["person/"]}],
    }
    for node in cluster.nodes:
        node.administrators, node.subjects, node.grace_period_ms = ["root", "officer"], [PATTERN], None
    audited.configure(cluster.nodes)
    cluster.start()


@pytest.fixture
def protected(tmp_path):
    made = BackedUpCluster(tmp_path)
    made.policy_options = []
    try:
        protect(made.cluster)
        yield made
    finally:
        made.cluster.close()


def run(cluster, *words, client="root", **options):
    return cli_json(cluster, *map(str, words), client=client, **options)


def error_of(cluster, *words, client="root", **options):
    done = cluster.strongroom(*map(str, words), client=client, check=False, **options)
    assert done.returncode != 0, done.stdout
    return done.stderr


def shown(cluster, *words, **options):
    return run(cluster, "policy", "show", *words, **options)[0]


def edited(cluster, settings):
    """Returns a file with the cluster's policy and these settings. None removes one."""
    wanted = policy.parse(cluster.strongroom("policy", "show", client=cluster.caller).stdout)
    for name, value in settings.items():
        policy.pop(wanted, name)
        nested({} if value is None else {name: value}, wanted)
    path = cluster.dir / "edited.yaml"
    path.write_text(json.dumps(wanted))
    return path


def revoke_a_certificate(cluster):
    """Revokes a new certificate, leaves the list in no node's file, and returns its TLS context."""
    cluster.pki.client("stolen")
    context, node = cluster.tls_context("stolen", alpn=()), cluster.nodes[0]
    assert connect(context, node.client_port)
    cluster.pki.make("revoke", cluster.pki.path("stolen.crt"))
    reload(node, {"client.tls.crl": cluster.pki.path("ca.crl")}, client="root")
    wait_for(lambda: not any(connect(context, node.client_port) for node in cluster.nodes), "the revocation")
    reload(node, {}, client="root")
    return context


def test_the_weakest_node_changes_no_rule_as_the_leader(protected):
    cluster = protected.cluster
    first = run(cluster, "put", "person/1/allergy", "none")[0]["revision"]
    for value in ("peanuts", "penicillin"):
        run(cluster, "put", "person/1/allergy", value)
    before = shown(cluster)
    stolen = revoke_a_certificate(cluster)
    for i, node in enumerate(cluster.nodes):
        assert node.stop() == 0
        node.policy_path.write_text(to_yaml(nested(WEAKEST)) + "\n")
        if i == 0:  # no policy file at all
            node.config_path.write_text(re.sub(r" *initial_policy: .*\n", "", node.config_path.read_text()))
        node.start()
        wait_for(node.status, f"{node.name} to start")
        cluster.wait_caught_up()
        run(cluster, "cluster", "move-leader", node.name)
        assert cluster.wait_leader() is node
        run(cluster, "backup", "create", nodes=[node])  # it has the targets, and its controller has had its turn

        here = {"nodes": [node]}
        assert shown(cluster, "--local", **here) == before and metric(node, "policy_version") == 1
        assert "at least 12" in error_of(cluster, "user", "add", "weak", env={"STRONGROOM_NEW_PASSWORD": "abc"}, **here)
        assert "auth.required" in error_of(cluster, "auth", "disable", **here)
        assert "user name is empty" in error_of(cluster, "get", "person/1/allergy", client="app", **here)
        assert "cluster.administrators" in error_of(cluster, "backup", "create", client="app", **here)
        for context in (stolen, cluster.tls_context(alpn=(), certificate=False)):
            assert not connect(context, node.client_port)
        since = audited.now()
        assert (
            cluster.strongroom("get", "person/1/allergy", "--revision", str(first), client="root", **here).stdout
            == "none"
        )
        assert audited.search(cluster, "--reads", "--key", "person/1/allergy", "--since", since, client="root")
        run(cluster, "put", f"person/x{i}/a", "b", **here)
        run(cluster, "erase", f"person/x{i}/", "--reason", "test", "--yes", **here)
        assert run(cluster, "pending", "list")[i]["left_ms"] > 6 * 86400000


def test_a_rebuilt_node_never_follows_its_initial_policy(protected):
    cluster = protected.cluster
    node, *up = cluster.nodes
    cluster.pki.client("successor")
    [result] = run(cluster, "policy", "apply", edited(cluster, {"cluster.administrators": ["root", "successor"]}))
    run(cluster, "pending", "confirm", result["pending_id"], client="officer")
    assert node.stop() == 0
    cluster.strongroom("node", "rebuild", "--config", node.config_path, client="root", nodes=up)
    with node.channel(client="officer") as channel:
        node.start()

        def is_denied():
            with pytest.raises(grpc.RpcError) as rejected:
                channel.unary_unary("/strongroom.v1.Node/Seal")(b"", timeout=WAIT_TIMEOUT_S, wait_for_ready=True)
            return rejected.value.code() == grpc.StatusCode.PERMISSION_DENIED

        wait_for(is_denied, "the node to have the current policy")


def firing(node, tmp_path, kinds):
    """Asserts that the node's metrics fire StrongroomActionPending for exactly these kinds."""
    wait_for(lambda: node.cluster.can_read(node), f"{node.name} to apply what another node has acknowledged")
    samples = re.findall(r"(?m)^(strongroom_(?:pending_actions|node_info))\{(.*)\} (\S+)$", page(node, "metrics"))
    (tmp_path / "alert").write_text(
        json.dumps(
            {
                "rule_files": [str(RULES)],
                "tests": [
                    {
                        "interval": "1m",
                        "input_series": [
                            {"series": f'{name}{{job="s",instance="i",{labels}}}', "values": f"{value}x2"}
                            for name, labels, value in samples
                        ],
                        "promql_expr_test": [
                            {
                                "expr": 'count by (kind) (ALERTS{alertstate="firing", alertname="StrongroomActionPending"})',
                                "eval_time": "1m",
                                "exp_samples": [{"labels": f'{{kind="{kind}"}}', "value": 1} for kind in kinds],
                            }
                        ],
                    }
                ],
            }
        )
    )
    promtool("test", "rules", tmp_path / "alert")


@pytest.mark.skipif(
    shutil.which("promtool") is None, reason="no promtool: deploy/dependencies --part cluster installs it"
)
def test_one_stolen_certificate_weakens_nothing_and_fires_an_alert(protected, tmp_path):
    cluster = protected.cluster
    node = cluster.wait_leader()
    run(cluster, "put", "person/1/allergy", "penicillin")
    cluster.strongroom("key", "generate", "recovery", "--out", tmp_path / "thief.pub")
    before = shown(cluster)
    firing(node, tmp_path, [])

    for settings in (
        {"erasure.grace_period": "0"},
        {"cluster.administrators": ["root", "officer", "app"]},
        {"cluster.administrators": ["root"]},
        {"cluster.administrators": None},
        {"auth.required": False},
        {"audit": None},
        {"audit.retention": "1s"},
        {"storage.history_retention": "1s"},
        {"backup": None},
        {"backup.recovery_keys": [str(tmp_path / "thief.pub")]},
        {"backup.retention.yearly": 0},
        {"storage.quota_bytes": 1},
        {"encryption.data_key.max_uses": 1},
        {"auth.client_certificates": "optional"},
        {"storage.retention": [{"keys": "person/", "period": "1s"}]},
        {"auth.password_min_length": 20, "auth.password_min_classes": 0},
    ):
        [result] = run(cluster, "policy", "apply", edited(cluster, settings))
        assert "other than its requester" in error_of(cluster, "pending", "confirm", result["pending_id"])
        assert shown(cluster) == before, settings
    # The role root makes no second administrator.
    run(cluster, "user", "add", "app", "--no-password")
    run_confirmed(cluster, "user", "grant-role", "app", "root")
    assert "cluster.administrators" in error_of(cluster, "pending", "confirm", result["pending_id"], client="app")
    firing(node, tmp_path, ["policy"])
    report = Report(cluster, client="root")
    report.expect_event("grants", "Pending actions wait")
    report.expect("privileges", "not met", "The holder of the CA key can act as these administrators")

    run(cluster, "erase", "person/1/", "--reason", "theft", "--yes")
    for client in ("root", "app"):
        error_of(cluster, "pending", "confirm", "person/1/", "--reason", "theft", "--yes", client=client)
    firing(node, tmp_path, ["erasure", "policy"])

    actions = run(cluster, "pending", "list", client="officer")
    assert [(action["kind"], action["requester"]) for action in actions] == [("policy", "root"), ("erasure", "root")]
    for action in actions:
        run(cluster, "pending", "cancel", action["id"], "--reason", "stolen", client="officer")
    assert cluster.get("person/1/allergy") == "penicillin" and shown(cluster) == before
    firing(node, tmp_path, [])
    request = audited.search(cluster, "--operation", "pending.request", client="root")[0]
    assert 'weakens="erasure.grace_period: 7d -> 0"' in request["detail"]


def test_applying_is_declarative_idempotent_and_audited(protected):
    cluster = protected.cluster
    path = cluster.dir / "wanted.yaml"
    Runbook(
        cluster,
        "policy",
        None,
        POLICY=path,
        STRONGROOM_CERT=cluster.pki.path("root.crt"),
        STRONGROOM_KEY=cluster.pki.path("root.key"),
    ).run()
    assert run(cluster, "policy", "apply", cluster.nodes[0].policy_path) == [
        {"version": 1, "changed": False, "changes": []}
    ]

    path = edited(cluster, {"auth.password_min_length": 14, "audit.read_prefixes": ["person/", 'a "b": #c']})
    done = cluster.strongroom("policy", "diff", path, client="root", check=False)
    assert (done.returncode, done.stdout) == (
        4,
        '~ auth.password_min_length: 12 -> 14\n+ audit.read_prefixes: "a \\"b\\": #c"\n',
    )
    assert [run(cluster, "policy", "apply", path)[0]["changed"] for _ in range(2)] == [True, False]
    assert (
        yaml.safe_load(cluster.strongroom("policy", "show", client="root").stdout)["audit"]["read_prefixes"][1]
        == 'a "b": #c'
    )
    assert any(
        'changes="auth.password_min_length: 12 -> 14"' in entry["detail"]
        for entry in audited.search(cluster, "--operation", "policy.apply", client="root")
    )

    for settings, text in (
        ({"auth.password_min_length": 20, "auth.token_max_age": "soon"}, "auth.token_max_age: must be"),
        ({"data_dir": "/x"}, "belongs in each node's file"),
        ({"auth.password_min_length": 20, "erasure.subjects": None}, "cannot be removed"),
    ):
        assert text in error_of(cluster, "policy", "apply", edited(cluster, settings))
    assert shown(cluster)["version"] == 2

    path = edited(cluster, {"auth.password_min_length": 8})
    pending = run(cluster, "policy", "apply", path)[0]["pending_id"]
    assert run(cluster, "policy", "apply", path)[0]["pending_id"] == pending
    run(cluster, "pending", "confirm", pending, client="officer")
    # The command waits only for the node that it called.
    wait_for(lambda: all(node.policy_version() == 3 for node in cluster.nodes), "all nodes to follow the policy")
    run(cluster, "user", "add", "anna", env={"STRONGROOM_NEW_PASSWORD": "xK3-vvq9z"})

    leader, follower = cluster.wait_leader(), cluster.followers()
    for node in follower:
        node.kill()
    assert shown(cluster, "--local", nodes=[leader])["version"] == 3


def test_the_node_validates_targets_like_the_command(protected):
    """One target that cannot be opened would stop the backups to all."""
    cluster = protected.cluster
    settings = {
        **shown(cluster)["settings"],
        "backup.targets[1].name": "second",
        "backup.targets[1].url": "s3://bucket",
        "backup.targets[1].acl": "public-read",
    }
    request = m.PolicyApplyRequest(settings=[{"path": path, "value": value} for path, value in settings.items()])
    with cluster.nodes[0].channel(client="root") as channel, pytest.raises(grpc.RpcError, match="acl: must be"):
        channel.unary_unary("/strongroom.v1.Policy/Apply")(request.SerializeToString(), timeout=WAIT_TIMEOUT_S)


def test_the_shown_policy_can_be_applied_with_any_character(one_node):
    one_node.start()
    path = edited(one_node, {"audit.read_prefixes": ["PREFIX"], "audit.enabled": True})
    path.write_text(path.read_text().replace("PREFIX", r"\U00020BB7\u7530\u00E9\x7F\t\\/"))
    assert run(one_node, "policy", "apply", path, client="app")[0]["changed"]
    path.write_text(one_node.strongroom("policy", "show").stdout)
    assert run(one_node, "policy", "apply", path, client="app")[0]["changes"] == []


@pytest.mark.parametrize("level, version, ending", [(1, 2, "pending.expire"), (2, 1, "pending.timeout")])
def test_an_unconfirmed_weakening_takes_effect_only_below_level_2(one_node, level, version, ending):
    node = one_node.nodes[0]
    node.grace_period_ms, node.max_feature_level = 2000, level
    audited.configure([node])
    one_node.start()
    assert (
        run(one_node, "policy", "apply", edited(one_node, {"audit.read_prefixes": None}), client="app")[0]["pending_id"]
        == 1
    )
    wait_for(lambda: not run(one_node, "pending", "list", client="app"), "the grace period to end")
    wait_for(lambda: metric(node, "policy_version") == version, f"version {version}")
    request, expiry = audited.search(one_node, "--operation", "pending")
    assert (request["operation"], expiry["operation"]) == ("pending.request", ending)
    assert 'requester="app"' in expiry["detail"]
    assert ("audit.read_prefixes: person/ -> none" in expiry["detail"]) == (level == 1)


def test_a_promotion_restarts_the_grace_period(tmp_path):
    """The standby's log may lack a cancellation, so the administrators get the entire period to repeat it."""
    with contextlib.closing(Cluster(tmp_path, 1, standbys=1)) as cluster:
        primary, standby = cluster.nodes
        protect(cluster)
        before = shown(cluster)
        pending = run(cluster, "policy", "apply", edited(cluster, {"auth.password_min_length": 8}))[0]["pending_id"]

        def elapsed_ms(node):
            [action] = run(cluster, "pending", "list", nodes=[node])
            assert (action["id"], action["requester"]) == (pending, "root")
            return 7 * 86400000 - action["left_ms"]

        wait_for(lambda: elapsed_ms(primary), "the leader to commit the elapsed time")
        cluster.wait_caught_up()
        run(cluster, "put", "after", "that")
        wait_for(
            lambda: cluster.strongroom("get", "after", "--stale", nodes=[standby], client="root", check=False).stdout,
            "the standby to apply the elapsed time",
        )
        lose([primary])
        started = time.monotonic()
        promote(cluster, "--i-know-they-are-gone")
        cluster.nodes = [standby]
        cluster.wait_ready()
        assert elapsed_ms(standby) <= (time.monotonic() - started) * 1000
        assert shown(cluster) == before
        wait_for(lambda: elapsed_ms(standby), "the new leader to count")
        run(cluster, "pending", "confirm", pending, client="officer")
        assert shown(cluster)["settings"]["auth.password_min_length"] == "8"


def test_a_pending_policy_is_a_finding_and_its_cancellation_is_reported(one_node):
    node = one_node.nodes[0]
    node.grace_period_ms = 86400000
    node.write_config()
    one_node.start()
    assert ("action_pending", "1") not in one_node.findings()
    for _ in range(2):
        done = one_node.strongroom("policy", "apply", edited(one_node, {"auth.max_login_attempts": 0}))
        assert "pending confirm 1" in done.stdout and "canceled" not in done.stderr
    assert ("action_pending", "1") in one_node.findings()
    assert "canceled the pending policy 1" in one_node.strongroom("policy", "apply", edited(one_node, {})).stderr
    assert ("action_pending", "1") not in one_node.findings()


def test_a_node_file_may_not_have_a_key_of_the_policy(one_node):
    node = one_node.nodes[0]
    node.config_path.write_text(node.config_path.read_text() + "auth: {required: true}\n")
    assert "auth: belongs in the policy" in node.run_once("--check").stderr


def test_initial_members_need_the_same_policy(tmp_path):
    cluster = Cluster(tmp_path, 2)
    try:
        strong, weak = cluster.nodes
        audited.configure([strong])
        for node in cluster.nodes:
            node.start()
        for node in cluster.nodes:
            wait_unready(node, "cluster.initial_policy differs")
        weak.kill()
        audited.configure([weak])
        weak.start()
        cluster.wait_ready()
        assert shown(cluster, client="app")["version"] == 1
    finally:
        cluster.close()


def test_a_restore_has_the_newest_policy(protected):
    cluster = protected.cluster
    node = cluster.nodes[0]
    run(cluster, "backup", "create")
    stolen = revoke_a_certificate(cluster)
    policies = {}
    for length in (13, 14):
        run(cluster, "policy", "apply", edited(cluster, {"auth.password_min_length": length}))
        revision = run(cluster, "put", "k", length)[0]["revision"]
        wait_for(
            lambda: run(cluster, "backup", "status")[0]["targets"][0]["incremental"].get("revision", 0) >= revision,
            "a backup",
        )
        policies[revision] = shown(cluster)
    run(cluster, "policy", "apply", edited(cluster, {"auth.password_min_length": 0}))
    last = run(cluster, "put", "k", "last")[0]["revision"]
    wait_for(
        lambda: run(cluster, "backup", "status")[0]["targets"][0]["incremental"].get("revision", 0) >= last, "a backup"
    )
    old = node.stored_cluster_id()
    protected.end()
    cluster.nodes = [node]

    def restore(*options):
        shutil.rmtree(node.data_dir, ignore_errors=True)
        done = protected.restore("--cluster", old, "--rehearsal", *options)
        assert done.returncode == 0, done.stderr
        node.start()
        cluster.wait_ready()
        assert not connect(stolen, node.client_port)
        result = shown(cluster), [action["kind"] for action in run(cluster, "pending", "list")]
        node.kill()
        return result

    earlier, later = policies
    assert restore() == (policies[later], ["policy"])
    assert restore("--at", earlier) == (policies[later], ["policy"])
    new, pending = restore("--new-policy")
    assert (new["settings"]["auth.password_min_length"], pending) == ("12", [])


def test_a_new_policy_needs_consent_to_unprotect_a_prefix(protected):
    cluster = protected.cluster
    run_confirmed(cluster, "policy", "apply", str(edited(cluster, {"audit.read_prefixes": ["person/", "notes/"]})))
    run(cluster, "backup", "create")
    protected.end()
    done = protected.restore("--rehearsal", "--new-policy")
    [loss] = losses(done)
    assert done.returncode == 1 and 'does not audit reads of "notes/"' in loss


def test_discarding_a_remainder_needs_a_second_administrator(protected):
    cluster = protected.cluster
    node = cluster.nodes[0]
    point = run(cluster, "put", "person/1/allergy", "none")[0]["revision"]
    run(cluster, "backup", "create")
    run(cluster, "put", "person/2/allergy", "penicillin")
    run(cluster, "backup", "create")
    old = node.stored_cluster_id()
    protected.end()
    cluster.nodes = [node]
    done = protected.restore("--at", point)
    assert done.returncode == 0, done.stderr
    node.start()
    cluster.wait_ready()

    def has_keys():
        return any(protected.target.glob(f"subjects/*/{old}-*"))

    pending = discard(cluster, old)["pending_id"]
    [action] = run(cluster, "pending", "list")
    assert (action["id"], action["kind"], action["cluster"]) == (pending, "discard", old) and action[
        "left_ms"
    ] > 6 * 86400000
    assert f"Give up what only the backups of the superseded cluster {old} have" in pending_effects(cluster)
    assert "other than its requester" in error_of(cluster, "pending", "confirm", pending)
    assert has_keys() and superseded(cluster, old)["remainder"] == "records"
    run(cluster, "pending", "confirm", pending, client="officer")
    wait_inherited(cluster, old)
    assert not has_keys()
    assert listing(protected.target / old / "full")


def test_the_operations_of_a_transaction_are_limited_by_the_policy(one_node):
    one_node.start()
    puts = m.TxnRequest(success=[{"request_put": {"key": b"%d" % i}} for i in range(1000)])
    reads = m.TxnRequest(success=[{"request_range": {"key": b"%d" % i}} for i in range(1000)])
    larger = copy.deepcopy(puts)
    larger.success.add().request_put.key = b"more"

    def send(request):
        with one_node.nodes[0].channel() as channel:
            return m.TxnResponse.FromString(
                channel.unary_unary("/etcdserverpb.KV/Txn")(request.SerializeToString(), timeout=WAIT_TIMEOUT_S)
            )

    for request in (puts, reads):
        with pytest.raises(grpc.RpcError, match="too many operations"):
            send(request)
    one_node.apply_policy({"client.max_txn_ops": 1000})
    send(puts)
    assert [response.response_range.count for response in send(reads).responses] == [1] * 1000
    with pytest.raises(grpc.RpcError, match="too many operations"):
        send(larger)
