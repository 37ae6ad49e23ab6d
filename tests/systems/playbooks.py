# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of docs/operations/ansible.md on the operator's machine, and checks what every run must satisfy."""

import base64
import contextlib
import json
import re

from harness.cluster import wait_for
from systems.guides import ansible_inventories, blocks
from systems.machines import Site, sh
from systems.operating import CLIENT, DATA, TARGET

INSTALLATION, UPDATE, ADD, TRUST, SWITCH, PLAN, RESTORE, ACCEPT = blocks("ansible")
INIT, INSTALL = INSTALLATION.splitlines()
THREE_HOSTS, AGENT, TWO_MORE, REPLACEMENT = ansible_inventories()
RUN_TIMEOUT_S = 1200
ENVIRONMENT = """cd /root; export LC_ALL=C.UTF-8 PLAYBOOKS=/usr/share/strongroom/ansible
    export ANSIBLE_VERBOSITY=3 ANSIBLE_DIFF_ALWAYS=1 ANSIBLE_VAULT_PASSWORD_FILE=/root/password
    export ANSIBLE_PIPELINING=${ANSIBLE_PIPELINING-1}
"""
# Hashes the files that a playbook might change, and names the node's package and process.
STATE = f"""find records new-ca /etc/strongroom /etc/systemd/system {DATA}/{{format,bootstrap-permission}} \\
        /var/cache/strongroom.deb -type f ! -name deployed -exec sha256sum {{}} + 2>/dev/null | sort || true
    dpkg-query -W strongroom || true; systemctl show -p MainPID -p UnitFileState strongroom"""


def lose(node):
    """Makes it a new machine."""
    node.run(f"""systemctl disable --now strongroom; dpkg --purge strongroom
        rm -rf {DATA} /etc/strongroom /etc/systemd/system/strongroom.service.d /var/cache/strongroom.deb""")


@contextlib.contextmanager
def machines_with_ansible(directory):
    with contextlib.ExitStack() as cleanup:
        playbooks = Playbooks(Site(directory, "bookworm", cleanup, ["ansible-core", "python3-apt"]))
        playbooks.prepare()
        yield playbooks


class Playbooks:
    def __init__(self, site):
        self.site, self.operator = site, site.operator
        self.home = site.operator.root / "root"
        self.secrets = set()
        self.client = dict(CLIENT)
        self.backup = {}

    def status(self):
        """It must be healthy."""
        return json.loads(self.operator.run("strongroom status --json --wait-timeout 2m", **self.client))

    def processes(self):
        return [node.unit("MainPID") for node in self.site.nodes]

    def take_backup(self):
        """Returns the variables of a restore from it, and keeps them as `backup`."""
        backups = self.operator.run("strongroom backup create; strongroom backup status", **self.client)
        self.backup = {"FROM": f"file://{TARGET}", "FINGERPRINT": re.search(r"signed by: (SHA256:\w+)", backups)[1]}
        return self.backup

    def crash(self):
        """No node gets the chance to hand over to another."""
        for node in self.site.nodes:
            node.run("systemctl kill -s STOP strongroom; systemctl kill -s KILL strongroom; systemctl stop strongroom")

    def remember_secrets(self):
        """Call it before a file is encrypted or replaced."""
        for file in (file for name in ("*.key", "*.token") for file in self.home.rglob(name)):
            content = file.read_bytes()
            if not content.startswith(b"$ANSIBLE_VAULT"):
                words = [word for word in content.decode().split() if len(word) >= 40]
                assert words, file
                self.secrets.update(words, [base64.b64encode(content).decode()[:80]])

    def _run(self, script, **variables):
        """Returns the output, which has every command line and every module's arguments, and must have no secret."""
        self.remember_secrets()
        self.operator.run(ENVIRONMENT + script, timeout_s=RUN_TIMEOUT_S, **variables)
        self.remember_secrets()
        output = (self.home / "output").read_text()
        assert self.secrets and not any(secret in output for secret in self.secrets)
        return output

    def run(self, command, **variables):
        return self._run(
            f"{command} >output 2>&1 || {{ grep -A45 -E 'fatal:|ERROR|failed:' output; false; }}", **variables
        )

    def fail(self, command, message, **variables):
        output = self._run(f"if {command} >output 2>&1; then tail output; false; fi", **variables)
        # The arguments of an assertion have its message too, even if it holds.
        assert message in output[re.search(r"^(fatal|failed):", output, re.M).start() :], output[-4000:]
        return output

    def interrupt(self, command, task, count=1, condition="true", **variables):
        """Kills Ansible when it has begun a task for the `count`th time, and the shell command `condition` succeeds."""
        self._run(
            f""": >output; set -m; {command} >output 2>&1 &
            until test "$(grep -c '^TASK .*{task}' output)" -ge {count} && {condition}; do
                kill -0 $! || {{ grep -A45 -E 'fatal:|ERROR|failed:' output; false; }}; sleep 0.02
            done
            kill -KILL -- -$!""",
            **variables,
        )

    @contextlib.contextmanager
    def unchanged(self):
        def state():
            return [machine.run(STATE) for machine in (self.operator, *self.site.nodes)]

        before = state()
        yield
        assert state() == before

    def check(self, command, **variables):
        """Check mode must report a change, and make none."""
        with self.unchanged():
            assert re.search(r" changed=[1-9]", self.run(f"{command} --check", **variables))

    def repeat(self, command, **variables):
        """A second run must neither report nor make a change."""
        with self.unchanged():
            output = self.run(command, **variables)
        assert not re.search(r" changed=[1-9]", output), re.findall(r"^changed: .*", output, re.M)

    @contextlib.contextmanager
    def load(self):
        """A client writes throughout. No call may fail, and each must count once."""
        self.operator.run("rm -f stop; strongroom del load; ./load load >count 2>&1 &", **self.client)
        try:
            yield
        finally:
            self.operator.run("touch stop")
            wait_for((self.home / "count").read_text, "the load to end")
        count = int((self.home / "count").read_text())
        print(count, "puts")
        assert re.search(rf'"version": ?"?{count}\b', self.operator.run("strongroom get load -o json", **self.client))

    @contextlib.contextmanager
    def load_through_an_outage(self):
        """A client starts again whenever a call fails. It must be writing at the end."""
        self.operator.run(
            "rm -f stop count; (until ./load outage >last; do sleep 1; done; mv last count) >/dev/null 2>&1 &",
            **self.client,
        )

        def version():
            return re.findall(
                r'"version": ?"?(\d+)', self.operator.run("strongroom get outage -o json || true", **self.client)
            )

        try:
            yield
            before = version()
            wait_for(lambda: version() != before, "the load to resume")
        finally:
            self.operator.run("touch stop")
        wait_for((self.home / "count").exists, "the load to end")

    def require_clean_journals(self):
        """Ansible's modules log their arguments on the machines that they run on."""
        for machine in self.operator, *self.site.nodes:
            journal = machine.run("journalctl --sync; journalctl --all -o cat")
            assert "Invoked with" in journal and not any(secret in journal for secret in self.secrets)

    def prepare(self):
        """Installs what the guide requires, and builds the load."""
        sh(f"cp tests/systems/load.c {self.home}")
        self.operator.run(
            """cp /opt/strongroom_*.deb .; echo 'not a secret' >password
            apt-get install -y --no-install-recommends gcc libc6-dev /opt/{strongroom,libstrongroom0,libstrongroom-dev}_*
            cc -o load load.c -lstrongroom""",
            timeout_s=RUN_TIMEOUT_S,
        )
