# SPDX-License-Identifier: Apache-2.0
"""Tests that the audit log, the history, the compliance report, reviews, and monitoring account for identity tokens."""

import json
import re

import pytest

from harness.admin import admin, metric
from harness.audit.report import Report
from harness.cluster import wait_for
from harness.identity.cluster import RULES, TokenCluster
from harness.policy import parse

KEY, JONES, CARERS = "person/1/plan", "oidc:corp:dr-jones", "oidc:corp:* with groups=care"


def put(cluster, key, is_verified):
    end_user = (
        {"strongroom-end-user-token": cluster.issuer.end_user_token()} if is_verified else {"on-behalf-of": JONES}
    )
    return cluster.outcome(
        cluster.issuer.token(), "kv/put", key=key.encode(), value=b"rest", headers={"purpose": "care", **end_user}
    )


def text(cluster, line):
    return cluster.strongroom(*line.split(), client="root", check=False).stdout


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """KEY was written for a verified end user, and then for a claimed one of the same name. root may read it."""
    with TokenCluster(tmp_path_factory.mktemp("evidence")) as made:
        made.agree("user grant-role root care")
        assert [put(made, KEY, True), put(made, KEY, False)] == ["ok", "ok"]
        yield made


# ---- End users ----


@pytest.mark.parametrize(
    "line",
    [
        f"audit search --key {KEY} --writes",
        f"history {KEY} --oldest-first",
        "changes person/1/ --after-revision 1",
        "export --subject person/1/ --no-audit",
    ],
)
def test_json_marks_only_the_verified_end_user(site, line):
    found = sorted(
        (one.get("mod_revision") or one["revision"], one["end_user_verified"])
        for one in site.run("root", line)
        if one.get("on_behalf_of") == JONES
    )
    assert [is_verified for _, is_verified in found] == [True, False]


def test_an_export_of_the_log_keeps_the_mark(site, tmp_path):
    site.run("root", f"audit export {tmp_path}/log")
    found = text(site, f"audit search {tmp_path}/log --key {KEY} --writes")
    assert re.findall(f'on_behalf_of="{JONES}"(.*) purpose=', found) == [" end_user_verified=true", ""]


def test_the_history_has_the_column_verified_only_if_it_is_needed(site):
    assert [line.split()[5] for line in text(site, f"history {KEY}").splitlines()] == ["VERIFIED", "no", "yes"]
    assert text(site, f"history {KEY} --limit 1").split()[4:6] == ["AUTHOR", "ON"]


def test_each_format_of_the_report_marks_the_verified_end_user(site):
    assert [
        row["end_user_verified"] for row in Report(site, "--record", KEY, client="root")["Calls"] if row["on_behalf_of"]
    ] == [True, False]
    assert re.findall(JONES + r" +care +(\w+)", text(site, f"audit report --record {KEY}")) == ["yes", "no"]
    assert re.findall(r"end user verified:</i> (\w+)", text(site, f"audit report --record {KEY} -o html")) == [
        "yes",
        "no",
    ]


def test_the_command_sets_and_lifts_the_rule(site):
    site.run("root", "role require-verified-end-user care person/2/ --prefix")
    assert {"access": "require-verified-end-user", "range": "prefix", "key": "person/2/"} in site.run(
        "root", "role get care"
    )
    assert put(site, "person/2/a", False).startswith("END_USER_REQUIRED") and put(site, "person/2/a", True) == "ok"
    site.agree("role require-verified-end-user care person/2/ --prefix --remove")
    assert put(site, "person/2/a", False) == "ok"


# ---- Who has access ----


def test_the_rules_of_issuers_are_among_the_readers_and_privileges(site):
    report, described = Report(site, client="root"), site.run("root", "auth describe")[0]
    assert [report[title] for title in ("Protected prefixes", "Permissions", "Privileges")] == list(described.values())
    assert [row["readers"] for row in described["protected"]] == [["app", "root", CARERS]] * 2
    assert [row["access"] for row in described["permissions"] if row["user"].endswith("=strict")] == [
        "require-verified-end-user"
    ]
    privileges = {row["source"]: row for row in described["privileges"]}
    assert privileges["role privacy-officer"]["identities"] == ["oidc:corp:* with groups=privacy-officer"]
    assert privileges["auth.issuers"]["identities"] == ["oidc:corp:* with groups=ops"]
    assert set(privileges["cluster.administrators"]["methods"]) - set(privileges["auth.issuers"]["methods"]) == {
        "Node/Seal",
        "Policy/OpenEmergencyAccess",
    }
    assert [(row["name"], row["max_token_lifetime"], row["outage_extension"]) for row in report["Issuers"]] == [
        ("corp", "1 day", "0 s")
    ]
    report.expect("issuers", "not verifiable", "Only the provider of corp")


