# SPDX-License-Identifier: Apache-2.0
"""The life of a cluster from the packages, under real systemd. Each test builds on those before it.

A runbook that leaves the three nodes running needs only a line in ROUTINES, and one in guides.py.
"""

import contextlib
import json
import re
import time

import pytest

from harness.audit import cluster as audited
from harness.cluster import LONG_TIMEOUT_S, ROOT, wait_for
from harness.runbook import blocks_of
from systems.guides import blocks, commands_for_alerts, commands_in, master_key_drop_ins, tarball_installation
from systems.machines import Site, sh
from systems.operating import (
    CLIENT,
    CONFIG,
    DATA,
    KEY,
    MAKE_DIR,
    POLICY,
    TARGET,
    configure,
    enter,
    follow,
    give_login,
    join,
    new_machine,
)

# Runbooks for n2, with the arguments of `follow`.
ROUTINES = {
    "rolling-restart": {},
    "drain": {"before": {1: "while systemctl is-active strongroom; do sleep 0.1; done"}},
    "rebuild": {"before": {2: "chmod a+r /tmp/n2.join"}, "FILE": "/tmp/n2.join"},
    "reload": {},
    "change-address": {
        "before": {2: f"sed -i s/0.0.0.0:2380/0.0.0.0:2390/ {CONFIG}"},
        "PEER_ADDRESS": "n2.example:2390",
    },
}


@pytest.fixture(scope="module", params=["bookworm", "trixie"])
def site(request, tmp_path_factory):
    """A cluster by install.md."""
    with contextlib.ExitStack() as cleanup:
        site = Site(tmp_path_factory.mktemp(request.param), request.param, cleanup)
        site.operator.run("cp /opt/strongroom_*.deb .")
        commands, began = blocks("install")[0], time.monotonic()
        site.operator.run(commands)
        site.operator.run("cp records/operator/{ca.crt,root.*} /srv; strongroom put ada penicillin", **CLIENT)
        print(f"{site.suite}: {len(commands.splitlines())} commands, {time.monotonic() - began:.0f} s")
        assert len(commands.splitlines()) < 10
        for node in site.nodes:
            give_login(site, node)
        yield site


def test_lintian(site):
    sh(f"lintian --fail-on error,warning build/packages/{site.suite}/*.deb")


def test_the_program_of_the_tour(site):
    program = blocks_of(ROOT / "docs/client.md", "c")[0]
    (site.operator.root / "root/app.c").write_text(program)
    site.operator.run("apt-get install -y --no-install-recommends gcc libc6-dev pkgconf /opt/libstrongroom{0,-dev}_*")
    build = "cc -Wall -Wextra -Werror app.c $(pkg-config --cflags --libs strongroom)"
    assert "penicillin" in site.operator.run(f"{build}; ./a.out", **CLIENT)


def test_upgrade_under_load(site):
    """Installs the same version again."""
    sh(f"cp tests/systems/load.c {site.operator.root}/root")
    print(
        site.operator.run(
            """cc -o load load.c -lstrongroom; strongroom status --wait-timeout 1m
                               for i in 1 2 3 4; do ./load load$i >count$i 2>&1 & done""",
            **CLIENT,
        )
    )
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
    site.operator.run("apt-get install -y /opt/strongroom_*.deb")
    print(site.operator.run("strongroom status --wait-timeout 1m", **CLIENT))


def test_sandbox_credential_and_journal(site):
    node = site.nodes[0]
    print(node.run("systemd-analyze security --threshold=20 strongroom | tail -n 1"))
    node.run(f"chmod 600 {KEY}; systemctl restart strongroom; chmod 640 {KEY}")
    node.run(f"cp {CONFIG} good; echo wrong: 1 >>{CONFIG}; ! systemctl restart strongroom; cp good {CONFIG}")
    assert node.unit("ActiveState") == "failed"  # and not about to restart
    node.run(f"mv {KEY} key; strongroom key generate master --out {KEY}; ! systemctl start strongroom")
    node.run(f"mv key {KEY}; systemctl reset-failed; systemctl restart strongroom; journalctl --sync")
    assert "failed to lock" not in node.run("journalctl -t strongroomd")
    assert node.unit("MemorySwapMax") == "0"
    grave = node.run("journalctl -t strongroomd -p crit")
    assert "failed to start" in grave and "level=info" not in grave


