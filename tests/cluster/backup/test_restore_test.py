# SPDX-License-Identifier: Apache-2.0
"""What a cluster ships is fetched back, restored and compared, by itself and by a machine elsewhere;
and what somebody has harmed on the way is found."""

import json
import re
import subprocess

import pytest

from harness.audit.report import Report, wait_report
from harness.backup.local import DAY_MS, BackupCluster
from harness.cluster import ROOT, STRONGROOM, wait_for
from harness.command import findings


class Drilling(BackupCluster):
    """With a recovery key whose private half is at hand."""

    def __init__(self, path, **section):
        super().__init__(path, **section)
        public = path / "elsewhere.pub"
        made = subprocess.run([STRONGROOM, "key", "generate", "recovery", "--out", public], check=True,
                              capture_output=True, text=True)
        self.private = path / "elsewhere.key"
        self.private.touch(mode=0o600)
        self.private.write_text("".join(line + "\n" for line in made.stdout.splitlines()
                                        if line.startswith("strongroom-recovery-private-1 ")))
        self.section["recovery_keys"].append(public)
        self.work = path / "work"
        self.work.mkdir()
        self.configure()

    def drill(self, *words, code=0):
        done = subprocess.run([STRONGROOM, "backup", "test", "--from", f"file://{self.target}",
                               "--recovery-key", self.private, "--work", self.work, *words],
                              capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == code, done.stdout + done.stderr
        assert not list(self.work.iterdir())  # nothing is left behind
        return done

    def wait_drilled(self):
        """The newest snapshot, once a drill has looked at it."""
        return wait_for(lambda: (found := self.list()) and found[-1]["tested_ms"] and found[-1],
                        "a drill of the newest snapshot", timeout=120)

    def told(self, node):
        return json.loads(self.page(node, "status"))["backup"]["targets"][0]

    def flip(self):
        """One bit of the newest snapshot."""
        whole, _ = self.objects("full")
        path = next(self.target.glob(f"*/full/{whole[-1]}.sra"))
        data = bytearray(path.read_bytes())
        data[len(data) // 2] ^= 4
        path.chmod(0o600)
        path.write_bytes(data)


@pytest.fixture
def drilling(tmp_path):
    made = []

    def make(**section):
        made.append(Drilling(tmp_path, full_interval="1d", **section))
        return made[-1]

    yield make
    for each in made:
        each.cluster.close()


def check_alerts(metrics):
    """Whatever deploy/alerts.yaml asks for is there: a metric, and each value of a label."""
    text = (ROOT / "deploy" / "alerts.yaml").read_text()
    asked = set(re.findall(r"(strongroom_\w+)(?:\{([^}]*)\})?", "\n".join(
        re.findall(r"^ +expr: (.*)$", text, re.MULTILINE))))
    assert len({name for name, _ in asked}) > 5
    for name, labels in asked:
        samples = re.findall(rf"^{name}(?:\{{(.*)\}})? ", metrics, re.MULTILINE)
        assert samples, f"no metric {name}"
        for label, how, values in re.findall(r'(\w+)(=~|!=|=)"([^"]*)"', labels):
            for value in values.split("|") if how == "=~" else [values]:
                # These nodes have no revocation list.
                assert value == "crl" or any(f'{label}="{value}"' in sample for sample in samples), \
                    f'{name}: no {label}="{value}"'


def test_each_snapshot_is_restored_and_that_is_told(drilling):
    there = drilling()
    cluster = there.cluster
    cluster.start()
    for i in range(20):
        cluster.put(f"planted-name-{i}", "planted-value" * 200)
    there.wait_snapshots(1)
    cluster.strongroom("backup", "create")
    first = there.wait_drilled()
    assert first["test_passed"] and first["test_failure"] == ""
    assert len(list(there.target.glob(f"*/restore-tests/{first['sequence']:010}.srp"))) == 1
    assert f"restore test: full backup {first['sequence']} was restored 20" \
        in cluster.strongroom("backup", "status").stdout
    for node in cluster.nodes:  # it is in the record: all of them tell
        wait_for(lambda node=node: there.told(node)["restore_test"].get("sequence") == first["sequence"],
                 "the result to be told by all")
        told = there.told(node)
        assert told["restore_test"]["success"] and told["last_test_success_ms"] == first["tested_ms"]
        metrics = there.page(node, "metrics")
        assert 'strongroom_restore_test_last_successful{target="far"} 1\n' in metrics
        assert 'strongroom_restore_test_failures_total{target="far",reason="bad"} 0\n' in metrics
        check_alerts(metrics)
    wait_for(lambda: all(not (node.data_dir / "restore-test").exists() for node in cluster.nodes),
             "what was restored to be gone")
    cluster.strongroom("backup", "create")  # and the next one
    second = there.wait_drilled()
    assert second["test_passed"] and second["sequence"] > first["sequence"]


def test_a_flipped_bit_is_found_and_published(drilling):
    there = drilling(restore_test={"enabled": False})
    cluster = there.cluster
    cluster.start()
    there.wait_snapshots(1)
    there.flip()
    there.section["restore_test"] = {"enabled": True}  # so that it was harmed before anybody looked
    there.configure()
    for node in cluster.nodes:
        node.stop()
        node.start()
        cluster.wait_ready()
    bad = there.wait_drilled()
    assert not bad["test_passed"] and "edited" in bad["test_failure"]
    assert f"full backup {bad['sequence']} COULD NOT BE RESTORED" \
        in cluster.strongroom("backup", "status").stdout
    node = cluster.nodes[0]
    wait_for(lambda: 'strongroom_restore_test_last_successful{target="far"} 0\n'
             in there.page(node, "metrics"), "the metric that wakes somebody up")
    assert not there.told(node)["restore_test"]["success"]
    page = Report(cluster, nodes=[node])
    page.expect("restores", "attention", f"The last restore test at far failed: {bad['test_failure']}")
    page.expect("restores", "attention", "No restore test at far has passed")
    cluster.strongroom("backup", "create")
    good = wait_for(lambda: (found := there.list()[-1])["test_passed"] and found, "a good one",
                    timeout=120)
    assert good["sequence"] > bad["sequence"]
    wait_for(lambda: Report(cluster).sections["restores"]["result"] == "ok", "the page to forget the failure")


def test_the_evidence_tells_of_a_failure_after_a_proof_and_of_its_loss(drilling):
    there = drilling(restore_test={"enabled": False}, claim_timeout="1s")
    cluster = there.cluster
    del cluster.nodes[1:]
    there.configure()
    cluster.start()
    there.wait_snapshots(1)
    Report(cluster).expect("restores", "attention", "No restore test at far has passed")

    def look_again():  # it looks at its target when it starts, and later only now and then
        assert cluster.nodes[0].stop() == 0
        cluster.start()
    there.drill()
    look_again()
    assert there.wait_drilled()["test_passed"] and Report(cluster).sections["restores"]["result"] == "ok"
    [proven] = there.target.glob("*/full/*.sra")

    cluster.strongroom("backup", "create")
    there.flip()
    there.drill(code=1)
    look_again()
    page = wait_report(cluster, "restores", "failed")
    page.expect("restores", "attention", "The last restore test at far failed")
    page.expect_no("restores", "No restore")
    page.expect_no("restores", "missing")

    proven.unlink()
    look_again()
    wait_report(cluster, "restores", "missing").expect("restores", "attention", "The tested backup is missing at far.")


def test_a_machine_with_nothing_but_the_recovery_key(drilling):
    there = drilling(restore_test={"enabled": False}, claim_timeout="1s")
    cluster = there.cluster
    cluster.start()
    there.wait_snapshots(1)
    for i in range(10):
        cluster.put(f"record-{i}", "value")
    revision = cluster.revision()
    wait_for(lambda: there.status()["incremental"].get("revision") == revision, "all to be shipped")
    said = there.drill("--no-upload").stdout
    assert f"up to revision {revision}\n" in said and "matches the manifest" in said
    assert findings(there.drill("--no-upload", "-o", "json"))["restored"]["revision"] == revision
    verified = findings(cluster.strongroom("backup", "verify", "--from", f"file://{there.target}", "--json"))
    assert verified["verified"]["full"] > 0 and "fault" not in verified
    assert not list(there.target.glob("*/restore-tests/*"))
    fingerprint = there.command("status", nodes=there.running())["fingerprint"]
    assert f"signed by      {fingerprint}\n" in there.drill("--signed-by", fingerprint).stdout
    proven = there.wait_drilled()  # the cluster took it over
    assert proven["test_passed"]

    there.flip()
    refused = there.drill(code=1)
    assert "BACKUP CANNOT BE RESTORED: edited" in refused.stderr
    bad = wait_for(lambda: not (found := there.list()[-1])["test_passed"] and found,
                   "the cluster to take that over", timeout=120)
    assert "edited" in bad["test_failure"]


def test_what_cannot_be_looked_at_is_no_result(drilling):
    there = drilling(restore_test={"enabled": False})
    there.cluster.start()
    there.wait_snapshots(1)
    stranger = there.drill("--signed-by", "SHA256:" + "0" * 64, code=1)
    assert "foreign" in stranger.stderr
    made = subprocess.run([STRONGROOM, "key", "generate", "recovery", "--out", there.work / "other.pub"],
                          check=True, capture_output=True, text=True)
    (there.work / "other.pub").unlink()
    own = there.private.read_text()
    there.private.write_text("".join(line + "\n" for line in made.stdout.splitlines()
                                     if line.startswith("strongroom-recovery-private-1 ")))
    wrong = there.drill(code=1).stderr  # the key is wrong, not the snapshot
    assert "cannot decrypt it" in wrong and "CANNOT BE RESTORED" not in wrong
    there.private.write_text(own)
    there.target.rename(there.target.with_name("away"))
    assert "No such file or directory" in there.drill(code=1).stderr
    there.target.with_name("away").rename(there.target)
    assert not list(there.target.glob("*/restore-tests/*"))
    assert there.list()[-1]["tested_ms"] == 0
