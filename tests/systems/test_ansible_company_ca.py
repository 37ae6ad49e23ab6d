# SPDX-License-Identifier: Apache-2.0
"""The playbooks on a cluster with full names, whose CAs' keys never reach the control machine, until no founding member is left.

Each test builds on those before it. OpenSSL is the company's CA. tests/systems/identity has the tests with Vault.
"""

import json
import re

import pytest

from systems.machines import sh
from systems.operating import MAKE_DIR, TARGET
from systems.playbooks import (
    ADD,
    AGENT,
    INIT,
    INSTALL,
    RESTORE,
    SWITCH,
    THREE_HOSTS,
    TRUST,
    UPDATE,
    lose,
    machines_with_ansible,
)

RULE = "{name}.records.corp.example"
TLS = "/etc/strongroom/tls"
TRUST_CA = TRUST.splitlines()[1]


@pytest.fixture(scope="module")
def ansible(tmp_path_factory):
    with machines_with_ansible(tmp_path_factory.mktemp("company")) as playbooks:
        yield playbooks


def create_ca(ansible, ca, certificate):
    sh(
        f"""openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={ca} -days 30 \
            -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign,cRLSign \
            -keyout {ca}.key -out {ca}.crt
        install -D {ca}.crt {ansible.home}/{certificate}""",
        cwd=ansible.site.dir,
    )


def sign(ansible, ca, requests):
    sh(
        f"""for request in {ansible.home}/{requests}; do
            openssl x509 -req -in $request -CA {ca}.crt -CAkey {ca}.key -days 20 -copy_extensions copy -out ${{request%.csr}}.crt
        done""",
        cwd=ansible.site.dir,
    )


def describe(node):
    return sh(f"openssl x509 -noout -issuer -ext subjectAltName -in {node.root}{TLS}/node.crt")


def test_install(ansible):
    (ansible.home / "inventory").write_text(THREE_HOSTS + "\n")
    create_ca(ansible, "first", "corp-ca.crt")
    ansible.operator.run(f"""{MAKE_DIR} {TARGET}
        {INIT} --csr --ca-cert corp-ca.crt --certificate-name '{RULE}' --backup file://{TARGET} \
            --subjects 'person/*/' --audit-reads person/ --user care=person/""")
    ansible.fail(INSTALL, "records/n1/tls/node.csr signed")
    sign(ansible, "first", "records/{n?/tls,operator}/*.csr")
    ansible.run(INSTALL)
    ansible.operator.run(
        "cp records/operator/{ca.crt,root.*,care.*} /srv; strongroom put person/1/a penicillin --cert /srv/care.crt --key /srv/care.key",
        **ansible.client,
    )
    assert len(ansible.status()["members"]) == 3


def test_change_the_ca(ansible):
    operator, before = ansible.operator, ansible.processes()
    create_ca(ansible, "second", "new-ca/ca.crt")
    with ansible.load():
        ansible.run(TRUST_CA)
        ansible.repeat(TRUST_CA)
        sign(ansible, "second", "new-ca/*.csr")
        sign(ansible, "first", "new-ca/n2.csr")
        with ansible.unchanged():
            ansible.fail(SWITCH, "from another CA: n2.crt")

        operator.run("strongroom cert create-client root --dir other --csr; cp other/root.csr new-ca/other.csr")
        sign(ansible, "second", "new-ca/*.csr")
        operator.run("mv new-ca/other.crt new-ca/root.crt; rm new-ca/other.csr")
        with ansible.unchanged():
            ansible.fail(SWITCH, "root is for another key")

        # No node may get its certificate while that of another is unusable.
        sign(ansible, "second", "new-ca/*.csr")
        operator.run("cp new-ca/n1.crt new-ca/n3.crt")
        ansible.fail(SWITCH, "does not match")
        assert all("first" in describe(node) for node in ansible.site.nodes)

        sign(ansible, "second", "new-ca/*.csr")
        operator.run("""cp records/operator/ca.crt /srv/new; mv /srv/new /srv/ca.crt
            cp new-ca/root.crt /srv/new; mv /srv/new /srv/root.crt; cp new-ca/care.crt /srv""")
        ansible.run(SWITCH)
    operator.run("cmp {new-ca,records/operator}/ca.crt; cp new-ca/ca.crt /srv; test ! -e records/operator/ca.key")
    assert ansible.status() and ansible.processes() == before
    for node in ansible.site.nodes:
        assert re.search(rf"second.*{RULE.format(name=node.name)}", describe(node), re.S)


