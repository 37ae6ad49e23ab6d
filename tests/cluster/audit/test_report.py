# SPDX-License-Identifier: Apache-2.0
"""Checks each statement of the compliance report against the actual state of the cluster.

The tests share one cluster and one report, and the last ones change the cluster. Other findings are checked by
tests that already create the required state: see the importers of harness/audit/report.py.
"""

import contextlib
import datetime
import hashlib
import html.parser
import json
import os
import pathlib
import re
import socket
import ssl
import subprocess
import time

import pytest
from cryptography import x509

from harness import messages, search
from harness.audit import cluster as audited
from harness.audit.report import Report, report_after_days, wait_report
from harness.audit.report_cluster import RECORD, VALUE, add_users, as_ann, deployment as deployment
from harness.backup.restore import BackedUpCluster
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, Cluster, free_port, wait_for
from harness.command import cli_json
from harness.erasure import cluster as erasing
from harness.install import bootstrap
from harness.settings import configure, reload


def seconds(text):
    return datetime.datetime.fromisoformat(text).timestamp()


@pytest.fixture(scope="module")
def report(deployment):
    def healthy():
        made = Report(deployment.cluster, "--record", RECORD)
        return made.sections["zones"]["result"] == made.sections["restores"]["result"] == "proved" and made

    return wait_for(healthy, "a report in which all members are up")


def date(text):
    """Formats a time from a table as a conclusion does."""
    return f"{text[:10]} {text[11:16]} UTC"


def test_each_conclusion_has_its_names_dates_and_counts(report):
    assert report.not_proved() == {
        "privileges": "not met",
        "retention": "not verifiable",
        "encryption": "not met",
        "standbys": "not met",
    }
    report.expect("privileges", "not met", "fewer than two administrators")
    [restore], [login] = report["Restore tests"], report["Failed logins"]
    for section_id, text in (
        ("access", "Protected: person/. Of 3 users, these can read some or all of it: ann and app."),
        ("record", "by app and ann via app"),
        ("emergency", "No use is recorded"),
        ("grants", "No change is pending."),
        ("privileges", "Through role root: app and root."),
        ("logins", f"1 failed login in the period, by ann via app, on {date(login['time'])}."),
        ("log", "3 of 3 members have the same hash chain"),
        ("retention", "Audit log: 2192 days."),
        ("erasure", "Subjects: person/2/. Complete: 1 of the 1 so far."),
        ("keys", f"due on {date(min(row['due'] for row in report['Keys'] if row['due']))}"),
        ("tls", f"expires on {date(min(row['expires'] for row in report['Certificates']))}"),
        ("restores", f"Target far: on {date(restore['tested'])}, in {restore['duration_ms'] / 1000:g} s."),
        ("zones", "keeps its quorum"),
        ("standbys", "All records would be lost."),
    ):
        assert text in report.conclusion(section_id)


def test_restore_tests_and_key_rotations_become_overdue(deployment, report):
    assert report_after_days(6.9, deployment.cluster).sections["restores"]["result"] == "proved"
    report_after_days(7.1, deployment.cluster).expect(
        "restores", "not met", "No restore test at far has passed in the last 7 days."
    )
    due = {row["member"]: (seconds(row["due"]) - time.time()) / 86400 for row in report["Keys"] if row["key"] == "data"}
    name = min(due, key=due.get)
    report_after_days(due[name] - 0.1, deployment.cluster).expect_no("keys", f"The data key of {name}")
    report_after_days(due[name] + 0.1, deployment.cluster).expect(
        "keys", "not met", f"The data key of {name} is overdue for rotation."
    )


