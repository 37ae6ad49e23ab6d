# SPDX-License-Identifier: Apache-2.0
"""Administration is not access: protected keys need a grant, and a grant needs two administrators."""

import contextlib
import copy
import re
import signal
import time

import grpc
import pytest

from harness import messages as m
from harness.admin import metric, page
from harness.audit.cluster import search
from harness.auth.protected import ACCESS, ProtectedCluster
from harness.cluster import WAIT_TIMEOUT_S, wait_for
from harness.faults.clock import fast_forward, prepare_fast_forward
from harness.settings import configure

DENIED = "permission denied"


@contextlib.contextmanager
def started(directory, size=1, **options):
    with contextlib.closing(ProtectedCluster(directory, size, **options)) as made:
        made.start()
        for key in ("person/1/notes", "person/2/notes", "notes/1"):
            made.run("app", f'put {key} {{"nhs":"{key}"}}')
        yield made


@pytest.fixture
def cluster(tmp_path):
    with started(tmp_path) as made:
        yield made


def watch(channel, **request):
    packed = m.WatchRequest(create_request=request).SerializeToString()
    stream = channel.stream_stream("/etcdserverpb.Watch/Watch", None, m.WatchResponse.FromString)(
        iter([packed]), timeout=WAIT_TIMEOUT_S
    )
    assert not next(stream).canceled
    return stream


def test_root_has_only_the_keys_that_are_not_protected(cluster):
    for line in (
        "get person/1/notes",
        "get notes/1",
        "put person/3/notes x",
        "del notes/1",
        "list p",
        "history person/1/notes",
        "watch notes/1",
        "export --subject person/1/",
    ):
        assert DENIED in cluster.error("root", line), line
    assert DENIED in cluster.etcdctl("endpoint", "hashkv", check=False).stderr
    for key in ("notes", "notes0", "person0", "rota/1"):
        cluster.run("root", f"put {key} x")


def test_an_etcd_snapshot_needs_a_grant_besides_its_role(cluster):
    cluster.run("root", "role add export")
    cluster.agree("user grant-role root export")
    assert DENIED in cluster.etcdctl("snapshot", "save", cluster.dir / "snapshot", check=False).stderr
    cluster.agree("user grant-role root care")
    cluster.etcdctl("snapshot", "save", cluster.dir / "snapshot")


def test_a_grant_waits_and_a_revocation_does_not(cluster):
    node = cluster.nodes[0]
    action = cluster.run("root", "user grant-role rota care")[0]["pending_id"]
    assert f"pending action {action}" in cluster.etcdctl("user", "grant-role", "rota", "care", check=False).stderr
    assert "other than its requester" in cluster.error("root", f"pending confirm {action}")
    node.kill()
    cluster.start()
    assert DENIED in cluster.error("rota", "get notes/1") and metric(node, "access_widened_timestamp_seconds") == 0
    assert "the role has readwrite on person/" in cluster.strongroom("pending", "list", client="officer").stdout

    cluster.run("officer", f"pending confirm {action}")
    assert cluster.run("rota", "get notes/1") and metric(node, "access_widened_timestamp_seconds") > 0
    entry = search(cluster, "--operation", "auth.user_grant", client="root")[-1]
    assert entry["certificate"] == "officer" and "root" in str(entry["detail"])
    cluster.run("officer", "user revoke-role rota care")
    assert DENIED in cluster.error("rota", "get notes/1")


def test_each_way_to_widen_access_waits(cluster):
    for line in (
        "role add strict",
        "role require-attribution strict person/ --prefix",
        "user grant-role app strict",
        "role grant-permission rota read other/ --prefix",
        "role grant-permission care read notes/ --prefix",
    ):
        assert "pending_id" not in cluster.run("root", line)[0], line
    for line in (
        "user grant-role rota root",
        "role grant-permission rota read o --end q",
        "role grant-permission rota erase person/ --prefix",
        "role grant-permission care readwrite notes/ --prefix",
        "role require-attribution strict person/ --prefix --remove",
        "user revoke-role app strict",
        "role delete strict",
        "user passwd app",
    ):
        action = cluster.run("root", line, env={"STRONGROOM_NEW_PASSWORD": "chosen"})[0]["pending_id"]
        cluster.run("officer", f"pending cancel {action}")
    # Only the role root may access the other keys, so only it can give them away.
    assert "pending_id" in cluster.run("officer", "role grant-permission rota read more/ --prefix")[0]


