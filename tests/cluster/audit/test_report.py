# SPDX-License-Identifier: Apache-2.0
"""Each line of the evidence page, against the thing that it speaks of.

The tests share one cluster and one page. The last ones change the cluster. Other findings are
checked where their state is made anyway: see who imports report.py.
"""

import datetime
import hashlib
import html.parser
import json
import os
import pathlib
import socket
import ssl
import subprocess
import time

import pytest
from cryptography import x509

from harness import messages, search
from harness.audit import cluster as audited
from harness.audit.report import Report, report_after_days, wait_report
from harness.audit.report_cluster import deployment  # noqa: F401
from harness.audit.report_cluster import RECORD, VALUE, as_ann
from harness.cluster import WAIT_TIMEOUT_S, STRONGROOM, free_port, wait_for
from harness.command import cli_json
from harness.erasure import cluster as erasing


def seconds(text):
    return datetime.datetime.fromisoformat(text).timestamp()


@pytest.fixture(scope="module")
def page(deployment):
    def healthy():
        made = Report(deployment.cluster, "--record", RECORD)
        return made.sections["zones"]["result"] == "ok" and made
    return wait_for(healthy, "a page on which all members are up")


def test_a_healthy_cluster_has_these_findings_and_no_other(deployment, page):
    expected = [("encryption", "ok", "Without the keys below, yes."),
                *(("encryption", "attention", f"The master key of {node.name} is on its machine.") for node in deployment.nodes),
                ("log", "ok", "The hash chain is intact since"), ("record", "ok", f"Reads and writes of {RECORD} are recorded."),
                ("restores", "ok", "In a restore test, the cluster downloads a backup"), ("access", "ok", "Authentication is enabled.")]
    found = [(question, one["result"], one["text"]) for question, answer in page.sections.items() for one in answer["findings"]]
    assert len(found) == len(expected), found
    assert [(*one[:2], one[2][:len(start)]) for one, (*_, start) in zip(found, expected)] == expected


def test_proofs_and_keys_grow_old(deployment, page):
    assert report_after_days(6.9, deployment.cluster).sections["restores"]["result"] == "ok"
    report_after_days(7.1, deployment.cluster).expect("restores", "attention", "No restore test at far has passed in the last 7 days.")
    due = {row["member"]: (seconds(row["due"]) - time.time()) / 86400 for row in page["Keys"] if row["key"] == "data"}
    name = min(due, key=due.get)
    report_after_days(due[name] - 0.1, deployment.cluster).expect_no("keys", f"The data key of {name}")
    report_after_days(due[name] + 0.1, deployment.cluster).expect("keys", "attention", f"The data key of {name} is overdue for rotation.")


def test_disks_and_backups_need_the_keys_that_it_names(deployment, page):
    assert int(page.report["cluster"], 16) == deployment.nodes[0].status().header.cluster_id
    assert not search.in_directory(deployment.path, {"value": VALUE.encode(), "name": b"unheard-of"})
    rows = {(row["member"], row["key"]): row for row in page["Decryption keys"]}
    assert len(rows) == 6
    for node in deployment.nodes:
        assert rows[node.name, "master"]["source"] == "encryption.master_key.file" and search.data_keys(node)
        assert rows[node.name, "recovery"]["source"] == str(deployment.path / "recovery.pub")
        page.expect("encryption", "attention", f"master key of {node.name} is on its machine")
    assert len({row["fingerprint"] for row in rows.values()}) == 4
    assert page.code == 4
    deployment.cluster.strongroom("backup", "test", "--from", deployment.url, "--recovery-key", deployment.key)


def test_the_log_has_its_heads(deployment, page):
    page.expect("log", "ok", "intact")
    assert {row["source"] for row in page["Copies"]} == {node.endpoint for node in deployment.nodes}
    for row in page["Copies"]:
        assert row["first"] == 1
        audited.verify(deployment.cluster, "--anchor", row["head"], "--signed-by", row["signed_by"])
    [policy] = page["Policy"]
    assert policy["reads_recorded_below"] == ["person/"] and policy["kept_for_days"] // 365 == 6
    assert "person/" in page["Additions to the policy"][0]["detail"] and not page["Replacements of the policy"]


def test_who_touched_and_who_failed(deployment, page):
    touches = [row for row in page["Calls"] if row["keys"][0].get("key") == RECORD]
    assert [(row["operation"], row["user"]) for row in touches] == [("put", "app"), ("range", "ann")]
    assert touches[0]["revision"] == deployment.written
    assert [(row["user"], row["certificate"]) for row in page["Failed logins"]] == [("ann", "app")]
    since = datetime.datetime.fromtimestamp(deployment.middle, datetime.UTC).isoformat(timespec="milliseconds")
    assert "put" not in [row["operation"] for row in Report(deployment.cluster, "--record", RECORD, "--since", since)["Calls"]]
    wider = Report(deployment.cluster, "--prefix", "ward/", "--since", "2001-01-01T00:00:00Z")
    wider.expect("record", "attention", "its readers are unknown")
    wider.expect_no("record", "are recorded")
    wider.expect("logins", "unknown", "does not cover the time before")