def test_disks_and_backups_need_the_reported_keys(deployment, report):
    assert int(report.report["cluster"], 16) == deployment.nodes[0].status().header.cluster_id
    assert not search.in_directory(deployment.path, {"value": VALUE.encode(), "name": b"unheard-of"})
    rows = {(row["member"], row["key"]): row for row in report["Decryption keys"]}
    assert len(rows) == 6
    for node in deployment.nodes:
        assert rows[node.name, "master"]["source"] == "encryption.master_key.file" and search.data_keys(node)
        assert rows[node.name, "recovery"]["source"] == "policy"
        report.expect("encryption", "not met", f"master key of {node.name} is part of its data disk")
    assert len({row["fingerprint"] for row in rows.values()}) == 4
    assert report.code == 4
    deployment.cluster.strongroom("backup", "test", "--from", deployment.url, "--recovery-key", deployment.key)


def test_the_reported_audit_log_heads_verify(deployment, report):
    report.expect("log", "proved", "intact")
    assert {row["source"] for row in report["Copies"]} == {node.endpoint for node in deployment.nodes}
    for row in report["Copies"]:
        assert row["first"] == 1
        audited.verify(deployment.cluster, "--anchor", row["head"], "--signed-by", row["signed_by"])
    [policy] = report["Policy"]
    assert policy["reads_recorded_below"] == ["person/"] and policy["kept_for_days"] // 365 == 6
    assert "person/" in report["Changes of the audit policy"][0]["detail"]
    assert [row["operation"] for row in report["Changes of the policy, and pending actions"]] == [
        "policy.init",
        "policy.revoke",
        "policy.apply",
    ]


def test_record_accesses_and_failed_logins_are_listed(deployment, report):
    accesses = [row for row in report["Calls"] if row["keys"][0].get("key") == RECORD]
    # The last one is a list across people that has returned the record.
    expected = [("put", "app"), ("range", "ann"), ("range", "app")]
    assert [(row["operation"], row["user"]) for row in accesses] == expected
    assert accesses[0]["revision"] == deployment.written
    assert [(row["user"], row["certificate"]) for row in report["Failed logins"]] == [("ann", "app")]
    since = datetime.datetime.fromtimestamp(deployment.middle, datetime.UTC).isoformat(timespec="milliseconds")
    assert "put" not in [
        row["operation"] for row in Report(deployment.cluster, "--record", RECORD, "--since", since)["Calls"]
    ]
    wider = Report(deployment.cluster, "--prefix", "ward/", "--since", "2001-01-01T00:00:00Z")
    wider.expect("record", "not met", "its readers are unknown")
    wider.expect_no("record", "are recorded")
    assert wider.sections["logins"]["result"] == "proved"  # the cluster did not exist before its audit log
    assert wider.report["since"] == report.report["since"]
    early = Report(deployment.cluster, "--record", RECORD, "--until", since)
    assert (
        "range" not in [row["operation"] for row in early["Calls"] if row["user"] == "ann"]
        and not early["Failed logins"]
    )
    assert accesses[0] in early["Calls"] and "--until" in early.tables["Calls"]["command"]


def test_a_time_or_a_key_range_without_evidence_is_not_proved(deployment, report):
    for option, day, text in (
        ("--until", "2001-01-01", "ends before"),
        ("--since", "2201-01-01", "has not ended"),
        ("--until", "2201-01-01", "has not ended"),
    ):
        outside = Report(deployment.cluster, "--record", RECORD, option, day)
        for section_id in "record", "emergency", "grants", "logins", "log":
            outside.expect(section_id, "not verifiable", text)
    for key in "person/1/", "person/1", "person/":
        Report(deployment.cluster, "--record", key).expect("record", "not verifiable", "were not searched")


def test_the_tested_backup_is_at_the_target(deployment):
    def restore_tests():
        return [
            (one["tested_ms"], one["test_duration_ms"]) for one in cli_json(deployment.cluster, "backup", "list")[0]
        ]

    def undisturbed():
        """The cluster keeps testing its backups, and a later result can replace the reported one."""
        before, made = restore_tests(), Report(deployment.cluster)
        return made.sections["restores"]["result"] == "proved" and before == restore_tests() and (made, before)

    report, tests = wait_for(undisturbed, "a report during which no backup was tested")
    [row] = report["Restore tests"]
    assert row["locked_until"] is None
    assert row["bytes"] in [path.stat().st_size for path in deployment.target.glob(f"*/full/*-{row['revision']}.*")]
    assert (round(seconds(row["tested"]) * 1000), row["duration_ms"]) in tests
    assert deployment.middle < seconds(row["uploaded_until"]) < time.time()
    assert "incremental backups since a test are not verified" in report.conclusion("restores")


