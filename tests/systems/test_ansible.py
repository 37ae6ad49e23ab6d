# SPDX-License-Identifier: Apache-2.0
"""The life of a cluster by docs/operations/ansible.md, with the Ansible of Debian 12. Each test builds on those before it.

Each playbook runs in check mode, is interrupted, is completed, and runs once more. The machines share a kernel and a clock,
so this shows no reboot or power cut. Ansible logs in as root, so sudo needs no password. The backups are in a shared directory.
"""

import json
import re

import pytest

from harness.cluster import wait_for
from systems.operating import CLIENT, CONFIG, DATA, KEY, MAKE_DIR, TARGET
from systems.playbooks import (
    ACCEPT,
    ADD,
    INIT,
    INSTALL,
    PLAN,
    REPLACEMENT,
    RESTORE,
    SWITCH,
    THREE_HOSTS,
    TRUST,
    TWO_MORE,
    UPDATE,
    lose,
    machines_with_ansible,
)

FIND_RECOVERY_KEY = "grep -rls strongroom-recovery-private"
DROP_INS = "/etc/systemd/system/strongroom.service.d"


@pytest.fixture(scope="module")
def ansible(tmp_path_factory):
    with machines_with_ansible(tmp_path_factory.mktemp("ansible")) as playbooks:
        yield playbooks


def test_install(ansible):
    (ansible.home / "inventory").write_text(THREE_HOSTS + "\n")
    ansible.operator.run(f"{MAKE_DIR} {TARGET}; {INIT} --backup file://{TARGET}")
    ansible.remember_secrets()
    key = (ansible.home / "records/n1/master.key").read_text()
    ansible.operator.run("""LC_ALL=C.UTF-8 ansible-vault encrypt --vault-password-file password \
        records/{n1/master.key,n1/tls/node.key,operator/recovery.key}""")
    ansible.check(INSTALL)
    ansible.fail(f"{INSTALL} --limit n1.example", "without --limit")
    ansible.interrupt(INSTALL, "Move the new files")
    second = ansible.site.nodes[1]
    other = second.run(f"rm {KEY}; strongroom key generate master --out {KEY} >/dev/null; cat {KEY}")
    ansible.fail(INSTALL, "has another master key")
    assert second.run(f"cat {KEY}; rm {KEY}") == other
    ansible.interrupt(INSTALL, "Enable and start")
    ansible.run(INSTALL)
    ansible.operator.run("cp records/operator/{ca.crt,root.*} /srv; strongroom put ada penicillin", **CLIENT)
    assert len(ansible.status()["members"]) == 3
    assert ansible.site.nodes[0].run(f"cat {KEY}") == key
    ansible.repeat(INSTALL)


def test_upgrade(ansible):
    """To the same programs, in a package with a later version. A rotated master key must stay."""
    first = ansible.site.nodes[0]
    key = first.run(f"strongroom node rotate-key >/dev/null; cat {KEY}")
    ansible.operator.run("""mkdir stale; cp -a inventory records strongroom_*.deb stale
        dpkg-deb -R strongroom_*.deb new; rm strongroom_*.deb
        sed -i '/^Version:/s/$/+1/' new/DEBIAN/control; dpkg-deb -Znone -b new .; rm -r new""")
    before = ansible.processes()
    with ansible.load():
        ansible.check(UPDATE)
        ansible.interrupt(UPDATE, "Drain and restart")
        ansible.run(UPDATE)
        ansible.repeat(UPDATE)
    assert all(old != new for old, new in zip(before, ansible.processes()))
    assert all(node.run("dpkg-query -W strongroom").endswith("+1\n") for node in ansible.site.nodes)
    assert first.run(f"cat {KEY}") == key


def test_an_old_package_needs_consent(ansible):
    old = f"{UPDATE} -e 'strongroom_package=/root/stale/*.deb'"
    with ansible.unchanged():
        ansible.fail(old, "strongroom_allow_downgrade")
    ansible.check(f"{old} -e strongroom_allow_downgrade=true --limit n1.example")


def test_a_release_that_cannot_start_reaches_only_one_node(ansible):
    """It passes the check of the configuration. A repeated run must not continue with the next node either."""
    ansible.operator.run("""dpkg-deb -R strongroom_*.deb broken; sed -i '/^Version:/s/$/+2/' broken/DEBIAN/control
        printf '%s\\n' '#!/bin/sh' 'test "$3" = --check' >broken/usr/sbin/strongroomd
        dpkg-deb -Znone -b broken broken.deb; rm -r broken""")
    broken = f"{UPDATE} -e 'strongroom_package=/root/broken.deb strongroom_health_timeout=5s'"
    before = ansible.processes()
    with ansible.load():
        ansible.fail(broken, "Job for strongroom.service failed")
        ansible.fail(broken, "The cluster is not healthy")
        ansible.run(f"{UPDATE} --limit n1.example -e strongroom_allow_downgrade=true")
    assert ansible.status() and ansible.processes()[1:] == before[1:]