def test_the_proven_backup_is_at_the_target(deployment, page):
    [row] = page["Restore tests"]
    assert page.sections["restores"]["result"] == "ok" and row["locked_until"] is None
    assert row["bytes"] in [path.stat().st_size for path in deployment.target.glob(f"*/full/*-{row['revision']}.*")]
    assert (round(seconds(row["tested"]) * 1000), row["duration_ms"]) in [
        (one["tested_ms"], one["test_duration_ms"]) for one in cli_json(deployment.cluster, "backup", "list")[0]]
    assert deployment.middle < seconds(row["restorable_until"]) < time.time()


def test_only_the_keys_that_were_changed_are_new(deployment, page):
    active = [row for row in page["Keys"] if row["state"] == "active" and row["key"] != "recovery"]
    assert len(active) == 9
    for row in active:
        is_new = row["key"] == "backup" or (row["member"], row["key"]) == (deployment.nodes[0].name, "master")
        assert deployment.began < seconds(row["since"]) and (seconds(row["since"]) > deployment.middle) == is_new, row
    assert "keys.rewrap" in [row["operation"] for row in page["Key rotations, including denied requests"]]
    assert len(page["Backup secret rotations"]) == 1


def test_the_erased_person_is_gone(deployment, page):
    assert page["Subjects"] == [{"with_a_key": 1, "erasures": 1, "complete": 1}]
    assert [row["keys"][0]["key"] for row in page["Erasures"] if row["operation"] == "erasure.erase"] == ["person/2/"]
    assert deployment.cluster.strongroom("get", "person/2/a", check=False).returncode == 3


def test_users_can_do_what_it_says(deployment, page):
    assert [tuple(row.values()) for row in page["Permissions"]] == [
        ("ann", "carer", "write", "end", "a", "c"), ("ann", "carer", "read", "prefix", "person/1/", None),
        ("app", "root", "readwrite", "all"), ("root", "root", "readwrite", "all")]
    assert as_ann(deployment.cluster, "put", "b", "x").returncode == 0
    for words in (("get", "b"), ("put", "c", "x"), ("put", "person/1/b", "x")):
        assert "permission denied" in as_ann(deployment.cluster, *words).stderr
    hers = Report(deployment.cluster, "--user", "ann", env={"STRONGROOM_PASSWORD": "right"})
    for question in ("encryption", "log", "keys", "logins", "access", "tls", "erasure"):
        assert hers.sections[question]["result"] == "unknown"
    hers.expect("log", "unknown", "The audit log could not be read")
    hers.expect_no("log", "is intact")
    hers.expect("access", "unknown", "The request to the cluster failed")
    hers.expect_no("access", "Authentication is")


def test_ports_speak_what_it_says(deployment, page):
    certificates = {use: row for row in page["Certificates"] for use in row["used"]}
    ca = ssl.PEM_cert_to_DER_cert(deployment.cluster.pki.read("ca.crt").decode())
    assert len(page["Ports"]) == 9
    for row in page["Ports"]:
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
                    real, said = x509.load_der_x509_certificate(der), certificates[use]
                    assert said["sha256"] == hashlib.sha256(der).hexdigest()
                    assert said["subject"] == real.subject.rfc4514_string()
                    assert said["issuer"] == real.issuer.rfc4514_string()
                    assert said["expires"] == real.not_valid_after.isoformat() + "Z"
    [row] = page["Revocation lists"]
    real = x509.load_pem_x509_crl(deployment.cluster.pki.read("ca.crl"))
    assert (row["revoked"], row["expires"]) == (len(real), real.next_update.isoformat() + "Z")


def test_its_commands_show_the_same(deployment, page):
    for title, table in page.tables.items():
        is_search = "audit search" in table["command"]
        env = {**deployment.cluster.environment(), "PATH": f"{pathlib.Path(STRONGROOM).parent}:{os.environ['PATH']}",
               "ADDRESS": page["Ports"][0]["address"],
               "FILE": deployment.cluster.pki.path("ca.crt" if title == "Certificates" else "ca.crl")}
        done = subprocess.run(["bash", "-ec", table["command"] + " --json" * is_search], env=env, text=True,
                              capture_output=True, timeout=WAIT_TIMEOUT_S, check=title != "Ports")
        if is_search:
            assert [json.loads(line) for line in done.stdout.splitlines()][:len(page[title])] == page[title]
        else:
            assert done.stdout or "TLSv1.3" in done.stderr


