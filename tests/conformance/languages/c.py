# SPDX-License-Identifier: Apache-2.0
"""libstrongroom, linked as an application links it."""

import subprocess

import pytest

from conformance.languages import DRIVERS, Program, built, run
from harness.cluster import BUILD, ROOT
from harness.library.python import sanitizer_options

POSTGRES_DRIVER = "libpq"
SOURCE = DRIVERS / "c"


def program(name, archives, *packages):
    def build(directory):
        run(
            "cc",
            "-O1",
            "-Wall",
            "-Wextra",
            "-Werror",
            "-pthread",
            *sanitizer_options(BUILD),
            f"-I{ROOT}/client/lib",
            "-o",
            directory / name,
            SOURCE / f"{name}.c",
            SOURCE / "load.c",
            *archives,
            *run("pkg-config", "--cflags", "--libs", "jansson", *packages).split(),
        )

    return Program([built(f"c-{name}", [SOURCE, *archives], build) / name])


def driver():
    return program("driver", [BUILD / "client/lib/libstrongroom.a"], "libnghttp2", "openssl", "libprotobuf-c")


def postgres_load():
    if subprocess.call(["pkg-config", "--exists", "libpq"]) != 0:
        pytest.skip("libpq-dev is not installed")
    return program("postgres", [], "libpq")