def test_watchdog(site):
    node = site.nodes[0]
    node.run(r"""mkdir /run/systemd/system/strongroom.service.d; cd $_
                 printf '[Service]\nWatchdogSec=3\n' >short.conf; systemctl daemon-reload
                 systemctl restart strongroom; rm short.conf; systemctl kill -s STOP strongroom""")
    wait_for(lambda: node.unit("Result") == "watchdog", "the watchdog")
    node.run(f"test ! -e {DATA}/state/needs-check; systemctl daemon-reload")
    wait_for(lambda: node.unit("ActiveState") == "active", "the restart")
    node.run("strongroom member wait n1", **CLIENT)


def test_reload_and_seal(site):
    node = site.nodes[0]
    node.run("systemctl reload strongroom")
    wait_for(lambda: 'msg="reloaded"' in node.run("journalctl -t strongroomd -n 20"), "the reload")
    pid = node.unit("MainPID")
    node.run("systemctl kill -s USR2 --kill-who=main strongroom")
    wait_for(lambda: node.unit("StatusText") == "sealed", "the seal")
    assert node.unit("MainPID") == pid
    node.run(f"until test -S {DATA}/unseal; do sleep 0.1; done; rm {DATA}/sealed; kill -KILL {pid}")
    wait_for(lambda: node.unit("MainPID") not in (pid, "0") and node.unit("ActiveState") == "active", "the restart")
    assert node.unit("StatusText") == "sealed"  # by the marker file in the runtime directory
    node.run(f"strongroom node unseal --config {CONFIG}; strongroom member wait n1", **CLIENT)


def test_debug_reads_the_journal(site):
    node = site.nodes[0]
    node.run("journalctl --sync\n" + commands_in("bug-report")[0])
    parts = {file.name: file.read_text() for file in (node.root / "root/strongroom-debug").iterdir()}
    assert not parts.get("missing.txt")
    assert 'msg="up"' in parts["log.txt"] and "uv_run" in parts["stacks.txt"]
    assert json.loads(parts["status.json"])["members"]
    for secret in ("penicillin", node.run(f"cat {KEY}").split()[-1]):
        assert not any(secret in text for text in parts.values())


def test_the_status_page_through_ssh(site):
    (tunnel,) = commands_in("monitoring")
    assert "<title>Strongroom" in site.operator.run(f"""{tunnel} >/dev/null 2>&1 & trap "kill $!" EXIT
        timeout 60 bash -c 'until exec 3<>/dev/tcp/127.0.0.1/2382; do sleep 0.1; done
                            printf "GET / HTTP/1.0\\r\\n\\r\\n" >&3; cat <&3'""")


def test_runtime_packages(site):
    (command,) = commands_in("packages")
    assert "liblmdb0" in site.operator.run(command.replace("/usr/local", "/usr")).split()


@pytest.mark.parametrize("name", ROUTINES)
def test_runbook(site, name):
    follow(name, site.nodes[1], **ROUTINES[name])


def test_keys(site):
    """From the package's credential to an encrypted one, to a token, and back."""
    node = site.nodes[1]
    for_token, for_credential = master_key_drop_ins()
    restart = "systemctl reset-failed; systemctl restart strongroom; strongroom member wait n2"
    rotate, rewrap = "strongroom node rotate-key", "strongroom key rewrap n2"

    def run(script, **variables):
        return node.run(script, **CLIENT, NAME="n2", MASTER_KEY=KEY, CONFIG=CONFIG, **variables)

    def use(setting, drop_in):
        run(
            f"""sed -i '/^encryption:/,+2d' {CONFIG}; printf 'encryption:\\n  master_key:\\n    %s\\n' "$SETTING" >>{CONFIG}
            mkdir -p /etc/systemd/system/strongroom.service.d; echo "$DROP_IN" >$_/key.conf
            systemctl daemon-reload; {restart}""",
            SETTING=setting,
            DROP_IN=drop_in,
        )

    pid = node.unit("MainPID")
    site.operator.run(blocks("keys")[0], HOST="n2.example")
    assert node.unit("MainPID") == pid
    assert "restart it" in run(f"chmod 600 {KEY}; {restart}; ! {rotate}")
    run(f"{restart}; {rotate}; chmod 640 {KEY}")

    run(f"systemd-creds encrypt --name master.key {KEY} /etc/strongroom/master.cred")
    use("credential: master.key", for_credential)
    run(
        "systemd-run --pipe --wait -p LoadCredentialEncrypted=master.key:/etc/strongroom/master.cred "
        f"strongroomd --config {CONFIG} --check"
    )

    pkcs11, module = "/usr/share/strongroom/master-key/pkcs11", "/usr/lib/softhsm/libsofthsm2.so"
    run(
        f"""apt-get install -y --no-install-recommends softhsm2 opensc openssl; cd /etc/strongroom; echo 123456 >pin
        softhsm2-util --init-token --free --label strongroom --pin 123456 --so-pin 654321
        pkcs11-tool --module {module} --pin 123456 --keypairgen --key-type rsa:2048 --id 01
        {pkcs11} new >master.wrapped; chown -R strongroom /var/lib/softhsm/tokens/*""",
        PKCS11_MODULE=module,
        PKCS11_HASH="SHA-1",
    )
    unwrap = f"{pkcs11} open /etc/strongroom/master.wrapped"
    use(f"command: {unwrap} && cat {KEY}", for_token)
    pid = node.unit("MainPID")
    run(f"{rewrap}; strongroom key rotate data n2; strongroom key wait --wait-timeout 120")
    assert node.unit("MainPID") == pid
    use(f"command: cat {KEY} && {unwrap}", for_token)
    run(rewrap)
    use(f"file: {KEY}", "")
    assert "penicillin" in enter("strongroom get ada", node)