def test_an_agent_renews_a_certificate(ansible):
    node, update = ansible.site.nodes[0], f"{UPDATE} --limit n1.example"
    ansible.operator.run("strongroom cert create-node n1 --dir agent --names-from records/n1/tls/node.crt --csr")
    sign(ansible, "second", "agent/n1.csr")
    sh(f"cd {ansible.home}/agent; cp n1.key {node.root}{TLS}/node.key; cp n1.crt {node.root}{TLS}/node.crt")
    ansible.operator.run(
        "strongroom cluster reload; echo 'log: {level: warn}' >>records/n1/strongroom.yaml", **ansible.client
    )
    with ansible.unchanged():
        ansible.fail(update, "strongroom_unmanaged_files")
    (ansible.home / "inventory").write_text(f"{THREE_HOSTS}\n{AGENT}\n")
    ansible.run(update)
    assert "level: warn" in node.run("cat /etc/strongroom/strongroom.yaml")
    assert node.run(f"cat {TLS}/node.crt") == ansible.operator.run("cat agent/n1.crt")
    # The agent's certificates would stay those of the old CA.
    ansible.fail(TRUST_CA, "an agent that renews")


def test_an_agent_writes_its_own_file(ansible):
    """As in company-ca.md, which needs no setting. The file is renewed between two updates."""
    node, update = ansible.site.nodes[1], f"{UPDATE} --limit n2.example -e '{{strongroom_unmanaged_files: []}}'"

    def renew():
        ansible.operator.run(
            "rm -f agent/n2.*; strongroom cert create-node n2 --dir agent --names-from records/n2/tls/node.crt --csr"
        )
        sign(ansible, "second", "agent/n2.csr")
        pem = ansible.operator.run("cat agent/n2.crt agent/n2.key")
        (node.root / f"{TLS[1:]}/renewed").write_text(pem)
        node.run(f"cd {TLS}; chgrp strongroom renewed; chmod 640 renewed; mv renewed node.pem")
        return pem

    renew()
    ansible.operator.run(r"sed -Ei 's/node\.(crt|key)/node.pem/' records/n2/strongroom.yaml")
    with ansible.load():
        ansible.run(update)
        pem = renew()
        ansible.operator.run("sed -i 's/timeout: 500ms/timeout: 600ms/' records/n2/strongroom.yaml")
        before = node.unit("MainPID")
        ansible.run(update)
    assert node.unit("MainPID") != before and node.run(f"cat {TLS}/node.pem") == pem


def test_replace_all_founding_members(ansible):
    """Each new host is put first, so the inventory ends up in the opposite order of the members' ages."""
    site, hosts = ansible.site, THREE_HOSTS.splitlines()[1:]
    for name, zone in zip(("n4", "n5", "n6"), "abc"):
        dead = site.nodes.pop(0)
        site.nodes.append(site.boot(name))
        hosts.remove(f"{dead.name}.example")
        hosts.insert(0, f"{name}.example strongroom_zone={zone} strongroom_replaces={dead.name}")
        (ansible.home / "inventory").write_text("\n".join(["[strongroom]", *hosts, ""]))
        add = f"{ADD} -e '{{strongroom_member_options: [--csr]}}'"
        with ansible.load():
            dead.run("systemctl stop strongroom")
            ansible.fail(add, f"records/{name}/tls/node.csr signed")
            sign(ansible, "second", f"records/{name}/tls/node.csr")
            ansible.run(add)
        ansible.client["STRONGROOM_ENDPOINTS"] = ",".join(f"{node.name}.example:2379" for node in site.nodes)
        dead.close()
    assert sorted(member["name"] for member in ansible.status()["members"]) == ["n4", "n5", "n6"]
    assert RULE.format(name="n6") in describe(site.nodes[2])
    ansible.repeat(UPDATE)


def test_restore_without_a_founding_member(ansible):
    """The configurations of n4 and n5 do not list the first host, n6."""
    variables = ansible.take_backup()
    ansible.crash()
    for node in ansible.site.nodes:
        lose(node)
    ansible.run(RESTORE, **variables)
    read = "strongroom get person/1/a --cert /srv/care.crt --key /srv/care.key"
    assert "penicillin" in ansible.operator.run(read, **ansible.client)
    members = json.loads(ansible.operator.run("strongroom member list --json", **ansible.client))["members"]
    assert [(member["role"], member["caught_up"]) for member in members] == 3 * [("voter", True)]
    ansible.repeat(UPDATE)
    ansible.require_clean_journals()