def test_only_rotated_keys_are_reported_as_new(deployment, report):
    active = [row for row in report["Keys"] if row["state"] == "active" and row["key"] != "recovery"]
    assert len(active) == 9
    for row in active:
        is_new = row["key"] == "backup" or (row["member"], row["key"]) == (deployment.nodes[0].name, "master")
        assert deployment.began < seconds(row["since"]) and (seconds(row["since"]) > deployment.middle) == is_new, row
    assert "keys.rewrap" in [row["operation"] for row in report["Key rotations, including denied requests"]]
    assert len(report["Backup secret rotations"]) == 1


def test_the_reported_erasure_took_effect(deployment, report):
    assert report["Subjects"] == [{"with_a_key": 1, "erasures": 1, "complete": 1}]
    assert [row["keys"][0]["key"] for row in report["Erasures"] if row["operation"] == "erasure.erase"] == ["person/2/"]
    assert deployment.cluster.strongroom("get", "person/2/a", check=False).returncode == 3


def test_the_reported_permissions_are_enforced(deployment, report):
    assert [tuple(row.values()) for row in report["Permissions"]] == [
        ("ann", "carer", "write", "end", "a", "c"),
        ("ann", "carer", "read", "prefix", "person/1/", None),
        ("app", "care", "readwrite", "prefix", "person/", None),
        *((user, "root", "readwrite", "all but the protected keys") for user in ("app", "root")),
    ]
    assert report["Protected prefixes"] == [{"prefix": "person/", "readers": ["ann", "app"], "writers": ["app"]}]
    assert as_ann(deployment.cluster, "put", "b", "x").returncode == 0
    for words in (("get", "b"), ("put", "c", "x"), ("put", "person/1/b", "x")):
        assert "permission denied" in as_ann(deployment.cluster, *words).stderr
    unprivileged = Report(deployment.cluster, "--user", "ann", env={"STRONGROOM_PASSWORD": "right"})
    for section_id in (
        "encryption",
        "log",
        "keys",
        "logins",
        "access",
        "tls",
        "erasure",
        "grants",
        "emergency",
        "privileges",
        "retention",
    ):
        assert unprivileged.sections[section_id]["result"] == "not verifiable"
    unprivileged.expect("log", "not verifiable", "The audit log could not be read")
    unprivileged.expect_no("log", "is intact")
    unprivileged.expect("access", "not verifiable", "The request to the cluster failed")
    unprivileged.expect_no("access", "Authentication is")


def test_every_path_to_the_records_is_listed(deployment, report):
    paths = {(row["who"].split(",")[0], row["name"]) for row in report["Access without a permission"]}
    [ca] = {row["issuer"] for row in report["Certificates"]}
    assert paths == {
        ("holder of the CA key", ca),
        ("administrator with a node's certificate and key", ca),
        *(("root on the member", node.name) for node in deployment.nodes),
        *(("holder of the recovery key", row["fingerprint"]) for row in report["Keys"] if row["key"] == "recovery"),
        *(
            ("holder of the retired backup secret", row["fingerprint"])
            for row in report["Keys"]
            if row["state"] == "retired"
        ),
    }


