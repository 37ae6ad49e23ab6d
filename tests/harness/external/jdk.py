# SPDX-License-Identifier: Apache-2.0
"""Skips a test if the user's JDK or Maven is older than client/java/pom.xml requires, as those of Debian 12 are."""

import functools
import re
import subprocess

import pytest

from harness.runner.environment import USER, user_program

JAVA_VERSION = "25"
MAVEN_VERSION = "3.10"


@functools.cache
def _describe(name):
    program = user_program(name) or pytest.skip(f"{name} is not installed")
    # Java 8 knows only this spelling of the option, and responds on standard error.
    done = subprocess.run([program, "-version"], env=USER, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    return done.stdout + done.stderr


def _numbers(version):
    return [int(number) for number in version.split(".")]


def _require(what, minimum, text, prefix):
    found = re.search(rf"{prefix}(\d+(?:\.\d+)*)", text)
    assert found, f"cannot find the version of {what} in: {text}"
    if _numbers(found[1]) < _numbers(minimum):
        pytest.skip(f"{what} is older than version {minimum}")


def require_java():
    _require("javac", JAVA_VERSION, _describe("javac"), "javac ")
    _require("java", JAVA_VERSION, _describe("java"), 'version "')


def require_maven():
    """Maven prefers the JDK in JAVA_HOME, which may differ from that on the path."""
    _require("Maven", MAVEN_VERSION, _describe("mvn"), "Apache Maven ")
    _require("the JDK of Maven", JAVA_VERSION, _describe("mvn"), "Java version: ")
