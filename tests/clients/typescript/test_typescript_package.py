# SPDX-License-Identifier: Apache-2.0
"""Tests what tests/conformance does not cover of client/typescript: its package, its documents, and its own tests."""

import re
import shutil

import pytest

from conformance.languages import typescript
from harness.cluster import STRONGROOM
from harness.dev_node import run

DEV = (STRONGROOM, "dev", "--audit", "--subjects", "person/*/", "--retention-years=0", "--")


@pytest.fixture
def app(tmp_path):
    """An application's directory, in which only the packed package is installed."""
    shutil.copytree(typescript.installed() / "node_modules", tmp_path / "node_modules")
    shutil.copytree(typescript.LIBRARY / "test", tmp_path / "test")
    return tmp_path


def test_the_readme_compiles_and_its_example_runs(app):
    """The example does not close its client, so it also shows that an idle one lets the process exit."""
    readme, tools = (
        (app / "node_modules/strongroom/README.md").read_text(),
        typescript.installed() / "source/node_modules",
    )
    example, *fragments = re.findall(r"(?s)```ts\n(.*?)```", readme)
    assert len(example.splitlines()) <= 10
    (app / "example.mjs").write_text(example)
    assert run(*DEV, typescript.node(), "example.mjs", cwd=app).stdout == re.search(r"(?s)```text\n(.*?)```", readme)[1]
    (app / "all.mts").write_text("".join([example, *fragments]))
    run(
        typescript.node(),
        tools / "typescript/bin/tsc",
        *"--strict --noEmit --module node20 --lib es2025 --types node".split(),
        "--typeRoots",
        tools / "@types",
        "all.mts",
        cwd=app,
    )


def test_the_reference_builds(tmp_path):
    run(
        typescript.node(),
        "node_modules/typedoc/bin/typedoc",
        "--skipErrorChecking",
        "--out",
        tmp_path / "reference",
        cwd=typescript.installed() / "source",
    )
    assert "retain-until date" in (tmp_path / "reference/classes/Client.html").read_text()


def test_faults_of_the_transport(app):
    run(typescript.node(), "test/faults.test.mjs", cwd=app)


def test_calls_on_a_node(app):
    run(*DEV, typescript.node(), "test/node.test.mjs", STRONGROOM, cwd=app)