def test_the_reported_tls_settings_match_the_ports(deployment, report):
    certificates = {use: row for row in report["Certificates"] for use in row["used"]}
    ca = ssl.PEM_cert_to_DER_cert(deployment.cluster.pki.read("ca.crt").decode())
    assert len(report["Ports"]) == 9
    for row in report["Ports"]:
        host, port = row["address"].split(":")
        with socket.create_connection((host, int(port)), WAIT_TIMEOUT_S) as plain:
            if row["versions"] == ["no TLS"]:
                plain.sendall(b"GET /livez HTTP/1.0\r\n\r\n")
                assert plain.recv(4) == b"HTTP"
                continue
            context = deployment.cluster.tls_context(alpn=("h2", "strongroom-peer"))
            with context.wrap_socket(plain, server_hostname=host) as stream:
                assert [stream.version()] == row["versions"] and stream.cipher()[0] in row["suites"]
                for use, der in ((row["port"], stream.getpeercert(True)), (f"CA of {row['port']}", ca)):
                    real, reported = x509.load_der_x509_certificate(der), certificates[use]
                    assert reported["sha256"] == hashlib.sha256(der).hexdigest()
                    assert reported["subject"] == real.subject.rfc4514_string()
                    assert reported["issuer"] == real.issuer.rfc4514_string()
                    assert reported["expires"] == real.not_valid_after.isoformat() + "Z"
    real = x509.load_pem_x509_crl(deployment.cluster.pki.read("ca.crl"))
    assert [(row["revoked"], row["expires"]) for row in report["Revocation lists"]] == [
        (len(real), real.next_update.isoformat() + "Z")
    ] * 3


def test_the_command_of_each_table_reproduces_it(deployment, report):
    for title, table in report.tables.items():
        is_search = "audit search" in table["command"]
        command = table["command"].replace("audit search", "audit search --json")
        env = {
            **deployment.cluster.environment(),
            "PATH": f"{pathlib.Path(STRONGROOM).parent}:{os.environ['PATH']}",
            "ADDRESS": report["Ports"][0]["address"],
            "FILE": deployment.cluster.pki.path("ca.crt" if title == "Certificates" else "ca.crl"),
        }
        done = subprocess.run(
            ["bash", "-ec", command],
            env=env,
            text=True,
            capture_output=True,
            timeout=WAIT_TIMEOUT_S,
            check=title != "Ports" and "| grep" not in command,
        )
        if is_search:
            assert [json.loads(line) for line in done.stdout.splitlines()][: len(report[title])] == report[title]
        else:
            assert done.stdout or "TLSv1.3" in done.stderr


def test_html_and_text_match_json_and_escape_client_data(deployment, report):
    tags, texts = set(), []
    parser = html.parser.HTMLParser()
    parser.handle_starttag, parser.handle_data = lambda tag, _: tags.add(tag), texts.append
    made = {
        form: deployment.cluster.strongroom("audit", "report", "--record", RECORD, "-o", form, check=False).stdout
        for form in ("html", "text")
    }
    parser.feed(made["html"])
    assert "script" not in tags and "table" in tags
    for text in ("".join(texts), made["text"]):
        summary = text[: text.index("Proved: the cluster")]
        assert "Remedy: Move the master key" in summary
        assert (
            all(section["question"] in summary for section in report.sections.values())
            and report.conclusion("access") in summary
        )
        assert RECORD in text and VALUE not in text
        assert all(table["command"] in text for table in report.tables.values())
        assert all(row["sha256"] in text for row in report["Certificates"])


def start_with_another_log(node):
    """Starts an unrelated cluster, with its own audit log, at this member's client address."""
    node.data_dir, node.peer_port, node.backup, node.subjects = node.dir / "other", free_port(), None, None
    usual = node.cluster_config()
    node.cluster_config = lambda: {**usual, "members": [one for one in usual["members"] if one["name"] == node.name]}
    node.write_config()
    bootstrap.permit(node.data_dir)
    node.start()
    wait_for(lambda: node.cluster.can_read(node), "the node to serve")
    wait_for(lambda: audited.status(node.cluster, nodes=[node])["log"], "its audit log to start")


