# SPDX-License-Identifier: Apache-2.0
"""Builds the jar of client/java with Maven, as a user does, and compiles the driver against it."""

import shutil

import pytest

from conformance.languages import DRIVERS, OUTPUTS, Program, built, run, tool
from harness.cluster import ROOT
from harness.external import jdk
from harness.runner.environment import USER

POSTGRES_DRIVER = "pgjdbc"
SOURCE = ROOT / "client" / "java"
INPUTS = [SOURCE / "pom.xml", SOURCE / "src"]
QUICKLY = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]  # a short run cannot repay the optimizing compiler
# The JVM prints its own warnings to standard output by default, where they would break the protocol.
QUIETLY = ["-Xlog:disable", "-Xlog:all=warning:stderr"]


def maven(project, *words):
    """Maven downloads while it builds, so only its message distinguishes a missing registry from a broken build."""
    jdk.require_maven()
    try:
        run(
            tool("mvn"),
            "-B",
            "-q",
            *words,
            cwd=project,
            env={"MAVEN_OPTS": " ".join([USER.get("MAVEN_OPTS", ""), QUICKLY[0]])},
        )
    except AssertionError as failure:
        if any(
            text in str(failure)
            for text in ("could not be resolved", "Could not transfer", "No plugin found for prefix")
        ):
            pytest.skip("Maven Central is unavailable")
        raise


def checkout():
    """Returns a directory with a copy of client/java, in which the README's command has built the jars."""
    jdk.require_java()

    def build(directory):
        project = shutil.copytree(SOURCE, directory / "client" / "java", ignore=shutil.ignore_patterns(*OUTPUTS))
        maven(project, "package", "dependency:copy-dependencies")

    return built("java-library", INPUTS, build)


def class_path():
    target = checkout() / "client" / "java" / "target"
    return f"{target}/*:{target}/dependency/*"


def compile_into(directory, *sources):
    run(
        tool("javac"),
        *(f"-J{option}" for option in QUICKLY),
        "-encoding",
        "UTF-8",
        "-cp",
        class_path(),
        "-d",
        directory,
        *sources,
    )


def _program(main, *jars, options=()):
    jdk.require_java()
    classes = built(
        "java",
        [*INPUTS, DRIVERS / "java"],
        lambda directory: compile_into(directory, *(DRIVERS / "java").glob("*.java")),
    )
    return Program([tool("java"), *QUIETLY, *options, "-cp", ":".join([str(classes), class_path(), *jars]), main])


def driver():
    return _program("Driver", options=QUICKLY)


def optimized_driver():
    return _program("Driver")


def postgres_load():
    def download(directory):
        maven(
            checkout() / "client" / "java",
            "dependency:copy",
            "-Dartifact=org.postgresql:postgresql:42.7.15",
            f"-DoutputDirectory={directory}",
        )

    return _program("PostgresLoad", f"{built('java-postgres', [DRIVERS.parent / 'languages' / 'java.py'], download)}/*")
