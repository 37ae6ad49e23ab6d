# SPDX-License-Identifier: Apache-2.0
"""No build with GCC 15 or later may lack the option of base/zero_initialization.cmake."""

import shlex
import subprocess

import pytest

from harness.cluster import BUILD, ROOT
from harness.dev_node import run
from harness.library.python import compiler

OPTION = "-fzero-init-padding-bits=all"


@pytest.fixture(autouse=True)
def _needs_the_option():
    if subprocess.run([compiler(BUILD), OPTION, "-E", "-xc", "-"], input=b"", capture_output=True).returncode != 0:
        pytest.skip("the compiler is not GCC 15 or later")


def has_the_option(build, *definitions):
    words = ["-DSTRONGROOM_CLIENT_ONLY=ON", "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON", *definitions]
    run("cmake", "-S", ROOT, "-B", build, *words)
    return OPTION in (build / "compile_commands.json").read_text()


def test_an_upgrade_of_the_compiler_is_noticed(tmp_path):
    wrapper, real = tmp_path / "cc", f'exec {shlex.quote(compiler(BUILD))} "$@"\n'
    wrapper.write_text(f'#!/bin/sh\ncase "$*" in *{OPTION}*) exit 1 ;; esac\n{real}')
    wrapper.chmod(0o755)
    assert not has_the_option(tmp_path / "build", f"-DCMAKE_C_COMPILER={wrapper}")
    wrapper.write_text(f"#!/bin/sh\n{real}")
    for target in "sr_base", "sr_proto_generated":  # an interrupted build may have only one of them left
        built = subprocess.run(["make", "-C", tmp_path / "build", target], capture_output=True, text=True)
        assert built.returncode != 0 and "run cmake again" in built.stderr, target
    assert has_the_option(tmp_path / "build")


def test_an_unrelated_warning_does_not_drop_the_option(tmp_path):
    assert has_the_option(tmp_path, f"-DCMAKE_C_COMPILER={compiler(BUILD)}", "-DCMAKE_C_FLAGS=-fno-rtti")