def test_zone_failures_have_the_reported_effect(deployment, report):
    cluster, (first, second, third) = deployment.cluster, deployment.nodes
    assert [tuple(row.values()) for row in report["Zones"]] == [
        (node.zone, [node.name], 2, 2, True) for node in deployment.nodes
    ]
    cluster.apply_policy({"erasure.grace_period": "0"})
    third.kill()
    wait_for(lambda: cluster.strongroom("put", "a", "b", check=False).returncode == 0, "a write without a zone")
    erasing.erase(cluster, "person/1/", "--wait", "1", code=5)

    def noticed():
        made = Report(cluster, "--timeout", "2")
        has_tables = {"Zones", "Copies", "Subjects"} <= set(made.tables)
        return has_tables and [row["keeps_quorum"] for row in made["Zones"]] == [False, False, True] and made

    now = wait_for(noticed, "the report to show the lost zone")
    now.expect("zones", "not met", f'"{second.zone}", the cluster loses its quorum')
    now.expect("tls", "not verifiable", f"Member {third.name} did not respond")
    now.expect_no("zones", f'"{third.zone}"')
    now.expect("log", "not verifiable", f"Not verified: {third.name}")
    now.expect_event("erasure", "Erasures that are not complete: 1.")

    start_with_another_log(third)
    forked = Report(cluster, nodes=[first])
    for section_id in ("log", "keys", "logins", "erasure"):
        forked.expect(section_id, "not met", "The audit log is corrupt")
    forked.expect_no("log", "The hash chain is intact")
    assert not {"Copies", "Failed logins"} & set(forked.tables)

    second.kill()
    assert cluster.strongroom("put", "a", "b", "--timeout", "1", nodes=[first], check=False).returncode != 0
    alone = wait_report(cluster, "zones", "no contact with a leader", "--timeout", "1", nodes=[first])
    alone.expect("zones", "not met", "no contact with a leader")
    assert "Zones" not in alone.tables


def test_unconfigured_features_are_not_met(one_node):
    one_node.start()
    report = Report(one_node)
    for section_id, text in (
        ("log", "audit log is disabled"),
        ("logins", "audit log is disabled"),
        ("restores", "no backup targets"),
        ("zones", "loses its quorum"),
        ("access", "Authentication is disabled"),
        ("privileges", "The grace period is 0"),
        ("erasure", "No subjects are configured."),
        ("standbys", "no standbys and no known backup"),
    ):
        report.expect(section_id, "not met", text)
    assert "Failed logins" not in report.tables
    assert set(report.sections) - set(report.not_proved()) == {"tls"} and "record" not in report.sections
    assert "any client may remove members" in one_node.nodes[0].log()


def test_a_long_table_is_reported_as_truncated(one_node):
    audited.configure(one_node.nodes)
    one_node.start()
    request = messages.PutRequest(key=b"person/1")
    with one_node.nodes[0].channel() as channel:
        put = erasing.method(channel, "/etcdserverpb.KV/Put", request)
        revisions = sorted(
            call.result().header.revision
            for _ in range(20)
            for call in [put.future(request, timeout=WAIT_TIMEOUT_S) for _ in range(50)]
        )
        Report(one_node, "--record", "person/1").expect_no("record", "the newest")
        revisions.append(put(request, timeout=WAIT_TIMEOUT_S).header.revision)
    report = Report(one_node, "--record", "person/1")
    assert report.results("record", "Calls: these are the newest 1000 of 1001.") == ["note"]
    assert "1001 successful calls" in report.conclusion("record")
    assert [row["revision"] for row in report["Calls"]] == revisions[1:]


def test_a_subject_that_is_kept_beyond_its_retention_is_reported(one_node):
    audited.configure(one_node.nodes)
    erasing.start_with_subjects(one_node)
    one_node.apply_policy({"storage.retention": [{"keys": "person/*/", "period": "1s"}]})
    one_node.put("person/1/notes", "x")
    wait_report(one_node, "retention", "Kept beyond").expect("retention", "not met", "the retention period: person/1/.")
    erasing.erase(one_node, "person/1/")
    Report(one_node).expect("retention", "proved", "no erasure or purge before a retention period expired")


def start_with_retention(cluster, period, *patterns):
    audited.configure(cluster.nodes)
    erasing.start_with_subjects(cluster)
    cluster.apply_policy({"storage.retention": [{"keys": keys, "period": period} for keys in patterns]})


