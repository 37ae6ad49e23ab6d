# SPDX-License-Identifier: Apache-2.0
"""Events that change certificates, administrators, and keys, as the runbooks in docs/operations describe them."""

import shutil
import time

from lifetime.operations import json_lines
from lifetime.scale import TIMEOUT_S

OTHER_CLIENTS = ["care", "scanner", "failover"]


def renew_certificates(life):
    names = [*(machine.name for machine in life.machines), *life.operator.administrators, *OTHER_CLIENTS]
    life.operator.run(f"cert renew --dir records {' '.join(names)}")
    life.operator.by_hand("sh records/renew.sh")
    for machine in life.machines:
        for file in "node.crt", "node.key":
            shutil.copy(life.dir / "records" / machine.name / "tls" / file, machine.etc / "tls")
    life.operator.run("cluster reload")
    life.certificates_day = life.day


def renew_crl(life):
    life.operator.run("cert crl --dir records/operator")
    for machine in life.machines:
        life.install_crl(machine)
    life.operator.run("cluster reload")
    life.crl_day = life.day


def trust(life, certificates):
    """Replaces the trusted CAs of all nodes and clients with this PEM text."""
    for directory in *(machine.etc / "tls" for machine in life.machines), life.operator.files:
        life.operator.by_hand(f"copy the CAs to {directory}")
        (directory / "ca.new").write_text(certificates)
        (directory / "ca.new").replace(directory / "ca.crt")


def change_ca(life):
    operator, new = life.operator, life.dir / f"ca-{life.next_number('ca')}"
    operator.run(f"cert create-ca --dir {new.name}")
    trust(life, (operator.files / "ca.crt").read_text() + (new / "ca.crt").read_text())
    operator.run("cluster reload")
    for machine in life.machines:
        operator.run(f"cert create-node {machine.name} --dir {new.name} --names-from '{machine.etc}/tls/node.crt'")
        operator.by_hand(f"copy the certificate and the key to {machine.name}", 2)
        for suffix in "crt", "key":
            shutil.copy(new / f"{machine.name}.{suffix}", machine.etc / f"tls/node.{suffix}")
        operator.run("cluster reload")
    for name in *operator.administrators, *OTHER_CLIENTS:
        operator.run(f"cert create-client {name} --dir {new.name} --public-key records/operator/{name}.crt")
        operator.by_hand(f"copy the certificate to {name}")
        (new / f"{name}.crt").replace(operator.files / f"{name}.crt")
    trust(life, (new / "ca.crt").read_text())
    operator.by_hand("replace the CA in records/operator")
    shutil.copy(new / "ca.key", operator.files)
    (operator.files / "ca.crl").unlink(missing_ok=True)
    renew_crl(life)
    renew_certificates(life)


def change_administrator(life):
    """The second administrator leaves. Both the name and the certificate are revoked."""
    operator = life.operator
    (first, old), new = operator.administrators, f"officer-{life.next_number('administrator')}"
    operator.run(f"cert create-client {new} --dir records/operator")
    bindings = [
        operator.run(f"cert binding {name} records/operator/{name}.crt").stdout.strip() for name in (first, new)
    ]
    operator.apply_policy({"cluster.administrators": [first, new], "cluster.public_keys": bindings})
    operator.administrators = [first, new]
    operator.run(f"identity revoke {old} --reason left")
    operator.run(f"cert revoke --dir records/operator records/operator/{old}.crt")
    renew_crl(life)
    life.model.revoked.append(old)


def rotate_master_key(life, machine):
    life.operator.run(f"node rotate-key --config '{machine.config_path}'")
    machine.master_key_time = time.time()


def keys_of(life, kind):
    return [key for key in json_lines(life.operator.query("key list --json", check=False)) if key.get("kind") == kind]


def rotate_keys(life):
    """Rotates the keys in the order that follows a theft."""
    kinds = "master", "data", "backup"
    before = {key["fingerprint"] for kind in kinds for key in keys_of(life, kind)}
    for machine in life.machines:
        rotate_master_key(life, machine)
    life.operator.run("key rotate data")
    life.operator.run(f"key wait --wait-timeout {TIMEOUT_S}")
    life.operator.run("key rotate backup")

    def unchanged():
        keys = [key for kind in kinds for key in keys_of(life, kind)]
        return [key for key in keys if key["state"] == "active" and key["fingerprint"] in before]

    life.wait(lambda: not unchanged(), lambda: f"new keys instead of {unchanged()}")


def change_recovery_key(life):
    stem = f"records/operator/recovery-{len(life.recovery_keys)}"
    private = life.operator.run(f"key generate recovery --out {stem}.pub").stdout
    (life.dir / f"{stem}.key").touch(0o600)
    (life.dir / f"{stem}.key").write_text(private)
    life.operator.apply_policy({"backup.recovery_keys": [f"{life.dir}/{stem}.pub"]})
    life.recovery_keys.append(f"{stem}.key")
