# SPDX-License-Identifier: Apache-2.0
"""A cluster that is set up by the commands of install.md, including install.sh. Each machine is a directory and a loopback
address. Scripts stand in for ssh, scp, and the system's tools. tests/systems runs the same commands on real systems."""

import contextlib
import os
import signal
import subprocess

import pytest

from harness.cluster import STRONGROOM, STRONGROOMD, WAIT_TIMEOUT_S, Cluster, free_port, wait_for
from harness.runbook import Runbook, blocks

# Sets `machine` for root@HOST in $1, and defines the filter that adapts a file or command to it.
ON_MACHINE = r"""
host=${1#root@}; host=${host%:}; export machine=$MACHINES/$host
test ! -e "$machine/dead" || { echo "$host: no route to host" >&2; exit 255; }
mkdir -p "$machine/home" "$machine/etc"
adapt() {
    sed -e "s|/etc/strongroom|$machine/etc|g; s|/var/lib/strongroom|$machine/data|; s|g=rX|g=|" \
        -e "s|/etc/systemd/system|$machine/systemd|g" \
        -e "s|0\.0\.0\.0:|$host:|; s|127\.0\.0\.1:2382|$host:2382|; s|election_timeout: 500ms|election_timeout: 1s|" \
        -e 's|^cluster:$|storage: {disk_reserve_bytes: 1048576}\n&\n  bootstrap_delay: 0|' "$@"
}
"""
TOOLS = {
    "ssh": f'{ON_MACHINE}\nshift; cd "$machine/home"; exec sh -c "$(printf "%s\\n" "$*" | adapt)"',
    "scp": f'files=("${{@:1:$#-1}}"); set -- "${{@: -1}}"\n{ON_MACHINE}\ncp "${{files[@]}}" "$machine/home"\n'
    'for file in "$machine"/home/install.sh "$machine"/home/*/strongroom.yaml; do adapt -i "$file"; done',
    "systemctl": 'strongroomd --config "$machine/etc/strongroom.yaml" </dev/null >>"$machine/log" 2>&1 &\necho $! >"$machine/pid"',
    "runuser": 'exec "${@:4}"',
    "sync": ":",
    "sudo": ":",
    "apt-get": ":",
    "chown": ":",
}


class Machine:
    """Has the attributes of a node that harness.stock needs."""

    def __init__(self, cluster, name, address):
        self.cluster, self.name, self.address, self.client_port = cluster, name, address, 2379
        self.dir = cluster.dir / "machines" / address
        self.etc = self.dir / "etc"

    def log(self):
        return (self.dir / "log").read_text() if (self.dir / "log").exists() else ""

    def kill(self):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            pid = int((self.dir / "pid").read_text())
            (self.dir / "pid").unlink()
            os.kill(pid, signal.SIGKILL)

    def lose(self):
        self.kill()
        (self.dir / "dead").touch()


class Installed:
    """Three nodes in the zones a, b, and c. directory must be the current one; `records` in it is from `cluster init`."""

    strongroom, members, status, findings, wait_member = (
        Cluster.strongroom,
        Cluster.members,
        Cluster.status,
        Cluster.findings,
        Cluster.wait_member,
    )

    def __init__(self, directory):
        self.dir, self.pki, self.caller = directory, self, "root"
        self.records = directory / "records"
        self.network = "127.%d.%d" % divmod(free_port(), 256)  # the reserved port makes it unique
        self.nodes = []
        (directory / "bin").mkdir()
        (directory / "strongroom_0.deb").touch()
        for name, script in TOOLS.items():
            (directory / "bin" / name).write_text(f"#!/bin/bash\nset -eu\n{script}\n")
            (directory / "bin" / name).chmod(0o755)

    def install(self, init_options="", standby=None):
        """standby: the name of a fourth node, in the zone x of another region."""
        script = blocks("install")[0].replace("cluster init", f"cluster init {init_options}")
        for name in "n1", "n2", "n3":
            script = script.replace(f"{name}.example", self.machine(name).address)
        if standby:
            host = self.machine(standby).address
            script = script.replace("cluster init", f"cluster init --standby {standby},x,{host}").replace(
                "strongroom member wait",
                f"scp -r records/install.sh records/{standby} root@{host}:\n"
                f"ssh root@{host} sh install.sh {standby} --bootstrap\nstrongroom member wait",
            )
        Runbook(self, "install", None).shell(script)
        self.wait_healthy()

    def machine(self, name):
        """Returns a new machine without a node."""
        self.nodes.append(Machine(self, name, f"{self.network}.{len(self.nodes) + 1}"))
        return self.nodes[-1]

    def path(self, file):
        """As Pki.path. The application is root."""
        return str(self.records / "operator" / file.replace("app.", "root."))

    def environment(self, nodes=None, client=None):
        return {
            **os.environ,
            "PATH": f"{self.dir}/bin:{STRONGROOM.parent}:{STRONGROOMD.parent}:{os.environ['PATH']}",
            "MACHINES": str(self.dir / "machines"),
            "STRONGROOM_PROFILES": str(self.dir / "no-profiles"),
            "STRONGROOM_ENDPOINTS": ",".join(f"{node.address}:2379" for node in nodes or self.nodes),
            "STRONGROOM_CACERT": self.path("ca.crt"),
            "STRONGROOM_CERT": self.path("root.crt"),
            "STRONGROOM_KEY": self.path("root.key"),
        }

    def shell(self, script):
        return subprocess.run(
            ["bash", "-ec", script],
            env=self.environment(),
            capture_output=True,
            text=True,
            timeout=WAIT_TIMEOUT_S,
            check=False,
        )

    def wait_healthy(self):
        wait_for(lambda: self.strongroom("status", check=False).returncode == 0, self.status)

    def close(self):
        for node in self.nodes:
            node.kill()


@pytest.fixture
def installed(tmp_path, monkeypatch):
    """Not installed yet."""
    monkeypatch.chdir(tmp_path)
    with contextlib.closing(Installed(tmp_path)) as cluster:
        yield cluster
