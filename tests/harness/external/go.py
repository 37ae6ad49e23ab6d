# SPDX-License-Identifier: Apache-2.0
"""Builds Go programs. Those of this repository's modules go into the build directory: the latest etcd, its client,
the storage tests of Kubernetes, and the engine of Argo CD. Published programs go into the cache."""

import fcntl
import functools
import os
import pathlib
import shutil
import subprocess

import pytest

from harness.external.cache import cached, download
from harness.runner.environment import USER, user_program

SOURCE = pathlib.Path(__file__).resolve().parents[2] / "peers"
# Tests need no optimization. Builds share compiled packages only if they have the same flags.
QUICKLY = ["-gcflags=all=-N -l -dwarf=false", "-ldflags=-s -w"]
# Maps a name to (module, go command, package). The benchmarks use this etcd too.
PROGRAMS = {
    "client": (".", ["build", *QUICKLY], "./client"),
    "writer": (".", ["build", *QUICKLY], "./writer"),
    "go-tests": ("../../client/go", ["test", "-c", *QUICKLY], "."),
    "etcd": (".", ["build"], "go.etcd.io/etcd/server/v3"),
    "kubernetes": ("kubernetes", ["test", "-c", "-vet=off", *QUICKLY], "k8s.io/apiserver/pkg/storage/etcd3"),
    "argo": ("argo", ["build", *QUICKLY], "."),
}
LARGE = {"etcd", "kubernetes"}  # each takes minutes to build


@functools.cache
def program(name):
    """Builds one of PROGRAMS and returns its path. Skips the test if Go or the modules are unavailable. A LARGE
    program is first built only if STRONGROOM_PEERS is set."""
    from harness.cluster import BUILD  # at the top, it would make the lint scripts depend on grpc

    if user_program("go") is None:
        pytest.skip("Go is not installed")
    path = BUILD / "tests" / "peers" / name
    if name in LARGE and not os.environ.get("STRONGROOM_PEERS") and not path.exists():
        pytest.skip(f"{name} takes minutes to build: `tests/run --only peers` does it")
    module, command, package = PROGRAMS[name]
    path.parent.mkdir(parents=True, exist_ok=True)
    with open(path.parent / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        fetched = subprocess.run(
            ["go", "mod", "download"], cwd=SOURCE / module, capture_output=True, text=True, env=USER
        )
        if fetched.returncode != 0:
            pytest.skip(f"no Go modules: {fetched.stderr.strip()[-200:]}")
        subprocess.run(
            ["go", *command, "-buildvcs=false", "-o", path, package], cwd=SOURCE / module, check=True, env=USER
        )
    return path


def install(package, version):
    """Builds a published program, once, and returns its path. Skips the test if Go or the modules are unavailable."""
    name = package.rpartition("/")[2]

    def fill(directory):
        # With -n, Go only downloads. The build is a separate step, because its failure must not skip the test.
        download(name, "go", "install", "-n", f"{package}@{version}", cwd=directory)
        subprocess.run(
            ["go", "install", *QUICKLY, f"{package}@{version}"],
            cwd=directory,
            check=True,
            env={**USER, "GOBIN": str(directory)},
        )

    return cached(f"go-{name}-{version}", fill) / name


def gofmt(toolchain):
    """Returns the gofmt of a toolchain, such as go1.27.5. Skips the test if Go cannot download that."""

    def fill(directory):
        output = download("gofmt", "go", "env", "GOVERSION", "GOROOT", cwd=directory, env={"GOTOOLCHAIN": toolchain})
        version, root = output.splitlines()
        if version.split()[0] != toolchain:  # Go before 1.21 ignores GOTOOLCHAIN
            pytest.skip(f"{version} cannot download {toolchain}")
        shutil.copy(f"{root}/bin/gofmt", directory)

    return cached(f"go-gofmt-{toolchain}", fill) / "gofmt"