def test_the_unit_retries_a_credential_that_cannot_be_decrypted(site):
    """As with a TPM that has locked itself. Here, systemd lacks the host's secret for longer than its limit on starts."""
    node, secret = site.nodes[1], "/var/lib/systemd/credential.secret"
    drop_in = "/etc/systemd/system/strongroom.service.d/key.conf"
    node.run(
        f"""systemd-creds encrypt --with-key=host --name master.key {KEY} /etc/strongroom/master.cred
        mkdir -p $(dirname {drop_in}); echo "$DROP_IN" >{drop_in}; systemctl daemon-reload
        mv {secret} secret; systemctl restart --no-block strongroom""",
        DROP_IN=master_key_drop_ins()[1],
    )
    starts = int(node.unit("NRestarts")) + int(node.unit("StartLimitBurst"))
    wait_for(lambda: int(node.unit("NRestarts")) > starts, "more attempts than the limit", LONG_TIMEOUT_S)
    assert "243/CREDENTIALS" in node.log()
    node.run(f"mv secret {secret}; strongroom member wait n2", **CLIENT)
    node.run(f"rm {drop_in}; systemctl daemon-reload")


def test_users(site):
    node = site.nodes[1]
    typed = {"STRONGROOM_NEW_PASSWORD": "A rather long 1", "STRONGROOM_PASSWORD": "A rather long 1"}
    assert "required: true" in (node.root / POLICY[1:]).read_text()
    *enable, disable, without_password, _spiffe_user, unlock, certify = commands_in("users")
    enter("\n".join(enable), node, **typed)
    enter("strongroom put care/1 x --user billing", node, **typed)
    assert "denied" in enter("! strongroom get ada --user billing", node, **typed)
    enter(unlock.replace("NAME", "billing"), node)
    enter(f"strongroom user delete billing; {without_password}", node)
    # The policy binds the name root to its key, so the CA alone cannot act as root.
    site.operator.run(
        f"mkdir DIR; cp records/operator/ca.* DIR; {certify}\n"
        "! strongroom user passwd root --cert DIR/root.crt --key DIR/root.key",
        **CLIENT,
        **typed,
    )
    enter("strongroom user passwd root", node, **typed)
    enter(f"! {disable}", node, **typed)


def test_directory_target(site):
    first = site.nodes[0]
    words = site.operator.run("cat records/operator/recovery.key")  # the policy's takeover key
    first.run(
        'umask 077; echo "$LINE" >/srv/paper', "strongroom", LINE=re.search("strongroom-recovery-private.*", words)[0]
    )
    first.run(f"{MAKE_DIR} {TARGET}")
    for node in site.nodes:  # the unit makes the directory writable only if it exists at the start
        follow("rolling-restart", node)
    public = site.operator.run("grep ^strongroom-recovery records/operator/recovery.pub").strip()
    configure(site, "backup", f"{{recovery_keys: [{public}], targets: [{{name: vault, url: 'file://{TARGET}'}}]}}")
    first.run("timeout 60 strongroom backup create", **CLIENT)


