# SPDX-License-Identifier: Apache-2.0
"""The life of a cluster from the packages, under real systemd. Each test builds on those before it."""

import contextlib
import itertools
import re
import time

import pytest
from cluster import ROOT, wait_for
from machines import Site, sh
from runbook import blocks, blocks_of

CONFIG = "/etc/strongroom/strongroom.yaml"
KEY = "/etc/strongroom/master.key"
DATA = "/var/lib/strongroom"
TARGET = "/var/backups/strongroom"
TOKEN = "/etc/strongroom/join/token"
UNTIL_MISSED = "sleep 8"  # the leader takes a stopped node for down after some seconds
MAKE_DIR = "install -d -m 0700 -o strongroom -g strongroom"
CLIENT = {"STRONGROOM_ENDPOINTS": "n1.example:2379,n2.example:2379,n3.example:2379",
          "STRONGROOM_CACERT": "/srv/ca.crt", "STRONGROOM_CERT": "/srv/root.crt", "STRONGROOM_KEY": "/srv/root.key"}


@pytest.fixture(scope="module", params=["bookworm", "trixie"])
def site(request, tmp_path_factory):
    """A cluster by install.md. On Debian 12 it has the version before."""
    with contextlib.ExitStack() as cleanup:
        site = Site(tmp_path_factory.mktemp(request.param), request.param, cleanup)
        for machine in (site.operator, *site.nodes):
            sh(f"cp build/packages/{site.suite}/*.deb {machine.root}/opt/")
        if site.suite == "bookworm":
            sh(f"tests/systems/older {site.dir}/strongroom_0.deb; cp {site.dir}/*.deb {site.operator.root}/root/")
        else:
            site.operator.run("cp /opt/strongroom_*.deb .")
        commands, began = blocks("install")[0], time.monotonic()
        site.operator.run(commands)
        site.operator.run("cp records/operator/{ca.crt,root.*} /srv; strongroom put ada penicillin", **CLIENT)
        print(f"{site.suite}: {len(commands.splitlines())} commands, {time.monotonic() - began:.0f} s")
        assert len(commands.splitlines()) < 10
        for node in site.nodes:
            sh(f"cp -p {site.operator.root}/srv/* {node.root}/srv")
            node.run("chown strongroom /srv /srv/*")
        yield site


def follow(name, node, before=None, **variables):
    """A runbook: systemctl as root, the rest as the service's user. before: {block: what root does}."""
    for number, block in enumerate(blocks(name)):
        node.run((before or {}).get(number, ""))
        for is_root, lines in itertools.groupby(block.splitlines(), lambda line: line.startswith("systemctl")):
            node.run("\n".join(lines), "root" if is_root else "strongroom", NAME=node.name, CONFIG=CONFIG,
                     **CLIENT, **variables)
    assert "penicillin" in node.run("strongroom get ada", **CLIENT)


def test_lintian(site):
    sh(f"lintian --fail-on error,warning build/packages/{site.suite}/*.deb")


def test_the_program_of_the_tour(site):
    program = blocks_of(ROOT / "docs/client.md", "c")[0]
    (site.operator.root / "root/app.c").write_text(program)
    site.operator.run("apt-get install -y --no-install-recommends gcc libc6-dev pkgconf /opt/libstrongroom{0,-dev}_*")
    build = "cc -Wall -Wextra -Werror app.c $(pkg-config --cflags --libs strongroom)"
    assert "penicillin" in site.operator.run(f"{build}; ./a.out", **CLIENT)


def test_upgrade_under_load(site):
    """On Debian 13 it installs the same version again."""
    sh(f"cp tests/systems/load.c {site.operator.root}/root")
    print(site.operator.run("""cc -o load load.c -lstrongroom; strongroom status
                               for i in 1 2 3 4; do ./load load$i >count$i 2>&1 & done""", **CLIENT))
    try:
        for node in site.nodes:
            pid = node.unit("MainPID")
            node.run("apt-get install -y --reinstall /opt/strongroom_*.deb")
            assert node.unit("MainPID") == pid
            follow("rolling-upgrade", node)
            assert node.unit("StatusText") == "running"
    finally:
        site.operator.run("touch stop")
    for i in range(1, 5):
        file = site.operator.root / f"root/count{i}"
        wait_for(file.read_text, "the load to end")
        count = int(file.read_text())
        print(count, "puts")
        assert re.search(rf'"version": ?"?{count}\b', site.operator.run(f"strongroom get load{i} -o json", **CLIENT))
    print(site.operator.run("strongroom status", **CLIENT))


def test_sandbox_credential_and_journal(site):
    node = site.nodes[0]
    print(node.run("systemd-analyze security --threshold=20 strongroom | tail -n 1"))
    node.run(f"chmod 600 {KEY}; systemctl restart strongroom; chmod 640 {KEY}")
    node.run(f"cp {CONFIG} good; echo wrong: 1 >>{CONFIG}; ! systemctl restart strongroom; cp good {CONFIG}")
    assert node.unit("ActiveState") == "failed"  # and not about to restart
    node.run(f"mv {KEY} key; strongroom keygen --out {KEY}; ! systemctl start strongroom; mv key {KEY}")
    node.run("systemctl reset-failed; systemctl restart strongroom; journalctl --sync")
    assert "cannot lock" not in node.run("journalctl -t strongroomd")
    grave = node.run("journalctl -t strongroomd -p crit")
    assert "cannot start" in grave and "level=info" not in grave


