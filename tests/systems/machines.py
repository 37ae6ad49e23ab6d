# SPDX-License-Identifier: Apache-2.0
"""Fresh Debian machines with real systemd and SSH: systemd-nspawn, on a bridge."""

import signal
import subprocess
from pathlib import Path

from harness.cluster import LONG_TIMEOUT_S, ROOT, wait_for
from harness.runner.environment import USER

NAMES = ["operator", "n1", "n2", "n3", "n4", "n5", "n6"]

# The host may not run systemd, so each container's cgroup is created manually.
BOOT = """
mount -t overlay overlay -o "lowerdir=$1,upperdir=upper,workdir=work" root
mount -t cgroup2 cgroup2 /sys/fs/cgroup
own=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/$2
mkdir -p "$own"
trap 'find "$own" -depth -type d -delete' EXIT
(
    echo $BASHPID >pid
    echo $BASHPID >"$own/cgroup.procs"
    SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 exec systemd-nspawn --boot --register=no --keep-unit \
        --capability=CAP_IPC_LOCK --bind="$PWD/../shared:/var/backups" \
        --link-journal=no --console=read-only -D root -M "$2" --network-bridge="$3" \
        systemd.mask=apt-daily.timer systemd.mask=apt-daily-upgrade.timer
)
"""


def sh(script, prefix=(), cwd=ROOT, env=None, timeout_s=2 * LONG_TIMEOUT_S):
    """Its output and errors. It must succeed. A script that downloads packages needs env=USER."""
    result = subprocess.run(
        [*prefix, "bash", "-euo", "pipefail", "-c", script],
        cwd=cwd,
        text=True,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        timeout=timeout_s,
        check=False,
        env=env,
    )
    assert result.returncode == 0, f"{script}\n{result.stdout[-4000:]}"
    return result.stdout


class Machine:
    def __init__(self, site, name):
        self.name = name
        self.address = site.address(name)
        self.dir = site.dir / name
        sh(f"mkdir -p {self.dir}/{{upper,work,root,../shared}}")
        with open(self.dir / "console", "wb") as log:
            self.process = subprocess.Popen(
                ["unshare", "--mount", "bash", "-ec", BOOT, "-", site.image, f"{site.bridge}-{name[:2]}", site.bridge],
                cwd=self.dir,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        self.init = self.root = None

    def has_booted(self):
        assert self.process.poll() is None, (self.dir / "console").read_text()
        try:
            pid = int((self.dir / "pid").read_text())
            self.init = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[-1]
            self.root = Path(f"/proc/{self.init}/root")
            return Path(f"/proc/{self.init}/comm").read_text() == "systemd\n" and (self.root / "run/sshd.pid").exists()
        except (OSError, ValueError, IndexError):
            return False

    def run(self, script, user="root", timeout_s=2 * LONG_TIMEOUT_S, **variables):
        return sh(
            "cd ~ || cd /\n" + script,
            [
                "nsenter",
                "-a",
                "-t",
                self.init,
                "setpriv",
                "--reuid",
                user,
                "--regid",
                user,
                "--init-groups",
                "--reset-env",
                "env",
                "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin",
                "DEBIAN_FRONTEND=noninteractive",
                *(f"{key}={value}" for key, value in variables.items()),
            ],
            timeout_s=timeout_s,
        )

    def log(self):
        return self.run("journalctl -u strongroom -n 40 -o cat")

    def unit(self, field):
        return self.run(f"systemctl show -P {field} strongroom").strip()

    def close(self):
        if self.process.poll() is None and self.init is not None:
            subprocess.run(
                [
                    "journalctl",
                    "-D",
                    self.root / "var/log/journal",
                    "-u",
                    "strongroom",
                    "-n",
                    "12",
                    "-o",
                    "cat",
                    "--no-pager",
                ],
                check=False,
            )
            sh(f"kill -{signal.SIGKILL.value} {self.init}")
        self.process.wait()


class Site:
    """An operator's machine and three for nodes; `boot` adds more. They share /var/backups, and reach Debian's mirror.

    Each has an SSH server, and the Debian packages that `packages` names.
    """

    def __init__(self, directory, suite, cleanup, packages=()):
        number = {"bookworm": 12, "trixie": 13}[suite]
        self.dir, self.suite, self.bridge, self.net = directory, suite, f"sr{number}", f"198.18.{number}"
        self.fresh = sh(f"deploy/packages/root {suite}", env=USER).split()[-1]
        self.image = Path(".".join([self.fresh, "ssh", *packages]))
        if not self.image.exists():
            self.make_image(packages)
        sh(f"ip link add {self.bridge} up type bridge")
        cleanup.callback(sh, f"ip link del {self.bridge}")
        sh(f"ip address add {self.net}.1/24 dev {self.bridge}")
        mirror = subprocess.Popen(
            [
                "systemd-socket-activate",
                "-l",
                f"{self.net}.1:80",
                "/lib/systemd/systemd-socket-proxyd",
                "deb.debian.org:80",
            ]
        )
        cleanup.callback(mirror.kill)
        self.cleanup = cleanup
        self.operator, *self.nodes = (self.boot(name) for name in NAMES[:4])

    def address(self, name):
        return f"{self.net}.{10 + NAMES.index(name)}"

    def boot(self, name):
        machine = Machine(self, name)
        self.cleanup.callback(machine.close)
        wait_for(machine.has_booted, f"{name} to boot")
        sh(
            f"ip address add {machine.address}/24 dev host0; ip link set host0 up",
            ["nsenter", "-n", "-t", machine.init],
        )
        (machine.root / "etc/hosts").write_text(
            f"127.0.0.1 localhost {machine.run('uname -n')}{self.net}.1 deb.debian.org\n"
            + "".join(f"{self.address(other)} {other}.example\n" for other in NAMES)
        )
        sh(f"cp build/packages/{self.suite}/*.deb {machine.root}/opt/")
        return machine

    def make_image(self, packages):
        new = f"{self.image}.new"
        sh(f"rm -rf --one-file-system {new}; cp -a {self.fresh} {new}")
        sh(
            f"""apt-get update
              DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends openssh-server {" ".join(packages)}
              ssh-keygen -t ed25519 -N '' -f /root/.ssh/id_ed25519
              cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
              echo StrictHostKeyChecking accept-new >/root/.ssh/config
              : >/etc/machine-id""",
            ["unshare", "--pid", "--fork", f"--mount-proc={new}/proc", "chroot", new],
        )
        Path(new).rename(self.image)
