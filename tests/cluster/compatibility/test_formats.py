# SPDX-License-Identifier: Apache-2.0
"""This build reads the files that each release wrote (docs/compatibility.md). write-fixture makes the archives."""

import json
import pathlib
import re
import shutil
import subprocess

import pytest

from harness import messages
from harness.backup.takeover import accept_losses
from harness.cluster import WAIT_TIMEOUT_S, wait_for

RECORDS = {
    "person/4711/allergy": "penicillin",
    "compressed": "\n".join(map(str, range(1, 5001))),
    "long/" + "-".join(map(str, range(1, 501))): "long",
    "leased": "x",
    "inherited": "from the first cluster",
    "person/4711/observations": " ".join(
        f'{{"resourceType": "Observation", "status": "final", "value": {i}}}' for i in (1, 2, 3)
    ),
    "incremental": "after the full backup",
}
ARCHIVES = sorted(pathlib.Path(__file__).parent.glob("*.tar.gz"))
assert ARCHIVES


@pytest.fixture(params=ARCHIVES, ids=lambda path: path.name.removesuffix(".tar.gz"))
def released(request, one_node):
    """A stopped cluster with the release's files and configuration, but new certificates and ports."""
    made = one_node
    node = made.nodes[0]
    subprocess.run(["tar", "-xf", request.param, "-C", made.dir, "--no-same-owner"], check=True)
    ports = {"23990": node.client_port, "23991": node.peer_port, "23992": node.admin_port}
    config = re.sub(r"\b2399[012]\b", lambda port: str(ports[port[0]]), (node.dir / "strongroom.yaml").read_text())
    node.config_path.write_text(config.replace("@DIR@", str(made.dir)))
    for path in node.policy_path, made.dir / "policy.yaml":
        path.write_text((made.dir / "policy.yaml").read_text().replace("@DIR@", str(made.dir)))
    for name in ("root", "officer", "nurse", "thief"):
        made.pki.client(name)
    made.caller = "root"
    return made


def run(cluster, *words, client="root", **options):
    return cluster.strongroom(*words, client=client, **options)


def lines(cluster, *words):
    return [json.loads(line) for line in run(cluster, *words, "--json").stdout.splitlines()]


def fields(value, path=""):
    """Returns the path and the type of each value in a JSON document."""
    if isinstance(value, dict):
        return {field for name, inner in value.items() for field in fields(inner, f"{path}.{name}")}
    if isinstance(value, list):
        return {field for inner in value for field in fields(inner, f"{path}[]")}
    return {(path, type(value))}


def assert_fields(cluster, command, promised):
    """It retries, because some fields of a member are null while its progress is not recent."""
    assert promised, command
    wait_for(lambda: promised <= fields(lines(cluster, *command.split())), f"`{command}` to print {promised}")


def assert_records(cluster):
    for key, value in RECORDS.items():
        assert run(cluster, "get", key).stdout == value
    for key in ("deleted", "person/4712/allergy"):
        assert run(cluster, "get", key, check=False).returncode == 3
    assert run(cluster, "blob", "get", "letter").stdout.split() == list(map(str, range(1, 20001)))
    assert run(cluster, "find", "nhs", "9434765919", "--keys-only").stdout.split() == ["person/4711/Patient"]
    assert "person/4711/" in run(cluster, "hold", "list").stdout
    assert "2151-03-14" in run(cluster, "retention", "show", "person/4711/").stdout
    assert cluster.etcdctl_json("get", "leased")["kvs"][0]["lease"]
    assert run(cluster, "find", "visits", "7", "2026-10-25T00:30:00Z", "--keys-only").stdout.split() == [
        "person/4711/Visit"
    ]
    assert lines(cluster, "export", "person/4711/scan")[1]["media_type"] == "image/png"
    assert lines(cluster, "history", "person/4711/allergy")[0]["on_behalf_of"] == "ann"
    assert "wrong" not in run(cluster, "history", "person/4714/misfiled", "--values", "--json").stdout
    assert [action["kind"] for action in lines(cluster, "pending", "list")] == ["release", "erasure"]
    assert run(cluster, "get", "person/4715/allergy", check=False).returncode == 3
    assert "revoked" in run(cluster, "get", "compressed", client="thief", check=False).stderr
    assert "purpose" in run(cluster, "get", "person/4714/misfiled", client="nurse", check=False).stderr
    with cluster.nodes[0].channel(client="root") as channel:
        packed = channel.unary_unary("/strongroom.v1.Policy/Get")(b"", timeout=WAIT_TIMEOUT_S)
    assert len(messages.PolicyGetResponse.FromString(packed).state.revoked) == 1

    password = {"STRONGROOM_USER": "nurse", "STRONGROOM_PASSWORD": "Fixture-password-1"}
    assert run(cluster, "get", "person/4711/allergy", client="app", env=password).stdout == "penicillin"
    assert "permission denied" in run(cluster, "get", "compressed", client="nurse", check=False).stderr
    if (cluster.dir / "erasure.json").exists():  # since 0.10.0
        assert_feature_level_2(cluster)


