# SPDX-License-Identifier: Apache-2.0
"""Runs the README of client/java, and tests what is particular to Java. tests/conformance covers the rest."""

import re
import shlex

from conformance.languages import built, java, tool
from harness.cluster import ROOT, STRONGROOM
from harness.dev_node import run

README = (java.SOURCE / "README.md").read_text()
JACKSON = "2.23.1"
FRAGMENTS = """
import java.io.*; import java.nio.file.*; import java.util.*; import strongroom.*;
class Fragments { void run(Client client, String plan, String cursor, String password, String userToken) throws IOException { %s } }
"""


def blocks(language):
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```", README)


def test_the_first_program_of_the_readme(tmp_path):
    (tmp_path / "client").symlink_to(java.checkout() / "client")
    (tmp_path / "Tour.java").write_text(blocks("java")[0])
    programs = {"strongroom": [STRONGROOM], "java": [tool("java"), *java.QUICKLY, *java.QUIETLY]}
    words = [part for word in shlex.split(blocks("sh")[0]) for part in programs.get(word, [word])]
    assert run(*words, cwd=tmp_path).stdout == blocks("text")[0]


def test_the_jar_has_the_version_of_the_project():
    version = re.search(r"project\(strongroom VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
    assert re.search("<version>(.*?)<", (java.SOURCE / "pom.xml").read_text())[1] == version
    assert f"strongroom-client:{version}" in README


def jackson():
    """Returns the class path of Jackson, with the modules that Spring Boot registers."""

    def download(directory):
        artifacts = [("datatype", "jdk8"), ("datatype", "jsr310")]
        dependencies = "".join(
            f"<dependency><groupId>com.fasterxml.jackson.{group}</groupId>"
            f"<artifactId>jackson-{group}-{name}</artifactId><version>{JACKSON}</version></dependency>"
            for group, name in artifacts
        )
        pom = re.sub(
            r"(?s)(?<=<dependencies>).*(?=</dependencies>)", dependencies, (java.SOURCE / "pom.xml").read_text()
        )
        (directory / "pom.xml").write_text(pom)
        java.maven(directory, "dependency:copy-dependencies")

    return f"{built(f'jackson-{JACKSON}', [], download)}/target/dependency/*"


def test_jackson_updates_and_tracing():
    class_path = f"{java.class_path()}:{jackson()}"
    source = ROOT / "tests/clients/java/Integration.java"
    run(STRONGROOM, "dev", "--", tool("java"), *java.QUICKLY, "-cp", class_path, source)


def test_queries_futures_and_resources(tmp_path):
    """Also compiles the other examples of the README."""
    (tmp_path / "Fragments.java").write_text(FRAGMENTS % "".join(blocks("java")[1:]))
    java.compile_into(tmp_path, tmp_path / "Fragments.java", ROOT / "tests/clients/java/Checks.java")
    script = '''"$0" index create n --keys numbered/ --field '$.n' --allow-empty && exec "$@"'''
    done = run(
        STRONGROOM,
        "dev",
        "--audit",
        "--subjects",
        "person/*/",
        "--retention-years=0",
        "--",
        "sh",
        "-c",
        script,
        STRONGROOM,
        tool("java"),
        *java.QUICKLY,
        "-cp",
        f"{tmp_path}:{java.class_path()}",
        "Checks",
    )
    assert 'Exception in thread "strongroom-loop"' not in done.stderr, done.stderr