def test_removals_that_the_current_retention_does_not_explain_are_not_proved(one_node):
    start_with_retention(one_node, "8y", "person/*/")
    for key in "person/1/a", "person/2/a", "person/2/a":
        one_node.put(key, "misfiled")
        one_node.put(key, "x")
    one_node.apply_policy({"storage.retention": [{"keys": "person/*/", "period": "1s"}]})
    wait_report(one_node, "retention", "person/2/")
    start = audited.now()
    erasing.erase(one_node, "person/1/")
    end = audited.now()
    one_node.strongroom("purge", "person/2/a", "--reason", "misfiled")
    one_node.apply_policy({"storage.retention": [{"keys": "person/*/", "period": "8y"}]})
    report = Report(one_node)
    report.expect("retention", "not verifiable", "period: 8y -> 1s")
    report.expect("retention", "not verifiable", "within that of its subject: person/2/a.")
    Report(one_node, "--since", start, "--until", end).expect(
        "retention", "not verifiable", "under other retention periods"
    )
    assert "retention" not in Report(one_node, "--since", audited.now()).not_proved()


def test_an_early_removal_by_one_person_is_not_met(one_node):
    start_with_retention(one_node, "8y", "person/*/")
    one_node.put("person/1/a", "x")
    erasing.erase(one_node, "person/1/")
    Report(one_node).expect("retention", "not met", "without a second person: person/1/.")


def test_patterns_that_are_not_checked_for_overdue_records_are_named(one_node):
    start_with_retention(one_node, "8y", "person/1/", "person/1/scans/", "person/*/letters/", "notes/")
    Report(one_node).expect("retention", "not verifiable", "other records: person/*/letters/ and notes/.")


def test_the_erasure_of_a_subject_without_records_is_listed(one_node):
    start_with_retention(one_node, "8y", "person/*/")
    one_node.put("person/4711/a", "x")
    for subject in "person/4711/", "person/4171/":
        erasing.erase(one_node, subject)
    Report(one_node).expect_event("erasure", "may be mistyped: person/4171/.")


def test_grants_are_not_proved_for_a_period_in_which_protection_was_removed(one_node):
    audited.configure(one_node.nodes, read_prefixes=["person/", "notes/"])
    one_node.start()
    one_node.apply_policy({"audit.read_prefixes": ["person/"]})
    since = audited.now()
    one_node.apply_policy({"audit.read_prefixes": ["person/", "notes/"]})
    Report(one_node).expect("grants", "not verifiable", "notes/ -> none")
    assert "not protected at the time are not counted" in Report(one_node, "--since", since).conclusion("grants")


def test_separate_gaps_are_not_stated_as_one_span(one_node):
    start_with_retention(one_node, "8y", "person/*/")
    one_node.put("person/1/a", "x")
    since = audited.now()
    for between in None, "", ", 1 more time after that,":
        one_node.apply_policy({"audit.enabled": False, "audit.read_prefixes": []})
        one_node.apply_policy({"audit.enabled": True, "audit.read_prefixes": [audited.READS]})
        if between is not None:
            span = r"( from \S+)? until \S+Z"
            expected = f"Auditing was disabled{span}{between} and{span}: nothing"
            assert re.search(expected, str(Report(one_node, "--since", since).sections["log"]["findings"]))
    done = one_node.strongroom("export", "--subject", "person/1/", check=False)
    assert re.search(f"Auditing was disabled{span}, . more times? after that, and{span}:", done.stdout)


