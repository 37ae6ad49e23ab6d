# SPDX-License-Identifier: Apache-2.0
"""A machine with one node: a loopback address, a directory that stands for /etc/strongroom, and a small disk."""

import json
import os
import shutil
import signal
import subprocess
import time
import urllib.request

import yaml

from harness.cluster import BUILD, nested
from lifetime import scale
from upgrade import previous_release

CREDENTIALS = {"AWS_ACCESS_KEY_ID": "lifetime", "AWS_SECRET_ACCESS_KEY": "lifetime"}


def build_of(is_upgraded):
    return BUILD if is_upgraded else previous_release.build()


class Machine:
    def __init__(self, directory, host, zone, is_standby):
        self.dir, self.name, self.host, self.zone, self.is_standby = directory, directory.name, host, zone, is_standby
        self.endpoint = f"https://{host}:2379"
        self.etc = directory / "etc"
        self.disk = directory / "disk"
        self.config_path = self.etc / "strongroom.yaml"
        self.config = {}
        self.is_upgraded = True
        self.master_key_time = time.time()
        self.process = None

    def install(self, source):
        """Does the work of install.sh with a directory from `cluster init` or `member add`, but starts nothing."""
        shutil.copytree(source, self.etc)
        text = self.config_path.read_text().replace("/etc/strongroom", str(self.etc))
        self.config = yaml.safe_load(text.replace("0.0.0.0", self.host).replace("127.0.0.1:", f"{self.host}:"))
        self.configure({**scale.NODE, "data_dir": str(self.disk / "data")})

    def configure(self, settings):
        """Changes settings, which have dotted names, in the node's file. The node may read the file at any time."""
        (self.etc / "new.yaml").write_text(json.dumps(nested(settings, self.config), indent=2))
        (self.etc / "new.yaml").replace(self.config_path)

    def confirm_clock(self):
        self.configure({"cluster.clock_confirmed_at": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())})
        if self.process:
            self.process.send_signal(signal.SIGHUP)

    # ---- The disk ----

    def mount_disk(self):
        if self.disk.is_mount():
            return
        self.disk.mkdir(exist_ok=True)
        subprocess.run(
            ["mount", "-t", "tmpfs", "-o", f"size={scale.DISK_BYTES},mode=700", "none", self.disk], check=True
        )
        if (saved := self.dir / "saved").exists():
            shutil.copytree(saved, self.disk, dirs_exist_ok=True)
            shutil.rmtree(saved)

    def save_disk(self):
        """Powers the machine off, and copies its disk, which would vanish with the mount namespace."""
        self.kill()
        if self.disk.is_mount():
            shutil.copytree(self.disk, self.dir / "saved")

    def destroy_disk(self):
        self.kill()
        subprocess.run(["umount", self.disk], check=True)

    # ---- The node ----

    def start(self):
        assert self.process is None
        self.mount_disk()
        words = [build_of(self.is_upgraded) / "node/strongroomd", "--config", self.config_path]
        with open(self.dir / "log", "ab") as log:
            self.process = subprocess.Popen(
                words, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=os.environ | CREDENTIALS
            )

    def wait_exit(self, expected):
        code, self.process = self.process.wait(scale.TIMEOUT_S), None
        assert code == expected, f"{self.name} exited with {code}: {self.log()[-2000:]}"

    def stop(self):
        self.process.terminate()
        self.wait_exit(0)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def check_alive(self):
        code = self.process and self.process.poll()
        assert code is None, f"{self.name} exited with {code}: {self.log()[-2000:]}"

    def log(self):
        return (self.dir / "log").read_text(errors="replace")

    def metrics(self):
        """Returns {name with labels, without "strongroom_": value}. It is empty while the node does not respond."""
        try:
            with urllib.request.urlopen(f"http://{self.host}:2382/metrics", timeout=scale.TIMEOUT_S) as response:
                lines = [line.rpartition(" ") for line in response.read().decode().splitlines() if line[:1].isalpha()]
        except OSError:
            return {}
        return {name.removeprefix("strongroom_"): float(value) for name, _, value in lines}
