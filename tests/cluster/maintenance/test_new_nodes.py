# SPDX-License-Identifier: Apache-2.0
"""Tests `member add --out` and `member replace` by their runbooks, on a cluster from install.md."""

import json
import ssl

from harness.cluster import wait_for
from harness.install.cluster import installed
from harness.runbook import Runbook
from harness.stock import Load

__all__ = ["installed"]  # a fixture


def roles(cluster):
    return {name: (member["zone"], member["role"]) for name, member in cluster.members()["members"].items()}


def test_replace_and_add_nodes_under_load(installed, tmp_path):
    (tmp_path / "target").mkdir()
    (tmp_path / "keys").mkdir()
    installed.install(
        f"--service db.example --backup file://{tmp_path}/target --subject-keys-url file://{tmp_path}/keys"
    )
    drop_in = installed.nodes[0].dir / "systemd/strongroom.service.d/backup.conf"
    assert drop_in.read_text() == f'[Service]\nReadWritePaths="-{tmp_path}/target"\nReadWritePaths="-{tmp_path}/keys"\n'
    n1, n2, n3 = installed.nodes
    installed.strongroom("cluster", "move-leader", "n1")
    n3.lose()
    for node in n1, n2:  # either may have to decide whether n3 is running
        wait_for(
            lambda node=node: installed.members([node])["members"]["n3"]["up"] is False,
            f"{node.name} to report n3 as down",
        )
    with Load([n1, n2], writers=2, readers=1, pause_s=0.02) as load:
        n4 = installed.machine("n4")
        Runbook(installed, "replace-a-dead-node", None, DEAD="n3", NAME="n4", HOST=n4.address, DIR="records").run()
        wait_for(
            lambda: roles(installed) == {"n1": ("a", "voter"), "n2": ("b", "voter"), "n4": ("c", "voter")},
            lambda: f"the roles: {roles(installed)}",
        )
        n5 = installed.machine("n5")
        Runbook(installed, "add-a-node", None, NAME="n5", ZONE="a", HOST=n5.address, DIR="records").run()
        installed.wait_member("n5", zone="a", role="voter")
    assert load.written and load.failures == []
    assert sorted(path.name.split("-")[0] for path in installed.records.glob("n*")) == [
        "n1",
        "n2",
        "n3.removed",
        "n4",
        "n5",
    ]
    assert len({(node.etc / "master.key").read_text() for node in installed.nodes}) == 5
    assert b"db.example" in ssl.PEM_cert_to_DER_cert((n4.etc / "tls/node.crt").read_text())

    # The rules of the cluster hold while the new node leads.
    installed.strongroom("cluster", "move-leader", "n4")
    weak = installed.strongroom("user", "add", "ann", nodes=[n4], check=False, env={"STRONGROOM_NEW_PASSWORD": "abc"})
    assert weak.returncode != 0 and "password" in weak.stderr
    assert installed.strongroom("auth", "disable", nodes=[n4], check=False).returncode != 0
    assert ("no_backups", "") not in installed.findings()


def test_a_failure_changes_nothing_and_a_lost_token_is_replaced(installed, tmp_path):
    installed.install()
    installed.strongroom("cluster", "init", "--name=records", "--out=other", *(f"--node={n},{n},{n}" for n in "abc"))
    n1, host = installed.nodes[0], installed.machine("s1").address
    (installed.records / "operator/ca.key").rename("offline.key")
    files, epoch = sorted(tmp_path.glob("records/*")), installed.members()["epoch"]
    add, key = f"member add n4 --zone a --host {host}", "--ca-key offline.key"
    for words, reason in [
        (f"{add} --out records", "--ca-key"),
        (f"{add} --out other", "certificate"),
        (f"{add} --out .", "cluster init"),
        (add, "--out"),
        (f"{add} --out records --token-file t", "--peer-address"),
        (f"{add} --out records --ca-key other/operator/ca.key", "not a certificate and its key"),
        (f"member add root --zone a --host {host} --out records {key}", "reserved"),
        (f"member add n2 --zone a --host {host} --out records {key}", "member replace"),
        (f"member add n4 --zone a --host {n1.address} --out records {key}", "n1 has this name or host"),
        (f"member replace n2 --host {host} --out records {key}", "n2 is running"),
        (f"member replace n2 n4 --host {host} --out records --force", "--ca-key"),
    ]:
        failed = installed.strongroom(*words.split(), check=False)
        assert failed.returncode in (1, 2) and reason in failed.stderr, words
    assert sorted(tmp_path.glob("records/*")) == files and installed.members()["epoch"] == epoch

    installed.strongroom(*f"member add s1 --zone x --learner --host {host} --out records {key}".split())
    (installed.records / "s1/join.token").unlink()
    installed.wait_member("s1", started=False)
    replaced = installed.strongroom(*f"member replace s1 --host {host} --out records {key} --json".split())
    done = installed.shell("\n".join(json.loads(replaced.stdout.splitlines()[-1])["commands"]))
    assert done.returncode == 0, done.stderr
    installed.wait_member("s1", zone="x", role="learner", caught_up=True)


def test_a_new_node_rejects_revoked_certificates(installed):
    installed.install()
    operator = installed.records / "operator"
    installed.strongroom("cert", "revoke", "--dir", operator, operator / "officer.crt")
    path = installed.nodes[0].etc / "strongroom.yaml"
    path.write_text(path.read_text().replace("  tls:\n", f"  tls:\n    crl: {operator}/ca.crl\n", 1))
    assert installed.shell("strongroom cluster reload").returncode == 0
    n4 = installed.machine("n4")
    Runbook(installed, "add-a-node", None, NAME="n4", ZONE="a", HOST=n4.address, DIR="records").run()
    wait_for(
        lambda: (
            "revoked"
            in installed.shell(
                f"strongroom policy show --local --endpoints {n4.address}:2379 --cert {operator}/officer.crt "
                f"--key {operator}/officer.key --timeout 2"
            ).stderr
        ),
        "n4 to reject the certificate",
    )


def test_new_nodes_get_their_region(installed):
    installed.install(standby="s1")
    installed.nodes[-1].lose()
    installed.wait_member("s1", up=False)
    Runbook(
        installed,
        "replace-a-dead-node",
        None,
        DEAD="s1",
        NAME="s1",
        HOST=installed.machine("s1").address,
        DIR="records",
    ).run()
    installed.wait_member("s1", zone="x", region="secondary", role="standby")
    installed.strongroom("member", "add", "n4", "--zone", "a", "--learner", "--host", "n4.example", "--out", "records")
    installed.wait_member("n4", region="primary")
    assert 'region: "primary"' in (installed.records / "n4/strongroom.yaml").read_text()
