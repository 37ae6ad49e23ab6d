# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of docs/operations on the test machines, as an operator would."""

import itertools
import re

from harness.cluster import ROOT
from harness.runbook import blocks
from systems.machines import sh

CONFIG = "/etc/strongroom/strongroom.yaml"
KEY = "/etc/strongroom/master.key"
DATA = "/var/lib/strongroom"
TARGET = "/var/backups/strongroom"
TOKEN = "/etc/strongroom/join/token"
MAKE_DIR = "install -d -m 0700 -o strongroom -g strongroom"
CLIENT = {"STRONGROOM_ENDPOINTS": "n1.example:2379,n2.example:2379,n3.example:2379",
          "STRONGROOM_CACERT": "/srv/ca.crt", "STRONGROOM_CERT": "/srv/root.crt", "STRONGROOM_KEY": "/srv/root.key"}


def enter(commands, node, **variables):
    """systemctl as root, the rest as the service's user, in /srv. Returns the output."""
    variables = {"NAME": node.name, "CONFIG": CONFIG, **CLIENT, **variables}
    groups = itertools.groupby(commands.splitlines(), lambda line: line.startswith("systemctl"))
    return "".join(node.run("\n".join(["cd /srv", *lines]), "root" if is_root else "strongroom", **variables)
                   for is_root, lines in groups)


def follow(name, node, before=None, **variables):
    """The `sh` blocks of a runbook. before: {number of a block: what root does by hand}."""
    for number, block in enumerate(blocks(name)):
        node.run((before or {}).get(number, ""))
        enter(block, node, **variables)
    assert "penicillin" in enter("strongroom get ada", node)


def commands_in(name):
    """The commands of a page that has them in its prose, indented or in backquotes, in order."""
    text = (ROOT / f"docs/operations/{name}.md").read_text().replace("\\\n", "")
    program = r"(?:strongroom|etcdctl|etcdutl|systemctl|ldd)\s"
    found = re.findall(rf"^    +({program}.*)|`({program}[^`]*)`", text, re.M)
    return [" ".join((indented or quoted).split()) for indented, quoted in found]


def configure(site, section, text):
    """Add a section to all nodes that lack it, and restart those."""
    for node in site.nodes:
        path = node.root / CONFIG[1:]
        if f"\n{section}:" not in path.read_text():
            path.write_text(f"{path.read_text()}{section}: {text}\n")
            follow("rolling-restart", node)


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


def join(name, node, zone, **variables):
    node.run(f"systemctl stop strongroom; find {DATA} -mindepth 1 -delete")
    peer, url = f"{node.name}.example:2380", f"https://{node.name}.example:2379"
    section = (f"cluster:\n  name: records\n  members:\n    - name: {node.name}\n      zone: {zone}\n"
               f"      peer_address: {peer}\n      client_urls: ['{url}']\n"
               f"  join:\n    peers: ['n1.example:2380']\n    token_file: {TOKEN}\n")
    config = node.root / CONFIG[1:]
    config.write_text(re.sub(r"cluster:\n( .*\n)+", section, config.read_text()).replace(":2390", ":2380"))
    follow(name, node, ZONE=zone, PEER_ADDRESS=peer, CLIENT_URL=url, TOKEN_FILE=TOKEN, **variables)
