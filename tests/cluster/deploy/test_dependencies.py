# SPDX-License-Identifier: Apache-2.0
"""Tests which packages deploy/dependencies chooses, with a fake apt. tests/systems/run tests it with the real one."""

import re
import shutil
import subprocess

import pytest

from harness.cluster import ROOT, WAIT_TIMEOUT_S

FAKES = {
    "bin/sudo": 'exec "$@"',
    "bin/dpkg-query": "cat installed",
    "bin/apt-cache": r"""shift; for name; do
        version=99; [ ! -e "offers/$name" ] || read -r version <"offers/$name"
        printf '%s:\n  Installed: (none)\n  Candidate: %s\n' "$name" "$version"; done""",
    "bin/apt-get": 'case "$*" in *update) [ ! -e source-is-gone ] ;; *) echo "$*" >>calls ;; esac',
    "deploy/packages/libraft": 'touch "$1/libraft0_built.deb" "$1/libraft-dev_built.deb"',
}


@pytest.fixture
def install(tmp_path):
    """Runs the script, and returns the packages that it installs. apt offers version 99 of all but those in offers."""
    shutil.copytree(ROOT / "deploy", tmp_path / "deploy")
    for name in "bin", "offers":
        (tmp_path / name).mkdir()
    for name, body in FAKES.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{body}\n")
        (tmp_path / name).chmod(0o755)

    def run(*options, offers=None, installed=None, error=None):
        (tmp_path / "calls").write_text("")
        (tmp_path / "installed").write_text("".join(f"installed {n} {v}\n" for n, v in (installed or {}).items()))
        for name, version in (offers or {}).items():
            (tmp_path / "offers" / name).write_text(f"{version}\n")
        done = subprocess.run(
            ["deploy/dependencies", *options],
            cwd=tmp_path,
            env={"PATH": f"{tmp_path}/bin:/usr/bin:/bin"},
            capture_output=True,
            text=True,
            timeout=WAIT_TIMEOUT_S,
        )
        assert (done.returncode != 0) == bool(error) and (error or "") in done.stderr, done.stderr
        lists = re.findall(r"--no-install-recommends (.*)", (tmp_path / "calls").read_text())
        return {word.rpartition("/")[2] for word in " ".join(lists).split()}

    return run


@pytest.mark.parametrize(
    "llhttp, parser", [("9.2.1", "libllhttp-dev"), ("9.1.3", "libhttp-parser-dev"), ("(none)", "libhttp-parser-dev")]
)
def test_the_first_sufficient_alternative_is_chosen(install, llhttp, parser):
    assert install(offers={"libllhttp-dev": llhttp}) & {"libllhttp-dev", "libhttp-parser-dev"} == {parser}


@pytest.mark.parametrize("version, is_built", [("0.22.1-1", False), ("0.18.1-1", True), ("(none)", True)])
def test_libraft_is_built_only_if_apt_lacks_it(install, version, is_built):
    packages = install(offers={"libraft-dev": version}, installed={"libraft-dev": "0.15.0-1"})
    assert ("libraft-dev_built.deb" in packages, "libraft-dev" in packages) == (is_built, not is_built)


def test_unmet_requirements_are_named_and_nothing_is_installed(install):
    assert not install(
        offers={"cmake": "3.22.1", "libisal-dev": "(none)"},
        error="cmake>=3.25: apt offers only cmake 3.22.1\n    libisal-dev: apt offers no such package",
    )


def test_a_package_source_that_is_gone_is_tolerated(install, tmp_path):
    (tmp_path / "source-is-gone").touch()
    assert "cmake" in install()


def test_later_runs_do_not_change_the_build_tools(install):
    assert "ccache" in install()
    assert not install("--part", "unit", installed=dict.fromkeys(install("--tests"), "99"))


def test_parts_add_up(install):
    both = install("--part", "models", "--part", "lint")
    assert both == install("--part", "models") | install("--part", "lint") < install("--all-tests")
    assert not install("--part", "other", error="unknown part: other")
