# SPDX-License-Identifier: Apache-2.0
"""Upgrades a cluster of the real release 0.9.0. Only its binaries show whether both versions apply each command alike."""

import contextlib
import re
import subprocess

import grpc
import pytest
from etcd3.etcdrpc import rpc_pb2, rpc_pb2_grpc

from harness.backup.takeover import wait_announced
from harness.cluster import STRONGROOM, WAIT_TIMEOUT_S, wait_for
from harness.identity.issuer import Issuer
from harness.identity.levels import UPGRADE_INCOMPLETE, require_verified_end_user
from harness.members import LEVEL
from upgrade.old_site import ACCESS

UNSUPPORTED = "database uses features 0x20 that this version does not support"


@pytest.fixture
def issuer(tmp_path):
    with contextlib.closing(Issuer(tmp_path / "issuer")) as made:
        yield made


def issue(pki, name):
    """`cert create-client` rejects a colon in the name, but another CA may not."""
    subprocess.run(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ec",
            "-pkeyopt",
            "ec_paramgen_curve:P-256",
            "-noenc",
            "-subj",
            f"/CN={name}",
            "-CA",
            "ca.crt",
            "-CAkey",
            "ca.key",
            "-keyout",
            f"{name}.key",
            "-out",
            f"{name}.crt",
            "-addext",
            "basicConstraints=CA:FALSE",
            "-addext",
            "extendedKeyUsage=clientAuth",
        ],
        cwd=pki.dir,
        check=True,
        capture_output=True,
    )


def change_access(site, node, name):
    """Uses, through one node, the commands whose code level 2 has changed. At level 1, oidc:A:B is an ordinary name."""

    def run(line, client="root"):
        return site.json(line, client=client, nodes=[node])

    run(f"user add oidc:{name}:ann --no-password")
    run(f"pending confirm {run(f'user grant-role oidc:{name}:ann care')['pending_id']}", "officer")
    run(f"identity revoke oidc:{name}:* --reason test")
    issue(site.cluster.pki, f"oidc:{name}:ann")
    run(f"put person/{name}/notes x --on-behalf-of dr-jones --purpose care", f"oidc:{name}:ann")
    run(f"get person/{name}/notes", "app")
    run(f"erase person/{name}/ --reason request --yes --wait 0", f"oidc:{name}:ann")
    run(f"pending confirm person/{name}/ --reason checked --yes --wait 0", "officer")
    # An old node proposes this rule, so that each member has to reject and audit it.
    for revoke in False, True:
        assert ("invalid auth management" if node.program else UPGRADE_INCOMPLETE) in require_verified_end_user(
            node, "care", revoke
        )


def check_mixed(site, with_issuer, name):
    site.wait_level(1)
    for node in site.nodes[0], site.nodes[-1]:
        change_access(site, node, f"{name}-{node.name}")
        site.policy["audit"]["read_prefixes"].append(f"{name}-{node.name}/")
        assert "applied" in site.hook(nodes=[node]).stdout
        assert "no changes" in site.hook(nodes=[node], program=site.old_command).stdout  # as after `helm rollback`
        rejected = site.hook(with_issuer, nodes=[node], check=False)
        assert rejected.returncode != 0 and ("auth.issuers" if node.program else UPGRADE_INCOMPLETE) in rejected.stderr
    site.compare(STRONGROOM, site.old_command)


def rejected_downgrade(site, node):
    """Returns the error of the previous version. The new one must then start again with the same directory."""
    assert node.stop() == 0
    node.program = site.old_daemon
    rejected = node.run_once()
    assert rejected.returncode == 1, rejected.stderr  # and not the code for corrupt data
    node.program = None
    node.start()
    site.cluster.wait_ready()
    return rejected.stderr


def test_a_rolling_upgrade_under_load(site, issuer):
    first, second, last = site.nodes
    with_issuer = {
        "auth": {"issuers": [issuer.settings(rules=[{"claim": "groups", "value": "care", "roles": ["care"]}])]}
    }
    with site.load():
        # The new command can be used before any member is upgraded.
        assert site.hook(with_issuer, check=False).returncode != 0
        assert "no changes: version 1" in site.hook().stdout
        site.replace(first, None)
        check_mixed(site, with_issuer, "one")
        site.replace(second, None)
        site.run_command("cluster", "move-leader", first.name)
        check_mixed(site, with_issuer, "two")

        site.replace(first, site.old_daemon)
        site.compare(site.old_command)
        site.replace(first, None)
        site.replace(last, None)
        site.wait_level(LEVEL)
        assert UNSUPPORTED in rejected_downgrade(site, first)

        pending = re.search(r"pending confirm \d+", site.hook(with_issuer).stdout)[0]
        site.json(pending, client="officer")
        wait_for(lambda: accepts(last, issuer.token()), "a token to be accepted")
        assert require_verified_end_user(last, "care") == "ok"
        assert UNSUPPORTED in rejected_downgrade(site, first)
        site.compare(STRONGROOM)


