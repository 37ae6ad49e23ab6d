# SPDX-License-Identifier: Apache-2.0
"""Hybrid recovery keys and hybrid key exchange in TLS, with OpenSSL 3.5 or later, and with a mix of versions."""

import os
import ssl
import subprocess

import pytest

from harness.admin import metric
from harness.backup.restore import BackedUpCluster
from harness.cluster import wait_for
from harness.erasure.investigator import Investigator
from harness.external import conda
from harness.process import preload

NEEDS_NEWER = "a hybrid recovery key needs ML-KEM-768"


@pytest.fixture
def deployment(tmp_path, monkeypatch):
    if ssl.OPENSSL_VERSION_INFO < (3, 5):
        prefix = conda.install("openssl=3.5", "openssl").parent.parent
        monkeypatch.setenv("PATH", f"{prefix / 'bin'}:{os.environ['PATH']}")
        monkeypatch.setenv("LD_LIBRARY_PATH", str(prefix / "lib"))
    made = BackedUpCluster(tmp_path)
    yield made
    made.cluster.close()


def report(cluster):
    return " ".join(cluster.strongroom("audit", "report", check=False).stdout.split())


def test_a_recovery_key_is_hybrid_by_default_and_restores(deployment):
    cluster = deployment.cluster
    assert deployment.key.read_text().startswith("strongroom-recovery-private-2 ")
    cluster.start()
    cluster.put("ada", "penicillin")
    deployment.wait_backed_up()
    assert "X25519+ML-KEM-768" in (text := report(cluster)) and "not hybrid" not in text
    deployment.end()

    # The investigator implements the documented format, in which the key depends on both secrets.
    assert Investigator(deployment.key).read_target(deployment.target).finds({"value": b"penicillin"})
    older = cluster.strongroom(*deployment.words()[1:], env=preload("no_mlkem"), check=False)
    assert older.returncode != 0 and NEEDS_NEWER in older.stderr
    assert deployment.restore().returncode == 0
    deployment.start()
    assert cluster.get("ada") == "penicillin"


def test_a_node_with_an_older_openssl_rejects_a_hybrid_key_and_still_serves(deployment):
    cluster, path = deployment.cluster, deployment.path
    older, newer, _ = cluster.nodes
    older.environment = preload("no_mlkem")
    older.start()
    assert older.wait_exit() == 2 and NEEDS_NEWER in older.log()

    hybrid = (path / "recovery.pub").read_text().strip()
    (path / "recovery.pub").unlink()
    cluster.strongroom("key", "generate", "recovery", "--no-hybrid", "--out", path / "recovery.pub")
    cluster.start()
    assert "not hybrid" in report(cluster)
    deployment.wait_backed_up()
    assert "earlier keys" not in report(cluster)
    policy = cluster.strongroom("policy", "show").stdout
    (path / "hybrid.yaml").write_text(policy.replace((path / "recovery.pub").read_text().strip(), hybrid))
    assert NEEDS_NEWER in cluster.strongroom("policy", "apply", path / "hybrid.yaml", nodes=[older], check=False).stderr

    cluster.strongroom("policy", "apply", path / "hybrid.yaml", nodes=[newer])
    wait_for(lambda: "this node makes no backups" in older.log(), "the older node to follow the policy")
    cluster.strongroom("cluster", "reload")
    assert metric(older, "reload_rejected") == 1
    cluster.put("ada", "penicillin", nodes=[older])
    cluster.strongroom("backup", "create", nodes=[newer])
    assert "The earlier keys still decrypt" in report(cluster)
    deployment.end()
    assert deployment.restore().returncode == 0


def test_clients_and_members_negotiate_a_hybrid_key_exchange(deployment):
    cluster = deployment.cluster
    strict, default, _ = cluster.nodes
    config = deployment.path / "openssl.cnf"
    config.write_text("openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n[c]\nGroups = X25519MLKEM768\n")

    def handshake(port, groups):
        return subprocess.run(
            ["openssl", "s_client", "-connect", f"127.0.0.1:{port}", "-alpn", "h2,strongroom-peer", "-groups", groups],
            input="",
            capture_output=True,
            text=True,
            check=False,
        ).stdout

    cluster.start()
    for port in default.client_port, default.peer_port:  # even if the other side prefers X25519
        assert "Negotiated TLS1.3 group: X25519MLKEM768" in handshake(port, "X25519:X25519MLKEM768")

    # The client library and the other members reach a node that accepts nothing else.
    strict.stop()
    strict.environment = {"OPENSSL_CONF": str(config)}
    strict.start()
    wait_for(
        lambda: cluster.strongroom("put", "ada", "penicillin", nodes=[strict], check=False).returncode == 0, "a write"
    )
    for port in strict.client_port, strict.peer_port:
        assert "Cipher is (NONE)" in handshake(port, "X25519")
