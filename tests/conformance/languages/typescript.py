# SPDX-License-Identifier: Apache-2.0
"""client/typescript, installed from the file that `npm pack` builds."""

import shutil

from conformance.languages import DRIVERS, OUTPUTS, Program, built, fetch, run, tool
from harness.cluster import ROOT
from harness.external.npm import node

POSTGRES_DRIVER = "pg"
LIBRARY, DRIVER = ROOT / "client" / "typescript", DRIVERS / "typescript"
INSTALL_OPTIONS = ("--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline")


def install_dependencies(source, directory):
    shutil.copytree(source, directory, ignore=shutil.ignore_patterns(*OUTPUTS), dirs_exist_ok=True)
    fetch(tool("npm"), "ci", "--include=dev", *INSTALL_OPTIONS, cwd=directory)


def build(directory):
    install_dependencies(LIBRARY, directory / "source")
    run(tool("npm"), "pack", "--ignore-scripts=false", "--pack-destination", directory, cwd=directory / "source")
    (directory / "package.json").write_text("{}")
    run(tool("npm"), "install", *INSTALL_OPTIONS, *directory.glob("*.tgz"), cwd=directory)
    for name in ("driver.mjs", "load.mjs"):
        shutil.copy(DRIVER / name, directory)


def installed():
    """Returns a project that depends on the package. Its folder `source` has the library with its build tools."""
    node()
    return built("typescript", [LIBRARY, DRIVER], build)


def driver():
    return Program([node(), installed() / "driver.mjs"])


def postgres_load():
    return Program(
        [node(), built("pg", [DRIVER], lambda directory: install_dependencies(DRIVER, directory)) / "postgres.mjs"]
    )