def test_audit(site):
    node = site.nodes[0]
    configure(site, "audit", "{enabled: true}")
    wait_for(
        lambda: "ward/1" in enter("strongroom put ward/1 x >put; strongroom audit search --prefix ward/ || :", node),
        "the audit to begin",
    )
    signer = re.search(r"SHA256:\w+", enter("strongroom backup create; strongroom backup status", node))[0]
    audited_at = audited.now()
    follow(
        "audit",
        node,
        SINCE=audited_at,
        UNTIL=audited_at,
        PREFIX="ward/",
        MANIFESTS=TARGET,
        EXPORT="export",
        FINGERPRINT=signer,
    )


def test_erasure(site):
    node = site.nodes[0]
    enter(
        "strongroom role add persons; strongroom role grant-permission persons readwrite person/ --prefix\n"
        "strongroom user grant-role root persons",
        node,
    )
    configure(site, "erasure", "{subjects: ['person/*/']}")
    enter("strongroom put person/1/notes gout; strongroom backup create", node)
    follow("erasure", node, SUBJECT="person/1/", REASON="requested")
    assert "gout" not in enter("! strongroom get person/1/notes", node)


def test_reload(site):
    node = site.nodes[0]
    pid = node.unit("MainPID")
    follow("reload", node, {0: f"echo 'log: {{format: json}}' >>{CONFIG}"})
    enter("strongroom backup create", node)
    wait_for(lambda: '"msg":' in node.run("journalctl -t strongroomd -n 1"), "the new format")
    node.run(f"sed -i /^log:/d {CONFIG}; systemctl reload strongroom")
    wait_for(lambda: "msg=" in node.run("journalctl -t strongroomd -n 1"), "the old format")
    assert node.unit("MainPID") == pid


def test_seal(site):
    seal, unseal = blocks("seal")
    (by_signal,) = commands_in("seal")

    def unseal_all(nodes):
        for node in nodes:
            wait_for(lambda: node.unit("StatusText") == "sealed", "the seal")
            node.run(unseal, CONFIG=CONFIG)
        for node in nodes:
            enter('strongroom member wait "$NAME"', node)

    enter(f"{seal}\nsystemctl restart strongroom", site.nodes[0], REASON="an exercise")
    unseal_all(site.nodes)
    enter(by_signal, site.nodes[1])
    unseal_all(site.nodes[1:2])
    wait_for(
        lambda: "healthy" in enter("strongroom status || true", site.nodes[0]).split(),
        "an interrupted backup to be repeated",
    )


def test_commands_for_alerts(site):
    for line in commands_for_alerts("n2", f"file://{TARGET}", "/srv/paper"):
        # This cluster audits no reads, so a search that could include them is incomplete.
        enter(f"{line} || test $? = 5" if "audit search" in line else line, site.nodes[0])


def test_disaster(site):
    for node in site.nodes:
        node.run(f"systemctl stop strongroom; find {DATA} -mindepth 1 -delete")
    first = site.nodes[0]
    # The runbook change-address has moved n2, and a restore needs consent if cluster.members is outdated.
    first.run(f"sed -i s/n2.example:2380/n2.example:2390/ {CONFIG}")
    # The guide has root restore, so the command must leave its files to the service's user.
    first.run(
        "\n".join(['cp /srv/paper "$RECOVERY_KEY"', *blocks("disaster")]),
        **CLIENT,
        NAME=first.name,
        CONFIG=CONFIG,
        FROM=f"file://{TARGET}",
        RECOVERY_KEY="/root/recovery.key",
    )
    first.run(f"sed -i s/n2.example:2390/n2.example:2380/ {CONFIG}")  # the next test adds n2 at its usual port
    assert first.run(f"find {DATA} {TARGET} ! -user strongroom") == ""
    assert "penicillin" in enter("strongroom get ada", first)


def test_add_and_replace_nodes(site):
    join("add-a-node", site, site.nodes[1], "b")
    join("add-a-node", site, site.nodes[2], "c")
    site.nodes[2].run("systemctl stop strongroom")
    wait_for(lambda: " down " in enter("strongroom member list", site.nodes[0]), "n3 to be missed")
    join("replace-a-dead-node", site, site.nodes[2], "c", DEAD="n3")


@pytest.fixture(scope="module")
def spares(site):
    return [new_machine(site, name) for name in ("n4", "n5")]


