# SPDX-License-Identifier: Apache-2.0
"""What the tests of the packages take from the guides in docs/operations.

Those tests run a guide's commands by position, and are too slow for CI, so an edit of a guide could break them unnoticed.
They therefore read the guides only through this module, which compares each with what they expect, and
tests/docs/test_guides.py makes the same comparisons in CI. If one fails, adapt both the table and the tests in tests/systems.
"""

import re

from harness.cluster import ROOT
from harness.runbook import blocks_of

# For each guide: the variables that the tests set, and a phrase of each `sh` block.
BLOCKS = {
    "add-a-node": ("NAME ZONE HOST DIR", ["member add"]),
    "ansible": (
        "PLAYBOOKS FROM FINGERPRINT DIGEST",
        ["install.yml", "update.yml", "add.yml", "create-ca", "switch-ca.yml", "restore.yml", "signed_by", "accept"],
    ),
    "audit": (
        "PREFIX SINCE UNTIL MANIFESTS EXPORT FINGERPRINT",
        ["audit status", "audit search", "audit export", "audit verify"],
    ),
    "certificates": ("DIR", ["cert renew"]),
    "change-address": ("NAME PEER_ADDRESS", ["status", "systemctl stop", "systemctl start", "member update"]),
    "change-ca": (
        "NEW NAME CA CERTIFICATE PRIVATE_KEY",
        ["create-ca", '>>"$CA"', "reload", "create-node", "create-client", 'cp "$NEW/ca.crt"'],
    ),
    "disaster": ("FROM CONFIG RECOVERY_KEY NAME", [" restore --", "systemctl start", "member wait", "shred"]),
    "drain": ("NAME", ["member drain", "systemctl start", "move-leader"]),
    "erasure": ("SUBJECT REASON", ["erase --reason"]),
    "install": ("", ["strongroom cluster init "]),
    "keys": ("HOST", [" rotate-"]),
    "lost-quorum": (
        "CONFIG DATA_DIR MASTER_KEY TAKEOVER_KEY",
        ["recover --report", "recover --config", "systemctl start"],
    ),
    "rebuild": ("CONFIG NAME FILE", ["systemctl stop", "member replace", "node rebuild", "systemctl start"]),
    "reload": ("", ["cluster reload"]),
    "remove-a-node": ("NAME", ["status", "member remove", "systemctl stop", "status", "backup status"]),
    "repair": ("CONFIG", ["node rebuild"]),
    "replace-a-dead-node": ("DEAD NAME HOST DIR", ["member replace"]),
    "revoke": ("PKI LOST CRL", ["cert revoke", "cp ", "reload"]),
    "rolling-restart": ("NAME", ["status", "systemctl stop", "systemctl start", "member wait"]),
    "rolling-upgrade": ("CONFIG NAME", ["status", "--check", "systemctl start", "status"]),
    "seal": ("REASON CONFIG", ["cluster seal", "node unseal"]),
    "shrink-to-three": ("FIRST SECOND", ["status", "member remove", "status"]),
}

# For each guide with commands in its prose: a phrase of each command that the tests run. These commands are consecutive.
COMMANDS = {
    "bug-report": ["node debug"],
    "from-etcd": [
        "snapshot save from-etcd",
        "import-etcd --from",
        "systemctl start",
        "import-etcd --endpoints",
        "role add",
        "grant-role",
        "snapshot save to-etcd",
        "snapshot restore",
    ],
    "monitoring": ["ssh -N -L"],
    "packages": ["ldd /usr/local"],
    "seal": ["systemctl kill"],
    "users": [
        "grant-role root",
        "role add care",
        "grant-permission care",
        "user add billing",
        "grant-role billing",
        "auth enable",
        "auth disable",
        "billing --no-password",
        "spiffe:",
        "unlock NAME",
        "create-client root",
    ],
}


def path_of(name):
    return ROOT / f"docs/operations/{name}.md"


def checked(name, found, phrases):
    """Returns `found`, which must have one text for each phrase, in the same order."""
    assert len(found) == len(phrases) and all(phrase in text for phrase, text in zip(phrases, found)), (
        f"tests/systems expects {phrases} in {name}.md, which has {found}"
    )
    return found


def blocks(name):
    """The `sh` blocks of a guide in BLOCKS."""
    variables, phrases = BLOCKS[name]
    found = checked(name, blocks_of(path_of(name), "sh"), phrases)
    unset = set(re.findall(r"\$\{?([A-Z_]+)", "\n".join(found))) - set(variables.split())
    assert not unset, f"tests/systems does not set {unset} for {name}.md"
    return found


def all_commands_in(name):
    """The commands that a guide has in its prose, indented or in backquotes, in order."""
    text = path_of(name).read_text().replace("\\\n", "")
    program = r"(?:strongroom|etcdctl|etcdutl|systemctl|ldd|ssh)\s"
    found = re.findall(rf"^    +({program}.*)|`({program}[^`]*)`", text, re.M)
    return [" ".join((indented or quoted).split()) for indented, quoted in found]


def commands_in(name):
    """The commands that COMMANDS lists for a guide."""
    found, phrases = all_commands_in(name), COMMANDS[name]
    first = next((number for number, command in enumerate(found) if phrases[0] in command), 0)
    return checked(name, found[first : first + len(phrases)], phrases)


def commands_for_alerts(node, url, key_file):
    """The distinct commands of alerts.md, with their placeholders filled in."""
    values = {"NAME": node, "URL": url, "FILE": key_file}
    found = dict.fromkeys(all_commands_in("alerts"))
    assert len(found) >= 6
    return [" ".join(values[word] if word.isupper() else word for word in command.split()) for command in found]


def master_key_drop_ins():
    """The systemd drop-in files for a hardware token, and for an encrypted credential."""
    return checked("keys", blocks_of(path_of("keys"), "ini"), ["PKCS11_MODULE", "LoadCredentialEncrypted"])


def ansible_inventories():
    """The inventory of a new cluster, and the lines that leave certificates to an agent, add two members, and replace one."""
    return checked(
        "ansible", blocks_of(path_of("ansible"), "ini"), ["[strongroom]", "unmanaged", "n5.example", "replaces=n3"]
    )


def tarball_installation():
    """The commands that install an unpacked tarball as a service."""
    found = re.findall(r"^    ln -s .*?\n\n", path_of("packages").read_text(), re.M | re.S)
    return checked("packages", found, ["strongroom.service"])[0]