def test_a_thief_cannot_join_a_grant_that_is_being_reviewed(cluster):
    cluster.run("root", "role add research")
    action = cluster.run("deputy", "role grant-permission research read notes/ --prefix")[0]["pending_id"]
    assert "pending_id" in cluster.run("root", "user grant-role rota research")[0]
    cluster.run("officer", f"pending confirm {action}")
    assert DENIED in cluster.error("rota", "get notes/1")


def test_a_thief_cannot_join_what_the_others_will_repair(cluster):
    emptied = {"users": [{"name": "rota", "roles": ["care"]}], "roles": [{"name": "care"}]}
    cluster.run("officer", f"pending cancel {cluster.declare('root', access=emptied)['pending_id']}")
    for line in ("role delete care", "role add care", "user delete app"):
        assert "pending_id" not in cluster.run("root", line)[0]
    for line in ("user grant-role rota care", "user add app"):
        assert "pending_id" in cluster.run("root", line, env={"STRONGROOM_NEW_PASSWORD": "chosen"})[0], line
    assert "pending_id" not in cluster.run("root", "user add unrelated", env={"STRONGROOM_NEW_PASSWORD": "chosen"})[0]


@pytest.mark.parametrize("change", ["user delete app", "user add later --no-password"])
def test_a_waiting_policy_does_only_what_was_requested(cluster, change):
    sections = {
        "access": {**ACCESS, "prune": True},
        "indexes": [{"name": "nhs", "keys": "notes/", "fields": [{"paths": ["$.nhs"]}]}],
    }
    action = cluster.declare("root", **sections)["pending_id"]
    cluster.run("officer", change)
    assert "apply it again" in cluster.error("officer", f"pending confirm {action}")
    again = cluster.declare("root", **sections)["pending_id"]
    assert again != action and cluster.run("officer", f"pending confirm {again}")


def test_a_password_waits_and_can_be_cleared_at_once(cluster):
    login = {"env": {"STRONGROOM_USER": "app", "STRONGROOM_PASSWORD": "chosen"}}
    action = cluster.run("root", "user passwd app", env={"STRONGROOM_NEW_PASSWORD": "chosen"})[0]["pending_id"]
    assert "authentication failed" in cluster.error("rota", "get notes/1", **login)
    with cluster.nodes[0].channel() as channel:
        assert b"argon2" not in channel.unary_unary("/strongroom.v1.Policy/Get")(b"", timeout=WAIT_TIMEOUT_S)
    cluster.run("officer", f"pending confirm {action}")
    assert cluster.run("rota", "get notes/1", **login)
    cluster.run("officer", "user clear-password app")
    assert "authentication failed" in cluster.error("rota", "get notes/1", **login)


def test_an_index_waits_and_shows_its_counts_only_to_readers(cluster):
    cluster.agree("index create nhs --keys person/*/notes --field $.nhs")
    wait_for(lambda: cluster.run("app", "index list")[0]["records"] == 2, "the build")
    assert [cluster.run(name, "index list")[0]["records"] for name in ("root", "officer")] == [None, None]
    assert cluster.run("rota", "index list") == []


def test_the_policy_file_edits_the_same_users_as_the_calls(cluster):
    assert cluster.declare("root", access=ACCESS)["changes"] == []
    wider = copy.deepcopy(ACCESS)
    wider["roles"][1]["read"] = ["notes/"]
    indexes = [{"name": "nhs", "keys": "person/*/notes", "fields": [{"paths": ["$.nhs"]}]}]
    action = cluster.declare("root", access=wider, indexes=indexes)["pending_id"]
    assert cluster.declare("root", access=wider, indexes=indexes)["pending_id"] == action
    assert DENIED in cluster.error("rota", "get notes/1") and cluster.run("root", "index list") == []
    cluster.run("officer", f"pending confirm {action}")
    assert "notes/" in cluster.etcdctl("role", "get", "rota").stdout and cluster.run("rota", "get notes/1")
    wait_for(lambda: cluster.run("app", "index list")[0]["state"] == "ready", "the build")

    cluster.run("root", "user add undeclared --no-password")
    assert "pending_id" not in cluster.declare("officer", access=ACCESS)
    assert DENIED in cluster.error("rota", "get notes/1") and "undeclared" in cluster.etcdctl("user", "list").stdout
    cluster.declare("officer", access={**ACCESS, "prune": True})
    assert cluster.etcdctl("user", "list").stdout.split() == ["app", "root", "rota"]


