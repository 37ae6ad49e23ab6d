# SPDX-License-Identifier: Apache-2.0
"""Tests who can sign a certificate of erasure, and what `erase verify` accepts (decision 0510)."""

import base64
import contextlib
import json
import pathlib
import re
import subprocess

import pytest

from harness.audit.report import Report
from harness.backup.access import back_up_changes, run
from harness.backup.site import Site
from harness.cluster import ROOT, STRONGROOM, Cluster, wait_for
from harness.command import cli_json
from harness.erasure.cluster import PATTERN, record_wipes, start_with_subjects
from harness.members import wait_level


@pytest.fixture
def site(tmp_path):
    with contextlib.closing(Site(tmp_path, claim_timeout="1s")) as made:
        made.first.subjects = [PATTERN]
        yield made


@pytest.fixture
def verify(tmp_path):
    def run_verify(certificate, fingerprint):
        (tmp_path / "certificate.json").write_text(json.dumps(certificate))
        command = [STRONGROOM, "erase", "verify", tmp_path / "certificate.json", "--signed-by", fingerprint]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    return run_verify


def fingerprint_of(cluster):
    return cli_json(cluster, "erase", "status")[0]["certificate_key"]


def certificate_of(cluster, number):
    def signed():
        done = cluster.strongroom("erase", "certificate", f"person/{number}/", "--json", check=False)
        return done.returncode == 0 and (found := json.loads(done.stdout))["certificate"] and found

    return wait_for(signed, "a signed certificate")


def erase(cluster, number):
    run(cluster, f"erase person/{number}/ --reason request --reference case-17 --yes --wait 0")
    record_wipes(cluster)
    return certificate_of(cluster, number)


def test_a_backup_and_its_recovery_key_cannot_sign(site, verify):
    """A thief can do all that an operator can: restore a backup, and erase a person there."""
    site.run()
    run(site.cluster, "put person/1/notes a", "put person/2/notes b")
    genuine, original = erase(site.cluster, 1), fingerprint_of(site.cluster)
    back_up_changes(site.cluster)
    site.first.kill()
    restored = site.restored()  # it has another CA too
    forged, own = erase(restored, 2), fingerprint_of(restored)
    assert verify(forged, own).returncode == 0 and "has not signed" in verify(forged, original).stderr

    # For the operator, the restored cluster certifies the earlier erasure with its own key.
    again = certificate_of(restored, 1)
    assert again["record"] == genuine["record"]
    assert verify(again, own).returncode == verify(genuine, original).returncode == 0


def test_a_removed_member_cannot_sign(tmp_path, verify):
    """The cluster has neither backups nor an audit log, which would need a signing key too."""
    with contextlib.closing(Cluster(tmp_path, 3)) as cluster:
        start_with_subjects(cluster)
        wait_level(cluster, cluster.nodes, 2)
        run(cluster, "put person/1/notes a")
        old, retired = erase(cluster, 1), fingerprint_of(cluster)
        removed = next(node for node in cluster.nodes if node is not cluster.leader())
        run(cluster, f"member remove {removed.name} --force")
        removed.kill()
        cluster.nodes.remove(removed)
        current = wait_for(lambda: (one := fingerprint_of(cluster)) != retired and one, "a new signing key")
        new = certificate_of(cluster, 1)

    assert new["record"] == old["record"] and verify(new, current).returncode == verify(old, retired).returncode == 0
    # The removed member has the retired key. So it may neither sign, nor vouch for another key.
    assert "has not signed" in verify(old, current).stderr and "has not signed" in verify(new, retired).stderr


def test_any_edit_is_rejected(one_node, verify):
    vars(one_node.nodes[0]).update(administrators=["root", "app"], grace_period_ms=None)
    one_node.pki.client("root")
    start_with_subjects(one_node)
    one_node.apply_policy({"storage.retention": [{"keys": PATTERN, "period": "30d"}]})
    run(one_node, "put person/1/notes a")
    one_node.strongroom("erase", "person/1/", "--reason", "request", "--yes", check=False)
    one_node.strongroom("erase", "approve", "person/1/", "--reason", "court order", "--yes", client="root")
    run(one_node, "pending confirm person/1/ --reason checked --yes", client="root")
    issued, fingerprint = certificate_of(one_node, 1), fingerprint_of(one_node)
    shown = verify(issued, fingerprint).stdout
    assert "before their retention had expired" in shown and "court order" in shown

    document = base64.b64decode(issued["certificate"]).replace(b"court order", b"other order")
    edits = [
        ({"subject": "person/2/"}, "not that of the subject"),
        ({"completed": "2020-01-01T00:00:00.000Z"}, "`completed` is not what was signed"),
        ({"limitations": issued["limitations"][1:]}, "`limitations` is not what was signed"),
        ({"record": {**issued["record"], "reference": "case-18"}}, "`record` is not what was signed"),
        ({"remark": "no copies exist"}, "a field that was not signed"),
        ({"certificate": base64.b64encode(document).decode()}, "signature does not match"),
    ]
    for edit, message in edits:
        done = verify({**issued, **edit}, fingerprint)
        assert (done.returncode, done.stdout) == (1, "") and message in done.stderr
    assert verify({name: issued[name] for name in issued if name != "limitations"}, fingerprint).returncode == 1


def test_a_filed_certificate_still_verifies(tmp_path, verify):
    """Never replace this file: inspectors keep theirs for years, and use them with later releases."""
    filed = json.loads((pathlib.Path(__file__).parent / "filed_certificate.json").read_text())
    assert verify(filed, filed["signed_by"]).returncode == 0

    [script] = re.findall(r"```sh\n(.*?)```", (ROOT / "docs/formats/erasure-certificate.md").read_text(), re.DOTALL)
    done = subprocess.run(["bash", "-ec", script], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert "Verified Successfully" in done.stdout and filed["signed_by"].removeprefix("SHA256:") in done.stdout


def test_removing_a_target_keeps_the_caveat_about_its_backups(site):
    cluster, node = site.cluster, site.first
    node.subjects = ["staff/*/"]
    site.run()
    run(cluster, "put person/1/notes older-than-the-pattern", "backup create")
    cluster.apply_policy({"erasure.subjects": ["staff/*/", PATTERN]})
    caveat = "a key of their own"
    assert caveat in str(erase(cluster, 1)["limitations"])

    (site.path / "other").mkdir()
    cluster.apply_policy({"backup.targets": [{"name": "other", "url": f"file://{site.path / 'other'}"}]})
    wait_for(lambda: cluster.strongroom("backup", "remove-target", "far", check=False).returncode == 0, "the removal")
    assert ("location", site.url) in record_wipes(cluster)  # that covers only the subject keys
    [status] = cli_json(cluster, "erase", "status")
    assert status["readable_backups"] == [{"target": "far", "type": "removed", "expires_ms": 0}]
    assert re.search(r"target far +the backups from before its removal", cluster.strongroom("erase", "status").stdout)
    assert caveat in str(certificate_of(cluster, 1)["limitations"])
    assert Report(cluster).results("erasure", "Backups at the former target far ") == ["not verifiable"]
