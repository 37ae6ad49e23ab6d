# SPDX-License-Identifier: Apache-2.0
"""deploy/quickstart with the programs under test. tests/systems/run also has it install and build."""

import json
import os
import pathlib
import re
import shlex
import sys
import urllib.request

from harness.cluster import ROOT, STRONGROOM, is_free, wait_for
from harness.dev_node import caller_at, run
from harness.quickstart import QUICKSTART, location as location
from harness.runbook import blocks_of


def test_up_runs_the_whole_product(location):
    directory, base, options = location
    printed = run(QUICKSTART, *options).stdout
    page = re.search(r"status page +(\S+)", printed)[1]
    assert pathlib.Path(re.search(r"recovery key +(.*?) \(", printed)[1]).stat().st_mode & 0o077 == 0
    with urllib.request.urlopen(page + "status") as response:
        status = json.load(response)
    assert sorted(member["zone"] for member in status["members"]) == ["a", "b", "c"]
    assert status["backup"]["targets"][0]["last_test_success_ms"]

    consoles = re.findall(r"(http://\S+) \(as ", printed)
    assert caller_at(consoles[0])["roles"] == ["privacy", "privacy-officer"] and caller_at(consoles[1])["administrator"]

    as_administrator = re.search("Act as an administrator: +(.*)", printed)[1]
    commands = (
        printed.split("Use it:\n")[1].split("\n\n")[0]
        + f"""
        {as_administrator}
        strongroom auth status; strongroom erase status; strongroom audit search --prefix person/ --operation range"""
    )
    printed = run("bash", "-ec", commands, env={"STRONGROOM_USER": "of-another-cluster"}).stdout
    for part in ("penicillin", "authentication is on", "person/*/", "read person/4711/allergies"):
        assert part in printed
    # It has the policy of `cluster init`.
    default = run(STRONGROOM, "policy", "generate", "--subjects=person/*/", "--audit-reads=person/").stdout
    assert (directory / "policy.yaml").read_text().startswith(default) and "8y" in default

    assert "choose another --dir" in run(QUICKSTART, "tour", *options, code=1).stderr
    os.kill(int((directory / "n2/pid").read_text().split()[0]), 9)
    wait_for(lambda: is_free(base + 10), "n2 to exit")
    assert all(caller_at(consoles[0]) for _ in range(3))  # one of these tries n2 first
    os.kill(int((directory / "console-officer/pid").read_text().split()[0]), 9)
    wait_for(lambda: is_free(base + 5), "the relay to exit")
    run(QUICKSTART, "up", "--dir", directory)
    assert all(map(caller_at, consoles))
    run(QUICKSTART, "down", "--dir", directory)
    assert not directory.exists() and all(map(is_free, range(base, base + 6)))


def test_plain_is_only_the_store(location):
    directory, _, options = location
    assert "recovery key" not in run(QUICKSTART, "--plain", "--nodes", "1", *options).stdout
    assert not re.search(
        "auth:|audit|backup|erasure", (directory / "policy.yaml").read_text().replace(str(directory), "")
    )


def test_a_node_that_starts_slowly_is_not_taken_for_dead(location, tmp_path):
    """Until it has executed strongroomd, the process has another command line."""
    _, _, options = location
    (tmp_path / "setsid").write_text("""#!/bin/sh
        DAEMON=$1 CONFIG=$3 exec sh -c 'sleep 1; exec "$DAEMON" --config "$CONFIG"'""")
    (tmp_path / "setsid").chmod(0o755)
    run(QUICKSTART, "--plain", "--nodes", "1", *options, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"})


def test_a_node_that_exits_is_reported(location, tmp_path):
    _, _, options = location
    (tmp_path / "setsid").symlink_to("/bin/false")
    failed = run(
        QUICKSTART, "--plain", "--nodes", "1", *options, code=1, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    )
    assert "n1 has exited" in failed.stderr


def test_an_admin_port_that_resets_connections_is_polled_again(location, tmp_path):
    """A starting node reopens its admin port. Here `setsid` resets one connection before it runs the node, and the
    script's printf writes to that connection until it gets SIGPIPE."""
    _, base, options = location
    (tmp_path / "reset.py").write_text(f"""if True:
        import os, socket, sys
        with socket.create_server(("127.0.0.1", {base + 2})) as listener:
            connection = listener.accept()[0]
            connection.recv(1)
            open({str(tmp_path / "done")!r}, "w").close()
        connection.close()
        os.execv(sys.argv[1], sys.argv[1:])""")
    (tmp_path / "setsid").write_text(f'#!/bin/sh\nexec {sys.executable} {shlex.quote(str(tmp_path / "reset.py"))} "$@"')
    (tmp_path / "setsid").chmod(0o755)
    (tmp_path / "environment").write_text("""printf() {
        [[ $1 != GET* || -e ${BASH_ENV%/*}/done ]] || while builtin printf x; do :; done
        builtin printf "$@"
    }""")
    run(
        QUICKSTART,
        "--plain",
        "--nodes",
        "1",
        *options,
        env={"PATH": f"{tmp_path}:{os.environ['PATH']}", "BASH_ENV": str(tmp_path / "environment")},
    )


def test_a_command_that_fails_silently_is_named(location, tmp_path):
    _, _, options = location
    (tmp_path / "mv").symlink_to("/bin/false")
    failed = run(
        QUICKSTART, "--plain", "--nodes", "1", *options, code=1, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    )
    assert re.search(
        r"^quickstart: stopped at line \d+ of quickstart: `mv .*` exited with code 1; fix the cause", failed.stderr
    )
    run(QUICKSTART, "--plain", "--nodes", "1", *options)


def test_the_tour_passes_its_checks_and_leaves_nothing(location):
    directory, base, options = location
    printed = run(QUICKSTART, "tour", *options).stdout
    assert re.findall(r"^(\d)\. ", printed, re.M) == list("1234567")
    assert "lost: 0." in printed and "All checks passed" in printed

    def without_numbers(text):
        return re.sub(r"\b[0-9a-f]{10,16}\b|\d+", "N", text.strip())

    remaining = iter(without_numbers(printed).splitlines())  # each search consumes it, which checks the order
    for line in without_numbers(blocks_of(ROOT / "README.md", "text")[0]).splitlines():
        assert line.strip() in ("", "...") or line in remaining, (
            f"the README has {line!r}, but the tour printed:\n{printed}"
        )
    assert not directory.exists() and is_free(base)