def test_configure_and_renew(ansible):
    """Only the node with a setting that is not reloadable restarts."""
    ansible.operator.run("""echo 'log: {format: json}' >>records/n1/strongroom.yaml
        sed -i 's/timeout: 500ms/timeout: 600ms/' records/n2/strongroom.yaml; strongroom cert renew --dir records""")
    before = ansible.processes()
    with ansible.load():
        ansible.interrupt(UPDATE, "Move the new files")
        ansible.run(UPDATE)
    assert [old == new for old, new in zip(before, ansible.processes())] == [True, False, True]
    assert '"msg":' in ansible.site.nodes[0].run("journalctl --sync; journalctl -t strongroomd -n 1")
    for node in ansible.site.nodes:
        assert node.run("cat /etc/strongroom/tls/node.crt") == ansible.operator.run(
            f"cat records/{node.name}/tls/node.crt"
        )


def test_an_old_copy_of_the_directory_changes_nothing(ansible):
    """It has the certificates and the configuration from before the previous test."""
    ansible.operator.run("rm stale/*.deb; cp strongroom_*.deb stale; strongroom cert create-ca --dir stale/new-ca")
    with ansible.unchanged():
        for command in UPDATE, TRUST.splitlines()[1]:
            ansible.fail(command.replace("inventory", "stale/inventory"), "tls/node.crt, tls/node.key")
    ansible.operator.run("rm -r stale")


def test_a_master_key_in_a_systemd_credential(ansible):
    """Only the service can read it. The service's environment has a secret too, as for a key service."""
    node, token = ansible.site.nodes[1], "hvs.the-token-of-a-key-service"
    ansible.secrets.add(token)
    node.run(f"""mv {KEY} /etc/strongroom/elsewhere.key; chown root: /etc/strongroom/elsewhere.key
        printf '%s\\n' [Service] LoadCredential= LoadCredential=master.key:/etc/strongroom/elsewhere.key \\
            Environment=VAULT_TOKEN={token} >{DROP_INS}/key.conf
        sed -i 's|file: {KEY}|credential: master.key # {token}|' {CONFIG}
        systemctl daemon-reload; systemctl restart strongroom""")
    update = f"{UPDATE} --limit n2.example"
    with ansible.unchanged():
        ansible.fail(update, "may be newer: strongroom.yaml")
    (ansible.home / "records/n2/strongroom.yaml").write_text(
        node.run(f"sed 's/timeout: 600ms/timeout: 700ms/' {CONFIG}")
    )
    before = node.unit("MainPID")
    with ansible.load():
        ansible.run(f"{update} -e strongroom_overwrite=true")
    assert node.unit("MainPID") != before and "700ms" in node.run(f"cat {CONFIG}")
    ansible.operator.run(f"sed -i 's|credential: master.key|file: {KEY}|' records/n2/strongroom.yaml")
    node.run(f"install -m 640 -g strongroom /etc/strongroom/elsewhere.key {KEY}; rm {DROP_INS}/key.conf")
    ansible.run(update)


def test_an_invalid_configuration_is_not_installed(ansible):
    ansible.operator.run("echo 'wrong: 1' >>records/n1/strongroom.yaml")
    with ansible.unchanged():
        ansible.fail(UPDATE, "wrong")
    ansible.operator.run("sed -i /^wrong/d records/n1/strongroom.yaml")


def test_a_wrong_certificate_is_not_installed(ansible):
    """The node would keep serving with its old one, but could not restart."""
    tls = "records/n1/tls"
    ansible.operator.run(f"mv {tls}/node.crt good.crt; cp records/n2/tls/node.crt {tls}")
    with ansible.unchanged():
        ansible.fail(UPDATE, "does not match")
    ansible.operator.run(f"mv good.crt {tls}/node.crt")


@pytest.mark.parametrize("stopped", ["n3", "n1"])
def test_an_unhealthy_cluster_stops_an_update(ansible, stopped):
    """Also if the first host is the one that is down, which must then stay down."""
    ansible.site.nodes[int(stopped[1]) - 1].run("systemctl stop strongroom")
    wait_for(lambda: " down " in ansible.operator.run("strongroom member list", **CLIENT), f"{stopped} to be missed")
    ansible.operator.run("sed -i /^log:/d records/n1/strongroom.yaml")
    with ansible.unchanged():
        ansible.fail(f"{UPDATE} -e strongroom_health_timeout=1s", "The cluster is not healthy")
    ansible.run(f"{UPDATE} --limit {stopped}.example")
    ansible.status()