def test_from_etcd_and_back(spares, request):
    node = spares[0]
    request.addfinalizer(lambda: node.run("systemctl stop etcd back || true"))
    node.run(f"sed -i '/^auth:/,/password_min_classes/d' {POLICY}")  # the etcd has no users
    # A snapshot would need a grant on the subjects, and the target belongs to the other cluster.
    node.run(f"sed -i '/^erasure:/d; /^backup:/d' {POLICY}")
    node.run(f"sed -i '/- name: .n[23]/,+4d' {CONFIG}")  # they run in another cluster
    node.run("apt-get install -y --no-install-recommends etcd-server etcd-client; etcdctl put bob aspirin")
    save, from_file, start, live, add_role, grant_role, save_ours, restore = commands_in("from-etcd")
    own = {"STRONGROOM_ENDPOINTS": "n4.example:2379"}
    login = "--cacert ca.crt --cert root.crt --key root.key"

    def filled(command):
        return command.replace("--cacert … --cert … --key …", login).replace("…", "https://n4.example:2379")

    assert "aspirin" in enter(f"{save}\nsystemctl stop etcd\n{from_file}\n{start}\nstrongroom get bob", node, **own)
    enter(
        "strongroom put bob ibuprofen; umask 077; echo one-long-word >FILE\n"
        "strongroom user add root --new-password-file FILE\n"
        "strongroom user grant-role root root; strongroom auth enable",
        node,
        **own,
    )
    for command in (add_role, grant_role):
        enter(filled(f"{command} --endpoints … {login}"), node)
    enter(filled(save_ours), node)
    enter(restore if (node.root / "usr/bin/etcdutl").exists() else restore.replace("etcdutl", "etcdctl"), node)

    # Replace the node with etcd, then import from it again, this time without a file.
    node.run(f"""systemctl stop strongroom; find {DATA} -mindepth 1 -delete
        systemd-run -u back -p Type=notify -p WorkingDirectory=/etc/strongroom/tls etcd --data-dir /srv/etcd-data \
            --listen-client-urls https://0.0.0.0:2379 --advertise-client-urls https://n4.example:2379 \
            --cert-file node.crt --key-file node.key""")
    etcdctl = filled(f"etcdctl --endpoints … {login}")
    enter(f"{etcdctl} user passwd root --interactive=false <FILE\n{etcdctl} auth enable", node)
    enter(filled(live).replace("etcd1", "n4.example"), node)
    assert "ibuprofen" in enter(f"systemctl stop back\n{start}\nstrongroom get bob", node, **own)


def test_remove_a_node(site, spares):
    join("add-a-node", site, spares[0], "a")
    follow("remove-a-node", spares[0])
    assert "n4" not in enter("strongroom member list", site.nodes[0])


def test_shrink_to_three(site, spares):
    for node, zone in zip(spares, "ab"):
        join("add-a-node", site, node, zone)
    follow("shrink-to-three", site.nodes[0], FIRST="n4", SECOND="n5")
    for node in spares:
        wait_for(lambda: node.unit("ActiveState") == "failed", "it to end, and not to be restarted")
        assert node.unit("ExecMainStatus") == "3"


def test_a_start_that_waits_has_no_timeout(spares):
    node = spares[1]
    node.run(rf"""mkdir /run/systemd/system/strongroom.service.d; cd $_
        printf '[Service]\nTimeoutStartSec=3\n' >short.conf; systemctl daemon-reload
        mount -t tmpfs -o size=1m,uid=strongroom tmpfs {DATA}; ! cat /dev/zero >{DATA}/full
        sed -i '/^  join:/,/token_file/d' {CONFIG}; systemctl start --no-block strongroom; sleep 6""")
    assert (node.unit("SubState"), node.unit("NRestarts")) == ("start", "0")
    node.run(f"mount -o remount,size=2g {DATA}")
    wait_for(lambda: node.unit("ActiveState") == "active", "the start to go on")


def test_certificates(site):
    site.operator.run("rm -r records/n4 records/n5\n" + blocks("certificates")[0], **CLIENT, DIR="records")
    for node in site.nodes:
        wait_for(lambda: "reloaded TLS files" in node.run("journalctl -t strongroomd"), "the new certificate")


