# SPDX-License-Identifier: Apache-2.0
"""client/go. The driver is built as a list of files within that module, so it has the same dependencies."""

import shutil

from conformance.languages import DRIVERS, Program, built, fetch, run, tool
from harness.cluster import ROOT
from harness.external.go import QUICKLY

POSTGRES_DRIVER = "pgx"
PGX_VERSION = "v5.14.1"
MODULE, SOURCE = ROOT / "client" / "go", DRIVERS / "go"


def driver(name="go", flags=QUICKLY):
    def build(directory):
        fetch(tool("go"), "mod", "download", cwd=MODULE)
        run(
            tool("go"),
            "build",
            *flags,
            "-buildvcs=false",
            "-o",
            directory / "driver",
            SOURCE / "driver.go",
            SOURCE / "load.go",
            cwd=MODULE,
        )

    return Program([built(name, [MODULE, SOURCE], build) / "driver"])


def optimized_driver():
    return driver("go-optimized", [])


def postgres_load():
    def build(directory):
        for path in (
            MODULE / "go.mod",
            MODULE / "go.sum",
            SOURCE / "postgres.go",
            SOURCE / "load.go",
        ):  # for the same toolchain
            shutil.copy(path, directory)
        fetch(tool("go"), "get", f"github.com/jackc/pgx/v5@{PGX_VERSION}", cwd=directory)
        run(tool("go"), "build", "-buildvcs=false", "-o", "postgres", "postgres.go", "load.go", cwd=directory)

    return Program([built(f"pgx-{PGX_VERSION}", [MODULE / "go.mod", SOURCE], build) / "postgres"])