def assert_feature_level_2(cluster):
    assert run(cluster, "find", "names", "AMES", "--keys-only").stdout.split() == ["person/4716/Name"]
    assert lines(cluster, "history", "person/4716/Name")[0]["origin"]["author"] == "bird"
    path = cluster.dir / "erasure.json"
    filed = json.loads(path.read_text())
    run(cluster, "erase", "verify", path, "--signed-by", filed["signed_by"])
    assert lines(cluster, "erase", "certificate", "person/4712/")[0]["record"] == filed["record"]


def test_the_data_directory(released):
    assert any(released.dir.glob("backups/audit/*/*.srl"))
    announcements = [path for path in released.dir.glob("backups/generations/*") if path.suffix != ".mirror"]
    assert len(announcements) == 3  # the first cluster, a restore, and a promotion
    run(released, "node", "check", "--config", released.nodes[0].config_path)
    released.start()
    assert_records(released)
    assert run(released, "get", "logged").stdout == "before the crash"
    # The state has an emergency access too, but lists it only for a day.
    assert "ward system down" in run(released, "audit", "search", "--user", "officer", "--json", check=False).stdout
    created = released.etcdctl_json("get", "person/4711/allergy")["kvs"][0]["create_revision"]
    assert run(released, "get", "person/4711/allergy", "--revision", str(created)).stdout == "none"
    outputs = [path.read_text().splitlines() for path in (released.dir / "json").iterdir()]
    assert len(outputs) > 10
    for command, *printed in outputs:
        assert_fields(released, command, fields(list(map(json.loads, printed))))
    changes = lines(released, "changes", "person/*/", "--cursor", released.dir / "feed.cursor")
    assert {change["type"] for change in changes} - {"hide"} == {"erase", "current"}
    released.still_serves()
    run(
        released,
        "audit",
        "verify",
        "--from",
        f"file://{released.dir}/backups",
        "--recovery-key",
        released.dir / "recovery.key",
    )
    run(released, "put", "person/4711/allergy", "changed")
    run(released, "import", released.dir / "records.export")
    assert run(released, "get", "person/4711/allergy").stdout == "penicillin"
    # The target of the cluster's policy is where the archive was made.
    applied = released.change_access("policy", "apply", released.dir / "policy.yaml", "--json", client="root")
    pending = json.loads(applied.stdout)["pending_id"]
    released.change_access("pending", "confirm", str(pending), client="officer")
    wait_for(lambda: run(released, "backup", "create", check=False).returncode == 0, "a new backup")


def test_the_backups(released):
    node = released.nodes[0]
    shutil.rmtree(node.data_dir)
    source = ["--from", f"file://{released.dir}/backups", "--recovery-key", released.dir / "recovery.key"]
    run(released, "backup", "verify", *source)
    # The node had joined as a standby. Backups of level 1 list no members, so the configuration must.
    node.config_path.write_text(re.sub(r" +(join: .*|role: standby)\n", "", node.config_path.read_text()))
    # The policy in the backup names the target where the archive was made.
    restored = accept_losses(
        run(released, "backup", "restore", *source, "--config", node.config_path, check=False), "cannot be read"
    )
    assert restored.returncode == 0, restored.stderr
    released.start()
    assert_records(released)


def test_the_audit_export_and_the_report(released):
    run(released, "audit", "verify-report", released.dir / "report.html", "--cacert", released.dir / "report-ca.crt")
    export = released.dir / "audit.export"
    run(released, "audit", "verify", export)
    data = export.read_bytes()
    export.write_bytes(data.replace(b"person/4711", b"person/4713"))
    assert run(released, "audit", "verify", export, check=False).returncode == 1