def test_a_revoked_issuer_has_no_readers(site):
    assert (
        "no issuer is named crop"
        in site.strongroom("identity", "revoke", "oidc:crop:*", "--reason", "x", client="root").stderr
    )
    assert "spelling" not in site.strongroom("identity", "revoke", "oidc:corp:*", "--reason", "x", client="root").stderr
    readers = site.run("root", "auth describe")[0]["protected"][0]["readers"]
    site.agree("identity reinstate oidc:corp:*")
    assert readers == ["app", "root"]


def test_the_report_names_callers_without_a_certificate(site):
    pending = site.run("root", "role grant-permission care erase person/ --prefix")[0]["pending_id"]
    site.call(site.issuer.token("olga", ["ops"]), "strongroom/policy/confirm", id=pending)
    assert site.outcome(site.issuer.token(aud="other"), "kv/range", key=b"a").startswith("TOKEN_REJECTED")
    report = wait_for(
        lambda: (made := Report(site, client="root"))["Rejected identity tokens"] and made, "the entry of the denial"
    )
    assert f"Through rule erase: app, root, and {CARERS}." in report.conclusion("privileges")
    assert "oidc:corp:olga" in report.conclusion("grants")
    assert "1 rejected identity token in the period, by an unidentified client" in report.conclusion("logins")


# ---- Reviews ----


def access_changes(cluster, rules, **sections):
    """Returns the effects of each widening that `policy diff` shows for these rules of the issuer."""
    policy = parse(text(cluster, "policy show")) | sections
    policy["auth"]["issuers"] = [{**cluster.entry, "rules": rules}]
    (cluster.dir / "diff.yaml").write_text(json.dumps(policy))
    changes = json.loads(text(cluster, f"policy diff {cluster.dir}/diff.yaml --json"))["changes"]
    return {one["change"]: one["effects"] for one in changes if one["path"] == "access" and one["weakens"]}


def test_a_pending_permission_shows_the_rules_that_hold_its_role(site):
    pending = site.run("root", "role grant-permission rota read person/ --prefix")[0]["pending_id"]
    listed = text(site, "pending list")
    site.run("root", f"pending cancel {pending}")
    assert re.findall("for the accounts (.*)", listed) == ["oidc:corp:* with groups=rota"]


def test_a_diff_shows_what_a_change_of_rules_permits(site):
    assert access_changes(site, RULES) == {}
    assert access_changes(site, [*RULES, {"claim": "sub", "value": "eve", "roles": ["rota"]}]) == {
        "give the role rota to the accounts oidc:corp:* with sub=eve": ["the role has readwrite on rota/ (prefix)"]
    }
    assert access_changes(site, [rule for rule in RULES if rule["value"] != "rota"]) == {}
    assert list(access_changes(site, [rule for rule in RULES if rule["value"] != "strict"])) == [
        "take a role that requires an end user from accounts of corp"
    ]
    lifted = access_changes(site, RULES, access={"roles": [{"name": "strict"}]})
    assert list(lifted.values()) == [["for the accounts oidc:corp:* with groups=strict"]]


# ---- Outages ----


def test_an_outage_is_reported_and_leaves_the_cluster_healthy(tmp_path):
    def findings(is_failing, keys):
        wait_for(
            lambda: (
                [metric(node, f'issuer_{name}{{issuer="corp"}}') for name in ("fetch_failing", "keys")]
                == [is_failing, keys]
            ),
            "the metrics of the issuer",
        )
        assert admin(node, "/readyz")[0] == 200
        status = cluster.run("root", "status --wait-timeout 1m")[0]  # as in a rolling restart
        return " ".join(one["text"] for one in status["findings"] if one["name"] == "issuer_failing")

    with TokenCluster(tmp_path) as cluster:
        node, (key,) = cluster.nodes[0], cluster.issuer.keys
        cluster.set_issuers({**cluster.entry, "refresh_interval": "1s"})
        cluster.issuer.keys = []
        assert "no usable key" in findings(0, 0)
        cluster.issuer.keys = [key]
        assert findings(0, 1) == ""
        cluster.issuer.status = 503
        assert re.search(r"cannot refresh .* corp: .*\b503\b", findings(1, 1))
        report = Report(cluster, client="root")
        report.expect("issuers", "not met", "corp has had an outage since")
        assert "1 outage began" in report.conclusion("issuers")
        assert "The issuers or their rules were different" in report.conclusion("grants")
        assert (
            cluster.run("root", "audit search --operation policy.set_issuer_keys")
            == report["Keys and outages of issuers"]
        )
        assert "unknown operation" in cluster.error("root", "audit search --operation policy.request_issuer_keys")
