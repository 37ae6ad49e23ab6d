# SPDX-License-Identifier: Apache-2.0
"""Tests that restore tests, both automatic and by `strongroom backup test`, report intact and corrupt backups."""

import json
import re
import subprocess

import pytest

from harness.audit.report import Report, wait_report
from harness.backup.local import BackupCluster
from harness.cluster import LONG_TIMEOUT_S, ROOT, STRONGROOM, wait_for
from harness.command import findings


class RestoreTestCluster(BackupCluster):
    """A BackupCluster with a second recovery key, whose private key is available."""

    def __init__(self, path, **section):
        super().__init__(path, **section)
        public = path / "elsewhere.pub"
        made = subprocess.run(
            [STRONGROOM, "key", "generate", "recovery", "--out", public], check=True, capture_output=True, text=True
        )
        self.private = path / "elsewhere.key"
        self.private.touch(mode=0o600)
        self.private.write_text(
            "".join(line + "\n" for line in made.stdout.splitlines() if line.startswith("strongroom-recovery-private-"))
        )
        self.section["recovery_keys"].append(public)
        self.work = path / "work"
        self.work.mkdir()
        self.configure()

    def run_test(self, *words, code=0):
        done = subprocess.run(
            [
                STRONGROOM,
                "backup",
                "test",
                "--from",
                f"file://{self.target}",
                "--recovery-key",
                self.private,
                "--work",
                self.work,
                *words,
            ],
            capture_output=True,
            text=True,
            timeout=LONG_TIMEOUT_S,
            check=False,
        )
        assert done.returncode == code, done.stdout + done.stderr
        assert not list(self.work.iterdir())  # nothing is left behind
        return done

    def wait_tested(self):
        """Waits until the newest full backup has been tested, and returns it."""
        return wait_for(
            lambda: (found := self.list()) and found[-1]["tested_ms"] and found[-1],
            "a restore test of the newest full backup",
        )

    def target_status(self, node):
        return json.loads(self.page(node, "status"))["backup"]["targets"][0]

    def flip(self):
        """Flips one bit of the newest full backup."""
        complete, _ = self.objects("full")
        path = next(self.target.glob(f"*/full/{complete[-1]}.sra"))
        data = bytearray(path.read_bytes())
        data[len(data) // 2] ^= 4
        path.chmod(0o600)
        with open(path, "r+b") as file:  # in place, because a member would report a truncated file as missing
            file.write(data)


@pytest.fixture
def make_cluster(tmp_path):
    made = []

    def make(**section):
        made.append(RestoreTestCluster(tmp_path, full_interval="1d", **section))
        return made[-1]

    yield make
    for each in made:
        each.cluster.close()


def check_alerts(metrics):
    """Asserts that every metric and label value that deploy/alerts.yaml uses exists."""
    text = (ROOT / "deploy" / "alerts.yaml").read_text()
    used = set(
        re.findall(r"(strongroom_\w+)(?:\{([^}]*)\})?", "\n".join(re.findall(r"^ +expr: (.*)$", text, re.MULTILINE)))
    )
    assert len({name for name, _ in used}) > 5
    for name, labels in used:
        samples = re.findall(rf"^{name}(?:\{{(.*)\}})? ", metrics, re.MULTILINE)
        # These nodes have no standby, no issuer, and no identity near a limit, so those metrics have no sample.
        is_declared = (
            name
            in (
                "strongroom_standby_lag_seconds",
                "strongroom_share_used_ratio",
                "strongroom_issuer_fetch_failing",
                "strongroom_issuer_keys",
                "strongroom_subjects_read_ratio",
            )
            and f"# TYPE {name} " in metrics
        )
        assert samples or is_declared, f"no metric {name}"
        for label, how, values in re.findall(r'(\w+)(=~|!=|=)"([^"]*)"', labels):
            for value in values.split("|") if how == "=~" else [values]:
                # These nodes have no revocation list, and their store is small. test_consolidation.py has a large one.
                is_absent = value == "crl" or (value == "consolidated" and "_last_success_timestamp_" in name)
                assert is_absent or any(f'{label}="{value}"' in sample for sample in samples), (
                    f'{name}: no {label}="{value}"'
                )


def test_each_full_backup_is_tested_and_the_result_is_reported(make_cluster):
    backups = make_cluster()
    cluster = backups.cluster
    cluster.start()
    for i in range(20):
        cluster.put(f"planted-name-{i}", "planted-value" * 200)
    backups.wait_full_backups(1)
    backups.wait_tested()  # the status shows the test that has finished last, and two members can test at once
    cluster.strongroom("backup", "create")
    first = backups.wait_tested()
    assert first["test_passed"] and first["test_failure"] == ""
    assert len(list(backups.target.glob(f"*/restore-tests/{first['sequence']:010}.srp"))) == 1
    assert (
        f"restore test: full backup {first['sequence']} was restored 20"
        in cluster.strongroom("backup", "status").stdout
    )
    for node in cluster.nodes:  # the result is replicated, so every node reports it
        wait_for(
            lambda node=node: backups.target_status(node)["restore_test"].get("sequence") == first["sequence"],
            "every node to report the result",
        )
        status = backups.target_status(node)
        assert status["restore_test"]["success"] and status["last_test_success_ms"] == first["tested_ms"]
        metrics = backups.page(node, "metrics")
        assert 'strongroom_restore_test_last_successful{target="far"} 1\n' in metrics
        assert 'strongroom_restore_test_failures_total{target="far",reason="bad"} 0\n' in metrics
        check_alerts(metrics)
    wait_for(
        lambda: all(not (node.data_dir / "restore-test").exists() for node in cluster.nodes),
        "the restored data to be removed",
    )
    cluster.strongroom("backup", "create")  # the next backup is tested too
    second = backups.wait_tested()
    assert second["test_passed"] and second["sequence"] > first["sequence"]


def test_a_flipped_bit_is_detected_and_reported(make_cluster):
    backups = make_cluster(restore_test={"enabled": False})
    cluster = backups.cluster
    cluster.start()
    backups.wait_full_backups(1)
    backups.flip()
    backups.section["restore_test"] = {"enabled": True}  # only now, so that the corruption precedes the first test
    backups.configure()
    for node in cluster.nodes:
        node.stop()
        node.start()
        cluster.wait_ready()
    bad = backups.wait_tested()
    assert not bad["test_passed"] and "edited" in bad["test_failure"]
    assert f"full backup {bad['sequence']} COULD NOT BE RESTORED" in cluster.strongroom("backup", "status").stdout
    node = cluster.nodes[0]
    wait_for(
        lambda: 'strongroom_restore_test_last_successful{target="far"} 0\n' in backups.page(node, "metrics"),
        "the metric to show the failure",
    )
    assert not backups.target_status(node)["restore_test"]["success"]
    report = Report(cluster, nodes=[node])
    report.expect("restores", "not met", f"The last restore test at far failed: {bad['test_failure']}")
    report.expect("restores", "not met", "No restore test at far has passed")
    cluster.strongroom("backup", "create")
    good = wait_for(lambda: (found := backups.list()[-1])["test_passed"] and found, "a successful restore test")
    assert good["sequence"] > bad["sequence"]
    wait_for(lambda: Report(cluster).sections["restores"]["result"] == "proved", "the report to clear the failure")


def test_the_report_shows_a_later_failure_and_a_missing_tested_backup(make_cluster):
    backups = make_cluster(restore_test={"enabled": False}, claim_timeout="1s")
    cluster = backups.cluster
    del cluster.nodes[1:]
    backups.configure()
    cluster.start()
    backups.wait_full_backups(1)
    Report(cluster).expect("restores", "not met", "No restore test at far has passed")

    def rescan_target():  # a node checks its target at startup, and only rarely afterward
        assert cluster.nodes[0].stop() == 0
        cluster.start()

    backups.run_test()
    rescan_target()
    assert backups.wait_tested()["test_passed"] and Report(cluster).sections["restores"]["result"] == "proved"
    [tested] = backups.target.glob("*/full/*.sra")

    cluster.strongroom("backup", "create")
    backups.flip()
    backups.run_test(code=1)
    rescan_target()
    report = wait_report(cluster, "restores", "failed")
    report.expect("restores", "not met", "The last restore test at far failed")
    report.expect_no("restores", "No restore")
    report.expect_no("restores", "missing")

    tested.unlink()
    rescan_target()
    wait_report(cluster, "restores", "missing").expect("restores", "not met", "The tested backup is missing at far.")
    Report(cluster).expect("restores", "not met", "The target far has lost full backups")


def test_backup_test_needs_only_the_recovery_key(make_cluster):
    backups = make_cluster(restore_test={"enabled": False}, claim_timeout="1s")
    cluster = backups.cluster
    cluster.start()
    backups.wait_full_backups(1)
    for i in range(10):
        cluster.put(f"record-{i}", "value")
    revision = cluster.revision()
    wait_for(lambda: backups.status()["incremental"].get("revision") == revision, "all writes to be backed up")
    output = backups.run_test("--no-upload").stdout
    assert f"up to revision {revision}\n" in output and "matches the manifest" in output
    assert findings(backups.run_test("--no-upload", "-o", "json"))["restored"]["revision"] == revision
    verified = findings(cluster.strongroom("backup", "verify", "--from", f"file://{backups.target}", "--json"))
    assert verified["verified"]["full"] > 0 and "fault" not in verified
    assert not list(backups.target.glob("*/restore-tests/*"))
    fingerprint = backups.command("status", nodes=backups.running())["fingerprint"]
    assert f"signed by      {fingerprint}\n" in backups.run_test("--signed-by", fingerprint).stdout
    tested = backups.wait_tested()  # the cluster imported the result
    assert tested["test_passed"]

    backups.flip()
    failed = backups.run_test(code=1)
    assert "BACKUP CANNOT BE RESTORED: edited" in failed.stderr
    bad = wait_for(
        lambda: not (found := backups.list()[-1])["test_passed"] and found, "the cluster to import the failure"
    )
    assert "edited" in bad["test_failure"]


def test_a_test_that_cannot_run_records_no_result(make_cluster):
    backups = make_cluster(restore_test={"enabled": False})
    backups.cluster.start()
    backups.wait_full_backups(1)
    wrong_signer = backups.run_test("--signed-by", "SHA256:" + "0" * 64, code=1)
    assert "foreign" in wrong_signer.stderr
    made = subprocess.run(
        [STRONGROOM, "key", "generate", "recovery", "--out", backups.work / "other.pub"],
        check=True,
        capture_output=True,
        text=True,
    )
    (backups.work / "other.pub").unlink()
    own = backups.private.read_text()
    backups.private.write_text(
        "".join(line + "\n" for line in made.stdout.splitlines() if line.startswith("strongroom-recovery-private-"))
    )
    wrong = backups.run_test(code=1).stderr  # the key is wrong, not the backup
    assert "cannot decrypt it" in wrong and "CANNOT BE RESTORED" not in wrong
    backups.private.write_text(own)
    backups.target.rename(backups.target.with_name("away"))
    assert "No such file or directory" in backups.run_test(code=1).stderr
    backups.target.with_name("away").rename(backups.target)
    assert not list(backups.target.glob("*/restore-tests/*"))
    assert backups.list()[-1]["tested_ms"] == 0