def test_change_ca_and_revoke(site):
    """Runs as root, which owns the files. The CA is in a directory that all machines share."""
    make, trust_both, reload, for_node, for_client, trust_new = blocks("change-ca")
    first, pki, tls = site.nodes[0], "/var/backups/pki", "/etc/strongroom/tls"
    common = {**CLIENT, "NEW": pki, "PKI": pki, "LOST": f"{pki}/lost.crt", "CRL": f"{tls}/ca.crl"}

    def on_nodes(commands, ca=f"{tls}/ca.crt"):
        for node in site.nodes:
            node.run(
                commands, **common, NAME=node.name, CA=ca, CERTIFICATE=f"{tls}/node.crt", PRIVATE_KEY=f"{tls}/node.key"
            )

    first.run(make, **common)
    on_nodes(trust_both)
    on_nodes(trust_both, "/srv/ca.crt")
    first.run(reload, **common)
    on_nodes(for_node)
    for node in site.nodes:
        node.run(
            f"{for_client}; rm $NEW/root.*",
            **common,
            NAME="root",
            CERTIFICATE="/srv/root.crt",
            PRIVATE_KEY="/srv/root.key",
        )
    on_nodes(trust_new)
    site.operator.run(f"! strongroom member list --cacert {pki}/ca.crt", **CLIENT)

    revoke, copy, reload = blocks("revoke")
    as_lost = "strongroom member list --cert $LOST --key $PKI/lost.key"
    first.run(
        f"strongroom user add lost --no-password; strongroom cert create-client lost --dir $PKI; {as_lost}\n{revoke}",
        **common,
    )
    first.run(rf"{copy}; sed -i '\|tls/ca.crt|a\    crl: {tls}/ca.crl' {CONFIG}", **common)
    first.run(f"{reload}; timeout 30 sh -c 'while {as_lost}; do sleep 1; done'; strongroom member list", **common)


def test_lost_majority(site):
    for node in reversed(site.nodes):  # n1 is last, so that no backup is later than its disk
        node.run("systemctl stop strongroom")
    a_minute_later = f"find {DATA}.old -exec touch -d '2 minutes ago' {{}} +"  # or `cluster recover` lists a loss
    follow(
        "lost-quorum",
        site.nodes[0],
        {0: f"mv {DATA} {DATA}.old; {MAKE_DIR} {DATA}", 1: a_minute_later},
        DATA_DIR=f"{DATA}.old",
        MASTER_KEY=KEY,
        TAKEOVER_KEY="/srv/paper",
    )


def test_remove_and_purge_keep_records_and_key(site):
    node = site.nodes[0]
    assert node.unit("ActiveState") == "active"
    node.run("apt-get remove -y strongroom")
    assert node.unit("MainPID") == "0"
    assert f"{DATA} is kept" in node.run("apt-get purge -y strongroom")
    node.run("apt-get install -y /opt/strongroom_*.deb; systemctl start strongroom")
    assert "penicillin" in node.run("strongroom get ada", **CLIENT)
    site.operator.run(f"apt-get purge -y strongroom; test ! -e {DATA}; test ! -e /etc/strongroom")


def test_a_new_cluster_from_the_tarball(site):
    """Replaces the packages, and installs with --no-start, as the disaster runbook does."""
    site.operator.run(
        "apt-get install -y /opt/strongroom_*.deb; rm -r records\n"
        + re.search("strongroom cluster init .*", blocks("install")[0])[0]
    )
    for node in site.nodes:
        sh(f"tar -xf dist/strongroom-*-linux-x86_64.tar.gz -C {node.root}/opt")
        node.run(f"""apt-get purge -y --autoremove strongroom; userdel strongroom
                     rm -rf {DATA} /etc/strongroom /etc/systemd/system/strongroom.service.d
                     cd /opt/strongroom-*-linux-x86_64; {tarball_installation()}""")
        site.operator.run(f"scp -r records/install.sh records/{node.name} {node.name}.example:")
        node.run(f'sh install.sh {node.name} --no-start; test -z "$(ls {DATA})"')
        assert (node.unit("UnitFileState"), node.unit("ActiveState")) == ("enabled", "inactive")
        node.run(f"strongroom node permit-bootstrap --config {CONFIG}; systemctl start strongroom")
        assert "/opt/strongroom-" in node.run(f"readlink /proc/{node.unit('MainPID')}/exe")
    assert "penicillin" in site.operator.run(
        """cp records/operator/{ca.crt,root.*} /srv; strongroom member wait n1
                                                strongroom put ada penicillin; strongroom get ada""",
        **CLIENT,
    )
