#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs OpenStack Swift with s3api on loopback, with one disk and one replica. It shares no code with Ceph, and has
the interface of Ceph in ceph.py."""

import getpass
import pathlib
import subprocess

from harness.backup.ceph import REGION, exit_with_parent, make_certificates, responds
from harness.backup.s3 import Client
from harness.cluster import LONG_TIMEOUT_S, WAIT_TIMEOUT_S, free_port, is_free, wait_for

ACCESS_KEY = "strongroom:backup"  # ACCOUNT:USER
SECRET_KEY = "test/secret+key0123456789abcdefghijklmnop"

USER = getpass.getuser()

COMMON = """\
[DEFAULT]
bind_ip = 127.0.0.1
bind_port = {port}
workers = 0
swift_dir = {dir}
devices = {dir}/devices
mount_check = false
disable_fallocate = true
user = {user}
log_address = {dir}/no-syslog
# By default, the servers wait only 0.5 to 10 s for each other.
conn_timeout = 60
node_timeout = 60
container_update_timeout = 60
"""
STORAGE = (
    COMMON
    + """\
[pipeline:main]
pipeline = {kind}-server
[app:{kind}-server]
use = egg:swift#{kind}
"""
)
PROXY = (
    COMMON
    + """\
cert_file = {dir}/server.pem
key_file = {dir}/server.key
[pipeline:main]
pipeline = catch_errors gatekeeper cache listing_formats s3api tempauth copy slo dlo versioned_writes \
symlink proxy-server
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true
allow_account_management = true
[filter:tempauth]
use = egg:swift#tempauth
user_strongroom_backup = {secret_key} .admin
[filter:s3api]
use = egg:swift#s3api
location = {region}
"""
    + "".join(
        f"[filter:{name}]\nuse = egg:swift#{name}\n"
        for name in ("catch_errors", "gatekeeper", "listing_formats", "copy", "slo", "dlo", "symlink")
    )
    + """\
[filter:cache]
use = egg:swift#memcache
memcache_servers = 127.0.0.1:{cache_port}
[filter:versioned_writes]
use = egg:swift#versioned_writes
allow_object_versioning = true
"""
)
HASH = """\
[swift-hash]
swift_hash_path_suffix = test
[storage-policy:0]
name = only
default = yes
"""


class Swift:
    def __init__(self, directory):
        self.dir = pathlib.Path(directory)
        self.port = free_port()
        self.cache_port = free_port()
        self.children = {}
        self.endpoint = f"https://localhost:{self.port}"
        self.ca = self.dir / "ca.pem"

    def client(self, access_key=ACCESS_KEY, secret_key=SECRET_KEY):
        return Client("localhost", self.port, self.ca, access_key, secret_key, REGION)

    def start(self):
        (self.dir / "devices/disk").mkdir(parents=True)
        (self.dir / "swift.conf").write_text(HASH)
        make_certificates(self.dir)
        ports = {kind: free_port() for kind in ("account", "container", "object")}
        for kind, port in ports.items():
            self._make_ring(kind, port)
            self._spawn(kind, STORAGE, port)
        self._run("cache", "memcached", "-l", "127.0.0.1", "-p", str(self.cache_port), "-m", "16", "-u", USER)
        self._spawn("proxy", PROXY, self.port)

        def serves():  # the proxy responds before the servers behind it do
            for name, child in self.children.items():
                assert child.poll() is None, f"{name} exited: {self.log(name)}"
            return not any(map(is_free, ports.values())) and responds(self.client())

        wait_for(serves, lambda: f"Swift to respond: {self.log('proxy')}", LONG_TIMEOUT_S)

    def close(self):
        for child in self.children.values():
            child.kill()
        for child in self.children.values():
            child.wait()

    def log(self, name):
        return (self.dir / f"{name}.out").read_text()[-3000:]

    def _make_ring(self, kind, port):
        builder = str(self.dir / f"{kind}.builder")
        for words in (["create", "4", "1", "0"], ["add", f"r1z1-127.0.0.1:{port}/disk", "1"], ["rebalance"]):
            done = subprocess.run(
                ["swift-ring-builder", builder, *words],
                capture_output=True,
                text=True,
                timeout=WAIT_TIMEOUT_S,
                check=False,
            )
            assert done.returncode == 0, done.stdout + done.stderr

    def _spawn(self, kind, text, port):
        conf = self.dir / f"{kind}.conf"
        conf.write_text(
            text.format(
                dir=self.dir,
                kind=kind,
                port=port,
                cache_port=self.cache_port,
                region=REGION,
                secret_key=SECRET_KEY,
                user=USER,
            )
        )
        self._run(kind, f"swift-{kind}-server", str(conf), "-v")

    def _run(self, name, *command):
        with open(self.dir / f"{name}.out", "ab") as out:
            self.children[name] = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=out, stderr=out, preexec_fn=exit_with_parent
            )