def test_grow_to_five(ansible):
    ansible.site.nodes += [ansible.site.boot(name) for name in ("n4", "n5")]
    (ansible.home / "inventory").write_text(f"{THREE_HOSTS}\n{TWO_MORE}\n")
    with ansible.load():
        ansible.check(ADD)
        ansible.interrupt(ADD, "Copy the master key, unless", count=4)
        assert "n4" in ansible.operator.run("strongroom member list", **CLIENT)
        # As if `member add` itself had been interrupted, after it had changed the membership.
        ansible.operator.run("rm -r records/n4")
        ansible.site.nodes[3].run(f"rm -f {KEY}")
        ansible.run(ADD)
        ansible.repeat(ADD)
    assert [member["role"] for member in ansible.status()["members"]] == 5 * ["voter"]


def test_replace_a_dead_member(ansible):
    before = {member["id"] for member in ansible.status()["members"]}
    inventory = ansible.home / "inventory"
    inventory.write_text(inventory.read_text().replace("n3.example", REPLACEMENT))
    with ansible.load():
        ansible.site.nodes[2].run("systemctl stop strongroom")
        ansible.fail(f"{ADD} --limit n3.example", "To reuse the machine")
        lose(ansible.site.nodes[2])
        ansible.check(ADD)
        add_proxy = "sed -i '/^client:/a\\  trusted_proxies: [192.0.2.1]'"
        ansible.operator.run(f"{add_proxy} records/n[1245]/strongroom.yaml")
        ansible.fail(ADD, "All other members have these settings: client.trusted_proxies.")
        ansible.operator.run("sed -i /trusted_proxies/d records/n?/strongroom.yaml")
        ansible.interrupt(ADD, "Move the new files", count=3)
        ansible.run(ADD)
        ansible.repeat(ADD)
    after = {member["id"] for member in ansible.status()["members"]}
    assert (len(after), len(after - before)) == (5, 1)


def test_a_further_ca_of_a_node_is_not_dropped(ansible):
    """Such as that of the applications."""
    create, trust = TRUST.splitlines()
    trusted = "records/n1/tls/ca.crt"
    ansible.operator.run(f"""{create}; strongroom cert create-ca --dir other
        mv {trusted} saved.crt; cat saved.crt other/ca.crt >{trusted}""")
    with ansible.unchanged():
        ansible.fail(trust, "have different CAs")
    ansible.operator.run(f"rm -r new-ca other; mv saved.crt {trusted}")


def test_a_new_ca_brings_no_other_ca(ansible):
    """A company's CA usually comes in one file with its root."""
    create, trust = TRUST.splitlines()
    ansible.operator.run(f"{create}; strongroom cert create-ca --dir other; cat other/ca.crt >>new-ca/ca.crt")
    with ansible.unchanged():
        ansible.fail(trust, "without its root")
    ansible.operator.run("rm -r new-ca other")


def test_a_company_ca_needs_the_names_of_the_members(ansible):
    create, trust = TRUST.splitlines()
    ansible.operator.run(f"{create}; rm new-ca/ca.key")
    with ansible.unchanged():
        ansible.fail(trust, "First set peer.certificate_names")
    ansible.operator.run("rm -r new-ca")


def test_change_the_ca(ansible):
    """The certificate of n2 was issued beforehand, and must be used as it is. The old CA's key is offline."""
    create, trust = TRUST.splitlines()
    operator, before = ansible.operator, ansible.processes()
    operator.run(f"""{create}; cp /srv/ca.crt old-ca.crt; cp /srv/root.crt old-root.crt; mv records/operator/ca.key offline.key
        strongroom cert create-node n2 --dir new-ca --dns n2.example --dns elsewhere.example""")
    given = operator.run("cat new-ca/n2.crt")
    ansible.fail(SWITCH, "Run trust-ca.yml first")
    ansible.fail(f"{trust} --limit n1.example", "do not use --limit")
    with ansible.load():
        ansible.check(trust)
        ansible.interrupt(trust, "Reload the node")
        ansible.run(trust)
        ansible.repeat(trust)
        operator.run("""cp records/operator/ca.crt /srv/new; mv /srv/new /srv/ca.crt
            cp new-ca/root.crt /srv/new; mv /srv/new /srv/root.crt""")
        operator.run("""strongroom cert create-client officer.corp.example --dir new-ca --public-key new-ca/officer.crt
            mv new-ca/officer.crt good.crt; mv new-ca/officer.corp.example.crt new-ca/officer.crt""")
        with ansible.unchanged():
            ansible.fail(SWITCH, "officer has another common name")
        operator.run("mv good.crt new-ca/officer.crt")
        ansible.check(SWITCH)
        ansible.interrupt(SWITCH, "Move the new files", count=2)
        ansible.run(SWITCH)
        operator.run(
            "cmp {new-ca,records/operator}/ca.crt; cp records/operator/ca.crt /srv/new; mv /srv/new /srv/ca.crt"
        )
        operator.run("cmp {new-ca,records/operator}/ca.key; strongroom cert renew --dir records n1")
        ansible.repeat(SWITCH)
    assert ansible.processes() == before and ansible.site.nodes[1].run("cat /etc/strongroom/tls/node.crt") == given
    for node in ansible.site.nodes:
        listing = f"strongroom member list --timeout 2 --endpoints {node.name}.example:2379"
        operator.run(
            f"{listing}; if {listing} --cert old-root.crt || {listing} --cacert old-ca.crt; then false; fi", **CLIENT
        )


