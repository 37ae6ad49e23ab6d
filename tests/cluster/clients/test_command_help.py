# SPDX-License-Identifier: Apache-2.0
"""Tests the installed man pages and shell completion with the real man, bash, zsh, and fish."""

import functools
import os
import re
import runpy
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
        return re.sub(r"^[A-Z][A-Z ]+$|^[A-Z][a-z]+( status| commands)?:$|usage:|[\s`]", "", text, flags=re.M)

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


def test_the_help_starts_with_the_common_commands():
    heading, entries = re.search(r"^(\w.*):\n((?:  .*\n)+)", help_of(), re.M).groups()
    names = [name.split() for name in re.findall(r"^  (\S.*?)  ", entries, re.M)]
    assert heading == "Common commands" and len(names) == 12
    assert [name for name in names if name not in commands()] == []


ALIASES = runpy.run_path(str(ROOT / "tests/contract/interfaces.py"))["aliases"]()


def test_the_documents_list_all_aliases():
    [table] = re.findall(
        r"^#+ Former names of commands$(.*?)^#", (ROOT / "docs/compatibility.md").read_text(), re.M | re.S
    )
    assert len(ALIASES) >= 12 and dict(re.findall(r"^\| `(.+?)` \| `(.+?)` \|$", table, re.M)) == ALIASES


@pytest.mark.parametrize("former, current", ALIASES.items())
def test_an_alias_is_hidden_and_behaves_like_its_command(former, current, tmp_path):
    def run(*words):
        env = {"STRONGROOM_PROFILES": tmp_path / "profiles"}
        result = subprocess.run(
            [STRONGROOM, *words], capture_output=True, text=True, env=env, cwd=tmp_path, check=False
        )
        return result.returncode, result.stdout, result.stderr

    former, current = former.split(), current.split()
    assert current in commands() and former not in commands() and former[-1] not in candidates(*former[:-1], "")
    for rest in [[], *([child] for child in children(*current))]:
        old, new = former + rest, current + rest
        assert candidates(*old, "--") == candidates(*new, "--")
        for words in ["--help"], ["--json"], ["--unknown"], ["1"], ["1", "--reason", "none"], ["--config", "none"]:
            assert run(*old, *words) == run(*new, *words)
        # An option may precede the last word, and its value must not be taken for a command.
        for option in re.findall(r"^  (--[a-z-]+) [A-Z]", help_of(*new), re.M) if len(old) > 1 else ():
            assert run(*old[:-1], option, "1", old[-1], "--help") == (0, help_of(*new), "")


def test_the_messages_name_only_current_commands():
    """Hints, warnings, and findings show an operator what to run, so a former or misspelled name would mislead."""
    known, named = {tuple(words) for words in commands()} | {("manual",)}, set()
    for path in (path for folder in ("cli", "node", "proto", "storage") for path in (ROOT / folder).rglob("*.[ch]")):
        text = re.sub(r'(?<=\s)/\*.*?\*/|"[\s\\]*"', "", path.read_text(), flags=re.S)  # joins the parts of strings
        named |= {tuple(name.split()) for name in re.findall(r"`strongroom((?: [a-z][a-z-]*)+)", text)}

    def is_current(words):
        """Words after a command are its arguments, which a group does not have."""
        return words in known or any(words[:size] in known and not children(*words[:size]) for size in (1, 2, 3))

    assert len(named) > 50 and [words for words in named if not is_current(words)] == []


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
