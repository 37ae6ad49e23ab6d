# SPDX-License-Identifier: Apache-2.0
"""Tests the installed man pages and shell completion with the real man, bash, zsh, and fish."""

import functools
import os
import re
import subprocess

import pytest

from harness.cluster import BUILD, ROOT, STRONGROOM
from harness.command import Terminal


def output(*argv, **options):
    result = subprocess.run(argv, capture_output=True, text=True, check=True, **options)
    assert result.stderr == ""
    return result.stdout


@functools.cache
def help_of(*words):
    return output(STRONGROOM, *words, "--help")


def children(*words):
    """Returns the commands that the help of a group lists."""
    sections = re.findall(r"^(?:Records|Security|Operations|Tools|Commands):\n((?:  .*\n)+)", help_of(*words), re.M)
    return re.findall(r"^  ([a-z-]+)", "".join(sections), re.M)


def commands(*words):
    """Returns this command and all groups and commands below it, as lists of words."""
    return [list(words), *(command for name in children(*words) for command in commands(*words, name))]


def options(*words):
    return set(re.findall(r"^  (--[a-z0-9-]+)", output(STRONGROOM, "help", *words), re.M))


def candidates(*words):
    return {line.split("\t")[0] for line in output(STRONGROOM, "completion", "--words", *words).splitlines()}


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    if re.search(r"^STRONGROOM_SANITIZE:\w+=.", (BUILD / "CMakeCache.txt").read_text(), re.M):
        pytest.skip("a build with sanitizers makes no man pages")
    path = tmp_path_factory.mktemp("prefix")
    output("cmake", "--install", BUILD / "cli", "--prefix", path)
    return path


def test_a_man_page_has_all_of_the_help(prefix):
    def letters(text):
        return re.sub(r"^[A-Z][A-Z ]+$|^[A-Z][a-z]+( status)?:$|usage:|[\s`]", "", text, flags=re.M)

    env = {"PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8", "MANWIDTH": "80"}
    for words in commands():
        name = "-".join(["strongroom", *words])
        assert (prefix / f"share/man/man1/{name}.1").exists()
        page = output("man", "--warnings", "-M", prefix / "share/man", name, env=env)
        assert letters(help_of(*words)) in letters(page), page


def test_each_option_is_completed():
    assert ["get"] in commands() and ["key", "generate", "recovery"] in commands()
    for words in commands():
        if names := children(*words):
            assert candidates(*words, "") == set(names)
        if not names or words == ["erase"]:  # which has both commands and options
            assert options(*words) == candidates(*words, "--"), words
    assert candidates("member", "add", "--z") == {"--zone"} and not candidates("member", "list", "--z")
    assert candidates("role", "grant-permission", "carer", "") == {"read", "write", "readwrite", "erase"}


@pytest.mark.parametrize(
    "line, error",
    [
        ("erase due/", "strongroom erase: specify SUBJECT"),
        ("erase -- due", "strongroom erase: specify SUBJECT"),
        ("erase person/1/ status", "too many arguments"),
        ("erase due person/1/ --reason x", "too many arguments"),
        ("erase due --reason x --yes", "both --all and --reason"),
        ("erase due --all", "both --all and --reason"),
        ("erase wiped 1f", "missing option: --reason"),
        ("erase wiped person/1/ --reason x", "former key holder"),
        ("pending confirm --reason x", "specify the number"),
        ("pending cancel person/1/ --from list --reason x", "specify the number"),
        ("pending confirm 3 --from list", "only for erasures"),
        ("pending cancel 3 --wait 0", "only for erasures"),
    ],
)
def test_subjects_commands_and_numbers_are_not_confused(line, error):
    result = subprocess.run([STRONGROOM, *line.split()], capture_output=True, text=True, check=False)
    assert result.returncode == 2 and error in result.stderr, result.stderr


def test_each_option_that_the_code_reads_is_defined():
    """Options are looked up by name, so a misspelled one would silently appear to be unset."""
    source = "".join(path.read_text() for path in (ROOT / "cli").rglob("*.[ch]"))
    read = set(re.findall(r'\boption_(?:is_set|text|number|at)\(\s*[\w>-]+,\s*"([^"]*)"', source))
    defined = set(re.findall(r'(?:OPTION\(|\.key =)\s*"(--[\w-]+)', source))
    assert "--config" in read and read <= defined


TYPED = [
    ("cluster move-l", "move-leader"),
    ("lease --endpoints a:1 kee", "keep-alive"),
    ("get a --rev", "--revision"),
    ("status -o j", "json"),
    ("status --output=j", "--output=json"),
    ("profile use s", "staging"),
    ("put a --file pro", "profiles"),
    ("import pro", "profiles"),
]


@pytest.fixture
def env(prefix, tmp_path):
    (tmp_path / "profiles").write_text('{"profiles": {"staging": {}}}')
    return {
        "PATH": f"{prefix}/bin:{os.environ['PATH']}",
        "HOME": tmp_path,
        "TERM": "xterm",
        "PS1": "ready> ",
        "STRONGROOM_PROFILES": tmp_path / "profiles",
        "XDG_DATA_DIRS": prefix / "share",
    }


@pytest.mark.parametrize(
    "shell, setup",
    [
        (["bash", "--norc"], ". $XDG_DATA_DIRS/bash-completion/completions/strongroom"),
        (["zsh", "-f"], "fpath+=$XDG_DATA_DIRS/zsh/site-functions; autoload compinit; compinit -uD; bindkey -e"),
    ],
    ids=["bash", "zsh"],
)
def test_tab_completion(env, tmp_path, shell, setup):
    with Terminal(shell, env, tmp_path) as terminal:
        terminal.expect("ready> ")
        terminal.type(setup + "\n")
        for typed, completed in TYPED:
            terminal.expect("ready> ")
            terminal.type(f"strongroom {typed}\t\x01printf '<%s>' \n")
            terminal.expect(f"<{completed}>")


def test_fish(env, tmp_path):
    script = ";".join(f"complete -C 'strongroom {typed}'" for typed, _ in TYPED)
    lines = output("fish", "-c", script, env=env, cwd=tmp_path).splitlines()
    assert [line.split("\t")[0] for line in lines] == [completed for _, completed in TYPED]
    assert lines[0] == "move-leader\ttransfer leadership to a member"
