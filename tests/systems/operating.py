# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of docs/operations on the test machines, as an operator would."""

import itertools
import re

from systems.guides import blocks
from systems.machines import sh

CONFIG = "/etc/strongroom/strongroom.yaml"
POLICY = "/etc/strongroom/policy.yaml"
KEY = "/etc/strongroom/master.key"
DATA = "/var/lib/strongroom"
TARGET = "/var/backups/strongroom"
MAKE_DIR = "install -d -m 0700 -o strongroom -g strongroom"
CLIENT = {
    "STRONGROOM_ENDPOINTS": "n1.example:2379,n2.example:2379,n3.example:2379",
    "STRONGROOM_CACERT": "/srv/ca.crt",
    "STRONGROOM_CERT": "/srv/root.crt",
    "STRONGROOM_KEY": "/srv/root.key",
}


def enter(commands, node, **variables):
    """systemctl as root, the rest as the service's user, in /srv. Returns the output."""
    variables = {"NAME": node.name, "CONFIG": CONFIG, **CLIENT, **variables}
    groups = itertools.groupby(commands.splitlines(), lambda line: line.startswith("systemctl"))
    return "".join(
        node.run("\n".join(["cd /srv", *lines]), "root" if is_root else "strongroom", **variables)
        for is_root, lines in groups
    )


def follow(name, node, before=None, **variables):
    """The `sh` blocks of a runbook. before: {number of a block: what root does by hand}."""
    for number, block in enumerate(blocks(name)):
        node.run((before or {}).get(number, ""))
        enter(block, node, **variables)
    assert "penicillin" in enter("strongroom get ada", node)


def configure(site, section, text):
    """Adds a section to the policy unless it has one, with the confirmation of the second administrator."""
    path = site.operator.root / site.operator.run("realpath records/operator/policy.yaml").strip()[1:]
    if f"\n{section}:" in path.read_text():
        return
    path.write_text(f"{path.read_text()}{section}: {text}\n")
    for node in site.nodes:  # for the commands that work without a cluster
        (node.root / POLICY[1:]).write_text(path.read_text())
    output = site.operator.run("strongroom policy apply records/operator/policy.yaml", **CLIENT)
    if pending := re.search(r"strongroom pending confirm \d+", output):
        site.operator.run(
            f"{pending[0]} --cert records/operator/officer.crt --key records/operator/officer.key", **CLIENT
        )


def give_login(site, node):
    """The files of CLIENT."""
    sh(f"cp -p {site.operator.root}/srv/* {node.root}/srv")
    node.run("chown strongroom /srv /srv/*")


def new_machine(site, name):
    """Prepares a machine with the package, its own keys, and n1's configuration under its own name."""
    node = site.boot(name)
    node.run("apt-get install -y /opt/strongroom_*.deb")
    site.operator.run(f"""cd records; strongroom cert create-node {name} --dir operator --dns {name}.example
        cp -r n1 {name}; cd {name}; rm master.key; strongroom key generate master --out master.key
        for kind in crt key; do mv ../operator/{name}.$kind tls/node.$kind; done
        sed -i s/n1/{name}/ strongroom.yaml
        scp -r * {name}.example:/etc/strongroom""")
    node.run("cd /etc/strongroom; chgrp -R strongroom tls *.*; chmod -R g+rX tls *.*")
    give_login(site, node)
    return node


def join(name, site, node, zone, **variables):
    """Follows a runbook that adds the machine as a new node, after erasing what it has."""
    node.run(f"systemctl stop strongroom; find {DATA} -mindepth 1 -delete; mv {KEY} old.key")
    if variables.get("DEAD") != node.name:
        site.operator.run(f"rm -rf records/{node.name}")
    site.operator.run(
        "\n".join(blocks(name)),
        **CLIENT,
        NAME=node.name,
        ZONE=zone,
        HOST=f"{node.name}.example",
        DIR="records",
        **variables,
    )
    assert "penicillin" in enter("strongroom get ada", node)