def test_people_get_the_same_and_no_markup_of_a_client(deployment, page):
    tags, texts = set(), []
    parser = html.parser.HTMLParser()
    parser.handle_starttag, parser.handle_data = lambda tag, _: tags.add(tag), texts.append
    made = {form: deployment.cluster.strongroom("audit", "report", "--record", RECORD, "-o", form, check=False).stdout
            for form in ("html", "text")}
    parser.feed(made["html"])
    assert "script" not in tags and "table" in tags
    for text in ("".join(texts), made["text"]):
        assert RECORD in text and VALUE not in text
        assert all(table["command"] in text for table in page.tables.values())
        assert all(row["sha256"] in text for row in page["Certificates"])


def start_with_another_log(node):
    """At the address of this member, a node that has a history of its own."""
    node.data_dir, node.peer_port, node.backup, node.subjects = node.dir / "other", free_port(), None, None
    usual = node.cluster_config()
    node.cluster_config = lambda: {**usual, "members": [one for one in usual["members"] if one["name"] == node.name]}
    node.write_config()
    node.start()
    wait_for(lambda: node.cluster.can_read(node), "it to serve")
    wait_for(lambda: audited.status(node.cluster, nodes=[node])["log"], "its audit to begin")


def test_zones_are_lost_as_it_says(deployment, page):
    cluster, (first, second, third) = deployment.cluster, deployment.nodes
    assert [tuple(row.values()) for row in page["Zones"]] == [(node.zone, [node.name], 2, 2, True) for node in deployment.nodes]
    third.kill()
    wait_for(lambda: cluster.strongroom("put", "a", "b", check=False).returncode == 0, "a write without a zone")
    erasing.erase(cluster, "person/1/", "--wait", "1", code=5)

    def noticed():
        made = Report(cluster, "--timeout", "2")
        is_told = {"Zones", "Copies", "Subjects"} <= set(made.tables)
        return is_told and [row["keeps_quorum"] for row in made["Zones"]] == [False, False, True] and made
    now = wait_for(noticed, "the page to know of the loss")
    now.expect("zones", "attention", f'"{second.zone}", the cluster loses its quorum')
    now.expect("tls", "unknown", f"Member {third.name} did not respond")
    now.expect_no("zones", f'"{third.zone}"')
    now.expect("log", "unknown", f"Not verified: {third.name}")
    now.expect("erasure", "attention", "Erasures that are not complete: 1.")

    start_with_another_log(third)
    forked = Report(cluster, nodes=[first])
    for question in ("log", "keys", "logins", "erasure"):
        forked.expect(question, "attention", "The audit log is corrupt")
    forked.expect_no("log", "The hash chain is intact")
    assert not {"Copies", "Failed logins"} & set(forked.tables)

    second.kill()
    assert cluster.strongroom("put", "a", "b", "--timeout", "1", nodes=[first], check=False).returncode != 0
    alone = wait_report(cluster, "zones", "no contact with a leader", "--timeout", "1", nodes=[first])
    alone.expect("zones", "attention", "no contact with a leader")
    assert "Zones" not in alone.tables


def test_what_is_not_set_up_needs_attention(one_node):
    one_node.start()
    page = Report(one_node)
    for question, text in (("log", "audit log is disabled"), ("logins", "audit log is disabled"), ("restores", "no backup targets"),
                           ("zones", "loses its quorum"), ("access", "Authentication is disabled"), ("erasure", "No subjects")):
        page.expect(question, "attention", text)
    assert "Failed logins" not in page.tables
    page.expect("record", "ok", "No record was specified.")
    assert "any client may remove members" in one_node.nodes[0].log()


def test_a_long_table_says_what_it_leaves_out(one_node):
    audited.configure(one_node.nodes)
    one_node.start()
    audited.wait_on(one_node)
    request = messages.PutRequest(key=b"person/1")
    with one_node.nodes[0].channel() as channel:
        put = erasing.method(channel, "/etcdserverpb.KV/Put", request)
        revisions = sorted(call.result().header.revision for _ in range(20)
                           for call in [put.future(request, timeout=WAIT_TIMEOUT_S) for _ in range(50)])
        Report(one_node, "--record", "person/1").expect_no("record", "the newest")
        revisions.append(put(request, timeout=WAIT_TIMEOUT_S).header.revision)
    page = Report(one_node, "--record", "person/1")
    page.expect("record", "ok", "Calls: these are the newest 1000 of 1001.")
    assert [row["revision"] for row in page["Calls"]] == revisions[1:]
