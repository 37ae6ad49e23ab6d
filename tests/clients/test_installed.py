# SPDX-License-Identifier: Apache-2.0
"""Tests the files that `cmake --install` installs, and the tour in docs/client.md."""

import re

import pytest

from harness.cluster import BUILD, ROOT
from harness.dev_node import run
from harness.runbook import blocks_of

TOUR = ROOT / "docs" / "client.md"
[APP] = blocks_of(TOUR, "c")
APP_OUTPUT = "Ada is allergic to penicillin\n"


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    path = tmp_path_factory.mktemp("prefix")
    run("cmake", "--install", BUILD, "--prefix", path)
    return path


@pytest.fixture
def shell(prefix, tmp_path):
    """Runs a script in a directory that has app.c."""
    (tmp_path / "app.c").write_text(APP + "\n")
    env = {"PREFIX": prefix, "PKG_CONFIG_PATH": prefix / "lib" / "pkgconfig", "CMAKE_PREFIX_PATH": prefix}
    return lambda script: run("bash", "-ec", script, cwd=tmp_path, env=env).stdout


def test_the_tour(tmp_path):
    assert len(APP.splitlines()) <= 30
    (tmp_path / "app.c").write_text(APP + "\n")
    (tmp_path / "build").mkdir()
    (tmp_path / "build" / "release").symlink_to(BUILD)
    # The commands come as if they were typed, so the shell that the tour starts reads the rest.
    # `timeout` ends its whole process group, with what a failure has left running.
    output = run(
        "timeout",
        "100",
        "sh",
        "-c",
        "bash || kill 0",
        input="\n".join(blocks_of(TOUR, "sh")) + "\n",
        cwd=tmp_path,
        env={"HOME": tmp_path, "SHELLOPTS": "errexit:pipefail"},
    ).stdout
    for line in "\n".join(blocks_of(TOUR, "text")).splitlines():
        assert line in output
        output = output.partition(line)[2]


def test_modeling_records(shell, tmp_path):
    guide = ROOT / "docs" / "modeling-records.md"
    [start] = re.findall(r"^    (strongroom dev .*)", guide.read_text(), re.MULTILINE)
    (tmp_path / "guide").write_text("\n".join(blocks_of(guide, "sh")) + "\n")
    output = shell(f"export PATH=$PREFIX/bin:$PATH LD_LIBRARY_PATH=$PREFIX/lib; {start} -eo pipefail guide")
    for line in "\n".join(blocks_of(guide, "text")).splitlines():
        assert line in output
        output = output.partition(line)[2]


def test_static_link(shell):
    shell("cc app.c $(pkg-config --cflags --libs --static strongroom | sed s/-lstrongroom/-l:libstrongroom.a/)")
    assert "libstrongroom" not in shell("readelf -d a.out")
    assert shell("$PREFIX/bin/strongroom dev -- ./a.out") == APP_OUTPUT


def test_cmake_package(shell, tmp_path):
    (tmp_path / "CMakeLists.txt").write_text(
        blocks_of(TOUR, "cmake")[0]
        + """
        add_executable(static app.c)
        target_link_libraries(static PRIVATE strongroom::static)"""
    )
    shell("cmake -G Ninja -B out . && cmake --build out")
    assert "[libstrongroom.so.0]" in shell("readelf -d out/app")
    assert "libstrongroom" not in shell("readelf -d out/static")
    assert shell("$PREFIX/bin/strongroom dev -- sh -c 'out/app && out/static'") == 2 * APP_OUTPUT


@pytest.mark.parametrize("compiler", ["cc -std=c99", "clang++ -x c++ -std=c++11"])
def test_header_and_versions(shell, tmp_path, compiler):
    (tmp_path / "version.c").write_text(
        r"""#include <strongroom.h>
        #include <stdio.h>
        int main(void)
        {
            printf("%d.%d.%d %s\n", STRONGROOM_VERSION_MAJOR, STRONGROOM_VERSION_MINOR,
                   STRONGROOM_VERSION_PATCH, strongroom_version());
        }"""
        + "\n"
    )
    shell(f"{compiler} -pedantic -Wall -Wextra -Werror version.c $(pkg-config --cflags --libs strongroom)")
    version = re.search(r"project\(strongroom VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
    assert shell("LD_LIBRARY_PATH=$PREFIX/lib ./a.out; pkg-config --modversion strongroom").split() == 3 * [version]


def test_symbols(shell, prefix):
    """Add new functions to the symbol list. Removing one breaks applications and needs a new major version."""
    kept = (ROOT / "client" / "lib" / "strongroom.symbols").read_text().splitlines()
    declared = re.findall(r"\b(strongroom_\w+)\(", (prefix / "include" / "strongroom.h").read_text())
    assert sorted(declared) == kept
    for library in ("-D $PREFIX/lib/libstrongroom.so.0", "$PREFIX/lib/libstrongroom.a"):
        listed = shell(f"nm --extern-only --defined-only {library}")
        assert sorted(re.findall(r"^\w+ [^A] ([^@\n]+)", listed, re.M)) == kept, library  # A: a version
