# SPDX-License-Identifier: Apache-2.0
"""Runs the tests of client/python on the installed package, against Strongroom and against etcd."""

import os
import shutil
import subprocess
import sys

from harness.cluster import LONG_TIMEOUT_S, ROOT, STRONGROOM
from harness.dev_node import run
from harness.etcd import Etcd
from harness.library import python
from harness.runbook import blocks_of


def run_tests(directory, tests, **env):
    env = {**os.environ, **env, "PYTHONPATH": python.package(), "STRONGROOM_COMMAND": STRONGROOM, "TMPDIR": directory}
    subprocess.run([sys.executable, "-B", "-X", "dev", "-m", "pytest", "-q", "-p", "no:cacheprovider", "--tb=short",
                    "-W", "error::pytest.PytestUnraisableExceptionWarning", python.SOURCE / "tests" / tests],
                   env=env, check=True, timeout=LONG_TIMEOUT_S)


def test_against_strongroom(tmp_path):
    run_tests(tmp_path, "")


def test_against_etcd(tmp_path):
    with Etcd(tmp_path / "etcd") as etcd:
        run_tests(tmp_path, "test_etcd_api.py", STRONGROOM_TEST_ETCD=f"http://127.0.0.1:{etcd.port}")


def test_the_readme():
    program = "\n".join(blocks_of(python.SOURCE / "README.md", "python"))
    output = run(STRONGROOM, "dev", "--audit", "--subjects", "person/*/", "--", sys.executable, "-c", program,
                 env={"PYTHONPATH": python.package()}).stdout
    assert output.splitlines() == blocks_of(python.SOURCE / "README.md", "text")[0].splitlines()


def test_pip_builds_the_library_without_the_libraries_of_the_server(tmp_path):
    """pkg-config finds only three packages, and the import fails if the library needs a symbol of another."""
    for name in ("openssl", "libssl", "libcrypto", "libnghttp2", "libprotobuf-c"):
        shutil.copy(f"{run('pkg-config', '--variable=pcfiledir', name).stdout.strip()}/{name}.pc", tmp_path)
    # The build type None does not optimize, which saves time.
    env = {"PKG_CONFIG_LIBDIR": tmp_path, "PKG_CONFIG_PATH": "", "CMAKE_BUILD_TYPE": "None", "CFLAGS": "-O0"}
    assert "libuv" in run("cmake", "-S", ROOT, "-B", tmp_path / "all", env=env, code=1).stdout
    python.install(tmp_path / "site", **env)
    run(STRONGROOM, "dev", "--", sys.executable, "-c", "import strongroom; strongroom.Client().put('k', 'v')",
        env={"PYTHONPATH": tmp_path / "site"})