def test_a_restore_rejects_a_host_with_data(ansible):
    """Whether its node is running or not, and even if it is the only one."""
    variables = ansible.take_backup()
    with ansible.unchanged():
        ansible.fail(RESTORE, "If any host has data", **variables)
    ansible.crash()
    with ansible.unchanged():
        ansible.fail(PLAN, "If any host has data", **variables)
    *others, last = ansible.site.nodes
    for node in others:
        lose(node)
    ansible.fail(RESTORE, "If any host has data", **variables)
    with ansible.unchanged():
        ansible.fail(RESTORE, "If any host has data", ANSIBLE_STRATEGY="free", **variables)


def test_a_restore_finds_data_in_another_directory(ansible):
    last = ansible.site.nodes[-1]
    last.run(f"""cp -p {CONFIG} config; sed -i 's|^data_dir:.*|data_dir: "/srv/data" # a volume|' {CONFIG}
        mv {DATA} /srv/data""")
    with ansible.unchanged():
        ansible.fail(PLAN, "If any host has data", **ansible.backup)
    last.run(f"mv /srv/data {DATA}; mv config {CONFIG}")


def test_a_lost_cluster_is_not_installed_again(ansible):
    """The last node has lost only its disk."""
    ansible.site.nodes[-1].run(f"find {DATA} -mindepth 1 -delete; systemctl start --no-block strongroom")
    wait_for(lambda: ansible.site.nodes[-1].unit("MainPID") != "0", "the node to start")
    with ansible.unchanged():
        ansible.fail(INSTALL, "its cluster may exist")


def test_restore(ansible):
    """On new machines, with a loss: the policy names a second target, which cannot be read."""
    operator, first = ansible.operator, ansible.site.nodes[0]
    operator.run(f"echo '    - {{name: gone, url: \"file://{TARGET}-gone\"}}' >>records/n1/policy.yaml")
    variables = dict(ansible.backup)
    with ansible.load_through_an_outage():
        ansible.check(RESTORE, **variables)
        variables["ANSIBLE_PIPELINING"] = "0"  # Ansible's default, with which arguments are written to files
        assert variables["FINGERPRINT"] in ansible.fail(PLAN, "Nothing was restored", **variables)
        variables["DIGEST"] = re.search(r"add --accept (\w+)", ansible.fail(RESTORE, "LOSS", **variables))[1]
        first.run(f"test ! -e {DATA}/format")
        has_key = "ssh n1.example 'until test -s /run/strongroom-restore/recovery.key; do sleep 0.01; done'"
        ansible.interrupt(ACCEPT, "Run the restore", condition=has_key, **variables)
        del variables["ANSIBLE_PIPELINING"]
        ansible.interrupt(ACCEPT, "Enable and start", **variables)
        ansible.run(ACCEPT, **variables)
        ansible.repeat(ACCEPT, **variables)
    assert "penicillin" in operator.run("strongroom get ada", **CLIENT)
    members = json.loads(operator.run("strongroom member list --json", **CLIENT))["members"]
    assert [(member["role"], member["caught_up"]) for member in members] == 5 * [("voter", True)]
    assert "matches the manifest" in first.run("cat /var/log/strongroom-restore.log")
    assert not first.run(f"{FIND_RECOVERY_KEY} /run /dev/shm /root /tmp /etc /var/log || true")
    assert not operator.run(f"{FIND_RECOVERY_KEY} /root/.ansible /tmp || true")


def test_a_completed_restore_does_not_pass_for_the_next_one(ansible):
    ansible.crash()
    with ansible.unchanged():
        ansible.fail(RESTORE, "If any host has data", **ansible.backup)


def test_no_journal_has_a_secret(ansible):
    ansible.require_clean_journals()