def test_an_emergency_opens_one_subject_to_one_administrator(cluster):
    cluster.run("officer", "emergency open person/1/ --reason incident-88")
    assert cluster.run("officer", "get person/1/notes")
    for client, line in (
        ("officer", "get person/2/notes"),
        ("officer", "put person/1/notes x"),
        ("root", "get person/1/notes"),
    ):
        assert DENIED in cluster.error(client, line)
    # An index would outlast the access, and could reject the person's writes.
    with cluster.nodes[0].channel(client="officer") as channel:
        index = m.IndexCreateRequest(name="probe", keys="person/1/", fields=[{"paths": ["$.nhs"]}], unique=True)
        channel.unary_unary("/strongroom.v1.Index/Create")(index.SerializeToString(), timeout=WAIT_TIMEOUT_S)
    assert "probe" in cluster.strongroom("pending", "list", client="root").stdout
    assert "emergency" in cluster.strongroom("status", client="root", check=False).stdout
    assert "incident-88" in cluster.strongroom("export", "--subject", "person/1/", client="officer").stdout

    with cluster.nodes[0].channel(client="officer") as channel:
        stream = watch(channel, key=b"person/1/notes")
        cluster.run("root", "emergency close person/1/")
        cluster.run("app", "put person/1/notes later")
        assert next(stream).canceled
    assert metric(cluster.nodes[0], "emergency_accesses") == 1


def test_a_longer_lifetime_revives_no_token(cluster):
    with cluster.nodes[0].channel(client="root") as channel:

        def call(method, request, **options):
            return channel.unary_unary(f"/etcdserverpb.{method}")(
                request.SerializeToString(), timeout=WAIT_TIMEOUT_S, **options
            )

        def read(token):
            call("KV/Range", m.RangeRequest(key=b"rota/1"), metadata=[("token", token)])

        call("Auth/UserAdd", m.AuthUserAddRequest(name="clerk", password="open sesame"))
        cluster.run("root", "user grant-role clerk rota")
        for lifetime in ("auth.token_max_age", "auth.token_idle_timeout"):
            login = call("Auth/Authenticate", m.AuthenticateRequest(name="clerk", password="open sesame"))
            token = m.AuthenticateResponse.FromString(login).token
            cluster.apply_policy({lifetime: "2d"})
            read(token)  # a token that is still valid is kept
            cluster.apply_policy({lifetime: "1s"})
            time.sleep(1.1)  # polling would keep the token from becoming idle
            cluster.apply_policy({lifetime: "2d"})
            with pytest.raises(grpc.RpcError, match="invalid auth token"):
                read(token)


def test_one_administrator_does_not_make_a_subject_due(cluster):
    """The subjects have no retention period. The administrator could confirm the erasure that a routine job requests."""
    soon = time.strftime("%Y-%m-%d", time.gmtime(time.time() + 2 * 86400))
    assert cluster.run("officer", f"retention set person/1/ --until {soon} --reason death")[0]["pending_id"]
    assert not cluster.run("officer", "retention set person/1/ --until 2151-03-14 --reason child")[0]["pending_id"]
    assert not cluster.run("app", f"retention set person/2/ --until {soon} --reason death")[0]["pending_id"]
    # A period for a part of a subject does not make it due either.
    cluster.apply_policy({"storage.retention": [{"keys": "person/*/scans/", "period": "1s"}]})
    cluster.run("app", "put person/3/notes kept")
    assert cluster.run("officer", f"retention set person/3/ --until {soon} --reason death")[0]["pending_id"]


def test_reading_dates_counts_as_reading_subjects(cluster):
    cluster.run("app", "retention set person/1/ --until 2151-03-14 --reason child")
    cluster.apply_policy({"audit.max_subjects_per_hour": 2})
    cluster.run("officer", "retention show person/1/")
    assert 'subjects_read_ratio{identity="officer"} 0.5' in page(cluster.nodes[0], "metrics")


def test_a_rejected_request_cannot_forge_or_hide_details(cluster):
    with cluster.nodes[0].channel(client="root") as channel:
        for value in ("short", "long" * 300):
            request = m.PolicyApplyRequest(settings=[{"path": 'x node=forged "', "value": value}])
            with pytest.raises(grpc.RpcError):
                channel.unary_unary("/strongroom.v1.Policy/Apply")(request.SerializeToString(), timeout=WAIT_TIMEOUT_S)

    def denials():
        return search(cluster, "--operation", "policy.apply", "--denied", client="root")

    wait_for(lambda: len(denials()) == 2, "both entries")
    for entry in denials():
        unquoted = "".join(entry["detail"].split('"')[::2])
        assert re.fullmatch(r"path= value= (reason= )?node=[0-9a-f]{16}", unquoted), entry