def test_watchdog(site):
    node = site.nodes[0]
    node.run(r"""mkdir /run/systemd/system/strongroom.service.d; cd $_
                 printf '[Service]\nWatchdogSec=3\n' >short.conf; systemctl daemon-reload
                 systemctl restart strongroom; rm short.conf; systemctl kill -s STOP strongroom""")
    wait_for(lambda: node.unit("Result") == "watchdog", "the watchdog")
    node.run(f"test ! -e {DATA}/state/suspect; systemctl daemon-reload")
    wait_for(lambda: node.unit("ActiveState") == "active", "the restart")
    node.run("strongroom member wait n1", **CLIENT)


@pytest.mark.parametrize("name", ["rolling-restart", "drain", "rebuild"])
def test_runbook(site, name):
    pause = {"drain": "while systemctl is-active strongroom; do sleep 0.1; done", "rebuild": UNTIL_MISSED}
    follow(name, site.nodes[1], {1: pause.get(name, "")})


def test_change_address(site):
    follow("change-address", site.nodes[1], {2: f"sed -i s/0.0.0.0:2380/0.0.0.0:2390/ {CONFIG}"},
           PEER_ADDRESS="n2.example:2390")


def test_directory_target_and_disaster(site):
    first = site.nodes[0]
    words = first.run("strongroom keygen --recovery --out /srv/recovery.pub", "strongroom")
    first.run('echo "$LINE" >/srv/paper', "strongroom", LINE=re.search("strongroom-recovery-private.*", words)[0])
    first.run(f"{MAKE_DIR} {TARGET}; cp /srv/recovery.pub /var/backups")
    for node in site.nodes:
        with open(node.root / CONFIG[1:], "a") as config:
            config.write("offsite:\n  recovery_keys: [/var/backups/recovery.pub]\n  targets:\n"
                         f"    - name: vault\n      url: file://{TARGET}\n")
        follow("rolling-restart", node)
    wait_for(lambda: "SHA256:" in first.run("strongroom snapshot status || true", **CLIENT), "a signing key")
    first.run("timeout 60 strongroom snapshot now", **CLIENT)
    for node in site.nodes:
        node.run(f"systemctl stop strongroom; find {DATA} -mindepth 1 -delete")
    follow("disaster", first, FROM=f"file://{TARGET}", RECOVERY_KEY="/srv/paper")


def join(name, node, zone, **variables):
    node.run(f"systemctl stop strongroom; find {DATA} -mindepth 1 -delete")
    peer, url = f"{node.name}.example:2380", f"https://{node.name}.example:2379"
    section = (f"cluster:\n  name: records\n  members:\n    - name: {node.name}\n      zone: {zone}\n"
               f"      peer_address: {peer}\n      client_urls: ['{url}']\n"
               f"  join:\n    peers: ['n1.example:2380']\n    token_file: {TOKEN}\n")
    config = node.root / CONFIG[1:]
    config.write_text(re.sub(r"cluster:\n( .*\n)+", section, config.read_text()).replace(":2390", ":2380"))
    follow(name, node, ZONE=zone, PEER_ADDRESS=peer, CLIENT_URL=url, TOKEN_FILE=TOKEN, **variables)


def test_add_and_replace_nodes(site):
    join("add-a-node", site.nodes[1], "b")
    join("add-a-node", site.nodes[2], "c")
    site.nodes[2].run(f"systemctl stop strongroom; {UNTIL_MISSED}")
    join("replace-a-dead-node", site.nodes[2], "c", DEAD="n3")


def test_certificates(site):
    node = site.nodes[2]
    sh(f"cp -r {site.operator.root}/root/records/operator {node.root}/root/pki")
    node.run("\n".join(blocks("certificates")), PKI="pki", NAME="n3", ADDRESS=node.address, DAYS=90,
             CERTIFICATE="/etc/strongroom/tls/node.crt", PRIVATE_KEY="/etc/strongroom/tls/node.key")
    wait_for(lambda: "took new files" in node.run("journalctl -t strongroomd"), "the new certificate")


def test_lost_majority(site):
    for node in site.nodes:
        node.run("systemctl stop strongroom")
    # `recover` refuses what has changed in the last minute.
    follow("lost-majority", site.nodes[0], {0: f"mv {DATA} {DATA}.old; {MAKE_DIR} {DATA}", 1: "sleep 61"},
           DATA_DIR=f"{DATA}.old", KEK_FILE=KEY)


def test_remove_and_purge_keep_records_and_key(site):
    node = site.nodes[0]
    assert node.unit("ActiveState") == "active"
    node.run("apt-get remove -y strongroom")
    assert node.unit("MainPID") == "0"
    assert f"{DATA} is kept" in node.run("apt-get purge -y strongroom")
    node.run("apt-get install -y /opt/strongroom_*.deb; systemctl start strongroom")
    assert "penicillin" in node.run("strongroom get ada", **CLIENT)
    site.operator.run(f"apt-get purge -y strongroom; test ! -e {DATA}; test ! -e /etc/strongroom")
