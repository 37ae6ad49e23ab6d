# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of the README and the programs of docs/examples.md. test_quickstart.py checks the tour's highlights."""

import re
import shlex
import sys

import pytest

from harness.cluster import BUILD, ROOT, STRONGROOM
from harness.dev_node import run
from harness.external.go import QUICKLY, program
from harness.library import python
from harness.quickstart import location as location
from harness.runbook import blocks_of
from harness.runner.environment import USER

README = ROOT / "README.md"
EXAMPLES = ROOT / "docs/examples.md"
START, USE, TOUR, TESTS, BENCHMARK = blocks_of(README, "sh")


def test_the_quickstart(location):
    directory, _, options = location
    script = (
        START
        + " "
        + shlex.join(map(str, options))
        + "\n"
        + re.sub(r"deploy/quickstart \w+", lambda found: f"{found[0]} --dir {shlex.quote(str(directory))}", USE)
    )
    # A node that a busy machine pauses is rightly reported as down.
    printed = run(
        "bash", "-ec", script.replace("strongroom status", "strongroom status --wait-timeout 30"), cwd=ROOT
    ).stdout
    assert "person/4711/allergy\npenicillin\n" in printed and not directory.exists()


def test_other_scripts_run_the_remaining_commands():
    assert [line.split("#")[0].strip() for line in TESTS.splitlines()] == ["tests/run", "tests/run --all"]
    assert 'tests/run" --all' in (ROOT / ".ci/run").read_text()
    expected = "\n".join([START, USE.removesuffix("\ndeploy/quickstart down"), TOUR, TESTS.splitlines()[0], ""])
    assert run(ROOT / "tests/systems/readme", "--list", cwd=ROOT).stdout == expected


def test_the_benchmark(tmp_path):
    """The second run keeps the rows of the first."""
    shorter = (
        f" --scale 0.002 --seconds 0.1 --passes 1 --settle 0 --etcd etcd --dir {tmp_path} --port-base 11100"
        f" --json {tmp_path}/saved.json --rows "
    )
    for rows in ("pages resume backup", "put record-list-1 record-update-1 search-end-user search-since", ""):
        table = run("bash", "-ec", BENCHMARK + shorter + rows, cwd=ROOT).stdout
    assert re.findall(r"\(`([\w-]+)`\) \|.*\*\*[\d.]+\*\*", table) == [
        "record-list-1",
        "record-update-1",
        "put",
        "pages",
        "resume",
        "backup",
    ]
    assert "finds 500" in table and "finds 600" in table


def test_the_load_generator_of_the_benchmark_rejects_wrong_results():
    script = """
        load() { "$0" --endpoints "${ETCDCTL_ENDPOINTS#https://}" --cacert "$ETCDCTL_CACERT" --cert "$ETCDCTL_CERT" \\
                      --key "$ETCDCTL_KEY" --calls 1 "$@" 2>&1 >/dev/null | cut -d: -f3; }
        load --op fill --first-key 1 --keys 5 --per-call 5
        load --op range --first-key 1 --keys 5
        load --op count --first-key 1 --keys 6
        load --op range --keys 5
        load --op get --first-key 9
        load --op get --first-key 1 --value-bytes 300
        load --op watch --first-key 1 --per-call 5 --revision 1 --events 4"""
    printed = run(STRONGROOM, "dev", "--", "sh", "-c", script, BUILD / "tests/bench/strongroom-load").stdout
    assert [line.strip() for line in printed.splitlines()] == [
        "the count",
        "an unexpected key",
        "the number of keys",
        "an unexpected value",
        "too many events",
    ]


@pytest.mark.parametrize("language", ["go", "python"])
def test_the_examples_with_clients_for_etcd(tmp_path, language):
    source = tmp_path / f"main.{language}"
    source.write_text(blocks_of(EXAMPLES, language)[-1] + "\n")
    command = [tmp_path / "main"]
    if language == "go":
        program("client")  # skips without Go, and compiles the dependencies
        run("go", "build", *QUICKLY, "-buildvcs=false", "-o", *command, source, cwd=ROOT / "tests/peers", env=USER)
    else:
        command = [sys.executable, source]
    assert run(STRONGROOM, "dev", "--", *command).stdout == "penicillin\n"


def test_the_example_with_the_python_library():
    done = run(
        STRONGROOM,
        "dev",
        "--",
        sys.executable,
        "-c",
        blocks_of(EXAMPLES, "python")[0],
        env={"PYTHONPATH": python.package()},
    )
    assert done.stdout == blocks_of(EXAMPLES, "text")[0] + "\n"


@pytest.mark.parametrize(
    "language, guide",
    [
        ("ts", "client/typescript/README.md"),
        ("java", "client/java/README.md"),
        ("csharp", "client/dotnet/README.md"),
        ("c", "docs/client.md"),
    ],
)
def test_the_other_examples_are_those_of_the_guides(language, guide):
    """The tests of each library run the first program of its guide, and compare the output."""
    code, output = (blocks_of(ROOT / guide, kind)[0] for kind in (language, "text"))
    assert f"```{language}\n{code}\n```\n```text\n{output}\n```" in EXAMPLES.read_text()


def test_the_links():
    for target in re.findall(r'(?:\]\(|src=")([^)"#]+)', re.sub(r"(?s)```.*?```", "", README.read_text())):
        assert (ROOT / target).exists(), target