def test_the_policy_limits_emergencies(cluster):
    assert "subject" in cluster.error("root", "emergency open person/ --reason all")
    assert "max_duration" in cluster.error("root", "emergency open person/1/ --reason long --for 5h")
    for number in (1, 2, 3):
        cluster.run("root", f"emergency open person/{number}/ --reason short --for 1s")
    wait_for(lambda: not any(one["open"] for one in cluster.run("root", "emergency list")), "the expiry")
    assert DENIED in cluster.error("root", "get person/1/notes")
    assert "max_per_day" in cluster.error("root", "emergency open person/4/ --reason more")
    cluster.apply_policy({"auth.emergency_access.max_duration": 0})
    assert "above 0" in cluster.error("officer", "emergency open person/1/ --reason off")


def test_an_alarm_does_not_keep_a_thief_from_being_revoked(cluster):
    node = cluster.nodes[0]
    cluster.run("root", "identity revoke officer --reason stolen")
    with node.channel() as channel:
        alarm = m.AlarmRequest(action="ACTIVATE", alarm="CORRUPT", memberID=node.status().header.member_id)
        channel.unary_unary("/etcdserverpb.Maintenance/Alarm")(alarm.SerializeToString(), timeout=WAIT_TIMEOUT_S)
    # The revocation closes officer's connections in the background, so a call can fail.
    wait_for(
        lambda: (
            cluster.strongroom(*"identity revoke root --reason stolen".split(), client="officer", check=False)
            and metric(node, "administrators_revoked") == 2
        ),
        "the revocation of the thief",
    )


def test_two_administrators_end_the_right_of_a_revoked_one(cluster):
    for name in ("officer", "deputy"):
        cluster.run(name, "identity revoke root")
    cluster.error("root", "identity revoke officer")
    assert metric(cluster.nodes[0], "administrators_revoked") == 1


def test_the_ca_overrules_a_thief_while_a_third_administrator_is_absent(cluster):
    cluster.run("root", "user grant-role rota care")
    cluster.run("root", "identity revoke officer")
    cluster.pki.make("revoke", cluster.pki.path("root.crt"))
    configure(cluster.nodes[0], {"client.tls.crl": cluster.pki.path("ca.crl")})
    cluster.nodes[0].process.send_signal(signal.SIGHUP)
    wait_for(
        lambda: cluster.strongroom("identity", "reinstate", "officer", client="officer", check=False).returncode == 0,
        "the cluster to record the CA's revocation",
    )
    assert cluster.run("officer", "pending list") == []


def test_due_erasures_of_revoked_identities_are_suspended_and_a_due_grant_expires(tmp_path):
    with contextlib.closing(ProtectedCluster(tmp_path)) as cluster:
        prepare_fast_forward(cluster)
        cluster.start()
        cluster.agree("role grant-permission rota erase person/ --prefix")
        for thief, subject in ("root", "person/1/"), ("rota", "person/2/"):
            cluster.run("app", f"put {subject}notes text")
            cluster.run(thief, f"erase {subject} --reason theft --yes --wait 0")
            cluster.run("officer", f"identity revoke {thief}")
        cluster.run("deputy", "role grant-permission rota read notes/ --prefix")
        with fast_forward(cluster):
            wait_for(
                lambda: (
                    [one.get("state") for one in cluster.run("officer", "pending list")] == ["awaiting_approval"] * 2
                ),
                "the end of the grace period",
            )
        assert cluster.run("app", "get person/1/notes") and cluster.run("app", "get person/2/notes")
        assert "notes/" not in cluster.strongroom("role", "get", "rota", client="officer").stdout


def test_compaction_needs_its_role(cluster):
    assert "needs the role compact" in cluster.etcdctl("compaction", "3", check=False).stderr
    cluster.run("root", "role add compact")
    cluster.agree("user grant-role root compact")
    cluster.etcdctl("compaction", "3")