def accepts(node, token):
    """The certificate root may not read this key."""
    with node.channel() as channel, contextlib.suppress(grpc.RpcError):
        return (
            rpc_pb2_grpc.KVStub(channel)
            .Range(rpc_pb2.RangeRequest(key=b"person/a/load"), metadata=[("token", token)], timeout=WAIT_TIMEOUT_S)
            .count
        )


@pytest.mark.parametrize("site", [1], indirect=True)
def test_each_version_restores_the_backups_of_the_other_at_level_1(site):
    node = site.first
    plain = node.config_path.read_text()
    held = plain.replace("cluster:\n", "cluster:\n  max_feature_level: 1\n")

    def is_backed_up(revision):
        [target] = site.json("backup status", check=False)["targets"]
        return max(target[kind].get("revision", 0) for kind in ("full", "incremental")) >= revision

    steps = [
        (STRONGROOM, None, held, 1),
        (site.old_command, site.old_daemon, plain, 1),
        (STRONGROOM, None, plain, LEVEL),
    ]
    for number, (command, daemon, config, level) in enumerate(steps):
        site.run_command("put", f"person/{number}/notes", "penicillin", client="app")
        revision = site.cluster.revision()
        wait_for(lambda revision=revision: is_backed_up(revision), "the backup")
        wait_announced(site.target, node.stored_cluster_id())
        site.end()
        node.config_path.write_text(config)
        site.run_command(*site.words()[1:], program=command)
        node.program = daemon
        site.begin()
        site.wait_level(level)
        assert site.run_command("get", "person/", "--prefix", client="app").stdout.count("penicillin") == number + 1
        site.run_command("audit", "verify", program=command)
    assert UNSUPPORTED in rejected_downgrade(site, node)


@pytest.mark.parametrize("site", [1], indirect=True)
def test_the_erasures_of_the_previous_release_survive_an_upgrade_and_a_restore(site):
    node = site.first

    def old(line, client="root"):
        site.run_command(*line.split(), program=site.old_command, client=client)

    def admit_and_erase(name):
        old(f"put person/{name}/notes first", "app")
        old(f"erase person/{name}/ --reason request --yes")
        old(f"pending confirm person/{name}/ --reason checked --yes", "officer")

    def check():
        for name in "erased", "twice":
            assert site.json(f"erase status person/{name}/")["state"] in ("complete", "destroying")
            late = site.run_command("put", f"person/{name}/late", "x", client="app", check=False)
            assert "cannot be used again" in late.stderr
        site.run_command("put", "person/returned/later", "x", client="app")
        assert site.run_command("get", "person/", "--prefix", "--keys-only", client="app").stdout.split() == [
            "person/returned/later",
            "person/returned/notes",
        ]
        assert site.run_command("get", "person/returned/notes", client="app").stdout.strip() == "second"
        assert [site.json(f"erase status person/{name}/")["state"] for name in ("kept", "pending")] == ["hidden"] * 2

    for name in "erased", "twice", "twice", "returned":
        admit_and_erase(name)
    old("put person/returned/notes second", "app")
    for name in "kept", "pending":
        old(f"put person/{name}/notes first", "app")
        old(f"erase person/{name}/ --reason request --yes")

    site.replace(node, None)
    site.wait_level(LEVEL)
    check()
    assert site.json("erase status")["pending"] == []
    site.back_up(site.cluster)
    wait_announced(site.target, node.stored_cluster_id())
    site.end()
    site.run_command(*site.words()[1:])
    site.begin()
    check()

    site.json("pending cancel person/kept/ --reason mistake")
    assert site.run_command("get", "person/kept/notes", client="app").stdout.strip() == "first"
    site.json("pending confirm person/pending/ --reason checked --yes --wait 0", client="officer")
    for holder in site.json("erase status")["former_holders"]:
        site.json(f"erase wiped {holder['id']} --reason shredded")
    certificate = wait_for(
        lambda: (one := site.json("erase certificate person/pending/", check=False))["certificate"] and one,
        "the certificate",
    )
    assert certificate["state"] == "complete"


@pytest.mark.parametrize("site", [1], indirect=True)
def test_an_upgrade_does_not_widen_a_grant_with_a_star(site):
    """The previous release took the star literally. No key of the rota is protected, so other grants need no confirmation."""
    role = {**ACCESS["roles"][0], "read": ["rota/*/week/"]}
    sections = {"access": {**ACCESS, "roles": [role]}}

    def may_read(key):
        return "permission denied" not in site.run_command("get", key, client="app", check=False).stderr

    site.hook(sections, program=site.old_command)
    site.replace(site.first, None)
    site.wait_level(LEVEL)
    site.hook(sections, check=False)
    assert may_read("rota/*/week/1") and not may_read("rota/east/week/1")
    site.run_command("pending", "confirm", site.json("pending list")["id"], client="officer")
    assert may_read("rota/east/week/1")
