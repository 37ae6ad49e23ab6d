# SPDX-License-Identifier: Apache-2.0
"""Programs in Go: the newest etcd, its client, and the storage tests of Kubernetes. They are built once,
into the build directory."""

import fcntl
import os
import pathlib
import shutil
import subprocess

import pytest

from harness.cluster import BUILD

SOURCE = pathlib.Path(__file__).resolve().parents[1] / "peers"
# Each with its module, and how it is built. Tests need no optimization.
QUICKLY = ["-gcflags=all=-N -l -dwarf=false", "-ldflags=-s -w"]
PROGRAMS = {
    "client": (".", ["build"], "./client"),
    "etcd": (".", ["build"], "go.etcd.io/etcd/server/v3"),
    "kubernetes": ("kubernetes", ["test", "-c", "-vet=off", *QUICKLY],
                   "k8s.io/apiserver/pkg/storage/etcd3"),
}
LARGE = {"etcd", "kubernetes"}  # each takes minutes to build


def program(name):
    """The path of one of PROGRAMS, built. Skips the test where it cannot be: without Go, or without
    a way to the modules. The LARGE ones are built first where STRONGROOM_PEERS is set."""
    if shutil.which("go") is None:
        pytest.skip("Go is not installed")
    path = BUILD / "tests" / "peers" / name
    if name in LARGE and not os.environ.get("STRONGROOM_PEERS") and not path.exists():
        pytest.skip(f"{name} takes minutes to build: `tests/run --only differential` does it")
    module, command, package = PROGRAMS[name]
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(path.parent / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        fetched = subprocess.run(["go", "mod", "download"], cwd=SOURCE / module, capture_output=True,
                                 text=True)
        if fetched.returncode != 0:
            pytest.skip(f"no Go modules: {fetched.stderr.strip()[-200:]}")
        subprocess.run(["go", *command, "-buildvcs=false", "-o", path, package], cwd=SOURCE / module,
                       check=True)
    return path