def test_one_administrator_removes_only_a_dead_node(tmp_path):
    with started(tmp_path, 3) as cluster:
        first, second = cluster.followers()
        assert "too few replicas" in cluster.error("officer", f"member remove {first.name} --force")
        first.kill()
        cluster.untrack(first)
        cluster.wait_member(first.name, up=False)
        here = {"nodes": [cluster.wait_leader()]}
        cluster.run("officer", f"member remove {first.name}", **here)
        assert "too few replicas" in cluster.error("officer", f"member remove {second.name} --force", **here)
        cluster.apply_policy({"cluster.zone_failure_tolerance": 0})
        cluster.run("officer", f"member remove {second.name} --force", **here)


def test_one_administrator_removes_neither_a_zone_nor_the_standbys(tmp_path):
    with started(tmp_path, zones="aabc", standbys=1) as cluster:
        for name in ("n4", "s1"):
            assert "too few replicas" in cluster.error(
                "officer", f"member remove {name} --force", nodes=cluster.primary
            )
        cluster.run("officer", "member remove n1 --force", nodes=cluster.primary[1:])


def test_each_kind_of_read_counts_its_subjects(cluster):
    node = cluster.nodes[0]

    def subjects_read():
        found = re.search(r'^strongroom_subjects_read_ratio\{identity="app"\} (.*)', page(node, "metrics"), re.M)
        return 100 * float(found[1]) if found else 0

    cluster.apply_policy({"audit.max_subjects_per_hour": 100})
    cluster.agree("index create group --keys person/*/a --field $.group --allow-empty")
    wait_for(lambda: cluster.run("app", "index list")[0]["state"] == "ready", "the build")
    with node.channel(client="app") as channel:

        def call(method, request):
            return list(channel.unary_stream(method)(request.SerializeToString(), timeout=WAIT_TIMEOUT_S))

        reads = [
            lambda keys: call("/etcdserverpb.KV/Range", m.RangeRequest(**keys)),
            lambda keys: call("/etcdserverpb.KV/RangeStream", m.RangeRequest(**keys)),
            lambda keys: call(
                "/etcdserverpb.KV/Txn",
                m.TxnRequest(success=[{"request_put": {"key": b"notes/1"}}, {"request_range": keys}]),
            ),
            lambda keys: call("/etcdserverpb.KV/DeleteRange", m.DeleteRangeRequest(prev_kv=True, **keys)),
            lambda keys: call("/strongroom.v1.History/List", m.HistoryRequest(**keys)),
            lambda keys: call("/strongroom.v1.History/Export", m.ExportRequest(**keys)),
            lambda keys: call("/strongroom.v1.History/Changes", m.ChangesRequest(**keys)),
            lambda keys: next(watch(channel, start_revision=1, **keys)),
            lambda keys: cluster.run("app", f"find group {keys['key'].decode()}"),
        ]
        for number, read in enumerate(reads):
            prefix = b"person/group%d-" % number
            call(
                "/etcdserverpb.KV/Txn",
                m.TxnRequest(
                    success=[
                        {"request_put": {"key": b"%s%d/%s" % (prefix, i, name), "value": b'{"group": "%s"}' % prefix}}
                        for i in range(30)
                        for name in (b"a", b"b")
                    ]
                ),
            )
            for _ in range(2):
                read({"key": prefix, "range_end": prefix + b"~"})
            assert subjects_read() == pytest.approx(30 * (number + 1), abs=10), number
    assert "identity exceeds audit.max_subjects_per_hour" in node.log()


def test_reads_that_are_spread_over_the_nodes_add_up(tmp_path):
    with started(tmp_path, 3) as cluster:
        cluster.apply_policy({"audit.max_subjects_per_hour": 10})
        for number in range(3, 9):
            cluster.run("app", f"put person/{number}/notes text")
            cluster.run("app", f"get person/{number}/notes", nodes=[cluster.nodes[number % 3]])
        cluster.error("app", "get person/absent/notes")
        cluster.run("app", "list person/ --limit 2", nodes=cluster.nodes[:1])
        with cluster.nodes[1].channel(client="app") as channel:
            for request in m.PutRequest(key=b"person/9/a"), m.PutRequest(key=b"person/9/a", prev_kv=True):
                channel.unary_unary("/etcdserverpb.KV/Put")(request.SerializeToString(), timeout=WAIT_TIMEOUT_S)
        for node in cluster.nodes:
            wait_for(
                lambda node=node: 'subjects_read_ratio{identity="app"} 0.9\n' in page(node, "metrics"), "nine subjects"
            )
