# SPDX-License-Identifier: Apache-2.0
"""Builds Go programs into the build directory: the latest etcd, its client, and the storage tests of Kubernetes."""

import fcntl
import os
import pathlib
import shutil
import subprocess

import pytest

from harness.cluster import BUILD

SOURCE = pathlib.Path(__file__).resolve().parents[1] / "peers"
# PROGRAMS maps a name to (module, go command, package). Tests need no optimization.
QUICKLY = ["-gcflags=all=-N -l -dwarf=false", "-ldflags=-s -w"]
PROGRAMS = {
    "client": (".", ["build"], "./client"),
    "writer": (".", ["build"], "./writer"),
    "go-tests": ("../../client/go", ["test", "-c"], "."),
    "etcd": (".", ["build"], "go.etcd.io/etcd/server/v3"),
    "kubernetes": ("kubernetes", ["test", "-c", "-vet=off", *QUICKLY],
                   "k8s.io/apiserver/pkg/storage/etcd3"),
}
LARGE = {"etcd", "kubernetes"}  # each takes minutes to build


def program(name):
    """Builds one of PROGRAMS and returns its path. Skips the test if Go or the modules are unavailable. A LARGE
    program is first built only if STRONGROOM_PEERS is set."""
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