def test_time_without_authentication_or_auditing_is_not_met(one_node):
    (node,) = one_node.nodes
    audited.configure([node])
    one_node.start()
    one_node.put("person/1", "x")
    add_users(one_node)
    Report(one_node).expect("access", "not met", "Authentication was disabled")

    def open_briefly():
        one_node.strongroom("auth", "disable")
        one_node.strongroom("auth", "enable")

    one_node.strongroom("user", "grant-role", "root", "carer")  # without a grace period
    assert [row["operation"] for row in Report(one_node)["Widened grants"]] == ["auth.user_grant"]
    start = audited.now()
    one_node.strongroom("auth", "enable")  # changes nothing
    end = audited.now()
    open_briefly()
    Report(one_node, "--since", start).expect("access", "not met", "Authentication was disabled from")

    later = audited.now()
    reload(node, {"audit": {"enabled": False}})
    open_briefly()
    reload(node, {})
    blind, clean = (
        Report(one_node, "--record", "person/1", "--since", *words) for words in ([later], [start, "--until", end])
    )
    for section_id in ("log", "record", "keys", "logins", "access"):
        blind.expect(section_id, "not met", "Auditing was disabled from")
        assert section_id not in clean.not_proved()


def test_an_exposed_master_key_and_failing_or_unknown_targets_are_reported(tmp_path):
    site = BackedUpCluster(tmp_path, 1)
    (node,) = site.nodes
    with contextlib.closing(site.cluster) as cluster:
        cluster.start()
        for directory, place in ((site.target, "backup target"), (node.data_dir, "data directory")):
            assert node.stop() == 0
            os.link(node.master_key_path, directory / "master.key")
            configure(node, {"encryption.master_key.file": str(directory / "master.key")})
            node.start()
            cluster.wait_ready()
            Report(cluster).expect("encryption", "not met", f"{place}, so a copy includes it")
        wait_for(lambda: Report(cluster).sections["restores"]["result"] == "proved", "a restore test")
        site.target.rename(tmp_path / "unmounted")
        cluster.put("a", "b")
        wait_report(cluster, "restores", "backup to far failed").expect("restores", "not met", "backup to far failed")
        node.backup["targets"] = [{"name": "new", "url": f"file://{tmp_path}/new"}]
        reload(node, {}, check=False)
        assert Report(cluster).results("restores", "has the target far, but") == ["not verifiable"]


def test_a_standby_that_is_down_or_has_no_leader(tmp_path):
    with contextlib.closing(Cluster(tmp_path, 1, standbys=2)) as cluster:
        voter, first, second = cluster.nodes
        cluster.start()
        second.kill()
        down = f"Standby {second.name} is down"
        wait_report(cluster, "standbys", down, "--timeout", "1", nodes=[voter]).expect("standbys", "not met", down)
        voter.kill()
        alone = wait_report(cluster, "standbys", "no contact with a leader", "--timeout", "1", nodes=[first])
        alone.expect("standbys", "not verifiable", "no contact with a leader")


@pytest.mark.parametrize(
    "voters, standbys, section_id, text", [(3, 0, "zones", "loses its quorum"), (1, 1, "standbys", "is lagging")]
)
def test_a_member_that_is_up_but_far_behind_is_reported(tmp_path, voters, standbys, section_id, text):
    with contextlib.closing(Cluster(tmp_path, voters, standbys=standbys)) as cluster:
        cluster.storage.update(log_retention_bytes=0, log_segment_bytes=1 << 20)
        for node in cluster.nodes:
            configure(node, {"raft.snapshot_bytes_per_second": 1 << 20})
        cluster.start()
        leader = cluster.wait_leader()
        behind = next(node for node in cluster.nodes if node is not leader)
        wait_for(lambda: Report(cluster).sections[section_id]["result"] == "proved", "all members to be up")
        behind.kill()
        cluster.wait_member(behind.name, up=False)
        for _ in range(60):  # more than the leader keeps in its log, and a minute of transfer
            erasing.put(leader, b"large", os.urandom(1 << 20))
        if standbys:
            for seconds_behind in (15, 30):
                wait_for(
                    lambda least=seconds_behind: cluster.members()["members"][behind.name]["lag_ms"] > least * 1000,
                    "the lag to grow",
                )
        behind.start()
        cluster.wait_member(behind.name, up=True, caught_up=False)
        wait_report(cluster, section_id, text, "--timeout", "1", nodes=[leader]).expect(section_id, "not met", text)
