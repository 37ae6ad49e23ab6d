# SPDX-License-Identifier: Apache-2.0
"""Tests the package of client/dotnet, and with the program in this folder, what tests/conformance does not cover."""

import re
import zipfile

import pytest

from conformance.languages import dotnet
from harness.cluster import ROOT, STRONGROOM, free_port
from harness.dev_node import run

DEV = (STRONGROOM, "dev", "--audit", "--subjects", "person/*/", "--retention-years=0", "--")


@pytest.fixture
def checks():
    return dotnet.application("checks", ROOT / "tests" / "clients" / "dotnet")


def test_the_package_has_documentation_and_no_dependency():
    version = re.search(r"project\(strongroom VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
    assert dotnet.package().name == f"Strongroom.Client.{version}.nupkg"
    with zipfile.ZipFile(dotnet.package()) as package:
        assert "README.md" in package.namelist()
        assert b"M:Strongroom.StrongroomClient.PutAsync" in package.read("lib/net8.0/Strongroom.Client.xml")
        assert b"<dependency " not in package.read("Strongroom.Client.nuspec")


def test_the_example_of_the_readme(tmp_path):
    code, output = re.search(
        r"(?s)```csharp\n(.*?)```\s*```text\n(.*?)```", (dotnet.LIBRARY / "README.md").read_text()
    ).groups()
    (tmp_path / "Program.cs").write_text(code)
    example = dotnet.application("example", tmp_path)
    assert run(*DEV, *example.words, env=example.environment).stdout == output


def test_calls_on_a_node(checks):
    script = '"$0" index create wards --keys stays/ --field $.ward --allow-empty && exec "$@"'
    run(*DEV, "sh", "-c", script, STRONGROOM, *checks.words, "NodeTests", env=checks.environment)


def test_faults_of_http_and_tls(checks, tmp_path):
    """Every call would fail if the library used the proxy."""
    run(
        *checks.words,
        "TransportTests",
        cwd=tmp_path,
        env={**checks.environment, "ALL_PROXY": f"http://127.0.0.1:{free_port()}"},
    )
